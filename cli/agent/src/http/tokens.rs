//! The shared secrets of an HTTP server.

use std::fmt;
use std::str::FromStr;

use subtle::ConstantTimeEq;

/// The minimum length of a token. A random token of this length is infeasible to guess.
const SHORTEST: usize = 16;

/// A bearer token of an HTTP server.
///
/// It is parsed from at least 16 printable ASCII characters, ignoring surrounding whitespace, and is never printed.
#[derive(Clone)]
pub struct Token(Vec<u8>);

/// The error for a string that is not a valid [`Token`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "a token needs at least {SHORTEST} printable characters without spaces; create one with `openssl rand -hex 32`"
)]
#[non_exhaustive]
pub struct InvalidToken;

/// The tokens of an HTTP server. If it has either, all requests but the health probes need a token.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Tokens {
    /// The token that permits everything.
    pub full: Option<Token>,
    /// The token that permits only reads.
    pub read: Option<Token>,
}

/// What a client is, judged by the secret that it presents.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    /// The server has no token, so it cannot tell its clients apart.
    Anybody,
    /// The secret is missing or wrong.
    Stranger,
    Reader,
    Writer,
}

impl Tokens {
    pub(super) fn is_empty(&self) -> bool {
        self.full.is_none() && self.read.is_none()
    }

    /// Whether both tokens are the same, so that the reader could also write.
    #[doc(hidden)]
    #[must_use]
    pub fn are_equal(&self) -> bool {
        self.full.is_some() && self.full == self.read
    }

    pub(super) fn role(&self, secret: &[u8]) -> Role {
        let matches = |token: &Option<Token>| token.as_ref().is_some_and(|it| it.is(secret));
        if self.is_empty() {
            Role::Anybody
        } else if matches(&self.full) {
            Role::Writer
        } else if matches(&self.read) {
            Role::Reader
        } else {
            Role::Stranger
        }
    }
}

impl Token {
    fn is(&self, given: &[u8]) -> bool {
        self.0.ct_eq(given).into()
    }
}

impl FromStr for Token {
    type Err = InvalidToken;

    fn from_str(text: &str) -> Result<Self, InvalidToken> {
        let token = text.trim();
        let is_valid = token.len() >= SHORTEST && token.chars().all(|c| c.is_ascii_graphic());
        is_valid.then(|| Self(token.into())).ok_or(InvalidToken)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token")
    }
}

impl PartialEq for Token {
    fn eq(&self, other: &Self) -> bool {
        self.is(&other.0)
    }
}
