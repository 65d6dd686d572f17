//! Records the [steps](super::step) of one state machine in its section of a trace.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::panic::{RefUnwindSafe, UnwindSafe};
use core::sync::atomic::AtomicUsize;
use core::sync::atomic::Ordering::Relaxed;

use serde::Serialize;

use super::Section;
use super::step::{Entry, View, ViewChange, digest};
use crate::node::Input;
use crate::{Draw, Effects, Protocol, Randomness, Recorder, SocketPeer};

/// The number of bytes that a node may still record. Clones share the counter, so all of the node's
/// recordings stop at the same time.
#[derive(Clone)]
pub struct Budget(Arc<AtomicUsize>);

impl Budget {
    /// A budget of this many bytes.
    pub fn new(bytes: usize) -> Self {
        Self(Arc::new(bytes.into()))
    }

    /// The bytes that may still be recorded.
    pub fn left(&self) -> usize {
        self.0.load(Relaxed)
    }

    /// Takes bytes from the budget, down to zero.
    pub fn spend(&self, bytes: usize) {
        self.0.store(self.left().saturating_sub(bytes), Relaxed);
    }
}

/// Records the steps of a machine, for a host that cannot name the recorder's bounds.
pub trait StepRecorder<X: Protocol<SocketPeer>>: Send + Sync + UnwindSafe + RefUnwindSafe {
    /// Passes an input to the machine.
    fn step(
        &mut self,
        machine: &mut X,
        view: &View,
        input: Input<X>,
        random: &mut dyn Randomness,
        effects: &mut Effects<SocketPeer, X>,
    );

    /// Ends the recording with the machine's last state.
    fn finish(&mut self, machine: &X) -> Section;
}

/// Records the steps of one machine in a [`Section`].
pub struct SectionRecorder {
    section: Section,
    steps: Vec<u8>,
    budget: Budget,
    view: Option<View>,
    /// The random values drawn in the step in progress, or `None` between steps. They are kept here
    /// so that `finish` can still record them if the step panics.
    draws: Option<Vec<Draw>>,
}

impl SectionRecorder {
    /// Begins a section with the machine's current state. If that state takes more than half of the
    /// remaining budget, the machine is not recorded. This leaves space for the node's other
    /// machines.
    pub fn new(section: Section, budget: &Budget, machine: &impl Serialize) -> Self {
        let state = postcard::to_allocvec(machine).ok().filter(|it| it.len() <= budget.left() / 2);
        let is_cut = state.is_none();
        let steps = state.unwrap_or_default();
        budget.spend(steps.len());
        let mut recorder = Self { section, steps, budget: budget.clone(), view: None, draws: None };
        recorder.section.is_cut = is_cut;
        recorder
    }

    /// Appends a value. If postcard cannot encode it, the section is garbled, but the node keeps
    /// running.
    fn write(&mut self, value: &impl Serialize) {
        let bytes = postcard::to_allocvec(value).unwrap_or_default();
        self.budget.spend(bytes.len());
        self.steps.extend(bytes);
    }

    fn begin_step(&mut self, view: &View) {
        let change = (self.view.as_ref() != Some(view))
            .then(|| ViewChange::between(self.view.replace(view.clone()).as_ref(), view));
        self.write(&Entry::Step(change));
    }
}

impl<X: Protocol<SocketPeer>> StepRecorder<X> for SectionRecorder {
    fn step(
        &mut self,
        machine: &mut X,
        view: &View,
        input: Input<X>,
        random: &mut dyn Randomness,
        effects: &mut Effects<SocketPeer, X>,
    ) {
        if self.budget.left() == 0 && !mem::replace(&mut self.section.is_cut, true) {
            self.write(&Entry::End(digest(machine)));
        }
        if self.section.is_cut {
            return input.handle(machine, view, random, effects);
        }
        self.begin_step(view);
        self.write(&input);
        input.handle(
            machine,
            view,
            &mut Recorder::new(random, self.draws.insert(Vec::new())),
            effects,
        );
        let draws = self.draws.take().unwrap_or_default();
        self.write(&(draws, Some(Vec::from_iter(effects.iter()))));
    }

    fn finish(&mut self, machine: &X) -> Section {
        if let Some(draws) = self.draws.take() {
            self.write(&(draws, None::<()>));
        } else if !self.section.is_cut {
            self.write(&Entry::End(digest(machine)));
        }
        self.section.steps = mem::take(&mut self.steps).into();
        self.section.is_cut |= self.budget.left() == 0;
        self.section.clone()
    }
}
