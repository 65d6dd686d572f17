//! Watches the steps of a user's protocol: checks the properties of steps, and updates the observers.
//!
//! An *observer* is a state that the check keeps for each node, beside the protocol's own. A node's [`Memory`] holds
//! its observers, and what its steps have violated. Every engine treats the memory as a part of the node's state. So
//! a search that prunes idle steps, or outcomes that send less, cannot prune a violation.

mod memory;
mod step;

use std::any::type_name;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use rumormill_contract::{Peer, Protocol};

pub use memory::{Finding, Memory, Observed};
pub use step::{Cause, Step, Transition};

use crate::panic_message;

type StepPredicate<P, X> = Arc<dyn Fn(&Step<'_, P, X>) -> bool + Send + Sync>;
type Update<P, X> = Arc<dyn Fn(&mut Memory, &Step<'_, P, X>) + Send + Sync>;

/// The step properties and the observers of a check.
#[derive(Clone)]
pub struct Watch<P: Peer, X: Protocol<P>> {
    properties: Vec<(&'static str, StepPredicate<P, X>)>,
    /// The function that updates each observer, with the name of the observer's type.
    updates: Vec<(&'static str, Update<P, X>)>,
    initial: Memory,
}

impl<P: Peer, X: Protocol<P>> Default for Watch<P, X> {
    fn default() -> Self {
        Self { properties: Vec::new(), updates: Vec::new(), initial: Memory::default() }
    }
}

impl<P: Peer, X: Protocol<P>> Watch<P, X> {
    /// Adds a predicate that must hold for every step.
    pub fn add_property(
        &mut self,
        name: &'static str,
        holds: impl Fn(&Step<'_, P, X>) -> bool + Send + Sync + 'static,
    ) {
        self.properties.push((name, Arc::new(holds)));
    }

    /// Adds an observer of type `T`, and the function that updates it after every step.
    pub fn add_observer<T: Observed>(
        &mut self,
        update: impl Fn(&mut T, &Step<'_, P, X>) + Send + Sync + 'static,
    ) {
        self.initial.add::<T>();
        let update = move |memory: &mut Memory, step: &Step<'_, P, X>| {
            memory.update(|observer| update(observer, step));
        };
        self.updates.push((type_name::<T>(), Arc::new(update)));
    }

    /// Whether there is neither a step property nor an observer.
    pub fn is_empty(&self) -> bool {
        self.properties.is_empty() && self.updates.is_empty()
    }

    /// The names of the step properties.
    pub fn property_names(&self) -> impl Iterator<Item = &'static str> {
        self.properties.iter().map(|(name, _)| *name)
    }

    /// The name of a type that several observers have. Properties could not tell these observers apart.
    pub fn repeated_type(&self) -> Option<&'static str> {
        let names = || self.updates.iter().map(|(name, _)| *name);
        names().find(|name| names().filter(|other| other == name).count() > 1)
    }

    /// A copy for an engine that checks no property.
    pub fn observers_only(&self) -> Self {
        Self { properties: Vec::new(), ..self.clone() }
    }

    /// The memory of a node before its first step.
    pub fn initial(&self) -> Memory {
        self.initial.clone()
    }

    /// Records a step in the memory of its node. A panic of the user's code becomes a [`Finding`].
    pub fn record(&self, memory: &mut Memory, transition: &Transition<'_, P, X>) {
        let before = memory.clone();
        for (name, update) in &self.updates {
            let so_far = memory.clone();
            let step = Step { transition, memory_before: &before, memory_after: &so_far };
            let finding = find(name, &mut || {
                update(memory, &step);
                true
            });
            memory.note(finding);
        }
        let after = memory.clone();
        let step = Step { transition, memory_before: &before, memory_after: &after };
        for (name, holds) in &self.properties {
            memory.note(find(name, &mut || holds(&step)));
        }
    }
}

/// Runs a function of the user. Returns a finding if the function returns false, or panics.
fn find(name: &'static str, holds: &mut dyn FnMut() -> bool) -> Option<Finding> {
    let panic = match catch_unwind(AssertUnwindSafe(holds)) {
        Ok(true) => return None,
        Ok(false) => None,
        Err(cause) => Some(panic_message(&*cause).unwrap_or_default().into()),
    };
    Some(Finding { name, panic })
}
