//! The queries of an [`Endpoint`], and its handlers for those of others.
//!
//! The node runs [`protocols::queries`](crate::protocols::queries), and can be one of the members
//! that it asks.
//!
//! ```
//! use std::time::Duration;
//! use rumormill_core::cluster::queries::Answer;
//! use rumormill_core::cluster::{Config, Endpoint, Recipients};
//! use rumormill_core::{Epoch, SocketPeer};
//!
//! let (id, now) = (SocketPeer::new("192.0.2.1:7101".parse()?, Epoch(1)), Duration::ZERO);
//! let mut config = Config::default();
//! config.expected_size = Some(1);
//! let mut node = Endpoint::builder().config(config).start(id, &[1; 32], now)?;
//! node.add_handler("version")?;
//! let asked = node.query(now, "version", "", &Recipients::all(), Duration::from_secs(5))?;
//!
//! let query = node.poll_query().expect("the node has asked itself");
//! node.answer(now, query.id, Ok("1.4.2".into()));
//! let reply = node.poll_reply(now, asked).expect("it has answered");
//! assert_eq!(reply.answer, Answer::Value("1.4.2".into()));
//! assert!(!node.is_query_open(asked));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::config::{TICK, ticks};
use super::hosting::{Host, Hosted, Parts};
use super::{Capability, Config, Endpoint, Member, Recipients, ServiceError};
pub use crate::protocols::queries::{Answer, QueryId};
use crate::protocols::queries::{MAX_PAYLOAD, Message, Notice, Queries, Request};
use crate::rumor::PayloadTooLong;
use crate::subject::Subject;
use crate::transport::frame::Frame;
use crate::{Event, SocketPeer};

type Machine = Queries<SocketPeer>;

/// A query that a handler of this node has to answer.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Query {
    /// Identifies it in [`Endpoint::answer`].
    pub id: RequestId,
    /// The asker.
    pub from: Member,
    /// The name of the handler.
    pub name: Subject,
    /// Its input.
    pub payload: Bytes,
    /// After at most this time, the asker no longer waits.
    pub timeout: Duration,
}

/// Identifies a query that this node has received.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestId(SocketPeer, QueryId);

/// What one member has made of a query.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Reply {
    /// The member.
    pub from: Member,
    /// Its answer, or its silence.
    pub answer: Answer,
}

pub(super) struct Querying {
    machine: Machine,
    host: Host<Machine>,
    /// When the queries of this node expire.
    deadlines: BTreeMap<QueryId, Duration>,
    readable: BTreeSet<QueryId>,
    /// Those of others that the application has not polled.
    received: VecDeque<Query>,
}

impl Querying {
    pub(super) fn new(config: &Config) -> Self {
        let (deadlines, readable, received) = Default::default();
        let (machine, host) = (Queries::new(config.queries()), Host::new(0));
        Self { machine, host, deadlines, readable, received }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.deadlines.values().copied().chain(self.host.deadline()).min()
    }
}

impl Hosted for Machine {
    fn parts(node: &mut Endpoint) -> Parts<'_, Self> {
        let Querying { machine, host, .. } = &mut node.services.queries;
        (&node.view.node.neighborhood, &mut node.transport, machine, host)
    }

    fn frame(message: Message) -> Frame {
        Frame::Queries(message)
    }

    fn on_notice(node: &mut Endpoint, notice: Self::Notice) -> Option<Self::Notice> {
        match notice {
            Notice::Readable(id) => _ = node.services.queries.readable.insert(id),
            Notice::Asked { from, id, name, payload, timeout } => {
                let (id, from, timeout) =
                    (RequestId(from, id), node.view.describe(from), TICK * timeout.0);
                node.services.queries.received.push_back(Query {
                    id,
                    from,
                    name,
                    payload,
                    timeout,
                });
                node.metrics.queries_received += 1;
            }
            reply => return Some(reply),
        }
        None
    }
}

impl Endpoint {
    /// Asks the recipients to run their handler of this [name](crate::subject). Each of them leads
    /// to one [reply](Self::poll_reply), at the latest after the timeout. A failed member is silent
    /// at once, and so is one that [lacks](Member::lacks) queries.
    ///
    /// # Errors
    /// After a [transient](ServiceError::is_transient) error, try again when the node has handled a
    /// datagram or a timeout.
    pub fn query(
        &mut self,
        now: Duration,
        name: &str,
        payload: impl Into<Bytes>,
        to: &Recipients,
        timeout: Duration,
    ) -> Result<QueryId, ServiceError> {
        let (name, payload) = (Subject::new(name)?, payload.into());
        PayloadTooLong::check(&payload, MAX_PAYLOAD as u32)?;
        self.admit_service(now)?;
        let addressees = self.addressees(to)?;
        self.report_lacking(addressees.iter().map(Member::id), Capability::Queries);
        let can_answer =
            |id: &_| self.view.is_live(*id) && !self.view.lacks(*id, Capability::Queries);
        let (members, failed) = addressees.iter().map(Member::id).partition(can_answer);
        let request = Request::Ask { name, payload, members, failed, timeout: ticks(timeout) };
        let Some(Notice::Opened(id)) = self.request_queries(request) else {
            return Err(ServiceError::Blocked);
        };
        self.metrics.queries_sent += 1;
        self.services.queries.deadlines.insert(id, self.view.now.saturating_add(timeout));
        Ok(id)
    }

    /// A query of this node that had no unread reply, and has one now.
    pub fn poll_replied(&mut self) -> Option<QueryId> {
        self.services.queries.readable.pop_first()
    }

    /// The next reply to a query. Long ones are fetched only as fast as they are read, so the node
    /// may have something to transmit afterwards.
    pub fn poll_reply(&mut self, now: Duration, id: QueryId) -> Option<Reply> {
        self.view.advance(now);
        let Notice::Read { from, answer, .. } = self.request_queries(Request::Read(id))? else {
            return None;
        };
        if !self.is_query_open(id) {
            self.close_query(now, id);
        }
        Some(Reply { from: self.view.describe(from), answer })
    }

    /// Whether a query has a reply left to yield, now or later.
    #[must_use]
    pub fn is_query_open(&self, id: QueryId) -> bool {
        self.services.queries.machine.is_open(id)
    }

    /// Ends a query whose replies are not all read. Its handlers may still run.
    pub fn close_query(&mut self, now: Duration, id: QueryId) {
        self.view.advance(now);
        self.request_queries(Request::Close(id));
        self.services.queries.deadlines.remove(&id);
        self.services.queries.readable.remove(&id);
    }

    /// From now on, [`poll_query`](Self::poll_query) yields the queries of this name. Others are
    /// answered with [`Answer::NoHandler`].
    ///
    /// # Errors
    /// If the name is invalid, the node has too many handlers, or has no member list.
    pub fn add_handler(&mut self, name: &str) -> Result<(), ServiceError> {
        let name = Subject::new(name)?;
        self.admit_service(self.view.now)?;
        let limit = self.view.config.queries().queries as usize;
        let refusal = self.request_queries(Request::Handle(name));
        refusal.map_or(Ok(()), |_| Err(ServiceError::TooMany { what: "handlers", limit }))
    }

    /// Undoes [`add_handler`](Self::add_handler). Queries that have arrived can still be answered.
    pub fn remove_handler(&mut self, name: &str) {
        if let Ok(name) = Subject::new(name) {
            self.request_queries(Request::Unhandle(name));
        }
    }

    /// The next query for a handler of this node. Each is yielded at most once.
    pub fn poll_query(&mut self) -> Option<Query> {
        self.services.queries.received.pop_front()
    }

    /// Answers a query with a reply of up to 1 MiB, or with an error, of which 1 KiB is sent. A second
    /// or a late answer is ignored.
    pub fn answer(&mut self, now: Duration, id: RequestId, result: Result<Bytes, String>) {
        self.view.advance(now);
        let answer = result.map_or_else(Answer::Error, Answer::Value);
        self.request_queries(Request::Answer { to: id.0, id: id.1, answer });
    }

    fn request_queries(&mut self, request: Request<SocketPeer>) -> Option<Notice<SocketPeer>> {
        self.step::<Machine>(Event::Request(request))
    }

    pub(super) fn on_queries_message(&mut self, from: SocketPeer, message: Message) {
        if self.serves(from) {
            self.step::<Machine>(Event::Message { from, message });
        }
    }

    /// Expires the queries whose timeouts have passed at this time.
    pub(super) fn expire_queries(&mut self, now: Duration) {
        let due = self.services.queries.deadlines.extract_if(.., |_, at| *at <= now);
        for (id, _) in Vec::from_iter(due) {
            self.request_queries(Request::Expire(id));
        }
    }

    /// A query that is not polled in time is dropped, and so is an asker that has left the list.
    pub(super) fn review_askers(&mut self) {
        let Querying { machine, received, .. } = &mut self.services.queries;
        received.retain(|query| machine.is_running(query.id.0, query.id.1));
        for id in Vec::from_iter(machine.askers().filter(|id| self.view.get(*id).is_none())) {
            self.request_queries(Request::Forget(id));
        }
    }
}
