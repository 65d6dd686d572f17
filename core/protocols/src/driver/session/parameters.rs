//! Transport parameters, as in QUIC: settings that the handshake compares.

use core::fmt;
use core::net::SocketAddr;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::ForwardSecrecy;
use super::envelope::write_address;
use crate::driver::Mismatch;

const OFFERS_NOISE: u8 = 1 << 2;
const REQUIRES_NOISE: u8 = 1 << 3;

/// The settings on which two nodes must agree.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Parameters {
    /// The largest frame, in bytes.
    pub max_datagram: u16,
    /// Whether the node keeps a partial view instead of a list of all members.
    pub overlay: bool,
    /// Whether the node restarts with its peer's `max_datagram` if the two values differ. The peer
    /// then does not report a mismatch.
    pub adapts: bool,
}

impl Parameters {
    /// The parameters with these values.
    #[must_use]
    pub const fn new(max_datagram: u16, overlay: bool) -> Self {
        Self { max_datagram, overlay, adapts: false }
    }
}

/// The 16 bytes in which a node announces its [`Parameters`]:
///
/// - 2 bytes: `max_datagram`, or zero if no parameters are announced.
/// - 1 byte of flags, from the lowest bit: `overlay`, `adapts`, offers Noise, requires Noise.
/// - 8 bytes: a hash of the advertised address, or zero if there is none.
/// - 5 reserved bytes.
///
/// Reserved bits are sent as zeros. They are authenticated, but otherwise ignored.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Extensions(pub(super) [u8; 16]);

impl Extensions {
    /// Adds the flags that announce this setting.
    #[must_use]
    pub fn with_forward_secrecy(mut self, setting: ForwardSecrecy) -> Self {
        self.0[2] |= match setting {
            ForwardSecrecy::Off => 0,
            ForwardSecrecy::Prefer => OFFERS_NOISE,
            ForwardSecrecy::Require => OFFERS_NOISE | REQUIRES_NOISE,
        };
        self
    }

    /// Whether the node uses the Noise key exchange with peers that also offer it.
    #[must_use]
    pub fn offers_noise(self) -> bool {
        self.0[2] & OFFERS_NOISE != 0
    }

    /// Whether the node refuses peers that do not offer Noise.
    #[must_use]
    pub fn requires_noise(self) -> bool {
        self.0[2] & REQUIRES_NOISE != 0
    }

    pub(super) fn with_address(mut self, address: Option<SocketAddr>) -> Self {
        let hash = address.map(|_| Sha256::digest(write_address(address))).unwrap_or_default();
        self.0[3..11].copy_from_slice(&hash[..8]);
        self
    }

    /// Whether the node advertises an address that differs from `address`.
    pub(super) fn is_elsewhere_than(self, address: SocketAddr) -> bool {
        self != self.with_address(None) && self != self.with_address(Some(address))
    }

    /// Whether the two nodes announce different parameters, or one requires Noise and the other
    /// does not offer it.
    #[must_use]
    pub fn conflict_with(self, theirs: Self) -> bool {
        self.mismatch(theirs).is_some()
    }

    /// Returns the mismatch, unless it concerns `max_datagram` and the peer will adopt this node's
    /// value.
    pub(super) fn lasting_mismatch(self, theirs: Self) -> Option<Mismatch> {
        let adapts = theirs.parameters().is_some_and(|it| it.adapts);
        self.mismatch(theirs).filter(|it| !(adapts && matches!(it, Mismatch::MaxDatagram { .. })))
    }

    fn mismatch(self, theirs: Self) -> Option<Mismatch> {
        if self.offers_noise() != theirs.offers_noise()
            && (self.requires_noise() || theirs.requires_noise())
        {
            return Some(Mismatch::ForwardSecrecy { ours: self.requires_noise() });
        }
        let (ours, theirs) = (self.parameters()?, theirs.parameters()?);
        if ours.max_datagram != theirs.max_datagram {
            let (ours, theirs) = (ours.max_datagram.into(), Some(theirs.max_datagram.into()));
            return Some(Mismatch::MaxDatagram { ours, theirs });
        }
        (ours.overlay != theirs.overlay).then_some(Mismatch::Overlay { ours: ours.overlay })
    }

    pub(super) fn parameters(self) -> Option<Parameters> {
        let [high, low, flags, ..] = self.0;
        let max_datagram = u16::from_be_bytes([high, low]);
        let overlay = flags & 1 != 0;
        let adapts = flags & 2 != 0;
        (max_datagram != 0).then_some(Parameters { max_datagram, overlay, adapts })
    }
}

impl From<Parameters> for Extensions {
    fn from(parameters: Parameters) -> Self {
        let mut bytes = [0; 16];
        bytes[..2].copy_from_slice(&parameters.max_datagram.to_be_bytes());
        bytes[2] = u8::from(parameters.overlay) | u8::from(parameters.adapts) << 1;
        Self(bytes)
    }
}

impl fmt::Debug for Extensions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.parameters().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn reserved_bits_are_ignored(max_datagram in 1..=u16::MAX, overlay: bool, adapts: bool, flags: u8, rest: [u8; 13]) {
            let parameters = Parameters { max_datagram, overlay, adapts };
            let mut later = Extensions::from(parameters);
            later.0[2] |= flags << 4;
            later.0[3..].copy_from_slice(&rest);
            prop_assert_eq!(later.parameters(), Some(parameters));
            prop_assert!(!later.conflict_with(parameters.into()));
        }
    }
}
