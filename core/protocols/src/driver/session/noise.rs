//! The Noise key exchange, which gives a session forward secrecy. In the handshake (Hello,
//! Challenge, Answer), it replaces the Answer.
//!
//! Below, A is the initiator and B the responder. `a` is the single-use token that identifies A's
//! handshake attempt. `c` is a *cookie*: a numbered token from B, which A echoes to prove its
//! address.
//!
//! ```text
//! B receives Hello(a, parameters) from A, and both offer Noise:
//!     c := a new cookie, bound to A's address
//!     send Challenge(a, c), and keep no state about A
//! A receives the first Challenge(a, c) for its attempt:
//!     send Initiation(c, first Noise message)
//!     retransmit it until B responds or the attempt times out
//! B receives Initiation(c, first Noise message) from A:
//!     if it is a duplicate of A's last Initiation: send the same Response again, and stop
//!     check that B issued c for A's address
//!     check that c has a greater number than the cookies that A has used before
//!     begin the session, and send Response(second Noise message)
//!     if this renews a session: keep sending in the old one until A uses the new one
//! A receives the Response:
//!     begin the session
//! ```
//!
//! The highest bit of a cookie's number is set, which distinguishes it from an ordinary token. This
//! bit and the offer of Noise in the Hello are both covered by MACs, and there is no fallback after
//! a timeout. An attacker therefore cannot downgrade the handshake.
//!
//! Noise itself does not detect a replayed first message. The cookie's number reveals a replay
//! before any expensive cryptography runs.

use alloc::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::handshake::{Handshake, Received};
use crate::driver::session::OpenError;
use crate::driver::session::crypto::{Extensions, Message, Signed};
use crate::driver::session::exchange::{Initiation, InitiationOf, KeyExchange, Response};
use crate::keys::KeyId;

/// The bit that marks the number of a cookie.
const COOKIE: u64 = 1 << 63;

/// The state of a node's key exchanges. The connection attempts and the resulting sessions are
/// stored in its [`Handshake`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound(
    serialize = "C::Token: Serialize, C::Initiator: Serialize, C::First: Serialize, C::Second: Serialize",
    deserialize = "C::Token: DeserializeOwned, C::Initiator: DeserializeOwned, C::First: DeserializeOwned, \
                   C::Second: DeserializeOwned"
))]
#[expect(clippy::type_complexity, reason = "the derives must see the associated types")]
pub struct Noise<C: KeyExchange> {
    initiated: BTreeMap<C::Peer, Initiated<C::Token, C::First, C::Initiator>>,
    /// The latest exchange that each peer has begun, in case the Response is lost.
    responded: BTreeMap<C::Peer, (Initiation<C::Token, C::First>, Response<C::Second>)>,
}

/// An exchange that this node has begun. It is kept until the handshake attempt with that peer
/// ends.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Initiated<T, F, I> {
    /// The token of the Hello.
    attempt: T,
    initiation: Initiation<T, F>,
    /// The initiator's Noise state, until the Response arrives.
    initiator: Option<I>,
    /// Whether a Response has come from the dialled address. Until then, the Initiation is
    /// retransmitted. A Response from another address suggests NAT. In that case the peer may still
    /// need this node's advertised address, which a retransmission can carry.
    is_settled: bool,
}

/// The result of handling an authentic packet.
#[derive(Debug)]
pub enum Step<C: KeyExchange> {
    /// The handshake goes on.
    Handshake(Received<C>),
    /// The key exchange begins with this reply.
    Initiate(Initiation<C::Token, C::First>),
}

impl<C: KeyExchange> Default for Noise<C> {
    fn default() -> Self {
        Self { initiated: BTreeMap::new(), responded: BTreeMap::new() }
    }
}

impl<C: KeyExchange> Noise<C> {
    /// Handles a packet, or passes it to the handshake if either node is without Noise.
    ///
    /// # Errors
    /// If it fails authentication, is a replay, or is unsolicited.
    pub fn on_packet(
        &mut self,
        handshake: &mut Handshake<C>,
        from: C::Peer,
        packet: &Signed<C>,
    ) -> Result<Step<C>, OpenError> {
        let ours = handshake.extensions;
        let key = packet.key;
        if ours.offers_noise() && C::is_secret(key) {
            handshake.crypto.verify(packet)?;
            let step = |reply, conflict| Ok(Step::Handshake(Received { reply, conflict }));
            match packet.message {
                Message::Hello(a, theirs)
                    if theirs.offers_noise() && !ours.conflict_with(theirs) =>
                {
                    let number = handshake.number_for(a)?;
                    let cookie = Self::cookie(&handshake.crypto, number, from);
                    return step(
                        Some(handshake.crypto.sign(key, Message::Challenge(a, cookie))),
                        None,
                    );
                }
                Message::Challenge(a, b) => {
                    let dialed = handshake.destination_of(a)?;
                    if !handshake.awaits_challenge(dialed) {
                        return step(None, None);
                    } else if C::number(&b) & COOKIE != 0 {
                        return self.initiate(handshake, dialed, key, [a, b]).map(Step::Initiate);
                    } else if ours.requires_noise() {
                        return step(None, Some((dialed, Extensions::default())));
                    }
                }
                _ => {}
            }
        }
        handshake.on_packet(from, packet).map(Step::Handshake)
    }

    /// Creates the cookie with this number. A responder's token is normally bound to the
    /// initiator's token, but an Initiation has no space to repeat that token. A cookie is
    /// therefore bound to a placeholder: this node's token number 0, which is never sent.
    pub fn cookie(crypto: &C, number: u64, initiator: C::Peer) -> C::Token {
        crypto.token(number | COOKIE, Some((crypto.token(0, None), initiator)))
    }

    fn initiate(
        &mut self,
        handshake: &mut Handshake<C>,
        to: C::Peer,
        key: KeyId,
        [attempt, cookie]: [C::Token; 2],
    ) -> Result<InitiationOf<C>, OpenError> {
        let (initiator, first) = handshake.crypto.initiate(key, cookie)?;
        let initiator = Some(initiator);
        let initiation = Initiation { key, cookie, first };
        self.initiated.insert(to, Initiated { attempt, initiation, initiator, is_settled: false });
        handshake.prolong(to);
        Ok(initiation)
    }

    /// Handles an Initiation, and returns the reply.
    ///
    /// # Errors
    /// If it fails authentication, is a replay, or is unsolicited.
    pub fn on_initiation(
        &mut self,
        handshake: &mut Handshake<C>,
        from: C::Peer,
        initiation: &InitiationOf<C>,
    ) -> Result<Response<C::Second>, OpenError> {
        if let Some((last, response)) = self.responded.get(&from)
            && last == initiation
            && handshake.is_validated(from)
        {
            return Ok(*response);
        }
        let Initiation { key, cookie, .. } = *initiation;
        let id = C::session_id(&cookie);
        let number = C::number(&cookie) & !COOKIE;
        if cookie != Self::cookie(&handshake.crypto, number, from) {
            return Err(OpenError::Unsolicited);
        }
        if handshake.is_spent(from, number) {
            return Err(OpenError::Replayed);
        }
        let (cipher, second) = handshake.crypto.respond(initiation)?;
        handshake.begin_as_responder(from, number, id, key, cipher);
        let response = Response { id, second };
        self.responded.insert(from, (*initiation, response));
        if self.responded.len() > handshake.limits.peers {
            self.responded.retain(|peer, _| handshake.is_validated(*peer));
        }
        Ok(response)
    }

    /// Handles a Response. Like a Challenge, it may come from another address of the dialled host.
    ///
    /// # Errors
    /// If it fails authentication, or is unsolicited.
    pub fn on_response(
        &mut self,
        handshake: &mut Handshake<C>,
        from: C::Peer,
        &Response { id, second }: &Response<C::Second>,
    ) -> Result<(), OpenError> {
        let found = self.initiated.iter_mut().find(|(to, it)| {
            C::session_id(&it.initiation.cookie) == id && handshake.attempt_age(**to).is_some()
        });
        let (&dialed, it) = found.ok_or(OpenError::Unsolicited)?;
        handshake.crypto.verify_response(&it.initiation, &second)?;
        it.is_settled |= from == dialed;
        if let Some(initiator) = it.initiator.take() {
            let cipher = C::finish(initiator, &second)?;
            handshake.begin_as_initiator(dialed, it.attempt, id, it.initiation.key, cipher);
        }
        Ok(())
    }

    /// Retransmits, and forgets the exchanges whose attempts have ended. Call it after [`Handshake::tick`].
    pub fn tick(
        &mut self,
        handshake: &Handshake<C>,
        mut send: impl FnMut(C::Peer, &InitiationOf<C>),
    ) {
        self.initiated.retain(|&to, it| {
            let Some(age) = handshake.attempt_age(to) else { return false };
            if age.is_power_of_two() && !it.is_settled {
                send(to, &it.initiation);
            }
            true
        });
    }

    /// Whether [`tick`](Self::tick) has something to do.
    pub fn has_initiated(&self) -> bool {
        !self.initiated.is_empty()
    }

    /// Advances the age of the sessions by one [`AGEING`](crate::driver::session::exchange::AGEING)
    /// interval, and drops those that have expired.
    pub fn age(&mut self, handshake: &mut Handshake<C>) {
        handshake.age();
        self.responded.retain(|peer, _| handshake.is_validated(*peer));
    }
}
