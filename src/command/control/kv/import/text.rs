//! Decodes text incrementally, so that an invalid or endless input is rejected early.

use std::io::{self, Read};

use anyhow::{Result, ensure};
use rumormill::agent::protocol::map::import::ImportError;
use rumormill::cluster::map::MAX_VALUE;
use rumormill::node::NotText;

use crate::command::support::numbers::bytes;

/// The maximum length of one map entry in the input, in bytes. JSON escapes such as `\u0000` can
/// make a value six times as long. The factor of 8 also leaves room for the key.
pub(super) const LONGEST: usize = 8 * MAX_VALUE;

/// How many bytes are decoded at a time.
pub(super) const CHUNK: usize = 1 << 16;

/// A reader that converts its input to UTF-8 from any encoding that
/// [`decode_text`](rumormill::node::decode_text) supports. Line endings are preserved, since they
/// can be part of a value.
pub(super) struct Text<'a> {
    input: Box<dyn Read + 'a>,
    /// The maximum size of the input in bytes.
    limit: u64,
    /// The number of bytes read so far.
    length: u64,
    has_ended: bool,
    /// Decodes one UTF-16 code unit in the input's byte order. `None` if the input is UTF-8.
    utf16: Option<fn([u8; 2]) -> u16>,
    /// Input that is read but not decoded yet. Between chunks, this holds an incomplete character,
    /// or a `\r` that may be followed by `\n`.
    undecoded: Vec<u8>,
    chunk: String,
    /// How many bytes of the chunk have been consumed.
    at: usize,
    /// How many line endings have been decoded.
    endings: usize,
    /// How many lines have been returned.
    lines: usize,
}

/// A line with its ending.
pub(super) struct Line {
    pub(super) text: String,
    /// The line number, counted from 1.
    pub(super) number: usize,
}

impl<'a> Text<'a> {
    pub(super) fn open(input: impl Read + 'a, limit: u64) -> io::Result<Self> {
        let mut text = Self {
            input: Box::new(input),
            limit,
            length: 0,
            has_ended: false,
            utf16: None,
            undecoded: Vec::new(),
            chunk: String::new(),
            at: 0,
            endings: 0,
            lines: 0,
        };
        text.fetch()?;
        text.utf16 = match text.undecoded[..] {
            [0xff, 0xfe, ..] => Some(u16::from_le_bytes),
            [0xfe, 0xff, ..] => Some(u16::from_be_bytes),
            _ => None,
        };
        text.decode()?;
        text.at = text.chunk.len() - text.chunk.trim_start_matches('\u{feff}').len();
        Ok(text)
    }

    /// The unconsumed rest of the current chunk. Right after opening, that is about [`CHUNK`]
    /// bytes.
    pub(super) fn peek(&self) -> &str {
        &self.chunk[self.at..]
    }

    /// Reads the next line, up to and including `\n`, `\r\n` or `\r`. Returns `None` at the end of
    /// the input.
    pub(super) fn line(&mut self) -> Result<Option<Line>> {
        let mut text = String::new();
        let number = self.lines + 1;
        while !text.ends_with(['\n', '\r']) && self.has_more()? {
            let rest = self.peek();
            let end = |at: usize| at + if rest[at..].starts_with("\r\n") { 2 } else { 1 };
            let length = rest.find(['\n', '\r']).map_or(rest.len(), end);
            text += &rest[..length];
            self.at += length;
            ensure!(text.len() <= LONGEST, "line {number} has more than {}", bytes(LONGEST as u64));
        }
        self.lines = number;
        Ok((!text.is_empty()).then_some(Line { text, number }))
    }

    fn has_more(&mut self) -> io::Result<bool> {
        if self.at == self.chunk.len() && !self.has_ended {
            self.fetch()?;
            self.decode()?;
        }
        Ok(self.at < self.chunk.len())
    }

    fn fetch(&mut self) -> io::Result<()> {
        let read = self.input.by_ref().take(CHUNK as u64).read_to_end(&mut self.undecoded)?;
        self.has_ended = read < CHUNK;
        self.length += read as u64;
        if self.length > self.limit {
            let limit = bytes(self.limit);
            return Err(io::Error::other(format!("the input has more than {limit}; split it")));
        }
        Ok(())
    }

    fn decode(&mut self) -> io::Result<()> {
        let (mut chunk, unit, mut length) = self.valid_beginning();
        // The chunk may end in the middle of a character, which leaves up to three bytes undecoded.
        // If more bytes are left, the input is invalid.
        let unfinished = if self.has_ended { 0 } else { 3 };
        if self.undecoded.len() - length > unfinished {
            let line = self.endings + endings(&chunk) + 1;
            let error = match self.utf16 {
                Some(_) => NotText::Utf16 { line },
                None if self.undecoded.contains(&0) => NotText::Unmarked { line },
                None => NotText::CodePage { line },
            };
            let is_first_chunk = self.length == self.undecoded.len() as u64;
            let beginning = if is_first_chunk { &self.undecoded[..] } else { &[] };
            return Err(io::Error::other(ImportError::of_encoding(error, beginning)));
        }
        if !self.has_ended && chunk.ends_with('\r') {
            chunk.pop();
            length -= unit;
        }
        self.undecoded.drain(..length);
        self.endings += endings(&chunk);
        self.chunk = chunk;
        self.at = 0;
        Ok(())
    }

    /// Decodes up to the first NUL or invalid character. Returns the text, the size of a code unit,
    /// and the number of input bytes decoded.
    fn valid_beginning(&self) -> (String, usize, usize) {
        let Some(unit) = self.utf16 else {
            let valid = self.undecoded.utf8_chunks().next().map_or("", |chunk| chunk.valid());
            let valid = valid.split('\0').next().unwrap_or_default();
            return (valid.into(), 1, valid.len());
        };
        let units = self.undecoded.as_chunks().0.iter().map(|&pair| unit(pair));
        let valid = char::decode_utf16(units).map_while(|it| it.ok().filter(|&it| it != '\0'));
        let valid: String = valid.collect();
        let length = 2 * valid.encode_utf16().count();
        (valid, 2, length)
    }
}

impl Read for Text<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.has_more()?;
        let length = (&self.chunk.as_bytes()[self.at..]).read(buffer)?;
        self.at += length;
        Ok(length)
    }
}

fn endings(text: &str) -> usize {
    text.matches('\n').count() + text.split('\r').skip(1).filter(|it| !it.starts_with('\n')).count()
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use rumormill::node::decode_text;

    use super::*;

    /// The lines, each with `\n` for its ending.
    fn read(file: &[u8]) -> Result<String> {
        let (mut text, mut all) = (Text::open(file, u64::MAX)?, String::new());
        while let Some(Line { text, number }) = text.line()? {
            assert_eq!(number, all.matches('\n').count() + 1);
            all += &text.replace("\r\n", "\n").replace('\r', "\n");
        }
        Ok(all)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn the_end_of_a_chunk_changes_nothing(
            before in 0..8_usize,
            text in "[a\r\nü€𝄞]{0,8}",
            garbage in prop_oneof![Just(vec![]), vec(prop_oneof![Just(0), Just(0xd8), Just(0xe4)], 1..3)],
            is_utf16: bool,
        ) {
            let filler = "x".repeat(if is_utf16 { CHUNK / 2 - 1 } else { CHUNK - 3 } - before);
            let text = format!("\u{feff}{filler}{text}");
            let mut file = match is_utf16 {
                true => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
                false => text.into_bytes(),
            };
            file.extend(garbage);
            let whole = decode_text(&file).map(|it| it.to_string());
            let whole = whole.map_err(|it| ImportError::of_encoding(it, &file).to_string());
            prop_assert!(read(&file).map_err(|it| it.to_string()) == whole);
        }
    }

    #[test]
    fn the_last_bytes_of_exactly_one_chunk_are_not_taken_for_utf16() {
        let file = format!("{}\r\0", "x".repeat(CHUNK - 2));
        let error = read(file.as_bytes()).expect_err("it has a NUL");
        assert_eq!(error.to_string(), ImportError::Binary(2).to_string());
    }

    #[test]
    fn an_endless_input_of_blank_lines_is_refused() -> Result<()> {
        let mut text = Text::open(io::repeat(b'\n'), 2 * CHUNK as u64)?;
        let error = io::copy(&mut text, &mut io::sink()).expect_err("a limit");
        assert_eq!(error.to_string(), "the input has more than 128 KiB; split it");
        Ok(())
    }
}
