//! The model checker's stand-in for the application that uses a protocol.
//!
//! The application observes each node's *effects*: sent messages, timer changes and notices. It can
//! record them for properties to inspect, and respond with requests.

use std::fmt::Debug;
use std::hash::Hash;

use rumormill_contract::rumor::{Notice, Rumor};
use rumormill_contract::{Effect, Event, Node, Protocol, as_set};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::ModelPeer;
use crate::renaming::sorted;

/// The application above the nodes: it observes each effect, keeps state for properties, and may
/// make requests.
pub trait Application<X: Protocol<ModelPeer>>: Send + Sync + 'static {
    /// The state that the application keeps for each node.
    type State: Clone
        + Eq
        + Hash
        + Debug
        + Default
        + Serialize
        + DeserializeOwned
        + Send
        + Sync
        + 'static;

    /// Called with each effect of the node `me`; returns requests, which the node handles within
    /// the same step.
    fn on_effect(
        &self,
        me: ModelPeer,
        state: &mut Self::State,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request>;

    /// The state for a node before its first step.
    fn initial(&self) -> Self::State {
        Self::State::default()
    }

    /// Called after each event of a node, before [`on_effect`](Self::on_effect). `nodes` has the node before and
    /// after the event.
    fn on_step(
        &self,
        state: &mut Self::State,
        nodes: [&Node<ModelPeer, X>; 2],
        event: &Event<ModelPeer, X>,
        effects: &[Effect<'_, ModelPeer, X>],
    ) {
        let _ = (state, nodes, event, effects);
    }

    /// The state for a node that recovers from a crash; by default, the initial one. `nodes` has the node at its
    /// crash, and its next incarnation.
    fn on_recovery(&self, state: &Self::State, nodes: [&Node<ModelPeer, X>; 2]) -> Self::State {
        let _ = (state, nodes);
        self.initial()
    }
}

/// No application: no requests and no state.
impl<X: Protocol<ModelPeer>> Application<X> for () {
    type State = ();

    fn on_effect(
        &self,
        _: ModelPeer,
        (): &mut (),
        _: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        Vec::new()
    }
}

/// An application that records the delivered rumors, and makes no requests.
#[derive(Clone, Copy, Debug, Default)]
pub struct Witness {
    /// Whether to count sends. The count is part of the state, so this enlarges the state space.
    pub counts_sends: bool,
    /// Whether to count periods. The count is part of the state, so this enlarges the state space.
    pub counts_periods: bool,
}

/// The state of a [`Witness`] for one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Seen {
    /// The delivered rumors in ascending order, each with its number of deliveries. That number
    /// saturates at 2.
    #[serde(serialize_with = "as_set", deserialize_with = "sorted")]
    pub delivered: Vec<(Rumor<ModelPeer>, u8)>,
    /// The number of sends, whatever their number of destinations; saturates at 255.
    pub sends: u8,
    /// The total number of destinations; saturates at 255.
    pub messages: u8,
    /// How often a timer was set since the last delivery; saturates at 255.
    pub periods: u8,
}

impl<X> Application<X> for Witness
where
    X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>,
{
    type State = Seen;

    fn on_effect(
        &self,
        _: ModelPeer,
        seen: &mut Seen,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        match effect {
            Effect::Notify(Notice::Delivered(rumor)) => seen.deliver(rumor),
            Effect::Send { to, .. } if self.counts_sends => {
                seen.sends = seen.sends.saturating_add(1);
                seen.messages = seen.messages.saturating_add(to.len() as u8);
            }
            Effect::Arm { .. } if self.counts_periods => {
                seen.periods = seen.periods.saturating_add(1);
            }
            _ => {}
        }
        Vec::new()
    }
}

impl Seen {
    fn deliver(&mut self, rumor: &Rumor<ModelPeer>) {
        self.periods = 0;
        match self.delivered.binary_search_by(|(known, _)| known.cmp(rumor)) {
            Ok(index) => self.delivered[index].1 = 2,
            Err(index) => self.delivered.insert(index, (rumor.clone(), 1)),
        }
    }
}
