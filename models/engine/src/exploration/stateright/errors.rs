//! Remembers the errors that stateright's searches have met in a *world* (a model of a cluster).
//!
//! Stateright rebuilds a counterexample by taking its steps again, so a step that has failed must fail
//! again. The world does not promise that: it verifies the symmetry of each step only once, and a
//! handler with hidden state may behave well the next time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The message of each error, by the encoded state whose steps have failed. The key of an error in the
/// initial states is empty.
type Messages = BTreeMap<Box<[u8]>, Arc<str>>;

#[derive(Clone, Default)]
pub(crate) struct Errors(Arc<Mutex<Messages>>);

impl Errors {
    /// Runs `expand`, unless it has failed for this state before. `None` stands for the start.
    pub(super) fn remembering<T>(
        &self,
        state: Option<&[u8]>,
        expand: impl FnOnce() -> Result<T, Arc<str>>,
    ) -> Result<T, Arc<str>> {
        let key = state.unwrap_or_default();
        if let Some(message) = self.messages().get(key) {
            return Err(message.clone());
        }
        expand().inspect_err(|message| _ = self.messages().insert(key.into(), message.clone()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.messages().is_empty()
    }

    fn messages(&self) -> MutexGuard<'_, Messages> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
