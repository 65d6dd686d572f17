//! Wraps the session handshake as a node for the model checker, in place of the real I/O driver.
//!
//! The node sends and answers encrypted pings. It logs the key and nonce of every frame, so that
//! properties can detect a reused nonce or an accepted replay.

use std::collections::BTreeSet;

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_protocols::driver::session::crypto::{Nonce, SessionId, Signed};
use rumormill_protocols::driver::session::exchange::{InitiationOf, Response};
use rumormill_protocols::driver::session::{OpenError, handshake as real, noise as real_noise};
use serde::{Deserialize, Serialize};

use super::symbolic::{Cipher, Share, Symbolic};
use crate::bugs::{handshake as seeded, noise as seeded_noise};

pub(super) type Real = Host<real::Handshake<Symbolic>, real_noise::Noise<Symbolic>>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
pub(super) type Seeded = Host<seeded::Handshake<Symbolic>, seeded_noise::Noise<Symbolic>>;

/// One node of the model, with its handshake `H` and its Noise key exchange `N`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Host<H, N> {
    pub(super) handshake: H,
    pub(super) noise: N,
    /// The handshake state to restart with. `None` once the node has restarted.
    pub(super) next_life: Option<H>,
    /// The node's remaining actions, one for each tick.
    pub(super) script: Vec<Request>,
    /// The destination of a ping that waits for a session.
    pub(super) waiting: Option<ModelPeer>,
    /// The key and nonce of each frame that the node has encrypted, across restarts.
    pub(super) sealed: Vec<(Cipher, Nonce)>,
    /// The key and nonce of each frame that the node has accepted, across restarts.
    pub(super) accepted: Vec<(Cipher, Nonce)>,
    /// The key exchanges to which the node has responded, across restarts.
    pub(super) exchanges: BTreeSet<(Share, Share)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Datagram {
    Handshake(Signed<Symbolic>),
    Sealed { id: SessionId, cipher: Cipher, nonce: Nonce, is_ping: bool },
    Unknown(SessionId),
    Initiation(InitiationOf<Symbolic>),
    Response(Response<Share>),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Ping(ModelPeer),
    /// Restarts the node. Unlike the model checker's own restart fault, this keeps the logs, and
    /// datagrams sent to the earlier process still arrive.
    Restart,
    Idle,
    /// Begins a handshake although there is a session.
    Renew(ModelPeer),
}

/// Implements the harness. This is a macro because the handshake and its copy with seeded bugs have
/// the same methods, but share no trait.
macro_rules! host {
    ($host:ident, $module:ident, $noise:ident) => {
        impl $host {
            fn send(
                &mut self,
                context: &mut Context<'_, ModelPeer, Self>,
                to: ModelPeer,
                is_ping: bool,
            ) {
                let protection = self.handshake.protect(to);
                if let Some($module::Protection::Sealed { id, cipher, nonce, .. }) = protection {
                    self.sealed.push((*cipher, nonce));
                    context.send(Datagram::Sealed { id, cipher: *cipher, nonce, is_ping }, &[to]);
                    return;
                }
                self.waiting = Some(to);
                self.connect(context, to);
            }

            fn connect(&mut self, context: &mut Context<'_, ModelPeer, Self>, to: ModelPeer) {
                if let Some(hello) = self.handshake.connect(to) {
                    context.send(Datagram::Handshake(hello), &[to]);
                }
            }

            fn open(
                &mut self,
                context: &mut Context<'_, ModelPeer, Self>,
                from: ModelPeer,
                datagram: Datagram,
            ) -> Result<Option<Datagram>, OpenError> {
                let Self { handshake, noise, .. } = self;
                match datagram {
                    Datagram::Handshake(packet) => {
                        match noise.on_packet(handshake, from, &packet)? {
                            $noise::Step::Handshake(it) => Ok(it.reply.map(Datagram::Handshake)),
                            $noise::Step::Initiate(it) => Ok(Some(Datagram::Initiation(it))),
                        }
                    }
                    Datagram::Initiation(it) => {
                        let response = noise.on_initiation(handshake, from, &it)?;
                        self.exchanges.insert((it.first, response.second));
                        Ok(Some(Datagram::Response(response)))
                    }
                    Datagram::Response(it) => {
                        noise.on_response(handshake, from, &it).map(|()| None)
                    }
                    Datagram::Unknown(id) => {
                        Ok(handshake.on_unknown(from, Some(id))?.map(Datagram::Handshake))
                    }
                    Datagram::Sealed { id, cipher, nonce, is_ping } => {
                        self.handshake.on_sealed(from, id, nonce.number, decrypt(cipher, nonce))?;
                        self.accepted.push((cipher, nonce));
                        if is_ping {
                            self.send(context, from, false);
                        }
                        Ok(None)
                    }
                }
            }
        }

        impl Protocol<ModelPeer> for $host {
            type Message = Datagram;
            type Timer = ();
            type Request = Request;
            type Notice = Never;

            fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
                if !self.script.is_empty() {
                    context.set_timer(Ticks(1), ());
                }
            }

            fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
                let expired = self
                    .handshake
                    .tick(|to, packet| context.send(Datagram::Handshake(*packet), &[to]));
                self.noise
                    .tick(&self.handshake, |to, it| context.send(Datagram::Initiation(*it), &[to]));
                self.waiting.take_if(|to| expired.contains(to));
                let request = self.script.remove(0);
                self.on_request(context, request);
                self.on_start(context);
            }

            fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, request: Request) {
                match request {
                    Request::Ping(to) => self.send(context, to, true),
                    Request::Restart => {
                        self.handshake = self.next_life.take().expect("it restarts once");
                        (self.noise, self.waiting) = Default::default();
                    }
                    Request::Idle => {}
                    Request::Renew(to) => self.connect(context, to),
                }
            }

            fn on_message(
                &mut self,
                context: &mut Context<'_, ModelPeer, Self>,
                from: ModelPeer,
                datagram: Datagram,
            ) {
                match (self.open(context, from, datagram), datagram) {
                    (Ok(Some(reply)), _) => context.send(reply, &[from]),
                    (Err(OpenError::NoSession), Datagram::Sealed { id, .. }) => {
                        context.send(Datagram::Unknown(id), &[from]);
                    }
                    _ => {}
                }
                if let Some(to) = self.waiting.take_if(|to| self.handshake.is_validated(*to)) {
                    self.send(context, to, true);
                }
            }
        }
    };
}

host!(Real, real, real_noise);
host!(Seeded, seeded, seeded_noise);

/// A frame decrypts only with the key and the nonce that encrypted it.
pub(super) fn decrypt(
    cipher: Cipher,
    nonce: Nonce,
) -> impl FnOnce(&Cipher, Nonce) -> Result<(), OpenError> {
    move |key, expected| {
        ((*key, expected) == (cipher, nonce)).then_some(()).ok_or(OpenError::Forged)
    }
}
