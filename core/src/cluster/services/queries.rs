//! The queries that an [`Endpoint`](crate::cluster::Endpoint) sends, and its handlers for incoming
//! queries.
//!
//! The node runs [`protocols::queries`](rumormill_protocols::protocols::queries), and can be one of the members
//! that it asks.
//!
//! ```
//! # mod rumormill { pub use {rumormill_contract::*, rumormill_core::cluster}; }
//! use std::time::Duration;
//! use rumormill::cluster::queries::Answer;
//! use rumormill::cluster::{Config, Endpoint, Output, Recipients};
//! use rumormill::{Epoch, SocketPeer};
//!
//! let id = SocketPeer::new("192.0.2.1:7101".parse()?, Epoch(1));
//! let now = Duration::ZERO;
//! let mut config = Config::default();
//! config.expected_size = Some(1);
//! let mut node = Endpoint::builder().config(config).start(id, &[1; 32], now)?;
//! node.add_handler("version")?;
//! let asked = node.query(now, "version", "", &Recipients::all(), Duration::from_secs(5))?;
//!
//! let Some(Output::Query(query)) = node.poll(now) else { panic!("the node asks itself") };
//! node.answer(now, query.id, Ok("1.4.2".into()));
//! let Some(Output::Reply(_, reply)) = node.poll(now) else { panic!("it has answered") };
//! assert_eq!(reply.answer, Answer::Value("1.4.2".into()));
//! assert!(!node.is_query_open(asked));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod ask;
mod call;
mod diverted;
pub(crate) mod fair_queue;
pub(crate) mod waiting;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::Bytes;

pub(crate) use self::ask::Ask;
use self::ask::SHORT;
pub use self::call::{CallError, Callee};
use self::call::{LEAVING, failure};
use self::diverted::Diverted;
use self::waiting::Waiting;
use super::Service;
use super::deadlines::Deadlines;
use super::error::{ServiceError, addressees, check_usable};
use super::machine::ServiceMachine;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::config::{TICK, ticks};
use crate::cluster::context::Cx;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::{MemberChange, NodeView};
use crate::cluster::{Config, Member, Recipients, SendError};
use rumormill_contract::subject::Subject;
use rumormill_contract::{Change, Event, SocketPeer};
pub use rumormill_protocols::protocols::queries::{Answer, QueryId};
use rumormill_protocols::protocols::queries::{Message, Notice, Queries, Request};

use crate::transport::frame::Frame;
use crate::transport::path::Class;

/// A query that a handler of this node has to answer.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Query {
    /// Identifies the query in [`Endpoint::answer`](crate::cluster::Endpoint::answer).
    pub id: RequestId,
    /// The asker.
    pub from: Member,
    /// The name of the handler.
    pub name: Subject,
    /// The handler's input.
    pub payload: Bytes,
    /// An upper bound on how long the asker will wait for the answer.
    pub timeout: Duration,
}

/// Identifies a query that this node has received.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestId(SocketPeer, QueryId);

/// One member's reply to a query.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Reply {
    /// The member.
    pub from: Member,
    /// The member's answer, or the fact that it has not answered.
    pub answer: Answer,
}

pub(crate) struct QueriesService {
    pub(super) protocol: ServiceMachine<Queries<SocketPeer>>,
    /// When the queries of this node expire.
    deadlines: Deadlines<QueryId>,
    pub(crate) readable: BTreeSet<QueryId>,
    /// Incoming queries that the application has not polled.
    pub(crate) received: VecDeque<Query>,
    /// The time until which the latest answer may need retransmission. A leaving node stays until
    /// then.
    answers_until: Duration,
    diverted: Diverted,
    waiting: Waiting,
    /// A cache of resolved callee names, cleared whenever a member changes.
    resolved: BTreeMap<String, SocketPeer>,
}

impl QueriesService {
    pub(super) fn new(config: &Config) -> Self {
        let (readable, received) = Default::default();
        Self {
            protocol: ServiceMachine::new(Queries::new(config.queries()), send, 0),
            deadlines: Deadlines::new(),
            readable,
            received,
            answers_until: Duration::ZERO,
            diverted: Diverted::default(),
            waiting: Waiting::default(),
            resolved: BTreeMap::new(),
        }
    }

    pub(crate) fn resolve(
        &mut self,
        lifecycle: LifecycleView<'_>,
        callee: &Callee,
    ) -> Result<SocketPeer, CallError> {
        let name = match callee {
            Callee::Id(id) => return Ok(*id),
            Callee::Name(name) => name,
        };
        if let Some(id) = self.resolved.get(name) {
            return Ok(*id);
        }
        match addressees(lifecycle, &Recipients::live().with_member(name)).as_deref() {
            // Reject an empty name, which would match every unnamed member.
            _ if name.is_empty() => Err(CallError::Unreachable),
            Ok([member]) => Ok(*self.resolved.entry(name.clone()).or_insert(member.id())),
            Ok(_) => Err(ServiceError::AmbiguousName.into()),
            Err(ServiceError::Members(SendError::NoRecipients)) => Err(CallError::Unreachable),
            Err(why) => Err(CallError::NotSent(*why)),
        }
    }

    /// Sends a query at once, or refuses it for lack of capacity.
    pub(crate) fn open(&mut self, cx: &mut Cx<'_>, ask: Ask) -> Result<QueryId, ServiceError> {
        if ask.needs_path(cx.view, |id| cx.transport.paths.drops_requests(id)) {
            return Err(ServiceError::Blocked);
        }
        let Ask { name, payload, members, failed, deadline, is_diverted } = ask;
        let timeout = ticks(deadline.saturating_sub(cx.now));
        let request = Request::Ask { name, payload, members, failed, timeout };
        let Some(Notice::Opened(id)) = self.request(cx, request) else {
            return Err(ServiceError::Blocked);
        };
        cx.metrics.queries_sent += 1;
        self.deadlines.insert(id, deadline);
        if is_diverted {
            self.diverted.open.insert(id);
            // If this node is itself a recipient, its reply may already be readable. Move the query
            // to the internal (*diverted*) queue, so that the application does not see it.
            self.diverted.readable.extend(self.readable.take(&id));
        }
        Ok(id)
    }

    pub(crate) fn poll_reply(&mut self, cx: &mut Cx<'_>, id: QueryId) -> Option<Reply> {
        if !self.protocol.machine.is_readable(id) {
            return None;
        }
        let Notice::Read { from, answer, .. } = self.request(cx, Request::Read(id))? else {
            return None;
        };
        if !self.is_open(id) {
            self.close_query(cx, id);
        }
        Some(Reply { from: cx.view.describe(from), answer })
    }

    pub(crate) fn is_open(&self, id: QueryId) -> bool {
        self.protocol.machine.is_open(id)
    }

    /// Whether a live member waits for an answer of this node.
    pub(crate) fn is_answering(&self, view: &NodeView) -> bool {
        self.protocol.machine.waiting_askers().any(|id| view.is_live(id))
    }

    pub(crate) fn close_query(&mut self, cx: &mut Cx<'_>, id: QueryId) {
        if self.is_open(id) {
            self.request(cx, Request::Close(id));
        }
        self.deadlines.remove(id);
        self.readable.remove(&id);
        self.diverted.open.remove(&id);
        self.diverted.readable.remove(&id);
    }

    pub(crate) fn add_handler(&mut self, cx: &mut Cx<'_>, name: &str) -> Result<(), ServiceError> {
        let name = Subject::new(name)?;
        let limit = cx.view.config.queries().queries as usize;
        check_usable(cx.lifecycle)?;
        let refusal = self.request(cx, Request::Handle(name));
        refusal.map_or(Ok(()), |_| Err(ServiceError::TooMany { what: "handlers", limit }))
    }

    pub(crate) fn remove_handler(&mut self, cx: &mut Cx<'_>, name: &str) {
        Subject::new(name).ok().and_then(|name| self.request(cx, Request::Unhandle(name)));
    }

    pub(crate) fn answer(
        &mut self,
        cx: &mut Cx<'_>,
        RequestId(to, id): RequestId,
        result: Result<Bytes, String>,
    ) {
        self.answers_until = cx.now + cx.view.config.gossip_interval;
        self.request(
            cx,
            Request::Answer { to, id, answer: result.map_or_else(failure, Answer::Value) },
        );
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: Message) {
        if cx.view.serves(from) {
            self.protocol.step(cx, Event::Message { from, message });
            self.drain(cx);
        }
    }

    /// Expires the queries whose timeouts have passed at this time.
    fn expire(&mut self, cx: &mut Cx<'_>, time: Duration) {
        while let Some(id) = self.deadlines.due(time) {
            self.deadlines.remove(id);
            self.request(cx, Request::Expire(id));
        }
    }

    fn request(
        &mut self,
        cx: &mut Cx<'_>,
        request: Request<SocketPeer>,
    ) -> Option<Notice<SocketPeer>> {
        self.protocol.step(cx, Event::Request(request));
        self.drain(cx)
    }

    /// Handles the protocol's pending notices. If one of them is the result of the local `Request`
    /// just made, returns that notice.
    fn drain(&mut self, cx: &mut Cx<'_>) -> Option<Notice<SocketPeer>> {
        let mut reply = None;
        while let Some(notice) = self.protocol.host.poll_notice() {
            match notice {
                Notice::Readable(id) if self.diverted.open.contains(&id) => {
                    self.diverted.readable.insert(id);
                }
                Notice::Readable(id) => _ = self.readable.insert(id),
                Notice::Asked { from: to, id, name, .. }
                    if cx.lifecycle.is_leaving() && !self.diverted.handlers.contains(&name) =>
                {
                    let answer = Answer::Error(LEAVING.into());
                    self.protocol.step(cx, Event::Request(Request::Answer { to, id, answer }));
                }
                Notice::Asked { from, id, name, payload, timeout } => {
                    let id = RequestId(from, id);
                    let from = cx.view.describe(from);
                    let timeout = TICK * timeout.0;
                    let queue = match self.diverted.handlers.contains(&name) {
                        true => &mut self.diverted.received,
                        false => &mut self.received,
                    };
                    queue.push_back(Query { id, from, name, payload, timeout });
                    cx.metrics.queries_received += 1;
                }
                _ => reply = Some(notice),
            }
        }
        reply
    }
}

impl Service for QueriesService {
    fn deadline(&self, _: &NodeView) -> Option<Duration> {
        self.deadlines.earliest().into_iter().chain(self.protocol.host.deadline()).min()
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.expire(cx, cx.now);
        self.protocol.fire_timers(cx);
        self.drain(cx);
    }

    fn on_member(&mut self, cx: &mut Cx<'_>, &MemberChange { id, .. }: &MemberChange) {
        self.resolved.clear();
        if !cx.view.is_live(id) {
            self.protocol.on_neighbor(cx, Change::Down(id));
            self.drain(cx);
        }
    }

    /// Drops the queries that expired before they were polled, and forgets askers that are no
    /// longer listed.
    fn review(&mut self, cx: &mut Cx<'_>) {
        let machine = &self.protocol.machine;
        self.received.retain(|query| machine.is_running(query.id.0, query.id.1));
        for id in Vec::from_iter(machine.askers().filter(|id| cx.view.get(*id).is_none())) {
            self.request(cx, Request::Forget(id));
        }
    }

    /// A leaving node waits until its answers have had time to arrive. Otherwise the news of its
    /// departure could overtake an answer, and the asker would report this node as silent.
    fn is_flushed(&self, LifecycleView { view, .. }: LifecycleView<'_>) -> bool {
        self.answers_until <= view.now && !self.is_answering(view)
    }

    fn close(&mut self, cx: &mut Cx<'_>, _: bool) {
        self.reject_waiting();
        self.expire(cx, Duration::MAX);
    }
}

fn send(cx: &mut Cx<'_>, to: &[SocketPeer], mut message: Message) {
    let (class, payload) = match &mut message {
        Message::Query { payload, .. } if payload.len() > SHORT => {
            (Class::Request, mem::take(payload))
        }
        Message::Query { payload, .. } | Message::Answer { answer: Answer::Value(payload), .. } => {
            (Class::Plain, mem::take(payload))
        }
        _ => (Class::Plain, Bytes::new()),
    };
    cx.send_bulk(to, class, &Frame::Queries(message), payload);
}
