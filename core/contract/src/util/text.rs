//! Makes names, labels and other text from the network safe for a terminal or a log.

use alloc::string::String;

/// Replaces the characters of untrusted text that could move the cursor, change a terminal's colours, or reorder the
/// surrounding text.
#[must_use]
pub fn printable(text: &str) -> String {
    text.chars().map(|c| if is_harmless(c) { c } else { char::REPLACEMENT_CHARACTER }).collect()
}

/// Whether a terminal just shows the character.
#[must_use]
pub fn is_harmless(c: char) -> bool {
    c == '\t' || !c.is_control() && !is_reordering(c)
}

/// Whether the character begins or ends a bidirectional embedding, override or isolate (Unicode
/// Standard Annex 9). Ordinary right-to-left text does not need these. Directional marks such as
/// U+200F are allowed, since they affect the order no more than a letter does.
fn is_reordering(c: char) -> bool {
    matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}
