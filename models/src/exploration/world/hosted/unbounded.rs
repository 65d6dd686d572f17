//! Decides safety properties without a bound on the messages in flight. It works on the *hosted
//! world*, the model of a cluster that runs a user's protocol.
//!
//! A state has a local state and an inbox for each node. Properties see only the local states. Any
//! message may be lost, which here means that it is never delivered. So a state with extra messages
//! can do everything that the state without them can. This makes the problem a coverability search.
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
use super::safety::{SafetyProperties, Violation};
use crate::explore::{Limit, Limits};
use crate::progress::ProgressPrinter;
use crate::world::{Engine, State, WorldError};
use locals::Locals;
use replay::{Schedule, Stage};
use sites::Sites;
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
/// The number of expanded states between two checks of the memory.
const WATCH_EVERY: u32 = 256;

/// The result of a search that has decided all safety properties, or has refuted one.
pub(crate) enum Verdict {
    /// All invariants hold. A `sometimes` property that is still unwitnessed never holds.
    Holds {
        states: u32,
        has_messages: bool,
    },
    Violated(Violation),
}

/// Why the search has given up.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Undecided {
    #[error("it has reached the limit of {0}")]
    Limit(Limit),
    #[error("the same node states occur with too many sets of messages in flight")]
    Comparisons,
    #[error("the verdict depends on the exact number of copies of a message")]
    Copies,
    #[error(transparent)]
    World(#[from] WorldError),
}

impl Engine {
    /// Searches a hosted world that has unlimited loss and no bound on its network.
    pub(crate) fn search_unbounded(
        &self,
        properties: &mut SafetyProperties,
        limits: Limits,
    ) -> Result<Verdict, Undecided> {
        let initial = self.first_states()?.states().map(|it| self.decoded(it)).collect();
        let steps = &mut *self.steps();
        let sites = Sites::new(Locals::new(self, steps));
        let progress = ProgressPrinter::on_terminal();
        let visited = Visited::default();
        Search { engine: self, initial, sites, visited, properties, limits, progress }.run()
    }
}

struct Search<'a> {
    engine: &'a Engine,
    initial: Vec<State>,
    sites: Sites<'a>,
    /// The states of the current pass.
    visited: Visited,
    properties: &'a mut SafetyProperties,
    limits: Limits,
    progress: ProgressPrinter<std::io::Stderr>,
}

/// How one breadth-first pass has ended.
enum Pass {
    /// No invariant fails. `reached` has a bit for each `sometimes` property that held in some
    /// state. That state may exist only because of widening, so the bit alone does not prove the
    /// property.
    Complete {
        reached: u64,
    },
    Violated(Violation),
    /// Widening has led to a run that the hosted world does not have.
    TooCoarse,
}

impl Search<'_> {
    /// Repeats passes until one is conclusive. The number of allowed restarts begins at 0 and grows
    /// by one at a time, because restarts multiply the states and most bugs need none.
    fn run(mut self) -> Result<Verdict, Undecided> {
        let (mut copies, mut restarts) = (1, 0);
        loop {
            self.sites.begin_pass(copies, restarts);
            match self.pass()? {
                Pass::Violated(violation) => return Ok(Verdict::Violated(violation)),
                Pass::Complete { .. } if !self.sites.verify_pruning() => {}
                Pass::Complete { .. } if restarts < self.engine.hosting().restarts => restarts += 1,
                Pass::Complete { reached } if reached & self.properties.unwitnessed == 0 => {
                    let has_messages = self.sites.locals.bags.has_messages();
                    return Ok(Verdict::Holds { states: self.visited.len(), has_messages });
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
                if self.visited.insert(&self.sites, state, parent) != Novelty::NewLocals {
                    continue;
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
                        let violation =
                            self.replay_latest()?.map(|it| Violation::new(failure, &it));
                        return Ok(violation.map_or(Pass::TooCoarse, Pass::Violated));
                    }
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

    fn stay_within_limits(&mut self, expanded: u32) -> Result<(), Undecided> {
        let (states, limits) = (self.visited.len(), self.limits);
        if states as usize > limits.states {
            return Err(Undecided::Limit(Limit::States(limits.states)));
        } else if self.visited.comparisons / COMPARISONS_PER_STATE as u64 > limits.states as u64 {
            return Err(Undecided::Comparisons);
        } else if expanded.is_multiple_of(WATCH_EVERY) {
            let bytes = self.visited.bytes() + self.sites.bytes();
            if bytes > limits.bytes {
                return Err(Undecided::Limit(Limit::Bytes(limits.bytes)));
            }
            let megabytes = bytes >> 20;
            self.progress.print(&format_args!(
                "{states} states found in this pass, {megabytes} MB; the limits are {limits}"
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
