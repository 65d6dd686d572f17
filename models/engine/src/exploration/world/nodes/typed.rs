//! The part of a *world* (a model of a cluster) that is generic over the protocol.
//!
//! The rest of the model checker refers to node states, messages and timers by interned numbers.
//! This module holds the values behind these numbers, and runs the protocol's handlers on them.

use std::cmp::Ordering;
use std::sync::Arc;

use num_traits::One;
use rumormill_contract::trace::{ReplayError, Replayed, Title, replay};
use rumormill_contract::{Change, Effect, Event, Neighborhood, Node, Protocol, Randomness};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::application::Application;
use super::local::{Armed, Local};
use super::machines::{LocalParts, LocalSummary, Machines, Value};
use super::run::{Clock, Handled, Run};
use super::steps::{NodeInput, Outcome, Tally};
use super::timer_log::{Settings, TimerLog};
use super::views::Views;
use crate::draws::{DrawError, every_branch};
use crate::exact::seeded;
use crate::intern::Interner;
use crate::lists::mapped;
use crate::renaming::{Unreadable, disordered, encode, renamed};
use crate::world::WorldError;
use crate::world::evidence::difference::Difference;
use crate::world::evidence::explain::{Acted, InternedStep};
use crate::world::evidence::reconstruct::InternedExecution;
use crate::world::evidence::render::{Cause, RenderedStep};
use crate::world::transitions::state::ANONYMOUS;
use crate::{ModelPeer, Weight};

/// Derives a node's state after a restart from its state at the crash.
pub(crate) type Recover<X> = Box<dyn Fn(&X) -> X + Send>;

/// Accessors for `HostedNode`, which wraps a user's protocol to model a cluster member.
///
/// `view` returns the peers that the member believes to be running, unless the `Node` stores them.
/// `answered` returns a bit for
/// each request that it has answered. The other functions build the wrapper's internal requests.
pub struct HostAccess<X: Protocol<ModelPeer>> {
    pub(crate) view: fn(&X) -> Option<&[ModelPeer]>,
    pub(crate) set_view: fn(Vec<ModelPeer>) -> X::Request,
    pub(crate) change: fn(Change<ModelPeer>) -> X::Request,
    pub(crate) answered: fn(&X) -> u32,
    pub(crate) call: fn(X::Request, u32) -> X::Request,
    pub(crate) lost: fn(X::Request) -> X::Request,
    /// See [`Machines::ordered_peers`].
    pub(crate) ordered_peers: fn(&Node<ModelPeer, X>) -> &[ModelPeer],
    /// Puts the node's peers into the given order, or sorts them if that is empty.
    pub(crate) reorder: fn(&mut Node<ModelPeer, X>, &[ModelPeer]),
}

/// The nodes of a world and its application, with the interners of all values.
pub(crate) struct TypedMachines<X: Protocol<ModelPeer>, A: Application<X>> {
    /// The initial state of every incarnation of every node. The original nodes are listed before
    /// the restarted ones.
    lives: Arc<[Node<ModelPeer, X>]>,
    recover: Option<Recover<X>>,
    host: Option<HostAccess<X>>,
    application: A,
    clock: Clock,
    pub(crate) first_requests: Vec<X::Request>,
    pub(crate) requests: Vec<X::Request>,
    pub(crate) locals: Interner<Local<X, A::State>>,
    /// The type-erased summary of each of `locals`.
    summaries: Vec<LocalSummary>,
    pub(crate) messages: Interner<X::Message>,
    timers: Interner<X::Timer>,
    /// See [`Machines::take_postponed`].
    postponed: Vec<u32>,
    timer_log: TimerLog,
    pub(crate) views: Views,
}

/// An outcome with the events that led to it.
struct ExplainedOutcome<X: Protocol<ModelPeer>> {
    outcome: Outcome,
    handled: Vec<Handled<X>>,
}

impl<X: Protocol<ModelPeer>> ExplainedOutcome<X> {
    /// Whether the step sets or cancels this timer, in response to a message or to another timer.
    fn postpones(&self, key: &X::Timer) -> bool {
        let Some(Handled { event, effects, .. }) = self.handled.first() else { return false };
        let is_other_event = match event {
            Event::Message { .. } => true,
            Event::Timer(fired) => fired != key,
            Event::Start | Event::Request(_) => false,
        };
        is_other_event && effects.iter().any(|effect| {
            matches!(effect, Effect::Arm { timer, .. } | Effect::Disarm { timer } if timer == key)
        })
    }
}

impl<X: Protocol<ModelPeer>, A: Application<X>> TypedMachines<X, A> {
    pub(crate) fn new(
        lives: Arc<[Node<ModelPeer, X>]>,
        recover: Option<Recover<X>>,
        host: Option<HostAccess<X>>,
        application: A,
        clock: Clock,
        [first_requests, requests]: [Vec<X::Request>; 2],
        messages: Interner<X::Message>,
    ) -> Self {
        Self {
            lives,
            recover,
            host,
            application,
            clock,
            first_requests,
            requests,
            locals: Interner::default(),
            summaries: Vec::new(),
            messages,
            timers: Interner::default(),
            postponed: Vec::new(),
            timer_log: TimerLog::default(),
            views: Views::default(),
        }
    }

    /// Runs a step again to recover its events, random draws and effects for a counterexample. The
    /// step cache keeps only the resulting state and messages.
    pub(crate) fn handled(&mut self, acted: &Acted) -> Result<Vec<Handled<X>>, WorldError> {
        let &Acted { mut local, input, view, ref outcome, seed, .. } = acted;
        let (node, tally) = (acted.node.place(), &mut Tally::default());
        let mut earlier = Vec::new();
        if let Some(view) = view {
            let given = self.run_once(local, NodeInput::View(view), &mut seeded(0), tally);
            local = given.outcome.local;
            earlier = given.handled;
        }
        let runs = match seed {
            Some(seed) => Ok(vec![self.run_once(local, input, &mut seeded(seed), tally)]),
            None => self.run_all(local, input, tally),
        };
        let failure = |error| WorldError::Draws { node, error, event: self.event(local, input) };
        let runs = runs.map_err(failure)?;
        let led_there = runs.into_iter().find(|explained| explained.outcome.is_alike(outcome));
        earlier.append(&mut led_there.ok_or_else(|| failure(DrawError::Impure))?.handled);
        Ok(earlier)
    }

    /// Runs the step once with draws from `random`, and returns its outcome and events.
    fn run_once(
        &mut self,
        local: u32,
        input: NodeInput,
        random: &mut dyn Randomness,
        tally: &mut Tally,
    ) -> ExplainedOutcome<X> {
        let mut before = self.locals.value(local).clone();
        match self.apply_input(&mut before, input) {
            Some(event) => {
                let node = &self.locals.value(local).node;
                let run = Run::of(&self.application, self.clock, node, before, event, random);
                self.intern_run(Weight::one(), run, tally)
            }
            None => self.without_event(before),
        }
    }

    /// All outcomes of the step, with the events and draws of each.
    fn run_all(
        &mut self,
        local: u32,
        input: NodeInput,
        tally: &mut Tally,
    ) -> Result<Vec<ExplainedOutcome<X>>, DrawError> {
        let before = self.locals.value(local).clone();
        self.run_all_from(before, input, &|_| (), tally)
    }

    /// Like [`run_all`](Self::run_all). `finish` may change each resulting node before it is interned.
    fn run_all_from(
        &mut self,
        mut before: Local<X, A::State>,
        input: NodeInput,
        finish: &dyn Fn(&mut Node<ModelPeer, X>),
        tally: &mut Tally,
    ) -> Result<Vec<ExplainedOutcome<X>>, DrawError> {
        let Some(event) = self.apply_input(&mut before, input) else {
            return Ok(vec![self.without_event(before)]);
        };
        let branches = every_branch(|random| {
            let local = before.clone();
            let mut run =
                Run::of(&self.application, self.clock, &before.node, local, event.clone(), random);
            finish(&mut run.local.node);
            run
        })?;
        Ok(mapped(branches, |branch| self.intern_run(branch.weight, branch.value, tally)))
    }

    /// Applies an input to a local state. Returns the event for the node's handler, if the input
    /// has one.
    fn apply_input(
        &self,
        local: &mut Local<X, A::State>,
        input: NodeInput,
    ) -> Option<Event<ModelPeer, X>> {
        let request = |index: u8| self.requests[usize::from(index)].clone();
        Some(match input {
            NodeInput::Time => {
                local.wait();
                return None;
            }
            NodeInput::Crash => {
                local.crash();
                return None;
            }
            NodeInput::Recover => {
                let next = local.node.me().next_life()?;
                let view = self.lives.iter().find(|life| life.me() == next)?.neighborhood.clone();
                *local = self.recovered(local, view)?;
                return None;
            }
            NodeInput::Restart(next) => {
                let view = Neighborhood::new(next, local.node.neighborhood.capacity());
                *local = self.recovered(local, view)?;
                return None;
            }
            NodeInput::View(view) => Event::Request((self.host.as_ref()?.set_view)(view.to_vec())),
            NodeInput::Change(change) => Event::Request((self.host.as_ref()?.change)(change)),
            NodeInput::Start => {
                local.alive = true;
                local.started = true;
                Event::Start
            }
            NodeInput::Request(index) => Event::Request(request(index)),
            NodeInput::Call { index, after } => {
                Event::Request((self.host.as_ref()?.call)(request(index), after))
            }
            NodeInput::Lost(index) => Event::Request((self.host.as_ref()?.lost)(request(index))),
            NodeInput::First(which) => {
                Event::Request(self.first_requests[usize::from(which)].clone())
            }
            NodeInput::Timer(index) => Event::Timer(local.take_timer(index.into())),
            NodeInput::Message { from, message } => {
                Event::Message { from, message: self.messages.value(message).clone() }
            }
        })
    }

    /// The next incarnation of a crashed node, before its start. Returns `None` if nodes recover nothing.
    fn recovered(
        &self,
        crashed: &Local<X, A::State>,
        view: Neighborhood<ModelPeer>,
    ) -> Option<Local<X, A::State>> {
        let next = Node::new(view, self.recover.as_ref()?(&crashed.node.protocol));
        let state = self.application.on_recovery(&crashed.application, [&crashed.node, &next]);
        Some(Local::unstarted(next, state))
    }

    /// Interns the state and the messages that a step produced, and updates the tally.
    fn intern_run(
        &mut self,
        weight: Weight,
        run: Run<X, A::State>,
        tally: &mut Tally,
    ) -> ExplainedOutcome<X> {
        tally.handled += run.handled.len() as u64;
        tally.overflow += u64::from(run.overflow);
        tally.undone_changes += u64::from(run.undone_changes);
        let mut sends = mapped(run.sends, |(to, message)| (to, self.messages.number(message)));
        self.clock.assumptions.sort_sends(&mut sends);
        let local = self.number(run.local);
        ExplainedOutcome { outcome: Outcome { weight, local, sends }, handled: run.handled }
    }

    fn log_timers(&mut self, node: ModelPeer, step: &[Handled<X>]) {
        let mut fired = None;
        let mut settings = Settings::new();
        for Handled { event, effects, ranges, .. } in step {
            if let Event::Timer(timer) = event {
                fired = Some(self.timers.number(*timer));
            }
            for (position, effect) in effects.iter().enumerate() {
                if let Effect::Arm { timer, after } = effect {
                    settings.insert(self.timers.number(*timer), ranges.span(position, *after));
                }
            }
        }
        if let Some(Handled { event: Event::Start, .. }) = step.first() {
            self.timer_log.on_start(node, settings.clone());
        }
        self.timer_log.on_step(fired, settings);
    }

    fn without_event(&mut self, local: Local<X, A::State>) -> ExplainedOutcome<X> {
        let local = self.number(local);
        let outcome = Outcome { weight: Weight::one(), local, sends: Vec::new() };
        ExplainedOutcome { outcome, handled: Vec::new() }
    }

    /// Interns a local state, and records its summary if the state is new.
    fn number(&mut self, local: Local<X, A::State>) -> u32 {
        let number = self.locals.number(local);
        if self.summaries.len() < self.locals.len() {
            let Local { node, alive, started, timers, .. } = self.locals.value(number);
            let numbered = |armed: &Armed<X::Timer>| armed.with(self.timers.number(armed.timer));
            let timers = mapped(timers, numbered);
            let (me, alive, started) = (node.me(), *alive, *started);
            let answered = self.host.as_ref().map_or(0, |host| (host.answered)(&node.protocol));
            self.summaries.push(LocalSummary { me, alive, started, timers, answered });
        }
        number
    }
}

impl<X: Protocol<ModelPeer>, A: Application<X>> Machines for TypedMachines<X, A> {
    fn summary(&self, local: u32) -> &LocalSummary {
        &self.summaries[local as usize]
    }

    fn unstarted(&mut self, life: usize) -> u32 {
        self.number(Local::unstarted(self.lives[life].clone(), self.application.initial()))
    }

    fn outcomes(
        &mut self,
        local: u32,
        input: NodeInput,
        tally: &mut Tally,
    ) -> Result<Vec<Outcome>, DrawError> {
        let runs = self.run_all(local, input, tally)?;
        if self.host.is_some() || self.clock.round.is_some() {
            let node = self.summary(local).me;
            runs.iter().for_each(|run| self.log_timers(node, &run.handled));
        }
        if self.host.is_some() {
            self.postponed.clear();
            for armed in &self.summaries[local as usize].timers {
                if runs.iter().all(|it| it.postpones(self.timers.value(armed.timer))) {
                    self.postponed.push(armed.timer);
                }
            }
        }
        Ok(mapped(runs, |explained| explained.outcome))
    }

    fn ordered_peers(&self, local: u32) -> Vec<ModelPeer> {
        let node = &self.locals.value(local).node;
        self.host.as_ref().map_or(Vec::new(), |host| (host.ordered_peers)(node).to_vec())
    }

    fn outcomes_in_order(
        &mut self,
        local: u32,
        input: NodeInput,
        order: &[ModelPeer],
    ) -> Result<Vec<Outcome>, DrawError> {
        let reorder = self.host.as_ref().expect("only a hosted node has peers to order").reorder;
        let mut before = self.locals.value(local).clone();
        reorder(&mut before.node, order);
        let sort = |node: &mut Node<ModelPeer, X>| reorder(node, &[]);
        let runs = self.run_all_from(before, input, &sort, &mut Tally::default())?;
        Ok(mapped(runs, |explained| explained.outcome))
    }

    fn take_postponed(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.postponed)
    }

    fn timer_log(&self) -> &TimerLog {
        &self.timer_log
    }

    fn outcome(
        &mut self,
        local: u32,
        input: NodeInput,
        random: &mut dyn Randomness,
        tally: &mut Tally,
    ) -> Outcome {
        self.run_once(local, input, random, tally).outcome
    }

    fn has_room(&self, local: u32, request: usize) -> bool {
        self.locals.value(local).node.has_room(&self.requests[request])
    }

    fn compare(&self, message: u32, other: u32) -> Ordering {
        self.messages.value(message).cmp(self.messages.value(other))
    }

    fn renamed(&mut self, value: Value, names: &[u8]) -> Result<u32, Unreadable> {
        Ok(match value {
            Value::Local(local) => {
                let other = renamed(self.locals.value(local), names)?;
                self.number(other)
            }
            Value::Message(message) => {
                self.messages.number(renamed(self.messages.value(message), names)?)
            }
        })
    }

    fn renamed_timer(&mut self, timer: u32, names: &[u8]) -> Result<u32, Unreadable> {
        let other = renamed(self.timers.value(timer), names)?;
        Ok(self.timers.number(other))
    }

    fn disordered(&mut self, value: Value) -> Result<Vec<u32>, Unreadable> {
        Ok(match value {
            Value::Local(local) => {
                let orders = disorders(self.locals.value(local))?;
                mapped(orders, |other| self.number(other))
            }
            Value::Message(message) => {
                let orders = disorders(self.messages.value(message))?;
                mapped(orders, |other| self.messages.number(other))
            }
        })
    }

    fn written(&self, value: Value, names: &[u8]) -> Result<Vec<u8>, Unreadable> {
        match value {
            Value::Local(local) => encode(self.locals.value(local), names),
            Value::Message(message) => encode(self.messages.value(message), names),
        }
    }

    fn locals(&self) -> usize {
        self.locals.len()
    }

    fn show(&self, value: Value) -> String {
        match value {
            Value::Local(local) => format!("{:#?}", self.locals.value(local)),
            Value::Message(message) => format!("{:?}", self.messages.value(message)),
        }
    }

    fn show_timer(&self, timer: u32) -> String {
        format!("{:?}", self.timers.value(timer))
    }

    fn parts(&self, local: u32) -> LocalParts<'_> {
        let Local { node, application, .. } = self.locals.value(local);
        let hosted = self.host.as_ref().and_then(|host| (host.view)(&node.protocol));
        let view = hosted.unwrap_or(node.neighborhood.peers());
        LocalParts { protocol: &node.protocol, view, application }
    }

    fn difference(&self, one: Value, other: Value) -> Option<Difference> {
        match (one, other) {
            (Value::Local(one), Value::Local(other)) => {
                Difference::between(self.locals.value(one), self.locals.value(other))
            }
            (Value::Message(one), Value::Message(other)) => {
                Difference::between(self.messages.value(one), self.messages.value(other))
            }
            _ => None,
        }
    }

    fn event(&self, local: u32, input: NodeInput) -> String {
        let mut before = self.locals.value(local).clone();
        let node = before.node.me();
        if let NodeInput::Change(change) = input {
            return Cause::Change(change).describe(node, None);
        }
        match self.apply_input(&mut before, input) {
            Some(event) => {
                let from = if let Event::Message { from, .. } = event { Some(from) } else { None };
                Cause::of(&event).describe(node, from.filter(|&from| from != ANONYMOUS))
            }
            None if input == NodeInput::Crash => format!("{node} crashes"),
            None if input == NodeInput::Time => format!("time passes for {node}"),
            None => format!("{node} recovers its durable state"),
        }
    }

    fn render_step(&mut self, happened: &InternedStep) -> Result<RenderedStep, WorldError> {
        let mut step = RenderedStep::of(&self.resolve_step(happened)?).with_details(happened);
        if let (RenderedStep::Acted(acted), Some(_)) = (&mut step, &self.host) {
            // Show only the first event. The later events are internal requests, by which
            // `HostedNode` records the protocol's answers.
            acted.steps.truncate(1);
        }
        Ok(step)
    }

    fn trace(
        &mut self,
        execution: &InternedExecution,
        title: &Title,
    ) -> Result<Vec<u8>, WorldError> {
        Ok(self.resolve_execution(execution)?.trace(title))
    }

    fn replay(&self, entries: &[u8]) -> Result<Replayed, ReplayError> {
        replay::<ModelPeer, X>(entries)
    }
}

/// Returns reordered copies of the value. In each copy, all sets are sorted, and then two adjacent
/// elements of one set are swapped.
fn disorders<T: Serialize + DeserializeOwned>(value: &T) -> Result<Vec<T>, Unreadable> {
    let mut orders = Vec::new();
    while let Some(order) = disordered(value, orders.len())? {
        orders.push(order);
    }
    Ok(orders)
}
