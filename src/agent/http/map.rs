//! The HTTP routes of the replicated map.

mod reading;
mod writing;

use super::exchange::{Exchange, Failure};
