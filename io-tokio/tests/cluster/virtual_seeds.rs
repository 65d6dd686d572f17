//! Seeds at which a node with another address answers: load balancers, and the second address or
//! address family of a host.

use std::collections::BTreeMap;
use std::iter;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::{Config, Endpoint, Event, MemberState, NotReady, Scheduler, Warning};
use rumormill_protocols::keys::{Key, KeyRing};

use crate::support::{config, secs};

const STEP: Duration = Duration::from_millis(10);

const BALANCER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(198, 51, 100, 1)), 7101);

/// The second address of the first node's host.
const SECOND: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1)), 7101);

fn ipv4(node: usize) -> SocketAddr {
    ([192, 0, 2, node as u8 + 1], 7101).into()
}

fn ipv6(node: usize) -> SocketAddr {
    ([0x2001, 0xdb8, 0, 0, 0, 0, 0, node as u16 + 1], 7101).into()
}

/// Endpoints on hosts with both address families, and a balancer that tracks connections as Linux does.
struct Network {
    nodes: Vec<Endpoint>,
    keys: Option<KeyRing>,
    now: Duration,
    /// The backend for a new flow from this node.
    pick: fn(usize) -> usize,
    /// The backend of the flow from each node's own port. All datagrams of that backend to the node
    /// seem to come from the balancer.
    flows: BTreeMap<usize, usize>,
    /// A node whose host has no IPv4.
    without_ipv4: Option<usize>,
    /// A node that reaches the first node only at [`SECOND`], and the source address of the first
    /// node's datagrams to it.
    beside_second: Option<(usize, SocketAddr)>,
}

impl Network {
    /// A network without encryption, and one with it.
    fn both(pick: fn(usize) -> usize) -> [Self; 2] {
        [None, Some(KeyRing::new(Key::from_bytes([7; 32])))].map(|keys| Self {
            nodes: Vec::new(),
            keys,
            now: Duration::ZERO,
            pick,
            flows: BTreeMap::new(),
            without_ipv4: None,
            beside_second: None,
        })
    }

    fn add(&mut self, address: fn(usize) -> SocketAddr, seeds: &[SocketAddr], config: Config) {
        let node = self.nodes.len();
        let builder = Endpoint::builder().config(config).seeds(seeds.iter().copied());
        let builder = self.keys.clone().into_iter().fold(builder, |it, keys| it.keys(keys));
        let id = SocketPeer::new(address(node), Epoch(node as u64 + 1));
        self.nodes.push(builder.start(id, &[node as u8; 32], self.now).expect("it is valid"));
    }

    /// Starts nodes that have the balancer as their seed, and expect no further nodes.
    fn add_balanced(&mut self, count: u32) {
        for _ in 0..count {
            self.add(ipv4, &[BALANCER], config(|it| it.expected_size = Some(count)));
        }
    }

    fn pass(&mut self, time: Duration) {
        let until = self.now + time;
        while self.now < until {
            self.now += STEP;
            (0..self.nodes.len()).for_each(|node| self.turn(node));
        }
    }

    fn turn(&mut self, from: usize) {
        self.nodes[from].handle_timeout(self.now);
        while let Some(transmit) = self.nodes[from].poll_transmit(1) {
            let mut datagram = transmit.contents.to_vec();
            let to = transmit.destination;
            let has_new_port = transmit.prefers_new_port;
            if let Some((to, source)) = self.route(from, to, has_new_port)
                && let Some(receiver) = self.nodes.get_mut(to)
            {
                receiver.handle_datagram(self.now, source, &mut datagram);
            }
        }
    }

    /// The receiver of a datagram, and the source that it sees.
    fn route(
        &mut self,
        from: usize,
        to: SocketAddr,
        has_new_port: bool,
    ) -> Option<(usize, SocketAddr)> {
        let mut source = if to.is_ipv4() { ipv4(from) } else { ipv6(from) };
        if has_new_port {
            source.set_port(50_000);
        }
        match self.beside_second {
            Some((node, _)) if from == node && to == SECOND => return Some((0, source)),
            Some((node, _)) if from == node && to == ipv4(0) => return None,
            Some((node, it)) if from == 0 && to == ipv4(node) => return Some((node, it)),
            _ => {}
        }
        if to == BALANCER {
            let picked = (self.pick)(from);
            let backend =
                if has_new_port { picked } else { *self.flows.entry(from).or_insert(picked) };
            return Some((backend, source));
        }
        let receiver =
            (0..self.nodes.len()).find(|it| [ipv4(*it).ip(), ipv6(*it).ip()].contains(&to.ip()))?;
        if to.is_ipv4() && self.without_ipv4.is_some_and(|it| it == from || it == receiver) {
            return None;
        }
        match to.port() {
            7101 if self.flows.get(&receiver) == Some(&from) => source = BALANCER,
            // The replies of a direct flow would look like those of the balanced one, so it gets another port.
            7101 if self.flows.get(&from) == Some(&receiver) => source.set_port(40_000),
            7101 | 40_000 => {}
            _ => return None,
        }
        Some((receiver, source))
    }

    fn warnings(&mut self, node: usize) -> Vec<Warning> {
        let events = iter::from_fn(|| self.nodes[node].poll_event());
        events.filter_map(|it| if let Event::Warning(it) = it { Some(it) } else { None }).collect()
    }

    #[track_caller]
    fn assert_refused(&mut self, node: usize, cause: NotReady) {
        assert_eq!(self.nodes[node].readiness(), Err(cause));
        let warnings = self.warnings(node);
        assert!(
            matches!(warnings[..], [Warning::VirtualSeed { reason, .. }] if reason == cause),
            "{warnings:?}"
        );
    }

    /// For half a minute, each node is ready and lists all nodes. No node has warned.
    #[track_caller]
    fn assert_whole(&mut self) {
        for _ in 0..30 {
            for node in 0..self.nodes.len() {
                assert_eq!(self.nodes[node].readiness(), Ok(()), "node {node}");
                let states = Vec::from_iter(self.nodes[node].members().iter().map(|it| it.state()));
                assert_eq!(states, vec![MemberState::Alive; self.nodes.len()], "node {node}");
                assert_eq!(self.warnings(node), [], "node {node}");
            }
            self.pass(secs(1));
        }
    }
}

#[test]
fn new_nodes_found_a_cluster_through_a_balancer_after_their_startup_period() {
    let picks: [fn(usize) -> usize; 2] = [|from| (from + 1) % 3, |_| 0];
    for mut network in picks.into_iter().flat_map(Network::both) {
        network.add_balanced(3);
        network.pass(secs(5));
        assert!(network.nodes.iter().all(|it| it.readiness() == Err(NotReady::Founding)));
        network.pass(secs(3));
        network.assert_whole();
    }
}

#[test]
fn a_lone_first_node_says_why_it_waits_for_a_second() {
    for mut network in Network::both(|_| 0) {
        network.add_balanced(1);
        network.pass(secs(60));
        network.assert_refused(0, NotReady::SeedLeadsBack(BALANCER));
        network.add_balanced(1);
        network.pass(secs(8));
        network.assert_whole();
    }
}

#[test]
fn two_misled_nodes_wait_and_find_the_running_cluster_despite_connection_tracking() {
    let picks: [fn(usize) -> usize; 3] = [|from| from, |from| from ^ 1, |_| 2];
    for mut network in picks.into_iter().flat_map(Network::both) {
        network.add(ipv4, &[], Config::default());
        network.add(ipv4, &[ipv4(0)], Config::default());
        network.pass(secs(10));
        network.add_balanced(2);
        network.pass(secs(4));
        assert!(network.nodes[2..].iter().all(|it| it.readiness().is_err()));
        network.pick = |_| 1;
        network.pass(secs(2));
        network.assert_whole();
    }
}

#[test]
fn a_flow_to_a_dead_backend_keeps_no_node_out() {
    for mut network in Network::both(|_| 9) {
        network.add(ipv4, &[], Config::default());
        network.add_balanced(1);
        network.pass(secs(10));
        assert_eq!(network.warnings(1), [Warning::SilentSeed(BALANCER)]);
        network.pick = |_| 0;
        network.pass(secs(7));
        network.assert_whole();
    }
}

#[test]
fn two_clusters_behind_one_balancer_merge() {
    for mut network in Network::both(|from| from ^ 1) {
        network.add_balanced(4);
        network.pass(secs(30));
        assert!(network.nodes.iter().all(|it| it.members().len() == 2));
        network.pick = |_| 0;
        network.pass(secs(15));
        network.assert_whole();
    }
}

#[test]
fn a_backend_with_another_setting_is_reported() {
    for mut network in Network::both(|_| 0) {
        network.add_balanced(1);
        network.pass(secs(3));
        network.add(ipv4, &[], config(|it| it.max_datagram = 9000));
        network.pick = |_| 1;
        network.pass(secs(3));
        assert!(matches!(network.nodes[0].readiness(), Err(NotReady::Mismatch(BALANCER, _))));
    }
}

#[test]
fn a_node_that_reaches_its_seed_only_at_a_second_address_joins_through_the_other_members() {
    for source in [SECOND, ipv4(0)] {
        for mut network in Network::both(|_| 0) {
            network.beside_second = Some((3, source));
            (0..3).for_each(|_| network.add(ipv4, &[ipv4(0)], Config::default()));
            network.pass(secs(10));
            network.add(ipv4, &[SECOND], Config::default());
            network.pass(secs(8));
            for _ in 0..30 {
                for node in &network.nodes {
                    assert_eq!(
                        node.readiness(),
                        Ok(()),
                        "{} with replies from {source}",
                        node.id()
                    );
                    assert_eq!(node.members().iter().filter(|it| it.is_live()).count(), 4);
                }
                network.pass(secs(1));
            }
        }
    }
}

#[test]
fn a_backend_that_is_silent_at_its_own_address_does_not_end_the_search_for_others() {
    for mut network in Network::both(|_| 0) {
        network.beside_second = Some((2, ipv4(0)));
        network.add(ipv4, &[ipv4(9)], Config::default());
        network.add(ipv4, &[], Config::default());
        network.add_balanced(1);
        network.pass(secs(5));
        assert!(network.nodes[2].readiness().is_err());
        network.pick = |_| 1;
        network.pass(secs(3));
        assert!(network.nodes[1].members().iter().any(|it| it.address() == ipv4(2)));
    }
}

#[test]
fn a_node_joins_members_of_the_other_address_family() {
    type Family = fn(usize) -> SocketAddr;
    let families: [[Family; 2]; 2] = [[ipv4, ipv6], [ipv6, ipv4]];
    for [theirs, ours] in families {
        for mut network in Network::both(|_| 0) {
            (0..3).for_each(|_| network.add(theirs, &[theirs(0)], Config::default()));
            network.pass(secs(10));
            network.add(ours, &[ours(0), ours(1)], Config::default());
            network.pass(secs(4));
            network.assert_whole();
        }
    }
}

#[test]
fn a_node_without_the_family_of_the_members_stays_out_and_names_the_cause() {
    for mut network in Network::both(|_| 0) {
        network.without_ipv4 = Some(2);
        (0..2).for_each(|_| network.add(ipv4, &[ipv4(0)], Config::default()));
        network.add(ipv6, &[ipv6(0)], Config::default());
        network.pass(secs(30));
        network.assert_refused(2, NotReady::SeedElsewhere(ipv4(0)));
        network.nodes.pop();
        network.assert_whole();
    }
}

#[test]
fn a_balancer_among_complete_seeds_is_not_counted_as_a_process() {
    for mut network in Network::both(|from| (from + 1) % 2) {
        for _ in 0..4 {
            let config = config(|it| it.scheduler = Some(Scheduler::CompleteSeeds));
            network.add(ipv4, &[BALANCER, ipv4(0)], config);
        }
        network.pass(secs(30));
        network.nodes.truncate(2);
        // The two survivors are no majority, so they must be the whole list.
        let listed = [BALANCER, ipv4(0), ipv4(1)];
        for _ in 0..60 {
            network.pass(secs(1));
            for node in &mut network.nodes {
                if iter::from_fn(|| node.poll_event()).any(|it| it == Event::SeedsWanted) {
                    node.report_seeds(network.now, &listed, network.now);
                }
            }
        }
        for node in &network.nodes {
            let states = node.members().into_iter().map(|it| it.state());
            assert_eq!(states.filter(|it| *it == MemberState::Left).count(), 2);
        }
    }
}
