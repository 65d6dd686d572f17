//! The label of an arrow: the whole message, wrapped so that it fits between two lifelines.

use std::fmt::Write as _;

use crate::markup::escape;

/// The number of ASCII characters in a line.
const LINE: usize = 20;
const LINE_HEIGHT: usize = 12;
/// The width of ten characters in pixels. A monospace character is 0.6 times as wide as the font size.
const TEN_CHARACTERS: usize = 66;

pub(super) struct Label<'a> {
    lines: Vec<&'a str>,
}

impl<'a> Label<'a> {
    pub(super) fn new(mut text: &'a str) -> Self {
        let mut lines = Vec::new();
        while !text.is_empty() {
            let (line, rest) = text.split_at(end_of_line(text));
            lines.push(line);
            text = rest;
        }
        Self { lines }
    }

    pub(super) fn width(&self) -> usize {
        let widths = self.lines.iter().map(|line| line.trim_end().chars().map(columns).sum());
        widths.fold(0, usize::max) * TEN_CHARACTERS / 10
    }

    pub(super) fn height(&self) -> usize {
        self.lines.len() * LINE_HEIGHT
    }

    /// The label in SVG. Its white outline keeps it readable where an arrow crosses it.
    pub(super) fn svg(&self, left: usize, top: usize) -> String {
        let mut svg = format!(
            "<text class='message' x='{left}' y='{}' font-family='monospace' font-size='11' fill='#444' \
             stroke='white' stroke-width='3' stroke-linejoin='round' paint-order='stroke'>",
            top + LINE_HEIGHT,
        );
        let mut lines = self.lines.iter().map(|line| escape(line));
        svg.extend(lines.next());
        for line in lines {
            let _ = write!(svg, "<tspan x='{left}' dy='{LINE_HEIGHT}'>{line}</tspan>");
        }
        svg + "</text>"
    }
}

/// The length of the first line in bytes. The line ends after a space, unless one word fills it.
fn end_of_line(text: &str) -> usize {
    let mut used = 0;
    let mut after_space = None;
    for (index, character) in text.char_indices() {
        used += columns(character);
        if character == ' ' {
            after_space = Some(index + 1);
        } else if used > LINE {
            return after_space.unwrap_or(index);
        }
    }
    text.len()
}

/// An upper bound: the characters of East Asian scripts are twice as wide as those of ASCII.
fn columns(character: char) -> usize {
    if character.is_ascii() { 1 } else { 2 }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn a_label_has_the_whole_text_in_lines_that_fit(text in "[a-z字]{0,30}( [a-z字 ]{0,30}){0,4}") {
            let label = Label::new(&text);
            assert_eq!(label.lines.concat(), text);
            assert!(label.width() <= LINE * TEN_CHARACTERS / 10);
        }
    }
}
