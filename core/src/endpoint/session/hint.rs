//! Tells an initiator why its Hello could not be authenticated.
//!
//! The two nodes share no key, so a hint is not authenticated: any host that has seen the Hello can forge one. It
//! changes no state. It names neither the label nor a key of its sender.

use super::OpenError;
use super::crypto::Message;
use super::format::{self, HandshakeDatagram, Kind, PREFIX, Token};
use crate::endpoint::Mismatch;
use crate::keys::KeyId;
use crate::wire::Malformed;

const NO_KEY: u8 = 0;
const KEY_REQUIRED: u8 = 1;
const OTHER_KEY: u8 = 2;
const OTHER_LABEL: u8 = 3;

/// The hint for a refused datagram, if it is a Hello with parameters. Other initiators may not know hints.
pub(super) fn encode(refused: &[u8], error: OpenError) -> Option<HandshakeDatagram> {
    let reason = match error {
        OpenError::Encrypted => NO_KEY,
        OpenError::NotEncrypted => KEY_REQUIRED,
        OpenError::UnknownKey { .. } => OTHER_KEY,
        OpenError::Forged | OpenError::Malformed(Malformed::Label) => OTHER_LABEL,
        _ => return None,
    };
    let Message::Hello(token, theirs) = format::decode(refused).ok()?.message else { return None };
    theirs.parameters().map(|_| format::datagram(Kind::Hint, &[&token, &[reason]]))
}

/// The token of the Hello, and what the hint means to a node with this active key.
pub(super) fn decode(hint: &[u8], ours: KeyId) -> Result<(Token, Mismatch), Malformed> {
    let Some((&token, &[reason])) = hint.get(PREFIX..).and_then(<[u8]>::split_first_chunk) else {
        return Err(Malformed::Garbled);
    };
    let mismatch = match reason {
        NO_KEY => Mismatch::Encryption { ours: true },
        KEY_REQUIRED => Mismatch::Encryption { ours: false },
        OTHER_KEY => Mismatch::KeyRejected { ours },
        OTHER_LABEL => Mismatch::Label,
        _ => return Err(Malformed::Garbled),
    };
    Ok((token, mismatch))
}
