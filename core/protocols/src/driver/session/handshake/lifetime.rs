//! How sessions with forward secrecy begin, are renewed and expire.
//!
//! Such a session comes from a Noise key exchange. The responder creates it on the exchange's first
//! message, and the initiator on the reply. A node sends in its `latest` session with a peer, and
//! also accepts frames in a few `others`. After a renewal, the responder keeps sending in the old
//! session until the initiator has used the new one.

use alloc::boxed::Box;

use super::session::Session;
use super::{Handshake, Validated};
use crate::driver::session::crypto::{Crypto, SessionId, Side};
use crate::keys::KeyId;

/// The number of sessions kept per peer in addition to the latest. Simultaneous handshakes create
/// two sessions between the same nodes, and renewing both at once makes four.
const MAX_OTHERS: usize = 3;

impl<C: Crypto> Handshake<C> {
    /// Adds a session when the responder's reply arrives. `attempt` identifies the handshake that
    /// started this key exchange. If that handshake is still pending, it is marked as complete.
    pub(crate) fn begin_as_initiator(
        &mut self,
        with: C::Peer,
        attempt: C::Token,
        id: SessionId,
        key: KeyId,
        cipher: C::Cipher,
    ) {
        self.add(with, Session::ephemeral(id, key, cipher, Side::Initiator)).switch_to(id);
        if self.attempts.get(&with).is_some_and(|it| it.token == attempt) {
            self.complete_attempt(with, id);
        }
    }

    /// Adds a session when the initiator's message arrives. That message echoes a single-use cookie
    /// from this node. The cookie's serial number, `number`, is recorded so that a replay is
    /// refused.
    pub(crate) fn begin_as_responder(
        &mut self,
        with: C::Peer,
        number: u64,
        id: SessionId,
        key: KeyId,
        cipher: C::Cipher,
    ) {
        let peer = self.add(with, Session::ephemeral(id, key, cipher, Side::Responder));
        peer.answered = number;
        let is_renewal = peer.latest.as_ref().is_some_and(|it| it.key == key && !it.is_exhausted());
        if is_renewal {
            peer.next = Some(id);
        } else {
            peer.switch_to(id);
            self.complete_attempt(with, id);
        }
    }

    fn add(&mut self, with: C::Peer, session: Session<C::Cipher>) -> &mut Validated<C::Cipher> {
        self.is_ageing = true;
        let peer = self.validate(with);
        // The peer now uses forward secrecy. Any session without it must belong to an earlier
        // process at this address, so drop such sessions.
        peer.retain(Session::is_ephemeral);
        peer.others.truncate(MAX_OTHERS - 1);
        peer.others.insert(0, Box::new(session));
        peer
    }

    /// Ages all sessions, and drops the expired ones. A peer that loses its last session is dropped
    /// too, since a validated peer without a session could be sent plaintext.
    pub(crate) fn age(&mut self) {
        self.is_ageing = false;
        self.peers.retain(|_, peer| {
            let was_encrypted = peer.latest.is_some();
            for session in peer.latest.iter_mut().chain(&mut peer.others) {
                session.age();
                self.is_ageing |= session.is_ephemeral();
            }
            let next = peer.others.iter().find(|it| Some(it.id) == peer.next && !it.is_new());
            if let Some(id) = next.map(|it| it.id) {
                // The initiator has not used the new session during the grace period, so stop
                // waiting for its first frame.
                peer.switch_to(id);
            }
            peer.retain(|session| !session.is_expired());
            let is_over = was_encrypted && peer.latest.is_none();
            if is_over {
                self.floor = self.floor.max(peer.answered);
            }
            !is_over
        });
    }

    /// Whether [`age`](Self::age) has something to do.
    pub(crate) fn is_ageing(&self) -> bool {
        self.is_ageing
    }

    /// Whether the session used for sending to `peer` has forward secrecy. `None` if there is no
    /// session.
    pub fn has_forward_secrecy(&self, peer: C::Peer) -> Option<bool> {
        Some(self.peers.get(&peer)?.latest.as_ref()?.is_ephemeral())
    }
}
