//! Keeps the panics of speculative steps off standard error.
//!
//! The model checker's unbounded search runs handlers *speculatively*, on messages that could not
//! really arrive in that state. A correct protocol may well panic on such input.
//!
//! A panic in a real run is still printed, because its step runs again when the counterexample is
//! rendered.

use std::cell::Cell;
use std::panic;
use std::sync::Once;

thread_local! {
    static IS_QUIET: Cell<bool> = const { Cell::new(false) };
}

/// While this guard lives, the panics of its thread bypass the panic hook.
pub(super) struct QuietPanics(());

impl QuietPanics {
    pub(super) fn begin() -> Self {
        static WRAP_HOOK: Once = Once::new();
        WRAP_HOOK.call_once(|| {
            let hook = panic::take_hook();
            panic::set_hook(Box::new(move |info| {
                if !IS_QUIET.get() {
                    hook(info);
                }
            }));
        });
        IS_QUIET.set(true);
        Self(())
    }
}

impl Drop for QuietPanics {
    fn drop(&mut self) {
        IS_QUIET.set(false);
    }
}
