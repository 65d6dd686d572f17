//! The states and the actions of a *world* (a model of a cluster), as stateright sees them.
//!
//! Stateright prints counterexamples with `Debug`, so both types print text instead of their bytes.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use crate::world::{Engine, Kind};

/// An encoded state of the world. Under symmetry reduction, this is the representative of the
/// state's equivalence class.
///
/// A stateright model cannot return an error. So a [`WorldError`](crate::world::WorldError) leads
/// to a state of its own, which prints the error's message.
pub struct Encoded {
    content: Result<Arc<[u8]>, Arc<str>>,
    /// Only for printing, which a panic cannot leave half done.
    engine: AssertUnwindSafe<Arc<Engine>>,
}

impl Encoded {
    pub(super) fn new(engine: &Arc<Engine>, bytes: &[u8]) -> Self {
        Self { content: Ok(bytes.into()), engine: AssertUnwindSafe(engine.clone()) }
    }

    pub(super) fn of_error(engine: &Arc<Engine>, message: Arc<str>) -> Self {
        Self { content: Err(message), engine: AssertUnwindSafe(engine.clone()) }
    }

    /// The encoding; `None` for an error.
    pub(super) fn bytes(&self) -> Option<&[u8]> {
        self.content.as_deref().ok()
    }

    pub(super) fn is_error(&self) -> bool {
        self.content.is_err()
    }
}

impl Clone for Encoded {
    fn clone(&self) -> Self {
        Self { content: self.content.clone(), engine: AssertUnwindSafe(self.engine.clone()) }
    }
}

impl PartialEq for Encoded {
    fn eq(&self, other: &Self) -> bool {
        self.content == other.content
    }
}

impl Eq for Encoded {}

impl Hash for Encoded {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.content.hash(hasher);
    }
}

impl fmt::Debug for Encoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.content {
            Ok(bytes) => f.write_str(self.engine.show(bytes).trim_end()),
            Err(message) => write!(f, "error: {message}"),
        }
    }
}

/// An action and one of its outcomes, with the state that it leads to.
#[derive(Clone, PartialEq)]
pub struct Step {
    /// `None` for the step to an error.
    pub(super) kind: Option<Kind>,
    pub(super) before: Encoded,
    pub(super) after: Encoded,
    /// The representative of `after`.
    pub(super) next: Encoded,
}

impl fmt::Debug for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, before, after, .. } = self;
        let (Some(kind), Some(from), Some(to)) = (kind, before.bytes(), after.bytes()) else {
            return after.fmt(f);
        };
        match before.engine.tell_step(from, to) {
            Some(text) => f.write_str(&text),
            None => kind.fmt(f),
        }
    }
}
