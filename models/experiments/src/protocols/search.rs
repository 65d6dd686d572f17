//! An experiment on searches in a fixed overlay. Each node has a *view*, the list of its
//! neighbours.
//!
//! The experiment measures how many nodes a query reaches, the number of messages, and the
//! *recall*. If ten nodes hold the item and the search finds seven of them, the recall is 0.7.

mod planned;
mod search_run;

use rumormill_contract::Bias;
use rumormill_contract::rand::Rng;
use rumormill_engine::experiments::harness::regular::regular;
use rumormill_engine::experiments::harness::views::{others, subset};
use rumormill_engine::experiments::statistics::outcome::share;
use rumormill_engine::experiments::{Experiment, Measure, Outcome, Theory};
use rumormill_engine::simulate::{Source, seeded};
use rumormill_protocols::analysis::horizon::{Flood, Links};
use rumormill_protocols::analysis::recall;
use rumormill_protocols::protocols::cyclon::{MAX_LENGTH, Mode as Shuffle};
use rumormill_protocols::protocols::search::Mode;
use search_run::{MAX_SERVERS, SearchRun};

use crate::{Cyclon, Start, Turns, number};

pub use planned::{PlannedFlood, Unplanned};

/// One node searches for an item that is replicated on some of the other nodes. Views do not change
/// during the search.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Searches {
    setting: SearchSetting,
    mode: Mode,
}

/// The cluster that is searched, and how the item is replicated in it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct SearchSetting {
    /// The number of nodes, at least 3.
    pub nodes: u32,
    /// The number of neighbours of each node, at least 1. It is capped at `nodes - 1`.
    pub view: u32,
    /// The topology of the views.
    pub known: Topology,
    /// The share of all nodes that has the item, from 0 to 1. The searching node does not have it.
    pub replicated: f64,
    /// The probability that a message is lost. Losses are independent.
    pub loss: Bias,
}

/// The topology of the views in a search experiment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Topology {
    /// A random regular graph, with mutual links.
    Mutually,
    /// Views that are drawn uniformly, with one-way links.
    Drawn,
    /// Views that CYCLON has shuffled.
    Shuffled,
}

/// Why a cluster cannot be searched.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unsearchable {
    /// `nodes * view` is odd, so there is no regular graph.
    #[error(
        "{nodes} nodes cannot have {view} mutual neighbours each; one of the numbers must be even"
    )]
    Odd {
        /// The number of nodes.
        nodes: u32,
        /// The number of neighbours of each node.
        view: u32,
    },
    /// More nodes have the item than a search can find.
    #[error(
        "{0} nodes have the item, but a search finds at most {MAX_SERVERS}; use a smaller `replicated`"
    )]
    Holders(u32),
}

/// The number of cycles in which views are shuffled.
const CYCLES: u32 = 30;

impl SearchSetting {
    fn check(&self) -> Result<(), Unsearchable> {
        let (nodes, view) = (self.nodes, self.view());
        if self.known == Topology::Mutually && u64::from(nodes) * u64::from(view) % 2 == 1 {
            return Err(Unsearchable::Odd { nodes, view });
        }
        let holders = self.holders();
        if holders > MAX_SERVERS { Err(Unsearchable::Holders(holders)) } else { Ok(()) }
    }

    /// The number of neighbours of each node.
    fn view(&self) -> u32 {
        self.view.min(self.nodes - 1)
    }

    /// The number of nodes that have the item.
    fn holders(&self) -> u32 {
        recall::holders(self.nodes, self.replicated)
    }

    fn views(&self, random: &mut Source) -> Vec<Vec<u32>> {
        let &Self { nodes, known, .. } = self;
        let view = self.view();
        match known {
            Topology::Mutually => regular(nodes, view, random).expect("an even number of ends"),
            Topology::Drawn => (0..nodes).map(|me| others(me, view, nodes, random)).collect(),
            Topology::Shuffled => {
                let cyclon = Cyclon {
                    nodes,
                    view,
                    length: (view / 2).clamp(1, MAX_LENGTH as u32) as u8,
                    mode: Shuffle::Enhanced,
                    start: Start::Random,
                    turns: Turns::Sequential,
                    cycles: CYCLES,
                    crash: Bias::NEVER,
                };
                let graph = cyclon.views(random.0.next_u64());
                (0..nodes).map(|me| graph.targets(me).to_vec()).collect()
            }
        }
    }

    /// Runs one search, by the first node.
    fn search(&self, mode: Mode, seed: u64) -> SearchRun {
        let mut random = seeded(seed);
        let views = self.views(&mut random);
        let holders = subset(self.holders(), self.nodes - 1, &mut random);
        let holders: Vec<u32> = holders.into_iter().map(|index| index + 1).collect();
        SearchRun::simulate(&views, &holders, mode, self.loss, random.0.next_u64())
    }

    /// The number of holders found, divided by the number of all holders. Returns `None` if no node
    /// holds the item.
    fn recall(&self, run: &SearchRun) -> Option<f64> {
        share(run.servers.into(), self.holders().into())
    }
}

impl Searches {
    /// Searches in this mode.
    ///
    /// # Errors
    /// When no graph has the requested degrees, or too many nodes have the item.
    pub fn new(setting: SearchSetting, mode: Mode) -> Result<Self, Unsearchable> {
        setting.check()?;
        Ok(Self { setting, mode })
    }

    /// The analytical model of this search; `None` unless the search is a flood on regular or
    /// uniformly drawn views.
    fn flood(&self) -> Option<Flood> {
        let SearchSetting { nodes: size, known, loss, .. } = self.setting;
        let Mode::Flood { degree, .. } = self.mode else { return None };
        let links = match known {
            Topology::Mutually => Links::Symmetric,
            Topology::Drawn => Links::OneWay,
            Topology::Shuffled => return None,
        };
        let loss = number(loss);
        Some(Flood { size, view: self.setting.view(), links, degree: degree.into(), loss })
    }
}

impl Experiment for Searches {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("asked", "nodes", "that receive the query, without the searching node"),
            Measure::figure("queries", "messages", "with the query, lost ones included"),
            Measure::figure(
                "duplicates",
                "messages",
                "with the query, to nodes that had it already",
            ),
            Measure::figure("hits", "messages", "with an answer, counted at each hop"),
            Measure::figure("servers", "nodes", "that have the item and are found"),
            Measure::figure(
                "recall",
                "share",
                "of the nodes that have the item, those that are found",
            ),
            Measure::event("found", "at least one node is found"),
            Measure::figure("price", "messages", "for each node that is found"),
            Measure::curve("reach", "hops", "share", "of the others, those that receive the query"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let run = self.setting.search(self.mode, seed);
        let messages = (run.queries + run.hits) as f64;
        let others = f64::from(self.setting.nodes - 1);
        let within = run.asked.iter().scan(0, |sum, &asked| {
            *sum += asked;
            Some(*sum as f64 / others)
        });
        Outcome::default()
            .figure("asked", run.reached() as f64)
            .figure("queries", run.queries as f64)
            .figure("duplicates", run.duplicates as f64)
            .figure("hits", run.hits as f64)
            .figure("servers", f64::from(run.servers))
            .figure("recall", self.setting.recall(&run))
            .event("found", run.servers > 0)
            .figure("price", (run.servers > 0).then(|| messages / f64::from(run.servers)))
            .curve("reach", within.collect())
    }

    fn theory(&self, curve: &str, hops: u32) -> Option<Theory> {
        let flood = self.flood().filter(|_| curve == "reach")?;
        let others = f64::from(flood.size) - 1.0;
        let mut reached = 0.0;
        let within = flood.hops().ok()?.take(hops as usize).map(|hop| {
            reached += hop.asked / others;
            reached
        });
        Some(Theory { name: "expected", values: std::iter::once(0.0).chain(within).collect() })
    }
}

#[cfg(test)]
mod tests;
