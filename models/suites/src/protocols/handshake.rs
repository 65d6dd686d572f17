//! Model-checking suites for the session handshake. They run the real state machine, but replace
//! its cryptography with symbolic values.
//!
//! The initiator sends a `Hello` with its token. The responder replies with a `Challenge`, which
//! adds a token bound to the initiator's address. The initiator returns both tokens in an `Answer`.

mod host;
mod noise;
mod symbolic;

use std::collections::BTreeSet;
use std::sync::Arc;

use host::{Datagram, Real, Request, Seeded, decrypt};
use rumormill_contract::{Neighborhood, Node, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::driver::session::Parameters;
use rumormill_protocols::driver::session::crypto::{Crypto as _, Message};
use rumormill_protocols::driver::session::handshake::{Handshake, Limits, Protection};
use symbolic::{Key, Symbolic, Token};

use crate::Suite;
use crate::framework::case::Case;
use crate::framework::recast;

const NEEDS_KEY: &str = "there is no session without the key";
const VALIDATED: &str = "no frame is sent to an address that has not answered";
const FRESH: &str = "no nonce is used twice with the key of a session";
const ONCE: &str = "no encrypted frame is accepted twice";
const CONVERGE: &str = "after simultaneous handshakes each node can decrypt the other's frames";
const SURVIVES: &str = "one handshake survives the loss of any one datagram";
const RECOVERS: &str = "a session forms in spite of losses and a restart";
const REJECTED: &str = "nodes with different parameters form no session";

const A: ModelPeer = ModelPeer(0);
const B: ModelPeer = ModelPeer(1);
const C: ModelPeer = ModelPeer(2);

/// An address at which no node runs.
const OUTSIDER: ModelPeer = ModelPeer(9);

/// Delivery in any order. No suite here reaches this bound on messages in flight.
const ANY_ORDER: Scheduler = Scheduler::Asynchronous { in_flight: 16 };

trait Machine: Protocol<ModelPeer, Message = Datagram, Request = Request> {}
impl Machine for Real {}
impl Machine for Seeded {}

pub(super) fn suites() -> Vec<Suite> {
    let mut suites = vec![
        Suite::new(
            "handshake-forged-2",
            "an adversary that knows all tokens but not the key forges handshakes",
            forged::<Real>,
        )
        .with_external_peers()
        .with_bugs(
            forged::<Seeded>,
            &[
                ("authenticates_only_hellos", NEEDS_KEY),
                ("trusts_answers_by_their_token", NEEDS_KEY),
            ],
        ),
        Suite::new(
            "handshake-spoofed-2",
            "an adversary replays a handshake from the address of a victim",
            spoofed::<Real>,
        )
        .with_external_peers()
        .with_bugs(
            spoofed::<Seeded>,
            &[("token_without_address", VALIDATED), ("validates_source_of_challenge", VALIDATED)],
        ),
        Suite::new(
            "handshake-replay-2",
            "a handshake in any order; two datagrams are replayed, and the responder restarts",
            replayed::<Real>,
        )
        .with_bugs(
            replayed::<Seeded>,
            &[
                ("repeated_answer_restarts_session", FRESH),
                ("accepts_tokens_of_earlier_process", FRESH),
                ("both_sides_share_nonces", FRESH),
                ("no_replay_window", ONCE),
            ],
        ),
        Suite::new(
            "handshake-replay-challenge-2",
            "a handshake and two pings in any order; a datagram is replayed",
            replayed_challenge::<Real>,
        )
        .with_bugs(replayed_challenge::<Seeded>, &[("repeated_challenge_restarts_session", FRESH)]),
        Suite::new(
            "handshake-eviction-3",
            "two nodes connect to one with capacity for one; an Answer is replayed at any time",
            evicted::<Real>,
        )
        .with_bugs(evicted::<Seeded>, &[("evicts_without_replay_floor", FRESH)]),
        Suite::new(
            "handshake-simultaneous-2",
            "two nodes connect to each other at the same time, in any order",
            || simultaneous::<Real>(pair()),
        )
        .with_bugs(|| simultaneous::<Seeded>(pair()), &[("keeps_one_session", CONVERGE)]),
        Suite::new("handshake-lossy-2", "one handshake, in rounds; a datagram is lost", || {
            lossy::<Real>(pair())
        })
        .with_bugs(|| lossy::<Seeded>(pair()), &[("never_retransmits_answer", SURVIVES)]),
        Suite::new(
            "handshake-restart-2",
            "a node pings another in rounds; two datagrams are lost, and the other restarts",
            || restarted::<Real>(pair()),
        )
        .with_bugs(
            || restarted::<Seeded>(pair()),
            &[("handshake_never_times_out", RECOVERS), ("ignores_unknown_session", RECOVERS)],
        ),
        Suite::new(
            "handshake-parameters-2",
            "two nodes with different parameters connect to each other",
            conflicting::<Real>,
        )
        .with_bugs(conflicting::<Seeded>, &[("only_warns_of_parameters", REJECTED)]),
    ];
    suites.extend(noise::suites());
    suites
}

fn secrets(process: ModelPeer) -> Symbolic {
    Symbolic { key: Key::Cluster, process, ephemerals: 0 }
}

/// A node that has capacity for `peers` peers, and retransmits a handshake message once.
fn host(me: ModelPeer, peers: usize) -> Real {
    let life = |process| Handshake::new(secrets(process), Limits { peers, timeout: 2 });
    let (noise, script, waiting, sealed, accepted, exchanges) = Default::default();
    Real {
        handshake: life(me),
        noise,
        next_life: me.next_life().map(life),
        script,
        waiting,
        sealed,
        accepted,
        exchanges,
    }
}

fn pair() -> [Real; 2] {
    [host(A, 2), host(B, 2)]
}

/// A model in which A pings B at the start.
fn setting<X: Machine>(hosts: &[Real], scheduler: Scheduler) -> Setting<X, ()> {
    let node =
        |host: &Real| Node::new(Neighborhood::of(host.handshake.crypto.process, []), recast(host));
    let setting = Setting::new(hosts.iter().map(node).collect(), (), scheduler);
    Setting { first_requests: vec![(A, Request::Ping(B))], ..setting }
}

fn signed(key: Key, message: Message<Token>) -> Datagram {
    let signer = Symbolic { key, ..secrets(OUTSIDER) };
    Datagram::Handshake(signer.sign(signer.active_key(), message))
}

/// Predicts the tokens of a handshake, assuming that neither node has had one before.
fn tokens(initiator: ModelPeer, responder: ModelPeer) -> (Token, Token) {
    let a = secrets(initiator).token(1, None);
    (a, secrets(responder).token(1, Some((a, initiator))))
}

fn forged<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&pair(), ANY_ORDER);
    setting.first_requests.insert(0, (A, Request::Ping(OUTSIDER)));
    let ((a, b), (c, d)) = (tokens(A, OUTSIDER), tokens(OUTSIDER, B));
    for (to, message) in [
        (A, Message::Challenge(a, b)),
        (B, Message::Hello(c, Default::default())),
        (B, Message::Answer(c, d)),
    ] {
        setting.forgeries.push((OUTSIDER, to, signed(Key::Guessed, message)));
    }
    Case { setting, properties: vec![needs_key()] }
}

fn needs_key<X: Machine>() -> Property<X, ()> {
    Property::new(NEEDS_KEY, PropertyKind::Always, |at| {
        hosts(at).iter().all(|host| !host.handshake.is_validated(OUTSIDER))
    })
}

fn spoofed<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&pair(), ANY_ORDER);
    setting.requests = vec![(A, Request::Ping(OUTSIDER)), (B, Request::Ping(OUTSIDER))];
    let (a, b) = tokens(A, B);
    // The token that a responder would make if it did not bind tokens to addresses.
    let unbound = secrets(B).token(1, None);
    for (to, message) in [
        (A, Message::Challenge(a, b)),
        (B, Message::Answer(a, b)),
        (B, Message::Answer(a, unbound)),
    ] {
        setting.forgeries.push((OUTSIDER, to, signed(Key::Cluster, message)));
    }
    Case { setting, properties: vec![validated()] }
}

fn validated<X: Machine>() -> Property<X, ()> {
    Property::new(VALIDATED, PropertyKind::Always, |at| {
        hosts(at).iter().all(|host| host.handshake.clone().protect(OUTSIDER).is_none())
    })
}

fn replayed<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&pair(), ANY_ORDER);
    setting.requests = vec![(B, Request::Restart)];
    setting.faults.duplication = Fault::AtMost(2);
    Case { setting, properties: replay_protection() }
}

fn replayed_challenge<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&pair(), ANY_ORDER);
    setting.requests = vec![(A, Request::Ping(B))];
    setting.faults.duplication = Fault::AtMost(1);
    Case { setting, properties: replay_protection() }
}

fn evicted<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&[A, B, C].map(|me| host(me, 1)), ANY_ORDER);
    setting.first_requests.push((C, Request::Ping(B)));
    setting.faults.duplication = Fault::AtMost(1);
    let (a, b) = tokens(A, B);
    setting.forgeries = vec![(A, B, signed(Key::Cluster, Message::Answer(a, b)))];
    Case { setting, properties: replay_protection() }
}

fn simultaneous<X: Machine>(pair: [Real; 2]) -> Case<X, ()> {
    let mut setting = setting(&pair, ANY_ORDER);
    setting.first_requests.push((B, Request::Ping(A)));
    let converge = Property::new(CONVERGE, PropertyKind::Surely, |at| {
        are_connected(at) && at.in_flight().next().is_none()
    });
    Case { setting, properties: vec![converge] }
}

fn lossy<X: Machine>(mut hosts: [Real; 2]) -> Case<X, ()> {
    hosts[0].script = vec![Request::Ping(B), Request::Idle];
    let mut setting = setting(&hosts, Scheduler::Rounds);
    setting.first_requests.clear();
    setting.faults.loss = Fault::AtMost(1);
    Case { setting, properties: vec![Property::new(SURVIVES, PropertyKind::Surely, are_connected)] }
}

fn restarted<X: Machine>(mut pair: [Real; 2]) -> Case<X, ()> {
    pair[0].script = vec![Request::Ping(B); 7];
    pair[1].script = vec![Request::Idle, Request::Restart];
    let mut setting = setting(&pair, Scheduler::Rounds);
    setting.first_requests.clear();
    setting.faults.loss = Fault::AtMost(2);
    let recovered =
        |at: &Snapshot<'_, X, ()>| hosts(at)[1].next_life.is_none() && are_connected(at);
    setting.stop = Some(Box::new(recovered));
    Case { setting, properties: vec![Property::new(RECOVERS, PropertyKind::Surely, recovered)] }
}

fn conflicting<X: Machine>() -> Case<X, ()> {
    let mut pair = pair();
    pair[0].handshake.extensions = Parameters::new(1200, false).into();
    pair[1].handshake.extensions = Parameters::new(1400, false).into();
    let mut setting = setting(&pair, ANY_ORDER);
    setting.requests = vec![(B, Request::Ping(A))];
    let rejected = Property::new(REJECTED, PropertyKind::Always, |at| {
        hosts(at).iter().zip([B, A]).all(|(host, other)| !host.handshake.is_validated(other))
    });
    Case { setting, properties: vec![rejected] }
}

fn replay_protection<X: Machine>() -> Vec<Property<X, ()>> {
    vec![
        Property::new(FRESH, PropertyKind::Always, |at| {
            are_distinct(hosts(at).iter().flat_map(|host| &host.sealed))
        }),
        Property::new(ONCE, PropertyKind::Always, |at| {
            are_distinct(hosts(at).iter().flat_map(|host| &host.accepted))
        }),
    ]
}

fn are_distinct(mut items: impl Iterator<Item: Ord>) -> bool {
    let mut seen = BTreeSet::new();
    items.all(|item| seen.insert(item))
}

/// Whether A and B could each decrypt the next frame of the other.
fn are_connected<X: Machine>(at: &Snapshot<'_, X, ()>) -> bool {
    let hosts = hosts(at);
    [[A, B], [B, A]].into_iter().all(|[from, to]| {
        let [mut sender, mut receiver] = [from, to].map(|it| hosts[it.index()].handshake.clone());
        let Some(Protection::Sealed { id, cipher, nonce, .. }) = sender.protect(to) else {
            return false;
        };
        receiver.on_sealed(from, id, nonce.number, decrypt(*cipher, nonce)).is_ok()
    })
}

fn hosts<X: Machine>(at: &Snapshot<'_, X, ()>) -> Vec<Arc<Real>> {
    at.of_each(|local| recast(&local.node.protocol)).collect()
}
