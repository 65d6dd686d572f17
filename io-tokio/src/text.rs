//! Decodes user-written text files: keys, settings and lists.

use zeroize::Zeroizing;

/// The error of [`decode_text`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NotText {
    /// The file contains NUL bytes, as UTF-16 without a byte-order mark does.
    #[error(
        "line {line} has a NUL byte: the file seems to be in UTF-16 without a byte-order mark; save it as UTF-8"
    )]
    Unmarked {
        /// The number of the line, from 1.
        line: usize,
    },
    /// A line is not in UTF-8.
    #[error(
        "line {line} is not in UTF-8: the file seems to be in a code page such as Windows-1252; save it as UTF-8"
    )]
    CodePage {
        /// The number of the line, from 1.
        line: usize,
    },
    /// The file has a UTF-16 byte-order mark, but a line is not valid UTF-16.
    #[error("line {line} is not valid UTF-16; save it as UTF-8")]
    Utf16 {
        /// The number of the line, from 1.
        line: usize,
    },
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark. Strips the mark, and converts the line endings `\r\n` and `\r` to
/// `\n`. The result may be a secret, so it is zeroed on drop.
///
/// # Errors
/// When a line is in another encoding.
pub fn decode_text(bytes: &[u8]) -> Result<Zeroizing<String>, NotText> {
    match bytes {
        [0xff, 0xfe, units @ ..] => from_utf16(units, u16::from_le_bytes),
        [0xfe, 0xff, units @ ..] => from_utf16(units, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, text @ ..] | text => from_utf8(text),
    }
}

fn from_utf8(bytes: &[u8]) -> Result<Zeroizing<String>, NotText> {
    let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let valid = valid.split('\0').next().unwrap_or_default();
    let text = with_newlines(valid.chars(), valid.len());
    if valid.len() == bytes.len() {
        return Ok(text);
    }
    let line = last_line(&text);
    Err(if bytes.contains(&0) { NotText::Unmarked { line } } else { NotText::CodePage { line } })
}

fn from_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Zeroizing<String>, NotText> {
    let (units, rest) = bytes.as_chunks();
    // A leftover byte is half a code unit, which is as invalid as an unpaired surrogate.
    let rest = rest.iter().map(|_| 0xd800);
    let characters = char::decode_utf16(units.iter().map(|&pair| unit(pair)).chain(rest));
    let mut is_valid = true;
    let valid = characters.map_while(|character| {
        let character = character.ok().filter(|&character| character != '\0');
        is_valid = character.is_some();
        character
    });
    // A unit takes up to three bytes in UTF-8.
    let text = with_newlines(valid, 3 * units.len());
    if is_valid { Ok(text) } else { Err(NotText::Utf16 { line: last_line(&text) }) }
}

/// Collects the characters, and normalises the line endings. `limit` bounds the length, so the buffer never reallocates
/// and leaves no copy in memory.
fn with_newlines(characters: impl Iterator<Item = char>, limit: usize) -> Zeroizing<String> {
    let mut text = Zeroizing::new(String::with_capacity(limit));
    let mut last = None;
    for character in characters {
        match (last.replace(character), character) {
            (Some('\r'), '\n') => {}
            (_, '\r') => text.push('\n'),
            _ => text.push(character),
        }
    }
    text
}

/// The number of the line in which a text ends.
fn last_line(text: &str) -> usize {
    1 + text.matches('\n').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_text_is_the_same_in_each_encoding_and_with_each_end_of_a_line() {
        let text = "Café\n\n𝄞 two\n";
        for end in ["\n", "\r\n", "\r"] {
            let saved = text.replace('\n', end);
            let marked = format!("\u{feff}{saved}");
            let files = [
                saved.into_bytes(),
                utf16(&marked, u16::to_le_bytes),
                utf16(&marked, u16::to_be_bytes),
                marked.into_bytes(),
            ];
            for file in files {
                assert_eq!(*decode_text(&file).expect("a text"), text, "{file:?}");
            }
        }
        assert_eq!(*decode_text(b"").expect("an empty text"), "");
    }

    #[test]
    fn an_ambiguous_encoding_is_refused_with_the_line_and_the_fix() {
        let marked = |units: &[u16]| units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let wrong: [(Vec<u8>, NotText); 6] = [
            (b"one\r\ntwo\rcaf\xe9\n".into(), NotText::CodePage { line: 3 }),
            (utf16("one", u16::to_le_bytes), NotText::Unmarked { line: 1 }),
            (utf16("é", u16::to_le_bytes), NotText::Unmarked { line: 1 }),
            (marked(&[0xfeff, 0x0a, 0xd800, 0x41]), NotText::Utf16 { line: 2 }),
            (vec![0xff, 0xfe, 0x0a, 0, 0x41], NotText::Utf16 { line: 2 }),
            (vec![0xff, 0xfe, 0, 0, 0x41, 0, 0, 0], NotText::Utf16 { line: 1 }),
        ];
        for (file, reason) in wrong {
            assert_eq!(decode_text(&file), Err(reason), "{file:?}");
            assert!(reason.to_string().ends_with("save it as UTF-8"), "{reason}");
        }
    }
}
