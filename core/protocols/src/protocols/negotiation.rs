//! Lets members tell each other which application protocols they run (*host*).
//!
//! A node's *table* lists its protocols. Protocols can stop but cannot be added, so the table's
//! length serves as its version: a shorter table is newer. A member is *aware* once it has
//! acknowledged this node's current table. Below, `theirs` is the table of member `q`, and `|t|` is
//! the length of table `t`.
//!
//! ```text
//! when a member q comes up, when the table shrinks, and then in every period until q is aware
//!   send(OFFER, table) to q
//! function Offer(q, theirs)
//!   if q is up, or this node's table is empty then   ▷ A node without protocols tracks no members
//!     Learn(q, theirs); send(ANSWER, table, |theirs|) to q
//! function Answer(q, theirs, length)
//!   Learn(q, theirs); if length = |table| then q is aware
//! function Learn(q, theirs)
//!   store theirs, unless a shorter (newer) table of q is known
//! ```
//!
//! The transport must deliver tables in order, as the `path` protocol does. Comparing lengths is
//! not enough, because a node forgets a member's table when the member goes down. If the member
//! comes back, a delayed old table would be accepted as current.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rumormill_contract::subject::Subject;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{Context, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

/// The maximum number of protocols that a node can host.
pub const MAX_PROTOCOLS: usize = 16;

/// One node's negotiation state. It emits a member's id as a notice whenever that member's table
/// changes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Negotiation<P: Peer> {
    period: Ticks,
    /// The protocols that this node runs.
    pub table: Vec<ProtocolId>,
    /// The members that are up.
    pub links: BTreeMap<P, Link>,
}

/// What a node knows of a member.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Link {
    /// The member's table, once it has arrived.
    pub table: Option<Vec<ProtocolId>>,
    /// Whether the member has this node's table.
    pub is_aware: bool,
}

/// Identifies a hosted protocol. Two nodes run the same protocol if both fields agree.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct ProtocolId {
    /// The protocol's name.
    pub name: Subject,
    /// The protocol's version.
    pub version: u32,
}

/// An offer or an answer.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Message {
    /// In an answer, the length of the offered table. `None` in an offer.
    answers: Option<u8>,
    table: Vec<ProtocolId>,
}

/// The requests.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// This member is live. Each such request causes an offer.
    Up(P),
    /// This member is no longer live.
    Down(P),
    /// This protocol has stopped.
    Withdraw(ProtocolId),
}

impl<P: Peer> Negotiation<P> {
    /// Creates a node with this table, and without members.
    #[must_use]
    pub fn new(table: Vec<ProtocolId>, period: Ticks) -> Self {
        Self { period, table, links: BTreeMap::new() }
    }

    /// Whether this node and each member have each other's tables.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.links.values().all(|link| link.is_aware)
    }

    fn offer(&self, context: &mut Context<'_, P, Self>, to: &[P]) {
        context.send(Message { answers: None, table: self.table.clone() }, to);
    }

    fn repeat(&self, context: &mut Context<'_, P, Self>) {
        if !self.is_settled() {
            let unaware = self.links.iter().filter(|(_, link)| !link.is_aware);
            self.offer(context, &Vec::from_iter(unaware.map(|(member, _)| *member)));
            context.set_timer(self.period, ());
        }
    }
}

impl<P: Peer> Protocol<P> for Negotiation<P> {
    type Message = Message;
    type Timer = ();
    type Request = Request<P>;
    type Notice = P;

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        let Message { answers, table: theirs } = message;
        if answers.is_none() && (self.links.contains_key(&from) || self.table.is_empty()) {
            let answers = Some(theirs.len() as u8);
            context.send(Message { answers, table: self.table.clone() }, &[from]);
        }
        let Some(link) = self.links.get_mut(&from) else { return };
        link.is_aware |= answers == Some(self.table.len() as u8);
        if link.table.as_ref().is_none_or(|known| theirs.len() < known.len()) {
            link.table = Some(theirs);
            context.notify(from);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        self.repeat(context);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Up(member) => {
                if self.is_settled() {
                    context.set_timer(self.period, ());
                }
                self.links.entry(member).or_default();
                self.offer(context, &[member]);
            }
            Request::Down(member) => {
                self.links.remove(&member);
                context.notify(member);
            }
            Request::Withdraw(protocol) => {
                self.table.retain(|it| *it != protocol);
                self.links.values_mut().for_each(|link| link.is_aware = false);
                self.repeat(context);
            }
        }
    }
}

impl Wire for ProtocolId {
    fn encode(&self, frame: &mut Writer<'_>) {
        self.name.encode(frame);
        frame.value(&self.version);
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { name: Subject::decode(frame)?, version: frame.value()? })
    }
}

impl Wire for Message {
    fn encode(&self, frame: &mut Writer<'_>) {
        frame.value(&self.answers);
        frame.list(&self.table, |frame, it| it.encode(frame));
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let answers = frame.value()?;
        let mut table = frame.list(MAX_PROTOCOLS, ProtocolId::decode)?;
        table.iter_mut().for_each(|it| it.name = it.name.detached());
        Ok(Self { answers, table })
    }
}
