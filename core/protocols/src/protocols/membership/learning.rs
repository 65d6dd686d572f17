//! Merging received membership updates: lines 6 to 9 and 12 of the [pseudo-code](super).
//!
//! An update is called a *record*. It carries a member's state and *incarnation*, a counter that
//! the member raises to refute a suspicion. A member's *profile* is its name and tags. An *epoch*
//! distinguishes successive processes at one address.

use core::mem;

use rumormill_contract::{Change, Context, Peer};

use crate::protocols::membership::members::Full;
use crate::protocols::membership::{
    Cause, MAX_CONFIRMATIONS, Member, Membership, Notice, Record, State, suspicion,
};

/// How many times a node raises its incarnation to displace a newer node with the same address. Two
/// such *claims* are enough for both nodes to learn of the conflict.
const CLAIMS: u8 = 2;

impl<P: Peer> Membership<P> {
    /// Merges a record into the list. If `spreads`, a change is queued for gossip.
    pub(super) fn take(
        &mut self,
        context: &mut Context<'_, P, Self>,
        record: &Record<P>,
        cause: Cause,
        spreads: bool,
    ) {
        if record.peer.names_no_process() {
            return;
        }
        let most = context.neighborhood().capacity().saturating_add(1);
        let merged = match self.members.merge(record, most, &self.settings) {
            Ok(Some(merged)) => merged,
            Ok(None) => return self.note_repeated(record),
            Err(Full) => {
                if !mem::replace(&mut self.is_full, true) {
                    context.notify(Notice::TurnedAway(record.peer));
                }
                return;
            }
        };
        let is_same = |(peer, _): &(P, State)| *peer == record.peer;
        let before = merged.before.filter(is_same).map(|(_, state)| state);
        if let Some((peer, state)) = merged.before.filter(|known| !is_same(known)) {
            self.news.retain(&self.members);
            if state.is_live() {
                self.changes.push_back(Change::Down(peer));
                context.notify(Notice::Failed { peer, cause: Cause::Restart });
            }
        }
        if merged.is_news {
            self.report_state(context, record, before, cause);
        }
        if merged.has_new_profile && self.members.is_live(&record.peer) {
            if before.is_some() {
                context.notify(Notice::Described(record.peer));
            }
            if merged.has_new_name && self.has_my_name(context.me(), &record.peer) {
                context.notify(Notice::SameName(record.peer));
            }
        }
        // Do not gossip an old failure again just because the member's profile has changed.
        if spreads && (self.members.is_live(&record.peer) || merged.is_news && before.is_some()) {
            self.news.learn(record.peer, merged.has_new_profile);
        }
        if record.state == State::Failed && self.members.failed() > self.members.live() {
            self.news.drop_failures(&self.members);
        }
    }

    /// Applies a suspicion or failure from the roll call, this node's detector for mass outages. A
    /// suspicion is gossiped. A failure is not, because this node may be the one that is cut off.
    pub(super) fn take_verdict(&mut self, context: &mut Context<'_, P, Self>, record: &Record<P>) {
        self.take(context, record, Cause::Silence, true);
        self.news.drop_failures(&self.members);
    }

    /// Whether the record would make a suspect of a member that is alive in the list.
    pub(super) fn is_new_suspicion(&self, record: &Record<P>) -> bool {
        let is_replaced =
            |it: &Member<P>| it.state == State::Alive && it.incarnation <= record.incarnation;
        matches!(record.state, State::Suspected { .. })
            && self.members.get(&record.peer).is_some_and(is_replaced)
    }

    /// Whether this node's suspicion of a member is about to expire. The suspicion must have lasted
    /// at least one whole period. It must also be within one period of the shortest possible
    /// suspicion timeout.
    pub(super) fn is_about_to_fail(&self, peer: &P) -> bool {
        let shortest = suspicion::time_out(&self.settings, self.size(), MAX_CONFIRMATIONS);
        self.members.get(peer).is_some_and(|it| it.age >= shortest.saturating_sub(1).max(2))
    }

    /// Returns whether to accept a record with the maximum incarnation.
    ///
    /// A member has no higher incarnation with which to refute such a record. So a record from a
    /// third party is accepted only if it reports the member as alive. A record from the member
    /// itself is always accepted. If that record says "alive", it ends the member's suspicion or
    /// failure.
    pub(super) fn admit_max_incarnation(&mut self, from: P, record: &Record<P>) -> bool {
        let is_own = record.peer == from;
        let is_alive = record.state == State::Alive;
        if is_own && is_alive {
            self.members.make_refutable(&from);
        }
        is_own || is_alive
    }

    pub(super) fn note_repeated(&mut self, record: &Record<P>) {
        let limit = self.settings.copies(self.members.live());
        let is_known = |it: &&Member<P>| it.incarnation == record.incarnation;
        if self
            .members
            .get(&record.peer)
            .filter(is_known)
            .is_some_and(|it| it.state == record.state)
        {
            self.news.repeated(&record.peer, limit);
        }
    }

    /// Reports a change of state to the application and to the neighbourhood.
    pub(super) fn report_state(
        &mut self,
        context: &mut Context<'_, P, Self>,
        record: &Record<P>,
        before: Option<State>,
        cause: Cause,
    ) {
        let peer = record.peer;
        let was_live = before.is_some_and(State::is_live);
        if was_live != record.state.is_live() {
            let change = if was_live { Change::Down(peer) } else { Change::Up(peer) };
            self.changes.push_back(change);
        }
        match (before, record.state) {
            (Some(State::Suspected { .. } | State::Failed), State::Alive) => {
                self.probing.excuse(&peer);
                context.notify(Notice::Recovered(peer));
            }
            (Some(State::Alive), State::Suspected { .. }) => {
                context.notify(Notice::Suspected { peer, cause });
            }
            (Some(before), State::Failed) if before.is_live() => {
                context.notify(Notice::Failed { peer, cause });
            }
            (Some(before), State::Left) if before.is_live() => context.notify(Notice::Left(peer)),
            (_, now) if now.is_live() && !was_live => context.notify(Notice::Joined(peer)),
            _ => {}
        }
    }

    /// Reports the members whose name conflicts with this node's new name.
    pub(super) fn compare_names(&self, context: &mut Context<'_, P, Self>) {
        let me = context.me();
        let others = self.members().iter().filter(|it| it.peer != me && it.state.is_live());
        for member in others.filter(|it| self.has_my_name(me, &it.peer)) {
            context.notify(Notice::SameName(member.peer));
        }
    }

    fn has_my_name(&self, me: P, peer: &P) -> bool {
        let name = |peer: &P| self.members.get(peer).map_or("", |member| member.profile.name());
        !name(peer).is_empty() && name(peer) == name(&me)
    }

    /// Marks the member at the address of `by` as departed. `by` is a newer process at that address
    /// that does not run the membership protocol.
    pub fn replaced(&mut self, context: &mut Context<'_, P, Self>, by: &P) {
        if let Some(known) = self.members.at_place_of(by)
            && by.supersedes(&known.peer)
        {
            let record = Record::new(known.peer, known.incarnation, State::Left);
            self.take(context, &record, Cause::Restart, true);
            self.settle(context);
        }
    }

    /// Handles a record about this node's address, and refutes it if needed (line 12). Returns
    /// whether the sender lacks this node's latest record.
    pub(super) fn on_own_record(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        record: &Record<P>,
    ) -> bool {
        let me = context.me();
        let Some(own) = self.members.get(&me) else { return false };
        let incarnation = own.incarnation;
        let state = own.state;
        let is_newer = record.is_newer_than(&me, incarnation, state);
        if state == State::Left || !is_newer {
            return record.incarnation < incarnation || record.peer != me;
        }
        if record.peer.supersedes(&me) {
            if !record.state.is_live() {
                self.claims = 0;
            } else if self.claims == CLAIMS {
                return false;
            } else {
                self.claims += 1;
            }
        }
        // When a node restarts, other members list it as alive, with the incarnation of the
        // previous process at its address. Such a record is no accusation, so this node only adopts
        // the incarnation.
        let is_replacement = record.peer == me && record.state == State::Alive;
        if record.peer == me && !is_replacement {
            context.notify(Notice::Refuted(from));
        } else if record.state.is_live() && incarnation > 1 {
            // Report an address conflict, but not at incarnation 1. The node has then only just
            // started, and the record probably describes the process from before its restart.
            context.notify(Notice::SameAddress(record.peer));
        }
        if is_replacement {
            self.claim(context, record.incarnation);
            return false;
        }
        self.health.worsen(self.settings.slowdown);
        self.claim(context, record.incarnation.saturating_add(1));
        true
    }

    /// Raises this node's incarnation.
    pub(super) fn claim(&mut self, context: &mut Context<'_, P, Self>, incarnation: u32) {
        let me = context.me();
        let most = context.neighborhood().capacity().saturating_add(1);
        let record = Record::new(me, incarnation, State::Alive);
        if self.members.merge(&record, most, &self.settings).is_ok() {
            self.news.learn(me, false);
        }
    }
}
