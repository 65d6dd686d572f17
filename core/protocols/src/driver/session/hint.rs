//! A *hint* tells the initiator of a handshake why its first message, the *Hello*, was refused.
//!
//! The two nodes may share no key, so a hint is not authenticated: any host that has seen the Hello
//! can forge one. A hint therefore never aborts a handshake or closes a session. It reveals neither
//! the sender's cluster label nor its keys.

use core::net::SocketAddr;

use rumormill_contract::wire::Malformed;

use super::OpenError;
use super::crypto::Message;
use super::envelope::{read_address, write_address};
use super::format::{self, HandshakeDatagram, Kind, PREFIX, Token};
use crate::driver::Mismatch;
use crate::keys::KeyId;

const NO_KEY: u8 = 0;
const KEY_REQUIRED: u8 = 1;
const OTHER_KEY: u8 = 2;
const OTHER_LABEL: u8 = 3;
const OTHER_SOURCE: u8 = 4;

pub(super) enum Hint {
    Mismatch(Mismatch),
    /// The responder saw the Hello come from this address, which differs from the address that the
    /// initiator advertises.
    Source(SocketAddr),
}

/// Builds the hint for a refused datagram. Only a Hello that announces its sender's settings
/// (`Parameters`) gets a hint, since other initiators may not understand hints.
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

pub(super) fn encode_source(token: Token, source: SocketAddr) -> HandshakeDatagram {
    format::datagram(Kind::Hint, &[&token, &[OTHER_SOURCE], &write_address(Some(source))])
}

/// Decodes a hint, and returns it with the token of the Hello that it answers. `ours` is this
/// node's active key.
pub(super) fn decode(hint: &[u8], ours: KeyId) -> Result<(Token, Hint), Malformed> {
    let (&token, reason) =
        hint.get(PREFIX..).and_then(<[u8]>::split_first_chunk).ok_or(Malformed::Garbled)?;
    let hint = match reason {
        [NO_KEY] => Hint::Mismatch(Mismatch::Encryption { ours: true }),
        [KEY_REQUIRED] => Hint::Mismatch(Mismatch::Encryption { ours: false }),
        [OTHER_KEY] => Hint::Mismatch(Mismatch::KeyRejected { ours }),
        [OTHER_LABEL] => Hint::Mismatch(Mismatch::Label),
        [OTHER_SOURCE, address @ ..] => match read_address(address) {
            Some((Some(source), [])) => Hint::Source(source),
            _ => return Err(Malformed::Garbled),
        },
        _ => return Err(Malformed::Garbled),
    };
    Ok((token, hint))
}
