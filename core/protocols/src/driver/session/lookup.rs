//! A *lookup* finds the advertised address of the node that answers at a seed's address. The two
//! differ if the seed is *virtual*: the address of a load balancer, or a second address of a host.
//!
//! ```text
//! to look up a seed:
//!     send it a Hello in a mutual envelope, so that the reply comes in an envelope too
//! on the Challenge for that Hello, or on the Hello itself:
//!     report the address in its envelope, and send no Answer
//!     if that address is neither the seed's nor silent: abandon any handshake with the seed
//! ```
//!
//! A node avoids sessions with a virtual seed. The peer would have two sessions with this node, and
//! would send in the wrong one. A balancer may also lead to another peer at any time.
//!
//! The exception is a seed whose advertised address is *silent*: a handshake with it has timed out.
//! The node then also asks for the member list at the seed's address, and joins through the other
//! members. The exception does not apply across address families, where the node probably lacks the
//! members' family, and would join only halfway.
//!
//! The responder takes a lookup for an ordinary Hello, and keeps no state. The reported address is
//! not authenticated, so it needs a handshake like any other address.

use alloc::collections::BTreeMap;
use core::mem;
use core::net::SocketAddr;

use rumormill_contract::SocketPeer;

use super::crypto::{Crypto as _, Message};
use super::envelope::{Arrival, Envelope};
use super::format::{self, Kind, Token};
use super::hint::{self, Hint};
use super::{HandshakeDatagram, Sessions};
use crate::driver::Mismatch;

/// The latest lookup of each seed.
pub(super) type Lookups = BTreeMap<SocketPeer, Lookup>;

#[derive(Debug)]
pub(super) struct Lookup {
    token: Token,
    is_answered: bool,
    /// The node that the latest reply has named.
    backend: Option<Backend>,
}

#[derive(Clone, Copy, Debug)]
struct Backend {
    advertised: SocketPeer,
    /// Whether a handshake with the advertised address has timed out.
    has_timed_out: bool,
}

pub(in crate::driver) enum LookupReply {
    /// The node with this advertised address has answered. It may be this node itself.
    Node(SocketPeer),
    Mismatch(Mismatch),
    /// Another copy of the lookup was answered before.
    Duplicate,
}

impl Sessions {
    /// Begins a lookup, unless the previous one is unanswered. Returns whether the lookup is new.
    pub fn begin_lookup(&mut self, seed: SocketPeer) -> bool {
        let previous = self.lookups.get(&seed);
        let is_new = previous.is_none_or(|it| it.is_answered);
        if is_new {
            let backend = previous.and_then(|it| it.backend);
            let token = self.handshake.issue_token();
            self.lookups.insert(seed, Lookup { token, is_answered: false, backend });
        }
        is_new
    }

    /// The datagram of this seed's unanswered lookup, if there is one.
    pub(in crate::driver) fn lookup(
        &self,
        seed: SocketPeer,
    ) -> Option<(Envelope, HandshakeDatagram)> {
        let lookup = self.lookups.get(&seed).filter(|it| !it.is_answered)?;
        let hello = self.handshake.hello(lookup.token);
        let envelope = Envelope { sender: self.translation.address, is_mutual: true };
        Some((envelope.padded(), format::encode(&hello)))
    }

    /// Drops the lookups of addresses that are no longer seeds.
    pub fn retain_lookups(&mut self, is_seed: impl Fn(&SocketPeer) -> bool) {
        self.lookups.retain(|seed, _| is_seed(seed));
    }

    /// Returns the seed and its reply, if the datagram belongs to a lookup.
    pub(in crate::driver) fn on_lookup_reply(
        &mut self,
        datagram: &[u8],
        arrival: &Arrival,
    ) -> Option<(SocketPeer, LookupReply)> {
        let (seed, reply) = match Kind::of(datagram).ok()? {
            Kind::Hello | Kind::Challenge | Kind::Reject => {
                self.read_lookup_packet(datagram, arrival)?
            }
            Kind::Hint => match hint::decode(datagram, self.handshake.crypto.active_key()).ok()? {
                (token, Hint::Mismatch(it)) => (self.seed_of(token)?, LookupReply::Mismatch(it)),
                (_, Hint::Source(_)) => return None,
            },
            _ => return None,
        };
        let lookup = self.lookups.get_mut(&seed)?;
        if mem::replace(&mut lookup.is_answered, true) {
            return Some((seed, LookupReply::Duplicate));
        }
        if let LookupReply::Node(advertised) = reply
            && lookup.backend.is_none_or(|it| it.advertised != advertised)
        {
            lookup.backend = Some(Backend { advertised, has_timed_out: false });
        }
        Some((seed, reply))
    }

    /// Whether the node that has answered at this seed can be reached only there.
    pub(in crate::driver) fn has_silent_backend(&self, seed: SocketPeer) -> bool {
        let backend = self.lookups.get(&seed).and_then(|it| it.backend);
        let Some(Backend { advertised, has_timed_out: true }) = backend else { return false };
        let is_own = self.translation.address.map(SocketPeer::contact) == Some(advertised);
        let is_same_family = seed.address().is_ipv4() == advertised.address().is_ipv4();
        is_same_family && !is_own && !self.handshake.is_validated(advertised)
    }

    /// Notes that a handshake with `peer` has timed out.
    pub(super) fn note_silent_backend(&mut self, peer: SocketPeer) {
        let backends = self.lookups.values_mut().filter_map(|it| it.backend.as_mut());
        backends.filter(|it| it.advertised == peer).for_each(|it| it.has_timed_out = true);
    }

    /// Ends the handshake with `peer` if its Hello is unanswered. Returns the number of dropped frames.
    pub(in crate::driver) fn abandon(&mut self, peer: SocketPeer) -> usize {
        if !self.handshake.awaits_challenge(peer) {
            return 0;
        }
        self.handshake.expire(peer);
        self.translation.forget_attempt(peer);
        self.backlog.take(peer).len()
    }

    fn read_lookup_packet(
        &self,
        datagram: &[u8],
        arrival: &Arrival,
    ) -> Option<(SocketPeer, LookupReply)> {
        let packet = format::decode(datagram).ok()?;
        let (_, token, _) = format::fields(packet.message);
        let seed = self.seed_of(token)?;
        self.handshake.crypto.verify(&packet).ok()?;
        if let Message::Reject(_, theirs) = packet.message {
            let mismatch = self.handshake.extensions.lasting_mismatch(theirs)?;
            return Some((seed, LookupReply::Mismatch(mismatch)));
        }
        let advertised = arrival.envelope.and_then(|it| it.sender).map(SocketPeer::contact);
        let node = advertised.filter(|it| !it.is_nowhere()).unwrap_or(seed);
        Some((seed, LookupReply::Node(node)))
    }

    fn seed_of(&self, token: Token) -> Option<SocketPeer> {
        self.lookups.iter().find(|(_, it)| it.token == token).map(|(seed, _)| *seed)
    }
}

/// The length of the envelope, if the datagram is a Hello. A lookup is the first datagram that a
/// seed receives, so a driver that knows no envelopes skips this one, and answers the source.
pub(super) fn envelope_of_hello(source: SocketAddr, datagram: &[u8]) -> Option<usize> {
    let (_, length) = Arrival::read(source, datagram).ok()?;
    let is_hello = matches!(Kind::of(&datagram[length..]), Ok(Kind::Hello));
    is_hello.then_some(length)
}
