//! No confirmation is false while datagrams are lost, and nodes are killed and restarted.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::{Duration, Instant};

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_core::protocols::membership::{self, Membership, Profile};
use rumormill_core::protocols::reach::RecipientSet;
use rumormill_core::protocols::search::{self, Search};
use rumormill_core::protocols::{reach, streams};
use rumormill_core::reach::{Outcome, Wanted};
use rumormill_core::rumor::Id;
use rumormill_core::stacks::delivery::{self, Delivery};
use rumormill_core::stacks::provider::Provider;
use rumormill_core::stacks::standard::{Notice, Standard};
use rumormill_core::{Bias, Epoch, Neighborhood, Node, SocketPeer, Ticks};
use rumormill_tokio::{Config, Handle, Loss, Notices, spawn};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::sleep;

use crate::support::{LOOPBACK, label, soon};

pub(crate) type Machine = Standard<SocketPeer>;
type MessageId = Id<SocketPeer>;

const PERIOD: Ticks = Ticks(200);

/// How many confirmations are in progress at a time.
const CONCURRENT: usize = 256;

/// The workload and the faults of a run.
struct Storm {
    nodes: usize,
    messages: usize,
    /// After how many messages a node is killed, and started again at its address.
    restart_after: usize,
    within: Duration,
}

/// One incarnation of a node, and the messages that it delivers.
struct Incarnation {
    node: Handle<Machine>,
    delivered: JoinHandle<HashSet<MessageId>>,
}

/// What the sender has reported about a message.
struct Claim {
    id: MessageId,
    /// The recipients, if the sender named them.
    audience: Option<Vec<SocketPeer>>,
    outcome: Outcome<SocketPeer>,
}

pub(crate) fn machine(seed: Option<SocketPeer>) -> Machine {
    let list = membership::Settings { max_message: 1000, ..membership::Settings::one_host() };
    let streams = streams::Settings {
        margin: 128,
        tick: Ticks(5),
        period: PERIOD,
        patience: 10,
        max_message: 1000,
        max_payload: 1000,
        store: 4000,
        credit: 256,
        subscribers: 32,
        streams: 1000,
        for_neighbors: 0,
        forget_after: None,
        young: 0,
    };
    Standard::new(
        Provider::List(Membership::new(list, Profile::default(), seed)),
        Delivery::new(streams, reach::Settings::asking_every(PERIOD)),
        Search::new(search::Settings::over(20, PERIOD)),
    )
}

impl Incarnation {
    /// Starts a node at this address that joins through `seed`. Each incarnation needs a new epoch.
    async fn begin(at: std::net::SocketAddr, epoch: u64, seed: Option<SocketPeer>) -> Self {
        let loss = Loss { probability: Bias::new(5, 100).expect("a probability"), seed: epoch };
        let (epoch, rng_seed, notices) = (Epoch(epoch), epoch, 1 << 20);
        let config =
            Config { label: label(), epoch, seed: rng_seed, loss, notices, ..Config::new(at) };
        let seed = seed.map(|peer| SocketPeer::contact(peer.address()));
        let machine = |me| Node::new(Neighborhood::new(me, 1000), machine(seed));
        let mut node = spawn(config, machine).await.expect("the address is free");
        let notices = node.notices().expect("the first call returns them");
        Self { node, delivered: tokio::spawn(listen(notices)) }
    }

    /// Stops the node without announcing it. Returns all messages that it has delivered.
    async fn kill(self) -> (SocketPeer, HashSet<MessageId>) {
        let me = self.node.peer();
        self.node.shutdown().await.expect("it ends");
        (me, self.delivered.await.expect("it listens to the end"))
    }
}

async fn listen(mut notices: Notices<Machine>) -> HashSet<MessageId> {
    let mut delivered = HashSet::new();
    while let Some(notice) = notices.next().await {
        if let Notice::Delivery(delivery::Notice::Broadcast(notice)) = notice
            && let streams::Notice::Delivered(rumor) = notice
        {
            delivered.insert(rumor.id);
        }
    }
    assert_eq!(notices.missed(), 0);
    delivered
}

impl Storm {
    async fn run(&self) {
        let begun = Instant::now();
        let mut random = Xoshiro256PlusPlus::seed_from_u64(1);
        let mut epoch = 1;
        let mut incarnations = vec![Incarnation::begin(LOOPBACK, epoch, None).await];
        while incarnations.len() < self.nodes {
            epoch += 1;
            incarnations
                .push(Incarnation::begin(LOOPBACK, epoch, Some(incarnations[0].node.peer())).await);
        }
        for incarnation in &incarnations {
            soon(is_on_the_list_of(&incarnation.node, self.nodes - 1)).await;
        }
        let mut delivered = HashMap::new();
        let (mut claims, mut following) = (Vec::new(), JoinSet::new());
        for number in 0..self.messages {
            if number % self.restart_after == self.restart_after - 1 {
                let index = random.random_range(0..incarnations.len());
                let (peer, all) = incarnations.swap_remove(index).kill().await;
                delivered.insert(peer, all);
                epoch += 1;
                let seed = incarnations[random.random_range(0..incarnations.len())].node.peer();
                incarnations.push(Incarnation::begin(peer.address(), epoch, Some(seed)).await);
            }
            let node = &incarnations[random.random_range(0..incarnations.len())].node;
            following.spawn(self.send(node, number).await);
            if following.len() >= CONCURRENT {
                claims.extend(following.join_next().await.expect("there is one").expect("it ends"));
            }
        }
        while let Some(claim) = following.join_next().await {
            claims.extend(claim.expect("it ends"));
        }
        for incarnation in incarnations {
            delivered.extend([incarnation.kill().await]);
        }
        let mut outcomes = BTreeMap::new();
        for claim in &claims {
            claim.check(&delivered);
            let kind = match &claim.outcome {
                Outcome::Met(_) => "met",
                Outcome::Missed(_) => "missed",
                Outcome::Open(_) => "open",
            };
            *outcomes.entry(kind).or_insert(0) += 1;
        }
        let (incarnations, time) = (delivered.len(), begun.elapsed());
        println!(
            "{} messages, {incarnations} incarnations of {} nodes, {time:.0?}",
            claims.len(),
            self.nodes
        );
        println!("{outcomes:?}, and none of them claims too much");
        assert!(outcomes.contains_key("met"), "{outcomes:?}");
    }

    /// Sends to all members, or to those that the node has on its list.
    async fn send(
        &self,
        node: &Handle<Machine>,
        number: usize,
    ) -> impl Future<Output = Option<Claim>> + Send + use<> {
        let origin = node.peer();
        let audience = if number.is_multiple_of(2) {
            let view = node.look(|node| node.neighborhood.peers().to_vec()).await;
            Some(view.expect("it runs"))
        } else {
            None
        };
        let among = audience.clone().map_or(RecipientSet::Members, RecipientSet::These);
        let share = if number % 4 < 2 { 1.0 } else { 0.8 };
        let requirement = Wanted { share, doubt: 0.0, within: self.within };
        let sent = node.send(format!("message {number}").into(), among, requirement);
        async move {
            // The sender may be killed before it has taken the message.
            let sent = sent.await.ok()?;
            let id = Id { origin, sequence: sent.number() };
            Some(Claim { id, audience, outcome: sent.outcome().await })
        }
    }
}

async fn is_on_the_list_of(node: &Handle<Machine>, others: usize) {
    while node.look(|node| node.neighborhood.peers().len()).await.expect("it runs") < others {
        sleep(Duration::from_millis(10)).await;
    }
}

impl Claim {
    /// Asserts that each counted member has delivered the message, or is its sender.
    fn check(&self, delivered: &HashMap<SocketPeer, HashSet<MessageId>>) {
        let Self { id, audience, outcome } = self;
        let reach = outcome.reach();
        let has = |peer: &SocketPeer| {
            *peer == id.origin || delivered.get(peer).is_some_and(|all| all.contains(id))
        };
        let have = delivered.keys().filter(|peer| has(peer)).count();
        assert!(reach.have as usize <= have, "{id:?}: {have} nodes have it, not {reach:?}");
        let counted = audience.iter().flatten().filter(|peer| !reach.silent.contains(peer));
        for peer in counted.filter(|peer| peer.epoch() != Epoch::UNKNOWN) {
            assert!(has(peer), "{id:?}: {peer} was counted, and does not have it");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_confirmation_is_false_while_nodes_are_killed_and_restarted() {
    let within = Duration::from_secs(1);
    Storm { nodes: 8, messages: 400, restart_after: 50, within }.run().await;
}

/// `cargo test --release -p rumormill-tokio --test node ten_thousand -- --ignored --nocapture`
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it takes some minutes; cargo test --release -p rumormill-tokio --test node ten_thousand -- --ignored"]
async fn none_of_ten_thousand_confirmations_is_false() {
    let within = Duration::from_secs(2);
    Storm { nodes: 30, messages: 10_000, restart_after: 100, within }.run().await;
}
