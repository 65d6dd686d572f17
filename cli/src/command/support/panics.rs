//! Turns the panic of a replayed machine into an error.
//!
//! A trace holds the first state of each machine, and no checksum. A damaged trace can therefore
//! start a machine in a state that breaks its invariants.

use std::panic::{self, AssertUnwindSafe, PanicHookInfo};
use std::sync::mpsc;

/// A machine has panicked. The field has the place and the message.
#[derive(Debug, Default, thiserror::Error)]
#[error("the trace is damaged, or shows a bug: the machine has panicked{0}")]
pub(crate) struct Panicked(String);

impl Panicked {
    fn of(panic: &PanicHookInfo<'_>) -> Self {
        let place = panic.location().map(|it| format!(" at {it}")).unwrap_or_default();
        let message = panic.payload_as_str().unwrap_or("no message");
        Self(format!("{place}: {message}"))
    }
}

/// Runs `replay`, and returns its panic instead of printing it. The panic hook is global, so no other
/// thread may be at work meanwhile.
pub(crate) fn catch<T>(replay: impl FnOnce() -> T) -> Result<T, Panicked> {
    let (report, reports) = mpsc::channel();
    let usual_hook = panic::take_hook();
    panic::set_hook(Box::new(move |panic| drop(report.send(Panicked::of(panic)))));
    let result = panic::catch_unwind(AssertUnwindSafe(replay));
    panic::set_hook(usual_hook);
    result.map_err(|_| reports.try_iter().last().unwrap_or_default())
}
