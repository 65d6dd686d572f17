//! An independent search of the tables, with a queue for each link and a flag for each timer. `explore` must reach
//! the same node states under each assumption.

use std::collections::{BTreeSet, HashSet};
use std::ops::Range;

use rumormill_models::ClusterCheck;
use rumormill_models::check::{Delays, Topology};

use super::{Input, Named, Names, Outcome, Reaction, TIMERS, Table, reachable};

const NODES: usize = 2;
const FUEL: u8 = 2;

#[derive(Clone, Copy, Debug)]
struct Case {
    seed: u32,
    delays: Delays,
    ordered_links: bool,
    loss: bool,
    duplicates: u8,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct State {
    tables: [Table; NODES],
    /// Whether each armed timer may fire.
    timers: [[Option<bool>; TIMERS as usize]; NODES],
    /// The messages in flight to each node.
    inboxes: [Vec<u8>; NODES],
    is_requested: bool,
    duplicates: u8,
}

impl Case {
    fn step(self, mut state: State, node: usize, input: Input) -> State {
        let Reaction { sends, cancels, sets } = state.tables[node].react(input);
        state.inboxes[1 - node].extend(sends.iter().map(|(message, _)| message));
        if !self.ordered_links {
            state.inboxes[1 - node].sort_unstable();
        }
        if let Some(timer) = cancels {
            state.timers[node][usize::from(timer)] = None;
        }
        for (timer, _) in sets {
            let may_fire = self.delays != Delays::Short || matches!(input, Input::Start);
            state.timers[node][usize::from(timer)] = Some(may_fire);
        }
        state
    }

    fn successors(self, state: &State) -> Vec<State> {
        let mut next = Vec::new();
        if !state.is_requested {
            next.push(self.step(State { is_requested: true, ..state.clone() }, 0, Input::Request));
        }
        for node in 0..NODES {
            for timer in (0..TIMERS).filter(|it| state.timers[node][usize::from(*it)] == Some(true))
            {
                let mut fired = state.clone();
                fired.timers[node][usize::from(timer)] = None;
                next.push(self.step(fired, node, Input::Timer(timer)));
            }
            for index in 0..state.inboxes[node].len() {
                let mut without = state.clone();
                let message = Input::Message(without.inboxes[node].remove(index));
                next.extend(self.loss.then(|| without.clone()));
                if index == 0 || !self.ordered_links {
                    next.push(self.step(without, node, message));
                    let spent = state.duplicates.checked_sub(1);
                    let copied = spent.map(|duplicates| State { duplicates, ..state.clone() });
                    next.extend(copied.map(|copied| self.step(copied, node, message)));
                }
            }
        }
        next
    }

    fn by_oracle(self) -> BTreeSet<Vec<Table>> {
        let unstarted = State {
            tables: [0, 1].map(|role| Table::new(self.seed, role, FUEL)),
            timers: Default::default(),
            inboxes: Default::default(),
            is_requested: false,
            duplicates: self.duplicates,
        };
        let mut open =
            vec![(0..NODES).fold(unstarted, |state, node| self.step(state, node, Input::Start))];
        let mut seen = HashSet::new();
        while let Some(mut state) = open.pop() {
            if state.inboxes.iter().all(Vec::is_empty) {
                state.timers.iter_mut().flatten().flatten().for_each(|may_fire| *may_fire = true);
            }
            if seen.insert(state.clone()) {
                open.extend(self.successors(&state));
            }
        }
        seen.into_iter().map(|state| state.tables.to_vec()).collect()
    }

    /// Returns the number of combinations of node states, on which both searches agree.
    fn compare(self) -> Result<usize, Box<dyn std::error::Error>> {
        let node =
            move |role| Named { table: Table::new(self.seed, role, FUEL), names: Names::default() };
        let check = ClusterCheck::from_fn(node).nodes(NODES as u8).topology(Topology::ring(1), 1);
        let check = check.request(0, ()).cold_start(false).restarts(0).in_flight(20);
        let check = check.delays(self.delays).ordered_links(self.ordered_links);
        let check = check.loss(self.loss).duplicates(self.duplicates);
        // Only a liveness property makes the model tell early timers from others.
        let explored = reachable(check.eventually_always("any", |_| true))?;
        assert!(explored == self.by_oracle(), "{self:?}");
        Ok(explored.len())
    }
}

fn compare(seeds: Range<u32>) -> Outcome {
    let total = |delays, ordered_links| {
        let faults = [(false, 0), (true, 0), (false, 1)];
        let cases = seeds.clone().flat_map(|seed| {
            faults.map(|(loss, duplicates)| Case { seed, delays, ordered_links, loss, duplicates })
        });
        cases.map(Case::compare).sum::<Result<usize, _>>()
    };
    let free = total(Delays::Unlimited, false)?;
    let timely = total(Delays::Short, false)?;
    let ordered = total(Delays::Unlimited, true)?;
    assert_eq!(total(Delays::EventuallyShort, false)?, free);
    assert_eq!(total(Delays::EventuallyShort, true)?, ordered);
    assert!(timely < free && ordered < free && total(Delays::Short, true)? < timely.min(ordered));
    Ok(())
}

#[test]
fn an_independent_search_reaches_the_same_states() -> Outcome {
    compare(0..3)
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn an_independent_search_agrees_on_many_tables() -> Outcome {
    compare(3..40)
}
