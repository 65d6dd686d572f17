//! Decides safety properties without a bound on the messages in flight. It works on the *hosted
//! world*, the model of a cluster that runs a user's protocol.
//!
//! A state has a local state and an inbox for each node. Properties see only the local states. Any
//! message may be lost or delayed for ever; the nodes cannot tell which. So a state with extra
//! messages can do everything that the state without them can. This is a coverability problem.
//! Four reductions keep the search small:
//!
//! - **Subsumption** ([`visited`]): a state is skipped if another has the same local states and larger inboxes.
//! - **Closure** ([`sites`]): some messages, such as heartbeats, can be sent again and again
//!   without changing any node. The receiver's inbox gets an endless supply of them.
//! - **Widening** ([`bag`]): more than a few copies of a message count as an endless supply, too.
//! - **Pruning** ([`pruning`]): a message that has no effect on its receiver is removed from the inbox.
//!
//! Subsumption and closure are exact. Widening and pruning are guesses, which are verified before
//! any verdict:
//!
//! - Widening can add behaviour. So a counterexample or a witness counts only if it [replays](replay) in the
//!   hosted world. Otherwise the search begins again, and counts more copies exactly.
//! - Pruning can hide behaviour. So after each complete search (a *pass*), the pruned messages are
//!   checked. If one could have had an effect later, the next pass keeps it. Invariants are
//!   reported to hold only when this check finds nothing.

mod bag;
mod locals;
mod pruning;
mod quiet;
mod replay;
mod sites;
mod visited;

use super::MAX_NODES;
use super::detector::Membership;
use super::safety::{SafetyProperties, Violation};
use crate::explore::{Limit, Limits};
use crate::progress::ProgressPrinter;
use crate::world::nodes::steps::Steps;
use crate::world::transitions::state::Budgets;
use crate::world::{Engine, Growth, State, WorldError};
use locals::Locals;
use replay::{Schedule, Stage};
use sites::{Cover, Sites};
use visited::{Novelty, Visited};

/// An interned value for each node. The entries beyond the size of the cluster are 0.
type PerNode = [u32; MAX_NODES as usize];

/// The maximum number of copies of one message that are counted exactly.
const MAX_COPIES: u8 = 8;
/// The threshold for detecting a pass that would never end.
///
/// Widening gives an endless supply of a message. If a handler counts the copies, each delivery
/// yields a new state. Replaying such a path needs more and more duplicated messages. The pass is
/// abandoned once the path needs this many more duplicates than the user allows.
const RUNAWAY_DUPLICATES: usize = 3;
/// The search gives up after `COMPARISONS_PER_STATE * limits.states` subsumption tests. This bounds
/// the time when many states differ only in their inboxes.
const COMPARISONS_PER_STATE: usize = 256;
/// The maximum number of distinct messages in an inbox. Nodes that answer each other with ever new
/// messages, and never change, would otherwise keep the closure of one state going for ever.
pub(super) const MAX_MESSAGES: usize = 1024;
/// The number of expanded states between two checks of the memory.
const WATCH_EVERY: u32 = 256;

/// The result of a search that has decided all safety properties, or has refuted one.
pub enum Verdict {
    /// All invariants hold. A `sometimes` property that is still unwitnessed never holds.
    Holds {
        /// The number of states that were visited.
        states: u32,
        /// Whether any node has sent a message.
        has_messages: bool,
    },
    /// An invariant fails.
    Violated(Violation),
}

/// Why the search has given up.
#[derive(Debug, thiserror::Error)]
pub enum Undecided {
    /// The search has reached one of its limits.
    #[error("it has reached the limit of {0}")]
    Limit(Limit),
    /// Comparing the sets of messages in flight takes too long.
    #[error("the same node states occur with too many sets of messages in flight")]
    Comparisons,
    /// Copies of a message cannot be counted as "many".
    #[error("the verdict depends on the exact number of copies of a message")]
    Copies,
    /// A node has too many different messages in flight.
    #[error("over {MAX_MESSAGES} different messages can be in flight to one node")]
    Messages,
    /// A predicate is not a function of the state.
    #[error("a predicate gives different results for the same state")]
    Impure,
    /// The world has refused a step.
    #[error(transparent)]
    World(#[from] WorldError),
}

/// A test of the nodes and the requests of a state. The state's other fields are not set.
pub(super) type IsTarget<'a> = dyn Fn(&mut Steps, &State) -> Result<bool, WorldError> + 'a;

/// The question whether a run can reach certain node states.
#[derive(Clone, Copy)]
pub struct Query<'a> {
    /// If set, runs begin at this [settled](super::Hosting::is_settled) state, and their only faults
    /// are losses. Otherwise runs begin at the initial states, and can have all faults.
    pub(super) calmly_from: Option<&'a State>,
    pub(super) is_target: &'a IsTarget<'a>,
    /// The budget of duplicates that the run must leave unspent.
    pub(super) spare_duplicates: u8,
}

impl<'a> Query<'a> {
    pub fn new(is_target: &'a IsTarget<'a>) -> Self {
        Self { calmly_from: None, is_target, spare_duplicates: 0 }
    }
}

/// The answer to a [`Query`].
pub enum Reachability {
    /// A run to a target, which has replayed in the hosted world.
    Reached(Vec<State>),
    /// No target is reachable. The list has each reachable combination of node states, with its
    /// remaining faults and an empty network. Widening may have added unreachable combinations.
    Unreachable(Vec<State>),
}

impl Engine {
    /// Decides the safety properties of a hosted world that has no bound on its network.
    pub fn search_unbounded(
        &self,
        properties: &mut SafetyProperties,
        limits: Limits,
    ) -> Result<Verdict, Undecided> {
        let steps = &mut *self.steps();
        let mut search =
            Search::new(self, steps, Query::new(&|_, _| Ok(false)), properties, limits)?;
        if let Some(Found::Violation(violation)) = search.run()? {
            return Ok(Verdict::Violated(violation));
        }
        let has_messages = search.sites.locals.bags.has_messages();
        Ok(Verdict::Holds { states: search.visited.len(), has_messages })
    }

    /// Answers a query, unless the search first meets the violation of an invariant.
    pub fn reach(
        &self,
        query: Query<'_>,
        properties: &mut SafetyProperties,
        limits: Limits,
    ) -> Result<Result<Reachability, Violation>, Undecided> {
        let steps = &mut *self.steps();
        let mut search = Search::new(self, steps, query, properties, limits)?;
        Ok(match search.run()? {
            Some(Found::Violation(violation)) => Err(violation),
            Some(Found::Target(run)) => Ok(Reachability::Reached(run)),
            None => {
                let states = search.visited.combinations().map(|it| search.emptied(&it));
                Ok(Reachability::Unreachable(states.collect()))
            }
        })
    }
}

struct Search<'a> {
    engine: &'a Engine,
    query: Query<'a>,
    initial: Vec<State>,
    sites: Sites<'a>,
    /// The states of the current pass.
    visited: Visited,
    properties: &'a mut SafetyProperties,
    limits: Limits,
    progress: ProgressPrinter<std::io::Stderr>,
}

/// A run that ends the search.
enum Found {
    Violation(Violation),
    Target(Vec<State>),
}

/// How one breadth-first pass has ended.
enum Pass {
    /// No invariant fails. `reached` has a bit for each `sometimes` property that held in some
    /// state. That state may exist only because of widening, so the bit alone does not prove the
    /// property.
    Complete {
        reached: u64,
    },
    Found(Found),
    /// Widening has led to a run that the hosted world does not have.
    TooCoarse,
}

impl<'a> Search<'a> {
    fn new(
        engine: &'a Engine,
        steps: &'a mut Steps,
        query: Query<'a>,
        properties: &'a mut SafetyProperties,
        limits: Limits,
    ) -> Result<Self, WorldError> {
        let initial = match query.calmly_from {
            Some(state) => vec![State { left: Budgets::default(), ..state.clone() }],
            None => {
                engine.rules.first_states(steps)?.states().map(|it| engine.decoded(it)).collect()
            }
        };
        let sites = Sites::new(Locals::new(engine, steps, query.calmly_from.is_some()));
        let progress = ProgressPrinter::on_terminal();
        let visited = Visited::default();
        Ok(Self { engine, query, initial, sites, visited, properties, limits, progress })
    }

    /// Repeats passes until one is conclusive. The number of allowed restarts begins at 0 and grows
    /// by one at a time, because restarts multiply the states and most bugs need none.
    fn run(&mut self) -> Result<Option<Found>, Undecided> {
        let (mut copies, mut restarts) = (1, 0);
        loop {
            self.sites.begin_pass(copies, restarts);
            match self.pass()? {
                Pass::Found(found) => return Ok(Some(found)),
                Pass::Complete { .. } if !self.sites.verify_pruning() => {}
                Pass::Complete { .. } if restarts < self.initial[0].left.crashes => restarts += 1,
                Pass::Complete { reached } if reached & self.properties.unwitnessed == 0 => {
                    return Ok(None);
                }
                _ if copies < MAX_COPIES => copies *= 2,
                _ => return Err(Undecided::Copies),
            }
        }
    }

    fn pass(&mut self) -> Result<Pass, Undecided> {
        self.visited = Visited::default();
        let mut found = Vec::new();
        for state in &self.initial {
            found.push(self.sites.initial(state)?);
        }
        let (mut parent, mut reached, mut nodes) = (None, 0, State::default());
        for expanded in 1_u32.. {
            for state in found.drain(..) {
                // Properties see only the local states, so each combination of them is checked once.
                // But a later visit may have the spare duplicates that the first one lacked.
                match self.visited.insert(&self.sites, state, parent) {
                    Novelty::NewLocals => {}
                    Novelty::NewMessages if self.query.spare_duplicates > 0 => {}
                    Novelty::NewMessages | Novelty::Subsumed => continue,
                }
                self.sites.write_nodes(&state, &mut nodes);
                match self.properties.check(self.sites.locals.steps, &nodes) {
                    Ok(0) => {}
                    Ok(holding) => {
                        reached |= holding;
                        if self.replay_latest()?.is_some() {
                            self.properties.unwitnessed &= !holding;
                        }
                    }
                    Err(failure) => {
                        let Some(run) = self.replay_latest()? else { return Ok(Pass::TooCoarse) };
                        return Ok(Pass::Found(Found::Violation(Violation::new(failure, &run))));
                    }
                }
                if state.duplicates >= self.query.spare_duplicates
                    && (self.query.is_target)(self.sites.locals.steps, &nodes)?
                {
                    return Ok(self.replay_target()?);
                }
            }
            self.stay_within_limits(expanded)?;
            if expanded.is_power_of_two() && self.is_running_away()? {
                return Ok(Pass::TooCoarse);
            }
            let Some((number, state)) = self.visited.next_to_expand() else { break };
            parent = Some(number);
            self.sites.successors(&state, |_, next| found.push(next))?;
        }
        Ok(Pass::Complete { reached })
    }

    fn replay_target(&mut self) -> Result<Pass, WorldError> {
        let spare = self.query.spare_duplicates;
        Ok(match self.replay_latest()? {
            Some(run) if run.iter().all(|it| it.left.duplications >= spare) => {
                Pass::Found(Found::Target(run))
            }
            _ => Pass::TooCoarse,
        })
    }

    /// The state of the hosted world that remains when all messages are lost.
    fn emptied(&self, cover: &Cover) -> State {
        let mut state = State { left: self.initial[0].left, ..State::default() };
        self.sites.write_nodes(cover, &mut state);
        let restarts = |it: &State| Membership::of(self.sites.locals.steps, it).restarts();
        state.left.crashes -= restarts(&state) - restarts(&self.initial[0]);
        state.left.duplications = cover.duplicates;
        state
    }

    fn stay_within_limits(&mut self, expanded: u32) -> Result<(), Undecided> {
        let (states, limits) = (self.visited.len(), self.limits);
        if states as usize > limits.states {
            return Err(Undecided::Limit(Limit::States(limits.states)));
        } else if self.visited.comparisons / COMPARISONS_PER_STATE as u64 > limits.states as u64 {
            return Err(Undecided::Comparisons);
        } else if self.sites.has_overflowed {
            return Err(Undecided::Messages);
        } else if expanded.is_multiple_of(WATCH_EVERY) {
            let bytes = self.visited.bytes() + self.sites.bytes();
            if bytes > limits.bytes {
                return Err(Undecided::Limit(Limit::Bytes(limits.bytes)));
            }
            let megabytes = bytes >> 20;
            let growth = Growth::suffix(|| Growth::of_all(&self.sites.locals.steps.machines));
            self.progress.print(&format_args!(
                "{states} states found in this pass, {megabytes} MB; the limits are {limits}{growth}"
            ));
        }
        Ok(())
    }

    /// Whether a handler seems to count the copies of a widened message. That yields new states for ever,
    /// and the limits would notice it only much later.
    fn is_running_away(&mut self) -> Result<bool, WorldError> {
        let allowed = usize::from(self.engine.hosting().duplicates);
        Ok(self.schedule_latest()?.duplicates() >= allowed + RUNAWAY_DUPLICATES)
    }

    /// Replays the path to the most recently found state as a run of the hosted world. Returns
    /// `None` if the replay fails.
    fn replay_latest(&mut self) -> Result<Option<Vec<State>>, WorldError> {
        self.schedule_latest()?.replay(self.engine, &mut self.sites.locals)
    }

    fn schedule_latest(&mut self) -> Result<Schedule, WorldError> {
        let path = self.visited.path_to_latest();
        let mut stages = Vec::new();
        for pair in path.windows(2) {
            let mut step = None;
            self.sites.successors(&pair[0], |transition, next| {
                step = step.or((next == pair[1]).then_some(transition));
            })?;
            let step = step.expect("a state is a successor of its parent");
            stages.push(Stage { idle: self.sites.idle_transitions(&pair[0])?, step });
        }
        let initial = self.initial.iter().find(|it| self.sites.initial(it) == Ok(path[0]));
        let initial = initial.expect("a path begins with an initial state").clone();
        Ok(Schedule::new(&self.sites.locals, initial, &stages))
    }
}
