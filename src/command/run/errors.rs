//! Collects configuration errors, so that they are reported together.

use anyhow::{Result, bail};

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
