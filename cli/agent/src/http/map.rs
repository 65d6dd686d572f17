//! The HTTP routes of the replicated map.

mod reading;
mod writing;
