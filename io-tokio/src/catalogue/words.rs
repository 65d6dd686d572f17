//! Decides whether a search query matches a *title*, a string that this node offers to searches. Both
//! built-in catalogues use this rule.

use unicase::UniCase;
use unicode_normalization::UnicodeNormalization;

use super::QueryError;

/// The words of a query. A title matches if it contains all of them, in any order, also within longer words.
///
/// Matching ignores case and Unicode normalisation: `STRASSE` finds `Straße`, and `é` finds an `e`
/// with a combining accent, as used in macOS file names. It does not ignore accents: `e` does not
/// find `é`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Words {
    folded: Vec<String>,
}

impl Words {
    /// The words of a query, which are separated by white space.
    ///
    /// # Errors
    /// If the query is not UTF-8, or has no words.
    pub fn of(query: &[u8]) -> Result<Self, QueryError> {
        let text = std::str::from_utf8(query).map_err(|_| QueryError::NotText)?;
        let mut folded: Vec<String> = text.split_whitespace().map(fold).collect();
        // A repeated word is searched for once.
        folded.sort_unstable();
        folded.dedup();
        if folded.is_empty() { Err(QueryError::NoWords) } else { Ok(Self { folded }) }
    }

    /// Whether a title contains all the words.
    #[must_use]
    pub fn match_title(&self, title: &str) -> bool {
        self.match_folded(&fold(title))
    }

    pub(super) fn match_folded(&self, title: &str) -> bool {
        self.folded.iter().all(|word| title.contains(word.as_str()))
    }
}

/// Normalises a text for comparison: NFKC, then Unicode's full case folding, then NFKC again.
pub(super) fn fold(text: &str) -> String {
    let composed: String = text.nfkc().collect();
    UniCase::unicode(composed).to_folded_case().nfkc().collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn matches(query: &str, title: &str) -> bool {
        Words::of(query.as_bytes()).expect("words").match_title(title)
    }

    #[test]
    fn a_title_matches_that_contains_all_words_in_any_order() {
        assert!(matches("train blue", "John Coltrane - Blue Train.flac"));
        assert!(matches("  TRAIN\t\nflac ", "Blue Train.flac"));
        assert!(matches("rain", "Blue Train.flac"), "within a word");
        assert!(!matches("blue bus", "Blue Train.flac"), "not one word alone");
        assert!(!matches("bluetrain", "Blue Train.flac"));
    }

    #[test]
    fn a_repeated_word_is_searched_for_once() {
        assert_eq!(Words::of(b"Blue train BLUE"), Words::of(b"train blue"));
    }

    #[test]
    fn case_makes_no_difference_in_any_language() {
        for (one, other) in [
            ("ÄRGER", "der ärger.txt"),
            ("ΟΔΟΣ", "οδος"),
            ("οδος", "ΟΔΟΣΑ"),
            ("STRASSE", "Straße"),
            ("straße", "STRASSE"),
            ("щука", "ЩУКА"),
        ] {
            assert!(matches(one, other), "{one} finds {other}");
        }
    }

    #[test]
    fn the_encoding_of_a_character_makes_no_difference_and_its_accent_does() {
        let (composed, decomposed) = ("\u{c9}t\u{e9}", "E\u{301}te\u{301}");
        assert!(matches(composed, decomposed) && matches(decomposed, composed));
        assert!(matches("한글", "\u{1112}\u{1161}\u{11ab}\u{1100}\u{1173}\u{11af}"));
        assert!(matches("office", "o\u{fb03}ce"), "a ligature");
        assert!(!matches("ete", composed) && !matches("ete", decomposed));
    }

    /// Covers the first two Unicode planes, which contain all cased letters. The dotless `ı` is
    /// excluded, because its capital `I` folds to `i`.
    #[test]
    fn each_character_matches_its_capital_and_its_decomposed_form() {
        for character in ('\0'..='\u{1ffff}').filter(|&character| character != 'ı') {
            let folded = fold(&character.to_string());
            let capital: String = character.to_uppercase().collect();
            let decomposed: String = [character].into_iter().nfd().collect();
            for other in [capital, decomposed, folded.clone()] {
                assert_eq!(fold(&other), folded, "{character:?} and {other:?}");
            }
        }
    }

    #[test]
    fn a_query_that_is_not_text_or_has_no_words_is_refused() {
        assert_eq!(Words::of(b"caf\xe9"), Err(QueryError::NotText));
        for blank in ["", " ", "\u{3000}\t\n"] {
            assert_eq!(Words::of(blank.as_bytes()), Err(QueryError::NoWords), "{blank:?}");
        }
    }

    proptest! {
        #[test]
        fn a_text_matches_itself_in_every_form(text in any::<String>()) {
            let forms = [text.nfc().collect::<String>(), text.nfd().collect()];
            for form in forms {
                prop_assert_eq!(fold(&form), fold(&text));
            }
        }
    }
}
