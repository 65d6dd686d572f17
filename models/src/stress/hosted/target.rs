//! Hides the types of the user's protocol behind the trait `Target`. The rest of the stress test is
//! therefore not generic, and need not be compiled again for each protocol.

use std::any::Any;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_contract::wire::Wire;
use rumormill_contract::{CallId, Protocol, SocketPeer};
use rumormill_core::cluster::builder::{Observer, host_observed};
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::hosting::ProtocolError;
use rumormill_core::cluster::{Endpoint, EndpointBuilder};
use rumormill_engine::property::PropertyKind;
use rumormill_engine::watch::{Memory, Watch};

use super::callers::Answers;
use super::disks::Records;
use super::journal::{Journal, Scribe};
use super::step_log::{StepLog, lock};
use crate::check::calls::{Calls, HistoryOracle, LINEARIZABLE};
use crate::check::start::Start;
use crate::stress::sim::process::Pid;
use crate::{ClusterProperty, ClusterState};

const NAME: &str = "stressed";
/// A timeout that is longer than any run.
const CALL_TIMEOUT: Duration = Duration::from_secs(1 << 30);

/// The last observed copy of a node's protocol state; `None` before the first observation.
pub(crate) type Seen = Option<Box<dyn Any>>;

/// A property without its predicate.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Claim {
    pub(super) name: &'static str,
    pub(super) kind: PropertyKind,
}

impl Claim {
    pub(super) fn must_last(&self) -> bool {
        self.kind == PropertyKind::EventuallyAlways
    }
}

/// The protocol under test, with a list of requests and a list of properties. The methods refer to
/// requests and properties by their indices in these lists.
pub(crate) trait Target {
    /// The properties. If linearizability is checked, it is the last property. It has no predicate:
    /// [`history_oracle`](Self::history_oracle) checks it instead.
    fn properties(&self) -> Vec<Claim>;
    fn history_oracle(&self) -> Option<Box<dyn HistoryOracle>>;
    /// The node and the text of each request.
    fn requests(&self) -> Vec<(u8, String)>;
    /// Adds the protocol to a node. Its steps enter `journal`, if the check watches them. If `log` is
    /// given, they are also recorded there under the given process id.
    fn host(
        &self,
        builder: EndpointBuilder,
        node: u8,
        disk: Records,
        journal: &Journal,
        log: Option<(&StepLog, Pid)>,
    ) -> EndpointBuilder;
    /// Submits the request with this index. Returns an id if the request is a *call*, which expects
    /// an answer, and `None` otherwise.
    fn request(
        &self,
        node: &mut Endpoint,
        now: Duration,
        index: usize,
    ) -> Result<Option<CallId>, ProtocolError>;
    fn operation(&self, index: usize) -> &dyn Any;
    /// Takes the notice that answers a call, with the answer as text. Returns `None` if the call
    /// has failed or has no answer yet.
    fn take_answer(
        &self,
        node: &mut Endpoint,
        call: CallId,
        index: usize,
    ) -> Option<(Box<dyn Any>, String)>;
    fn discard_notices(&self, node: &mut Endpoint);
    /// Updates `seen` to the node's state. Returns whether the state has changed.
    fn refresh(&self, node: &Endpoint, seen: &mut Seen) -> bool;
    /// Evaluates each predicate on the running nodes. Each comes with its index in `memories`.
    fn evaluate(
        &self,
        nodes: &[(usize, &Endpoint)],
        memories: &[Memory],
        requests: &[usize],
        answers: &Answers,
        waiting_calls: usize,
    ) -> Vec<bool>;
    fn show(&self, node: &Endpoint) -> String;
}

pub(crate) struct Typed<X: Protocol<SocketPeer>> {
    pub(crate) start: Start<X>,
    pub(crate) requests: Vec<(u8, X::Request)>,
    pub(crate) properties: Vec<ClusterProperty<SocketPeer, X>>,
    pub(crate) watch: Watch<SocketPeer, X>,
    pub(crate) calls: Calls<SocketPeer, X>,
}

impl<X: Protocol<SocketPeer>> Typed<X> {
    fn state(node: &Endpoint) -> &X {
        node.protocol(NAME).expect("each node hosts it")
    }

    /// What receives the steps of one process; `None` if nothing needs them.
    fn observer(
        &self,
        node: u8,
        journal: &Journal,
        log: Option<(&StepLog, Pid)>,
    ) -> Option<Observer<X>> {
        let writer = log.map(|(log, pid)| log.writer(pid));
        let scribe = (!self.watch.is_empty())
            .then(|| Scribe::new(journal.clone(), self.watch.clone(), self.start.clone(), node));
        if writer.is_none() && scribe.is_none() {
            return None;
        }
        let both = Mutex::new((writer, scribe));
        Some(Arc::new(move |observation| {
            let (writer, scribe) = &mut *lock(&both);
            writer.iter_mut().for_each(|write| write(&observation));
            scribe.iter_mut().for_each(|scribe| scribe.on_observation(&observation));
        }))
    }
}

impl<X: Protocol<SocketPeer, Message: Wire>> Target for Typed<X> {
    fn properties(&self) -> Vec<Claim> {
        let linearizable = Claim { name: LINEARIZABLE, kind: PropertyKind::Always };
        self.properties
            .iter()
            .map(|it| Claim { name: it.name, kind: it.kind })
            .chain(self.calls.specification.iter().map(|_| linearizable))
            .collect()
    }

    fn history_oracle(&self) -> Option<Box<dyn HistoryOracle>> {
        self.calls.specification.as_ref().map(|create| create())
    }

    fn requests(&self) -> Vec<(u8, String)> {
        let text = |index, request: &X::Request| {
            self.calls.operations.get(&index).map_or_else(|| format!("{request:?}"), |it| it.show())
        };
        self.requests.iter().enumerate().map(|(index, it)| (it.0, text(index, &it.1))).collect()
    }

    fn host(
        &self,
        builder: EndpointBuilder,
        node: u8,
        disk: Records,
        journal: &Journal,
        log: Option<(&StepLog, Pid)>,
    ) -> EndpointBuilder {
        let Start { initial, codec, disk_loss, .. } = &self.start;
        let observer = self.observer(node, journal, log);
        let builder = host_observed(builder, NAME, 1, initial(node.into()), *codec, observer);
        builder.protocol_storage(disk.into_iter().filter(|_| !disk_loss))
    }

    fn request(
        &self,
        node: &mut Endpoint,
        now: Duration,
        index: usize,
    ) -> Result<Option<CallId>, ProtocolError> {
        let Some(operation) = self.calls.operations.get(&index) else {
            return node.protocol_request::<X>(now, NAME, &self.requests[index].1).map(|()| None);
        };
        let (request, answered) = (&|call| operation.request(call), self.calls.answered);
        node.protocol_call_with::<X>(now, NAME, request, answered, CALL_TIMEOUT).map(Some)
    }

    fn operation(&self, index: usize) -> &dyn Any {
        self.calls.operations[&index].value()
    }

    fn take_answer(
        &self,
        node: &mut Endpoint,
        call: CallId,
        index: usize,
    ) -> Option<(Box<dyn Any>, String)> {
        let notice = node.take_answer_notice::<X>(NAME, call)?.ok()?;
        let text = self.calls.operations[&index].show_answer(&notice);
        Some((Box::new(notice), text))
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

    fn evaluate(
        &self,
        nodes: &[(usize, &Endpoint)],
        memories: &[Memory],
        requests: &[usize],
        answers: &Answers,
        waiting_calls: usize,
    ) -> Vec<bool> {
        let cluster = ClusterState {
            nodes: nodes.iter().map(|(_, node)| (node.id(), Self::state(node))).collect(),
            views: None,
            memories: nodes.iter().map(|(index, _)| &memories[*index]).collect(),
            findings: memories.iter().flat_map(Memory::findings).collect(),
            requests: requests.iter().map(|&index| &self.requests[index].1).collect(),
            answers: answers.values().filter_map(|it| it.notice.downcast_ref()).collect(),
            waiting_calls,
        };
        self.properties.iter().map(|property| (property.holds)(&cluster)).collect()
    }

    fn show(&self, node: &Endpoint) -> String {
        format!("{:?}", Self::state(node))
    }
}
