//! Turns a path of the unbounded search into a concrete run of the cluster model (the *hosted
//! world*). The search tracks the messages in flight only approximately, so its paths are not runs
//! yet.
//!
//! A path omits *idle* transitions, which send messages without changing their node. It also treats
//! some messages as available in any number. But a real run needs one copy of a message for each
//! delivery. The replay tries three sources, in this order:
//!
//! 1. A copy that is already in flight.
//! 2. Idle transitions that send a copy. They are inserted into the run.
//! 3. An earlier delivery of the message, which the network duplicates.
//!
//! Each step is then checked against the hosted world's own transition relation, so a reported run
//! does not depend on the search's reductions being correct.

use hashbrown::HashSet;

use super::locals::Locals;
use crate::world::transitions::state::Flight;
use crate::world::{Engine, NodeInput, State, Successors, WorldError};

/// One state of a path. `idle` lists the idle transitions that are possible in the state, and
/// `step` is the transition to the next state. Transitions are given by their indices in `Locals`.
pub(super) struct Stage {
    pub(super) idle: Vec<u32>,
    pub(super) step: u32,
}

struct Step {
    transition: u32,
    /// Whether a duplicate of the delivered message stays in flight.
    leaves_copy: bool,
}

/// The steps of a run that follows a path.
pub(super) struct Schedule {
    initial: State,
    /// One *slot* for each state of the path. A slot holds the step that leads to the state,
    /// followed by the idle steps that are taken in that state.
    slots: Vec<Vec<Step>>,
    /// The messages that are sent but not yet delivered, each with the index of the slot that sends
    /// it.
    spare: Vec<(Flight, usize)>,
    duplicates: usize,
}

impl Schedule {
    pub(super) fn new(locals: &Locals<'_>, initial: State, path: &[Stage]) -> Self {
        let spare = initial.flights.iter().map(|it| (*it, 0)).collect();
        let mut schedule = Self { initial, slots: vec![Vec::new()], spare, duplicates: 0 };
        for (slot, stage) in path.iter().enumerate() {
            if let Some(message) = received(locals, stage.step)
                && !schedule.obtain(locals, &path[..=slot], message, &mut HashSet::new())
            {
                schedule.duplicate(locals, message);
            }
            schedule.slots.push(Vec::new());
            schedule.append(locals, slot + 1, stage.step);
        }
        schedule
    }

    /// The number of deliveries for which no step has sent a copy.
    pub(super) fn duplicates(&self) -> usize {
        self.duplicates
    }

    /// The states of the run; `None` if the hosted world does not allow one of its steps.
    pub(super) fn replay(
        self,
        engine: &Engine,
        locals: &mut Locals<'_>,
    ) -> Result<Option<Vec<State>>, WorldError> {
        if self.duplicates > self.initial.left.duplications.into() {
            return Ok(None);
        }
        let mut run = vec![self.initial];
        for (index, step) in self.slots.iter().flatten().enumerate() {
            let mut allowed = Successors::default();
            engine.hosting().expand(&engine.rules, locals.steps, &run[index], &mut allowed)?;
            let next = step.apply(locals, run[index].clone());
            let encoded = next.encoded();
            if !allowed.states().any(|it| it == encoded) {
                return Ok(None);
            }
            run.push(next);
        }
        Ok(Some(run))
    }

    /// Reserves a copy of the message for a delivery at the end of `path`. If no spare copy is in
    /// flight by then, inserts idle steps that send a copy. Returns whether a copy was reserved.
    ///
    /// `tried` holds the pairs of message and slot that were already searched. It prevents endless
    /// recursion when idle replies form a cycle.
    fn obtain(
        &mut self,
        locals: &Locals<'_>,
        path: &[Stage],
        message: Flight,
        tried: &mut HashSet<(Flight, usize)>,
    ) -> bool {
        if self.claim(message, path.len()) {
            return true;
        }
        for (slot, stage) in path.iter().enumerate().rev() {
            if !tried.insert((message, slot)) {
                continue;
            }
            for &idle in stage.idle.iter().filter(|it| sent(locals, **it).contains(&message)) {
                let cause = received(locals, idle);
                if cause.is_none_or(|cause| self.obtain(locals, &path[..=slot], cause, tried)) {
                    self.append(locals, slot, idle);
                    return self.claim(message, path.len());
                }
            }
        }
        false
    }

    /// Takes a spare copy that is sent before the slot `end`, if there is one.
    fn claim(&mut self, message: Flight, end: usize) -> bool {
        let index = self.spare.iter().rposition(|it| it.0 == message && it.1 < end);
        index.map(|it| self.spare.remove(it)).is_some()
    }

    /// Makes the network duplicate the message at its latest delivery, so that a copy stays in
    /// flight. If the message was never delivered, the replay will fail.
    fn duplicate(&mut self, locals: &Locals<'_>, message: Flight) {
        self.duplicates += 1;
        let mut steps = self.slots.iter_mut().flatten();
        if let Some(step) = steps.rfind(|it| received(locals, it.transition) == Some(message)) {
            step.leaves_copy = true;
        }
    }

    fn append(&mut self, locals: &Locals<'_>, slot: usize, transition: u32) {
        self.slots[slot].push(Step { transition, leaves_copy: false });
        self.spare.extend(sent(locals, transition).into_iter().map(|it| (it, slot)));
    }
}

impl Step {
    fn apply(&self, locals: &Locals<'_>, mut state: State) -> State {
        let transition = locals.transition(self.transition);
        let after = locals.get(transition.to);
        let before = std::mem::replace(&mut state.locals[usize::from(after.node)], after.machine);
        state.issued |= after.issued;
        if let NodeInput::Restart(_) = transition.input {
            state.left.crashes -= 1;
            state.flights.retain(|it| it.to != locals.steps.summary(before).me);
        } else if self.leaves_copy {
            state.left.duplications -= 1;
        } else if let Some(message) = received(locals, self.transition) {
            state.remove(message);
        }
        sent(locals, self.transition).into_iter().for_each(|it| state.send(it));
        state
    }
}

fn received(locals: &Locals<'_>, transition: u32) -> Option<Flight> {
    let transition = locals.transition(transition);
    let NodeInput::Message { from, message } = transition.input else { return None };
    Some(Flight { to: locals.summary(transition.to).me, from, message, ticks: 0 })
}

fn sent(locals: &Locals<'_>, transition: u32) -> Vec<Flight> {
    let entries = locals.transition(transition).sends.iter().flat_map(|it| locals.bags.get(*it));
    entries.flat_map(|&(message, copies)| std::iter::repeat_n(message, copies.into())).collect()
}
