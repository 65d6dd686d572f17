//! Client mode: a node copies a cluster's member list without joining, for example to run one
//! search.
//!
//! The list arrives in pages from one member, the `source`. `at` is the offset of a page, and
//! `next` is the offset of the following page, or 0 after the last one.
//!
//! ```text
//! every period, until the copy is complete
//!   if no page arrived in the last period then source ← none; at ← 0
//!   send(ASK, at) to source, or to all seeds if there is no source
//! on receiving the requested page from node q
//!   source ← q; at ← next
//!   store the page's live members, and add them and q to the neighbourhood
//!   if next ≠ 0 then send(ASK, next) to q
//!   else if q's own list is complete then the copy is complete
//! ```
//!
//! A member that is still joining may have an incomplete list. It then sets `digest`, the hash of
//! its list, to 0 in its messages, and the client starts over in the next period.
//!
//! A client never announces itself, so it is on no member list, and no node waits for it. Its copy
//! is a snapshot, which does not follow later changes.

use alloc::vec::Vec;

use rumormill_contract::{Context, Never, Peer, Protocol, Ticks, as_set};
use serde::{Deserialize, Serialize};

use crate::protocols::membership::{Kind, Message, Profile, Record, State, is_oneself_elsewhere};

/// A client: copies the member list without becoming a member.
///
/// No node lists the client or waits for it. Its copy does not follow later changes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias = "client")]
pub struct Guest<P: Peer> {
    period: Ticks,
    #[serde(rename = "contacts", serialize_with = "as_set")]
    seeds: Vec<P>,
    /// The member that sends its list.
    source: Option<P>,
    /// The offset of the next page.
    at: u32,
    /// Whether a page has arrived in this period.
    has_progress: bool,
    is_complete: bool,
    /// The live members that were copied, with their names and tags.
    #[serde(serialize_with = "as_set")]
    members: Vec<(P, Profile)>,
    /// The members that count as failed.
    #[serde(serialize_with = "as_set")]
    failed: Vec<(P, Profile)>,
}

/// The retry timer. Armed until the copy is complete.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

impl<P: Peer> Guest<P> {
    /// Creates a client that asks these seeds, and retries after each `period`.
    #[must_use]
    pub fn new(period: Ticks, seeds: impl IntoIterator<Item = P>) -> Self {
        Self {
            period,
            seeds: seeds.into_iter().collect(),
            source: None,
            at: 0,
            has_progress: false,
            is_complete: false,
            members: Vec::new(),
            failed: Vec::new(),
        }
    }

    /// The live members that were copied, with their names and tags.
    #[must_use]
    pub fn members(&self) -> &[(P, Profile)] {
        &self.members
    }

    /// The members that count as failed, with their names and tags.
    #[must_use]
    pub fn failed(&self) -> &[(P, Profile)] {
        &self.failed
    }

    /// Whether the whole list was copied.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn ask(&self, context: &mut Context<'_, P, Self>) {
        let request = Message { kind: Kind::Ask { at: self.at }, digest: 0, records: Vec::new() };
        match self.source {
            Some(source) => context.send(request, &[source]),
            None => {
                let seeds = context.choose(&self.seeds, self.seeds.len());
                context.send(request, &seeds);
            }
        }
    }
}

impl<P: Peer> Protocol<P> for Guest<P> {
    type Message = Message<P>;
    type Timer = Period;
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        self.ask(context);
        context.set_timer(self.period, Period);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let Message { kind: Kind::Piece { at, next }, digest, records } = message else { return };
        let is_from_another = self.source.is_some_and(|source| source != from);
        if self.is_complete || is_from_another || at != self.at {
            return;
        }
        if at == 0 {
            self.failed.clear();
        }
        let me = context.me();
        let most = context.neighborhood().capacity() as usize;
        let is_me =
            |it: &Record<P>| it.peer.shares_place_with(&me) || is_oneself_elsewhere(&me, it);
        let is_other = |it: &Record<P>| !it.peer.names_no_process() && !is_me(it);
        for Record { peer, state, profile, .. } in records.into_iter().filter(is_other) {
            let profile = profile.map(|known| known.profile).unwrap_or_default();
            // Members beyond the neighbourhood's capacity are skipped. A client can run a search
            // without knowing all members.
            if state.is_live() && context.add_neighbor(peer).is_ok() {
                self.members.push((peer, profile));
            } else if state == State::Failed && self.failed.len() < most {
                self.failed.push((peer, profile));
            }
        }
        let _is_known_or_full = context.add_neighbor(from);
        let goes_on = next > at;
        let is_whole = digest != 0;
        self.source = Some(from);
        self.at = next;
        self.has_progress = goes_on || is_whole;
        self.is_complete = !goes_on && is_whole;
        if goes_on {
            self.ask(context);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        if self.is_complete {
            return;
        }
        if !core::mem::take(&mut self.has_progress) {
            self.source = None;
            self.at = 0;
        }
        self.ask(context);
        context.set_timer(self.period, Period);
    }
}
