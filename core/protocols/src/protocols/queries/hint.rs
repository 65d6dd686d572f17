//! Where the search for the oldest unanswered query begins.

use core::hash::{Hash, Hasher};

use crate::protocols::queries::QueryId;

/// No query below this id awaits an answer.
///
/// A lower hint makes a search longer, but does not change its result. So a hint is no part of the
/// machine's state, and any two hints compare equal.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Hint(pub(super) QueryId);

impl PartialEq for Hint {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Hint {}

impl Hash for Hint {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
