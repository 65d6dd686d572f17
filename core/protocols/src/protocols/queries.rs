//! Queries: a request to many members, and a reply from each.
//!
//! The *asker* sends a query, and each *responder* runs the handler registered under the query's
//! `name`, at most once. A short answer is sent at once. A long answer is only *offered*, and the
//! asker fetches it when its byte *budget* allows. Below, `q` is the other node, and `id` is the
//! asker's sequence number for the query.
//!
//! ```text
//!  1: function Ask(name, payload, members)
//!  2:   send(QUERY, id, floor, name, payload) to the members, a limited number at a time
//!  3: function Query(q, id, floor, name, payload)     ▷ The queries of q below `floor` have ended
//!  4:   if id ≥ floor and the query is new then remember id, and run the handler
//!  5: function Answer(q, id, answer)                  ▷ The handler has finished
//!  6:   store the answer; send(ANSWER) to q if it is short, otherwise send(OFFER, length)
//!  7: function Offer(q, id, length)
//!  8:   wait while answers in transit or unread answers use up the budget; send(FETCH) to q
//!  9: every period
//! 10:   send(POLL) to each member whose answer is awaited
//! 11: function Poll(q, id)
//! 12:   if id is unknown then send(UNKNOWN), so that q resends the query
//!       else if the handler has finished then resend the ANSWER or OFFER
//! 13: when the query expires, or a member goes down
//! 14:   report the members without an answer as silent
//! ```
//!
//! The transport should retransmit and keep the order. Polls then only repair messages that the
//! transport has given up on. A node can also query itself, provided that the transport loops its
//! messages back.
//!
//! The asker has two limited resources: slots for open queries, and the fetch budget. A member that
//! does not answer ties them up. So a member gets more of a resource only while it holds less of it
//! than remains free. With 100 slots, one silent member can tie up 50 and a second one 25, and the
//! other members are still served.
//!
//! One slow handler should not block the other handlers of the same member. Its queries could use
//! up both the asker's slots for that member and the member's capacity for running handlers. So
//! both nodes keep a *reserve*, which only handlers with few open queries may use.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};

use rumormill_contract::subject::Subject;
use rumormill_contract::{Change, Context, Peer, Protocol};
use serde::{Deserialize, Serialize};

mod asking;
mod hint;
mod message;
mod responding;
mod settings;
mod slots;
mod tally;

use crate::protocols::queries::asking::Open;
use crate::protocols::queries::hint::Hint;
pub use crate::protocols::queries::message::Message;
use crate::protocols::queries::responding::Asker;
pub use crate::protocols::queries::settings::{
    Answer, MAX_ERROR, MAX_PAYLOAD, Notice, QueryId, Request, Settings, Timer,
};
use crate::protocols::queries::slots::Slots;
pub use crate::protocols::queries::tally::Tally;

/// The reserve of a resource is its configured limit divided by this number.
const RESERVE_DIVISOR: u64 = 4;

/// A query takes one slot per this many bytes of payload. By default, an asker can use 1,024 slots
/// for one member. That makes 64 MiB, which is as much as the member can store.
const SLOT_BYTES: usize = 64 << 10;

/// The error of an overloaded responder. This text is part of the wire format: it tells the asker
/// that a retry is safe.
pub const BUSY: &str = "the member has too many queries in progress, so its handler has not run";

/// Queries; see the [module documentation](self).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Queries<P: Peer> {
    settings: Settings,
    /// The timers that are armed.
    armed: BTreeSet<Timer>,

    /// The open queries of this node.
    open: BTreeMap<QueryId, Box<Open<P>>>,
    /// The identifier of this node's next query.
    next: QueryId,
    /// Lets a new query skip the queries that are answered, but not read yet.
    #[serde(skip)]
    floor_hint: Hint,
    slots: Slots<P>,
    /// The bytes of the answers that this node is fetching.
    fetching: u64,
    fetching_by_member: Tally<P>,
    fetching_by_handler: Tally<Subject>,

    handlers: BTreeSet<Subject>,
    askers: BTreeMap<P, Asker>,
    /// The number of running handlers.
    running: u64,
    running_by_handler: Tally<Subject>,
    /// The bytes of the running handlers' payloads, and of the stored answers.
    stored: u64,
}

/// The number of slots that a query with this payload takes.
pub fn slots_for(payload: &[u8]) -> u64 {
    payload.len().div_ceil(SLOT_BYTES).max(1) as u64
}

impl<P: Peer> Queries<P> {
    /// Creates a node without handlers.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let (armed, open, next, fetching, handlers, askers) = Default::default();
        Self {
            settings,
            armed,
            open,
            next,
            floor_hint: Hint::default(),
            slots: Slots::new(settings.queries),
            fetching,
            fetching_by_member: Tally::default(),
            fetching_by_handler: Tally::default(),
            handlers,
            askers,
            running: 0,
            running_by_handler: Tally::default(),
            stored: 0,
        }
    }

    /// Arms a timer unless it is running. An idle node has no timer.
    fn arm(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        if self.armed.insert(timer) {
            let Settings { tick, period, .. } = self.settings;
            context.set_timer(if timer == Timer::Burst { tick } else { period }, timer);
        }
    }
}

impl<P: Peer> Protocol<P> for Queries<P> {
    type Message = Message;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        match message {
            Message::Query { id, floor, timeout, name, payload } => {
                self.raise_floor(from, floor);
                self.on_query(context, (from, id), timeout, name, payload);
            }
            Message::Poll { id, is_fetching } => self.on_poll(context, from, id, is_fetching),
            Message::Fetch { id } => self.on_fetch(context, from, id),
            Message::Done { id } => self.release(from, id),
            Message::Unknown { id } => self.on_unknown(context, from, id),
            Message::Offer { id, length, is_lost } => {
                self.on_offer(context, (from, id), length, is_lost);
                self.continue_asking(context, id);
            }
            Message::Answer { id, answer } => {
                self.on_answer(context, from, id, answer);
                self.continue_asking(context, id);
            }
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        self.armed.remove(&timer);
        match timer {
            Timer::Burst => self.send_bursts(context),
            Timer::Poll => self.poll(context),
            Timer::Age => self.age(context),
        }
    }

    fn has_room(&self, request: &Request<P>) -> bool {
        match request {
            Request::Ask { name, members, .. } => self.has_slot(name, members),
            Request::Handle(name) => {
                self.handlers.len() < self.settings.queries as usize || self.handlers.contains(name)
            }
            _ => true,
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        if !self.has_room(&request) {
            return context.notify(Notice::Refused);
        }
        match request {
            Request::Ask { name, payload, members, failed, timeout } => {
                let permit = self.slots.take(&name, &members, &payload).expect("a slot is free");
                self.ask(context, Open::new(name, payload, timeout, members, failed, permit));
            }
            Request::Read(id) => self.read(context, id),
            Request::Expire(id) => self.expire(context, id),
            Request::Close(id) => self.close(context, id),
            Request::Handle(name) => _ = self.handlers.insert(name),
            Request::Unhandle(name) => _ = self.handlers.remove(&name),
            Request::Answer { to, id, answer } => self.answer(context, to, id, answer),
            Request::Forget(peer) => self.forget(peer),
        }
    }

    fn on_neighbor(&mut self, context: &mut Context<'_, P, Self>, change: Change<P>) {
        if let Change::Down(peer) = change {
            self.give_up(context, peer);
        }
    }
}
