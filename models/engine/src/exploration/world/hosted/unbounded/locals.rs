//! The states and transitions of a single node, computed on demand.
//!
//! The unbounded search checks a cluster without limiting the messages in flight, and may need
//! several passes. A node's transitions do not depend on the messages in flight, so all passes
//! share them.
//!
//! Local states and *bags* (multisets of messages) are interned, and passed around as `u32` ids.

use std::ops::Range;

use hashbrown::HashMap;

use super::PerNode;
use super::bag::{Bags, EMPTY};
use super::quiet::QuietPanics;
use crate::intern::Interner;
use crate::world::hosted::detector::Membership;
use crate::world::hosted::environment::Environment;
use crate::world::nodes::machines::LocalSummary;
use crate::world::nodes::steps::Steps;
use crate::world::transitions::state::Flight;
use crate::world::{Engine, NodeInput, State, WorldError};

/// The state of a node, with everything else that its steps depend on.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Local {
    pub(super) node: u8,
    /// The interned state of the protocol, its timers and its host.
    pub(super) machine: u32,
    /// A bit for each request to this node that has been made.
    pub(super) issued: u32,
    /// The interned true membership of the cluster. All nodes of a global state have the same
    /// value.
    pub(super) membership: u32,
}

/// One outcome of an input to a node.
#[derive(Clone, Copy)]
pub(super) struct Transition {
    pub(super) input: NodeInput,
    /// The local state afterwards.
    pub(super) to: u32,
    /// The bag of messages for each node.
    pub(super) sends: PerNode,
}

pub(super) struct Locals<'a> {
    engine: &'a Engine,
    pub(super) steps: &'a mut Steps,
    /// Whether all faults but loss have ceased: no node starts or crashes, and no view is wrong.
    is_calm: bool,
    pub(super) bags: Bags,
    locals: Interner<Local>,
    memberships: Interner<Membership>,
    transitions: Vec<Transition>,
    /// The indices in `transitions` for each local state and input.
    known: HashMap<(u32, NodeInput), Range<u32>>,
}

impl<'a> Locals<'a> {
    pub(super) fn new(engine: &'a Engine, steps: &'a mut Steps, is_calm: bool) -> Self {
        let (locals, memberships, transitions, known) = Default::default();
        Self { engine, steps, is_calm, bags: Bags::new(), locals, memberships, transitions, known }
    }

    pub(super) fn nodes(&self) -> usize {
        self.engine.size().into()
    }

    pub(super) fn get(&self, local: u32) -> Local {
        *self.locals.value(local)
    }

    pub(super) fn summary(&self, local: u32) -> &LocalSummary {
        self.steps.summary(self.get(local).machine)
    }

    pub(super) fn transition(&self, index: u32) -> &Transition {
        &self.transitions[index as usize]
    }

    /// The local state of a node in the state of the hosted world at which the search begins.
    pub(super) fn initial(&mut self, state: &State, node: usize) -> u32 {
        let membership = self.number_membership(Membership::of(self.steps, state));
        let machine = state.locals[node];
        let requests = self.engine.rules.requests.iter().enumerate();
        let own: u32 = requests.filter(|it| it.1.index() == node).map(|it| 1 << it.0).sum();
        let issued = state.issued & own;
        self.locals.number(Local { node: node as u8, machine, issued, membership })
    }

    /// The local state after another node has started or crashed.
    pub(super) fn with_membership(&mut self, local: u32, membership: u32) -> u32 {
        self.locals.number(Local { membership, ..self.get(local) })
    }

    /// Sorts messages into a bag for each receiver.
    pub(super) fn by_receiver(&mut self, flights: &[Flight]) -> PerNode {
        let nodes = self.nodes();
        std::array::from_fn(|node| {
            let own = flights.iter().filter(|it| it.to.index() % nodes == node);
            self.bags.number(own.map(|it| (*it, 1)).collect())
        })
    }

    pub(super) fn timers(&self, local: u32) -> impl Iterator<Item = NodeInput> + use<> {
        (0..self.summary(local).timers.len() as u8).map(NodeInput::Timer)
    }

    /// The indices of the requests that the node can accept now.
    pub(super) fn open_requests(&self, local: u32) -> impl Iterator<Item = u8> {
        let Local { node, machine, issued, .. } = self.get(local);
        let (hosting, rules) = (self.engine.hosting(), &self.engine.rules);
        let own = (0..).zip(&rules.requests).filter(move |it| it.1.place() == node).map(|it| it.0);
        own.filter(move |&index| hosting.is_open(rules, self.steps, machine, issued, index))
    }

    /// The node's enabled inputs, other than messages. `answered` has a bit for each answered
    /// *call* in the cluster. A call is a request whose caller waits for an answer.
    pub(super) fn inputs(
        &mut self,
        local: u32,
        answered: u32,
        max_restarts: u8,
    ) -> Result<Vec<NodeInput>, WorldError> {
        if !self.summary(local).alive {
            return Ok(if self.is_calm { Vec::new() } else { vec![NodeInput::Start] });
        }
        let _quiet = QuietPanics::begin();
        let (environment, machine) = (self.environment(local), self.get(local).machine);
        let requests =
            self.open_requests(local).map(|it| environment.hosting.request(it, answered));
        let mut inputs = Vec::from_iter(requests.chain(self.timers(local)));
        if self.is_calm {
            return Ok(inputs);
        }
        inputs.extend(
            environment.view_changes(self.steps, machine)?.into_iter().map(NodeInput::Change),
        );
        if environment.membership.restarts() < max_restarts {
            let me = self.summary(local).me;
            inputs.extend(environment.next_incarnations(me).map(NodeInput::Restart));
        }
        Ok(inputs)
    }

    /// Whether a message can change a running node, or make it send something.
    pub(super) fn has_effect(&mut self, local: u32, message: Flight) -> bool {
        // An error counts as an effect, so the message is kept. If the search ever delivers it, the
        // same error occurs again and is reported then.
        let Ok(all) = self.transitions(local, message.input()) else { return true };
        all.map(|it| self.transition(it)).any(|it| it.to != local || it.sends != [EMPTY; _])
    }

    /// The indices of all transitions that an input can cause. There can be several, because a step
    /// also depends on random numbers and on which peers the node believes to be running.
    pub(super) fn transitions(
        &mut self,
        local: u32,
        input: NodeInput,
    ) -> Result<Range<u32>, WorldError> {
        if let Some(known) = self.known.get(&(local, input)) {
            return Ok(known.clone());
        }
        let mut maximal = Vec::new();
        for new in self.run(local, input)? {
            // Suppose that transitions A and B lead to the same state, and A sends every message
            // that B sends. Then B can be dropped: it is the same as A followed by the loss of the
            // extra messages.
            let covers = |large: &Transition, small: &Transition| {
                let mut sends = large.sends.iter().zip(small.sends);
                large.to == small.to && sends.all(|(large, small)| self.bags.covers(*large, small))
            };
            if !maximal.iter().any(|it| covers(it, &new)) {
                maximal.retain(|it| !covers(&new, it));
                maximal.push(new);
            }
        }
        maximal.retain(|it| {
            it.to == local || self.engine.is_within_bounds(self.steps, self.get(it.to).machine)
        });
        let start = self.transitions.len() as u32;
        self.transitions.extend(maximal);
        let indices = start..self.transitions.len() as u32;
        self.known.insert((local, input), indices.clone());
        Ok(indices)
    }

    fn run(&mut self, local: u32, input: NodeInput) -> Result<Vec<Transition>, WorldError> {
        let _quiet = QuietPanics::begin();
        let Local { node, machine, issued, .. } = self.get(local);
        let environment = self.environment(local);
        let issued_sets = match input {
            NodeInput::Request(index) | NodeInput::Call { index, .. } => vec![issued | 1 << index],
            NodeInput::Restart(_) => environment.issued_after_crash(self.steps, machine, issued),
            _ => vec![issued],
        };
        let mut transitions = Vec::new();
        let variants = match self.is_calm {
            true => vec![environment.with_correct_view(self.steps, machine, input)?],
            false => environment.run_variants(self.steps, machine, input)?,
        };
        for outcome in variants.iter().flat_map(|it| it.outcomes.iter()) {
            let &LocalSummary { me, alive, .. } = self.steps.summary(outcome.local);
            let membership = self.number_membership(environment.membership.with(me, alive));
            let sends = self.by_receiver(&Vec::from_iter(environment.sent(me, outcome)));
            for &issued in &issued_sets {
                let to =
                    self.locals.number(Local { node, machine: outcome.local, issued, membership });
                transitions.push(Transition { input, to, sends });
            }
        }
        Ok(transitions)
    }

    fn environment(&self, local: u32) -> Environment<'a> {
        let membership = *self.memberships.value(self.get(local).membership);
        Environment { hosting: self.engine.hosting(), rules: &self.engine.rules, membership }
    }

    fn number_membership(&mut self, mut membership: Membership) -> u32 {
        // With false suspicions, a node may believe any peer to be up or down, whether or not it is
        // running. An overlay has no detector. So treat all nodes as running, which merges equivalent states.
        let hosting = self.engine.hosting();
        if (hosting.false_suspicions || hosting.is_overlay) && !self.is_calm {
            membership.running = membership.current;
        }
        self.memberships.number(membership)
    }

    /// An estimate of the memory in use.
    pub(super) fn bytes(&self) -> usize {
        self.steps.bytes()
            + self.bags.bytes()
            + self.known.allocation_size()
            + self.transitions.capacity() * size_of::<Transition>()
    }
}
