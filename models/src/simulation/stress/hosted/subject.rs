//! Erases the types of a protocol, so that only this file is compiled for each.

use std::any::Any;
use std::time::Duration;

use rumormill_core::cluster::hosting::ProtocolError;
use rumormill_core::cluster::{Endpoint, EndpointBuilder};
use rumormill_core::wire::Wire;
use rumormill_core::{Protocol, SocketPeer};

use crate::check::Recover;
use crate::property::PropertyKind;
use crate::{ClusterProperty, ClusterState};

const NAME: &str = "stressed";

/// A copy of a node's state.
pub(crate) type Seen = Option<Box<dyn Any>>;

/// A property without its predicate.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Claim {
    pub(super) name: &'static str,
    pub(super) kind: PropertyKind,
    pub(super) must_last: bool,
}

/// A protocol with its requests and properties, which are known by their indices.
pub(crate) trait Subject {
    fn properties(&self) -> Vec<Claim>;
    /// The node and the text of each request.
    fn requests(&self) -> Vec<(u8, String)>;
    fn host(&self, builder: EndpointBuilder, previous: Option<&Endpoint>) -> EndpointBuilder;
    fn request(
        &self,
        node: &mut Endpoint,
        now: Duration,
        index: usize,
    ) -> Result<(), ProtocolError>;
    fn discard_notices(&self, node: &mut Endpoint);
    /// Brings the copy up to date; returns whether it has changed.
    fn refresh(&self, node: &Endpoint, seen: &mut Seen) -> bool;
    /// Evaluates each predicate.
    fn evaluate(&self, nodes: &[&Endpoint], requests: &[usize]) -> Vec<bool>;
    fn show(&self, node: &Endpoint) -> String;
}

pub(crate) struct Typed<X: Protocol<SocketPeer>> {
    pub(crate) protocol: X,
    pub(crate) requests: Vec<(u8, X::Request)>,
    pub(crate) properties: Vec<ClusterProperty<SocketPeer, X>>,
    pub(crate) recover: Option<Recover<X>>,
}

impl<X: Protocol<SocketPeer>> Typed<X> {
    fn state(node: &Endpoint) -> &X {
        node.protocol(NAME).expect("each node hosts it")
    }
}

impl<X: Protocol<SocketPeer, Message: Wire>> Subject for Typed<X> {
    fn properties(&self) -> Vec<Claim> {
        self.properties
            .iter()
            .map(|it| Claim { name: it.name, kind: it.kind, must_last: it.must_last })
            .collect()
    }

    fn requests(&self) -> Vec<(u8, String)> {
        self.requests.iter().map(|(node, request)| (*node, format!("{request:?}"))).collect()
    }

    fn host(&self, builder: EndpointBuilder, previous: Option<&Endpoint>) -> EndpointBuilder {
        let state = match (&self.recover, previous) {
            (Some(recover), Some(previous)) => recover(Self::state(previous)),
            _ => self.protocol.clone(),
        };
        builder.protocol(NAME, 1, state)
    }

    fn request(
        &self,
        node: &mut Endpoint,
        now: Duration,
        index: usize,
    ) -> Result<(), ProtocolError> {
        node.protocol_request::<X>(now, NAME, &self.requests[index].1)
    }

    fn discard_notices(&self, node: &mut Endpoint) {
        while let Ok(Some(_)) | Err(ProtocolError::Lagged(_)) = node.poll_notice::<X>(NAME) {}
    }

    fn refresh(&self, node: &Endpoint, seen: &mut Seen) -> bool {
        let state = Self::state(node);
        let has_changed = seen.as_ref().and_then(|it| it.downcast_ref::<X>()) != Some(state);
        if has_changed {
            *seen = Some(Box::new(state.clone()));
        }
        has_changed
    }

    fn evaluate(&self, nodes: &[&Endpoint], requests: &[usize]) -> Vec<bool> {
        let cluster = ClusterState {
            nodes: nodes.iter().map(|node| (node.id(), Self::state(node))).collect(),
            requests: requests.iter().map(|&index| &self.requests[index].1).collect(),
        };
        self.properties.iter().map(|property| (property.holds)(&cluster)).collect()
    }

    fn show(&self, node: &Endpoint) -> String {
        format!("{:?}", Self::state(node))
    }
}
