//! Collects configuration errors, so that they are reported together.

use anyhow::{Error, Result, bail};

use crate::command::support::output::log_warn;

/// The errors so far.
#[derive(Default)]
pub(super) struct Errors(Vec<String>);

impl Errors {
    /// Returns the checked value, or records the error and returns the default.
    pub(super) fn note<T: Default>(&mut self, checked: Result<T>) -> T {
        checked.unwrap_or_else(|error| {
            self.0.push(format!("{error:#}"));
            T::default()
        })
    }

    /// Returns the value, or an error with one line for each recorded error.
    pub(super) fn conclude<T>(self, value: T) -> Result<T> {
        if self.0.is_empty() { Ok(value) } else { bail!(self.0.join("\n")) }
    }
}

/// Logs why a running node keeps its settings.
pub(super) fn warn_unchanged(error: &Error) {
    for error in format!("{error:#}").lines() {
        log_warn(format_args!("the settings are unchanged: {error}"));
    }
}
