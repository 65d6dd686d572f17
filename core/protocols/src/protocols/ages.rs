//! Fetches the *ages* of the failed and departed members that a node has copied from another list.
//! An age is the time since the member failed or left.
//!
//! The entry of such a member expires when its age reaches the retention. A copied list has no ages.
//! If a copied entry started at age 0, nodes that restart more often than the retention would hand it
//! on for ever.
//!
//! ```text
//! when a page of q's list has added entries of failed or departed members
//!   repeat until q has answered for each of them, but at most `attempts` times
//!     send(ASK, these entries) to q
//! on (ANSWER, entries with their ages) from q
//!   raise the ages of the entries that this node has asked q about
//! ```
//!
//! This state machine runs next to the membership protocol. The caller answers an `Ask` from its list.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use rumormill_contract::{Context, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

/// The ages that one node has yet to learn.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Ages<P: Peer> {
    settings: Settings,
    /// For each source of a copy, the entries without an age.
    undated: BTreeMap<P, Undated<P>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Undated<P: Peer> {
    entries: BTreeSet<Entry<P>>,
    attempts: u8,
}

/// The settings.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The time between two attempts.
    pub retry: Ticks,
    /// The number of attempts after which a silent source is given up.
    pub attempts: u8,
    /// The most entries in one message; at least 1.
    pub entries: u8,
}

/// The entry of a failed or departed member. An age belongs to one such entry, since a member can
/// recover and fail again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Entry<P: Peer> {
    /// The member.
    pub member: P,
    /// The member's incarnation.
    pub incarnation: u32,
    /// Whether the member has left. Otherwise it has failed.
    pub has_left: bool,
}

/// An entry and its age.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Age<P: Peer> {
    /// The entry.
    pub entry: Entry<P>,
    /// The age in milliseconds. It is `u64::MAX` if the entry has expired at the source.
    pub milliseconds: u64,
}

/// The messages.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Asks for the ages of these entries.
    Ask(Vec<Entry<P>>),
    /// Answers an `Ask`.
    Answer(Vec<Age<P>>),
}

/// The requests.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// A page of this node's list has added these entries.
    Copied(P, Vec<Entry<P>>),
}

/// The timer: the next attempt with this source is due.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Retry<P: Peer>(pub P);

impl<P: Peer> Ages<P> {
    /// The state of a node that has copied nothing.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, undated: BTreeMap::new() }
    }

    fn ask(&self, context: &mut Context<'_, P, Self>, source: P, entries: &[Entry<P>]) {
        for some in entries.chunks(self.settings.entries.into()) {
            context.send(Message::Ask(some.into()), &[source]);
        }
        context.set_timer(self.settings.retry, Retry(source));
    }
}

impl<P: Peer> Protocol<P> for Ages<P> {
    type Message = Message<P>;
    type Timer = Retry<P>;
    type Request = Request<P>;
    type Notice = Age<P>;

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let Message::Answer(ages) = message else { return };
        let Some(undated) = self.undated.get_mut(&from) else { return };
        for age in ages.into_iter().filter(|it| undated.entries.remove(&it.entry)) {
            context.notify(age);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Retry(source): Retry<P>) {
        let Some(undated) = self.undated.get_mut(&source) else { return };
        if undated.entries.is_empty() || undated.attempts == self.settings.attempts {
            self.undated.remove(&source);
            return;
        }
        undated.attempts += 1;
        let entries = Vec::from_iter(undated.entries.iter().copied());
        self.ask(context, source, &entries);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        let Request::Copied(source, entries) = request;
        let new = Undated { entries: BTreeSet::new(), attempts: 1 };
        self.undated.entry(source).or_insert(new).entries.extend(&entries);
        self.ask(context, source, &entries);
    }
}
