//! The steps of a run that the model checker reports, such as a counterexample. The search refers
//! to values by interned numbers, but these steps hold the actual messages, effects and random
//! draws.

use rumormill_contract::Protocol;

use super::explain::{Acted, InternedStep};
use crate::ModelPeer;
use crate::world::WorldError;
use crate::world::nodes::application::Application;
use crate::world::nodes::run::Handled;
use crate::world::nodes::typed::TypedMachines;
use crate::world::transitions::state::Flight;

/// One step of an [`Execution`](crate::world::Execution).
#[derive(Clone, Debug)]
#[doc(alias = "Scene")]
pub enum ExecutionStep<X: Protocol<ModelPeer>> {
    /// A node acted.
    Acted {
        /// The node.
        node: ModelPeer,
        /// The sender, if the node handled a message and senders are not anonymous.
        from: Option<ModelPeer>,
        /// The events that the node handled within the step. The first came from outside, and the
        /// others are requests of its application.
        handled: Vec<Handled<X>>,
        /// Whether a copy of the message stays in flight.
        copied: bool,
        /// Whether the node crashed within the step. The next steps say which of its messages were
        /// still sent.
        torn: bool,
        /// Whether the message is forged.
        forged: bool,
    },
    /// A node crashed within a step, but this message of the step was still sent.
    Left(Envelope<X::Message>),
    /// A node crashed within a step, and this message of the step was never sent.
    NeverLeft(Envelope<X::Message>),
    /// A message was lost, on its own or to a partition.
    Lost(Envelope<X::Message>),
    /// The network was full and dropped a message.
    CrowdedOut(Envelope<X::Message>),
    /// A message arrived, but its receiver was not running.
    InVain(Envelope<X::Message>),
    /// A node crashed.
    Crashed {
        /// The node.
        node: ModelPeer,
    },
    /// The next round began.
    NextRound,
    /// A tick passed.
    Tick,
}

/// A message with its sender and receiver.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Envelope<M> {
    /// The sender, unless senders are anonymous.
    pub from: Option<ModelPeer>,
    /// The receiver.
    pub to: ModelPeer,
    /// The message.
    pub message: M,
}

impl<X: Protocol<ModelPeer>, A: Application<X>> TypedMachines<X, A> {
    /// Resolves the interned values of a step.
    pub(crate) fn resolve_step(
        &mut self,
        happened: &InternedStep,
    ) -> Result<ExecutionStep<X>, WorldError> {
        Ok(match happened {
            InternedStep::Acted(acted) => {
                let &Acted { node, from, copied, torn, forged, .. } = acted;
                let handled = self.handled(acted)?;
                ExecutionStep::Acted { node, from, handled, copied, torn, forged }
            }
            InternedStep::Left(flight) => ExecutionStep::Left(self.envelope(*flight)),
            InternedStep::NeverLeft(flight) => ExecutionStep::NeverLeft(self.envelope(*flight)),
            InternedStep::Lost(flight) | InternedStep::CutOff(flight, _) => {
                ExecutionStep::Lost(self.envelope(*flight))
            }
            InternedStep::CrowdedOut(flight) => ExecutionStep::CrowdedOut(self.envelope(*flight)),
            InternedStep::InVain(flight) => ExecutionStep::InVain(self.envelope(*flight)),
            InternedStep::Crashed { node } => ExecutionStep::Crashed { node: *node },
            InternedStep::NextRound => ExecutionStep::NextRound,
            InternedStep::Tick => ExecutionStep::Tick,
        })
    }

    fn envelope(&self, flight: Flight) -> Envelope<X::Message> {
        let message = self.messages.value(flight.message).clone();
        Envelope { from: flight.sender(), to: flight.to, message }
    }
}
