//! Text from the network, made safe for a terminal.

use rumormill_contract::util::text::{is_harmless, printable};

/// Escapes the characters that [`printable`] replaces, as in `\u202e`, but keeps line breaks. JSON
/// keeps its meaning, because such characters occur only within its strings.
pub fn escape(text: String) -> String {
    escape_unless(text, |c| c == '\n' || is_harmless(c))
}

/// Like [`escape`], but also escapes all Unicode line breaks, so that JSON stays one line for every
/// reader.
pub fn escape_line(json: String) -> String {
    escape_unless(json, |c| is_harmless(c) && !matches!(c, '\u{2028}' | '\u{2029}'))
}

fn escape_unless(text: String, is_kept: impl Fn(char) -> bool) -> String {
    if text.chars().all(&is_kept) {
        return text;
    }
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match is_kept(c) {
            true => escaped.push(c),
            false => escaped += &format!("\\u{:04x}", u32::from(c)),
        }
    }
    escaped
}

/// A printable prefix of a line, to quote in a log message.
pub fn beginning(line: &[u8]) -> String {
    const ENOUGH: usize = 60;
    let text = printable(&String::from_utf8_lossy(line));
    match text.char_indices().nth(ENOUGH) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_line_of_json_has_no_line_break_and_the_same_value(
            text in "[a\\\\\n-\r\u{1c}-\u{1e}\u{85}\u{2028}\u{2029}]{0,8}",
        ) {
            let line = escape_line(serde_json::to_string(&text)?);
            prop_assert!(line.chars().all(|c| c.is_ascii_graphic()));
            prop_assert_eq!(serde_json::from_str::<String>(&line)?, text);
        }

        #[test]
        fn escaped_json_is_harmless_and_has_the_same_value(
            text in "[a\\\\\"\n\r\t\u{1b}\u{7f}\u{9b}\u{202e}\u{2066}😀]{0,8}",
        ) {
            let value = serde_json::json!({&text: [&text]});
            let escaped = escape(format!("{value:#}"));
            prop_assert!(escaped.lines().all(|line| printable(line) == line));
            prop_assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped)?, value);
        }
    }

    #[test]
    fn the_beginning_of_a_line_is_short_and_harmless() {
        assert_eq!(beginning(b"/a\x1b\xff"), "/a\u{fffd}\u{fffd}");
        assert_eq!(beginning("ü".repeat(61).as_bytes()), "ü".repeat(60) + "…");
    }

    #[test]
    fn text_from_elsewhere_does_not_reorder_its_line() {
        assert_eq!(printable("evil\u{202e}\u{2067}x\u{2069}"), "evil\u{fffd}\u{fffd}x\u{fffd}");
        let usual = "\u{5d0}\u{5d1} (\u{5d2})\u{200f}\ta";
        assert_eq!(printable(usual), usual);
    }
}
