//! The steps of an execution, with the values and draws that memoisation leaves out.

use rumormill_core::Protocol;

use super::WorldError;
use super::application::Application;
use super::cast::Cast;
use super::explain::{Acted, Happened};
use super::run::Handled;
use super::state::Flight;
use crate::ModelPeer;

/// One step of an [`Execution`](super::Execution).
#[derive(Clone, Debug)]
pub enum Scene<X: Protocol<ModelPeer>> {
    /// A node acted.
    Acted {
        /// The node.
        node: ModelPeer,
        /// The sender, if the node handled a message and senders are not anonymous.
        from: Option<ModelPeer>,
        /// The events that it handled within the step: the first came from outside, the others are
        /// requests of its application.
        handled: Vec<Handled<X>>,
        /// Whether a copy of the message stays in flight.
        copied: bool,
        /// Whether it crashed within the step. The next steps say which of its messages were still
        /// sent.
        torn: bool,
        /// Whether the message is forged.
        forged: bool,
    },
    /// A node crashed within a step, but this message of the step was still sent.
    Left(Letter<X::Message>),
    /// A node crashed within a step, and this message of the step was never sent.
    NeverLeft(Letter<X::Message>),
    /// A message was lost, on its own or to a partition.
    Lost(Letter<X::Message>),
    /// The network was full and dropped a message.
    CrowdedOut(Letter<X::Message>),
    /// A message arrived, but its receiver was not running.
    InVain(Letter<X::Message>),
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
pub struct Letter<M> {
    /// The sender, unless senders are anonymous.
    pub from: Option<ModelPeer>,
    /// The receiver.
    pub to: ModelPeer,
    /// The message.
    pub message: M,
}

impl<X: Protocol<ModelPeer>, A: Application<X>> Cast<X, A> {
    /// Resolves the interned values of a step.
    pub(super) fn scene(&mut self, happened: &Happened) -> Result<Scene<X>, WorldError> {
        Ok(match happened {
            Happened::Acted(acted) => {
                let &Acted { node, from, copied, torn, forged, .. } = acted;
                let handled = self.handled(acted)?;
                Scene::Acted { node, from, handled, copied, torn, forged }
            }
            Happened::Left(flight) => Scene::Left(self.letter(*flight)),
            Happened::NeverLeft(flight) => Scene::NeverLeft(self.letter(*flight)),
            Happened::Lost(flight) | Happened::CutOff(flight, _) => {
                Scene::Lost(self.letter(*flight))
            }
            Happened::CrowdedOut(flight) => Scene::CrowdedOut(self.letter(*flight)),
            Happened::InVain(flight) => Scene::InVain(self.letter(*flight)),
            Happened::Crashed { node } => Scene::Crashed { node: *node },
            Happened::NextRound => Scene::NextRound,
            Happened::Tick => Scene::Tick,
        })
    }

    fn letter(&self, flight: Flight) -> Letter<X::Message> {
        let message = self.messages.value(flight.message).clone();
        Letter { from: flight.sender(), to: flight.to, message }
    }
}
