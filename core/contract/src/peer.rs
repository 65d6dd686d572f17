//! Node identities.

use core::fmt;
use core::hash::Hash;
use core::net::{IpAddr, Ipv6Addr, SocketAddr};

use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The identity of a node.
///
/// A node may restart at the same address. Each run has a new *epoch*, and is an identity of its
/// own. An address without a known epoch, such as a seed, is a *contact*. In method names, a
/// *place* is an address and a *life* is an epoch.
///
/// A protocol may compare peers for equality, but must not prefer one by its value, for example by
/// choosing the smallest. The model checker relies on this: it treats two runs as one if they
/// differ only in the names of the peers. `Ord` is for tools, which sort messages in flight.
pub trait Peer:
    Copy + Ord + Hash + fmt::Debug + Serialize + DeserializeOwned + Send + Sync + 'static
{
    /// Whether one identity can [supersede](Self::supersedes) another. If not, a view need not be
    /// searched for an earlier epoch of each sender.
    const HAS_EPOCHS: bool = true;

    /// Whether `self` has the same address as `earlier` and a later epoch. Any known epoch
    /// supersedes a contact.
    ///
    /// [`Node::handle`](crate::Node::handle) calls this for the sender of each message, and
    /// replaces the sender's earlier epoch in the view. The replacement is thus part of the state
    /// machine, and is covered by model checking and replay. A late message from an earlier epoch
    /// replaces nothing.
    ///
    /// Gossip from a third node never replaces a neighbour. It may be outdated or forged, and a
    /// single forged datagram could then remove a peer from every view.
    ///
    /// Identities without an address, such as integers, never supersede each other.
    #[inline]
    fn supersedes(&self, earlier: &Self) -> bool {
        let _ = earlier;
        false
    }

    /// Whether a message from `self` can answer a message to `asked`: `self` is the same peer, or
    /// supersedes it.
    fn answers_for(&self, asked: &Self) -> bool {
        self == asked || self.supersedes(asked)
    }

    /// Whether both have the same address, in any epochs.
    fn shares_place_with(&self, other: &Self) -> bool {
        self.answers_for(other) || other.supersedes(self)
    }

    /// Whether `seen` could be this same node as observed by another node, for example through NAT.
    /// This is the case if `seen` has the same epoch but a different address.
    fn can_appear_as(&self, seen: &Self) -> bool {
        let _ = seen;
        false
    }

    /// Whether this is a contact: an address without a known epoch.
    fn is_contact(&self) -> bool {
        false
    }

    /// The contact for this peer's address; a message to it reaches any epoch there. For identities
    /// without an address it is the peer itself. A hosted protocol cannot
    /// send to a contact.
    #[must_use]
    fn to_contact(&self) -> Self {
        *self
    }

    /// Whether this is unusable as a member's identity: a contact, or an address at which no
    /// process can listen. Messages that gossip such a peer are refused.
    fn names_no_process(&self) -> bool {
        self.is_contact()
    }

    /// A hash of the peer's address, by which a view indexes its peers.
    ///
    /// All epochs of an address must have the same hash, and different addresses should have
    /// different hashes. A type must return `Some` either for all its values or for none. With
    /// `None`, the view does a linear search.
    fn place_hint(&self) -> Option<u32> {
        None
    }
}

impl Peer for u8 {
    const HAS_EPOCHS: bool = false;
}

impl Peer for u16 {
    const HAS_EPOCHS: bool = false;
}

impl Peer for u32 {
    const HAS_EPOCHS: bool = false;
}

impl Peer for u64 {
    const HAS_EPOCHS: bool = false;
}

/// Distinguishes the runs of a node at one address. Every restart has a greater epoch.
///
/// The driver chooses it at start-up; milliseconds since 1970 will do. [`Epoch::UNKNOWN`] stands
/// for any epoch.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Epoch(pub u64);

impl Epoch {
    /// The epoch of a contact: an address whose current epoch is not known.
    pub const UNKNOWN: Self = Self(0);

    /// The greatest epoch of a [`SocketPeer`]. It has 48 bits, so milliseconds since 1970 fit until
    /// the year 10889.
    pub const LAST: Self = Self((1 << 48) - 1);
}

/// The identity of a node on a network: a socket address and an [`Epoch`].
///
/// A process that reuses an address is therefore never mistaken for the previous one. With
/// [`Epoch::UNKNOWN`] it is a contact: a message to it reaches any epoch at the address, and the
/// answer contains the epoch.
///
/// An IPv4 address and its IPv6-mapped form are the same peer. Flow labels and scope identifiers of
/// IPv6 are not part of the identity, so link-local addresses are ambiguous on hosts with several
/// links.
///
/// The representation is compact, because messages and tables contain many peers. Two `u64`s hold
/// the IPv6 address. A third holds the epoch in its upper 48 bits and the port in its lower 16.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SocketPeer {
    ip_high: u64,
    ip_low: u64,
    epoch_and_port: u64,
}

impl SocketPeer {
    /// The peer at `address` with this epoch, which is clamped to [`Epoch::LAST`].
    #[must_use]
    pub fn new(address: SocketAddr, epoch: Epoch) -> Self {
        let ip = match address.ip() {
            IpAddr::V4(v4) => v4.to_ipv6_mapped().to_bits(),
            IpAddr::V6(v6) => v6.to_bits(),
        };
        let epoch = epoch.min(Epoch::LAST).0;
        let epoch_and_port = epoch << 16 | u64::from(address.port());
        Self { ip_high: (ip >> 64) as u64, ip_low: ip as u64, epoch_and_port }
    }

    /// The contact for `address`, which reaches any epoch there.
    #[must_use]
    pub fn contact(address: SocketAddr) -> Self {
        Self::new(address, Epoch::UNKNOWN)
    }

    /// The address at which the node listens. An IPv6-mapped IPv4 address is returned as IPv4.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        let ip = u128::from(self.ip_high) << 64 | u128::from(self.ip_low);
        SocketAddr::new(Ipv6Addr::from_bits(ip).to_canonical(), self.epoch_and_port as u16)
    }

    /// Whether no process can listen at the address: the port is 0, or the address is unspecified,
    /// a broadcast or a multicast address.
    #[must_use]
    pub fn is_nowhere(&self) -> bool {
        let address = self.address();
        let is_one_to_many = match address.ip() {
            IpAddr::V4(v4) => v4.is_broadcast() || v4.is_multicast(),
            IpAddr::V6(v6) => v6.is_multicast(),
        };
        address.port() == 0 || address.ip().is_unspecified() || is_one_to_many
    }

    /// The epoch of the node; [`Epoch::UNKNOWN`] for a contact.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        Epoch(self.epoch_and_port >> 16)
    }
}

impl Peer for SocketPeer {
    fn supersedes(&self, earlier: &Self) -> bool {
        self.shares_place_with(earlier) && self.epoch_and_port > earlier.epoch_and_port
    }

    fn answers_for(&self, asked: &Self) -> bool {
        self.shares_place_with(asked) && self.epoch_and_port >= asked.epoch_and_port
    }

    fn shares_place_with(&self, other: &Self) -> bool {
        let same_ip = self.ip_high == other.ip_high && self.ip_low == other.ip_low;
        same_ip && self.epoch_and_port as u16 == other.epoch_and_port as u16
    }

    fn can_appear_as(&self, seen: &Self) -> bool {
        self.epoch() == seen.epoch() && !self.shares_place_with(seen)
    }

    fn is_contact(&self) -> bool {
        self.epoch() == Epoch::UNKNOWN
    }

    fn to_contact(&self) -> Self {
        Self { epoch_and_port: self.epoch_and_port & u64::from(u16::MAX), ..*self }
    }

    fn names_no_process(&self) -> bool {
        self.is_contact() || self.is_nowhere()
    }

    fn place_hint(&self) -> Option<u32> {
        let host = self.ip_high ^ self.ip_low;
        let port = self.epoch_and_port as u16;
        Some(host as u32 ^ (host >> 32) as u32 ^ u32::from(port) << 16)
    }
}

impl fmt::Display for SocketPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.epoch() {
            Epoch::UNKNOWN => write!(f, "{}", self.address()),
            Epoch(epoch) => write!(f, "{}#{epoch}", self.address()),
        }
    }
}

impl fmt::Debug for SocketPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().expect("an address")
    }

    #[test]
    fn a_restart_supersedes_the_earlier_epoch_and_any_epoch_supersedes_a_contact() {
        let home = address("127.0.0.1:7000");
        let first = SocketPeer::new(home, Epoch(1));
        let second = SocketPeer::new(home, Epoch(2));
        assert!(second.supersedes(&first));
        assert!(!first.supersedes(&second));
        assert!(!first.supersedes(&first));
        assert!(first.supersedes(&SocketPeer::contact(home)));
        assert!(!second.supersedes(&SocketPeer::contact(address("127.0.0.1:7001"))));
        assert!(first.shares_place_with(&second) && second.shares_place_with(&first));
        assert!(!first.shares_place_with(&SocketPeer::new(address("127.0.0.1:7001"), Epoch(1))));
    }

    #[test]
    fn a_peer_at_an_unusable_address_names_no_process() {
        for text in ["0.0.0.0:7", "10.0.0.1:0", "255.255.255.255:7", "239.0.0.1:7", "[ff02::1]:7"] {
            assert!(SocketPeer::new(address(text), Epoch(1)).names_no_process(), "{text}");
        }
        let peer = SocketPeer::new(address("10.0.0.1:7"), Epoch(3));
        assert!(!peer.names_no_process());
        let contact = peer.to_contact();
        assert_eq!(contact, SocketPeer::contact(address("10.0.0.1:7")));
        assert!(contact.names_no_process() && !contact.is_nowhere() && peer.answers_for(&contact));
        assert_eq!((3_u32.to_contact(), 3_u32.names_no_process()), (3, false));
    }

    #[test]
    fn an_address_survives_the_round_trip_and_mapped_addresses_are_one_peer() {
        for text in ["127.0.0.1:7000", "[2001:db8::1]:9", "0.0.0.0:0"] {
            assert_eq!(SocketPeer::contact(address(text)).address(), address(text));
        }
        assert_eq!(
            SocketPeer::contact(address("[::ffff:10.0.0.1]:5")),
            SocketPeer::contact(address("10.0.0.1:5"))
        );
    }
}
