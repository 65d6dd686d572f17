//! Encrypts the datagrams of a node, and refuses recorded ones. Nothing but greetings is sent to an address that has not
//! answered.
//!
//! Two nodes agree on a *session* before the first datagram. A session has a key of its own, derived from the group's
//! key, the label of the cluster, and a token of each of the two nodes. A node makes each token once.
//!
//! ```text
//! A has a datagram for B, and no session:
//!     keep the datagram; send Hello(a) to B; repeat it until B answers
//! B receives Hello(a) from A:
//!     b := a new number, and B's keyed hash of it, a, and the address of A
//!     send Challenge(a, b) to A; remember nothing
//! A receives Challenge(a, b), and its last token for B was a:
//!     begin the session (a, b); send Answer(a, b) back, and the datagrams to B
//! B receives Answer(a, b) from A:
//!     if b is B's own for a and the address of A, and its number is greater than in all earlier Answers of A:
//!         begin the session (a, b)
//! B receives a datagram of an unknown session from A:
//!     send Unknown to A, which then sends Hello
//! ```
//!
//! A hash with the group's key protects each of Hello, Challenge and Answer. Every datagram names its session, and the
//! greetings name their key, by short numbers that reveal nothing about the key.
//!
//! # Why recorded datagrams change nothing
//!
//! - A *datagram* has a number within its session, and each number is accepted once. After a restart the receiver has
//!   no session, and it never has the same one again, since it makes other tokens.
//! - A *Hello* causes one Challenge, which the real sender ignores. The receiver remembers nothing.
//! - A *Challenge* is accepted only as the first answer to the latest Hello.
//! - An *Answer* is accepted only if its number is greater than in the last one of this address. If a node forgets an
//!   address because it has no room, it refuses all numbers up to that one, from any address.
//!
//! No clock is involved. No nonce is used twice, since each session has its own key, and each side counts its datagrams.
//!
//! # Amplification
//!
//! A node sends nothing but greetings to an address that has not answered. To greetings and datagrams from there it
//! reacts with no more bytes than it received.
//!
//! # Without a key
//!
//! Nodes without a key greet each other in the same way, with hashes that any host can make. So they confirm their
//! addresses, and nothing else. Then they send frames as they are, and accept them from the addresses that have answered.

mod aead;
mod attempts;
mod cipher;
mod format;
mod outcome;
mod parameters;
mod rotation;
mod window;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::ops::Range;

use crate::wire::{self, Label, Malformed};
use crate::{Peer as _, SocketPeer};
use arrayvec::ArrayVec;
use hashbrown::HashMap;

use crate::keys::{KeyId, KeyRing, Mac};
use attempts::Attempts;
use cipher::{Session, Side};
use format::{ClusterKey, HEADER, Kind, NO_KEY, Name, TAG, Token, header, name, parts};

pub use format::Greeting;
pub use outcome::{Barred, Opened, Sealed};
pub use parameters::Parameters;
pub use rotation::KeyState;

/// By how many bytes an encrypted datagram is longer than its frame.
pub const OVERHEAD: usize = HEADER + TAG;

/// The most nodes whose sessions are remembered. Our choice: more than a list of members can have, and some MiB.
const MOST_PEERS: usize = 8192;

/// A node was given keys, and this build cannot encrypt.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("keys were given, but this build cannot encrypt; enable the feature `encryption`")]
#[non_exhaustive]
pub struct EncryptionUnavailable;

/// The sessions of a node with others. It is a state machine without sockets, clocks and randomness.
#[derive(Debug)]
pub struct Sessions {
    label: Label,
    ring: KeyRing,
    /// The keys that are accepted. The first one is active. Without a key, there is the public one.
    keys: Vec<ClusterKey>,
    /// Only this process knows it. It marks the tokens of this process.
    secret: Mac,
    /// The number of the last token.
    issued: u64,
    /// No answer with this number or a smaller one is accepted.
    floor: u64,
    peers: HashMap<SocketPeer, Peer>,
    /// How often a session was used.
    uses: u64,
    attempts: Attempts,
}

/// Another node that has answered, by its address.
#[derive(Debug, Default)]
struct Peer {
    /// The latest session, with which datagrams are encrypted, and the one before it. If both nodes greet each other at
    /// the same time, each may prefer another one.
    sessions: ArrayVec<Box<Session>, 2>,
    /// The number of the last accepted Answer.
    answered: u64,
    /// When a session was last used.
    used: u64,
}

impl Sessions {
    /// A node of the cluster with this label. Without keys it validates addresses, and encrypts nothing.
    ///
    /// `secret` must be unpredictable, and new for each process: with that of an earlier one, nonces are used twice.
    ///
    /// # Errors
    /// When there are keys, and the feature `encryption` is off.
    pub fn new(
        keys: Option<&KeyRing>,
        label: Label,
        secret: &[u8; 32],
    ) -> Result<Self, EncryptionUnavailable> {
        if keys.is_some() && !cfg!(feature = "encryption") {
            return Err(EncryptionUnavailable);
        }
        let none = KeyRing::none();
        let keys = keys.unwrap_or(&none);
        Ok(Self {
            label,
            ring: keys.clone(),
            keys: ClusterKey::all(keys, &label),
            secret: Mac::new(secret),
            issued: 0,
            floor: 0,
            peers: HashMap::new(),
            uses: 0,
            attempts: Attempts::default(),
        })
    }

    /// Whether the node has a key.
    #[must_use]
    pub fn has_key(&self) -> bool {
        self.keys[0].id != NO_KEY
    }

    /// Encrypts a frame if the node has a key, and appends the datagram to `out`.
    pub fn seal(&mut self, to: SocketPeer, frame: &[u8], out: &mut Vec<u8>) -> Sealed {
        let has_key = self.has_key();
        let Some(peer) = self.peers.get_mut(&to.to_contact()) else { return Sealed::No };
        self.uses += 1;
        peer.used = self.uses;
        if !has_key {
            out.extend_from_slice(frame);
            return Sealed::Yes;
        }
        let Some(session) = peer.sessions.first_mut() else { return Sealed::No };
        session.seal(frame, out);
        if session.is_old(self.keys[0].id) { Sealed::Renew } else { Sealed::Yes }
    }

    /// Begins to agree on a session, unless this has begun a moment ago. Returns the greeting to send.
    pub fn greet(&mut self, to: SocketPeer) -> Option<Greeting> {
        let to = to.to_contact();
        if !self.attempts.can_begin(&to) {
            return None;
        }
        let (token, hello) = self.hello();
        self.attempts.begin(to, token, hello.clone());
        Some(hello)
    }

    /// Lets a frame wait for the session. Returns false if there is no room for it.
    #[must_use]
    pub fn wait(&mut self, to: SocketPeer, frame: &[u8]) -> bool {
        self.attempts.wait(&to.to_contact(), frame)
    }

    /// The frames that have waited for the session with this node.
    pub fn take_waiting(&mut self, to: SocketPeer) -> Vec<Vec<u8>> {
        self.attempts.take_waiting(&to.to_contact())
    }

    /// The number of frames that wait.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.attempts.waiting()
    }

    /// Whether [`tick`](Self::tick) has something to do.
    #[must_use]
    pub fn is_greeting(&self) -> bool {
        !self.attempts.is_empty()
    }

    /// Passes the greetings that must be repeated to `send`. Call it every 100 ms. Returns the number of frames that
    /// were dropped because a node has not answered.
    pub fn tick(&mut self, send: impl FnMut(SocketPeer, &Greeting)) -> usize {
        self.attempts.tick(send)
    }

    /// Decrypts a datagram in place, if it is encrypted.
    ///
    /// # Errors
    /// When it is not authentic, or not a datagram for this process, or has arrived before.
    pub fn open(&mut self, datagram: &mut [u8], source: SocketAddr) -> Result<Opened, Barred> {
        let from = SocketPeer::contact(source);
        let reply = match Kind::of(datagram)? {
            Kind::Sealed if !self.has_key() => return Err(Barred::Encrypted),
            Kind::Plain if self.has_key() => return Err(Barred::NotEncrypted),
            Kind::Sealed | Kind::Plain => {
                return self.open_frame(datagram, from).map(Opened::Frame);
            }
            Kind::Hello => Some(self.on_hello(datagram, from)?),
            Kind::Challenge => self.on_challenge(datagram)?,
            Kind::Answer => self.on_answer(datagram, from).map(|()| None)?,
            Kind::Unknown => self.on_unknown(datagram, from)?,
        };
        Ok(Opened::Greeting { reply })
    }

    /// Notifies the sender of a datagram with [`Barred::NoSession`].
    #[must_use]
    pub fn unknown(datagram: &[u8]) -> Option<Greeting> {
        if datagram.starts_with(&wire::MAGIC) {
            return Some(header(Kind::Unknown, Name::default(), 0).into_iter().take(4).collect());
        }
        let of_datagram = datagram.first_chunk()?;
        let notice = header(Kind::Unknown, name(of_datagram), format::number(of_datagram));
        Some(notice.into_iter().collect())
    }

    fn open_frame(
        &mut self,
        datagram: &mut [u8],
        from: SocketPeer,
    ) -> Result<Range<usize>, Barred> {
        let has_key = self.has_key();
        let (mut frame, mut of_session) = (0..datagram.len(), None);
        let peer = self.peers.get_mut(&from).ok_or(Barred::NoSession)?;
        if has_key {
            let (header, body) = datagram.split_first_chunk_mut().ok_or(Malformed::Garbled)?;
            let name = name(header);
            let session = peer.sessions.iter_mut().find(|session| session.name == name);
            let length = session.ok_or(Barred::NoSession)?.open(header, body)?;
            (frame, of_session) = (HEADER..HEADER + length, Some(name));
        }
        self.uses += 1;
        peer.used = self.uses;
        if !self.attempts.is_empty()
            && let Some(attempt) = self.attempts.get(&from)
        {
            attempt.confirmed |= !has_key || attempt.session == of_session;
        }
        Ok(frame)
    }

    fn on_hello(&mut self, datagram: &[u8], from: SocketPeer) -> Result<Greeting, Barred> {
        let (id, tokens, hash) = parts(datagram)?;
        self.key(id)?.verify(Kind::Hello, &tokens, hash)?;
        let [a, _] = tokens;
        if a == self.token(number(&a), [&[], &[]]) {
            // It is a Hello of this node.
            return Err(Barred::Source);
        }
        self.issued += 1;
        let b = self.token(self.issued, [&a, &place(from)]);
        Ok(self.key(id)?.greeting(Kind::Challenge, &[a, b]))
    }

    /// A host with several addresses may send it from another one.
    fn on_challenge(&mut self, datagram: &[u8]) -> Result<Option<Greeting>, Barred> {
        let (id, tokens, hash) = parts(datagram)?;
        let key = self.key(id)?;
        key.verify(Kind::Challenge, &tokens, hash)?;
        let answer = key.greeting(Kind::Answer, &tokens);
        let session = session(key, &tokens, Side::Caller);
        let (to, attempt) = self.attempts.find(&tokens[0]).ok_or(Barred::Unsolicited)?;
        if attempt.session.is_some() {
            // The Hello was repeated, or the other node has greeted, too.
            return Ok(None);
        }
        attempt.session = Some(session_name(&tokens));
        attempt.greeting = answer.clone();
        self.peer(to).begin(session);
        Ok(Some(answer))
    }

    fn on_answer(&mut self, datagram: &[u8], from: SocketPeer) -> Result<(), Barred> {
        let (id, tokens, hash) = parts(datagram)?;
        let key = self.key(id)?;
        key.verify(Kind::Answer, &tokens, hash)?;
        let [a, b] = tokens;
        let number = number(&b);
        if b != self.token(number, [&a, &place(from)]) {
            return Err(Barred::Unsolicited);
        }
        let last = self.peers.get(&from).map_or(0, |peer| peer.answered);
        if number == last {
            // It was repeated before a datagram of this node arrived.
            return Ok(());
        }
        if number <= last.max(self.floor) {
            return Err(Barred::Replayed);
        }
        let session = session(key, &tokens, Side::Called);
        if let Some(attempt) = self.attempts.get(&from)
            && attempt.session.is_none()
        {
            (attempt.session, attempt.confirmed) = (Some(session_name(&tokens)), true);
        }
        let peer = self.peer(from);
        peer.answered = number;
        peer.begin(session);
        Ok(())
    }

    /// Any host can forge an Unknown. So it leads to greetings only, and the session remains in use.
    fn on_unknown(
        &mut self,
        datagram: &[u8],
        from: SocketPeer,
    ) -> Result<Option<Greeting>, Barred> {
        let peer = self.peers.get(&from);
        let unknown = if self.has_key() {
            let name = name(datagram.try_into().map_err(|_| Malformed::Garbled)?);
            peer.and_then(|peer| peer.sessions.iter().position(|session| session.name == name))
        } else {
            peer.map(|_| 0)
        };
        match (unknown, self.attempts.get(&from)) {
            (None, _) => Err(Barred::Unsolicited),
            (Some(0), None) => Ok(self.greet(from)),
            // It is about the session before, or greetings are under way and will be repeated.
            _ => Ok(None),
        }
    }

    /// A token with this number. Only this process can make it, and it is bound to the other values.
    fn token(&self, number: u64, [a, place]: [&[u8]; 2]) -> Token {
        let hash = self.secret.sign(&[&number.to_be_bytes(), a, place]);
        let mut token = [0; 16];
        let (first, last) = token.split_at_mut(8);
        first.copy_from_slice(&number.to_be_bytes());
        last.copy_from_slice(&hash[..8]);
        token
    }

    fn hello(&mut self) -> (Token, Greeting) {
        self.issued += 1;
        let token = self.token(self.issued, [&[], &[]]);
        (token, self.keys[0].greeting(Kind::Hello, &[token, Token::default()]))
    }

    fn key(&self, id: KeyId) -> Result<&ClusterKey, Barred> {
        self.keys.iter().find(|key| key.id == id).ok_or(match id {
            NO_KEY => Barred::NotEncrypted,
            _ if !self.has_key() => Barred::Encrypted,
            _ => Barred::UnknownKey { id },
        })
    }

    /// The node at this address.
    fn peer(&mut self, from: SocketPeer) -> &mut Peer {
        if self.peers.len() >= MOST_PEERS && !self.peers.contains_key(&from) {
            self.make_room();
        }
        self.uses += 1;
        let peer = self.peers.entry(from).or_default();
        peer.used = self.uses;
        peer
    }

    /// Forgets the eighth of all nodes whose sessions were not used for the longest time. So room is rarely made.
    fn make_room(&mut self) {
        let mut uses: Vec<_> = self.peers.values().map(|peer| peer.used).collect();
        let (_, &mut last, _) = uses.select_nth_unstable(MOST_PEERS / 8);
        let forgotten = self.peers.extract_if(|_, peer| peer.used <= last);
        self.floor = forgotten.map(|(_, peer)| peer.answered).fold(self.floor, u64::max);
    }
}

impl Peer {
    /// Uses a session from now on. The one before it remains for datagrams that are under way.
    fn begin(&mut self, session: Option<Box<Session>>) {
        self.sessions.truncate(1);
        session.into_iter().for_each(|session| self.sessions.insert(0, session));
    }
}

/// The session with these tokens. Without a key there is nothing to remember of it.
fn session(key: &ClusterKey, tokens: &[Token; 2], side: Side) -> Option<Box<Session>> {
    let session = || Session::new(session_name(tokens), key.id, &key.session(tokens), side);
    (key.id != NO_KEY).then(session).flatten().map(Box::new)
}

/// The name of the session with these tokens.
fn session_name([_, b]: &[Token; 2]) -> Name {
    *b.last_chunk().expect("it is longer")
}

/// The number in a token.
fn number(token: &Token) -> u64 {
    u64::from_be_bytes(*token.first_chunk().expect("it is longer"))
}

/// The address of a node, as it is hashed.
fn place(peer: SocketPeer) -> [u8; 18] {
    let address = peer.address();
    let ip = match address.ip() {
        core::net::IpAddr::V4(ip) => ip.to_ipv6_mapped(),
        core::net::IpAddr::V6(ip) => ip,
    };
    let mut place = [0; 18];
    place[..16].copy_from_slice(&ip.octets());
    place[16..].copy_from_slice(&address.port().to_be_bytes());
    place
}
