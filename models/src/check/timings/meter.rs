//! Counts what each node sends in one simulated run, by the kind of message.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use crate::check::rounds::Stretch;

/// The kind of a message whose `Debug` output begins with no name, and of those beyond [`MAX_KINDS`].
const OTHER: &str = "other";
/// Each kind needs counters for all nodes, and a handwritten `Debug` can print any number of names.
const MAX_KINDS: usize = 64;

/// What the nodes have sent in the counted rounds of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::check) struct Traffic {
    /// The number of counted rounds, which is at least 1.
    pub(super) rounds: u32,
    /// The sum of the live nodes over these rounds.
    pub(super) node_rounds: u64,
    pub(super) all: Sent,
    pub(super) kinds: BTreeMap<String, Sent>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Sent {
    /// The sum over all nodes.
    pub(super) total: Count,
    /// The maxima over all nodes, which may come from two different nodes.
    pub(super) busiest: Count,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Count {
    pub(super) messages: u64,
    pub(super) sends: u64,
}

impl Count {
    fn plus(self, other: Self) -> Self {
        Self { messages: self.messages + other.messages, sends: self.sends + other.sends }
    }

    fn maxima(self, other: Self) -> Self {
        Self { messages: self.messages.max(other.messages), sends: self.sends.max(other.sends) }
    }
}

impl Sent {
    fn of(nodes: impl Iterator<Item = Count>) -> Self {
        nodes.fold(Self::default(), |Self { total, busiest }, node| Self {
            total: total.plus(node),
            busiest: busiest.maxima(node),
        })
    }
}

/// The counters of a run in progress. The messages of the start and of the requests belong to round 1.
pub(in crate::check) struct Meter {
    nodes: usize,
    counted: Stretch,
    round: u32,
    rounds: u32,
    node_rounds: u64,
    /// The name of each kind, with a count for each node.
    kinds: Vec<(String, Vec<Count>)>,
    name: LeadingName,
}

impl Meter {
    pub(in crate::check) fn new(nodes: u32, counted: Option<Stretch>) -> Self {
        Self {
            nodes: nodes as usize,
            counted: counted.unwrap_or(Stretch { first: 1, last: u32::MAX }),
            round: 1,
            rounds: 0,
            node_rounds: 0,
            kinds: Vec::new(),
            name: LeadingName::default(),
        }
    }

    pub(in crate::check) fn begin_round(&mut self, round: u32, live_nodes: u32) {
        self.round = round;
        if self.is_counting() {
            self.rounds += 1;
            self.node_rounds += u64::from(live_nodes);
        }
    }

    /// Counts one send.
    pub(in crate::check) fn count(
        &mut self,
        from: u32,
        destinations: usize,
        message: &dyn fmt::Debug,
    ) {
        if self.is_counting() {
            let count = &mut self.counts_of(message)[from as usize];
            *count = count.plus(Count { messages: destinations as u64, sends: 1 });
        }
    }

    /// A run that has ended before its first round counts as one round of these nodes.
    pub(in crate::check) fn finish(mut self, live_nodes: u32) -> Traffic {
        if self.rounds == 0 {
            self.begin_round(1, live_nodes);
        }
        let Self { nodes, rounds, node_rounds, kinds, .. } = self;
        let of_all_kinds = |node: usize| {
            kinds.iter().map(|(_, counts)| counts[node]).fold(Count::default(), Count::plus)
        };
        let all = Sent::of((0..nodes).map(of_all_kinds));
        let kinds = kinds.into_iter().map(|(name, counts)| (name, Sent::of(counts.into_iter())));
        Traffic { rounds, node_rounds, all, kinds: kinds.collect() }
    }

    fn is_counting(&self) -> bool {
        (self.counted.first..=self.counted.last).contains(&self.round)
    }

    /// The nodes' counts for the kind of this message.
    fn counts_of(&mut self, message: &dyn fmt::Debug) -> &mut [Count] {
        let Self { nodes, kinds, name, .. } = self;
        let position = |name: &str| kinds.iter().position(|(known, _)| known == name);
        let has_room = |name: &&str| kinds.len() < MAX_KINDS || position(name).is_some();
        let name = name.of(message).filter(has_room).unwrap_or(OTHER);
        let index = position(name).unwrap_or(kinds.len());
        if index == kinds.len() {
            kinds.push((name.into(), vec![Count::default(); *nodes]));
        }
        &mut kinds[index].1
    }
}

/// A reusable buffer for the name with which a value's `Debug` output begins.
#[derive(Default)]
struct LeadingName(String);

impl LeadingName {
    /// The name of an enum's variant or of a struct. Numbers, tuples and lists have none.
    fn of(&mut self, value: &dyn fmt::Debug) -> Option<&str> {
        self.0.clear();
        let _stops_after_the_name = write!(self, "{value:?}");
        self.0.starts_with(char::is_uppercase).then_some(&self.0)
    }
}

impl Write for LeadingName {
    /// Fails at the end of the name, so that the fields are never formatted.
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let end = text.find(|it: char| !it.is_alphanumeric() && it != '_');
        self.0.push_str(&text[..end.unwrap_or(text.len())]);
        if end.is_some() { Err(fmt::Error) } else { Ok(()) }
    }
}
