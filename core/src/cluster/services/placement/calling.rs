//! Sends this node's calls to shards, and retries them.
//!
//! A shard's *owner* is the member that the placement assigns it to. Its *holder* is the member
//! that currently has its state and handles its calls. The two differ while the shard moves. Each
//! attempt of a call is a query to one member:
//!
//! ```text
//! send the call to this node if it holds the shard, and otherwise to the owner
//! while the call was refused without running the handler, and the deadline allows a retry
//!     if the refusal names another member (a redirect), send the call to that member
//!     otherwise pause, and start again from the first line
//! ```
//!
//! A call can wait in two places. First it waits for space in its shard's [window](super::windows),
//! which limits the calls in progress to that shard. Each attempt may then wait in the *fair
//! queue*, which holds all of this node's queries that cannot be sent yet.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use core::mem;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::subject::Subject;
use rumormill_contract::{CallId, SocketPeer};
use rumormill_protocols::protocols::queries::slots_for;

use super::directory::Participants;
use super::table::shard_of;
use super::windows::{Target, Windows};
use super::{Shard, wire};
use crate::cluster::ServiceError;
use crate::cluster::context::Cx;
use crate::cluster::queries::fair_queue::Ticket;
use crate::cluster::queries::waiting::Submitted;
use crate::cluster::queries::{Ask, CallError, QueriesService, QueryId};

/// The bounds of the exponential backoff between attempts. They are short, because moving a shard
/// takes only a few round trips.
const FIRST_PAUSE: Duration = Duration::from_millis(5);
const LAST_PAUSE: Duration = Duration::from_millis(200);

/// How many redirects in a row are followed without a pause. Two are normal while a shard moves: a
/// former owner redirects to the new owner, which redirects to the holder.
const REDIRECTS: u8 = 2;

#[derive(Default)]
pub(crate) struct Calling {
    open: BTreeMap<CallId, Open>,
    /// The calls that have a query in flight.
    asking: BTreeMap<QueryId, CallId>,
    /// All other open calls, by the time of their next attempt. A call that waits for its window
    /// or in the fair queue is listed at its deadline.
    pausing: BTreeSet<(Duration, CallId)>,
    /// The calls that wait in the fair queue.
    waiting: BTreeMap<Ticket, CallId>,
    windows: Windows,
    pub(crate) finished: VecDeque<(CallId, Result<Bytes, CallError>)>,
    /// The placements in which a call has just found no holder. Each is identified by the name of
    /// its query handler.
    pub(super) unserved: BTreeSet<Subject>,
    last_id: u64,
}

struct Open {
    handler: Subject,
    /// The shard in whose queue the call is counted. Each attempt computes the key's shard again,
    /// because the number of shards may have been unknown when the call began.
    shard: Shard,
    request: Bytes,
    deadline: Duration,
    /// The query of the current attempt.
    query: Option<Submitted>,
    /// When the latest attempt began, or the next one will.
    attempt_at: Duration,
    redirect: Option<SocketPeer>,
    redirects: u8,
    pauses: u32,
}

impl Open {
    fn target(&self) -> Target {
        (self.handler.clone(), self.shard)
    }
}

impl Calling {
    pub(super) fn begin(
        &mut self,
        cx: &Cx<'_>,
        (handler, shard): Target,
        owner: Option<SocketPeer>,
        (key, payload): (&[u8], &[u8]),
        timeout: Duration,
    ) -> Result<CallId, ServiceError> {
        let target = (handler.clone(), shard);
        let deadline = cx.now.saturating_add(timeout);
        self.windows.check(&cx.view.config, &target)?;
        let open = Open {
            handler,
            shard,
            request: wire::write_call(key, payload)?,
            deadline,
            query: None,
            attempt_at: deadline,
            redirect: None,
            redirects: 0,
            pauses: 0,
        };
        self.last_id += 1;
        let id = CallId(self.last_id);
        self.windows.push(target.clone(), id, owner, slots_for(&open.request));
        self.pausing.insert((open.attempt_at, id));
        self.open.insert(id, open);
        self.admit(&target);
        Ok(id)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.pausing.first().map(|(at, _)| *at)
    }

    /// A call that needs an [attempt](Self::attempt), and its placement.
    pub(super) fn due(&self, now: Duration) -> Option<(CallId, &str)> {
        let (_, id) = self.pausing.first().filter(|(at, _)| *at <= now)?;
        Some((*id, wire::placement(&self.open[id].handler)))
    }

    pub(super) fn attempt(
        &mut self,
        cx: &mut Cx<'_>,
        queries: &mut QueriesService,
        id: CallId,
        participants: &mut Participants,
        is_held_here: impl Fn(Shard) -> bool,
    ) {
        let open = self.open.get_mut(&id).expect("it is due");
        if open.deadline <= cx.now {
            self.abandon(cx, queries, id);
            return self.finished.push_back((id, Err(ServiceError::Blocked.into())));
        }
        self.pausing.remove(&(mem::replace(&mut open.attempt_at, cx.now), id));
        let (key, _) = wire::read_call(&open.request).expect("this node wrote it");
        let shard = shard_of(&key, participants.layout.shards);
        let known = is_held_here(shard).then(|| cx.view.id()).or(open.redirect.take());
        // If every participant has weight 0, the shard has no owner. Any of them may still hold it,
        // so try them in turn.
        let to = known.or_else(|| participants.owner(shard)).or_else(|| {
            participants.live().cycle().nth(open.pauses as usize).map(|(member, _)| member.id())
        });
        let left = open.deadline.saturating_sub(cx.now);
        let submitted = to.ok_or(CallError::NoHolder).and_then(|to| {
            let ask = Ask::diverted(cx, to, open.handler.clone(), open.request.clone(), left)?;
            Ok(queries.submit(cx, ask)?)
        });
        match submitted {
            Ok(Submitted::Sent(query)) => self.on_sent(id, query),
            Ok(queued @ Submitted::Queued(ticket)) => {
                open.query = Some(queued);
                open.attempt_at = open.deadline;
                self.pausing.insert((open.deadline, id));
                self.waiting.insert(ticket, id);
            }
            Err(error) => {
                self.admit_after(id);
                self.on_error(cx, id, error);
            }
        }
    }

    /// Continues a call that has left the fair queue. `query` is `None` if the call was not sent.
    pub(super) fn on_dequeued(&mut self, cx: &Cx<'_>, ticket: Ticket, query: Option<QueryId>) {
        let Some(id) = self.waiting.remove(&ticket) else { return };
        let open = self.open.get_mut(&id).expect("it was waiting");
        self.pausing.remove(&(open.attempt_at, id));
        open.query = None;
        open.attempt_at = cx.now;
        match query {
            Some(query) => self.on_sent(id, query),
            None => _ = self.pausing.insert((cx.now, id)),
        }
    }

    fn on_sent(&mut self, id: CallId, query: QueryId) {
        self.open.get_mut(&id).expect("it was sent").query = Some(Submitted::Sent(query));
        self.asking.insert(query, id);
        self.admit_after(id);
    }

    pub(super) fn on_reply(
        &mut self,
        cx: &Cx<'_>,
        query: QueryId,
        result: Result<Bytes, CallError>,
    ) {
        let Some(id) = self.asking.remove(&query) else { return };
        match result {
            Ok(_) => self.finish(id, result),
            Err(error) => self.on_error(cx, id, error),
        }
    }

    fn on_error(&mut self, cx: &Cx<'_>, id: CallId, error: CallError) {
        let (error, redirect) = wire::read_error(error);
        let open = self.open.get_mut(&id).expect("it has made an attempt");
        let pause = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(open.pauses)).min(LAST_PAUSE);
        let round_trip = (cx.now - open.attempt_at).min(LAST_PAUSE);
        // Retry only if there is enough time left for the reply. A refusal tells the caller that
        // the handler has not run. A retry that times out would leave that unknown.
        if error.may_have_run() || cx.now + 2 * (pause + round_trip) >= open.deadline {
            return self.finish(id, Err(error));
        }
        open.query = None;
        open.redirect =
            redirect.filter(|_| open.redirects < REDIRECTS).and_then(|it| cx.view.live_at(it));
        (open.attempt_at, open.redirects, open.pauses) = match open.redirect {
            Some(_) => (cx.now, open.redirects + 1, open.pauses),
            None => (cx.now + pause, 0, open.pauses + 1),
        };
        self.pausing.insert((open.attempt_at, id));
    }

    /// Ends a call without a result. A call that is still waiting will never be sent.
    pub(crate) fn abandon(&mut self, cx: &mut Cx<'_>, queries: &mut QueriesService, id: CallId) {
        let sent = self.remove(id).and_then(|query| match query {
            Submitted::Sent(query) => Some(query),
            Submitted::Queued(ticket) => queries.redeem(ticket),
        });
        if let Some(query) = sent {
            queries.close_query(cx, query);
        }
    }

    /// Forgets a call, and returns the query of its current attempt.
    fn remove(&mut self, id: CallId) -> Option<Submitted> {
        let Open { handler, shard, query, attempt_at, .. } = self.open.remove(&id)?;
        self.pausing.remove(&(attempt_at, id));
        let target = (handler, shard);
        self.windows.remove(&target, id);
        self.admit(&target);
        match query? {
            Submitted::Sent(query) => self.asking.remove(&query),
            Submitted::Queued(ticket) => self.waiting.remove(&ticket),
        };
        query
    }

    /// Records that call `id` has made an attempt. The next call to the same shard was waiting for
    /// that, and is admitted if the window allows it.
    fn admit_after(&mut self, id: CallId) {
        let target = self.open[&id].target();
        self.windows.on_attempt(&target, id);
        self.admit(&target);
    }

    /// Makes the shard's next call due, if its window allows that.
    fn admit(&mut self, target: &Target) {
        let Some(id) = self.windows.admit(target) else { return };
        let open = self.open.get_mut(&id).expect("it is queued");
        self.pausing.remove(&(open.attempt_at, id));
        open.attempt_at = Duration::ZERO;
        self.pausing.insert((open.attempt_at, id));
    }

    fn finish(&mut self, id: CallId, result: Result<Bytes, CallError>) {
        if result == Err(CallError::NoHolder) {
            self.unserved.insert(self.open[&id].handler.clone());
        }
        self.remove(id);
        self.finished.push_back((id, result));
    }

    pub(super) fn close(&mut self) {
        while let Some((&id, open)) = self.open.first_key_value() {
            let error = match open.query {
                Some(Submitted::Sent(_)) => CallError::NoReply,
                _ => ServiceError::Closed.into(),
            };
            self.finish(id, Err(error));
        }
    }
}
