//! Nodes whose datagrams do not come from the addresses that they advertise.

use std::collections::BTreeMap;
use std::iter;
use std::net::SocketAddr;
use std::time::Duration;

use rumormill_contract::{Bias, Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::network::{Datagram, Network};
use rumormill_core::cluster::{
    Config, Endpoint, Event, MemberState, NotReady, Outcome, Recipients, Requirement, ServiceError,
    Warning,
};
use rumormill_protocols::keys::{Key, KeyRing};

use super::{config, secs};

const STEP: Duration = Duration::from_millis(10);

fn address(node: usize) -> SocketAddr {
    ([192, 0, 2, node as u8 + 1], 7101).into()
}

/// How a NAT router in front of a node translates its datagrams.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Router {
    /// Gives each outgoing flow another source port, and passes replies back.
    Masquerade,
    /// Gives outgoing datagrams a source address at which no reply arrives.
    OneWay,
    /// Translates the source of incoming flows, too, as Docker's proxy does.
    Proxy,
    /// Masquerades, and does not forward the advertised port.
    Closed,
}

/// For each translated source address: the node that began the flow, and its peer.
type Flows = BTreeMap<SocketAddr, (usize, usize)>;

/// The receiver of a datagram among `size` nodes, and the source that it sees.
fn route(
    routers: &BTreeMap<usize, Router>,
    flows: &mut Flows,
    size: usize,
    datagram: &Datagram,
) -> Option<(usize, SocketAddr)> {
    let from = datagram.sender;
    if let Some(&(initiator, peer)) = flows.get(&datagram.destination) {
        return (peer == from).then(|| (initiator, address(from)));
    }
    let to = (0..size).find(|node| address(*node) == datagram.destination)?;
    let translated = SocketAddr::from(([198, 51, 100, from as u8], 40_000 + to as u16));
    match (routers.get(&from), routers.get(&to)) {
        (_, Some(Router::Closed)) => None,
        (Some(Router::OneWay), _) => Some((to, translated)),
        (Some(_), _) | (_, Some(Router::Proxy)) => {
            flows.insert(translated, (from, to));
            Some((to, translated))
        }
        (None, _) => Some((to, address(from))),
    }
}

/// Endpoints, some of them behind routers. Node 0 is the seed of the others.
struct Site {
    network: Network,
    routers: BTreeMap<usize, Router>,
    keys: Option<KeyRing>,
    loss: Bias,
    starts: u64,
    flows: Flows,
    enveloped: usize,
}

impl Site {
    fn new(routers: &[(usize, Router)], is_encrypted: bool) -> Self {
        Self {
            network: Network::new(0),
            routers: routers.iter().copied().collect(),
            keys: is_encrypted.then(|| KeyRing::new(Key::from_bytes([7; 32]))),
            loss: Bias::NEVER,
            starts: 0,
            flows: BTreeMap::new(),
            enveloped: 0,
        }
    }

    fn with_members(mut self, count: usize) -> Self {
        (0..count).for_each(|node| self.start(node, Config::default()));
        self
    }

    fn start(&mut self, node: usize, config: Config) {
        self.start_as(node, address(node), config);
    }

    fn start_as(&mut self, node: usize, advertised: SocketAddr, config: Config) {
        self.starts += 1;
        let builder = Endpoint::builder().config(config).inject_loss(self.loss);
        let builder = builder.seeds((node > 0).then(|| address(0)));
        let builder = self.keys.clone().into_iter().fold(builder, |it, keys| it.keys(keys));
        let id = SocketPeer::new(advertised, Epoch(self.starts));
        let started =
            builder.start(id, &[self.starts as u8; 32], self.network.now).expect("it is valid");
        drop(
            self.network
                .endpoints
                .splice(node..self.network.endpoints.len().min(node + 1), [started]),
        );
    }

    fn pass(&mut self, time: Duration) {
        let until = self.network.now + time;
        while self.network.now < until {
            let size = self.network.endpoints.len();
            self.network.step_with(STEP, |datagram| {
                self.enveloped += usize::from(datagram.contents.starts_with(b"rv"));
                let Some((to, source)) = route(&self.routers, &mut self.flows, size, datagram)
                else {
                    return false;
                };
                datagram.receiver = Some(to);
                datagram.source = source;
                true
            });
        }
    }

    fn events(&mut self, node: usize) -> Vec<Event> {
        iter::from_fn(|| self.network.endpoints[node].poll_event()).collect()
    }

    /// Each node lists exactly the running ones, and has a long message confirmed by all.
    #[track_caller]
    fn assert_whole(&mut self) {
        let ids = Vec::from_iter(self.network.endpoints.iter().map(Endpoint::id));
        for node in 0..self.network.endpoints.len() {
            let members = self.network.endpoints[node].members();
            let listed = Vec::from_iter(members.iter().map(|it| (it.id(), it.state())));
            let expected = Vec::from_iter(ids.iter().map(|id| (*id, MemberState::Alive)));
            assert_eq!(listed, expected, "node {node} with {:?}", self.routers);
            self.assert_confirmed(node, ids.len());
        }
    }

    #[track_caller]
    fn assert_confirmed(&mut self, node: usize, members: usize) {
        let requirement = Requirement::default();
        self.network.endpoints[node]
            .send(self.network.now, vec![1; 5000], &requirement)
            .expect("it has joined");
        self.pass(secs(2));
        let is_met = |event: &Event| match event {
            Event::Outcome { outcome: Outcome::Met(reach), .. } => reach.have as usize == members,
            _ => false,
        };
        assert!(self.events(node).iter().any(is_met), "node {node} with {:?}", self.routers);
    }
}

fn cases() -> impl Iterator<Item = (Router, bool)> {
    let routers = [Router::Masquerade, Router::OneWay, Router::Proxy];
    routers.into_iter().flat_map(|router| [(router, false), (router, true)])
}

#[test]
fn a_node_that_is_reached_at_its_advertised_address_is_a_member_whatever_its_source_is() {
    for (router, is_encrypted) in cases() {
        for behind in [&[0][..], &[2], &[0, 1, 2, 3]] {
            let routers = Vec::from_iter(behind.iter().map(|node| (*node, router)));
            let mut site = Site::new(&routers, is_encrypted).with_members(4);
            site.pass(secs(3));
            assert!(
                site.network.endpoints.iter().all(|node| node.readiness().is_ok()),
                "{routers:?}"
            );
            site.pass(secs(30));
            for node in 0..4 {
                let mut events = site.events(node);
                events.retain(|it| matches!(it, Event::Warning(_) | Event::Suspected(_)));
                assert_eq!(events, [], "node {node} with {routers:?}");
            }
            site.assert_whole();
            assert!(site.enveloped > 0);
        }
    }
}

#[test]
fn such_nodes_find_each_other_after_a_restart() {
    for (router, is_encrypted) in cases() {
        for behind in [0, 1] {
            let mut site = Site::new(&[(behind, router)], is_encrypted).with_members(2);
            for restarted in [0, 1] {
                site.pass(secs(10));
                site.start(restarted, Config::default());
                site.pass(secs(60));
                site.assert_whole();
            }
        }
    }
}

#[test]
fn a_translation_may_begin_while_the_node_runs() {
    for is_encrypted in [false, true] {
        let mut site = Site::new(&[], is_encrypted).with_members(3);
        site.pass(secs(10));
        site.routers.insert(1, Router::Masquerade);
        site.pass(secs(20));
        assert!(!site.events(0).iter().any(|it| matches!(it, Event::Failed(_))));
        site.assert_whole();
    }
}

/// The restarted seed has forgotten the members, and they do not know its new source address.
#[test]
fn a_translation_may_begin_with_the_restart_of_the_seed() {
    for (router, is_encrypted) in cases() {
        let mut site = Site::new(&[], is_encrypted).with_members(2);
        site.pass(secs(10));
        site.routers.insert(0, router);
        site.start(0, Config::default());
        site.pass(secs(60));
        site.assert_whole();
    }
}

#[test]
fn a_client_sends_through_such_members() {
    for (router, is_encrypted) in cases() {
        let mut site = Site::new(&[(0, router), (1, router)], is_encrypted).with_members(2);
        site.pass(secs(10));
        site.start(2, config(|it| it.client = true));
        site.pass(secs(3));
        site.assert_confirmed(2, 2);
    }
}

#[test]
fn a_node_that_is_not_reached_there_says_so_can_still_send_and_joins_once_it_is() {
    for is_encrypted in [false, true] {
        let mut site = Site::new(&[(2, Router::Closed)], is_encrypted).with_members(3);
        site.pass(secs(20));
        assert_eq!(site.network.endpoints[2].readiness(), Err(NotReady::Unlisted));
        let mut events = site.events(2);
        events.retain(|it| matches!(it, Event::Warning(_)));
        let source = ([198, 51, 100, 2], 40_000).into();
        assert_eq!(events, [Event::Warning(Warning::SeenAt(source))]);
        let (node, now, all) =
            (&mut site.network.endpoints[2], site.network.now, Recipients::all());
        assert_eq!(node.publish(now, "a", ""), Err(ServiceError::Unlisted));
        assert_eq!(node.query(now, "a", "", &all, secs(1)), Err(ServiceError::Unlisted));
        assert_eq!(node.collect_stats(now, "a", &all, None, secs(1)), Err(ServiceError::Unlisted));
        node.broadcast(now, "one way").expect("it has capacity");
        site.pass(secs(10));
        assert_eq!(
            (
                site.network.endpoints[0].members().len(),
                site.network.endpoints[0].metrics().delivered
            ),
            (2, 1)
        );

        site.routers.insert(2, Router::Masquerade);
        site.pass(secs(20));
        assert_eq!(site.network.endpoints[2].readiness(), Ok(()));
        site.assert_whole();
    }
}

/// The members still reach the node at its former address, and its datagrams still come from there.
#[test]
fn a_node_that_restarts_with_a_wrong_address_is_not_listed_under_either() {
    for (is_encrypted, has_left) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut site = Site::new(&[], is_encrypted).with_members(3);
        site.pass(secs(10));
        if has_left {
            site.network.endpoints[2].leave_within(site.network.now, secs(1));
            site.pass(secs(2));
        }
        site.start_as(2, ([172, 17, 0, 2], 7101).into(), Config::default());
        let epoch = site.network.endpoints[2].id().epoch();
        for _ in 0..60 {
            site.pass(secs(1));
            let _may_not_have_joined =
                site.network.endpoints[2].broadcast(site.network.now, "one way");
            let listed = site.network.endpoints[..2].iter().flat_map(Endpoint::members);
            assert_eq!(Vec::from_iter(listed.filter(|it| it.id().epoch() == epoch)), []);
        }
        assert_eq!(site.network.endpoints[2].readiness(), Err(NotReady::Unlisted));
        assert!(site.network.endpoints[0].metrics().delivered > 0);
        let is_counted =
            site.network.endpoints[0].metrics().refused.keys().any(|it| it.contains("restarted"));
        assert_eq!(is_counted, !has_left);

        site.start(2, Config::default());
        site.pass(secs(20));
        site.assert_whole();
    }
}

/// The members dial the node's former address, so it gets sessions although nobody has validated
/// its new address.
#[test]
fn a_node_that_restarts_with_the_address_of_another_does_not_displace_it() {
    for (router, is_encrypted) in cases() {
        for restarted in [0, 2] {
            let mut site = Site::new(&[(restarted, router)], is_encrypted).with_members(3);
            site.pass(secs(10));
            let (owner, witness) = (site.network.endpoints[1].id(), 2 - restarted);
            site.start_as(restarted, owner.address(), Config::default());
            for _ in 0..600 {
                site.pass(10 * STEP);
                let listed = site.network.endpoints[witness].members();
                let is_listed = listed.iter().any(|it| it.id() == owner);
                assert!(is_listed, "node {restarted} with {router:?}: {listed:?}");
            }
            site.start(restarted, Config::default());
            site.pass(secs(60));
            site.assert_whole();
        }
    }
}

/// The node ignores the seed as its own address, and so has no seed.
#[test]
fn a_node_that_advertises_the_address_of_its_only_seed_is_no_cluster_of_one() {
    for is_encrypted in [false, true] {
        let mut site = Site::new(&[(1, Router::Masquerade)], is_encrypted).with_members(1);
        site.start_as(1, address(0), Config::default());
        site.network.endpoints.iter_mut().for_each(|node| node.check_address(site.network.now));
        // A lone founder confirms nothing for a minute.
        site.pass(secs(70));
        let [owner, other] = &site.network.endpoints[..] else { unreachable!() };
        assert_eq!((owner.readiness(), other.readiness()), (Ok(()), Err(NotReady::Unlisted)));
        assert_eq!(owner.check_members(&Requirement::default()), Ok(()));
        assert!(other.check_members(&Requirement::default()).is_err());
    }
}

#[test]
fn a_hello_that_returns_from_the_advertised_address_ends_the_check() {
    for routers in [&[(0, Router::Masquerade)][..], &[]] {
        let mut site = Site::new(routers, true).with_members(1);
        site.network.endpoints[0].check_address(site.network.now);
        site.pass(secs(7));
        assert_eq!(site.flows.len(), routers.len(), "the Hello was sent");
        assert_eq!(site.network.endpoints[0].metrics().refused.values().sum::<u64>(), 0);
        assert_eq!(site.network.endpoints[0].readiness(), Ok(()));
    }
}

#[test]
fn without_translation_no_frame_has_an_envelope_even_after_lost_handshakes() {
    let mut site = Site::new(&[], true);
    site.loss = Bias::new(1, 5).expect("it is a probability");
    let mut site = site.with_members(4);
    site.routers.insert(0, Router::Closed);
    site.pass(secs(5));
    site.routers.clear();
    site.pass(secs(20));
    assert!(site.network.endpoints.iter().all(|node| node.members().len() == 4));
    assert!(std::mem::take(&mut site.enveloped) > 0, "late Hellos have one");
    site.pass(secs(20));
    assert_eq!(site.enveloped, 0);
}

#[test]
fn an_envelope_directs_no_reply_to_a_third_host_and_gets_no_more_than_it_gave() {
    let (stranger, third) = (address(8), [4, 192, 0, 2, 99, 0, 53]);
    let sealed = [&b"rs\x03\x00"[..], &[0; 28]].concat();
    for (is_encrypted, frame) in [(false, &b"rm\x03\x00"[..]), (true, &sealed)] {
        for sender in [&third[..], &[0]] {
            let node = &mut Site::new(&[], is_encrypted).with_members(1).network.endpoints[0];
            let mut datagram = [b"rv\x01", sender, frame].concat();
            node.handle_datagram(STEP, stranger, &mut datagram);
            let reply = node.poll_transmit(1).expect("it does not know the session");
            assert_eq!(reply.destination, stranger);
            assert!(reply.contents.len() <= datagram.len());
        }
    }
}
