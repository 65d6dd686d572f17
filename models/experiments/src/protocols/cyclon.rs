//! An experiment on CYCLON: the overlay graph that shuffling produces, and its recovery from a mass
//! crash.
//!
//! Each node has a *view*, a short list of peers, and swaps entries with one of them in each
//! *cycle*. A *dead link* is a view entry that points to a crashed node.

use std::collections::BTreeSet;
use std::num::NonZeroU16;

use rumormill_contract::{Bias, Node, Randomness, Ticks};
use rumormill_engine::experiments::harness::sequential::Sequential;
use rumormill_engine::experiments::harness::shape;
use rumormill_engine::experiments::harness::views::{others, view_with};
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{
    Clock, Crash, Graph, PER_TICK, Setting, Simulation, Victims, seeded,
};
use rumormill_protocols::protocols::cyclon::{Cyclon as Machine, Mode, Settings};

/// Nodes shuffle their views for some cycles. Then a share of them crashes, and the others go on
/// until no view contains a crashed node.
#[derive(Clone, Copy, Debug)]
pub struct Cyclon {
    /// The number of nodes.
    pub nodes: u32,
    /// The capacity of a view, at least 1.
    pub view: u32,
    /// The maximum number of entries in a message.
    pub length: u8,
    /// How the exchange partner is selected.
    pub mode: Mode,
    /// The views at the start.
    pub start: Start,
    /// How exchanges overlap.
    pub turns: Turns,
    /// The number of cycles until the views are measured.
    pub cycles: u32,
    /// The share of the nodes that crashes after the views are measured.
    pub crash: Bias,
}

/// The views at the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Start {
    /// Full views of uniformly drawn nodes.
    Random,
    /// Node 0 knows the nodes 1, 2, … up to the capacity of its view. All other nodes know only
    /// node 0.
    Star,
    /// Each view contains the next nodes on a ring.
    Ring,
}

/// How exchanges overlap.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Turns {
    /// An exchange ends before the next one begins.
    Sequential,
    /// All exchanges of a cycle begin at once.
    Lockstep,
    /// Each node begins its exchanges at its own offset within the period.
    Unsynchronised {
        /// The latency of a message in thousandths of a period: less than half a period, so that
        /// the answer arrives within it.
        latency: u32,
    },
}

/// The length of a period in ticks, for [`Turns::Unsynchronised`].
const PERIOD: u32 = 10;

/// The maximum number of cycles after a crash.
const LIMIT: usize = 200;

/// The percentages of nodes to remove from the final graph when testing its connectivity, each with
/// the name of its measure.
const REMOVED: [(u32, &str); 4] =
    [(70, "outside-70"), (80, "outside-80"), (90, "outside-90"), (95, "outside-95")];

/// The cycles after a crash at which all dead links are counted.
const CHECKPOINTS: [(usize, &str); 3] = [(11, "dead-11"), (21, "dead-21"), (31, "dead-31")];

/// The cycles after a crash at which [`Healing::unnoticed`] is reported. That count leaves out the
/// dead links whose target has just failed to answer.
const UNNOTICED: [(usize, &str); 3] = [(10, "dead-10"), (20, "dead-20"), (30, "dead-30")];

impl Cyclon {
    fn machines(&self, random: &mut impl Randomness) -> Vec<Node<u32, Machine<u32>>> {
        let settings = Settings {
            mode: self.mode,
            length: self.length,
            period: Ticks(PERIOD),
            max_age: u8::MAX,
            numbers: NonZeroU16::MAX,
        };
        let node = |me| {
            let view = view_with(me, self.view, &self.first_peers(me, random));
            Node::new(view, Machine::new(settings.clone()))
        };
        (0..self.nodes).map(node).collect()
    }

    /// The views after the last cycle.
    pub(crate) fn views(&self, seed: u64) -> Graph {
        let mut overlay = self.overlay(seed);
        (0..self.cycles).for_each(|_| overlay.cycle());
        overlay.graph()
    }

    fn first_peers(&self, me: u32, random: &mut impl Randomness) -> Vec<u32> {
        let many = self.view.min(self.nodes - 1);
        match self.start {
            Start::Random => others(me, self.view, self.nodes, random),
            Start::Star if me > 0 => vec![0],
            Start::Star | Start::Ring => (1..=many).map(|step| (me + step) % self.nodes).collect(),
        }
    }

    fn overlay(&self, seed: u64) -> Overlay {
        let mut random = seeded(seed);
        let nodes = self.machines(&mut random);
        let seed = u64::from(random.below(u32::MAX)) << 32 | u64::from(random.below(u32::MAX));
        let period = u64::from(PERIOD) * PER_TICK;
        // The crash must come after the views are measured, at the end of the last cycle. With
        // unsynchronised clocks, `late` ensures this by delaying the crash by one time unit.
        // Lockstep needs no delay, since it applies a crash only when the next cycle begins.
        let (clock, latency, late) = match self.turns {
            Turns::Sequential => {
                return Overlay::Sequential(Box::new(Sequential::new(nodes, seed)));
            }
            Turns::Lockstep => (Clock::Lockstep, 0, 0),
            Turns::Unsynchronised { latency } => {
                (Clock::Unsynchronised, period * u64::from(latency) / 1000, 1)
            }
        };
        let mut setting = Setting::new(nodes, clock, period, latency);
        if self.crash != Bias::NEVER {
            let at = u64::from(self.cycles) * period + late;
            let who = Victims::Share(self.crash);
            setting.faults.crashes.push(Crash { at, who, restart_after: None });
        }
        let simulation = Simulation::new(setting, seed, &mut ());
        Overlay::Simulated(Box::new(simulation.expect("nodes numbered from 0, and a share")))
    }

    /// Crashes a share of the nodes, and runs until no link is dead.
    fn heal(&self, overlay: &mut Overlay) -> Healing {
        overlay.crash(self.crash);
        let mut healing = Healing { dead: Vec::new(), unnoticed: Vec::new() };
        if let Overlay::Sequential(group) = overlay {
            healing.dead.push(group.graph().dead_links());
        }
        while healing.dead.last() != Some(&0) && healing.dead.len() <= LIMIT {
            overlay.cycle();
            let dead = overlay.graph().dead_links();
            healing.dead.push(dead);
            healing.unnoticed.push(dead - overlay.unanswered());
        }
        healing.unnoticed.insert(0, healing.dead[0]);
        healing
    }
}

/// The numbers of dead links, cycle by cycle after a crash. The first entry is the baseline for the
/// reported shares.
struct Healing {
    /// The number of all dead links. The list begins at the crash if exchanges are sequential, and
    /// otherwise one cycle after it.
    dead: Vec<u64>,
    /// The number of unnoticed dead links after 0, 1, 2, … cycles. A node *notices* a dead link
    /// when it contacts the target and gets no answer.
    ///
    /// Other implementations remove a noticed link at once, while ours keeps it until the next
    /// cycle. So this is the count to compare with their results.
    unnoticed: Vec<u64>,
}

impl Healing {
    fn add_to(self, mut outcome: Outcome) -> Outcome {
        let at_first = self.dead[0];
        if at_first == 0 {
            return outcome;
        }
        let share = |dead: &u64| *dead as f64 / at_first as f64;
        for (list, checkpoints) in [(&self.dead, CHECKPOINTS), (&self.unnoticed, UNNOTICED)] {
            for (cycles, name) in checkpoints {
                outcome = outcome.figure(name, list.get(cycles).or(list.last()).map(share));
            }
        }
        let end =
            |list: &[u64]| list.iter().position(|&dead| dead == 0).map(|cycles| cycles as f64);
        outcome
            .figure("healed", end(&self.dead))
            .figure("noticed", end(&self.unnoticed))
            .curve("dead", self.dead.iter().map(share).collect())
    }
}

/// The number of dead links to partners that have not answered.
fn unanswered<'a>(nodes: impl Iterator<Item = &'a Node<u32, Machine<u32>>> + Clone) -> u64 {
    let alive: BTreeSet<u32> = nodes.clone().map(Node::me).collect();
    let awaits_a_dead_neighbor = |node: &&Node<u32, Machine<u32>>| {
        let partner = node.protocol.exchange().map(|(with, _)| with);
        partner.is_some_and(|with| !alive.contains(&with) && node.neighborhood.contains(&with))
    };
    nodes.filter(awaits_a_dead_neighbor).count() as u64
}

/// The nodes under one of the three timing models.
enum Overlay {
    Sequential(Box<Sequential<Machine<u32>>>),
    Simulated(Box<Simulation<Machine<u32>>>),
}

impl Overlay {
    fn cycle(&mut self) {
        match self {
            Self::Sequential(group) => group.cycle(),
            Self::Simulated(simulation) => simulation.run_periods(1, &mut ()),
        }
    }

    fn graph(&self) -> Graph {
        match self {
            Self::Sequential(group) => group.graph(),
            Self::Simulated(simulation) => Graph::of(simulation.group()),
        }
    }

    fn unanswered(&self) -> u64 {
        match self {
            Self::Sequential(group) => unanswered(group.nodes()),
            Self::Simulated(simulation) => unanswered(simulation.group().nodes()),
        }
    }

    /// Crashes a share of a sequential overlay. A simulated overlay needs nothing here, since its
    /// setting schedules the crash.
    fn crash(&mut self, share: Bias) {
        if let Self::Sequential(group) = self {
            group.crash(share);
        }
    }
}

impl Experiment for Cyclon {
    fn measures(&self) -> Vec<Measure> {
        let mut measures = shape::measures();
        measures.extend(REMOVED.map(|(percent, name)| {
            let about = format!(
                "of the nodes left after removing {percent} %, those outside the largest component"
            );
            Measure::figure(name, "share", &about)
        }));
        measures.push(Measure::curve("spread", "cycles", "views", "the deviation of in-degrees"));
        if self.crash != Bias::NEVER {
            measures.extend(CHECKPOINTS.map(|(cycles, name)| {
                let about =
                    format!("dead links {cycles} cycles after the crash, of those at the crash");
                Measure::figure(name, "share", &about)
            }));
            measures.extend(UNNOTICED.map(|(cycles, name)| {
                let about =
                    format!("the same after {cycles} cycles, without partners just found silent");
                Measure::figure(name, "share", &about)
            }));
            measures.extend([
                Measure::figure("healed", "cycles", "from the crash until no link is dead"),
                Measure::figure(
                    "noticed",
                    "cycles",
                    "until the partners of all dead links were silent",
                ),
                Measure::curve("dead", "cycles", "share", "dead links, of those at the crash"),
            ]);
        }
        measures
    }

    fn run(&self, seed: u64) -> Outcome {
        let mut overlay = self.overlay(seed);
        let deviation = |graph: &Graph| graph.in_degree().deviation().unwrap_or(0.0);
        let mut graph = overlay.graph();
        let mut spread = vec![deviation(&graph)];
        for _ in 0..self.cycles {
            overlay.cycle();
            graph = overlay.graph();
            spread.push(deviation(&graph));
        }
        let mut outcome = shape::outcome(&graph, self.view, seed).curve("spread", spread);
        let mut random = seeded(seed);
        for (percent, name) in REMOVED {
            outcome = outcome.figure(name, outside(&graph, percent, &mut random));
        }
        if self.crash != Bias::NEVER {
            outcome = self.heal(&mut overlay).add_to(outcome);
        }
        outcome
    }
}

/// Removes a percentage of the nodes, and returns the share of the remaining nodes that lie outside
/// the largest connected component.
fn outside(graph: &Graph, percent: u32, random: &mut impl Randomness) -> Option<f64> {
    let (size, mut removed) = (graph.size(), vec![false; graph.size() as usize]);
    let mut left = (u64::from(size) * u64::from(percent) / 100) as u32;
    // Selection sampling: removing each node with the probability `left / rest` gives a uniform
    // subset.
    for (at, removed) in (0..size).zip(&mut removed) {
        let rest = size - at;
        *removed = left == rest || left > 0 && random.below(rest) < left;
        left -= u32::from(*removed);
    }
    let parts = graph.without(&removed).components();
    let survivors: u32 = parts.iter().sum();
    parts.first().map(|&largest| f64::from(survivors - largest) / f64::from(survivors))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TENTH: Turns = Turns::Unsynchronised { latency: 100 };

    fn setting(turns: Turns) -> Cyclon {
        let crash = Bias::new(1, 2).expect("a share");
        let (mode, start) = (Mode::Enhanced, Start::Random);
        Cyclon { nodes: 300, view: 10, length: 4, mode, start, turns, cycles: 30, crash }
    }

    /// If all views are full at the start and no message is lost, exchanges preserve the total
    /// number of view entries.
    #[test]
    fn pointers_are_conserved_and_dead_links_disappear() {
        for turns in [Turns::Sequential, Turns::Lockstep, TENTH] {
            let outcome = setting(turns).run(1);
            let figure = |name| outcome.get(name).expect("a figure");
            assert_eq!((figure("in-degree"), figure("parts")), (10.0, 1.0), "{turns:?}");
            assert!(figure("dead-11") < 1.0 && figure("dead-11") > figure("dead-21"), "{turns:?}");
            assert!(figure("healed") <= 60.0, "{turns:?}");
            assert!(figure("dead-10") > figure("dead-20"), "{turns:?}");
            assert!(figure("noticed") <= figure("healed"), "{turns:?}");
            // With random views of 10 entries, the in-degrees have a standard deviation of about
            // `sqrt(10)`. Shuffling must reduce it.
            assert!(outcome.curves["spread"][0] > 2.6 && figure("deviation") < 2.2, "{turns:?}");
        }
    }

    /// During an exchange between A and B, the two are linked. If A has offered the peer C, both
    /// have C in their views for a moment, so A, B and C form a triangle. A longer latency makes
    /// these triangles last longer, which increases the clustering.
    #[test]
    fn exchanges_under_way_are_triangles() {
        let clustering = |latency| {
            let setting = Cyclon {
                nodes: 3000,
                crash: Bias::NEVER,
                ..setting(Turns::Unsynchronised { latency })
            };
            setting.run(1).get("clustering").expect("a figure")
        };
        // A triangle counts at each of its three nodes. Each node has 20 links, and so
        // `20 * 19 / 2` pairs of neighbours.
        let added = |latency: f64| 3.0 * latency * f64::from(4 - 1) / (20.0 * 19.0 / 2.0);
        let found = clustering(400) - clustering(100);
        let expected = added(0.4) - added(0.1);
        assert!((found - expected).abs() < 0.2 * expected, "{found} instead of {expected}");
    }

    /// A node removes a silent partner one cycle after contacting it. So the number of unnoticed
    /// dead links after cycle n is close to the number of all dead links after cycle n + 1.
    #[test]
    fn unnoticed_links_are_those_that_the_next_cycle_leaves() {
        let outcome = setting(Turns::Sequential).run(1);
        let figure = |name| outcome.get(name).expect("a figure");
        for (unnoticed, dead) in [("dead-10", "dead-11"), ("dead-20", "dead-21")] {
            let off = figure(unnoticed) - figure(dead);
            assert!(off.abs() < 0.05, "{unnoticed}: {off}");
        }
        let nothing = Cyclon { crash: Bias::new(1, 1000).expect("a share"), ..setting(TENTH) };
        assert_eq!(nothing.run(1).get("dead-10"), None, "a share of 0.001 of 300 is no machine");
    }

    #[test]
    fn dead_links_last_longer_if_partners_are_drawn_uniformly() {
        let enhanced = setting(Turns::Sequential);
        let simple = Cyclon { mode: Mode::Simple, ..enhanced };
        let [enhanced, simple] = [enhanced, simple].map(|setting| setting.run(1));
        assert!(simple.get("dead-31") > enhanced.get("dead-31"));
        assert!(simple.get("deviation") > enhanced.get("deviation"));
    }

    #[test]
    fn a_star_and_a_ring_have_their_shapes() {
        let begin = |start| {
            let at_first =
                Cyclon { start, cycles: 0, crash: Bias::NEVER, ..setting(Turns::Lockstep) };
            at_first.run(1)
        };
        let (star, ring) = (begin(Start::Star), begin(Start::Ring));
        assert_eq!((star.get("greatest"), star.get("parts")), (Some(299.0), Some(1.0)));
        assert_eq!((ring.get("least"), ring.get("greatest")), (Some(10.0), Some(10.0)));
        // On the ring of 300 nodes, one hop covers up to ten positions in either direction. So
        // paths have 1 to 15 hops, and 8 on average.
        assert!(ring.get("path").is_some_and(|path| (7.9..8.1).contains(&path)));
        assert_eq!(star.get("dead-11"), None);
    }

    #[test]
    fn removals_break_a_ring_but_not_a_complete_graph() {
        let mut random = seeded(1);
        let ring = |reach: u32| {
            let next = |me: u32| (1..=reach).map(move |step| (me + step) % 100).collect();
            Graph::from_lists(&(0..100).map(next).collect::<Vec<Vec<u32>>>())
        };
        assert_eq!(outside(&ring(99), 90, &mut random), Some(0.0));
        assert_eq!(outside(&ring(1), 0, &mut random), Some(0.0));
        assert!(outside(&ring(1), 50, &mut random).is_some_and(|share| share > 0.5));
    }
}
