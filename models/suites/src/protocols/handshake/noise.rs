//! Model-checking suites for the Noise key exchange, which gives sessions forward secrecy. Most of
//! them repeat a suite of the parent module, with Noise enabled.
//!
//! The responder first issues a *cookie*, a token bound to the initiator's address. The initiator
//! returns it in an `Initiation`, and the responder completes the exchange with a `Response`.

use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::Fault;
use rumormill_protocols::driver::session::ForwardSecrecy::{self, Off, Prefer, Require};
use rumormill_protocols::driver::session::crypto::{Crypto as _, Extensions, Message};
use rumormill_protocols::driver::session::exchange::{
    Initiation, InitiationOf, KeyExchange as _, Response,
};
use rumormill_protocols::driver::session::noise::{Noise, Step};

use super::host::{Datagram, Real, Request, Seeded};
use super::symbolic::{Cipher, Key, Symbolic};
use super::{
    A, ANY_ORDER, B, C, CONVERGE, Case, Machine, NEEDS_KEY, OUTSIDER, SURVIVES, Suite, VALIDATED,
    are_distinct, host, hosts, lossy, needs_key, replay_protection, restarted, secrets, setting,
    signed, simultaneous, tokens, validated,
};

const SECRET: &str = "no frame is encrypted without forward secrecy";
const ONE_EXCHANGE: &str = "a first Noise message causes at most one key exchange";
const SEAMLESS: &str = "the renewal of a session loses no frame";

pub(super) fn suites() -> Vec<Suite> {
    vec![
        Suite::new(
            "noise-forged-2",
            "an adversary that knows all cookies but not the key forges key exchanges",
            forged::<Real>,
        )
        .with_external_peers()
        .with_bugs(forged::<Seeded>, &[("trusts_initiations_by_their_cookie", NEEDS_KEY)]),
        Suite::new(
            "noise-spoofed-2",
            "an adversary replays a key exchange from the address of a victim",
            spoofed::<Real>,
        )
        .with_external_peers()
        .with_bugs(spoofed::<Seeded>, &[("validates_source_of_response", VALIDATED)]),
        Suite::new(
            "noise-downgrade-2",
            "an adversary strips the offer of Noise, and delays datagrams beyond a timeout",
            downgraded::<Real>,
        )
        .with_bugs(
            downgraded::<Seeded>,
            &[("falls_back_after_timeout", SECRET), ("answers_second_cookie", SECRET)],
        ),
        Suite::new(
            "noise-required-2",
            "a node that requires Noise and an older one connect to each other",
            required::<Real>,
        )
        .with_bugs(required::<Seeded>, &[("only_responder_requires_noise", SECRET)]),
        Suite::new(
            "noise-replay-2",
            "a key exchange in any order; a datagram is replayed, and the responder restarts",
            replayed::<Real>,
        )
        .with_bugs(replayed::<Seeded>, &[("accepts_cookies_of_earlier_process", ONE_EXCHANGE)]),
        Suite::new(
            "noise-eviction-3",
            "two nodes connect to one with capacity for one; a datagram is replayed",
            evicted::<Real>,
        )
        .with_bugs(evicted::<Seeded>, &[("accepts_replayed_initiation", ONE_EXCHANGE)]),
        Suite::new(
            "noise-simultaneous-2",
            "two nodes begin key exchanges at the same time, in any order",
            || simultaneous::<Real>(pair()),
        )
        .with_bugs(|| simultaneous::<Seeded>(pair()), &[("abandons_crossed_exchange", CONVERGE)]),
        Suite::new("noise-lossy-2", "one key exchange, in rounds; a datagram is lost", || {
            lossy::<Real>(pair())
        })
        .with_bugs(
            || lossy::<Seeded>(pair()),
            &[("never_retransmits_initiation", SURVIVES), ("never_repeats_response", SURVIVES)],
        ),
        Suite::new(
            "noise-restart-2",
            "a node pings another in rounds, with Noise; two datagrams are lost, and the other restarts",
            || restarted::<Real>(pair()),
        ),
        Suite::new(
            "noise-renewal-2",
            "after simultaneous key exchanges, both nodes renew their sessions during a ping",
            renewed::<Real>,
        )
        .with_bugs(
            renewed::<Seeded>,
            &[("responder_switches_at_once", SEAMLESS), ("renewal_keeps_two_sessions", SEAMLESS)],
        ),
    ]
}

fn with(setting: ForwardSecrecy, mut host: Real) -> Real {
    for life in host.next_life.iter_mut().chain([&mut host.handshake]) {
        life.extensions = Extensions::default().with_forward_secrecy(setting);
    }
    host
}

fn pair() -> [Real; 2] {
    super::pair().map(|host| with(Prefer, host))
}

/// Predicts the two messages of a key exchange, assuming that neither node has had one before.
fn exchange(key: Key, initiator: ModelPeer, responder: ModelPeer) -> [Datagram; 2] {
    let cookie = Noise::cookie(&secrets(responder), 1, initiator);
    let [mut a, mut b] = [initiator, responder].map(|it| Symbolic { key, ..secrets(it) });
    let (_, first) = a.initiate(a.active_key(), cookie).expect("it has the key");
    let initiation = Initiation { key: a.active_key(), cookie, first };
    let (_, second) = b.respond(&initiation).expect("it has the same key");
    [
        Datagram::Initiation(initiation),
        Datagram::Response(Response { id: Symbolic::session_id(&cookie), second }),
    ]
}

fn forged<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&pair(), ANY_ORDER);
    setting.first_requests.insert(0, (A, Request::Ping(OUTSIDER)));
    let challenge =
        Message::Challenge(tokens(A, OUTSIDER).0, Noise::cookie(&secrets(OUTSIDER), 1, A));
    setting.forgeries = vec![
        (OUTSIDER, A, signed(Key::Guessed, challenge)),
        (OUTSIDER, A, exchange(Key::Guessed, A, OUTSIDER)[1]),
        (OUTSIDER, B, exchange(Key::Guessed, OUTSIDER, B)[0]),
    ];
    Case { setting, properties: vec![needs_key()] }
}

fn spoofed<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&pair(), ANY_ORDER);
    let [initiation, response] = exchange(Key::Cluster, A, B);
    setting.forgeries = vec![(OUTSIDER, B, initiation), (OUTSIDER, A, response)];
    Case { setting, properties: vec![validated()] }
}

fn downgraded<X: Machine>() -> Case<X, ()> {
    let mut pair = pair();
    pair[0].script = vec![Request::Idle, Request::Idle, Request::Ping(B)];
    let mut setting = setting(&pair, ANY_ORDER);
    let (a, b) = tokens(A, B);
    setting.forgeries = vec![
        (A, B, signed(Key::Guessed, Message::Hello(a, Extensions::default()))),
        (B, A, signed(Key::Guessed, Message::Challenge(a, b))),
    ];
    Case { setting, properties: vec![forward_secrecy()] }
}

fn required<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&[with(Require, host(A, 2)), with(Off, host(B, 2))], ANY_ORDER);
    setting.requests = vec![(B, Request::Ping(A))];
    // Forge the Challenge that a node without Noise would send. Such a node does not know that A
    // requires Noise, and so accepts A's Hello.
    let (a, b) = tokens(A, B);
    setting.forgeries = vec![(B, A, signed(Key::Cluster, Message::Challenge(a, b)))];
    Case { setting, properties: vec![forward_secrecy()] }
}

fn replayed<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&pair(), ANY_ORDER);
    setting.requests = vec![(B, Request::Restart)];
    setting.faults.duplication = Fault::AtMost(1);
    Case { setting, properties: replays_change_nothing() }
}

fn evicted<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&[A, B, C].map(|me| with(Prefer, host(me, 1))), ANY_ORDER);
    setting.first_requests.push((C, Request::Ping(B)));
    setting.faults.duplication = Fault::AtMost(1);
    Case { setting, properties: replays_change_nothing() }
}

fn renewed<X: Machine>() -> Case<X, ()> {
    let mut setting = setting(&crossed(), ANY_ORDER);
    setting.first_requests = vec![(A, Request::Renew(B))];
    setting.requests = vec![(B, Request::Renew(A)), (B, Request::Ping(A))];
    let seamless = Property::new(SEAMLESS, PropertyKind::Always, |at| {
        let hosts = hosts(at);
        at.in_flight().next().is_some()
            || (0..2).all(|it| hosts[it].sealed == hosts[1 - it].accepted)
    });
    Case { setting, properties: vec![seamless] }
}

/// Two nodes that have completed simultaneous key exchanges. They share two sessions, and each node
/// sends in the session that it initiated.
fn crossed() -> [Real; 2] {
    let mut pair = pair();
    let initiations =
        [[A, B], [B, A]].map(|[from, to]| (from, to, initiation(&mut pair, from, to)));
    let responses = initiations.map(|(from, to, initiation)| {
        let Real { noise, handshake, .. } = &mut pair[to.index()];
        (to, from, noise.on_initiation(handshake, from, &initiation).expect("it is authentic"))
    });
    for (from, to, response) in responses {
        let Real { noise, handshake, .. } = &mut pair[to.index()];
        noise.on_response(handshake, from, &response).expect("it is authentic");
        while handshake.has_attempts() {
            handshake.tick(|_, _| {});
            noise.tick(handshake, |_, _| {});
        }
    }
    pair
}

/// Runs a handshake up to its Initiation.
fn initiation(
    pair: &mut [Real; 2],
    mut from: ModelPeer,
    mut to: ModelPeer,
) -> InitiationOf<Symbolic> {
    let mut packet = pair[from.index()].handshake.connect(to);
    loop {
        let Real { noise, handshake, .. } = &mut pair[to.index()];
        match noise
            .on_packet(handshake, from, &packet.expect("it goes on"))
            .expect("it is authentic")
        {
            Step::Handshake(received) => (from, to, packet) = (to, from, received.reply),
            Step::Initiate(initiation) => return initiation,
        }
    }
}

fn forward_secrecy<X: Machine>() -> Property<X, ()> {
    Property::new(SECRET, PropertyKind::Always, |at| {
        hosts(at)
            .iter()
            .flat_map(|host| &host.sealed)
            .all(|(cipher, _)| matches!(cipher, Cipher::Exchanged(..)))
    })
}

fn replays_change_nothing<X: Machine>() -> Vec<Property<X, ()>> {
    let mut properties = replay_protection();
    properties.push(Property::new(ONE_EXCHANGE, PropertyKind::Always, |at| {
        are_distinct(hosts(at).iter().flat_map(|host| &host.exchanges).map(|(first, _)| first))
    }));
    properties
}
