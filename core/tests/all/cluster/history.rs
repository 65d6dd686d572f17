//! `skip_history`: a node starts without the broadcasts that were sent before it joined.

use std::iter;

use rumormill_contract::Bias;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::{Outcome, Requirement};

use super::*;

fn skipping(mut config: Config) -> EndpointBuilder {
    config.skip_history = true;
    Endpoint::builder().config(config)
}

/// Adds a node without history. Returns at the first moment at which it is ready.
fn join_without_history(nodes: &mut Network) -> usize {
    let index = nodes.add(skipping(nodes.endpoints[0].config().clone()));
    nodes.until(|nodes| nodes.endpoints[index].readiness().is_ok());
    index
}

fn send(nodes: &mut Network, from: usize, payloads: impl IntoIterator<Item: Into<Bytes>>) {
    for payload in payloads.into_iter().map(Into::into) {
        nodes.until(|it| it.endpoints[from].broadcast(it.now, payload.clone()).is_ok());
    }
}

/// The sequence numbers of the messages that a node reports, and whether it has each.
fn read_numbers(nodes: &mut Network, index: usize) -> Vec<(u64, bool)> {
    let numbers = |event| match event {
        Event::Message { sequence, .. } => vec![(sequence, true)],
        Event::Missed { first, last, .. } => (first..=last).map(|it| (it, false)).collect(),
        _ => Vec::new(),
    };
    iter::from_fn(|| nodes.endpoints[index].poll_event()).flat_map(numbers).collect()
}

#[test]
fn earlier_messages_are_skipped_and_passed_on_to_a_node_that_wants_them() {
    let mut nodes = joined(2, &Config::default());
    send(&mut nodes, 1, [vec![1], vec![2; 5000], vec![3]]);
    nodes.wait(1000 * MS);
    let new = join_without_history(&mut nodes);
    send(&mut nodes, 1, ["new"]);
    nodes.wait(2000 * MS);
    assert_eq!(read_numbers(&mut nodes, new), [(3, true)]);
    let metrics = nodes.endpoints[new].metrics();
    assert_eq!((metrics.skipped, metrics.delivered, metrics.missed), (3, 1, 0));

    nodes.conditions.partition([0]);
    nodes.conditions.partition([1]);
    let last = nodes.add(Endpoint::builder().seeds([address(new)]));
    nodes.wait(20_000 * MS);
    assert_eq!(nodes.read(last), 4);
}

#[test]
fn the_messages_of_many_origins_that_are_gone_are_skipped() {
    let mut nodes = joined(1, &Config::default());
    for _ in 0..25 {
        let sender = nodes.add(Endpoint::builder());
        nodes.until(|nodes| nodes.endpoints[sender].readiness().is_ok());
        send(&mut nodes, sender, ["old"]);
        nodes.endpoints[sender].leave_within(nodes.now, 2000 * MS);
        nodes.until(|nodes| nodes.endpoints[sender].poll_timeout().is_none());
    }
    let new = join_without_history(&mut nodes);
    nodes.wait(5000 * MS);
    assert_eq!((nodes.read(new), nodes.endpoints[new].metrics().skipped), (0, 25));
}

#[test]
fn the_history_of_an_origin_that_was_long_idle_is_skipped_when_it_sends_again() {
    let mut config = Config::default();
    config.limits.forget_after = 8;
    let mut nodes = joined(2, &config);
    send(&mut nodes, 1, ["old"]);
    nodes.wait(3000 * MS);
    let new = join_without_history(&mut nodes);
    nodes.wait(2000 * MS);
    assert_eq!(nodes.endpoints[new].metrics().skipped, 0, "no digest names the stream");
    send(&mut nodes, 1, ["new"]);
    nodes.wait(3000 * MS);
    assert_eq!(read_numbers(&mut nodes, new), [(1, true)]);
}

#[test]
fn a_skipped_message_is_not_acknowledged() {
    // The acknowledgement comes directly, or through the node 0.
    for is_direct in [true, false] {
        let mut nodes = joined(2, &Config::default());
        send(&mut nodes, 1, ["old"]);
        nodes.wait(100 * MS);
        let new = nodes.add(skipping(Config::default()));
        nodes.until(|nodes| nodes.endpoints[1].members().len() == 3);
        // The message is history, although its sender already counts the new node.
        nodes.conditions.partition([new]);
        nodes.endpoints[1]
            .send(nodes.now, "early", &Requirement::default())
            .expect("it has joined");
        nodes.wait(50 * MS);
        nodes.conditions.heal();
        nodes.conditions.blocked.extend((!is_direct).then_some((new, 1)));
        let outcome = nodes.event(1, |event| match event {
            Event::Outcome { outcome, .. } => Some(outcome),
            _ => None,
        });
        assert_eq!(nodes.endpoints[new].metrics().skipped, 2);
        assert_eq!(nodes.endpoints[1].metrics().indirect_acknowledgements > 0, !is_direct);
        assert!(matches!(&outcome, Outcome::Missed(reach) if reach.have == 2), "{outcome:?}");
    }
}

#[test]
fn later_messages_that_are_no_longer_stored_are_reported_as_missed() {
    let mut config = Config::default();
    (config.limits.store, config.limits.message) = (64 << 10, 1000);
    let mut nodes = joined(2, &config);
    send(&mut nodes, 1, ["old"]);
    let new = join_without_history(&mut nodes);
    nodes.conditions.partition([new]);
    send(&mut nodes, 1, vec![vec![0; 1000]; 400]);
    nodes.conditions.heal();
    nodes.wait(30_000 * MS);
    let numbers = read_numbers(&mut nodes, new);
    assert!(numbers.contains(&(1, false)) && numbers.contains(&(400, true)), "{numbers:?}");
    assert!(numbers.iter().map(|it| it.0).skip_while(|it| *it == 0).eq(1..=400));
}

#[test]
fn a_founder_gets_the_first_message_of_a_later_node() {
    let mut nodes = joined(0, &Config::default());
    nodes.add(skipping(Config::default()));
    nodes.wait(1000 * MS);
    let sender = nodes.add(Endpoint::builder());
    send(&mut nodes, sender, ["first"]);
    nodes.wait(3000 * MS);
    assert_eq!(read_numbers(&mut nodes, 0), [(0, true)]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn no_message_after_readiness_is_skipped_while_the_origin_keeps_sending(
        seed: u64,
        lengths in prop::collection::vec(0..3000_usize, 1..5),
        is_overlay: bool,
    ) {
        let mut config = Config::default();
        config.overlay = is_overlay.then(OverlayConfig::default);
        let mut nodes = joined(2, &config);
        let mut payloads = lengths.into_iter().cycle().map(|length| vec![0; length]);
        send(&mut nodes, 1, payloads.by_ref().take(5));
        let loss = Bias::new(1, 5).expect("it is a probability");
        let new = nodes.add(skipping(config).rng_seed(seed).inject_loss(loss));
        while nodes.endpoints[new].readiness().is_err() {
            send(&mut nodes, 1, payloads.next());
            nodes.wait(10 * MS);
            nodes.read(0);
        }
        let earlier = nodes.endpoints[1].metrics().sent;
        send(&mut nodes, 1, payloads.take(5));
        let mut numbers = Vec::new();
        nodes.until(|nodes| {
            numbers.extend(read_numbers(nodes, new));
            numbers.last() == Some(&(earlier + 4, true))
        });
        let skipped = nodes.endpoints[new].metrics().skipped;
        prop_assert!(skipped <= earlier);
        prop_assert_eq!(numbers, Vec::from_iter((skipped..earlier + 5).map(|it| (it, true))));
    }
}

#[test]
fn a_founder_that_was_ready_alone_skips_nothing_that_is_sent_later() {
    for expected_size in [None, Some(1)] {
        let mut nodes = joined(2, &Config::default());
        let mut config = Config::default();
        config.expected_size = expected_size;
        let id = SocketPeer::new(address(0), Epoch(2));
        nodes.endpoints[0] =
            skipping(config).start(id, &[9; 32], nodes.now).expect("valid settings");
        nodes.conditions.partition([0]);
        assert_eq!(nodes.endpoints[0].readiness().is_ok(), expected_size.is_some());
        nodes.until(|nodes| nodes.endpoints[0].readiness().is_ok());
        send(&mut nodes, 1, ["new"]);
        nodes.wait(100 * MS);
        nodes.conditions.heal();
        nodes.wait(15_000 * MS);
        assert_eq!(read_numbers(&mut nodes, 0), [(0, true)]);
    }
}
