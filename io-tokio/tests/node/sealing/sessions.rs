//! How nodes agree on sessions.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_protocols::driver::session::{OVERHEAD, Opened, Sealed};

use super::network::{Datagram, Network, address, peer};

#[test]
fn frames_wait_for_the_session_and_arrive_in_their_order() {
    let mut network = Network::new(2);
    for frame in [b"one", b"two"] {
        network.send(0, 1, frame);
    }
    assert_eq!(network.recorded.len(), 1, "a greeting and nothing else");
    network.settle();
    network.send(1, 0, b"three");
    network.settle();
    let expected = [(0, 1, b"one".into()), (0, 1, b"two".into()), (1, 0, b"three".to_vec())];
    assert_eq!(network.arrived, expected);
    // Hello, Challenge, Answer, and the three frames.
    assert_eq!((network.recorded.len(), &network.refusals[..], network.dropped), (6, &[][..], 0));
}

#[test]
fn nodes_that_begin_handshakes_at_the_same_time_understand_each_other() {
    let mut network = Network::new(2);
    for round in 0..3 {
        network.send(0, 1, &[round]);
        network.send(1, 0, &[round]);
        network.settle();
        assert_eq!(network.take_arrived().len(), 2, "{round}");
    }
    assert_eq!(network.refusals, []);
}

/// A third of all datagrams is lost, and some are overtaken.
#[test]
fn two_nodes_agree_in_spite_of_losses_and_restarts() {
    for seed in 0..200 {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
        let mut network = Network::new(3);
        for step in 0..60_u8 {
            let (from, to) = (random.random_range(0..3), random.random_range(1..3));
            network.send(from, (from + to) % 3, &[step]);
            while !network.in_flight.is_empty() {
                let place = random.random_range(0..network.in_flight.len().min(3));
                let datagram = network.in_flight.remove(place).expect("it is there");
                if random.random_range(0..3) > 0 {
                    network.deliver(datagram);
                }
            }
            network.tick();
            if random.random_range(0..20) == 0 {
                network.restart(from);
            }
        }
        // From now on nothing is lost. An attempt takes 16 ticks, and the next one succeeds.
        for round in 0..40 {
            (0..3).for_each(|from| {
                (1..3).for_each(|to| network.send(from, (from + to) % 3, b"late"))
            });
            network.settle();
            network.tick();
            network.settle();
            let late = network.take_arrived().iter().filter(|(.., frame)| frame == b"late").count();
            assert!(round < 36 || late == 6, "{late} of 6 with seed {seed}");
        }
    }
}

#[test]
fn a_restarted_node_gets_a_session_from_the_next_datagram_on() {
    let mut network = Network::new(2);
    network.send(0, 1, b"before");
    network.settle();
    (0..16).for_each(|_| network.tick());
    network.settle();
    network.restart(1);
    network.take_arrived();
    network.send(0, 1, b"lost");
    network.settle();
    network.send(0, 1, b"after");
    network.settle();
    assert_eq!(network.arrived, [(0, 1, b"after".to_vec())]);
}

/// The Challenge comes from the address of node 2. It proves nothing about this address.
#[test]
fn a_host_with_several_addresses_may_answer_from_another_one() {
    let mut network = Network::new(3);
    network.send(0, 1, b"hello");
    let hello = network.take();
    network.deliver(hello);
    let challenge = network.take();
    network.deliver(Datagram { from: 2, ..challenge });
    network.in_flight.clear();
    network.tick();
    for frame in network.nodes[0].take_waiting(peer(1)) {
        network.send(0, 1, &frame);
    }
    network.settle();
    assert_eq!(network.arrived, [(0, 1, b"hello".to_vec())]);
    assert_eq!(network.nodes[0].seal(peer(2), b"hello", &mut Vec::new()), Sealed::No);
}

#[test]
fn frames_for_a_node_that_does_not_answer_are_dropped_and_counted() {
    let mut network = Network::new(2);
    (0..3).for_each(|_| network.send(0, 1, b"in vain"));
    for _ in 0..16 {
        network.tick();
    }
    assert_eq!((network.dropped, network.nodes[0].waiting()), (3, 0));
    assert_eq!(network.recorded.len(), 5, "a greeting and four repetitions");
    // The buffer for waiting frames is bounded.
    (0..100).for_each(|_| network.send(0, 1, &vec![0; 60_000]));
    assert_eq!(network.dropped, 3 + 100 - (4 << 20) / 60_000);
}

#[test]
fn silent_nodes_leave_a_reserve_for_the_first_frames_to_another_node() {
    for (silent, arrived) in [(1, 8), (128, 8), (129, 0)] {
        let mut network = Network::new(2);
        (0..5000).for_each(|_| network.send(0, 2, &[0; 1024]));
        assert_eq!(network.nodes[0].waiting(), 4096, "a long queue gets none of the reserve");
        for to in 3..2 + silent {
            (0..20).for_each(|_| network.send(0, to, &[0; 1024]));
        }
        network.in_flight.clear();

        (0..20).for_each(|_| network.send(0, 1, &[1; 1024]));
        network.settle();
        assert_eq!(network.arrived.len(), arrived, "with {silent} silent nodes");
    }
}

#[test]
fn a_datagram_in_the_steady_state_allocates_nothing() {
    let mut network = Network::new(2);
    network.send(0, 1, b"first");
    network.settle();
    (0..16).for_each(|_| network.tick());
    network.settle();
    let [sender, receiver] = &mut network.nodes[..] else { unreachable!("there are two") };
    let mut datagram = Vec::with_capacity(1000 + OVERHEAD);
    let allocated = allocation_counter::measure(|| {
        for _ in 0..1000 {
            datagram.clear();
            assert_eq!(sender.seal(peer(1), &[7; 1000], &mut datagram), Sealed::Yes);
            let opened = receiver.open(&mut datagram, address(0));
            assert!(
                matches!(opened, Ok(Opened::Frame(place)) if datagram[place.clone()] == [7; 1000])
            );
        }
    });
    assert_eq!(allocated.count_total, 0);
}
