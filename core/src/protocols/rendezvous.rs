//! Rendezvous: overlays that share a contact become one.
//!
//! A process with a full view cannot see that its overlay is an island. So it calls its contacts for
//! ever, and a contact takes callers of all islands as neighbours. Shuffles then mix the views.
//!
//! ```text
//! every period
//!   for all contacts c that are not neighbours do
//!     with probability 1 / pause[c]
//!       send(CALL) to c
//!       pause[c] ← min(2 · pause[c], max(4, n / 8))
//! function Call(q)
//!   if the view is full, and no neighbour was replaced within a period then
//!     removeNeighbor(GetNeighbors(1))
//!   addNeighbor(q); send(ANSWER) to q
//! function Answer(c)
//!   if no neighbour is known to run then addNeighbor(c)
//! ```
//!
//! A contact receives about eight calls in a period, however large the group is. It does not become
//! better known than others, since only a lone caller adds it.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{Context, Neighborhood, Peer, Protocol, Ticks, as_set, wire_by_serde};

/// The longest pause in a small group, in periods.
const PAUSE: u32 = 4;

/// How many calls a contact of a large group receives in a period.
///
/// Our choice: a small part of the 42 messages that it receives with a view of twenty.
const CALLS: u32 = 8;

/// After how many calls without any answer a contact is reported.
const PATIENCE: u8 = 3;

/// Calls the contacts of a process, and answers calls.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Rendezvous<P: Peer> {
    period: Ticks,
    #[serde(serialize_with = "as_set")]
    contacts: Vec<Contact<P>>,
    /// The longest pause, in periods.
    longest: u32,
    /// Whether a caller has replaced a neighbour within the last period.
    is_resting: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Contact<P: Peer> {
    peer: P,
    /// The mean number of periods until the next call.
    pause: u32,
    /// How often it was called; `None` once it has answered, was a neighbour, or was reported.
    calls: Option<u8>,
}

/// The messages between processes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// The receiver is a contact of the sender.
    Call,
    /// Answers a call.
    Answer,
}

wire_by_serde!(Message);

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The next period begins. Armed only if there are contacts.
    Period,
    /// The next caller may replace a neighbour.
    Rested,
}

/// The requests of the application, or of another layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Replaces the contacts, for example after their host names were resolved again.
    Contacts(Vec<P>),
    /// The group has at most so many processes.
    Size(u32),
}

/// What the layer reports.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// This contact has never answered. The calls go on.
    Silent(P),
    /// Passes [`Request::Size`] on to the next layer that needs it.
    Size(u32),
}

impl<P: Peer> Protocol<P> for Rendezvous<P> {
    type Message = Message;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        self.call(context);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Period => self.call(context),
            Timer::Rested => self.is_resting = false,
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        match message {
            Message::Call => {
                self.admit(context, from);
                context.send(Message::Answer, &[from]);
            }
            Message::Answer => {
                let called = self.contacts.iter_mut().find(|it| from.answers_for(&it.peer));
                let Some(contact) = called else { return };
                contact.calls = None;
                if context.neighborhood().peers().iter().all(P::is_contact) {
                    self.admit(context, from);
                }
            }
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Contacts(peers) => {
                self.contacts = contacts(peers);
                self.call(context);
            }
            Request::Size(size) => {
                self.longest = PAUSE.max(size / CALLS);
                context.notify(Notice::Size(size));
            }
        }
    }

    fn is_joining(&self, view: &Neighborhood<P>) -> bool {
        let has_seeds = self.contacts.iter().any(|seed| !view.is_oneself(&seed.peer));
        has_seeds && view.peers().iter().all(P::is_contact)
    }
}

impl<P: Peer> Rendezvous<P> {
    /// A process with these contacts. A period must be longer than an answer takes.
    #[must_use]
    pub fn new(period: Ticks, peers: impl IntoIterator<Item = P>) -> Self {
        Self { period, contacts: contacts(peers), longest: PAUSE, is_resting: false }
    }

    fn call(&mut self, context: &mut Context<'_, P, Self>) {
        for Contact { peer, pause, calls } in &mut self.contacts {
            let view = context.neighborhood();
            let is_it = |known: &P| !known.is_contact() && known.answers_for(peer);
            if view.is_oneself(peer) || view.peers().iter().any(is_it) {
                *calls = None;
                continue;
            }
            if calls.take_if(|calls| *calls >= PATIENCE).is_some() {
                context.notify(Notice::Silent(*peer));
            }
            *pause = self.longest.min(*pause);
            if context.random(*pause) == 0 {
                context.send(Message::Call, &[*peer]);
                *pause = self.longest.min(pause.saturating_mul(2));
                *calls = calls.map(|calls| calls + 1);
            }
        }
        if !self.contacts.is_empty() {
            context.set_timer(self.period, Timer::Period);
        }
    }

    /// Adds a neighbour. In a full view it replaces another one, at most once in a period.
    fn admit(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        let view = context.neighborhood();
        if view.is_oneself(&peer) || view.knows(&peer) {
            return;
        }
        if view.room() == 0 && !self.is_resting {
            for replaced in context.neighbors(1) {
                context.remove_neighbor(replaced);
            }
            self.is_resting = true;
            context.set_timer(self.period, Timer::Rested);
        }
        let _no_room = context.add_neighbor(peer);
    }
}

/// Contacts that were not called yet, each once.
fn contacts<P: Peer>(peers: impl IntoIterator<Item = P>) -> Vec<Contact<P>> {
    let mut contacts = Vec::new();
    for contact in peers.into_iter().map(|peer| Contact { peer, pause: 1, calls: Some(0) }) {
        if !contacts.contains(&contact) {
            contacts.push(contact);
        }
    }
    contacts
}
