//! Reads the lines of the standard input.

use std::io::{self, BufRead, BufReader, Read};
use std::mem;

use bytes::Bytes;

/// Some programs write this at the start of UTF-8 text.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// A line of input, without its terminator.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Line {
    /// The bytes of a line, in any encoding.
    Text(Bytes),
    /// A line that exceeds the limit, with its length in bytes.
    TooLong(u64),
}

/// A line reader that strips a leading byte-order mark.
pub(super) struct Lines<R> {
    input: BufReader<R>,
    /// The maximum length of a line in bytes.
    limit: usize,
    has_begun: bool,
}

impl<R: Read> Lines<R> {
    pub(super) fn of(input: R, limit: usize) -> Self {
        Self { input: BufReader::with_capacity(1 << 16, input), limit, has_begun: false }
    }

    /// Reads a line. Returns `None` at the end of the input.
    pub(super) fn read(&mut self) -> io::Result<Option<Line>> {
        let line = next_line(&mut self.input, self.limit)?;
        Ok(match line {
            Some(Line::Text(text)) if !mem::replace(&mut self.has_begun, true) => {
                let marked = text.starts_with(BYTE_ORDER_MARK);
                Some(Line::Text(if marked { text.slice(BYTE_ORDER_MARK.len()..) } else { text }))
            }
            line => line,
        })
    }

    /// Whether more input is already buffered.
    pub(super) fn has_more(&self) -> bool {
        !self.input.buffer().is_empty()
    }

    /// Whether another whole line can be read without waiting.
    pub(super) fn has_line(&self) -> bool {
        self.input.buffer().contains(&b'\n')
    }
}

fn next_line(input: &mut impl BufRead, limit: usize) -> io::Result<Option<Line>> {
    const LONGEST_END: u64 = 2;
    let (limit, most) = (limit as u64, limit as u64 + LONGEST_END);
    let (mut line, mut skipped) = (Vec::new(), 0);
    loop {
        let read = io::Read::take(&mut *input, most).read_until(b'\n', &mut line)?;
        if line.ends_with(b"\n") || (read as u64) < most {
            break;
        }
        // The last byte may belong to the line terminator.
        skipped += line.drain(..line.len() - 1).len() as u64;
    }
    if line.is_empty() {
        return Ok(None);
    }
    if line.pop_if(|&mut last| last == b'\n').is_some() {
        line.pop_if(|&mut last| last == b'\r');
    }
    let length = skipped + line.len() as u64;
    Ok(Some(if length <= limit { Line::Text(line.into()) } else { Line::TooLong(length) }))
}

#[cfg(test)]
mod tests {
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
    fn a_line_beyond_the_limit_is_reported_with_its_length_and_the_next_one_is_read() {
        let long = Line::TooLong;
        assert_eq!(lines(b"abcde\nx"), [long(5), text("x")]);
        assert_eq!(lines(b"abcdef\nx"), [long(6), text("x")]);
        assert_eq!(lines(b"abcdefghijklm\r\n\nx\n"), [long(13), text(""), text("x")]);
        for length in 5..30 {
            assert_eq!(lines(&vec![b'a'; length]), [long(length as u64)]);
        }
    }
}
