//! Warnings about input that was imported, but may have been misinterpreted. Warnings never quote
//! values, since these may be secrets.

use std::fmt::Display;

/// Collects warnings. A repeated warning is reported once, with its first location and the number
/// of repetitions.
#[derive(Debug, Default)]
pub struct Warnings(Vec<Warning>);

#[derive(Debug)]
struct Warning {
    text: String,
    /// The first location of the problem. `None` if it concerns the whole input.
    first: Option<String>,
    /// The number of further occurrences after the first.
    others: usize,
}

impl Warnings {
    /// Adds a warning about a part of the input.
    pub fn add(&mut self, subject: impl Display, text: &str) {
        match self.0.iter_mut().find(|warning| warning.text == text) {
            Some(warning) => warning.others += 1,
            None => self.0.push(Warning {
                text: text.into(),
                first: Some(subject.to_string()),
                others: 0,
            }),
        }
    }

    /// Adds a warning about the whole input.
    pub fn add_general(&mut self, text: &str) {
        self.0.push(Warning { text: text.into(), first: None, others: 0 });
    }

    pub fn into_lines(self) -> Vec<String> {
        let line = |Warning { text, first, others }| match (first, others) {
            (None, _) => text,
            (Some(first), 0) => format!("{first}: {text}"),
            (Some(first), others) => format!("{first} and {others} more: {text}"),
        };
        self.0.into_iter().map(line).collect()
    }
}
