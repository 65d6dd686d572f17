//! Seeds at which a node with another address answers: load balancers, and the second address or
//! address family of a host.

use std::collections::BTreeMap;
use std::iter;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::network::{Datagram, Network};
use rumormill_core::cluster::{Config, Endpoint, Event, MemberState, NotReady, Scheduler, Warning};
use rumormill_protocols::keys::{Key, KeyRing};

use super::{Nodes, config, secs};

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

/// Hosts with both address families, and a balancer that tracks connections as Linux does.
struct Routes {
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

impl Routes {
    /// The receiver of a datagram among `size` nodes, and the source that it sees.
    fn route(&mut self, size: usize, datagram: &Datagram) -> Option<(usize, SocketAddr)> {
        let Datagram { sender: from, destination: to, prefers_new_port: has_new_port, .. } =
            *datagram;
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
        let receiver = (0..size).find(|it| [ipv4(*it).ip(), ipv6(*it).ip()].contains(&to.ip()))?;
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
}

struct Site {
    network: Network,
    keys: Option<KeyRing>,
    routes: Routes,
}

impl Site {
    /// A site without encryption, and one with it.
    fn both(pick: fn(usize) -> usize) -> [Self; 2] {
        [None, Some(KeyRing::new(Key::from_bytes([7; 32])))].map(|keys| Self {
            network: Network::new(0),
            keys,
            routes: Routes {
                pick,
                flows: BTreeMap::new(),
                without_ipv4: None,
                beside_second: None,
            },
        })
    }

    fn add(&mut self, address: fn(usize) -> SocketAddr, seeds: &[SocketAddr], config: Config) {
        let node = self.network.endpoints.len();
        let builder = Endpoint::builder().config(config).seeds(seeds.iter().copied());
        let builder = self.keys.clone().into_iter().fold(builder, |it, keys| it.keys(keys));
        let id = SocketPeer::new(address(node), Epoch(node as u64 + 1));
        self.network
            .endpoints
            .push(builder.start(id, &[node as u8; 32], self.network.now).expect("it is valid"));
    }

    /// Starts nodes that have the balancer as their seed, and expect no further nodes.
    fn add_balanced(&mut self, count: u32) {
        for _ in 0..count {
            self.add(ipv4, &[BALANCER], config(|it| it.expected_size = Some(count)));
        }
    }

    fn pass(&mut self, time: Duration) {
        let until = self.network.now + time;
        while self.network.now < until {
            let size = self.network.endpoints.len();
            self.network.step_with(STEP, |datagram| {
                let Some((to, source)) = self.routes.route(size, datagram) else { return false };
                datagram.receiver = Some(to);
                datagram.source = source;
                true
            });
        }
    }

    #[track_caller]
    fn assert_refused(&mut self, node: usize, cause: NotReady) {
        assert_eq!(self.network.endpoints[node].readiness(), Err(cause));
        let warnings = self.network.warnings(node);
        assert!(
            matches!(warnings[..], [Warning::VirtualSeed { reason, .. }] if reason == cause),
            "{warnings:?}"
        );
    }

    /// For half a minute, each node is ready and lists all nodes. No node has warned.
    #[track_caller]
    fn assert_whole(&mut self) {
        for _ in 0..30 {
            for node in 0..self.network.endpoints.len() {
                assert_eq!(self.network.endpoints[node].readiness(), Ok(()), "node {node}");
                let states = Vec::from_iter(
                    self.network.endpoints[node].members().iter().map(|it| it.state()),
                );
                assert_eq!(
                    states,
                    vec![MemberState::Alive; self.network.endpoints.len()],
                    "node {node}"
                );
                assert_eq!(self.network.warnings(node), [], "node {node}");
            }
            self.pass(secs(1));
        }
    }
}

#[test]
fn new_nodes_found_a_cluster_through_a_balancer_after_their_startup_period() {
    let picks: [fn(usize) -> usize; 2] = [|from| (from + 1) % 3, |_| 0];
    for mut site in picks.into_iter().flat_map(Site::both) {
        site.add_balanced(3);
        site.pass(secs(5));
        assert!(site.network.endpoints.iter().all(|it| it.readiness() == Err(NotReady::Founding)));
        site.pass(secs(3));
        site.assert_whole();
    }
}

#[test]
fn a_lone_first_node_says_why_it_waits_for_a_second() {
    for mut site in Site::both(|_| 0) {
        site.add_balanced(1);
        site.pass(secs(60));
        site.assert_refused(0, NotReady::SeedLeadsBack(BALANCER));
        site.add_balanced(1);
        site.pass(secs(8));
        site.assert_whole();
    }
}

#[test]
fn two_misled_nodes_wait_and_find_the_running_cluster_despite_connection_tracking() {
    let picks: [fn(usize) -> usize; 3] = [|from| from, |from| from ^ 1, |_| 2];
    for mut site in picks.into_iter().flat_map(Site::both) {
        site.add(ipv4, &[], Config::default());
        site.add(ipv4, &[ipv4(0)], Config::default());
        site.pass(secs(10));
        site.add_balanced(2);
        site.pass(secs(4));
        assert!(site.network.endpoints[2..].iter().all(|it| it.readiness().is_err()));
        site.routes.pick = |_| 1;
        site.pass(secs(2));
        site.assert_whole();
    }
}

#[test]
fn a_flow_to_a_dead_backend_keeps_no_node_out() {
    for mut site in Site::both(|_| 9) {
        site.add(ipv4, &[], Config::default());
        site.add_balanced(1);
        site.pass(secs(10));
        assert_eq!(site.network.warnings(1), [Warning::SilentSeed(BALANCER)]);
        site.routes.pick = |_| 0;
        site.pass(secs(7));
        site.assert_whole();
    }
}

#[test]
fn two_clusters_behind_one_balancer_merge() {
    for mut site in Site::both(|from| from ^ 1) {
        site.add_balanced(4);
        site.pass(secs(30));
        assert!(site.network.endpoints.iter().all(|it| it.members().len() == 2));
        site.routes.pick = |_| 0;
        site.pass(secs(15));
        site.assert_whole();
    }
}

#[test]
fn a_backend_with_another_setting_is_reported() {
    for mut site in Site::both(|_| 0) {
        site.add_balanced(1);
        site.pass(secs(3));
        site.add(ipv4, &[], config(|it| it.max_datagram = 9000));
        site.routes.pick = |_| 1;
        site.pass(secs(3));
        assert!(matches!(
            site.network.endpoints[0].readiness(),
            Err(NotReady::Mismatch(BALANCER, _))
        ));
    }
}

#[test]
fn a_node_that_reaches_its_seed_only_at_a_second_address_joins_through_the_other_members() {
    for source in [SECOND, ipv4(0)] {
        for mut site in Site::both(|_| 0) {
            site.routes.beside_second = Some((3, source));
            (0..3).for_each(|_| site.add(ipv4, &[ipv4(0)], Config::default()));
            site.pass(secs(10));
            site.add(ipv4, &[SECOND], Config::default());
            site.pass(secs(8));
            for _ in 0..30 {
                for node in &site.network.endpoints {
                    assert_eq!(
                        node.readiness(),
                        Ok(()),
                        "{} with replies from {source}",
                        node.id()
                    );
                    assert_eq!(node.members().iter().filter(|it| it.is_live()).count(), 4);
                }
                site.pass(secs(1));
            }
        }
    }
}

#[test]
fn a_backend_that_is_silent_at_its_own_address_does_not_end_the_search_for_others() {
    for mut site in Site::both(|_| 0) {
        site.routes.beside_second = Some((2, ipv4(0)));
        site.add(ipv4, &[ipv4(9)], Config::default());
        site.add(ipv4, &[], Config::default());
        site.add_balanced(1);
        site.pass(secs(5));
        assert!(site.network.endpoints[2].readiness().is_err());
        site.routes.pick = |_| 1;
        site.pass(secs(3));
        assert!(site.network.endpoints[1].members().iter().any(|it| it.address() == ipv4(2)));
    }
}

#[test]
fn a_node_joins_members_of_the_other_address_family() {
    type Family = fn(usize) -> SocketAddr;
    let families: [[Family; 2]; 2] = [[ipv4, ipv6], [ipv6, ipv4]];
    for [theirs, ours] in families {
        for mut site in Site::both(|_| 0) {
            (0..3).for_each(|_| site.add(theirs, &[theirs(0)], Config::default()));
            site.pass(secs(10));
            site.add(ours, &[ours(0), ours(1)], Config::default());
            site.pass(secs(4));
            site.assert_whole();
        }
    }
}

#[test]
fn a_node_without_the_family_of_the_members_stays_out_and_names_the_cause() {
    for mut site in Site::both(|_| 0) {
        site.routes.without_ipv4 = Some(2);
        (0..2).for_each(|_| site.add(ipv4, &[ipv4(0)], Config::default()));
        site.add(ipv6, &[ipv6(0)], Config::default());
        site.pass(secs(30));
        site.assert_refused(2, NotReady::SeedElsewhere(ipv4(0)));
        site.network.endpoints.pop();
        site.assert_whole();
    }
}

#[test]
fn a_balancer_among_complete_seeds_is_not_counted_as_a_process() {
    for mut site in Site::both(|from| (from + 1) % 2) {
        for _ in 0..4 {
            let config = config(|it| it.scheduler = Some(Scheduler::CompleteSeeds));
            site.add(ipv4, &[BALANCER, ipv4(0)], config);
        }
        site.pass(secs(30));
        site.network.endpoints.truncate(2);
        // The two survivors are no majority, so they must be the whole list.
        let listed = [BALANCER, ipv4(0), ipv4(1)];
        for _ in 0..60 {
            site.pass(secs(1));
            for node in &mut site.network.endpoints {
                if iter::from_fn(|| node.poll_event()).any(|it| it == Event::SeedsWanted) {
                    node.report_seeds(site.network.now, &listed, site.network.now);
                }
            }
        }
        for node in &site.network.endpoints {
            let states = node.members().into_iter().map(|it| it.state());
            assert_eq!(states.filter(|it| *it == MemberState::Left).count(), 2);
        }
    }
}
