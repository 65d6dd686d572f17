//! CYCLON peer sampling (Voulgaris, Gavidia, van Steen 2005).
//!
//! Each node knows a few neighbours, its *partial view*, and periodically swaps some entries of
//! that view with a neighbour (a *shuffle*). This keeps each view a random sample of the cluster,
//! and removes links to failed nodes. Other layers draw their peers from the view.
//!
//! The listing is Algorithm 8 of the paper "The Art of Programming Gossip-based Systems". `p` is
//! this node, `q` is its partner, and `ℓ` is the number of entries to exchange. `new` holds the
//! received entries.
//!
//! ```text
//!  1: addTimer(ShuffleStart(), 60s)
//!  4: function ShuffleStart(query)            ▷ Start shuffling neighbors
//!  5:   peers ← GetNeighbors(ℓ)
//!  6:   q ← Random(peers)
//!  7:   peers ← peers \ {q} ∪ {p}
//!  8:   msg[newpeers] ← peers
//! 10:   send(SHUFFLE, msg) to q
//! 12: function Shuffle(n, msg)                ▷ Receive shuffling request from n
//! 18:   old ← GetNeighbors(ℓ)
//! 21:   send(SHUFFLE, msg) to n
//! 23:   new ← new \ {p}
//! 24:   for all ni ∈ new do
//! 25:     addNeighbor(ni)
//! 27:   for all ni ∈ old do
//! 28:     if |GetNeighbors()| > MAX-DEGREE then
//! 29:       removeNeighbor(ni)
//! ```
//!
//! The listing differs from the published CYCLON in two ways: the partner sends back the very
//! entries that it has received, and views can grow. This file implements what Voulgaris et al.
//! describe:
//! - Each entry has an age in periods. In [`Mode::Enhanced`] the partner is the oldest neighbour,
//!   with ties broken at random. In [`Mode::Simple`] it is a random neighbour, as in line 6, and
//!   all ages are 0.
//! - The partner selects its reply before it adds the entries that it has received.
//! - Received entries first fill the free slots of the view. Further ones replace the entries that
//!   this node sent. So a view never shrinks in an exchange, and never exceeds its capacity.
//!   Entries for the node itself and for known peers are skipped.
//! - When the initiator has to make room for received entries, it drops its entry for the partner
//!   first. The partner adds the initiator, so the link `p → q` becomes `q → p`.
//! - A reply resets the partner's age to 0. Otherwise a partner that stays in the view would remain
//!   the oldest, and be chosen again.
//! - A partner that has not replied by the next period is removed. This removes failed neighbours,
//!   and also some live ones if messages are lost. The view rejects links to a removed partner
//!   until that partner sends a message ([`Neighborhood`]).
//!
//! In addition, this implementation chooses the following rules. A peer's *epoch* distinguishes
//! successive processes at one address.
//! - Exchanges may overlap. Entries that are offered to one partner are not offered to another, and
//!   stay in the view until the reply arrives.
//! - A reply carries the sequence number of its exchange, so a late reply is recognised and
//!   rejected.
//! - The entries to replace are chosen at random, never by their order. If the received entries do
//!   not all fit, the ones to keep are chosen at random too.
//! - A reply never contains an entry for the initiator.
//! - A *seed*, a configured address for joining, is not passed on until a node has answered from
//!   it. Until then, the address may be unused.
//! - A received entry never replaces a neighbour with the same address and another epoch, since
//!   second-hand information may be stale or forged.

use alloc::vec::Vec;
use core::num::NonZeroU16;

use rumormill_contract::{Change, Context, Neighborhood, Peer, Peers, Protocol, Ticks, as_set};
use serde::{Deserialize, Serialize};

pub mod message;

pub use crate::protocols::cyclon::message::{
    Entries, Entry, MAX_LENGTH, Message, Names, entries_within,
};

/// The CYCLON peer sampling protocol.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Cyclon<P: Peer> {
    settings: Settings,
    /// The neighbours, with their ages.
    #[serde(serialize_with = "as_set")]
    entries: Vec<Entry<P>>,
    /// The sequence number of the next exchange.
    next: u16,
    /// The outstanding exchange.
    exchange: Option<Exchange<P>>,
}

/// The settings of CYCLON. [`Settings::keeping`] returns the defaults.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// How the partner is chosen.
    pub mode: Mode,
    /// The shuffle length: the maximum number of entries in a message, from 1 to [`MAX_LENGTH`].
    pub length: u8,
    /// The shuffle period. It must be longer than a round trip.
    pub period: Ticks,
    /// The age at which entries stop ageing.
    pub max_age: u8,
    /// Sequence numbers wrap around after this many exchanges. A very late reply can thus be
    /// mistaken for a current one, if both the number and the partner match.
    pub numbers: NonZeroU16,
}

impl Settings {
    /// The default settings for a view of `view` neighbours, with one shuffle in each `period`. A
    /// period must be several round trips long; line 1 of Algorithm 8 uses 60 seconds.
    ///
    /// The listing gives no value for `ℓ`, and has no ages. So all of these values are our choice:
    ///
    /// | setting | value | reason |
    /// |---|---|---|
    /// | `mode` | [`Mode::Enhanced`] | It spreads the links more evenly over the nodes than basic shuffling does. |
    /// | `length` | `view` / 2, from 1 to 8 | While half of the view is on offer, the other half can serve the shuffles of other nodes. The limit keeps messages small. |
    /// | `max_age` | 255 | Ages tell the entries apart for as long as possible. |
    /// | `numbers` | 65,535 | A late reply is unlikely to match a newer exchange. |
    #[must_use]
    pub fn keeping(view: u32, period: Ticks) -> Self {
        Self {
            mode: Mode::Enhanced,
            length: (view / 2).clamp(1, 8) as u8,
            period,
            max_age: u8::MAX,
            numbers: NonZeroU16::MAX,
        }
    }
}

/// How a node chooses its partner.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Mode {
    /// Basic shuffling: a random neighbour.
    Simple,
    /// Enhanced shuffling: the oldest neighbour.
    Enhanced,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Exchange<P: Peer> {
    number: u16,
    with: P,
    /// The neighbours in the message to the partner.
    #[serde(serialize_with = "as_set")]
    offered: Names<P>,
}

/// The notices of this layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// A neighbour did not reply, and was removed.
    Failed(P),
    /// A message was rejected, or an entry in it.
    Refused {
        /// The sender.
        from: P,
        /// The reason.
        refusal: Refusal,
    },
}

/// Why a message, or an entry, is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The reply matches no outstanding exchange.
    #[error("no exchange awaits this answer")]
    Unasked,
    /// An entry names the receiver. A correct sender leaves it out.
    #[error("an entry names the receiver")]
    NamesReceiver,
    /// The message contains another entry for the same address, in any epoch.
    #[error("an entry repeats another")]
    Repeated,
    /// An entry has no epoch, or an unusable address.
    #[error("an entry names no process")]
    NamesNobody,
    /// A later epoch of the sender is known: it has restarted since.
    #[error("a later life of the sender is known")]
    EarlierLife,
}

/// The shuffle timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

impl<P: Peer> Protocol<P> for Cyclon<P> {
    type Message = Message<P>;
    type Timer = Period;
    type Request = rumormill_contract::Never;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        let first = context.neighborhood().peers().iter();
        self.entries = first.map(|&peer| Entry { peer, age: 0 }).collect();
        context.set_timer(self.settings.period, Period);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        context.set_timer(self.settings.period, Period);
        self.remove_silent_partner(context);
        self.age_entries();
        self.shuffle(context);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        match message {
            Message::Shuffle { number, entries } => {
                let given = self.answer(context, from, number);
                self.add_received(context, from, &entries, &[], &given);
            }
            Message::Answer { number, entries } => match self.end_exchange(from, number) {
                Some(Exchange { offered, .. }) => {
                    self.reset_age(from);
                    self.add_received(context, from, &entries, &[from], &offered);
                }
                None => context.notify(Notice::Refused { from, refusal: Refusal::Unasked }),
            },
        }
    }

    fn on_neighbor(&mut self, _: &mut Context<'_, P, Self>, change: Change<P>) {
        match change {
            Change::Up(peer) if self.entries.iter().any(|entry| entry.peer == peer) => {}
            Change::Up(peer) => self.entries.push(Entry { peer, age: 0 }),
            Change::Down(gone) => self.entries.retain(|entry| entry.peer != gone),
        }
    }
}

impl<P: Peer> Cyclon<P> {
    /// Creates the protocol in its initial state.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, entries: Vec::new(), next: 0, exchange: None }
    }

    /// The neighbours with their ages.
    #[must_use]
    pub fn entries(&self) -> &[Entry<P>] {
        &self.entries
    }

    /// The partner of the outstanding exchange, and the neighbours that were offered to it.
    #[must_use]
    pub fn exchange(&self) -> Option<(P, &[P])> {
        self.exchange.as_ref().map(|exchange| (exchange.with, &exchange.offered[..]))
    }

    /// Removes a partner that has not replied.
    fn remove_silent_partner(&mut self, context: &mut Context<'_, P, Self>) {
        if let Some(Exchange { with, .. }) = self.exchange.take()
            && context.remove_failed(with)
        {
            self.entries.retain(|entry| entry.peer != with);
            context.notify(Notice::Failed(with));
        }
    }

    fn age_entries(&mut self) {
        let max_age = self.max_age();
        for entry in &mut self.entries {
            entry.age = entry.age.saturating_add(1).min(max_age);
        }
    }

    fn reset_age(&mut self, peer: P) {
        let known = self.entries.iter_mut().find(|entry| entry.peer == peer);
        known.into_iter().for_each(|entry| entry.age = 0);
    }

    fn shuffle(&mut self, context: &mut Context<'_, P, Self>) {
        let length = self.length();
        let greatest = self.entries.iter().map(|entry| entry.age).max();
        let oldest = to_front(&mut self.entries, |entry| Some(entry.age) == greatest);
        let Some(&Entry { peer: with, .. }) = context.choose(oldest, 1).first() else { return };
        let others =
            to_front(&mut self.entries, |entry| entry.peer != with && !entry.peer.is_contact());
        let chosen = context.choose(others, length - 1);
        let offered = chosen.iter().map(|entry| entry.peer).collect();
        let own_entry = Entry { peer: context.me(), age: 0 };
        let entries = [own_entry].into_iter().chain(chosen).collect();
        let number = self.next;
        self.next = number.wrapping_add(1) % self.settings.numbers;
        self.exchange = Some(Exchange { number, with, offered });
        context.send(Message::Shuffle { number, entries }, &[with]);
    }

    /// Sends a reply, and returns the peers in it.
    fn answer(&mut self, context: &mut Context<'_, P, Self>, from: P, number: u16) -> Peers<P> {
        let length = self.length();
        let Self { entries, exchange, .. } = self;
        let is_on_offer = |peer: &P| exchange.as_ref().is_some_and(|offer| offer.includes(peer));
        let is_free = |Entry { peer, .. }: &Entry<P>| {
            !from.answers_for(peer) && !is_on_offer(peer) && !peer.is_contact()
        };
        let given = context.choose(to_front(entries, is_free), length);
        let entries = given.iter().copied().collect();
        context.send(Message::Answer { number, entries }, &[from]);
        given.into_iter().map(|entry| entry.peer).collect()
    }

    /// Ends the exchange that `from` replies to, and returns it; `None` if the reply is unexpected.
    fn end_exchange(&mut self, from: P, answered: u16) -> Option<Exchange<P>> {
        self.exchange
            .take_if(|exchange| from.answers_for(&exchange.with) && exchange.number == answered)
    }

    /// Adds received entries to the view. If the view is full, evicts the peers in `first`, and
    /// then the peers in `given`, which this node has sent to its partner.
    ///
    /// For the initiator of the exchange, `first` holds the partner. Otherwise it is empty.
    fn add_received(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        entries: &[Entry<P>],
        first: &[P],
        given: &[P],
    ) {
        let usable = self.select_usable(context, from, entries);
        let view = context.neighborhood();
        let in_view = |peers: &[P]| -> Peers<P> {
            peers.iter().copied().filter(|peer| view.contains(peer)).collect()
        };
        let free = view.room();
        let first = in_view(first);
        let given = in_view(given);
        let new = context.choose(&usable, free + first.len() + given.len());
        let mut leaving = new.len().saturating_sub(free);
        for list in [first, given] {
            for gone in context.choose(&list, leaving) {
                leaving -= 1;
                context.remove_neighbor(gone);
                self.entries.retain(|entry| entry.peer != gone);
            }
        }
        for entry in new {
            self.add(context, entry);
        }
    }

    /// The received entries that the view can use.
    fn select_usable(
        &self,
        context: &mut Context<'_, P, Self>,
        from: P,
        entries: &[Entry<P>],
    ) -> Entries<P> {
        let mut usable = Entries::new();
        for &Entry { peer, age } in entries {
            let entry = Entry { peer, age: age.min(self.max_age()) };
            let view = context.neighborhood();
            if let Some(refusal) = refusal(view, from, &peer, entries) {
                context.notify(Notice::Refused { from, refusal });
            } else if !view.is_oneself(&peer) && !view.knows(&peer) && !view.has_failed(&peer) {
                usable.push(entry);
            }
        }
        usable
    }

    fn add(&mut self, context: &mut Context<'_, P, Self>, entry: Entry<P>) {
        if context.add_neighbor(entry.peer).is_ok() {
            self.entries.push(entry);
        }
    }

    /// The maximum age of an entry.
    fn max_age(&self) -> u8 {
        match self.settings.mode {
            Mode::Simple => 0,
            Mode::Enhanced => self.settings.max_age,
        }
    }

    fn length(&self) -> usize {
        usize::from(self.settings.length).clamp(1, MAX_LENGTH)
    }
}

impl<P: Peer> Exchange<P> {
    /// Whether the peer is the partner, or was offered to it.
    fn includes(&self, peer: &P) -> bool {
        self.with == *peer || self.offered.contains(peer)
    }
}

/// Why the entry of this peer is rejected, if it is.
fn refusal<P: Peer>(
    view: &Neighborhood<P>,
    from: P,
    peer: &P,
    entries: &[Entry<P>],
) -> Option<Refusal> {
    let shares_address = |other: &&Entry<P>| peer.shares_place_with(&other.peer);
    if *peer == view.me() {
        Some(Refusal::NamesReceiver)
    } else if entries.iter().filter(shares_address).count() > 1 {
        Some(Refusal::Repeated)
    } else if peer.names_no_process() {
        Some(Refusal::NamesNobody)
    } else if *peer == from && view.knows_later(peer) {
        Some(Refusal::EarlierLife)
    } else {
        None
    }
}

/// Moves the matching entries to the front, and returns them. The order of entries has no meaning.
fn to_front<P: Peer>(
    entries: &mut [Entry<P>],
    is_selected: impl Fn(&Entry<P>) -> bool,
) -> &[Entry<P>] {
    let mut selected = 0;
    for index in 0..entries.len() {
        if is_selected(&entries[index]) {
            entries.swap(selected, index);
            selected += 1;
        }
    }
    &entries[..selected]
}
