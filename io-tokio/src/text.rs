//! Decodes user-written text: keys, settings, lists and imports.

use encoding_rs::{Decoder, DecoderResult, UTF_8};
use zeroize::Zeroizing;

/// The input is neither UTF-8, nor UTF-16 with a byte-order mark.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line} is not valid text; save the file as UTF-8")]
pub struct NotText {
    line: usize,
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark, in pieces of any length. Strips the mark.
pub struct TextDecoder {
    decoder: Decoder,
    /// The numbers of `\n` and of `\r` so far. Either of them counts the lines.
    endings: [usize; 2],
}

impl Default for TextDecoder {
    fn default() -> Self {
        Self { decoder: UTF_8.new_decoder(), endings: [0; 2] }
    }
}

impl TextDecoder {
    /// Decodes the next piece. The result may be a secret, so it is allocated once, and zeroed on drop.
    ///
    /// # Errors
    /// When the bytes are in another encoding. A NUL is an error, or UTF-16 without a mark would pass for UTF-8.
    pub fn decode(&mut self, bytes: &[u8], is_last: bool) -> Result<Zeroizing<String>, NotText> {
        let Self { decoder, endings } = self;
        let longest = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
        let mut text =
            Zeroizing::new(String::with_capacity(longest.expect("the bytes are in memory")));
        let (result, _) = decoder.decode_to_string_without_replacement(bytes, &mut text, is_last);
        let valid = text.split('\0').next().unwrap_or_default();
        endings[0] += valid.matches('\n').count();
        endings[1] += valid.matches('\r').count();
        if result != DecoderResult::InputEmpty || valid.len() < text.len() {
            return Err(NotText { line: 1 + endings[0].max(endings[1]) });
        }
        Ok(text)
    }
}

/// Decodes a whole file as [`TextDecoder`] does, and converts the line endings `\r\n` and `\r` to `\n`.
///
/// # Errors
/// When a line is in another encoding.
pub fn decode_text(bytes: &[u8]) -> Result<Zeroizing<String>, NotText> {
    let decoded = TextDecoder::default().decode(bytes, true)?;
    let mut pieces = decoded.split('\r');
    let mut text = Zeroizing::new(String::with_capacity(decoded.len()));
    text.extend(pieces.next());
    text.extend(pieces.flat_map(|it| ["\n", it.strip_prefix('\n').unwrap_or(it)]));
    Ok(text)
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
    fn another_encoding_is_refused_with_the_line() {
        let marked = |units: &[u16]| units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let wrong: [(Vec<u8>, usize); 6] = [
            (b"one\r\ntwo\rcaf\xe9\n".into(), 3),
            (utf16("one", u16::to_le_bytes), 1),
            (utf16("é", u16::to_le_bytes), 1),
            (marked(&[0xfeff, 0x0a, 0xd800, 0x41]), 2),
            (vec![0xff, 0xfe, 0x0a, 0, 0x41], 2),
            (vec![0xff, 0xfe, 0, 0, 0x41, 0, 0, 0], 1),
        ];
        for (file, line) in wrong {
            assert_eq!(decode_text(&file), Err(NotText { line }), "{file:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn bytes_without_a_mark_are_read_unchanged_or_refused(
            bytes in proptest::collection::vec(proptest::sample::select(&b"a\n\0\xc3\xa9"[..]), 0..6),
        ) {
            let expected = str::from_utf8(&bytes).ok().filter(|it| !it.contains('\0'));
            assert_eq!(decode_text(&bytes).ok().as_deref().map(String::as_str), expected);
        }
    }
}
