//! Confirmations.

mod audience;

pub(super) use audience::{Audience, check_list, required_share};
