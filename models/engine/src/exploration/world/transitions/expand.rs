//! The transition relation of a *world* (a model of a cluster): the enabled actions of a state, and
//! their outcomes.
//!
//! This file uses the following terms:
//!
//! - The *scheduler* orders the events. The *adversary* injects faults, and has a *budget* for each
//!   kind of fault.
//! - An *action* is a choice of the scheduler or the adversary.
//! - An *outcome* is one random result of an action.
//! - A step is *torn* if its node crashes during it.
//! - A `Flight` is a message in flight, and `local` is the interned state of one node.
//!
//! In a timed world, deadlines are relative and count down in ticks. With absolute time, no state
//! would ever repeat. A tick is an action, and is enabled only when no timer must fire and no
//! message must arrive.
//!
//! Timers that are armed during a node's start have jitter: they may fire at any tick of their
//! delay, and must fire by the last one. The scheduler decides at each tick whether to fire such a
//! timer. Choosing a deadline in advance would give the same runs, but more states.

use num_traits::{CheckedMul, One, Zero};

use super::actions::{Action, Kind, MessageHandle};
use super::cost::Cost;
use super::state::{ANONYMOUS, Budgets, Flight};
use super::successors::Successors;
use crate::draws::{Branch, every_branch};
use crate::world::nodes::machines::LocalSummary;
use crate::world::nodes::steps::{Outcome, Outcomes, Steps};
use crate::world::{NodeInput, Partition, Rules, Scheduler, State, Tally, WorldError};
use crate::{ModelPeer, Weight};

impl Rules {
    /// See [`World::first_states`](crate::world::World::first_states).
    pub(crate) fn first_states(&self, steps: &mut Steps) -> Result<Successors, WorldError> {
        let mut states = vec![(Weight::one(), self.unstarted(steps))];
        for (node, input) in self.initial_events() {
            let mut next = Vec::new();
            for (weight, state) in states {
                let local = state.locals[usize::from(node)];
                for outcome in steps.outcomes(self, local, input)?.iter() {
                    let mut after = state.clone();
                    self.apply(steps, &mut after, node, outcome);
                    next.push((times(weight, outcome.weight)?, after));
                }
            }
            states = next;
        }
        let mut first = Successors::default();
        for (weight, state) in states {
            first.emit(weight, &self.at_beginning(steps, &state)?);
        }
        first.close(Action::whole(Kind::NextRound), 0)?;
        Ok(first)
    }

    /// The events before the initial state: nodes start, and the first requests are made.
    pub(crate) fn initial_events(&self) -> Vec<(u8, NodeInput)> {
        let early = self.group.iter().filter(|me| !self.latecomers.contains(me));
        let starts = early.map(|me| (me.place(), NodeInput::Start));
        let receivers = self.first_requests.iter().enumerate();
        let requests = receivers.map(|(index, node)| (node.place(), NodeInput::First(index as u8)));
        starts.chain(requests).collect()
    }

    /// The state just before this node starts or restarts; `None` if it cannot.
    pub(crate) fn about_to_start(
        &self,
        steps: &mut Steps,
        state: &State,
        node: u8,
    ) -> Result<Option<State>, WorldError> {
        let local = state.locals[usize::from(node)];
        let summary = steps.summary(local);
        if !summary.started {
            return Ok(Some(state.clone()));
        }
        let Some(life) = self.next_life(state, summary) else { return Ok(None) };
        let mut about = state.clone();
        about.left.restarts -= 1;
        about.locals[usize::from(node)] = if self.is_durable {
            steps.outcomes(self, local, NodeInput::Recover)?[0].local
        } else {
            steps.machines.unstarted(life)
        };
        Ok(Some(about))
    }

    /// The index in `lives()` of a crashed node's next incarnation. Returns `None` if the node
    /// cannot restart now.
    pub(crate) fn next_life(&self, state: &State, machine: &LocalSummary) -> Option<usize> {
        if machine.alive || state.left.restarts == 0 {
            return None;
        }
        let next = machine.me.next_life()?;
        self.lives().position(|me| me == next)
    }

    /// Whether this incarnation of a node is running, so that it can receive a message.
    pub(crate) fn is_running(&self, steps: &Steps, state: &State, peer: ModelPeer) -> bool {
        let local = steps.summary(state.locals[peer.index()]);
        local.alive && local.me == peer
    }

    /// Turns the state after the initial events into an initial state, by beginning the first round
    /// if the scheduler has rounds.
    pub(crate) fn at_beginning(
        &self,
        steps: &mut Steps,
        state: &State,
    ) -> Result<State, WorldError> {
        match self.scheduler {
            Scheduler::Rounds | Scheduler::Lockstep => self.next_round(steps, state),
            Scheduler::Asynchronous { .. } | Scheduler::Prompt { .. } | Scheduler::Timed { .. } => {
                Ok(state.clone())
            }
        }
    }

    /// The state after a tick. Returns `None` if a timer must fire or a message must arrive first.
    /// Also returns `None` if the tick would change nothing.
    pub(crate) fn after_tick(
        &self,
        steps: &mut Steps,
        state: &State,
    ) -> Result<Option<State>, WorldError> {
        let must_act = |&local: &u32| steps.summary(local).must_act();
        let must_arrive = |flight: &Flight| flight.ticks == 0;
        if state.locals.iter().any(must_act) || state.flights.iter().any(must_arrive) {
            return Ok(None);
        }
        let mut next = self.next_round(steps, state)?;
        next.flights.iter_mut().for_each(|flight| flight.ticks -= 1);
        Ok((next != *state).then_some(next))
    }

    /// The state at the beginning of the next round.
    pub(crate) fn next_round(&self, steps: &mut Steps, state: &State) -> Result<State, WorldError> {
        let mut next = state.clone();
        for local in &mut next.locals {
            *local = steps.outcomes(self, *local, NodeInput::Time)?[0].local;
        }
        Ok(next)
    }

    /// The state after the node has crashed.
    pub(crate) fn after_crash(
        &self,
        steps: &mut Steps,
        state: &State,
        node: u8,
    ) -> Result<State, WorldError> {
        let mut crashed = state.clone();
        let local = &mut crashed.locals[usize::from(node)];
        *local = steps.outcomes(self, *local, NodeInput::Crash)?[0].local;
        Ok(crashed)
    }

    /// The state before any node has started, with full fault budgets.
    pub(crate) fn unstarted(&self, steps: &mut Steps) -> State {
        let unstarted = (0..self.group.len()).map(|life| steps.machines.unstarted(life));
        let left = Budgets {
            losses: self.faults.loss.budget(),
            duplications: self.faults.duplication.budget(),
            crashes: self.faults.crash.budget(),
            restarts: self.restarts,
            partitions: self.partitions,
        };
        State { locals: unstarted.collect(), left, ..State::default() }
    }

    /// Writes all enabled actions of a state into `out`, which is empty.
    pub(crate) fn expand(
        &self,
        steps: &mut Steps,
        state: &State,
        out: &mut Successors,
    ) -> Result<(), WorldError> {
        if self.scheduler == Scheduler::Lockstep {
            return self.round(steps, state, out);
        }
        if let Some(hosting) = &self.hosting {
            return hosting.expand(self, steps, state, out);
        }
        let mut expansion = Expansion { rules: self, steps, state, out };
        // In the next two cases the state is intermediate: the adversary must decide which messages
        // survive before anything else happens.
        if !state.torn.is_empty() {
            return expansion.torn_messages();
        }
        if self.is_overfull(state) {
            return expansion.overflow_drops();
        }
        expansion.requests()?;
        expansion.starts()?;
        let timers_were_due = expansion.timers()?;
        expansion.deliveries()?;
        expansion.forgeries()?;
        expansion.crashes()?;
        let round_is_over = !timers_were_due && state.flights.is_empty();
        if self.scheduler == Scheduler::Rounds && round_is_over {
            expansion.next_round()?;
        }
        if let Scheduler::Timed { .. } = self.scheduler {
            expansion.tick()?;
        }
        Ok(())
    }

    /// Whether the `Prompt` scheduler holds back this node's timers until messages have arrived.
    pub(crate) fn must_wait(&self, steps: &Steps, state: &State, node: u8) -> bool {
        let Scheduler::Prompt { in_flight } = self.scheduler else { return false };
        let me = steps.summary(state.locals[usize::from(node)]).me;
        state.flights.len() >= in_flight
            || state.flights.iter().any(|flight| flight.to == me || flight.from == me)
    }

    /// Whether more messages are in flight than the network's capacity.
    pub(crate) fn is_overfull(&self, state: &State) -> bool {
        match self.scheduler {
            Scheduler::Asynchronous { in_flight } => state.flights.len() > in_flight,
            Scheduler::Rounds
            | Scheduler::Lockstep
            | Scheduler::Prompt { .. }
            | Scheduler::Timed { .. } => false,
        }
    }

    /// Applies the outcome of a step to a state; returns the number of messages sent.
    pub(crate) fn apply(
        &self,
        steps: &mut Steps,
        state: &mut State,
        node: u8,
        outcome: &Outcome,
    ) -> usize {
        state.locals[usize::from(node)] = outcome.local;
        let (before, me) = (state.flights.len(), steps.summary(outcome.local).me);
        self.flights(me, outcome).for_each(|flight| self.send(state, flight));
        let sent = state.flights.len() - before;
        steps.tally.astray += (outcome.sends.len() - sent) as u64;
        sent
    }

    /// The state after a step, complete or torn by a crash, and the number of messages sent.
    pub(crate) fn after(
        &self,
        steps: &mut Steps,
        state: &State,
        node: u8,
        outcome: &Outcome,
        torn: bool,
    ) -> Result<(State, usize), WorldError> {
        if torn {
            return Ok((self.tear(steps, state, node, outcome)?, 0));
        }
        let mut after = state.clone();
        let sent = self.apply(steps, &mut after, node, outcome);
        Ok((after, sent))
    }

    /// The state after a *torn* step: one during which the node crashes. Each message of the step
    /// may still be sent. A durable node keeps its state from after the step; any other node keeps
    /// its state from before.
    fn tear(
        &self,
        steps: &mut Steps,
        state: &State,
        node: u8,
        outcome: &Outcome,
    ) -> Result<State, WorldError> {
        let mut after = state.clone();
        let local = &mut after.locals[usize::from(node)];
        let kept = if self.is_durable { outcome.local } else { *local };
        *local = steps.outcomes(self, kept, NodeInput::Crash)?[0].local;
        after.left.crashes -= 1;
        let me = steps.summary(outcome.local).me;
        after.torn.extend(self.flights(me, outcome));
        steps.tally.astray += (outcome.sends.len() - after.torn.len()) as u64;
        Ok(after)
    }

    /// Applies one outcome of a step to the state `base`, and encodes the result into `out`.
    /// `arrived`, if given, is the message that the step consumed. `base` still has it in flight,
    /// so it is removed here.
    fn write(
        &self,
        (me, outcome): (ModelPeer, &Outcome),
        (weight, base, arrived): (Weight, &State, Option<Flight>),
        tally: &mut Tally,
        out: &mut Successors,
    ) {
        let (mut sent, machine) = (0, (me.place(), outcome.local));
        let flights = self.flights(me, outcome).inspect(|_| sent += 1);
        out.emit_with(weight, |bytes| base.encode_after(machine, arrived, flights, bytes));
        tally.astray += (outcome.sends.len() - sent) as u64;
    }

    /// The messages that an outcome puts in flight, sorted. Messages to peers outside the cluster
    /// are left out.
    fn flights(&self, me: ModelPeer, outcome: &Outcome) -> impl Iterator<Item = Flight> {
        let (size, from) = (self.size(), if self.anonymous_senders { ANONYMOUS } else { me });
        let within = outcome.sends.iter().filter(move |(to, _)| to.place() < size);
        let ticks = if let Scheduler::Timed { delay } = self.scheduler { delay } else { 0 };
        within.map(move |&(to, message)| Flight { to, from, message, ticks })
    }
}

/// The expansion of one state. Its methods append the enabled actions to `out`, kind by kind.
struct Expansion<'a> {
    rules: &'a Rules,
    steps: &'a mut Steps,
    state: &'a State,
    out: &'a mut Successors,
}

impl Expansion<'_> {
    fn local(&self, node: u8) -> &LocalSummary {
        self.steps.summary(self.state.locals[usize::from(node)])
    }

    /// Adds the actions after a crash within a step: send one more of the step's messages, or
    /// discard all that remain.
    fn torn_messages(&mut self) -> Result<(), WorldError> {
        for flight in distinct(&self.state.torn) {
            let mut after = self.state.clone();
            after.leave(flight);
            self.out.add_steps(Weight::ONE, 0, 1)?;
            self.certain(Kind::Leave(MessageHandle(flight)), &after)?;
        }
        let mut after = self.state.clone();
        after.torn.clear();
        self.certain(Kind::LeaveNoMore, &after)
    }

    /// Adds the actions of an overfull network, each of which drops one message. Any message can be
    /// dropped, since some real queues drop the newest and others the oldest.
    fn overflow_drops(&mut self) -> Result<(), WorldError> {
        for flight in distinct(&self.state.flights) {
            let mut after = self.state.clone();
            after.remove(flight);
            self.steps.tally.crowded_out += 1;
            self.certain(Kind::CrowdOut(MessageHandle(flight)), &after)?;
        }
        Ok(())
    }

    fn requests(&mut self) -> Result<(), WorldError> {
        for (index, node) in self.rules.requests.iter().enumerate() {
            if self.state.issued >> index & 1 == 0 && self.local(node.place()).alive {
                let mut base = self.state.clone();
                base.issued |= 1 << index;
                let (kind, index) = (Kind::Request(index as u8), index as u8);
                self.step(kind, node.place(), NodeInput::Request(index), &base)?;
            }
        }
        Ok(())
    }

    /// Adds the late starts and restarts.
    fn starts(&mut self) -> Result<(), WorldError> {
        for node in 0..self.rules.size() {
            if !self.local(node).alive
                && let Some(base) = self.rules.about_to_start(self.steps, self.state, node)?
            {
                let is_again = self.local(node).started;
                let Tally { late_starts, restarts, .. } = &mut self.steps.tally;
                *(if is_again { restarts } else { late_starts }) += 1;
                self.step(Kind::Start { node }, node, NodeInput::Start, &base)?;
            }
        }
        Ok(())
    }

    /// Adds the actions in which a running node receives a forged message.
    ///
    /// A forged message arrives directly, without being in flight first. The adversary can forge it
    /// at any time, so putting it in flight would add states but no behaviour.
    ///
    /// Forgeries are exempt from fairness. Otherwise every fair run would have to contain them, and
    /// a liveness property could hold only thanks to the attacker.
    fn forgeries(&mut self) -> Result<(), WorldError> {
        for (index, &forged) in self.rules.forgeries.iter().enumerate() {
            let to = forged.to.place();
            if self.local(to).alive {
                self.steps.tally.forgeries += 1;
                self.step(Kind::Forge(index as u8), to, forged.input(), self.state)?;
            }
        }
        Ok(())
    }

    /// Adds an action for each timer that may fire. Returns whether there was one.
    fn timers(&mut self) -> Result<bool, WorldError> {
        let mut any = false;
        for node in 0..self.rules.size() {
            if self.rules.must_wait(self.steps, self.state, node) {
                continue;
            }
            for index in 0..self.local(node).timers.len() {
                let armed = self.local(node).timers[index];
                if armed.is_due() {
                    any = true;
                    let (index, timer) = (index as u8, armed.timer);
                    let kind = Kind::Timer { node, place: index, timer };
                    self.step(kind, node, NodeInput::Timer(index), self.state)?;
                }
            }
        }
        Ok(any)
    }

    /// Adds the delivery of each message in flight, and the faults that can hit the message.
    fn deliveries(&mut self) -> Result<(), WorldError> {
        let (faults, left) = (self.rules.faults, self.state.left);
        let is_sure = !faults.are_random()
            && left.crashes == 0
            && self.rules.partitions == 0
            && !faults.loss.may_occur(left.losses)
            && !faults.duplication.may_occur(left.duplications);
        for flight in distinct(&self.state.flights) {
            if is_sure && self.rules.is_running(self.steps, self.state, flight.to) {
                let arrives = (Kind::Deliver(MessageHandle(flight)), flight.input());
                let local = self.state.locals[flight.to.index()];
                self.whole_step(arrives, local, self.state, Some(flight))?;
                continue;
            }
            let mut arrived = std::mem::take(&mut self.out.scratch.arrived);
            arrived.copy_from(self.state);
            arrived.remove(flight);
            arrived.let_through(flight);
            self.deliver(Kind::Deliver(MessageHandle(flight)), flight, &arrived)?;
            if self.state.partition.cuts(flight) {
                // The partition drops the message, which spends no loss budget. `let_through` above
                // healed the partition for the delivery, so restore it.
                arrived.partition = self.state.partition;
                self.certain(Kind::Lose(MessageHandle(flight)), &arrived)?;
            } else if faults.loss.may_occur(left.losses) {
                arrived.left.losses = left.losses.saturating_sub(1);
                self.steps.tally.losses += 1;
                self.certain(Kind::Lose(MessageHandle(flight)), &arrived)?;
            }
            self.out.scratch.arrived = arrived;
            if faults.duplication.may_occur(left.duplications) {
                let mut copied = self.state.clone();
                copied.left.duplications = left.duplications.saturating_sub(1);
                copied.let_through(flight);
                self.steps.tally.duplications += 1;
                self.deliver(Kind::DeliverCopy(MessageHandle(flight)), flight, &copied)?;
            }
            if self.state.may_split_at(flight) {
                self.split(flight)?;
            }
        }
        Ok(())
    }

    /// Adds the action in which a new partition drops this message. Its outcomes are the possible
    /// divisions of the cluster.
    fn split(&mut self, flight: Flight) -> Result<(), WorldError> {
        let drawn = every_branch(|random| Partition::draw(flight, self.rules.size(), random));
        let drawn = drawn.map_err(|error| WorldError::Draws {
            node: flight.to.place(),
            error,
            event: "a partition begins".into(),
        })?;
        let start = self.out.len();
        for Branch { weight, value: partition, .. } in drawn {
            let mut after = self.state.clone();
            after.split(partition, flight);
            self.out.emit(weight, &after);
        }
        self.steps.partitions += 1;
        self.out.close(Action { kind: Kind::Lose(MessageHandle(flight)), torn: true }, start)
    }

    fn deliver(&mut self, kind: Kind, flight: Flight, base: &State) -> Result<(), WorldError> {
        if !self.rules.is_running(self.steps, self.state, flight.to) {
            return self.certain(kind, base);
        }
        self.step(kind, flight.to.place(), flight.input(), base)
    }

    fn crashes(&mut self) -> Result<(), WorldError> {
        if self.state.left.crashes == 0 {
            return Ok(());
        }
        for node in 0..self.rules.size() {
            if self.local(node).alive {
                let mut base = self.state.clone();
                base.left.crashes -= 1;
                let crashed = self.rules.after_crash(self.steps, &base, node)?;
                self.steps.tally.crashes += 1;
                self.certain(Kind::Crash { node }, &crashed)?;
            }
        }
        Ok(())
    }

    fn next_round(&mut self) -> Result<(), WorldError> {
        let next = self.rules.next_round(self.steps, self.state)?;
        if next == *self.state {
            return Ok(());
        }
        self.certain(Kind::NextRound, &next)
    }

    fn tick(&mut self) -> Result<(), WorldError> {
        match self.rules.after_tick(self.steps, self.state)? {
            Some(next) => self.certain(Kind::Tick, &next),
            None => Ok(()),
        }
    }

    /// Adds an action whose only outcome is the state `after`.
    fn certain(&mut self, kind: Kind, after: &State) -> Result<(), WorldError> {
        let start = self.out.len();
        self.out.emit(Weight::one(), after);
        self.out.close(Action::whole(kind), start)
    }

    /// Adds a step of a node. If the crash budget allows it, also adds the variant in which the
    /// node crashes within the step.
    fn step(
        &mut self,
        kind: Kind,
        node: u8,
        input: NodeInput,
        base: &State,
    ) -> Result<(), WorldError> {
        let local = base.locals[usize::from(node)];
        if base.left.crashes == 0 && !self.rules.faults.are_random() {
            return self.whole_step((kind, input), local, base, None);
        }
        let outcomes = self.steps.outcomes(self.rules, local, input)?;
        self.attempt(Action::whole(kind), node, &outcomes, base)?;
        if base.left.crashes == 0 {
            return Ok(());
        }
        // If the step sends nothing, a crash within it is equivalent to a crash before it, and
        // needs no action of its own. Requests and starts are exceptions: they happen only once,
        // and the torn step consumes them.
        let sends = outcomes.iter().any(|outcome| !outcome.sends.is_empty());
        let comes_once = matches!(kind, Kind::Request(_) | Kind::Start { .. });
        if sends || comes_once {
            self.steps.tally.crashes += 1;
            self.attempt(Action { kind, torn: true }, node, &outcomes, base)?;
        }
        Ok(())
    }

    /// The fast path for a step without possible faults: encodes the successor without building it.
    fn whole_step(
        &mut self,
        (kind, input): (Kind, NodeInput),
        local: u32,
        base: &State,
        arrived: Option<Flight>,
    ) -> Result<(), WorldError> {
        let (start, me) = (self.out.len(), self.steps.summary(local).me);
        let (outcomes, tally) = self.steps.outcomes_and_tally(self.rules, local, input)?;
        for outcome in outcomes.iter() {
            self.rules.write((me, outcome), (outcome.weight, base, arrived), tally, self.out);
        }
        self.out.close_at(outcomes.cost, Action::whole(kind), start)
    }

    fn attempt(
        &mut self,
        action: Action,
        node: u8,
        outcomes: &Outcomes,
        base: &State,
    ) -> Result<(), WorldError> {
        let start = self.out.len();
        if self.rules.faults.are_random() {
            self.act_with_random_faults(action, node, outcomes, base)?;
        } else {
            self.act(action, node, outcomes, base, Weight::ONE)?;
        }
        self.out.close(action, start)
    }

    /// Emits the outcomes of a step under random faults. First the message may be lost. If it is
    /// not, the node may crash. Otherwise the node acts, and a copy of the message may stay in
    /// flight.
    fn act_with_random_faults(
        &mut self,
        action: Action,
        node: u8,
        outcomes: &Outcomes,
        base: &State,
    ) -> Result<(), WorldError> {
        let faults = self.rules.faults;
        let (loss, duplication) = match action.kind {
            Kind::Deliver(_) => (faults.loss.chance(), faults.duplication.chance()),
            _ => (Weight::zero(), Weight::zero()),
        };
        let crash = (Weight::one() - loss) * faults.crash.chance();
        if !loss.is_zero() {
            self.steps.tally.losses += 1;
            self.out.emit(loss, base);
        }
        if !crash.is_zero() {
            let crashed = self.rules.after_crash(self.steps, base, node)?;
            self.steps.tally.crashes += 1;
            self.out.emit(crash, &crashed);
        }
        let acts = Weight::one() - loss - crash;
        let once = times(acts, Weight::one() - duplication)?;
        self.act(action, node, outcomes, base, once)?;
        if let Kind::Deliver(MessageHandle(flight)) = action.kind
            && !duplication.is_zero()
        {
            self.steps.tally.duplications += 1;
            let mut copied = base.clone();
            copied.send(flight);
            self.act(action, node, outcomes, &copied, times(acts, duplication)?)?;
        }
        Ok(())
    }

    /// Emits the outcomes of a step, with their probabilities scaled by `weight`.
    fn act(
        &mut self,
        action: Action,
        node: u8,
        outcomes: &Outcomes,
        base: &State,
        weight: Weight,
    ) -> Result<(), WorldError> {
        if weight.is_zero() {
            return Ok(());
        }
        for outcome in outcomes.iter() {
            let weight = times(weight, outcome.weight)?;
            if action.torn {
                let torn = self.rules.tear(self.steps, base, node, outcome)?;
                self.out.emit(weight, &torn);
                continue;
            }
            let me = self.steps.summary(outcome.local).me;
            self.rules.write((me, outcome), (weight, base, None), &mut self.steps.tally, self.out);
        }
        // Do not count the messages of a torn step here. `torn_messages` counts each message that
        // the adversary lets out.
        let cost = if action.torn { &Cost::STEP } else { &outcomes.cost };
        self.out.add_cost(weight, cost)
    }
}

/// The elements of a sorted list without duplicates.
pub(crate) fn distinct(flights: &[Flight]) -> impl Iterator<Item = Flight> {
    flights.chunk_by(|one, other| one == other).map(|equal| equal[0])
}

/// The product of two probabilities.
pub(crate) fn times(one: Weight, other: Weight) -> Result<Weight, WorldError> {
    if one.is_one() {
        return Ok(other);
    }
    one.checked_mul(&other).ok_or(WorldError::Probability)
}
