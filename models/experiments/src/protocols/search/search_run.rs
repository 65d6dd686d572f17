//! Simulates one search for an item, and counts its messages and results for the search
//! experiments.
//!
//! The searching node is the *origin*. Each node has a fixed list of neighbours, its *view*.

use bytes::Bytes;
use rumormill_contract::rumor::Id;
use rumormill_contract::{Bias, Node, Ticks};
use rumormill_engine::experiments::harness::views::view_with;
use rumormill_engine::simulate::{
    Clock, Fate, Loss, Moment, Observer, PER_TICK, Setting, Simulation,
};
use rumormill_protocols::protocols::search::{Message, Mode, Notice, Request, Search, Settings};

/// The latency of a message, in thousandths of a period. It is short enough for the longest flood
/// and its replies to finish within one period.
const HOP: u64 = 1;

/// The maximum number of *servers*, the nodes that have the item, that a search can find.
pub(super) const MAX_SERVERS: u32 = u16::MAX as u32;

/// Settings under which no query is rejected. A search ends two periods after its origin has last
/// sent the query.
const SETTINGS: Settings = Settings {
    period: Ticks(1),
    patience: 2,
    degree: u8::MAX,
    max_ttl: u8::MAX,
    max_hops: u8::MAX,
    own: 1,
    servers: u16::MAX,
    carried: 1,
    from_one: 1,
    results: u16::MAX,
};

/// A search and its statistics.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SearchRun {
    mode: Mode,
    /// For each node, whether it has the item.
    has_item: Vec<bool>,
    /// `asked[h]` is the number of nodes that first received the query after `h` hops.
    pub(super) asked: Vec<u64>,
    /// The number of queries that were sent, lost ones included.
    pub(super) queries: u64,
    /// The number of queries that arrived at a node that had received one before.
    pub(super) duplicates: u64,
    /// The number of replies that were sent, counted at each hop.
    pub(super) hits: u64,
    /// The number of servers that the origin has found.
    pub(super) servers: u32,
    /// The hop count of the query that is currently being handled.
    hop: usize,
    /// The nodes that have the item and have yet to answer, with the id of the search.
    answering: Vec<(u32, Id<u32>)>,
    is_over: bool,
}

impl SearchRun {
    /// Runs a search of the first node, in a cluster with these views.
    ///
    /// # Panics
    /// When a view contains a node that is not in the cluster.
    pub(super) fn simulate(
        views: &[Vec<u32>],
        holders: &[u32],
        mode: Mode,
        loss: Bias,
        seed: u64,
    ) -> Self {
        let mut run = Self::new(mode, views.len(), holders);
        let nodes = (0..).zip(views).map(|(me, view)| machine(me, view)).collect();
        let mut setting = Setting::new(nodes, Clock::Unsynchronised, PER_TICK, HOP);
        setting.network.loss = Loss::Independent(loss);
        let group = Simulation::new(setting, seed, &mut run);
        let mut group = group.expect("nodes numbered from 0");
        let search = Request::Search { tag: 0, text: title(), mode };
        let mut is_alive = group.request(0, search, &mut run);
        while is_alive && !run.is_over {
            group.run_until(group.now() + HOP, &mut run);
            for (server, id) in std::mem::take(&mut run.answering) {
                let answer = Request::Matches { id, results: vec![title()] };
                is_alive &= group.request(server, answer, &mut run);
            }
        }
        run
    }

    fn new(mode: Mode, nodes: usize, holders: &[u32]) -> Self {
        let mut has_item = vec![false; nodes];
        holders.iter().for_each(|&holder| has_item[holder as usize] = true);
        Self {
            mode,
            has_item,
            asked: Vec::new(),
            queries: 0,
            duplicates: 0,
            hits: 0,
            servers: 0,
            hop: 0,
            answering: Vec::new(),
            is_over: false,
        }
    }

    /// The number of nodes that received the query.
    pub(super) fn reached(&self) -> u64 {
        self.asked.iter().sum()
    }

    fn count_reached(&mut self) {
        if self.asked.len() <= self.hop {
            self.asked.resize(self.hop + 1, 0);
        }
        self.asked[self.hop] += 1;
    }
}

/// Counts the messages and results of the search. A queried node that has the item is added to
/// `answering`, and `simulate` then makes it answer.
impl Observer<Search<u32>> for SearchRun {
    fn on_send(
        &mut self,
        _: &Moment<'_, Search<u32>>,
        _: u32,
        _: u32,
        message: &Message<u32>,
        _: Fate,
    ) {
        match message {
            Message::Query { .. } => self.queries += 1,
            Message::Hit { .. } => self.hits += 1,
        }
    }

    fn on_message(&mut self, _: &Moment<'_, Search<u32>>, _: u32, _: u32, message: &Message<u32>) {
        if let Message::Query { left, ring, .. } = message {
            self.hop = usize::from(self.mode.hops(*ring).unwrap_or(*left) - left) + 1;
            // Count each query as a duplicate. `on_notice` takes that back if the query was new.
            self.duplicates += 1;
        }
    }

    fn on_notice(&mut self, _: &Moment<'_, Search<u32>>, node: u32, notice: &Notice<u32>) {
        match notice {
            Notice::Asked { id, .. } => {
                self.duplicates -= 1;
                self.count_reached();
                if self.has_item[node as usize] {
                    self.answering.push((node, *id));
                }
            }
            Notice::Hit { .. } => self.servers += 1,
            Notice::Ended { .. } | Notice::Failed { .. } => self.is_over = true,
            Notice::LeftOut { .. } | Notice::Refused { .. } => {}
        }
    }
}

fn machine(me: u32, view: &[u32]) -> Node<u32, Search<u32>> {
    Node::new(view_with(me, view.len() as u32, view), Search::new(SETTINGS))
}

fn title() -> Bytes {
    Bytes::from_static(b"a")
}
