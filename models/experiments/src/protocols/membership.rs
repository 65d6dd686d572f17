//! SWIM-style membership: how long member lists take to converge after joins and crashes, and how
//! often probes fail.

use std::time::Duration;

use rumormill_contract::rand::Rng;
use rumormill_contract::wire::encode_message;
use rumormill_contract::{Bias, Neighborhood, Node, Randomness};
use rumormill_core::cluster::Config;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_engine::experiments::harness::views::shuffle;
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{
    Clock, Fate, Group, Loss, Moment, Network, Observer, PER_TICK, Setting, Simulation, part,
    seeded,
};
use rumormill_protocols::protocols::membership::{
    Cause, Kind, Membership as Machine, Message, Notice, Profile, Settings, State,
};

use crate::OVERLAY_PERIOD;

/// All nodes join through node 0. Once their member lists agree, many nodes crash at once.
#[derive(Clone, Copy, Debug)]
pub struct Membership {
    /// The number of nodes, at least 2.
    pub nodes: u32,
    /// The number of periods within which the nodes start.
    pub spread: u32,
    /// The latency and loss of the network. On its time scale, one protocol period lasts
    /// [`OVERLAY_PERIOD`](crate::OVERLAY_PERIOD).
    pub network: Network,
    /// The share of the nodes that crashes.
    pub crash: Bias,
    /// How many periods to wait for all member lists to become equal. The limit applies once after
    /// the joins, and again after the crash.
    pub limit: u32,
}

/// Members that probe each other by the rules of SWIM, without Lifeguard's extensions.
#[derive(Clone, Copy, Debug)]
pub struct Probes {
    /// The number of nodes, at least 2.
    pub nodes: u32,
    /// The number of members that probe indirectly.
    pub helpers: u8,
    /// The probability that a message is lost.
    pub loss: Bias,
    /// The number of periods in which false alarms are counted.
    pub periods: u32,
}

/// The number of periods, after all nodes have joined, over which idle traffic is measured.
const IDLE_PERIODS: u32 = 10;

/// The number of periods before false alarms are counted. The initial membership updates take ten
/// periods to spread.
const WARM_UP: u32 = 20;

/// The extra bytes that are counted for each member record in a message. A simulated record holds
/// only a node number, while a real one holds a longer network address.
const ADDRESS_OVERHEAD: u64 = 15;

/// The membership settings of a real node, with a probe interval of `OVERLAY_PERIOD`.
///
/// The message size limit is the protocol's default, which is slightly lower than a real node's.
/// Changing it would change the results, so stored sweeps could not be resumed.
fn settings() -> Settings {
    let mut config = Config::default();
    config.probe_interval = Some(Duration::from_millis(OVERLAY_PERIOD / PER_TICK));
    Settings { max_message: Settings::default().max_message, ..config.membership() }
}

impl Membership {
    fn node(&self, me: u32) -> Node<u32, Machine<u32>> {
        let profile = Profile::new(&format!("node-{me}"), [("role", "member")]);
        let profile = profile.expect("a short profile");
        let seed = (me > 0).then_some(0);
        Node::new(Neighborhood::new(me, self.nodes), Machine::new(settings(), profile, seed))
    }

    /// The number of periods until all lists are equal. `None` if they still differ at the limit.
    fn until_equal(
        &self,
        group: &mut Simulation<Machine<u32>>,
        observer: &mut Counters,
    ) -> Option<f64> {
        let begin = group.now();
        while !are_equal(group.group()) {
            if group.now() >= begin + u64::from(self.limit) * OVERLAY_PERIOD {
                return None;
            }
            group.run_until(group.now() + OVERLAY_PERIOD / 10, observer);
        }
        Some((group.now() - begin) as f64 / OVERLAY_PERIOD as f64)
    }
}

/// Whether the membership has converged. Each node must list exactly the live nodes, and have the
/// other live nodes as its neighbours. All lists must also agree on each member's incarnation and
/// profile version.
fn are_equal(group: &Group<Machine<u32>>) -> bool {
    let others = group.alive() as usize - 1;
    let has_size = |node: &Node<u32, Machine<u32>>| {
        node.neighborhood.peers().len() == others && node.protocol.size() == group.alive()
    };
    let list = |node: &Node<u32, Machine<u32>>| -> Vec<(u32, u32, u32)> {
        let members = node.protocol.members().iter().filter(|it| it.state == State::Alive);
        let mut list: Vec<_> = members.map(|it| (it.peer, it.incarnation, it.version)).collect();
        list.sort_unstable();
        list
    };
    group.nodes().all(has_size) && {
        let first = group.nodes().next().map(list).unwrap_or_default();
        first.iter().map(|(peer, ..)| *peer).eq(group.nodes().map(Node::me))
            && group.nodes().all(|node| list(node) == first)
    }
}

impl Experiment for Membership {
    fn measures(&self) -> Vec<Measure> {
        let joined = "from the last start until all lists are equal";
        vec![
            Measure::figure("joined", "periods", joined),
            Measure::figure("bytes", "bytes", "that a node sends until then"),
            Measure::figure("idle", "messages", "that a node then sends in a period"),
            Measure::figure("healed", "periods", "from the crash until all lists are equal"),
            Measure::figure("false", "notices", "of the failure of a live node"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let random = &mut seeded(seed);
        let mut observer = Counters::default();
        let founder = vec![self.node(0)];
        let mut setting = Setting::new(founder, Clock::Unsynchronised, OVERLAY_PERIOD, 0);
        setting.network = self.network;
        let group = Simulation::new(setting, random.0.next_u64(), &mut observer);
        let mut group = group.expect("nodes numbered from 0");
        let span = self.spread * OVERLAY_PERIOD as u32;
        let mut starts: Vec<u32> = (1..self.nodes).map(|_| random.below(span)).collect();
        starts.sort_unstable();
        for (me, time) in (1..).zip(starts) {
            group.run_until(time.into(), &mut observer);
            group.admit(self.node(me), &mut observer);
        }
        let joined = self.until_equal(&mut group, &mut observer);
        let bytes = observer.bytes as f64 / f64::from(self.nodes);
        let before = observer.messages;
        group.run_until(group.now() + u64::from(IDLE_PERIODS) * OVERLAY_PERIOD, &mut observer);
        let idle = (observer.messages - before) as f64 / f64::from(IDLE_PERIODS * self.nodes);
        let mut peers: Vec<u32> = (0..self.nodes).collect();
        shuffle(&mut peers, random);
        let crashed = part(self.crash, self.nodes).min(self.nodes - 1);
        for peer in peers.into_iter().take(crashed as usize) {
            group.stop(peer, &mut observer);
        }
        let healed = self.until_equal(&mut group, &mut observer);
        Outcome::default()
            .figure("joined", joined)
            .figure("bytes", joined.map(|_| bytes))
            .figure("idle", joined.map(|_| idle))
            .figure("healed", healed)
            .figure("false", observer.false_failures as f64)
    }
}

impl Experiment for Probes {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("alarms", "share", "of the probes that wrongly end with a suspicion"),
            Measure::figure("first", "periods", "until a failed member is probed"),
            Measure::figure(
                "copies",
                "messages",
                "in which a node sends the same membership update",
            ),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let settings = Settings { helpers: self.helpers, patience: 1, slowdown: 0, ..settings() };
        let copies = settings.copies(self.nodes);
        let machine = Machine::new(settings, Profile::default(), []);
        let views = Neighborhood::complete(0..self.nodes);
        let nodes = views.map(|view| Node::new(view, machine.clone())).collect();
        let mut setting = Setting::new(nodes, Clock::Unsynchronised, OVERLAY_PERIOD, 1);
        setting.network.loss = Loss::Independent(self.loss);
        let mut observer = Counters::default();
        let group = Simulation::new(setting, seed, &mut observer);
        let mut group = group.expect("nodes numbered from 0");
        group.run_until(u64::from(WARM_UP) * OVERLAY_PERIOD, &mut observer);
        let before = observer.suspicions;
        group.run_until(group.now() + u64::from(self.periods) * OVERLAY_PERIOD, &mut observer);
        let alarms = (observer.suspicions - before) as f64;
        let crash = group.now();
        group.stop(0, &mut observer);
        observer.first_probe = None;
        // Each node probes each member within two passes of its list.
        let end = crash + 2 * u64::from(self.nodes) * OVERLAY_PERIOD;
        while observer.first_probe.is_none() && group.now() < end {
            group.run_until(group.now() + OVERLAY_PERIOD, &mut observer);
        }
        let first = observer.first_probe.map(|time| (time - crash).div_ceil(OVERLAY_PERIOD) as f64);
        Outcome::default()
            .figure("alarms", alarms / f64::from(self.nodes * self.periods))
            .figure("first", first)
            .figure("copies", f64::from(copies))
    }
}

/// Observes a run, and counts its traffic, suspicions and false failures.
#[derive(Default)]
struct Counters {
    messages: u64,
    bytes: u64,
    suspicions: u64,
    false_failures: u64,
    /// The time of the first direct probe of node 0 since this field was last cleared.
    first_probe: Option<u64>,
    /// A reused buffer for measuring the size of messages.
    encoded: Vec<u8>,
}

impl Observer<Machine<u32>> for Counters {
    fn on_send(
        &mut self,
        at: &Moment<'_, Machine<u32>>,
        _: u32,
        to: u32,
        message: &Message<u32>,
        _: Fate,
    ) {
        self.encoded.clear();
        encode_message(message, &mut self.encoded);
        self.messages += 1;
        self.bytes += self.encoded.len() as u64 + ADDRESS_OVERHEAD * message.records.len() as u64;
        if to == 0 && matches!(message.kind, Kind::Ping { prober: None, .. }) {
            self.first_probe.get_or_insert(at.time);
        }
    }

    fn on_notice(&mut self, at: &Moment<'_, Machine<u32>>, _: u32, notice: &Notice<u32>) {
        match notice {
            Notice::Suspected { cause: Cause::Silence, .. } => self.suspicions += 1,
            Notice::Failed { peer, .. } if at.group.is_alive(*peer) => self.false_failures += 1,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_equal_after_starts_and_after_a_crash() {
        let crash = Bias::new(3, 10).expect("a probability");
        let network = Network::sound(OVERLAY_PERIOD / 10);
        let group = Membership { nodes: 30, spread: 5, network, crash, limit: 100 };
        let outcome = group.run(1);
        let figure = |name| outcome.get(name).expect("a figure");
        assert!((0.0..10.0).contains(&figure("joined")), "{outcome:?}");
        assert!((1.9..2.2).contains(&figure("idle")), "a ping and an answer: {outcome:?}");
        assert!((5.0..40.0).contains(&figure("healed")), "{outcome:?}");
        assert_eq!(figure("false"), 0.0);
    }

    #[test]
    fn helpers_prevent_false_alarms() {
        let loss = Bias::new(1, 10).expect("a probability");
        let alarms = |helpers| {
            let probes = Probes { nodes: 20, helpers, loss, periods: 50 };
            probes.run(1).get("alarms").expect("a figure")
        };
        // The expected share of failed probes is 19 % without indirect probes, 6.5 % with one
        // helper, and 0.8 % with three.
        let [none, one, three] = [0, 1, 3].map(alarms);
        assert!(none > 0.1 && one < 0.1 && three < 0.03 && three < one, "{none} {one} {three}");
    }
}
