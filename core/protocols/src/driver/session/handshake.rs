//! The handshake, by which two nodes validate each other's address and agree on a session.
//!
//! Below, A is the initiator and B the responder; `a` and `b` are their tokens. A *token* is a
//! serial number plus a MAC of that number. Each process computes these MACs with its own secret,
//! and never reuses a number. An *attempt* is a handshake that a node has initiated. If a node has
//! no session for a received frame, it replies with the message *Unknown*.
//!
//! ```text
//! A has a frame for B, and no session:
//!     a := a new token
//!     send Hello(a, A's parameters), and retransmit it until B responds or the attempt times out
//! B receives Hello(a, parameters) from A:
//!     if the parameters conflict with B's:
//!         send Reject(a, B's parameters)
//!     else:
//!         b := a new token, bound to a and to A's address
//!         send Challenge(a, b), and keep no state about A
//! A receives the first Challenge(a, b) for its attempt:
//!     begin the session (a, b)
//!     send Answer(a, b), and retransmit it until a frame of the session arrives
//! B receives Answer(a, b) from A:
//!     check that B issued b for a and A's address
//!     check that b has a greater number than the tokens in A's earlier Answers
//!     begin the session (a, b)
//! A receives Unknown about its latest session with B:
//!     send a new Hello, and keep using the old session until the handshake completes
//! ```
//!
//! All messages except Unknown are authenticated with the cluster's key. The session key is derived
//! from the cluster's key and both tokens. If both nodes offer the Noise key exchange (`noise.rs`),
//! that exchange replaces the Answer and produces the session key instead.
//!
//! # Why replays change nothing
//!
//! - A *frame* has a number within its session, and each number is accepted once. A restarted
//!   receiver has no sessions, and cannot recreate an old one, because its new secret yields
//!   different tokens.
//! - A *Hello* causes one Challenge, which the real sender ignores.
//! - A *Challenge* is accepted only as the first response to the latest Hello.
//! - An *Answer* must have a greater token number than the last Answer from the same address. A
//!   node forgets that last number when it evicts the address from its table. So it first raises a
//!   global `floor` to the number, and all later Answers must exceed the floor.
//!
//! No clock is involved. No nonce is used twice, since each session has its own key, and each side counts its datagrams.

mod lifetime;
mod session;
mod window;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::driver::session::OpenError;
use crate::driver::session::crypto::{
    Crypto, Extensions, Message, Nonce, Packet, SessionId, Side, Signed,
};
use crate::keys::KeyId;
use session::Session;

/// The handshakes and sessions of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound(
    serialize = "C: Serialize, C::Token: Serialize, C::Mac: Serialize, C::Cipher: Serialize",
    deserialize = "C: DeserializeOwned, C::Token: DeserializeOwned, C::Mac: DeserializeOwned, C::Cipher: DeserializeOwned"
))]
pub struct Handshake<C: Crypto> {
    /// The keys. Call [`rekey`](Self::rekey) after removing or activating one.
    pub crypto: C,
    /// What this node announces.
    pub extensions: Extensions,
    pub(super) limits: Limits,
    /// The number of the last token.
    issued: u64,
    /// No Answer with this number or a smaller one is accepted.
    floor: u64,
    peers: BTreeMap<C::Peer, Validated<C::Cipher>>,
    /// A logical clock, to find the least recently used peers.
    clock: u64,
    attempts: BTreeMap<C::Peer, Attempt<C::Token, C::Mac>>,
    /// Whether any session may need to be aged. Only sessions with forward secrecy expire by age.
    is_ageing: bool,
}

/// The bounds of the state.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Limits {
    /// The maximum number of validated peers, and of attempts. At least 1.
    pub peers: usize,
    /// The ticks after which an attempt times out.
    pub timeout: u8,
}

/// A peer that has proved its address.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Validated<K> {
    /// The session in which frames are sent. `None` after an unencrypted handshake, which only
    /// validates the address.
    latest: Option<Box<Session<K>>>,
    /// Further sessions in which frames are accepted, the most recent first. After simultaneous
    /// handshakes, the peer may still send in one of them.
    others: Vec<Box<Session<K>>>,
    /// The session in `others` that becomes `latest` as soon as the peer uses it.
    next: Option<SessionId>,
    /// The number of this node's token in the peer's last accepted Answer, or in the Noise
    /// Initiation that replaces the Answer.
    answered: u64,
    last_used: u64,
}

/// A handshake that this node has begun. The entry stays until its timeout, even after success.
/// This limits the rate of handshakes, because a peer can have only one attempt at a time.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Attempt<T, M> {
    token: T,
    /// The Hello or Answer to retransmit. `None` once no retransmission is needed.
    retransmit: Option<Packet<T, M>>,
    session: Option<SessionId>,
    /// Whether the attempt has gone on to a key exchange.
    is_prolonged: bool,
    age: u8,
}

/// How to send a frame.
#[derive(Debug)]
pub enum Protection<'a, K> {
    /// In plaintext.
    Plain,
    /// Encrypted.
    Sealed {
        /// The session.
        id: SessionId,
        /// The session's key.
        cipher: &'a K,
        /// A nonce that was not used with this key.
        nonce: Nonce,
        /// Whether a new handshake should replace the session.
        is_stale: bool,
    },
}

/// The result of handling an authentic packet.
#[derive(Debug)]
pub struct Received<C: Crypto> {
    /// What to send back to its source.
    pub reply: Option<Packet<C::Token, C::Mac>>,
    /// A peer whose parameters prevent a session.
    pub conflict: Option<(C::Peer, Extensions)>,
}

impl<C: Crypto> Handshake<C> {
    /// A node without sessions, which announces no parameters.
    pub fn new(crypto: C, limits: Limits) -> Self {
        let (peers, attempts, extensions, is_ageing) = Default::default();
        Self {
            crypto,
            extensions,
            limits,
            issued: 0,
            floor: 0,
            peers,
            clock: 1,
            attempts,
            is_ageing,
        }
    }

    /// Begins a handshake and returns its Hello, unless there is an attempt already.
    pub fn connect(&mut self, to: C::Peer) -> Option<Signed<C>> {
        let can_begin = self.attempts.len() < self.limits.peers && !self.attempts.contains_key(&to);
        can_begin.then(|| self.begin_attempt(to))
    }

    fn begin_attempt(&mut self, to: C::Peer) -> Signed<C> {
        let token = self.issue_token();
        let hello = self.hello(token);
        let attempt =
            Attempt { token, retransmit: Some(hello), session: None, is_prolonged: false, age: 0 };
        self.attempts.insert(to, attempt);
        hello
    }

    /// Returns a new token for a Hello.
    pub(super) fn issue_token(&mut self) -> C::Token {
        self.issued += 1;
        self.crypto.token(self.issued, None)
    }

    pub(super) fn hello(&self, token: C::Token) -> Signed<C> {
        self.crypto.sign(self.crypto.active_key(), Message::Hello(token, self.extensions))
    }

    /// Retransmits after 1, 2, 4, ... ticks. Returns the peers whose attempts have timed out.
    pub fn tick(&mut self, mut send: impl FnMut(C::Peer, &Signed<C>)) -> Vec<C::Peer> {
        let expired = self.attempts.extract_if(.., |&to, attempt| {
            attempt.age += 1;
            if attempt.age == self.limits.timeout {
                return true;
            }
            if attempt.age.is_power_of_two()
                && let Some(packet) = &attempt.retransmit
            {
                send(to, packet);
            }
            false
        });
        expired.map(|(to, _)| to).collect()
    }

    /// Ends an attempt, as its timeout would.
    pub(super) fn expire(&mut self, to: C::Peer) {
        self.attempts.remove(&to);
    }

    /// Called when a Noise key exchange begins. Stops retransmitting the Hello, and restarts the
    /// attempt's timeout to allow for the extra round trip.
    pub(super) fn prolong(&mut self, to: C::Peer) {
        if let Some(attempt) = self.attempts.get_mut(&to) {
            attempt.is_prolonged = true;
            attempt.retransmit = None;
            attempt.age = 0;
        }
    }

    fn complete_attempt(&mut self, to: C::Peer, id: SessionId) {
        if let Some(attempt) = self.attempts.get_mut(&to)
            && attempt.session.is_none()
        {
            attempt.session = Some(id);
            attempt.retransmit = None;
        }
    }

    /// Handles a packet.
    ///
    /// # Errors
    /// If it fails authentication, is a replay, or is unsolicited.
    pub fn on_packet(
        &mut self,
        from: C::Peer,
        packet: &Signed<C>,
    ) -> Result<Received<C>, OpenError> {
        self.crypto.verify(packet)?;
        let key = packet.key;
        let (reply, conflict) = match packet.message {
            Message::Hello(a, theirs) if self.extensions.conflict_with(theirs) => {
                let reject = self.crypto.sign(key, Message::Reject(a, self.extensions));
                (Some(reject), Some((from, theirs)))
            }
            Message::Hello(a, _) => (Some(self.on_hello(from, key, a)?), None),
            Message::Challenge(a, b) => {
                // A host with several addresses may reply from an address other than the dialled
                // one. Only the dialled address counts as validated.
                let dialed = self.destination_of(a)?;
                (self.on_challenge(dialed, key, [a, b]), None)
            }
            Message::Answer(a, b) => {
                self.on_answer(from, key, [a, b])?;
                (None, None)
            }
            Message::Reject(a, theirs) => (None, Some((self.destination_of(a)?, theirs))),
        };
        Ok(Received { reply, conflict })
    }

    fn on_hello(&mut self, from: C::Peer, key: KeyId, a: C::Token) -> Result<Signed<C>, OpenError> {
        let number = self.number_for(a)?;
        let b = self.responder_token(number, a, from);
        Ok(self.crypto.sign(key, Message::Challenge(a, b)))
    }

    /// Allocates the number of the responder's token, in reply to a Hello with the token `a`.
    pub(super) fn number_for(&mut self, a: C::Token) -> Result<u64, OpenError> {
        if a == self.crypto.token(C::number(&a), None) {
            // This node's own Hello has come back.
            return Err(OpenError::Source);
        }
        self.issued += 1;
        Ok(self.issued)
    }

    /// Whether the token with this number may have begun a session already.
    pub(super) fn is_spent(&self, by: C::Peer, number: u64) -> bool {
        number <= self.peers.get(&by).map_or(0, |peer| peer.answered).max(self.floor)
    }

    fn on_challenge(
        &mut self,
        to: C::Peer,
        key: KeyId,
        [a, b]: [C::Token; 2],
    ) -> Option<Signed<C>> {
        let attempt = self.attempts.get_mut(&to)?;
        if attempt.session.is_some() {
            // The attempt already has a session. Either this Challenge answers a retransmitted
            // Hello, or a handshake that the peer began has finished first.
            return None;
        }
        let answer = self.crypto.sign(key, Message::Answer(a, b));
        attempt.session = Some(C::session_id(&b));
        attempt.retransmit = Some(answer);
        self.begin_session(to, key, [a, b], Side::Initiator);
        Some(answer)
    }

    fn on_answer(
        &mut self,
        from: C::Peer,
        key: KeyId,
        [a, b]: [C::Token; 2],
    ) -> Result<(), OpenError> {
        let number = C::number(&b);
        if b != self.responder_token(number, a, from) {
            return Err(OpenError::Unsolicited);
        }
        let last = self.peers.get(&from).map_or(0, |peer| peer.answered);
        if number == last {
            // This is a duplicate, not an error: the peer retransmits its Answer until it receives
            // a frame from this node.
            return Ok(());
        }
        if self.is_spent(from, number) {
            return Err(OpenError::Replayed);
        }
        self.complete_attempt(from, C::session_id(&b));
        self.begin_session(from, key, [a, b], Side::Responder).answered = number;
        Ok(())
    }

    /// Handles an Unknown message, which says that the peer does not know the session `id`. If `id`
    /// is `None`, it says that the peer has not validated this node's address. Any host can forge
    /// this message, so its only effect is to start a new handshake.
    ///
    /// # Errors
    /// When this node does not know the session or the address either.
    pub fn on_unknown(
        &mut self,
        from: C::Peer,
        id: Option<SessionId>,
    ) -> Result<Option<Signed<C>>, OpenError> {
        let peer = self.peers.get(&from).ok_or(OpenError::Unsolicited)?;
        let [latest, previous] =
            [peer.latest.as_ref(), peer.others.first()].map(|session| Some(session?.id));
        if id == latest {
            Ok(self.connect(from))
        } else if id == previous {
            Ok(None)
        } else {
            Err(OpenError::Unsolicited)
        }
    }

    fn responder_token(&self, number: u64, a: C::Token, from: C::Peer) -> C::Token {
        self.crypto.token(number, Some((a, from)))
    }

    fn begin_session(
        &mut self,
        with: C::Peer,
        key: KeyId,
        tokens: [C::Token; 2],
        side: Side,
    ) -> &mut Validated<C::Cipher> {
        let id = C::session_id(&tokens[1]);
        let cipher = self.crypto.cipher(key, tokens);
        let peer = self.validate(with);
        peer.others = Vec::from_iter(peer.latest.take());
        peer.next = None;
        peer.latest = cipher.map(|cipher| Box::new(Session::new(id, key, cipher, side)));
        peer
    }

    fn validate(&mut self, peer: C::Peer) -> &mut Validated<C::Cipher> {
        if self.peers.len() >= self.limits.peers && !self.is_validated(peer) {
            self.evict();
        }
        let new =
            Validated { latest: None, others: Vec::new(), next: None, answered: 0, last_used: 0 };
        let peer = self.peers.entry(peer).or_insert(new);
        peer.touch(&mut self.clock);
        peer
    }

    /// Evicts the least recently used eighth of the peers. Evicting many at once amortises the cost
    /// of the scan.
    fn evict(&mut self) {
        let mut times: Vec<_> = self.peers.values().map(|peer| peer.last_used).collect();
        let (_, &mut last, _) = times.select_nth_unstable(self.limits.peers / 8);
        for (_, evicted) in self.peers.extract_if(.., |_, peer| peer.last_used <= last) {
            self.floor = self.floor.max(evicted.answered);
        }
    }

    /// Ends all attempts and sessions.
    pub fn clear(&mut self) {
        self.floor = self.issued;
        self.peers.clear();
        self.attempts.clear();
    }

    /// How to send the next frame to a peer, or `None` if that needs a handshake.
    pub fn protect(&mut self, to: C::Peer) -> Option<Protection<'_, C::Cipher>> {
        let peer = self.peers.get_mut(&to)?;
        peer.touch(&mut self.clock);
        if peer.latest.is_none() && self.crypto.accepts_plaintext() {
            return Some(Protection::Plain);
        }
        let session = peer.latest.as_mut().filter(|session| !session.is_exhausted())?;
        let nonce = session.next_nonce();
        let is_stale = session.is_stale(self.crypto.active_key());
        Some(Protection::Sealed { id: session.id, cipher: &session.cipher, nonce, is_stale })
    }

    /// Handles a frame in plaintext. Returns whether its source is validated.
    pub fn on_plain(&mut self, from: C::Peer) -> bool {
        let Some(peer) = self.peers.get_mut(&from) else { return false };
        peer.touch(&mut self.clock);
        if let Some(attempt) = self.attempts.get_mut(&from)
            && !self.crypto.encrypts()
        {
            attempt.retransmit = None;
        }
        true
    }

    /// Handles an encrypted frame, and returns what `decrypt` makes of it.
    ///
    /// # Errors
    /// When the session is unknown, the frame is a replay, or `decrypt` fails.
    pub fn on_sealed<T>(
        &mut self,
        from: C::Peer,
        id: SessionId,
        number: u64,
        decrypt: impl FnOnce(&C::Cipher, Nonce) -> Result<T, OpenError>,
    ) -> Result<T, OpenError> {
        let peer = self.peers.get_mut(&from).ok_or(OpenError::NoSession)?;
        let mut sessions = peer.latest.iter_mut().chain(&mut peer.others);
        let session = sessions.find(|session| session.id == id).ok_or(OpenError::NoSession)?;
        let frame = session.open(number, decrypt)?;
        // Start sending in this session in two cases. Either it is a renewal that was waiting for
        // the peer's first frame, or a concurrent plaintext handshake has left no session to send
        // in.
        if peer.next == Some(id) || peer.latest.is_none() && self.crypto.encrypts() {
            peer.switch_to(id);
        }
        peer.touch(&mut self.clock);
        if let Some(attempt) = self.attempts.get_mut(&from)
            && attempt.session == Some(id)
        {
            attempt.retransmit = None;
        }
        Ok(frame)
    }

    /// Applies a change of keys. Ends the sessions whose key is not in `accepted`. Restarts all
    /// unfinished handshakes, and starts new ones for sessions that do not use the active key. The
    /// next tick sends the Hellos.
    pub fn rekey(&mut self, accepted: &[KeyId]) {
        for peer in self.peers.values_mut() {
            // If the latest handshake was in plaintext, drop all sessions with this peer. They may
            // belong to an earlier process at its address.
            let is_encrypted = peer.latest.is_some();
            peer.retain(|session| is_encrypted && accepted.contains(&session.key));
        }
        let active = Some(self.crypto.active_key());
        let is_stale = |&&to: &&C::Peer| self.session_key(to) != active && !self.is_connecting(to);
        let capacity = self.limits.peers.saturating_sub(self.attempts.len());
        let stale = self.peers.keys().filter(is_stale).take(capacity);
        let unfinished = self.attempts.keys().filter(|&&to| self.is_connecting(to));
        for to in stale.chain(unfinished).copied().collect::<Vec<_>>() {
            self.begin_attempt(to);
        }
    }

    /// The address to which the Hello with this token was sent.
    ///
    /// # Errors
    /// When no attempt has this token.
    pub fn destination_of(&self, token: C::Token) -> Result<C::Peer, OpenError> {
        let found = self.attempts.iter().find(|(_, attempt)| attempt.token == token);
        found.map(|(&to, _)| to).ok_or(OpenError::Unsolicited)
    }

    /// Whether the peer has proved its address.
    pub fn is_validated(&self, peer: C::Peer) -> bool {
        self.peers.contains_key(&peer)
    }

    /// Whether an attempt has not led to a session yet.
    pub fn is_connecting(&self, to: C::Peer) -> bool {
        self.attempts.get(&to).is_some_and(|attempt| attempt.session.is_none())
    }

    /// Whether a Hello to the peer awaits its response.
    pub(super) fn awaits_challenge(&self, to: C::Peer) -> bool {
        self.attempts.get(&to).is_some_and(|it| it.session.is_none() && !it.is_prolonged)
    }

    /// The ticks for which a Hello to the peer has been unanswered, or 0.
    pub fn unanswered_for(&self, to: C::Peer) -> u8 {
        self.attempt_age(to).filter(|_| self.awaits_challenge(to)).unwrap_or(0)
    }

    pub(super) fn attempt_age(&self, to: C::Peer) -> Option<u8> {
        self.attempts.get(&to).map(|attempt| attempt.age)
    }

    /// Whether [`tick`](Self::tick) has something to do.
    pub fn has_attempts(&self) -> bool {
        !self.attempts.is_empty()
    }

    /// The key of the latest session with the peer.
    pub fn session_key(&self, peer: C::Peer) -> Option<KeyId> {
        Some(self.peers.get(&peer)?.latest.as_ref()?.key)
    }

    /// The number of peers whose latest session has this key.
    pub fn sessions_with(&self, key: KeyId) -> usize {
        self.peers
            .values()
            .flat_map(|peer| &peer.latest)
            .filter(|session| session.key == key)
            .count()
    }
}

impl<K> Validated<K> {
    /// Sends in one of the other sessions from now on.
    fn switch_to(&mut self, id: SessionId) {
        self.next = None;
        if let Some(index) = self.others.iter().position(|session| session.id == id)
            && let Some(former) = self.latest.replace(self.others.remove(index))
        {
            self.others.insert(0, former);
        }
    }

    /// Drops the sessions that `keep` rejects. If `latest` is dropped, the first remaining session
    /// in `others` replaces it.
    fn retain(&mut self, keep: impl Fn(&Session<K>) -> bool) {
        self.others.retain(|session| keep(session));
        if self.latest.take_if(|session| !keep(session)).is_some() && !self.others.is_empty() {
            self.latest = Some(self.others.remove(0));
        }
    }

    /// Marks the peer as the most recently used.
    fn touch(&mut self, clock: &mut u64) {
        *clock += u64::from(self.last_used != *clock);
        self.last_used = *clock;
    }
}
