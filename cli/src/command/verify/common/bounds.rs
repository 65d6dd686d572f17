//! The flags that limit the model checker's exploration of a state space, and its progress line.

use clap::Args;
use rumormill_engine::explore::{self, ExploreError, Limits};
use rumormill_suites::SuiteError;

use crate::command::support::numbers::{count, rounded};
use crate::command::support::output::progress::Progress;

/// The memory limit of [`Limits::default`], as the help shows it.
const DEFAULT_MEMORY: &str = if usize::BITS > 32 { "4G" } else { "1G" };

#[derive(Args)]
pub(crate) struct Bounds {
    /// Stop exploring a suite after this many states
    #[arg(long, value_name = "STATES", default_value_t = Limits::default().states)]
    max_states: usize,
    /// Stop exploring a suite that needs more memory than this, such as 500M or 4G
    #[arg(long, value_name = "BYTES", default_value = DEFAULT_MEMORY, value_parser = bytes)]
    max_memory: usize,
}

impl Bounds {
    pub(crate) fn limits(&self) -> Limits {
        Limits { states: self.max_states, bytes: self.max_memory, ..Limits::default() }
    }
}

/// Parses a number of bytes, with K, M or G for powers of 1024. The result is capped at the size of
/// the address space.
fn bytes(text: &str) -> Result<usize, String> {
    let (digits, unit) = match text.char_indices().last() {
        Some((end, 'k' | 'K')) => (&text[..end], 1 << 10),
        Some((end, 'm' | 'M')) => (&text[..end], 1 << 20),
        Some((end, 'g' | 'G')) => (&text[..end], 1 << 30),
        _ => (text, 1),
    };
    let bytes = digits.parse::<u64>().ok().and_then(|number| number.checked_mul(unit));
    let bytes = bytes.ok_or("choose a number of bytes, such as 500M or 4G")?;
    Ok(bytes.try_into().unwrap_or(usize::MAX))
}

/// Shows the progress of an exploration on the terminal.
pub(crate) struct ProgressLine {
    what: String,
    line: Progress,
}

impl ProgressLine {
    /// Starts the progress line with a label such as "checking push-3".
    pub(crate) fn begin(what: String) -> Self {
        let mut line = Progress::begin();
        line.show(|_| what.clone());
        Self { what, line }
    }

    pub(crate) fn see(&mut self, progress: explore::Progress) {
        let explore::Progress { states, frontier, transitions, bytes } = progress;
        if transitions == 0 {
            let found = count(states);
            let all = count(states + frontier);
            let what = &self.what;
            return self.line.show(|_| format!("{what}: stateright found {found} of {all} states"));
        }
        self.line.show(|elapsed| {
            let rate = transitions as f64 / elapsed.as_secs_f64() / 1e6;
            format!(
                "{}: {} states, {} queued, {} MB, {} M steps/s",
                self.what,
                count(states),
                count(frontier),
                bytes >> 20,
                rounded(rate, 2)
            )
        });
    }
}

/// Turns an error about a reached limit into `Ok` with its explanation. Passes any other error
/// through.
pub(crate) fn incomplete(error: SuiteError) -> Result<String, SuiteError> {
    match error {
        SuiteError::Explore(incomplete @ ExploreError::Incomplete { .. }) => {
            Ok(incomplete.to_string())
        }
        other => Err(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_units() {
        assert_eq!(bytes("123"), Ok(123));
        assert_eq!(bytes("4G"), Ok(4_usize.saturating_mul(1 << 30)));
        assert_eq!(bytes(DEFAULT_MEMORY), Ok(Limits::default().bytes));
        assert_eq!(bytes("500m"), Ok(500 << 20));
        for wrong in ["", "G", "4 G", "-1", "99999999999G"] {
            assert!(bytes(wrong).is_err(), "{wrong}");
        }
    }
}
