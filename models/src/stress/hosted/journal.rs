//! Checks the step properties, and updates the observers, on the real nodes of a stress run.
//!
//! A durable node withholds the output of a step until that step is on disk. A step that a crash has kept from the
//! disk has therefore not happened, as in the model. So a recovery first takes the journal back to the last step whose
//! stored state is the recovered one.

use std::any::Any;
use std::sync::{Arc, Mutex, MutexGuard};

use rumormill_contract::{Change, Effect, Event, Protocol, SocketPeer};
use rumormill_core::cluster::builder::Observation;
use rumormill_engine::watch::{Cause, Memory, Transition, Watch};

use super::step_log::lock;
use crate::check::start::Start;

/// What the check remembers of one node, across its restarts. Clones share the journal.
#[derive(Clone, Default)]
pub(crate) struct Journal(Arc<Mutex<Entries>>);

#[derive(Default)]
pub(super) struct Entries {
    /// The memory of the node's steps. It is empty before the first step.
    pub(super) memory: Memory,
    /// Whether the memory has changed since the properties were evaluated.
    pub(super) has_changed: bool,
    /// The incarnation that has started last. An earlier one that is still leaving no longer counts.
    incarnation: Option<SocketPeer>,
    /// For a durable node, the protocol's state and the memory after each step that has changed either.
    history: Vec<(Box<dyn Any + Send>, Memory)>,
}

impl Journal {
    pub(super) fn entries(&self) -> MutexGuard<'_, Entries> {
        lock(&self.0)
    }
}

/// Assembles the steps of one process from their observations, and enters them into the journal of its node.
pub(super) struct Scribe<X: Protocol<SocketPeer>> {
    journal: Journal,
    watch: Watch<SocketPeer, X>,
    start: Start<X>,
    node: u8,
    current: Option<Draft<X>>,
}

/// A step in progress.
struct Draft<X: Protocol<SocketPeer>> {
    me: SocketPeer,
    before: X,
    event: Option<Event<SocketPeer, X>>,
    change: Option<Change<SocketPeer>>,
    effects: Vec<Effect<'static, SocketPeer, X>>,
}

impl<X: Protocol<SocketPeer>> Scribe<X> {
    pub(super) fn new(
        journal: Journal,
        watch: Watch<SocketPeer, X>,
        start: Start<X>,
        node: u8,
    ) -> Self {
        Self { journal, watch, start, node, current: None }
    }

    pub(super) fn on_observation(&mut self, observation: &Observation<'_, X>) {
        if let Observation::Begin(_, me, state) = *observation {
            let before = state.clone();
            self.current =
                Some(Draft { me, before, event: None, change: None, effects: Vec::new() });
        }
        let draft = self.current.as_mut().expect("each step is announced by `Begin`");
        match *observation {
            Observation::Begin(..) => {}
            Observation::Event(event) => draft.event = Some(event.clone()),
            Observation::Change(change) => draft.change = Some(change),
            Observation::Sent(to, message) => {
                draft
                    .effects
                    .push(Effect::Send { to: to.to_vec().into(), message: message.clone() });
            }
            Observation::Notice(notice) => draft.effects.push(Effect::Notify(notice.clone())),
            Observation::End(after) => {
                let draft = self.current.take().expect("it was found above");
                self.enter(&draft, after);
            }
        }
    }

    fn enter(&self, draft: &Draft<X>, after: &X) {
        let Draft { me, before, event, change, effects } = draft;
        let entries = &mut *self.journal.entries();
        if matches!(event, Some(Event::Start)) {
            self.begin_incarnation(entries, *me, before);
        } else if entries.incarnation != Some(*me) {
            return;
        }
        let cause = event.as_ref().map(Cause::Event).or(change.map(Cause::Change));
        let cause = cause.expect("each step has an input");
        let earlier = entries.memory.clone();
        self.watch
            .record(&mut entries.memory, &Transition::new(*me, cause, [before, after], effects));
        entries.has_changed |= entries.memory != earlier;
        if before != after || entries.memory != earlier {
            self.remember(entries, after);
        }
    }

    fn begin_incarnation(&self, entries: &mut Entries, me: SocketPeer, recovered: &X) {
        if entries.incarnation.replace(me).is_none() {
            entries.memory = self.watch.initial();
        }
        let history = std::mem::take(&mut entries.history);
        let state_of = |step: &(Box<dyn Any + Send>, Memory)| {
            step.0.downcast_ref::<X>().expect("all nodes run one protocol").clone()
        };
        let is_stored =
            |step: &&_| self.start.state(self.node, Some(&state_of(step))) == *recovered;
        if let Some(last) = history.iter().rev().find(is_stored).or(history.first()) {
            entries.memory = last.1.clone();
            let crashed = state_of(last);
            self.watch
                .record(&mut entries.memory, &Transition::recovery(me, [&crashed, recovered]));
        }
        entries.has_changed = true;
        self.remember(entries, recovered);
    }

    fn remember(&self, entries: &mut Entries, state: &X) {
        if self.start.codec.is_some() {
            entries.history.push((Box::new(state.clone()), entries.memory.clone()));
        }
    }
}
