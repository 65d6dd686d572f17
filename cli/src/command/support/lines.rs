//! Reads the lines of the standard input.

use std::io::{self, BufRead, BufReader, Read};
use std::mem;

use anyhow::{Result, bail};
use bytes::Bytes;

/// Some programs write this at the start of UTF-8 text.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// A line of input, without its terminator.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Line {
    /// The bytes of a line, in any encoding.
    Text(Bytes),
    /// A line that exceeds the limit. Holds the number of bytes read so far; the rest is not
    /// awaited, since it may be endless.
    TooLong(u64),
}

/// A line reader that strips a leading byte-order mark.
pub(crate) struct Lines<R> {
    input: BufReader<R>,
    /// The maximum length of a line in bytes.
    limit: usize,
    /// How many lines have been read.
    count: u64,
    /// Whether the last line was too long, and its rest is still to be skipped.
    is_within_line: bool,
}

impl<R: Read> Lines<R> {
    pub(crate) fn of(input: R, limit: usize) -> Self {
        let input = BufReader::with_capacity(1 << 16, input);
        Self { input, limit, count: 0, is_within_line: false }
    }

    /// Reads a line, but stops as soon as it exceeds the limit. Returns `None` at the end of the
    /// input.
    pub(crate) fn read(&mut self) -> io::Result<Option<Line>> {
        if mem::take(&mut self.is_within_line) {
            self.input.skip_until(b'\n')?;
        }
        let mark = if self.count == 0 { BYTE_ORDER_MARK } else { b"" };
        let mut line = Vec::new();
        let most = mark.len() + self.limit + "\r\n".len();
        if self.input.by_ref().take(most as u64).read_until(b'\n', &mut line)? == 0 {
            return Ok(None);
        }
        self.count += 1;
        self.is_within_line = line.len() == most && !line.ends_with(b"\n");
        if line.pop_if(|&mut last| last == b'\n').is_some() || self.is_within_line {
            line.pop_if(|&mut last| last == b'\r');
        }
        let start = if line.starts_with(mark) { mark.len() } else { 0 };
        Ok(Some(match Bytes::from(line).slice(start..) {
            line if line.len() > self.limit => Line::TooLong(line.len() as u64),
            line => Line::Text(line),
        }))
    }

    /// Like [`read`](Self::read), but a line that is too long is an error.
    pub(crate) fn read_message(&mut self) -> Result<Option<Bytes>> {
        match self.read()? {
            Some(Line::Text(line)) => Ok(Some(line)),
            Some(Line::TooLong(_)) => bail!(
                "line {} is longer than {} bytes; it and the rest of the input were not sent",
                self.count,
                self.limit
            ),
            None => Ok(None),
        }
    }

    /// Whether more input is already buffered.
    pub(crate) fn has_more(&self) -> bool {
        !self.input.buffer().is_empty()
    }

    /// Whether another whole line can be read without waiting.
    pub(crate) fn has_line(&self) -> bool {
        !self.is_within_line && self.input.buffer().contains(&b'\n')
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn lines(input: &[u8]) -> Vec<Line> {
        let mut lines = Lines::of(input, 4);
        std::iter::from_fn(|| lines.read().expect("a read from memory")).collect()
    }

    fn text(line: &'static str) -> Line {
        Line::Text(Bytes::from_static(line.as_bytes()))
    }

    #[test]
    fn a_line_is_returned_without_its_end() {
        assert_eq!(lines(b""), []);
        assert_eq!(lines(b"\n\r\na\r\n\rb\r\nc"), ["", "", "a", "\rb", "c"].map(text));
        assert_eq!(lines(b"abcd\nabcd\r\nabcd"), ["abcd", "abcd", "abcd"].map(text));
        assert_eq!(lines(b"\xff\xfe\n"), [Line::Text(Bytes::from_static(b"\xff\xfe"))]);
    }

    #[test]
    fn a_byte_order_mark_belongs_to_no_line() {
        assert_eq!(lines(b"\xef\xbb\xbfa\nb"), ["a", "b"].map(text));
        let inside = Line::Text(Bytes::from_static(BYTE_ORDER_MARK));
        assert_eq!(lines(b"a\n\xef\xbb\xbf\n"), [text("a"), inside]);
    }

    #[test]
    fn a_line_without_end_is_reported() -> io::Result<()> {
        let mut input = io::repeat(b'a').take(1 << 20);
        assert_eq!(Lines::of(&mut input, 4).read()?, Some(Line::TooLong(9)));
        assert!(input.limit() > 0);
        Ok(())
    }

    proptest! {
        #[test]
        fn a_line_beyond_the_limit_is_reported_and_the_next_one_is_read(input in "[aaab\r\n]{0,40}") {
            let read = lines(input.as_bytes());
            prop_assert_eq!(read.len(), input.lines().count());
            for (read, line) in read.iter().zip(input.lines()) {
                match read {
                    Line::Text(text) => prop_assert!(text == line && line.len() <= 4),
                    Line::TooLong(length) => prop_assert!((5..=line.len() as u64).contains(length)),
                }
            }
        }
    }
}
