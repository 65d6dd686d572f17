//! Acknowledgements through another member, among three whole nodes.

use std::net::SocketAddr;
use std::time::Duration;

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::{Endpoint, Event, Outcome, Requirement};

const STEP: Duration = Duration::from_millis(10);

fn address(index: usize) -> SocketAddr {
    ([192, 0, 2, 1], index as u16 + 1).into()
}

/// Runs the nodes for five seconds. If `is_cut`, node 0 receives nothing from node 2.
fn run(nodes: &mut [Endpoint], now: &mut Duration, is_cut: bool) {
    for _ in 0..500 {
        *now += STEP;
        for from in 0..nodes.len() {
            nodes[from].handle_timeout(*now);
            while let Some(transmit) = nodes[from].poll_transmit(1) {
                let to = usize::from(transmit.destination.port()) - 1;
                let mut datagram = transmit.contents.to_vec();
                if !is_cut || (from, to) != (2, 0) {
                    nodes[to].handle_datagram(*now, address(from), &mut datagram);
                }
            }
        }
    }
}

#[test]
fn a_member_acknowledges_through_another_one_only_if_the_direct_path_fails() {
    let mut now = Duration::ZERO;
    let mut nodes = [0, 1, 2].map(|index| {
        let id = SocketPeer::new(address(index), Epoch(1));
        Endpoint::builder().seeds([address(0)]).start(id, &[index as u8; 32], now).expect("a node")
    });
    run(&mut nodes, &mut now, false);
    let mut requirement = Requirement::default();
    requirement.trust_member_list = true;
    for is_cut in [false, true] {
        nodes[0].send(now, "hello", &requirement).expect("it is sent");
        run(&mut nodes, &mut now, is_cut);
        let mut events = std::iter::from_fn(|| nodes[0].poll_event());
        let is_met = |event| matches!(event, Event::Outcome { outcome: Outcome::Met(_), .. });
        assert!(events.any(is_met), "cut: {is_cut}");
        assert_eq!(nodes[0].metrics().indirect_acknowledgements > 0, is_cut);
    }
}
