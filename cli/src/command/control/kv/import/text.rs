//! Decodes text incrementally, so that an invalid or endless input is rejected early.

use std::io::{self, Read};
use std::mem;

use anyhow::{Result, ensure};
use rumormill_tokio::TextDecoder;
use rumormill_tokio::cluster::map::MAX_VALUE;

use crate::command::support::numbers::bytes;

/// The maximum length of one map entry in the input, in bytes. JSON escapes such as `\u0000` can
/// make a value six times as long. The factor of 8 also leaves room for the key.
pub(super) const LONGEST: usize = 8 * MAX_VALUE;

/// How many bytes are decoded at a time.
const CHUNK: u64 = 1 << 16;

/// A reader that [converts](TextDecoder) its input to UTF-8. Line endings are preserved, since they
/// can be part of a value.
pub(super) struct Text<'a> {
    input: Box<dyn Read + 'a>,
    /// The maximum size of the input in bytes.
    limit: u64,
    /// The number of bytes read so far.
    length: u64,
    has_ended: bool,
    decoder: TextDecoder,
    chunk: String,
    /// How many bytes of the chunk have been consumed.
    at: usize,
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
    pub(super) fn new(input: impl Read + 'a, limit: u64) -> Self {
        let (length, has_ended, decoder, chunk, at, lines) = Default::default();
        Self { input: Box::new(input), limit, length, has_ended, decoder, chunk, at, lines }
    }

    /// The unconsumed rest of the current chunk. It is empty only at the end of the input.
    pub(super) fn peek(&mut self) -> io::Result<&str> {
        self.fill()?;
        Ok(&self.chunk[self.at..])
    }

    /// Reads the next line, up to and including `\n`, `\r\n` or `\r`. Returns `None` at the end of
    /// the input.
    pub(super) fn line(&mut self) -> Result<Option<Line>> {
        let mut text = String::new();
        self.lines += 1;
        let number = self.lines;
        loop {
            let rest = self.peek()?;
            let has_ending =
                text.ends_with('\n') || text.ends_with('\r') && !rest.starts_with('\n');
            if has_ending || rest.is_empty() {
                return Ok((!text.is_empty()).then_some(Line { text, number }));
            }
            let length = rest.find(['\n', '\r']).map_or(rest.len(), |at| at + 1);
            text += &rest[..length];
            self.at += length;
            ensure!(text.len() <= LONGEST, "line {number} has more than {}", bytes(LONGEST as u64));
        }
    }

    /// Decodes the next chunk, if the current one is consumed.
    fn fill(&mut self) -> io::Result<()> {
        if self.at < self.chunk.len() || self.has_ended {
            return Ok(());
        }
        let mut undecoded = Vec::new();
        let read = self.input.by_ref().take(CHUNK).read_to_end(&mut undecoded)? as u64;
        self.has_ended = read < CHUNK;
        self.length += read;
        if self.length > self.limit {
            let limit = bytes(self.limit);
            return Err(io::Error::other(format!("the input has more than {limit}; split it")));
        }
        let mut decoded =
            self.decoder.decode(&undecoded, self.has_ended).map_err(io::Error::other)?;
        self.chunk = mem::take(&mut *decoded);
        self.at = 0;
        Ok(())
    }
}

impl Read for Text<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.fill()?;
        let length = (&self.chunk.as_bytes()[self.at..]).read(buffer)?;
        self.at += length;
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use rumormill_tokio::decode_text;

    use super::*;

    /// The lines, each with `\n` for its ending.
    fn read(file: &[u8]) -> Result<String> {
        let (mut text, mut all) = (Text::new(file, u64::MAX), String::new());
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
            let filler = "x".repeat(if is_utf16 { CHUNK / 2 - 1 } else { CHUNK - 3 } as usize - before);
            let text = format!("\u{feff}{filler}{text}");
            let mut file = match is_utf16 {
                true => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
                false => text.into_bytes(),
            };
            file.extend(garbage);
            let whole = decode_text(&file).map(|it| it.to_string());
            let whole = whole.map_err(|it| it.to_string());
            prop_assert!(read(&file).map_err(|it| it.to_string()) == whole);
        }
    }

    #[test]
    fn an_endless_input_of_blank_lines_is_refused() -> Result<()> {
        let mut text = Text::new(io::repeat(b'\n'), 2 * CHUNK);
        let error = io::copy(&mut text, &mut io::sink()).expect_err("a limit");
        assert_eq!(error.to_string(), "the input has more than 128 KiB; split it");
        Ok(())
    }
}
