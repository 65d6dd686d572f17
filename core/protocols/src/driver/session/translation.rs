//! Detects address translation between this node and a peer, such as a container's port mapping.
//! Datagrams to such a peer are wrapped in [envelopes](super::envelope), which carry the sender's
//! advertised address. A *mutual* envelope asks the peer to use envelopes too.
//!
//! The handshake consists of Hello, Challenge and Answer. Each Hello contains a hash of its
//! sender's advertised address. A *Hint* refuses a Hello and reports its observed source address.
//! *Unknown* refuses a frame that has no session. Every node follows these rules:
//!
//! ```text
//! on a Hello whose source address does not match its hash:
//!     reply with Hint(source address) instead of a Challenge
//! when retransmitting a Hello or an Answer:
//!     if a Hint has arrived, or the Challenge came from an address that was not dialled:
//!         send an additional copy in a mutual envelope
//!     else if several Hellos went unanswered:
//!         send an additional copy in an envelope, since the source address may be unreachable
//! when a peer has sent a Hint, and a handshake in either direction succeeds anyway:
//!     start using envelopes for that peer
//! on accepting a Challenge, an Answer or a frame:
//!     if its envelope is mutual, or names an address other than its source:
//!         start using envelopes for that peer
//!     else if it completes a handshake in which the peer sent no Hint:
//!         stop using envelopes for that peer
//!     else if many consecutive frames had no envelope:
//!         stop using envelopes for that peer
//! when a frame needs an envelope, but no Challenge has reached the advertised address yet:
//!     queue the frame, since the advertised address might lead to another node
//!     start a handshake to test that address
//! on a frame that has neither an envelope nor a session:
//!     send Unknown both with and without an envelope, since this node may be behind NAT
//! when a handshake times out after a Hint, and no envelope has ever been answered:
//!     omit the hash from Hellos, so that peers identify this node by its source address
//!     keep sending Hellos in envelopes too; if one is answered, restart all sessions
//! when asked to check the advertised address:
//!     send a Hello to that address
//!     if the Hello comes back, the address is correct; a Hint means that another node has it
//! ```
//!
//! A reply to an envelope goes to the advertised address in that envelope, not to the source
//! address. A successful handshake thus proves that the advertised address works. The rules for an
//! Answer also apply to an Initiation, which replaces the Answer in the Noise key exchange.

use alloc::collections::BTreeMap;
use core::mem;
use core::net::SocketAddr;

use rumormill_contract::SocketPeer;

use super::envelope::{Arrival, Envelope};
use super::format::{Kind, Token};
use super::{LIMITS, Sessions};

/// After a Hello has been unanswered for this many ticks, it is also sent in an envelope.
const PROBE_AGE: u8 = 4;

/// This node stops sending envelopes to a peer after receiving this many consecutive frames without
/// one. The margin allows for requests and retries that the peer sent before it saw the first
/// envelope.
const BARE_FRAMES: u8 = 16;

/// Whether others reach this node at its advertised address.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
enum Reachable {
    #[default]
    Unknown,
    Yes,
    No,
}

#[derive(Debug, Default)]
pub(super) struct Translation {
    /// The address that this node advertises.
    pub(super) address: Option<SocketAddr>,
    reachable: Reachable,
    /// The peers that get envelopes, each with the number of its consecutive frames that came
    /// without one.
    peers: BTreeMap<SocketPeer, u8>,
    /// The handshake attempts that have revealed a translation. The value is this node's source
    /// address, as reported by the peer's Hint. It is `None` once the peer's Challenge has arrived.
    attempts: BTreeMap<SocketPeer, Option<SocketAddr>>,
    /// The observed source address of the latest attempt that timed out after a Hint.
    unreachable: Option<SocketAddr>,
}

impl Translation {
    fn envelope(&self, is_mutual: bool) -> Envelope {
        Envelope { sender: self.address, is_mutual }
    }

    /// The envelope for frames to `peer`, if they need one.
    pub(super) fn towards(&self, peer: SocketPeer) -> Option<Envelope> {
        let sender = self.address.filter(|_| !self.is_anonymous());
        self.peers.contains_key(&peer).then_some(Envelope { sender, is_mutual: true })
    }

    /// Whether this node must test its advertised address before it sends `peer` a frame in an
    /// envelope.
    ///
    /// An existing session does not prove that the advertised address reaches this node. The peer
    /// may have dialled a different address, which it knew from an earlier process.
    pub(super) fn needs_validation(&self, peer: SocketPeer) -> bool {
        self.reachable == Reachable::Unknown
            && self.address.is_some()
            && self.peers.contains_key(&peer)
    }

    /// Whether the advertised address has proved unreachable, so that peers identify the node by
    /// its source address.
    pub(super) fn is_anonymous(&self) -> bool {
        self.reachable == Reachable::No
    }

    pub(super) fn forget_attempt(&mut self, peer: SocketPeer) {
        self.attempts.remove(&peer);
    }
}

impl Sessions {
    /// The envelope of a reply. To prevent amplification, it must be no longer than the request's
    /// envelope.
    pub(in crate::driver) fn reply_envelope(&self, to: &Arrival) -> Option<Envelope> {
        let fits = |ours: &Envelope| to.envelope.is_some_and(|theirs| ours.len() <= theirs.len());
        to.is_translated().then(|| self.translation.envelope(true)).filter(fits)
    }

    /// Returns the envelope for a second copy of an Unknown message, if it fits into `spare` bytes.
    /// The copy is needed behind NAT, because the peer ignores an Unknown that does not come from
    /// this node's advertised address.
    pub(in crate::driver) fn unknown_envelope(
        &self,
        to: &Arrival,
        spare: usize,
    ) -> Option<Envelope> {
        let envelope = self.translation.envelope(false);
        (!to.is_translated() && envelope.sender.is_some() && envelope.len() <= spare)
            .then_some(envelope)
    }

    /// The envelope for an additional copy of a handshake datagram. `None` if no copy is needed.
    pub(in crate::driver) fn probe_envelope(&self, to: SocketPeer) -> Option<Envelope> {
        let it = &self.translation;
        let is_known = it.peers.contains_key(&to)
            || it.attempts.contains_key(&to)
            || it.is_anonymous() && self.handshake.awaits_challenge(to);
        let is_silent = it.address.is_some() && self.handshake.unanswered_for(to) >= PROBE_AGE;
        let envelope = (is_known || is_silent).then(|| it.envelope(is_known))?;
        Some(if to.address().is_ipv6() { envelope.padded() } else { envelope })
    }

    /// Reports, once, that a peer failed to reach this node at its advertised address. Returns the
    /// source address that the peer saw instead.
    pub fn take_unreachable(&mut self) -> Option<SocketAddr> {
        self.translation.unreachable.take()
    }

    /// Returns the advertised address while this node is checking it by sending itself a Hello.
    fn own_check(&self) -> Option<SocketPeer> {
        let me = self.translation.address.map(SocketPeer::contact);
        me.filter(|me| self.handshake.is_connecting(*me))
    }

    /// Whether this datagram may be the result of checking the advertised address. If the address
    /// is correct, this node receives its own Hello. If another node has the address, that node
    /// sends a Hint.
    pub(in crate::driver) fn may_end_own_check(&self, datagram: &[u8]) -> bool {
        self.own_check().is_some() && matches!(Kind::of(datagram), Ok(Kind::Hello | Kind::Hint))
    }

    /// Ends the check of the advertised address if `token` shows that this node's own Hello has
    /// come back. Returns whether the check ended.
    pub(super) fn end_own_check(&mut self, token: Token) -> bool {
        let me = self.own_check().filter(|me| self.handshake.destination_of(token) == Ok(*me));
        me.map(|me| self.handshake.expire(me)).is_some()
    }

    pub(super) fn follow_timeout(&mut self, peer: SocketPeer) {
        let Some(source) = self.translation.attempts.remove(&peer).flatten() else { return };
        self.translation.unreachable = Some(source);
        if self.translation.reachable == Reachable::Unknown {
            self.translation.reachable = Reachable::No;
            self.handshake.extensions = self.handshake.extensions.with_address(None);
        }
    }

    pub(super) fn follow_hint(&mut self, peer: SocketPeer, source: SocketAddr) {
        if self.handshake.awaits_challenge(peer) {
            self.translation.attempts.insert(peer, Some(source));
        } else {
            self.set_envelopes(peer, true);
        }
    }

    pub(super) fn follow_challenge(&mut self, dialed: SocketPeer, arrival: &Arrival) {
        let it = &mut self.translation;
        if it.needs_validation(dialed) {
            // Even a Challenge without an envelope confirms the address: had the source address
            // differed, the peer would have sent a Hint instead.
            it.reachable = Reachable::Yes;
        }
        if arrival.envelope.is_none() && arrival.source != dialed {
            it.attempts.insert(dialed, None);
        } else if arrival.envelope.is_some()
            && mem::replace(&mut it.reachable, Reachable::Yes) == Reachable::No
        {
            self.handshake.extensions = self.handshake.extensions.with_address(it.address);
            it.attempts.clear();
            self.handshake.clear();
        } else {
            self.follow_handshake(dialed, arrival);
        }
    }

    pub(super) fn follow_handshake(&mut self, peer: SocketPeer, arrival: &Arrival) {
        let had_hint = self.translation.attempts.get_mut(&peer).and_then(Option::take).is_some();
        self.set_envelopes(peer, had_hint || arrival.is_translated());
    }

    pub(super) fn follow_frame(&mut self, peer: SocketPeer, arrival: &Arrival) {
        if arrival.is_translated() {
            self.set_envelopes(peer, true);
        } else if let Some(bare) = self.translation.peers.get_mut(&peer) {
            *bare += 1;
            if *bare == BARE_FRAMES {
                self.set_envelopes(peer, false);
            }
        }
    }

    fn set_envelopes(&mut self, peer: SocketPeer, is_on: bool) {
        let peers = &mut self.translation.peers;
        if !is_on {
            peers.remove(&peer);
        } else if peers.insert(peer, 0).is_none() && peers.len() > LIMITS.peers {
            peers.retain(|peer, _| self.handshake.is_validated(*peer));
        }
    }
}
