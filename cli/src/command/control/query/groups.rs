//! Formats the replies for `rumormill query`. Equal replies are printed once, with the members that gave them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rumormill_agent::protocol::queries::{Answer, Reply};
use rumormill_agent::protocol::selection::Named;

use crate::command::control::common::payload::{binary, with_line_breaks};
use crate::command::control::common::selection::names;

/// An answer of up to this many characters is printed on the same line as the members that gave it.
const WIDEST: usize = 60;

/// The members that have given each answer.
#[derive(Default)]
pub(super) struct Groups(BTreeMap<Answer, Vec<Named>>);

impl Groups {
    pub(super) fn add(&mut self, Reply { from, answer }: Reply) {
        if answer != Answer::Silent {
            self.0.entry(answer).or_default().push(from);
        }
    }

    /// A text for each group: values before errors, and large groups first. A long answer is indented below its members.
    pub(super) fn texts(self) -> Vec<String> {
        let mut groups = Vec::from_iter(self.0);
        groups.sort_by_key(|(answer, members)| {
            (!matches!(answer, Answer::Value(_)), Reverse(members.len()))
        });
        let groups = groups
            .into_iter()
            .map(|(answer, members)| (describe(&answer), names(&members).join(" ")));
        let groups = Vec::from_iter(groups);
        let width = groups.iter().filter_map(|(answer, _)| width(answer)).max().unwrap_or_default();
        let text = |(answer, members): (String, String)| match self::width(&answer) {
            Some(_) => format!("{answer:width$}   {members}"),
            None => format!("{members}:\n    {}", answer.replace('\n', "\n    ")),
        };
        groups.into_iter().map(text).collect()
    }
}

/// An answer as printable lines.
pub(super) fn describe(answer: &Answer) -> String {
    match answer {
        Answer::Value(value) => match str::from_utf8(&value.0) {
            Ok("" | "\n") => "(empty)".into(),
            Ok(text) if !text.contains('\0') => with_line_breaks(text),
            _ => binary(&value.0),
        },
        Answer::Error { reason } => format!("(error) {}", with_line_breaks(reason)),
        Answer::NoHandler => "(no handler)".into(),
        Answer::Silent => "(silent)".into(),
    }
}

/// The width of an answer in characters. `None` if it does not fit beside its members.
fn width(answer: &str) -> Option<usize> {
    Some(answer.chars().count()).filter(|width| *width <= WIDEST && !answer.contains('\n'))
}

#[cfg(test)]
mod tests {
    use rumormill_agent::protocol::data::Data;

    use super::*;

    #[test]
    fn equal_replies_share_a_line_and_long_ones_are_indented() {
        let value = |bytes: &'static [u8]| Answer::Value(Data(bytes.into()));
        let mut groups = Groups::default();
        for (name, answer) in [
            ("g", Answer::Silent),
            ("f", Answer::NoHandler),
            ("e", Answer::Error { reason: "no\u{1b}".into() }),
            ("d", value(b"one\ntwo\n")),
            ("c", value(b"1.4.1\n")),
            ("b", value(b"1.4.2\n")),
            ("a", value(b"1.4.2\n")),
        ] {
            groups.add(Reply { from: Named { peer: String::new(), name: name.into() }, answer });
        }
        let expected = [
            "1.4.2          a b",
            "1.4.1          c",
            "d:\n    one\n    two",
            "(error) no\u{fffd}    e",
            "(no handler)   f",
        ];
        assert_eq!(groups.texts(), expected);
    }
}
