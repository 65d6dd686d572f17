//! The model checker's cache of *steps*. In a step, one node handles one input.
//!
//! The same state of one node, its *local state*, occurs in many states of the modelled cluster
//! (the *world*). So the outcomes of each pair of local state and input are computed once, and then
//! looked up. A step has several outcomes if its handler makes random *draws*.
//!
//! A *hosted* node models a cluster member that runs a user's protocol. It gets its *view* of the
//! running peers from a modelled failure detector.

use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;

use hashbrown::HashMap;
use num_traits::CheckedAdd;
use rumormill_contract::{Change, Randomness};

use super::machines::{LocalSummary, Machines};
use crate::draws::DrawError;
use crate::world::evidence::difference::{by_result, results};
use crate::world::hosted::{PeerList, Variants, take_reads_view};
use crate::world::symmetry::Renamed;
use crate::world::transitions::cost::Cost;
use crate::world::transitions::lockstep::Turns;
use crate::world::transitions::state::ANONYMOUS;
use crate::world::{Rules, WorldError};
use crate::{ModelPeer, Weight};

/// An input to one node: an event for its handler, or a change that the world makes to it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum NodeInput {
    Start,
    Message {
        from: ModelPeer,
        message: u32,
    },
    /// The armed timer with this index fires.
    Timer(u8),
    /// The application makes the request with this index in `Setting::requests`.
    Request(u8),
    /// The application makes the request with this index in `Setting::first_requests`.
    First(u8),
    /// A new round begins, or a tick has passed.
    Time,
    Crash,
    /// A crashed node becomes its next incarnation, and recovers its durable state.
    Recover,
    /// A hosted node crashes and becomes this incarnation, which has not started yet.
    Restart(ModelPeer),
    /// A hosted node gets this view for its next step.
    View(PeerList),
    /// The view of a hosted node changes.
    Change(Change<ModelPeer>),
    /// The request with this index is made as a *call*, whose caller waits for an answer. `after`
    /// has a bit for each call that was answered before this one began.
    Call {
        index: u8,
        after: u32,
    },
    /// A hosted node receives the request with this index, but will crash before storing the
    /// result. The request has no effect.
    Lost(u8),
}

/// One outcome of a node's step, with its probability.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outcome {
    pub(crate) weight: Weight,
    /// The node's interned local state after the step.
    pub(crate) local: u32,
    /// The sent messages, as pairs of receiver and interned message, in the order of `Assumptions::sort_sends`.
    pub(crate) sends: Vec<(ModelPeer, u32)>,
}

/// All outcomes of one input to a node.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Outcomes {
    list: Vec<Outcome>,
    /// The cost of the step.
    pub(crate) cost: Cost,
    /// Whether a hosted node may have read its view in at least one outcome. If not, the step need
    /// not be tried with other views.
    pub(crate) reads_view: bool,
    /// See [`Machines::take_postponed`].
    pub(crate) postponed: Box<[u32]>,
}

impl Deref for Outcomes {
    type Target = [Outcome];

    fn deref(&self) -> &[Outcome] {
        &self.list
    }
}

/// Counters of handler calls, faults and exceeded limits, over all expanded states.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tally {
    /// How often the node's handler ran.
    pub handled: u64,
    /// How often a step hit one of its limits (`Effects::overflow`).
    pub overflow: u64,
    /// The number of view changes that a protocol layer undid within the same step
    /// (`Effects::undone_changes`). A nonzero value means that two layers make conflicting changes.
    pub undone_changes: u64,
    /// How often the full network dropped a message.
    pub crowded_out: u64,
    /// How many messages were sent to a peer outside the cluster.
    pub astray: u64,
    /// How often a message was lost by a fault.
    pub losses: u64,
    /// How often a message was delivered and stayed in flight.
    pub duplications: u64,
    /// How often a node crashed, within a step or between two.
    pub crashes: u64,
    /// How often a node started late.
    pub late_starts: u64,
    /// How often a node that had crashed started again.
    pub restarts: u64,
    /// How often a forged message was received.
    pub forgeries: u64,
}

impl Outcome {
    /// Whether two outcomes are equal except for their probabilities.
    pub(crate) fn is_alike(&self, other: &Self) -> bool {
        self.local == other.local && self.sends == other.sends
    }
}

/// The cache of all steps of single nodes so far.
pub struct Steps<M: ?Sized = dyn Machines> {
    /// The index in `known` for each local state and input.
    indices: HashMap<(u32, NodeInput), u32>,
    known: Vec<Arc<Outcomes>>,
    pub(crate) renamed: Renamed,
    pub(crate) variants: Variants,
    pub(crate) turns: Turns,
    pub(crate) tally: Tally,
    /// How often a partition began.
    pub(crate) partitions: u64,
    /// The union of [`Outcomes::postponed`] over all steps.
    pub(crate) ever_postponed: BTreeSet<u32>,
    /// The largest number of messages that one step has sent.
    pub(crate) largest_burst: usize,
    pub(crate) machines: M,
}

impl<M> Steps<M> {
    pub(crate) fn new(machines: M) -> Self {
        let (indices, known, renamed, variants, tally) = Default::default();
        Self {
            indices,
            known,
            renamed,
            variants,
            turns: Turns::default(),
            tally,
            partitions: 0,
            ever_postponed: BTreeSet::new(),
            largest_burst: 0,
            machines,
        }
    }
}

impl Steps {
    /// The summary of a local state.
    pub(crate) fn summary(&self, local: u32) -> &LocalSummary {
        self.machines.summary(local)
    }

    /// A rough estimate of the memory in use. The true size of a protocol's state is unknown.
    pub fn bytes(&self) -> usize {
        const LOCAL_STATE: usize = 512;
        self.machines.locals() * LOCAL_STATE
            + self.known.len() * (size_of::<Outcomes>() + 4 * size_of::<Outcome>())
            + self.indices.allocation_size()
    }

    /// The outcomes of an input to a node, with their probabilities.
    pub(crate) fn outcomes(
        &mut self,
        rules: &Rules,
        local: u32,
        input: NodeInput,
    ) -> Result<Arc<Outcomes>, WorldError> {
        let index = self.memoised(rules, local, input)?;
        Ok(self.known[index].clone())
    }

    /// Like [`outcomes`](Self::outcomes), but borrowed, together with the tally.
    pub(crate) fn outcomes_and_tally(
        &mut self,
        rules: &Rules,
        local: u32,
        input: NodeInput,
    ) -> Result<(&Outcomes, &mut Tally), WorldError> {
        let index = self.memoised(rules, local, input)?;
        Ok((&self.known[index], &mut self.tally))
    }

    /// The index of the step's outcomes in `known`, computing them if needed.
    fn memoised(
        &mut self,
        rules: &Rules,
        local: u32,
        input: NodeInput,
    ) -> Result<usize, WorldError> {
        if let Some(&index) = self.indices.get(&(local, input)) {
            return Ok(index as usize);
        }
        let outcomes = self.run(rules, local, input)?;
        // Run the handler a second time, to detect hidden state that would make the cached outcomes
        // wrong.
        let tally = self.tally;
        let again = self.run(rules, local, input)?;
        self.tally = tally;
        if again != outcomes {
            let error = DrawError::Impure;
            let node = self.summary(local).me.place();
            let event =
                self.machines.event(local, rules.with_sender(self.summary(local).me, input));
            return Err(WorldError::Draws { node, error, event });
        }
        let whole = outcomes.iter().try_fold(Weight::ZERO, |sum, o| sum.checked_add(&o.weight));
        if whole != Some(Weight::ONE) {
            return Err(WorldError::Probability);
        }
        let cost = Cost::of_step(&outcomes, rules.size()).ok_or(WorldError::Probability)?;
        let index = self.known.len();
        let reads_view = take_reads_view();
        if reads_view {
            self.watch_view(rules, local, input);
            take_reads_view();
        }
        let postponed = self.machines.take_postponed().into_boxed_slice();
        self.ever_postponed.extend(&postponed);
        let bursts = outcomes.iter().map(|it| it.sends.len());
        self.largest_burst = bursts.fold(self.largest_burst, usize::max);
        self.known.push(Arc::new(Outcomes { list: outcomes, cost, reads_view, postponed }));
        self.indices.insert((local, input), index as u32);
        if rules.has_classes() {
            self.renamed.unverified.push((local, input));
        }
        Ok(index)
    }

    /// Lets the node handle the input, once for each sequence of draws.
    ///
    /// If the model omits the senders of messages, the handler must not depend on them. To verify
    /// that, the handler runs with each possible sender, and the outcomes are compared.
    fn run(
        &mut self,
        rules: &Rules,
        local: u32,
        input: NodeInput,
    ) -> Result<Vec<Outcome>, WorldError> {
        let me = self.summary(local).me;
        let mut run = |input| {
            let outcomes = self.machines.outcomes(local, input, &mut self.tally);
            outcomes.and_then(merge).map_err(|error| {
                let event = self.machines.event(local, input);
                WorldError::Draws { node: me.place(), error, event }
            })
        };
        let usual = rules.with_sender(me, input);
        let outcomes = run(usual)?;
        if let NodeInput::Message { from: ANONYMOUS, message } = input {
            for from in rules.others(me).skip(1) {
                let other = NodeInput::Message { from, message };
                let others = run(other)?;
                if others != outcomes {
                    let events = [usual, other].map(|step| self.machines.event(local, step));
                    let [ours, theirs] = [&outcomes, &others].map(|all| by_result(all));
                    let [one, two] = results(&self.machines, &ours, &theirs);
                    let details = format!("{}: {one}; {}: {two}", events[0], events[1]);
                    return Err(WorldError::SenderMatters { node: me.place(), details });
                }
            }
        }
        Ok(outcomes)
    }

    /// Runs the step once with draws from `random`, bypassing the cache.
    pub(crate) fn run_once(
        &mut self,
        rules: &Rules,
        local: u32,
        input: NodeInput,
        random: &mut dyn Randomness,
    ) -> Outcome {
        let input = rules.with_sender(self.summary(local).me, input);
        self.machines.outcome(local, input, random, &mut self.tally)
    }
}

/// Merges equal outcomes and adds their probabilities.
pub(crate) fn merge(outcomes: Vec<Outcome>) -> Result<Vec<Outcome>, DrawError> {
    let mut merged: Vec<Outcome> = Vec::new();
    let mut by_local = HashMap::<u32, Vec<usize>>::new();
    for outcome in outcomes {
        let candidates = by_local.entry(outcome.local).or_default();
        if let Some(&index) = candidates.iter().find(|it| merged[**it].is_alike(&outcome)) {
            let known = &mut merged[index].weight;
            *known = known.checked_add(&outcome.weight).ok_or(DrawError::TooFine)?;
        } else {
            candidates.push(merged.len());
            merged.push(outcome);
        }
    }
    Ok(merged)
}
