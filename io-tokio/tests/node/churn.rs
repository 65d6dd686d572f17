//! No confirmation is false while datagrams are lost, and nodes are killed and restarted.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::rumor::Id;
use rumormill_contract::{Bias, SocketPeer};
use rumormill_tokio::cluster::{Cluster, Event, Events, Member, Outcome, Preset, Recipients};
use tokio::task::{JoinHandle, JoinSet};

use crate::support::{LOOPBACK, soon};

type MessageId = Id<SocketPeer>;

/// The messages that each incarnation has delivered.
type Deliveries = HashMap<SocketPeer, HashSet<MessageId>>;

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
    node: Cluster,
    delivered: JoinHandle<HashSet<MessageId>>,
}

/// What the sender has reported about a message.
struct Claim {
    id: MessageId,
    /// The recipients. Unknown if the sender's member list changed while it took the message.
    recipients: Option<BTreeSet<SocketPeer>>,
    outcome: Outcome<SocketPeer>,
}

impl Incarnation {
    /// Starts a node at this address, and waits until it has joined the `others`.
    async fn begin(name: &str, address: SocketAddr, others: &[Self]) -> Self {
        let builder = Cluster::builder().config(Preset::OneHost).name(name).bind(address);
        let builder = builder.inject_loss(Bias::new(5, 100).expect("a probability"));
        let seeds = others.iter().map(|other| other.node.address());
        let node = builder.seeds(seeds).join().await.expect("it joins");
        let delivered = tokio::spawn(listen(node.events()));
        Self { node, delivered }
    }

    /// Stops the node without announcing it, and records all messages that it has delivered.
    async fn kill(self, deliveries: &mut Deliveries) {
        self.node.abort().await;
        deliveries.insert(self.node.id(), self.delivered.await.expect("it listens to the end"));
    }
}

async fn listen(mut events: Events) -> HashSet<MessageId> {
    let mut delivered = HashSet::new();
    while let Some(event) = events.next().await {
        if let Event::Message { from, sequence, .. } = event {
            delivered.insert(Id { origin: from.id(), sequence });
        }
    }
    delivered
}

impl Storm {
    async fn run(&self) {
        let begun = Instant::now();
        let (claims, deliveries) = self.send_all().await;
        let mut outcomes = BTreeMap::new();
        for claim in &claims {
            claim.check(&deliveries);
            let kind = match &claim.outcome {
                Outcome::Met(_) => "met",
                Outcome::Missed(_) => "missed",
                Outcome::Open(_) => "open",
            };
            *outcomes.entry(kind).or_insert(0) += 1;
        }
        let named = claims.iter().filter(|claim| claim.recipients.is_some()).count();
        println!(
            "{} messages, {named} of them to known recipients, {} incarnations of {} nodes, {:.0?}",
            claims.len(),
            deliveries.len(),
            self.nodes,
            begun.elapsed(),
        );
        println!("{outcomes:?}, and none of them claims too much");
        assert!(outcomes.contains_key("met"), "{outcomes:?}");
        assert!(named > self.messages / 4, "only {named} messages had known recipients");
    }

    /// Sends the messages from random nodes, and restarts random nodes meanwhile.
    async fn send_all(&self) -> (Vec<Claim>, Deliveries) {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(1);
        let mut running = Vec::new();
        for number in 0..self.nodes {
            running.push(Incarnation::begin(&format!("n{number}"), LOOPBACK, &running).await);
        }
        let mut deliveries = Deliveries::new();
        let mut claims = Vec::new();
        let mut following = JoinSet::new();
        for number in 0..self.messages {
            if number % self.restart_after == self.restart_after - 1 {
                let victim = running.swap_remove(random.random_range(0..running.len()));
                let name = victim.node.config().name;
                let address = victim.node.address();
                victim.kill(&mut deliveries).await;
                running.push(Incarnation::begin(&name, address, &running).await);
            }
            let node = running[random.random_range(0..running.len())].node.clone();
            let share = if number.is_multiple_of(2) { 1.0 } else { 0.8 };
            following.spawn(send(node, share, self.within));
            if following.len() >= CONCURRENT {
                claims.extend(following.join_next().await.expect("there is one").expect("it ends"));
            }
        }
        claims.extend(soon(following.join_all()).await.into_iter().flatten());
        for incarnation in running {
            incarnation.kill(&mut deliveries).await;
        }
        (claims, deliveries)
    }
}

/// Sends to the live members. Returns `None` if the sender refuses the message, or is killed first.
async fn send(node: Cluster, share: f64, within: Duration) -> Option<Claim> {
    let before = live_members(&node);
    let message = node.send("message").confirmed_by(Recipients::live());
    let sent = message.share(share).timeout(within).start().await.ok()?;
    let recipients = (live_members(&node) == before).then_some(before);
    let id = Id { origin: node.id(), sequence: sent.number() };
    Some(Claim { id, recipients, outcome: sent.outcome().await })
}

fn live_members(node: &Cluster) -> BTreeSet<SocketPeer> {
    node.members().iter().filter(|member| member.is_live()).map(Member::id).collect()
}

impl Claim {
    /// Asserts that each counted member has delivered the message, or is its sender.
    fn check(&self, deliveries: &Deliveries) {
        let Self { id, recipients, outcome } = self;
        let reach = outcome.reach();
        let has = |peer: &SocketPeer| *peer == id.origin || deliveries[peer].contains(id);
        let have = deliveries.keys().filter(|peer| has(peer)).count();
        assert!(reach.have as usize <= have, "{id:?}: {have} nodes have it, not {reach:?}");
        for peer in recipients.iter().flatten().filter(|peer| !reach.silent.contains(peer)) {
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
