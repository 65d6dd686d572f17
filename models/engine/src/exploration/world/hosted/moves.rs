//! Lists the enabled actions (*moves*) of a state, and their outcomes. The model is a cluster whose
//! nodes run a user's protocol.
//!
//! A node's *view* lists the peers that it believes to be running. The failure detector can make
//! *mistakes*, so one event may yield several moves: one with the correct view, and others with
//! wrong views.

use rumormill_contract::Change;

use super::Hosting;
use super::detector::Membership;
use super::environment::Environment;
use super::timeliness::has_waiting_timer;
use super::variants::Variant;
use crate::world::evidence::explain::{Acted, InternedStep, ResolvedAction};
use crate::world::nodes::steps::{Outcome, Steps};
use crate::world::transitions::assumptions::Delays;
use crate::world::transitions::expand::distinct;
use crate::world::transitions::state::Flight;
use crate::world::{
    Action, FairnessConstraint, Kind, MessageHandle, NodeInput, Partition, Rules, State,
    Successors, WorldError,
};
use crate::{ModelPeer, Weight};

/// The action by which an empty network releases the timers that have waited for it.
pub(super) const RELEASE: Kind = Kind::NextRound;

/// An enabled action.
struct Move {
    kind: Kind,
    /// Whether the step uses a wrong view, or fires a timer early. Liveness assumes that such steps eventually
    /// cease.
    is_mistake: bool,
    result: Consequence,
}

/// Identifies an action across states. Several moves can share a label. For example, one delivery
/// has the same label under every view, and one crash has the same label for every restart address.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Label {
    pub(super) kind: Kind,
    /// The node and the change, if the action changes a view.
    pub(super) view_change: Option<(u8, Change<ModelPeer>)>,
}

impl Move {
    fn label(&self) -> Label {
        let view_change = match self.result {
            Consequence::Step { node, input: NodeInput::Change(change), .. } => {
                Some((node, change))
            }
            _ => None,
        };
        Label { kind: self.kind, view_change }
    }
}

enum Consequence {
    Step {
        node: u8,
        input: NodeInput,
        variant: Variant,
    },
    /// The state after an action in which no node takes a step.
    State(State),
}

/// The enabled actions of one state. The actions with a wrong view come last.
pub(super) struct Moves<'a> {
    pub(super) environment: Environment<'a>,
    state: &'a State,
    list: Vec<Move>,
}

impl Hosting {
    /// Writes all enabled actions of a state into `out`, which is empty.
    pub(crate) fn expand(
        &self,
        rules: &Rules,
        steps: &mut Steps,
        state: &State,
        out: &mut Successors,
    ) -> Result<(), WorldError> {
        let moves = Moves::of(self, rules, steps, state)?;
        for Move { kind, is_mistake, result } in &moves.list {
            let start = out.len();
            match result {
                Consequence::State(after) => out.emit(Weight::ONE, after),
                Consequence::Step { node, variant, .. } => {
                    let base = rules.before_step(steps, state, *kind)?;
                    for it in variant.outcomes.iter() {
                        out.emit_with(it.weight, |bytes| moves.encode(&base, *node, it, bytes));
                    }
                }
            }
            out.close(Action::whole(*kind), start)?;
            out.mistakes += usize::from(*is_mistake);
        }
        Ok(())
    }

    /// The timers that each action sets anew or cancels, in the order of [`expand`](Self::expand).
    pub(crate) fn postponed(
        &self,
        rules: &Rules,
        steps: &mut Steps,
        state: &State,
    ) -> Result<Vec<Vec<FairnessConstraint>>, WorldError> {
        let timers = |it: Move| match it.result {
            Consequence::State(_) => Vec::new(),
            Consequence::Step { node, variant, .. } => {
                let keys = variant.outcomes.postponed.iter();
                keys.map(|&timer| FairnessConstraint::Timer { node, timer }).collect()
            }
        };
        Ok(Moves::of(self, rules, steps, state)?.list.into_iter().map(timers).collect())
    }

    /// For each action in the order of `expand`, a state that it reaches by sending a
    /// chosen message. A message to a crashed node counts, although it is never in flight.
    pub fn sending(
        &self,
        rules: &Rules,
        steps: &mut Steps,
        state: &State,
        is_chosen: &[bool],
    ) -> Result<Vec<Option<Vec<u8>>>, WorldError> {
        let moves = Moves::of(self, rules, steps, state)?;
        let sends =
            |it: &&Outcome| it.sends.iter().any(|(_, message)| is_chosen[*message as usize]);
        let successor = |Move { kind, result, .. }: &Move| {
            let Consequence::Step { node, variant, .. } = result else { return Ok(None) };
            let Some(outcome) = variant.outcomes.iter().find(sends) else { return Ok(None) };
            let mut after = Vec::new();
            moves.encode(&rules.before_step(steps, state, *kind)?, *node, outcome, &mut after);
            Ok(Some(after))
        };
        moves.list.iter().map(successor).collect()
    }

    /// Finds the first action that leads from `state` to `goal`, and returns its steps.
    ///
    /// If the two states are equal, the result also has every timer that fires without changing the
    /// state. Otherwise a printed cycle would seem to starve those timers.
    pub(crate) fn explain(
        &self,
        rules: &Rules,
        steps: &mut Steps,
        state: &State,
        goal: &[u8],
    ) -> Result<Option<Vec<InternedStep>>, WorldError> {
        let (moves, mut happened) = (Moves::of(self, rules, steps, state)?, Vec::new());
        let stays = state.encoded() == goal;
        for it in &moves.list {
            let is_idle_timer = stays && matches!(it.kind, Kind::Timer { .. }) && !it.is_mistake;
            if happened.is_empty() || is_idle_timer {
                happened.extend(moves.explain(steps, it, goal)?);
            }
        }
        let is_found = !happened.is_empty();
        // The release of the timers is no event that a reader would recognise.
        happened.retain(|it| !matches!(it, InternedStep::NextRound));
        Ok(is_found.then_some(happened))
    }
}

impl<'a> Moves<'a> {
    pub(super) fn of(
        hosting: &'a Hosting,
        rules: &'a Rules,
        steps: &mut Steps,
        state: &'a State,
    ) -> Result<Self, WorldError> {
        let (membership, list) = (Membership::of(steps, state), Vec::with_capacity(32));
        let mut moves =
            Self { environment: Environment { hosting, rules, membership }, state, list };
        // While the network exceeds its bound, the only possible action is to drop a message.
        if rules.is_overfull(state) {
            steps.tally.crowded_out += 1;
            distinct(&state.flights).for_each(|flight| moves.lose(Kind::CrowdOut, flight));
            return Ok(moves);
        }
        if rules.assumptions.timers_wait()
            && !membership.is_busy(state)
            && has_waiting_timer(steps, state)
        {
            moves.without_step(RELEASE, rules.next_round(steps, state)?);
            // Forcing the release saves states. But the runs of the unbounded search do not take it.
            if !rules.assumptions.allow_any_delay() {
                return Ok(moves);
            }
        }
        let after = state.locals.iter().map(|&local| steps.summary(local).answered).sum();
        for index in hosting.open_requests(rules, steps, state) {
            let node = rules.requests[usize::from(index)].place();
            moves.step(steps, Kind::Request(index), node, hosting.request(index, after))?;
        }
        for (node, me) in (0..).zip(membership.current.iter()) {
            if membership.running.contains(me) {
                moves.timers(steps, node)?;
                moves.changes(steps, node)?;
                moves.crashes(steps, node)?;
            } else {
                moves.step(steps, Kind::Start { node }, node, NodeInput::Start)?;
            }
        }
        distinct(&state.flights).try_for_each(|flight| moves.deliveries(steps, flight))?;
        moves.list.sort_by_key(|it| it.is_mistake);
        if rules.ends_mistakes.as_ref().is_some_and(|it| it(&steps.machines, state)) {
            moves.drop_mistakes();
        }
        Ok(moves)
    }

    /// Removes the steps with a wrong view, the wrong changes of a view, and the early timers.
    pub(super) fn drop_mistakes(&mut self) {
        let is_wrong = |(_, change)| self.environment.is_mistake(change);
        self.list.retain(|it| !it.is_mistake && !it.label().view_change.is_some_and(is_wrong));
    }

    /// The distinct labels of the moves.
    pub(super) fn labels(&self) -> Vec<Label> {
        // Steps with a wrong view can be skipped: each has the same label as a step with the
        // correct view.
        let has_own_label = |it: &&Move| !it.is_mistake || it.kind == Kind::ViewChange;
        let mut labels = Vec::from_iter(self.list.iter().filter(has_own_label).map(Move::label));
        labels.dedup();
        labels
    }

    /// The states that the moves with this label can lead to.
    pub(super) fn states_after(
        &self,
        steps: &mut Steps,
        label: Label,
    ) -> Result<Vec<State>, WorldError> {
        let mut states = Vec::new();
        for Move { kind, result, .. } in self.list.iter().filter(|it| it.label() == label) {
            match result {
                Consequence::State(after) => states.push(after.clone()),
                Consequence::Step { node, variant, .. } => {
                    for outcome in variant.outcomes.iter() {
                        let mut after =
                            self.environment.rules.before_step(steps, self.state, *kind)?;
                        after.locals[usize::from(*node)] = outcome.local;
                        self.send(&mut after, *node, outcome);
                        states.push(after);
                    }
                }
            }
        }
        Ok(states)
    }

    fn local(&self, node: u8) -> u32 {
        self.state.locals[usize::from(node)]
    }

    fn me(&self, node: u8) -> ModelPeer {
        self.environment.membership.current[usize::from(node)]
    }

    fn timers(&mut self, steps: &mut Steps, node: u8) -> Result<(), WorldError> {
        for place in 0..steps.summary(self.local(node)).timers.len() as u8 {
            let armed = steps.summary(self.local(node)).timers[usize::from(place)];
            let is_early = !armed.is_due() && self.environment.membership.is_busy(self.state);
            if is_early && self.environment.rules.assumptions.delays == Delays::Short {
                continue;
            }
            let first = self.list.len();
            let kind = Kind::Timer { node, place, timer: armed.timer };
            self.step(steps, kind, node, NodeInput::Timer(place))?;
            self.list[first..].iter_mut().for_each(|it| it.is_mistake |= is_early);
        }
        Ok(())
    }

    fn changes(&mut self, steps: &mut Steps, node: u8) -> Result<(), WorldError> {
        for change in self.environment.view_changes(steps, self.local(node))? {
            self.step(steps, Kind::ViewChange, node, NodeInput::Change(change))?;
        }
        Ok(())
    }

    fn crashes(&mut self, steps: &mut Steps, node: u8) -> Result<(), WorldError> {
        if self.state.left.crashes == 0 {
            return Ok(());
        }
        let (environment, local) = (self.environment, self.local(node));
        for next in environment.next_incarnations(self.me(node)) {
            let mut after = self.state.clone();
            after.left.crashes -= 1;
            after.flights.retain(|flight| flight.to != self.me(node));
            after.locals[usize::from(node)] =
                steps.outcomes(environment.rules, local, NodeInput::Restart(next))?[0].local;
            for issued in environment.issued_after_crash(steps, local, self.state.issued) {
                self.without_step(Kind::Crash { node }, State { issued, ..after.clone() });
            }
        }
        Ok(())
    }

    fn deliveries(&mut self, steps: &mut Steps, flight: Flight) -> Result<(), WorldError> {
        let Environment { hosting, membership, .. } = self.environment;
        let is_first_on_link = flight.ticks == 0;
        if is_first_on_link && membership.running.contains(&flight.to) {
            let (node, handle) = (membership.node_of(flight.to), MessageHandle(flight));
            self.step(steps, Kind::Deliver(handle), node, flight.input())?;
            if self.state.left.duplications > 0 {
                self.step(steps, Kind::DeliverCopy(handle), node, flight.input())?;
            }
        }
        // An ordered link loses a message only when it could arrive instead, so that fairness can protect it.
        let can_be_lost = hosting.loss && is_first_on_link;
        // A crashed sender's last messages can be missing even if the network loses nothing. The sender may
        // have crashed just before they got out.
        let is_last_on_link = || self.state.flights.iter().all(|other| !other.is_behind(flight));
        if can_be_lost || !membership.running.contains(&flight.from) && is_last_on_link() {
            self.lose(Kind::Lose, flight);
        }
        Ok(())
    }

    fn lose(&mut self, kind: fn(MessageHandle) -> Kind, flight: Flight) {
        let mut after = self.state.clone();
        self.environment.rules.remove(&mut after, flight);
        self.without_step(kind(MessageHandle(flight)), after);
    }

    fn without_step(&mut self, kind: Kind, after: State) {
        self.list.push(Move { kind, is_mistake: false, result: Consequence::State(after) });
    }

    fn step(
        &mut self,
        steps: &mut Steps,
        kind: Kind,
        node: u8,
        input: NodeInput,
    ) -> Result<(), WorldError> {
        // Outside an overlay, a wrong change needs no flag, because liveness checks already ignore
        // states in which a view is wrong.
        let is_suspicion = kind == Kind::ViewChange && self.environment.hosting.is_overlay;
        for (index, it) in
            self.environment.variants(steps, self.local(node), input)?.iter().enumerate()
        {
            let result = Consequence::Step { node, input, variant: it.clone() };
            self.list.push(Move { kind, is_mistake: index > 0 || is_suspicion, result });
        }
        Ok(())
    }

    fn send(&self, state: &mut State, node: u8, outcome: &Outcome) {
        for flight in self.environment.sent(self.me(node), outcome) {
            self.environment.rules.send(state, flight);
        }
    }

    /// Appends the encoded state after a step.
    fn encode(&self, base: &State, node: u8, outcome: &Outcome, bytes: &mut Vec<u8>) {
        if self.environment.rules.assumptions.ordered_links {
            let mut after = base.clone();
            after.locals[usize::from(node)] = outcome.local;
            self.send(&mut after, node, outcome);
            return after.encode(bytes);
        }
        let sent = self.environment.sent(self.me(node), outcome);
        base.encode_after((node, outcome.local), None, sent, bytes);
    }

    /// The steps by which a move leads to the goal; none if it cannot.
    fn explain(
        &self,
        steps: &mut Steps,
        &Move { kind, ref result, .. }: &Move,
        goal: &[u8],
    ) -> Result<Vec<InternedStep>, WorldError> {
        let Self { environment: Environment { rules, .. }, state, .. } = *self;
        match *result {
            Consequence::State(ref after) if after.encoded() != goal => Ok(Vec::new()),
            Consequence::State(ref after) => {
                let (mut happened, lost) = (Vec::new(), after.issued & !state.issued);
                for (index, to) in (0_u8..).zip(&rules.requests).filter(|it| lost >> it.0 & 1 == 1)
                {
                    let (local, input) = (self.local(to.place()), NodeInput::Lost(index));
                    let outcomes = steps.outcomes(rules, local, input)?;
                    let acted = rules.acted(steps, (local, None), input, &outcomes[0]);
                    happened.push(InternedStep::Acted(acted));
                }
                if let ResolvedAction::Other(fault) =
                    rules.resolve(steps, state, kind, Partition::NONE)
                {
                    happened.extend(fault);
                }
                Ok(happened)
            }
            Consequence::Step { node, input, variant: Variant { view, ref outcomes } } => {
                let base = rules.before_step(steps, state, kind)?;
                let outcome = outcomes.iter().find(|outcome| {
                    let mut after = Vec::new();
                    self.encode(&base, node, outcome, &mut after);
                    after == goal
                });
                let from =
                    if let NodeInput::Message { from, .. } = input { Some(from) } else { None };
                let copied = matches!(kind, Kind::DeliverCopy(_));
                let acted = |it| rules.acted(steps, (self.local(node), from), input, it);
                let step = outcome.map(|it| Acted { view, copied, ..acted(it) });
                Ok(Vec::from_iter(step.map(InternedStep::Acted)))
            }
        }
    }
}
