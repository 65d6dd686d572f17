//! A search catalogue in memory. It holds *titles*, the strings that other nodes can find by a search.

use std::io::{self, BufRead};

use bytes::Bytes;
use rumormill_protocols::protocols::search::{MAX_RESULT, MAX_RESULTS};
use serde::Serialize;

use super::words::{Words, fold};
use super::{Catalogue, Found, QueryError};

/// The maximum number of titles in a catalogue.
///
/// The limit keeps the time for a query within a few milliseconds.
pub const MAX_TITLES: usize = 50_000;

/// An in-memory catalogue of at most [`MAX_TITLES`] titles, each at most [`MAX_RESULT`] bytes long.
/// Queries are matched as [`Words`], and results are returned in insertion order.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    titles: Vec<Title>,
    pub(super) left_out: LeftOut,
}

#[derive(Clone, Debug)]
struct Title {
    text: Bytes,
    /// The normalised, case-folded text that queries are matched against.
    folded: Box<str>,
}

/// The number of titles that a catalogue skipped, by reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct LeftOut {
    /// Titles that are not text in UTF-8. A folder with such a name counts as one title.
    pub not_text: u64,
    /// Titles that are longer than [`MAX_RESULT`] bytes.
    pub too_long: u64,
    /// Titles beyond the maximum number.
    pub too_many: u64,
    /// Folders beyond the maximum depth. Each counts once, whatever it contains.
    pub too_deep: u64,
    /// Symbolic links, which are not followed.
    pub links: u64,
    /// Entries that are neither files nor folders nor links.
    pub special: u64,
    /// Folders and entries that cannot be read.
    pub unreadable: u64,
}

impl LeftOut {
    /// The count of each reason, with its description.
    #[must_use]
    pub fn by_reason(&self) -> [(u64, &'static str); 7] {
        [
            (self.not_text, "not in UTF-8"),
            (self.too_long, "too long"),
            (self.too_many, "too many"),
            (self.too_deep, "too deep"),
            (self.links, "links"),
            (self.special, "neither files nor folders"),
            (self.unreadable, "unreadable"),
        ]
    }

    /// The sum of all reasons.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.by_reason().iter().map(|&(count, _)| count).sum()
    }
}

impl Memory {
    /// A catalogue of these titles.
    #[must_use]
    pub fn of(titles: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        let mut memory = Self::default();
        titles.into_iter().for_each(|title| memory.add(title.as_ref()));
        memory
    }

    /// A catalogue of the lines of a text in UTF-8. Blank lines are skipped. A line ends with `\n`, `\r\n` or `\r`.
    ///
    /// # Errors
    /// When the text cannot be read to its end.
    pub fn read(text: impl BufRead) -> io::Result<Self> {
        let mut memory = Self::default();
        let mut line = Vec::new();
        for byte in text.bytes().chain([Ok(b'\n')]) {
            match byte? {
                b'\n' | b'\r' => {
                    if !line.trim_ascii().is_empty() {
                        memory.add(&line);
                    }
                    line.clear();
                }
                // The line is too long already, so its rest is not kept.
                _ if line.len() > MAX_RESULT => {}
                byte => line.push(byte),
            }
        }
        Ok(memory)
    }

    /// Adds a title. If the title is beyond a limit, it is counted in [`left_out`](Self::left_out) instead.
    pub fn add(&mut self, title: &[u8]) {
        self.add_within(MAX_TITLES, title);
    }

    /// As [`add`](Self::add), with another maximum number of titles.
    pub(super) fn add_within(&mut self, limit: usize, title: &[u8]) {
        let left_out = &mut self.left_out;
        if title.len() > MAX_RESULT {
            left_out.too_long += 1;
        } else if self.titles.len() >= limit {
            left_out.too_many += 1;
        } else if let Ok(text) = std::str::from_utf8(title) {
            let folded = fold(text).into();
            self.titles.push(Title { text: Bytes::copy_from_slice(title), folded });
        } else {
            left_out.not_text += 1;
        }
    }

    /// Sorts the titles by their bytes.
    pub(super) fn sort(&mut self) {
        self.titles.sort_unstable_by(|a, b| a.text.cmp(&b.text));
    }

    /// The number of titles.
    #[must_use]
    pub fn titles(&self) -> usize {
        self.titles.len()
    }

    /// The titles that were left out.
    #[must_use]
    pub fn left_out(&self) -> LeftOut {
        self.left_out
    }
}

impl Catalogue for Memory {
    fn find(&self, query: &[u8]) -> Result<Found, QueryError> {
        let words = Words::of(query)?;
        let mut matching = self.titles.iter().filter(|title| words.match_folded(&title.folded));
        let results = matching.by_ref().take(MAX_RESULTS).map(|title| title.text.clone());
        Ok(Found { results: results.collect(), more: matching.count() as u64 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matches_are_returned_and_the_others_counted() {
        let memory = Memory::of((0..50).map(|number| format!("song {number}")));
        let found = memory.find(b"SONG").expect("words");
        let first: Vec<_> = (0..MAX_RESULTS).map(|number| format!("song {number}")).collect();
        assert_eq!((found.results, found.more), (first.into_iter().map(Bytes::from).collect(), 42));
        let found = memory.find(b"song 49").expect("words");
        assert_eq!(found, Found { results: vec![Bytes::from("song 49")], more: 0 });
        assert_eq!(memory.find(b"nothing like it"), Ok(Found::default()));
    }

    #[test]
    fn an_invalid_query_is_an_error() {
        let memory = Memory::of(["song"]);
        assert_eq!(memory.find(b"\xff"), Err(QueryError::NotText));
        assert_eq!(memory.find(b"  "), Err(QueryError::NoWords));
    }

    #[test]
    fn each_line_of_a_text_is_a_title_whatever_ends_it() {
        let longest = "é".repeat(MAX_RESULT / 2);
        let text =
            format!("one\r\n\n\r\n{longest}\r\n{longest}x\r\n{longest} more\rtwo  \r \r three");
        let memory = Memory::read(text.as_bytes()).expect("memory does not fail");
        let titles: Vec<_> = memory.titles.iter().map(|title| title.text.clone()).collect();
        assert_eq!(titles, ["one", &longest, "two  ", " three"]);
        assert_eq!(memory.left_out(), LeftOut { too_long: 2, ..LeftOut::default() });
    }

    #[test]
    fn titles_beyond_a_limit_are_left_out_and_counted() {
        let longest = "x".repeat(MAX_RESULT);
        let longer = "x".repeat(MAX_RESULT + 1);
        let mut memory = Memory::of([longest.as_bytes(), longer.as_bytes(), b"\xff\xfe"]);
        assert_eq!(memory.titles(), 1);
        let expected = LeftOut { too_long: 1, not_text: 1, ..LeftOut::default() };
        assert_eq!((memory.left_out(), expected.total()), (expected, 2));
        (0..MAX_TITLES + 2).for_each(|number| memory.add(number.to_string().as_bytes()));
        assert_eq!((memory.titles(), memory.left_out().too_many), (MAX_TITLES, 3));
    }
}
