//! The names of topics, queries and gauges, and patterns over them. The syntax is that of NATS.
//!
//! A subject is a list of tokens with dots between them, such as `orders.eu.new`. In a pattern, the
//! token `*` matches any one token, and a last token `>` matches one or more.
//!
//! ```
//! # use rumormill_contract as rumormill;
//! use rumormill::subject::{Pattern, Subject};
//!
//! let subject = Subject::new("orders.eu.new")?;
//! assert!(Pattern::new("orders.*.new")?.matches(&subject));
//! assert!(Pattern::new("orders.>")?.matches(&subject));
//! assert!(!Pattern::new("orders.*")?.matches(&subject));
//! # Ok::<(), rumormill_contract::subject::InvalidSubject>(())
//! ```

use alloc::string::String;
use core::fmt;
use core::str::FromStr;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::wire::{Malformed, Reader, Wire, Writer};

/// The longest subject or pattern, in bytes.
pub const MAX_SUBJECT: usize = 255;

/// A name without wildcards. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Subject(Bytes);

/// A subject that may have wildcards. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Pattern(Bytes);

/// Why a text is not a subject, or not a pattern.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidSubject {
    /// The name is empty.
    #[error("the name is empty; give one such as `orders.eu`")]
    Empty,
    /// The name is too long, with this many bytes.
    #[error("the name has {0} bytes; at most {MAX_SUBJECT} are allowed")]
    TooLong(usize),
    /// The name begins or ends with a dot, or has two in a row.
    #[error("the name has an empty token; remove a dot")]
    EmptyToken,
    /// The name contains this white space or control character.
    #[error("the name contains {0:?}; remove white space and control characters")]
    Character(char),
    /// The name has a wildcard, and is not the pattern of a subscription.
    #[error("the name has a wildcard; only a subscription can have `*` or `>`")]
    Wildcard,
    /// A wildcard shares its token with other characters.
    #[error("a wildcard must be a whole token, as in `orders.*` or `orders.>`")]
    PartialWildcard,
    /// A token follows `>`.
    #[error("`>` must be the last token; use `*` for a single one")]
    TokenAfterTail,
}

impl Subject {
    /// Copies the subject into its own buffer. A received subject otherwise keeps its whole frame
    /// in memory.
    #[must_use]
    pub fn detached(&self) -> Self {
        Self(Bytes::copy_from_slice(&self.0))
    }

    /// The text as bytes, which saves the check for UTF-8.
    #[must_use]
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Validates `text` and wraps it without copying. Used by topic batches; not part of the public
    /// API.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub fn from_bytes(text: Bytes) -> Option<Self> {
        Self::is_valid(&text).then_some(Self(text))
    }

    /// Whether `text` is a valid subject. Used by topic batches; not part of the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn is_valid(text: &[u8]) -> bool {
        is_plain(text) || str::from_utf8(text).is_ok_and(|text| Self::check(text).is_ok())
    }

    fn check(text: &str) -> Result<(), InvalidSubject> {
        check(text, |token, _| match token.contains(['*', '>']) {
            true => Err(InvalidSubject::Wildcard),
            false => Ok(()),
        })
    }
}

impl Pattern {
    /// Whether a subscription with this pattern gets the messages of a subject.
    #[must_use]
    pub fn matches(&self, subject: &Subject) -> bool {
        self.matches_bytes(&subject.0)
    }

    /// Like `matches`, for a subject given as bytes. Used by topic batches; not part of the public
    /// API.
    #[doc(hidden)]
    #[must_use]
    pub fn matches_bytes(&self, subject: &[u8]) -> bool {
        let mut tokens = subject.split(|it| *it == b'.');
        for expected in self.0.split(|it| *it == b'.') {
            match tokens.next() {
                Some(_) if expected == b">" => return true,
                Some(token) if expected == b"*" || expected == token => {}
                _ => return false,
            }
        }
        tokens.next().is_none()
    }

    fn check(text: &str) -> Result<(), InvalidSubject> {
        check(text, |token, is_last| match token {
            ">" if !is_last => Err(InvalidSubject::TokenAfterTail),
            _ if token.len() > 1 && token.contains(['*', '>']) => {
                Err(InvalidSubject::PartialWildcard)
            }
            _ => Ok(()),
        })
    }
}

/// The fast path: whether `text` is a valid subject in ASCII. This takes one pass without branches.
fn is_plain(text: &[u8]) -> bool {
    const DOT: u8 = 1;
    const OTHER: u8 = 2;
    static KINDS: [u8; 256] = {
        let mut kinds = [OTHER; 256];
        let mut byte = b'!';
        while byte <= b'~' {
            kinds[byte as usize] = match byte {
                b'.' => DOT,
                b'*' | b'>' => OTHER,
                _ => 0,
            };
            byte += 1;
        }
        kinds
    };
    let kinds = text.iter().map(|byte| KINDS[usize::from(*byte)]);
    // Any `OTHER` byte is a fault, and so is a dot after a dot. Starting with `previous = DOT` also
    // rejects a leading dot.
    let (faults, last) = kinds
        .fold((0, DOT), |(faults, previous), kind| (faults | (kind & (previous | OTHER)), kind));
    faults == 0 && last != DOT && text.len() <= MAX_SUBJECT
}

/// Checks the rules that subjects and patterns share. `check_token` gets each token, and whether it
/// is the last.
fn check(
    text: &str,
    check_token: impl Fn(&str, bool) -> Result<(), InvalidSubject>,
) -> Result<(), InvalidSubject> {
    if is_plain(text.as_bytes()) {
        return Ok(());
    } else if text.is_empty() {
        return Err(InvalidSubject::Empty);
    } else if text.len() > MAX_SUBJECT {
        return Err(InvalidSubject::TooLong(text.len()));
    } else if let Some(found) = text.chars().find(|it| it.is_whitespace() || it.is_control()) {
        return Err(InvalidSubject::Character(found));
    }
    let mut tokens = text.split('.').peekable();
    while let Some(token) = tokens.next() {
        if token.is_empty() {
            return Err(InvalidSubject::EmptyToken);
        }
        check_token(token, tokens.peek().is_none())?;
    }
    Ok(())
}

macro_rules! checked_text {
    ($($Text:ident),+) => {$(
        impl $Text {
            /// Checks and copies a text.
            ///
            /// # Errors
            /// The first rule that it breaks.
            pub fn new(text: &str) -> Result<Self, InvalidSubject> {
                Self::check(text).map(|()| Self(Bytes::copy_from_slice(text.as_bytes())))
            }

            /// The name as a string.
            #[must_use]
            pub fn as_str(&self) -> &str {
                str::from_utf8(&self.0).expect("it was checked")
            }
        }

        impl FromStr for $Text {
            type Err = InvalidSubject;

            fn from_str(text: &str) -> Result<Self, InvalidSubject> {
                Self::new(text)
            }
        }

        impl TryFrom<String> for $Text {
            type Error = InvalidSubject;

            fn try_from(text: String) -> Result<Self, InvalidSubject> {
                Self::new(&text)
            }
        }

        impl From<$Text> for String {
            fn from(text: $Text) -> Self {
                text.as_str().into()
            }
        }

        impl PartialEq<&str> for $Text {
            fn eq(&self, other: &&str) -> bool {
                self.0 == *other
            }
        }

        impl fmt::Display for $Text {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl fmt::Debug for $Text {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(self.as_str(), f)
            }
        }

        impl Wire for $Text {
            fn encode(&self, frame: &mut Writer<'_>) {
                frame.payload(&self.0);
            }

            fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
                let bytes = frame.payload(MAX_SUBJECT)?;
                let is_valid = str::from_utf8(&bytes).is_ok_and(|text| Self::check(text).is_ok());
                if is_valid { Ok(Self(bytes)) } else { Err(Malformed::Garbled) }
            }
        }
    )+};
}

checked_text!(Subject, Pattern);

#[cfg(test)]
mod tests {
    use alloc::format;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_check_of_ascii_agrees_with_the_general_one(text in r"([a.*>]|[\x00-\x7f]){0,5}") {
            prop_assert_eq!(is_plain(text.as_bytes()), Subject::new(&format!("é.{text}")).is_ok());
        }
    }
}
