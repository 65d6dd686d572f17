//! Announces a graceful departure reliably, so that no member takes it for a crash.
//!
//! [SWIM](crate::protocols::membership) tells a few random members once, and leaves the rest to
//! gossip. That fails if most members leave together, since they then tell mainly each other. A node
//! therefore announces its departure to every member, as it has announced its join.
//!
//! ```text
//! function Leave()
//!   awaited ← the live members
//!   repeat for at most `rounds` rounds, while a member is awaited
//!     send(LEAVING) to the awaited members, at most `window` of them
//!     wait for a round
//!     if any member has acknowledged then                 ▷ That member will gossip the departure
//!       stop awaiting the members that have been sent `attempts` announcements
//! on ACK from q
//!   stop awaiting q
//! when a member leaves or fails
//!   stop awaiting that member
//! ```
//!
//! This state machine runs next to the membership protocol, which acknowledges the announcements
//! unless its own node has left. The caller adds the recent departures of other members to each
//! announcement, since a node that has left no longer gossips.
//!
//! A node repeats its announcement every 100 ms, for at most 2 s. Once some member has acknowledged
//! it, a silent member gets five attempts.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rumormill_contract::{Change, Context, Never, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

/// The announcement of one node's departure.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Departure<P: Peer> {
    settings: Settings,
    /// The members that have not acknowledged, each with the number of announcements to it.
    awaited: BTreeMap<P, u8>,
    is_acknowledged: bool,
    rounds: u8,
}

/// The settings.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The length of a round.
    pub retry: Ticks,
    /// The maximum number of rounds.
    pub rounds: u8,
    /// The number of announcements to a silent member, if another member has acknowledged.
    pub attempts: u8,
    /// The maximum number of announcements in one round.
    pub window: u32,
}

/// The messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// The sender leaves.
    Leaving,
    /// The sender lists the receiver as having left, and has not left itself.
    Ack,
}

/// The requests.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Begins the announcement.
    Leave,
    /// Ends the announcement, because the node has reached a firm deadline.
    Stop,
}

/// The only timer: the end of a round.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Round;

impl<P: Peer> Departure<P> {
    /// The state of a node that is not leaving.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, awaited: BTreeMap::new(), is_acknowledged: false, rounds: 0 }
    }

    /// Whether the node still waits for an acknowledgement, and so must not stop.
    #[must_use]
    pub fn is_announcing(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Sends one round of announcements. The members with the fewest announcements come first.
    fn announce(&mut self, context: &mut Context<'_, P, Self>) {
        if self.awaited.is_empty() {
            return;
        }
        let mut due = Vec::from_iter(&mut self.awaited);
        due.sort_by_key(|(_, sent)| **sent);
        let mut to = Vec::new();
        for (member, sent) in due.into_iter().take(self.settings.window as usize) {
            *sent += 1;
            to.push(*member);
        }
        context.send(Message::Leaving, &to);
        self.rounds += 1;
        context.set_timer(self.settings.retry, Round);
    }
}

impl<P: Peer> Protocol<P> for Departure<P> {
    type Message = Message;
    type Timer = Round;
    type Request = Request;
    type Notice = Never;

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, from: P, message: Message) {
        if message == Message::Ack && self.awaited.remove(&from).is_some() {
            self.is_acknowledged = true;
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, _: Round) {
        if self.rounds == self.settings.rounds {
            self.awaited.clear();
        } else if self.is_acknowledged {
            self.awaited.retain(|_, sent| *sent < self.settings.attempts);
        }
        self.announce(context);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request) {
        match request {
            Request::Leave => {
                let members = context.neighborhood().peers().iter().filter(|it| !it.is_contact());
                self.awaited = members.map(|member| (*member, 0)).collect();
                self.announce(context);
            }
            Request::Stop => self.awaited.clear(),
        }
    }

    fn on_neighbor(&mut self, _: &mut Context<'_, P, Self>, change: Change<P>) {
        match change {
            Change::Up(member) if self.is_announcing() => {
                _ = self.awaited.entry(member).or_insert(0)
            }
            Change::Up(_) => {}
            Change::Down(member) => _ = self.awaited.remove(&member),
        }
    }
}
