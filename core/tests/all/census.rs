//! Estimates of the cluster size, from samples and from counts, and their use in a partial view.

use rumormill_contract::{Draw, Event, Script, SocketPeer, Ticks};
use rumormill_protocols::protocols::averaging::{self, Averaged};
use rumormill_protocols::protocols::random_walk;
use rumormill_protocols::protocols::rendezvous::Rendezvous;
use rumormill_protocols::protocols::sample_and_collide::{
    self, Failure, Period, Request, SampleAndCollide,
};
use rumormill_protocols::protocols::system_size::{self, SystemSize};
use rumormill_protocols::stacks::overlay::{self, Overlay};
use rumormill_protocols::stacks::partial_view::{self, LAST_TAG, PartialView};
use rumormill_protocols::stacks::size_estimator::{self as size, SizeEstimator};

use crate::common::{
    self, Machine, NoDraw, armed, census, disarmed, notices, overlaid, peer_at, sampling,
};

type Sampler = Machine<u32, SampleAndCollide<u32>>;

use sample_and_collide::Notice::{Collided, Failed, Wanted};

fn sampler() -> Sampler {
    Machine::new(0, [], SampleAndCollide::new(sampling()))
}

/// A sampler that was asked for an estimate, and has two walks in flight.
fn estimating() -> Sampler {
    let mut machine = sampler();
    let effects = machine.ask(Request::Estimate);
    assert_eq!(notices(&effects), [Wanted, Wanted]);
    assert_eq!(armed(&effects), [(Period, Ticks(10))]);
    machine
}

fn tick(machine: &mut Sampler) -> usize {
    notices(&machine.act(Event::Timer(Period), &mut NoDraw)).len()
}

#[test]
fn samples_are_drawn_until_enough_of_them_collide() {
    let mut machine = estimating();
    assert_eq!(notices(&machine.ask(Request::Sampled(5))), []);
    assert_eq!(notices(&machine.ask(Request::Sampled(6))), []);
    assert_eq!(tick(&mut machine), 2);
    assert_eq!(notices(&machine.ask(Request::Sampled(5))), []);
    assert_eq!(machine.node.protocol.drawn(), Some((2, 1)));
    let effects = machine.ask(Request::Sampled(5));
    assert_eq!(notices(&effects), [Collided { samples: 4, collisions: 2 }]);
    assert_eq!(disarmed(&effects), [Period]);
    assert_eq!(machine.node.protocol.drawn(), None);
}

#[test]
fn the_number_of_running_walks_is_limited() {
    let mut machine = estimating();
    assert_eq!(tick(&mut machine), 0);
    machine.ask(Request::Lost);
    assert_eq!(tick(&mut machine), 1);
}

#[test]
fn walks_of_an_estimate_that_is_over_count_for_the_next() {
    let mut machine = estimating();
    (0..3).for_each(|_| drop(machine.ask(Request::Sampled(5))));
    assert_eq!(machine.node.protocol.drawn(), None);
    // The third sample belonged to no walk, so the next estimate again starts two walks.
    assert_eq!(notices(&machine.ask(Request::Estimate)), [Wanted, Wanted]);
    assert_eq!(notices(&machine.ask(Request::Estimate)), [Failed(Failure::Busy)]);
}

#[test]
fn sampling_ends_when_the_memory_is_full() {
    let mut machine = estimating();
    (1..4).for_each(|peer| drop(machine.ask(Request::Sampled(peer))));
    let effects = machine.ask(Request::Sampled(4));
    assert_eq!(notices(&effects), [Collided { samples: 4, collisions: 0 }]);
}

#[test]
fn sampling_fails_when_too_many_walks_fail() {
    let mut machine = estimating();
    (0..2).for_each(|_| assert_eq!(notices(&machine.ask(Request::Lost)), []));
    let effects = machine.ask(Request::Lost);
    assert_eq!(
        (notices(&effects), disarmed(&effects)),
        (vec![Failed(Failure::Walks)], vec![Period])
    );
    assert_eq!(notices(&machine.ask(Request::Lost)), []);
}

fn averaged(parts: &[u64]) -> Averaged {
    let (average, least, greatest) = (0, 0, 0);
    Averaged { epoch: 3, average, least, greatest, parts: parts.to_vec(), given_up: 0 }
}

#[test]
fn counts_are_read_without_those_at_the_ends_as_far_as_there_are_enough() {
    use system_size::Notice::{AtMost, Estimated};
    let settings = system_size::Settings { unit: 1000, trim: 2 };
    let mut machine: Machine<u32, _> = Machine::new(0, [], SystemSize::new(settings));
    for (parts, low, high) in [
        (&[1, 2, 100, 110, 110, 110, 110, 110, 110, 125, 900, 1000][..], 8, 10),
        (&[1, 100, 110, 110, 110, 110, 110, 110, 900][..], 9, 10),
        (&[100, 110, 125][..], 8, 10),
        (&[300][..], 3, 4),
    ] {
        let averaged = averaged(parts);
        let notices = notices(&machine.ask(system_size::Request(averaged.clone())));
        assert_eq!(notices, [AtMost(high as u32), Estimated { averaged, low, high }]);
    }
    let in_vain = Averaged { given_up: system_size::MOST_GIVEN_UP + 1, ..averaged(&[300]) };
    for nothing in [averaged(&[]), in_vain] {
        let notices = notices(&machine.ask(system_size::Request(nothing.clone())));
        assert_eq!(notices, [Estimated { averaged: nothing, low: 0, high: u64::MAX }]);
    }
}

/// Each count is too high or too low like a fair coin. `outcomes` is the number of combinations in
/// which the interval misses the size.
#[test]
fn the_size_is_told_with_the_confidence_of_the_counts_that_are_left() {
    let settings = system_size::Settings { unit: 1000, trim: 2 };
    for (counts, outcomes) in [(3, 2), (9, 2 * (1 + 9)), (12, 2 * (1 + 12 + 66))] {
        let confidence = 1.0 - f64::from(outcomes) / f64::from(1 << counts);
        assert!((settings.confidence(counts) - confidence).abs() < 1e-12, "{counts} counts");
    }
}

fn member(neighbors: &[SocketPeer]) -> Machine<SocketPeer, PartialView<SocketPeer>> {
    let overlay = Overlay::new(overlaid(3), Vec::new());
    let estimator = SizeEstimator::new(census(), 7);
    let view = PartialView::new(5, overlay, estimator, Rendezvous::new(Ticks(10), []));
    Machine::with_capacity(peer_at(0, 1), neighbors.iter().copied(), 3, view)
}

#[test]
fn a_sample_is_the_end_of_a_walk_of_the_overlay() {
    let mut machine = member(&[peer_at(1, 1)]);
    let effects = machine.ask(partial_view::Request::estimate_size());
    let walks = common::sent(&effects);
    let walk = |message: &partial_view::Message<SocketPeer>| match message {
        partial_view::Message::Overlay(overlay::Message::Walk(random_walk::Message::Walk(
            walk,
        ))) => walk.hop.number,
        other => panic!("{other:?}"),
    };
    assert_eq!(walks.iter().map(|(_, message)| walk(message)).collect::<Vec<_>>(), [0, 1]);
    let end = random_walk::Message::End { number: 1, left: 0, path: Vec::new() };
    let effects =
        machine.receive(peer_at(2, 1), partial_view::Message::Overlay(overlay::Message::Walk(end)));
    assert_eq!(notices(&effects), []);
    assert_eq!(machine.node.protocol.census.sampling.drawn(), Some((1, 0)));
}

#[test]
fn the_application_cannot_name_the_walks_of_the_census() {
    let request = partial_view::Request::<u32>::random_node(u8::MAX);
    assert_eq!(request, partial_view::Request::random_node(LAST_TAG));
    let mut machine = member(&[]);
    let failed = notices(&machine.ask(partial_view::Request::random_node(u8::MAX)));
    let (tag, failure) = (LAST_TAG, random_walk::Failure::NoNeighbor);
    let notice = overlay::Notice::Walk(random_walk::Notice::Failed { tag, failure });
    assert_eq!(failed, [partial_view::Notice::Overlay(notice)]);
}

#[test]
fn a_supplied_value_is_averaged() {
    let mut machine = member(&[peer_at(1, 1)]);
    machine.ask(partial_view::Request::supply(-9));
    let period = partial_view::Timer::Census(size::Timer::Averaging(averaging::Timer::Period));
    let draws = [Draw::Below { outcomes: census().averaging.tickets, got: 1 }];
    let mut random = Script::new(&draws);
    for _ in 1..census().averaging.listens {
        machine.act(Event::Timer(period), &mut NoDraw);
    }
    machine.act(Event::Timer(period), &mut random);
    let held = machine.node.protocol.census.averaging.held().map(|held| held.value);
    assert_eq!(held, Some(-9));
}
