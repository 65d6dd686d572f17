//! Measures the cost of a confirmation on sockets, and compares it with the plan. The tables are in
//! `docs/evidence/experiments.md`.
//!
//! The nodes run only the `Delivery` stack, with the settings that the plan chooses. A `Cluster`
//! would choose its own settings, and add the traffic of its other protocols.

use std::time::{Duration, Instant};

use rumormill_contract::reach::{DeliveryRequirement, Outcome};
use rumormill_contract::{Bias, Neighborhood, Node, SocketPeer, Ticks};
use rumormill_protocols::analysis::delivery::{Group, Plan, plan};
use rumormill_protocols::protocols::reach::{self, RecipientSet};
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery::{Delivery, Notice, Request};
use rumormill_tokio::driver::{Bound, Config, Handle, Loss, Notices};
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::support::{LOOPBACK, label};

type Machine = Delivery<SocketPeer>;

/// The default tick of the driver.
const TICK: Duration = Duration::from_millis(1);

/// A cluster whose nodes know each other, and the delivery requirement of a message.
struct Setting {
    group: Group,
    requirement: DeliveryRequirement,
}

/// What was measured.
struct Measured {
    /// The time until the sender knows that the requirement is met.
    time: Duration,
    /// How much of `time` has passed after the requirement was really met.
    late: Duration,
    /// The datagrams of all nodes during `time`, including their periodic traffic.
    datagrams: u64,
}

impl Setting {
    fn machine(&self, plan: &Plan) -> Machine {
        let period = Ticks(self.group.period.as_millis() as u32);
        let streams = streams::Settings {
            margin: plan.margin(self.group.size),
            tick: Ticks(1),
            period,
            patience: 8,
            max_message: 1000,
            max_payload: 1000,
            store: 16,
            credit: 4,
            subscribers: 32,
            streams: 2,
            for_neighbors: 0,
            forget_after: None,
            young: 50,
        };
        // A busy host skips shorter ticks, and with them a part of the time.
        let (tick, silence) = (Ticks(10), plan.silence());
        let reach = reach::Settings { tick, silence, ..reach::Settings::asking_every(period) };
        Delivery::new(streams, reach::Settings { at_once: 256, ..reach })
    }

    /// Sends a message in a new cluster.
    async fn measure(&self, plan: &Plan, seed: u64) -> Measured {
        let Group { size, crashed, loss, .. } = self.group;
        let probability = Bias::new((loss * 1000.0) as u32, 1000).expect("a probability");
        let mut sockets = Vec::new();
        for number in 0..u64::from(size) {
            let seed = seed << 32 | number;
            let config = Config { seed, loss: Loss { probability, seed }, ..Config::new(LOOPBACK) };
            let bound = Bound::bind(Config { label: label(), ..config }).await;
            sockets.push(bound.expect("a free port"));
        }
        let peers: Vec<_> = sockets.iter().map(Bound::peer).collect();
        let alive = size - (f64::from(size) * crashed).round() as u32;
        sockets.truncate(alive as usize);
        let (deliver, mut delivered) = mpsc::unbounded_channel();
        let (end, mut ended) = mpsc::unbounded_channel();
        let mut nodes: Vec<Handle<Machine>> = Vec::new();
        for socket in sockets {
            let view = Neighborhood::of(socket.peer(), peers.iter().copied());
            let node = socket.spawn(Node::new(view, self.machine(plan)));
            let mut node = node.expect("it starts");
            let notices = node.notices().expect("the first call returns them");
            tokio::spawn(listen(notices, deliver.clone(), end.clone()));
            nodes.push(node);
        }
        let sent = || nodes.iter().map(|node| node.counters().outgoing.attempted()).sum::<u64>();
        let goal = self.requirement.in_ticks(TICK).expect("a valid requirement");
        let message = Request::send(0, "void".into(), RecipientSet::Members, goal);
        let (before, begun) = (sent(), Instant::now());
        nodes[0].request(message).await.expect("it runs");
        let outcome = timeout(2 * self.requirement.within, ended.recv()).await;
        let outcome = outcome.expect("the message is sent").expect("the sender runs");
        let (time, datagrams) = (begun.elapsed(), sent() - before);
        assert!(matches!(outcome, Outcome::Met(_)), "{outcome:?}");
        let needed = (f64::from(size) * self.requirement.share).ceil() as usize;
        let mut reached = begun;
        for _ in 0..needed {
            reached = delivered.recv().await.expect("they run");
        }
        for node in nodes {
            node.shutdown().await.expect("it ends");
        }
        Measured { time, late: time.saturating_sub(reached - begun), datagrams }
    }

    /// The means of so many runs, as a row of a table.
    async fn row(&self, runs: u64) {
        let Group { size, crashed, loss, period, .. } = self.group;
        let plan = plan(&self.requirement, &self.group).expect("a plan");
        let mut all = Vec::new();
        for seed in 0..runs {
            all.push(self.measure(&plan, seed).await);
        }
        let mean = |of: fn(&Measured) -> f64| all.iter().map(of).sum::<f64>() / runs as f64;
        let periods = |time: f64| time / period.as_secs_f64();
        let most = all.iter().map(|it| it.late).max().unwrap_or_default();
        println!(
            "| {size} | {loss} | {crashed} | {:.2}, {:.2} | {:.0}, {:.0} | {:.1} ms, at most {:.1} |",
            periods(plan.time.as_secs_f64()),
            periods(mean(|it| it.time.as_secs_f64())),
            plan.broadcast + plan.proof,
            mean(|it| it.datagrams as f64),
            1e3 * mean(|it| it.late.as_secs_f64()),
            1e3 * most.as_secs_f64(),
        );
    }
}

/// Reports when a node delivers the message, and the outcome if the node has sent it.
async fn listen(
    mut notices: Notices<Machine>,
    deliver: mpsc::UnboundedSender<Instant>,
    end: mpsc::UnboundedSender<Outcome<SocketPeer>>,
) {
    while let Some(notice) = notices.next().await {
        // Sending fails once the measurement is over.
        match notice {
            Notice::Broadcast(streams::Notice::Delivered(_)) => _ = deliver.send(Instant::now()),
            Notice::Reach(reach::Notice::Ended { outcome, .. }) => _ = end.send(outcome),
            _ => {}
        }
    }
}

/// `cargo test --release -p rumormill-tokio --test node measured -- --ignored --nocapture`
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it takes some minutes, and 1,000 sockets; cargo test --release -p rumormill-tokio --test node measured -- --ignored"]
async fn proofs_on_sockets_beside_their_plans() {
    println!("| nodes | loss | crashed | periods: plan, measured | messages | late |");
    let within = Duration::from_secs(120);
    let period = Duration::from_millis(200);
    let group = Group { size: 100, crashed: 0.0, loss: 0.0, latency: period / 100, period };
    Setting { group, requirement: DeliveryRequirement { share: 1.0, doubt: 0.0, within } }
        .row(20)
        .await;
    for (size, period, runs) in [(30, 200, 20), (1000, 2000, 3)] {
        for (crashed, loss) in
            [(0.0, 0.0), (0.0, 0.05), (0.0, 0.2), (0.2, 0.0), (0.2, 0.05), (0.2, 0.2)]
        {
            let period = Duration::from_millis(period);
            let group = Group { size, crashed, loss, latency: period / 100, period };
            let requirement = DeliveryRequirement { share: 0.75, doubt: 0.001, within };
            Setting { group, requirement }.row(runs).await;
        }
    }
}
