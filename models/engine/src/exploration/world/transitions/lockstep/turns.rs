//! The orders of a *turn*: the timers of one node in a lockstep round, or its messages of one wave.
//!
//! Paths with the same result are merged after each event. So `n` messages take `2^n` steps instead of `n!`, and
//! the rest of the round branches only if the order matters. The merged paths may differ in their numbers of
//! steps, which `ClusterCheck::exact` does not count. They always send the same messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use hashbrown::{HashMap, HashSet};
use num_traits::{CheckedAdd, Zero};

use super::RoundEvent;
use super::firing::draw_order;
use crate::draws::every_branch;
use crate::lists::permutations;
use crate::world::nodes::orders::Order;
use crate::world::nodes::steps::{Outcome, Steps};
use crate::world::transitions::expand::times;
use crate::world::transitions::state::Flight;
use crate::world::{NodeInput, Rules, WorldError};
use crate::{ModelPeer, Weight};

/// The most paths that a turn may have at one time. It suffices for twelve messages whose order does not matter.
const MAX_PATHS: usize = 2000;
/// The most timers of which every order is tried.
const MAX_WATCHED_TIMERS: usize = 5;

/// A turn, with the local state in which the node begins it.
#[derive(Clone, Copy)]
pub(super) enum Turn<'a> {
    Timers(u32),
    Arrivals(u32, &'a [Flight]),
}

/// A result of a turn, with the events of one path that leads to it.
type Ending = (Outcome, Vec<RoundEvent>);

/// What is known of the turns so far. The key is the local state and the inbox, which is empty for timers.
#[derive(Default)]
pub(crate) struct Turns {
    endings: HashMap<(u32, Vec<Flight>), Arc<[Ending]>>,
    watched: HashSet<(u32, Vec<Flight>)>,
}

impl Turn<'_> {
    /// The results of the turn if its order is drawn.
    pub(super) fn endings(
        self,
        rules: &Rules,
        steps: &mut Steps,
    ) -> Result<Arc<[Ending]>, WorldError> {
        let key = self.key();
        if let Some(known) = steps.turns.endings.get(&key) {
            return Ok(known.clone());
        }
        let mut runner = Runner { rules, steps };
        let paths = match self {
            Self::Timers(local) => runner.fire_by_deadline(local)?,
            Self::Arrivals(local, inbox) => runner.receive(local, inbox, any)?,
        };
        let endings = paths.into_endings();
        steps.turns.endings.insert(key, endings.clone());
        Ok(endings)
    }

    /// Tries the turn in other orders, if its order is watched.
    pub(super) fn watch(self, rules: &Rules, steps: &mut Steps) {
        let (order, events) = match self {
            Self::Timers(local) => (Order::Timers, steps.summary(local).due().count()),
            Self::Arrivals(_, inbox) => (Order::Arrivals, inbox.len()),
        };
        if events < 2 || !rules.orders.is_watched(order) || !steps.turns.watched.insert(self.key())
        {
            return;
        }
        let mut runner = Runner { rules, steps };
        let commutes = match self {
            Self::Timers(local) => runner.timers_commute(local),
            Self::Arrivals(local, inbox) => runner.arrivals_commute(local, inbox),
        };
        if commutes != Ok(true) {
            rules.orders.set_decisive(order);
        }
    }

    fn key(self) -> (u32, Vec<Flight>) {
        match self {
            Self::Timers(local) => (local, Vec::new()),
            Self::Arrivals(local, inbox) => (local, inbox.to_vec()),
        }
    }
}

/// A node in the middle of its turn.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Progress {
    local: u32,
    inbox: Vec<Flight>,
    sends: Vec<(ModelPeer, u32)>,
}

impl Progress {
    fn after(&self, outcome: &Outcome, rules: &Rules) -> Self {
        let mut sends = [&self.sends[..], &outcome.sends].concat();
        rules.assumptions.sort_sends(&mut sends);
        Self { local: outcome.local, inbox: self.inbox.clone(), sends }
    }
}

/// The probability of reaching some progress, and the events of one way there.
#[derive(Clone)]
struct Path {
    weight: Weight,
    events: Vec<RoundEvent>,
}

impl Path {
    fn then(&self, chance: Weight, event: RoundEvent) -> Result<Self, WorldError> {
        let events = [&self.events[..], &[event]].concat();
        Ok(Self { weight: times(self.weight, chance)?, events })
    }
}

/// The merged paths through a part of a turn.
#[derive(Default)]
struct Paths(BTreeMap<Progress, Path>);

impl Paths {
    fn beginning(local: u32, inbox: &[Flight], weight: Weight) -> Self {
        let progress = Progress { local, inbox: inbox.to_vec(), sends: Vec::new() };
        Self(BTreeMap::from([(progress, Path { weight, events: Vec::new() })]))
    }

    fn add(&mut self, progress: Progress, path: Path) -> Result<(), WorldError> {
        if let Some(known) = self.0.get_mut(&progress) {
            known.weight = known.weight.checked_add(&path.weight).ok_or(WorldError::Probability)?;
        } else if self.0.len() == MAX_PATHS {
            return Err(WorldError::NotInLockstep);
        } else if !path.weight.is_zero() {
            self.0.insert(progress, path);
        }
        Ok(())
    }

    /// Splits each path into one that loses this message, and one that keeps it.
    fn losing(self, flight: Flight, loss: Weight) -> Result<Self, WorldError> {
        let mut split = Self::default();
        for (progress, path) in self.0 {
            let mut rest = progress.clone();
            rest.inbox.retain(|it| *it != flight);
            split.add(rest, path.then(loss, RoundEvent::Lost { flight })?)?;
            split
                .add(progress, Path { weight: times(path.weight, Weight::ONE - loss)?, ..path })?;
        }
        Ok(split)
    }

    fn has_results_of(&self, other: &Self) -> bool {
        let [ours, theirs] =
            [self, other].map(|paths| paths.0.iter().map(|it| (it.0, it.1.weight)));
        ours.eq(theirs)
    }

    fn into_endings(self) -> Arc<[Ending]> {
        let ending = |(Progress { local, sends, .. }, Path { weight, events })| {
            (Outcome { weight, local, sends }, events)
        };
        self.0.into_iter().map(ending).collect()
    }
}

/// Lists the messages that can arrive next, by their indices in the inbox, with their probabilities.
type Next = fn(&[Flight]) -> Vec<(usize, Weight)>;

fn the_first(_: &[Flight]) -> Vec<(usize, Weight)> {
    vec![(0, Weight::ONE)]
}

/// Each message is drawn with the same probability. On an ordered link, the first message arrives in its place.
fn any(inbox: &[Flight]) -> Vec<(usize, Weight)> {
    let is_first = |flight: &Flight| inbox.iter().all(|other| !flight.is_behind(*other));
    let chance = |flight: &Flight| {
        let followers = inbox.iter().filter(|other| other.is_behind(*flight)).count();
        Weight::new(1 + followers as u128, inbox.len() as u128)
    };
    let firsts = inbox.iter().enumerate().filter(|(_, flight)| is_first(flight));
    firsts.map(|(index, flight)| (index, chance(flight))).collect()
}

struct Runner<'a> {
    rules: &'a Rules,
    steps: &'a mut Steps,
}

impl Runner<'_> {
    fn arrivals_commute(&mut self, local: u32, inbox: &[Flight]) -> Result<bool, WorldError> {
        let kept = self.receive(local, inbox, the_first)?;
        Ok(kept.has_results_of(&self.receive(local, inbox, any)?))
    }

    /// Delivers or loses each message of the inbox.
    ///
    /// A lost message must not hold up those behind it. So if a link has a queue, all losses come first.
    /// Otherwise each message is lost in its turn, which gives the same results with fewer paths.
    fn receive(&mut self, local: u32, inbox: &[Flight], next: Next) -> Result<Paths, WorldError> {
        let mut loss = self.rules.faults.loss.chance();
        let mut paths = Paths::beginning(local, inbox, Weight::ONE);
        if inbox.iter().any(|flight| flight.ticks > 0) {
            paths = inbox.iter().try_fold(paths, |paths, flight| paths.losing(*flight, loss))?;
            loss = Weight::ZERO;
        }
        for _ in inbox {
            paths = self.receive_next(paths, next, loss)?;
        }
        Ok(paths)
    }

    /// Delivers or loses one more message on each path that has one left.
    fn receive_next(
        &mut self,
        paths: Paths,
        next: Next,
        loss: Weight,
    ) -> Result<Paths, WorldError> {
        let mut longer = Paths::default();
        for (progress, path) in paths.0 {
            if progress.inbox.is_empty() {
                longer.add(progress, path)?;
                continue;
            }
            for (index, chance) in next(&progress.inbox) {
                let mut rest = progress.clone();
                let flight = rest.inbox.remove(index);
                let arrives = times(chance, Weight::ONE - loss)?;
                let outcomes = self.steps.outcomes(self.rules, rest.local, flight.input())?;
                for (number, outcome) in outcomes.iter().enumerate() {
                    let sent = outcome.sends.len();
                    let event = RoundEvent::Delivered { flight, outcome: number, sent };
                    let delivered = path.then(times(arrives, outcome.weight)?, event)?;
                    longer.add(rest.after(outcome, self.rules), delivered)?;
                }
                if !loss.is_zero() {
                    longer
                        .add(rest, path.then(times(chance, loss)?, RoundEvent::Lost { flight })?)?;
                }
            }
        }
        Ok(longer)
    }

    fn timers_commute(&mut self, local: u32) -> Result<bool, WorldError> {
        let due = Vec::from_iter(self.steps.summary(local).due().map(|armed| armed.timer));
        if due.len() > MAX_WATCHED_TIMERS {
            return Ok(false);
        }
        let kept = self.fire(local, &due, Weight::ONE)?;
        for order in &permutations(&due)[1..] {
            if !kept.has_results_of(&self.fire(local, order, Weight::ONE)?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn fire_by_deadline(&mut self, local: u32) -> Result<Paths, WorldError> {
        let due = self.steps.summary(local).due();
        let due =
            Vec::from_iter(due.map(|it| (it.deadline.expect("the order is drawn"), it.timer)));
        let branches = every_branch(|random| draw_order(&due, random));
        let mut orders = BTreeMap::<Vec<u32>, Weight>::new();
        for branch in branches.map_err(|_| WorldError::NotInLockstep)? {
            let weight = orders.entry(branch.value).or_default();
            *weight = weight.checked_add(&branch.weight).ok_or(WorldError::Probability)?;
        }
        if orders.len() > MAX_PATHS {
            return Err(WorldError::NotInLockstep);
        }
        let mut paths = Paths::default();
        for (order, weight) in orders {
            for (progress, path) in self.fire(local, &order, weight)?.0 {
                paths.add(progress, path)?;
            }
        }
        Ok(paths)
    }

    /// Fires the timers with these interned keys, except those that an earlier one has cancelled or set anew.
    fn fire(&mut self, local: u32, order: &[u32], weight: Weight) -> Result<Paths, WorldError> {
        let node = self.steps.summary(local).me.place();
        let mut paths = Paths::beginning(local, &[], weight);
        for &timer in order {
            for (progress, path) in std::mem::take(&mut paths).0 {
                let mut timers = self.steps.summary(progress.local).timers.iter();
                let Some(index) = timers.position(|it| it.timer == timer && it.is_due()) else {
                    paths.add(progress, path)?;
                    continue;
                };
                let index = index as u8;
                let outcomes =
                    self.steps.outcomes(self.rules, progress.local, NodeInput::Timer(index))?;
                for (number, outcome) in outcomes.iter().enumerate() {
                    let sent = outcome.sends.len();
                    let event = RoundEvent::Timer { node, index, outcome: number, sent };
                    paths.add(
                        progress.after(outcome, self.rules),
                        path.then(outcome.weight, event)?,
                    )?;
                }
            }
        }
        Ok(paths)
    }
}
