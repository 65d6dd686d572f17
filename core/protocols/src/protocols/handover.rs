//! Moves shards between nodes, together with their application state.
//!
//! The member list determines each shard's *owner*. The node that currently serves the shard is its
//! *holder*. If the two differ, the holder transfers the shard to the owner.
//!
//! The pseudo-code uses these terms:
//!
//! - The *participants* are the members that share a set of shards. Each node has its own *list* of
//!   them. The list has a *fingerprint* (a hash), and a *version* that grows with each change.
//! - A participant *drains* by giving all its shards away.
//! - The application *releases* a shard by ceasing to serve it and returning its state.
//! - A *window* limits the unacknowledged bytes per receiver.
//! - In a *check*, a node (the *asker*) asks all participants which shards may still reach it.
//!
//! ```text
//! while this node holds shards that node q owns: send(OFFER, shards) to q, and keep serving them
//! on OFFER: send(WANT, the offered shards that this node owns)
//! on WANT from q: for each requested shard that q owns, while the window to q has capacity
//!   have the application release the shard
//!   transfer the shard's state to q; if the state is too large, serve the shard here again
//! when a whole state has arrived: start serving the shard, or merge if it is already held
//! when a receiver is no longer listed: cancel the transfers to it, and serve those shards again
//!
//! while this node owns a shard that it does not hold, or is draining and holds no shard
//!   send(CHECK, fingerprint of its list) to all participants
//! on CHECK, if the fingerprints match
//!   shards ← the asker's shards that this node holds or is sending to any node
//!   add any other shards that this node is sending to the asker
//!   send(CHECKED, version of this node's list, shards)
//! if this node is draining, and all have answered without naming a shard: draining is complete
//! if all have answered twice, and no list version changed between the two answers
//!   a missing shard is new or lost if no answer named it: start it with an empty state
//! when the list changes: begin the check anew
//!
//! when the link to a participant fails: exchange all these messages through another member
//! ```
//!
//! A shard has at most one holder and keeps its state, provided that no participant crashes or is
//! declared failed, and that participants drain before they leave. Otherwise a shard can restart
//! empty, or have two holders. Once the lists agree again, only the owner holds the shard, and it
//! receives both states to merge. It may receive one of those states twice.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use rumormill_contract::{Context, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

mod check;
mod interface;
mod messages;
mod pacing;
mod routes;
mod transfer;

use check::Check;
pub use interface::{MAX_SHARDS, MAX_STATE, Notice, Origin, Request, Settings, Shard, Timer, View};
pub use messages::{Answer, Chunk, Envelope, Leg, Message, Pass, Position};
use pacing::Pacing;
use routes::{Routes, send_through};
use transfer::{Inbound, Outbound};

/// One node's state in the handover of one set of shards.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Handover<P: Peer> {
    settings: Settings,
    view: View<P>,
    held: BTreeSet<Shard>,
    /// The shards that this node owns but does not hold. Ownership can return to this node while it
    /// is still sending a shard away. Such a shard counts as missing only once that transfer
    /// completes.
    missing: BTreeSet<Shard>,
    /// Held shards that their owners have not yet requested. A held shard that another node owns is
    /// in one of `offered`, `wanted`, `releasing` and `oversized`.
    offered: BTreeSet<Shard>,
    /// The shards that each owner has requested, and that wait for capacity in its window.
    wanted: BTreeMap<P, BTreeSet<Shard>>,
    /// The shards that the application is releasing, each with its receiver.
    releasing: BTreeMap<Shard, P>,
    /// The shards whose states were too large to move.
    oversized: BTreeSet<Shard>,
    /// The number of the latest transfer.
    number: u64,
    outbound: BTreeMap<P, Outbound>,
    inbound: BTreeMap<P, Inbound>,
    pacing: Pacing,
    routes: Routes<P>,
    check: Check<P>,
    is_drained: bool,
    /// The delay of [`Timer::Repeat`], if that is armed.
    backoff: Option<Ticks>,
}

type Cx<'a, P> = Context<'a, P, Handover<P>>;

impl<P: Peer> Handover<P> {
    /// Creates a node that holds nothing, and knows no participant.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            pacing: Pacing::new(&settings),
            settings,
            view: View::default(),
            held: BTreeSet::new(),
            missing: BTreeSet::new(),
            offered: BTreeSet::new(),
            wanted: BTreeMap::new(),
            releasing: BTreeMap::new(),
            oversized: BTreeSet::new(),
            number: 0,
            outbound: BTreeMap::new(),
            inbound: BTreeMap::new(),
            routes: Routes::direct(),
            check: Check::new(0),
            is_drained: false,
            backoff: None,
        }
    }

    /// The latest view.
    #[must_use]
    pub fn view(&self) -> &View<P> {
        &self.view
    }

    /// The shards that the application has, including those that it is releasing.
    #[must_use]
    pub fn held(&self) -> &BTreeSet<Shard> {
        &self.held
    }

    /// The shards that this node owns, and waits for.
    #[must_use]
    pub fn missing(&self) -> &BTreeSet<Shard> {
        &self.missing
    }

    /// The shards that other nodes own, but that stay here because their states were too large.
    #[must_use]
    pub fn oversized(&self) -> &BTreeSet<Shard> {
        &self.oversized
    }

    /// The unfinished transfers: the shard, its receiver, and the bytes that are not acknowledged.
    pub fn sending(&self) -> impl Iterator<Item = (Shard, P, usize)> {
        let outbound = self.outbound.iter();
        outbound.flat_map(|(&to, it)| it.remaining().map(move |(shard, bytes)| (shard, to, bytes)))
    }

    /// Whether draining has finished: this node holds no shard, and none is being sent to it.
    #[must_use]
    pub fn is_drained(&self) -> bool {
        self.is_drained
    }

    /// Whether the application has been asked to release the shard, and has not done so yet.
    #[must_use]
    pub fn is_releasing(&self, shard: Shard) -> bool {
        self.releasing.contains_key(&shard)
    }

    /// The participants to which this node keeps repeating an offer, a poll or a check.
    #[must_use]
    pub fn awaited(&self) -> BTreeSet<P> {
        let owners = self.offered.iter().filter_map(|it| self.view.owner(*it));
        let asked = self.unclear().filter(|_| self.needs_check());
        owners.chain(self.outbound.keys().copied()).chain(asked).collect()
    }

    /// The member that relays this node's requests to a participant. `None` on a direct route.
    #[must_use]
    pub fn relay(&self, to: P) -> Option<P> {
        self.routes.relay(to)
    }

    fn lacks(&self, me: P, shard: Shard) -> bool {
        self.view.owner(shard) == Some(me)
            && !self.held.contains(&shard)
            && !self.outbound.values().any(|it| it.contains(shard))
    }

    fn on_view(&mut self, context: &mut Cx<'_, P>, view: View<P>) {
        let me = context.me();
        let before = mem::replace(&mut self.view, view);
        let view = &self.view;
        self.is_drained &= view.is_draining;
        self.inbound.retain(|from, _| view.others.contains(from));
        self.routes.retain(&view.others);
        self.wanted.clear();
        self.oversized.retain(|it| view.owner(*it) == before.owner(*it));
        let is_free = |it: &Shard| !self.releasing.contains_key(it) && !self.oversized.contains(it);
        let foreign = self.held.iter().copied().filter(|it| view.is_foreign(me, *it));
        self.offered = foreign.filter(is_free).collect();
        self.missing = (0..view.owners.len() as Shard).filter(|it| self.lacks(me, *it)).collect();
        self.take_back(context);
        self.check.restart();
        self.offer(context);
        self.reset_backoff(context);
    }

    /// Ends the transfers to receivers that are no longer listed.
    fn take_back(&mut self, context: &mut Cx<'_, P>) {
        let gone = self.outbound.iter_mut().filter(|(to, _)| !self.view.others.contains(to));
        // The application may hold a second copy of a shard that this node is sending. While it
        // releases that copy, it cannot merge the returned state, so skip the shard for now.
        // `on_released` calls this function again afterwards.
        let states = gone.flat_map(|(_, it)| it.cancel(|it| !self.releasing.contains_key(&it)));
        for (shard, state) in Vec::from_iter(states) {
            self.accept(context, shard, state, Origin::Returned);
        }
    }

    /// Hands a state to the application, which merges it if the shard is already held.
    fn accept(
        &mut self,
        context: &mut Cx<'_, P>,
        shard: Shard,
        state: Bytes,
        origin: impl FnOnce(Bytes) -> Origin,
    ) {
        if self.held.contains(&shard) {
            context.notify(Notice::Merge(shard, state));
        } else {
            self.start(context, shard, origin(state));
        }
    }

    fn start(&mut self, context: &mut Cx<'_, P>, shard: Shard, origin: Origin) {
        self.held.insert(shard);
        self.missing.remove(&shard);
        self.is_drained = false;
        if self.view.is_foreign(context.me(), shard) && !self.oversized.contains(&shard) {
            self.offered.insert(shard);
            self.reset_backoff(context);
        }
        context.notify(Notice::Start(shard, origin));
    }

    fn offer(&self, context: &mut Cx<'_, P>) {
        let mut offers = BTreeMap::<P, Vec<Shard>>::new();
        for &shard in &self.offered {
            offers.entry(self.view.owners[shard as usize]).or_default().push(shard);
        }
        for (to, shards) in offers {
            self.routes.send(context, Message::Offer(shards), to);
        }
    }

    fn on_offer(
        &self,
        context: &mut Cx<'_, P>,
        from: P,
        mut shards: Vec<Shard>,
    ) -> Option<Message> {
        shards.retain(|it| self.view.owner(*it).is_some());
        context.notify(Notice::HeldBy(from, shards.clone()));
        shards.retain(|it| self.view.owner(*it) == Some(context.me()));
        (!shards.is_empty()).then_some(Message::Want(shards))
    }

    fn on_want(&mut self, from: P, mut shards: Vec<Shard>) {
        shards.retain(|it| self.view.owner(*it) == Some(from) && self.offered.remove(it));
        self.wanted.entry(from).or_default().extend(shards);
    }

    /// Asks the application to release requested shards. Nobody serves a released shard until it
    /// arrives, so shards are released only while their receiver's window has capacity.
    ///
    /// `Pacing` decides which receivers get shards now, and how many. Each of those receivers gets
    /// `at_least` further releases, even if that exceeds the paced number. `settings.releases`
    /// remains a hard limit.
    fn release(&mut self, context: &mut Cx<'_, P>, at_least: u32) {
        let limit = self.pacing.limit(&self.settings);
        let most = self.settings.releases;
        let full = self.outbound.iter().filter(|(_, it)| it.is_full(&self.settings)).map(|it| it.0);
        let mut receivers = BTreeSet::from_iter(full.chain(self.releasing.values()).copied());
        let mut is_throttled = false;
        for (&to, wanted) in &mut self.wanted {
            let outbound = self.outbound.get(&to);
            if outbound.is_some_and(|it| it.is_full(&self.settings)) {
                continue;
            }
            if !receivers.contains(&to) && !self.pacing.admits(&self.settings, receivers.len()) {
                is_throttled |= !wanted.is_empty();
                continue;
            }
            let busy = self.releasing.values().filter(|it| **it == to).count() as u32;
            let allowed = limit.max(busy + at_least).min(most);
            let free = wanted.extract_if(.., |it| outbound.is_none_or(|sent| !sent.contains(*it)));
            for shard in free.take((allowed - busy) as usize) {
                self.releasing.insert(shard, to);
                receivers.insert(to);
                context.notify(Notice::Release(shard));
            }
            is_throttled |= allowed < most && !wanted.is_empty();
        }
        self.pacing.set_throttled(context, &self.settings, is_throttled);
    }

    fn on_released(&mut self, context: &mut Cx<'_, P>, shard: Shard, state: Bytes) {
        let Some(to) = self.releasing.remove(&shard) else { return };
        if self.view.owner(shard) != Some(to) {
            // The owner changed while the application was releasing the shard.
            self.start(context, shard, Origin::Kept(state));
        } else if state.len() > self.settings.max_state as usize {
            self.oversized.insert(shard);
            context.set_timer(self.settings.retry, Timer::Retry);
            context.notify(Notice::TooLarge { shard, bytes: state.len() as u64 });
            self.start(context, shard, Origin::Kept(state));
        } else {
            self.held.remove(&shard);
            self.pacing.observe(state.len() as u32);
            self.number += 1;
            self.outbound.entry(to).or_default().push(shard, self.number, state);
            self.transmit(context, to);
        }
        self.take_back(context);
    }

    fn transmit(&mut self, context: &mut Cx<'_, P>, to: P) {
        let Some(outbound) = self.outbound.get_mut(&to) else { return };
        while let Some(chunk) = outbound.next_chunk(&self.settings) {
            self.routes.send(context, Message::Give(chunk), to);
        }
    }

    fn on_chunk(&mut self, context: &mut Cx<'_, P>, from: P, chunk: Chunk) -> Option<Message> {
        let inbound = self.inbound.entry(from).or_default();
        let (end, state) = inbound.append(&chunk, &self.settings)?;
        if let Some(state) = state {
            self.accept(context, end.shard, state, Origin::Received);
        }
        Some(Message::Got(end))
    }

    fn on_got(&mut self, context: &mut Cx<'_, P>, to: P, end: Position) {
        if let Some(bytes) = self.outbound.get_mut(&to).and_then(|it| it.acknowledge(end)) {
            context.notify(Notice::Sent { shard: end.shard, to, bytes: bytes as u64 });
            if self.lacks(context.me(), end.shard) {
                // Ownership returned to this node during the transfer, so the shard must come back.
                // The receiver may have answered a check before the shard reached it. That answer
                // would make the shard look lost, so restart the check.
                self.missing.insert(end.shard);
                self.check.restart();
            }
            self.reset_backoff(context);
        }
        self.transmit(context, to);
    }

    fn needs_check(&self) -> bool {
        if self.view.is_draining {
            self.held.is_empty() && self.outbound.is_empty() && !self.is_drained
        } else {
            self.view.may_create && !self.missing.is_empty()
        }
    }

    /// The participants that the check must ask again. They have either not answered, or have named
    /// a shard that may still reach this node.
    fn unclear(&self) -> impl Iterator<Item = P> {
        self.view.others.iter().copied().filter(|it| !self.check.is_clear(it))
    }

    fn ask(&self, context: &mut Cx<'_, P>) {
        let check = Message::Check { pass: self.check.pass(), fingerprint: self.view.fingerprint };
        self.unclear().for_each(|to| self.routes.send(context, check.clone(), to));
    }

    fn answer(&self, asker: P) -> Answer {
        let is_owner = |shard: &Shard| self.view.owner(*shard) == Some(asker);
        let sending = self.sending().filter(|(shard, to, _)| *to == asker || is_owner(shard));
        let shards = self.held.iter().copied().filter(is_owner).chain(sending.map(|it| it.0));
        let shards = BTreeSet::from_iter(shards).into_iter().collect();
        Answer { version: self.check.pass().version, shards }
    }

    /// Acts on the answers to a check: finishes draining, or starts lost shards empty.
    fn evaluate_check(&mut self, context: &mut Cx<'_, P>) {
        if self.view.is_draining {
            if self.view.others.iter().all(|it| self.check.is_clear(it)) {
                self.is_drained = true;
                context.notify(Notice::Drained);
            }
        } else if self.check.is_complete(self.view.others.len()) {
            match self.check.end_pass(&self.missing) {
                Some(lost) => {
                    lost.into_iter().for_each(|it| self.start(context, it, Origin::Empty))
                }
                None => self.ask(context),
            }
        }
    }

    fn repeat(&mut self, context: &mut Cx<'_, P>) {
        self.offer(context);
        for (&to, outbound) in &self.outbound {
            outbound.in_flight().for_each(|end| self.routes.send(context, Message::Poll(end), to));
        }
        if self.needs_check() {
            self.ask(context);
        }
        let doubled = Ticks(self.backoff.unwrap_or_default().0.saturating_mul(2));
        self.arm(context, doubled.min(self.settings.max_backoff));
    }

    fn retry(&mut self, context: &mut Cx<'_, P>) {
        self.offered.append(&mut self.oversized);
        self.offer(context);
    }

    fn arm(&mut self, context: &mut Cx<'_, P>, delay: Ticks) {
        self.backoff = Some(delay);
        context.set_timer(delay, Timer::Repeat);
    }

    /// Resets the backoff to its minimum. A timer already at the minimum keeps running, so that
    /// frequent changes cannot postpone it forever.
    fn reset_backoff(&mut self, context: &mut Cx<'_, P>) {
        if self.backoff != Some(self.settings.min_backoff) {
            self.arm(context, self.settings.min_backoff);
        }
    }

    /// Runs after every event: releases shards, evaluates the check, and keeps the repeat timer
    /// armed only while work remains.
    fn advance(&mut self, context: &mut Cx<'_, P>) {
        self.release(context, 0);
        self.wanted.retain(|_, it| !it.is_empty());
        self.outbound.retain(|_, it| !it.is_empty());
        if self.needs_check() {
            self.evaluate_check(context);
        }
        let is_idle = self.offered.is_empty() && self.outbound.is_empty() && !self.needs_check();
        if is_idle && self.backoff.take().is_some() {
            context.cancel_timer(Timer::Repeat);
        } else if !is_idle && self.backoff.is_none() {
            self.reset_backoff(context);
        }
        if !self.needs_check() {
            self.check.forget();
        }
        // Forget the chosen relays and the expected state size once all transfers are done. Both
        // may be outdated by the time that shards move again.
        if is_idle && self.releasing.is_empty() {
            self.routes = Routes::direct();
            self.pacing = Pacing::new(&self.settings);
        }
    }

    /// Handles a participant's message, and returns the reply.
    fn receive(&mut self, context: &mut Cx<'_, P>, from: P, message: Message) -> Option<Message> {
        match message {
            Message::Offer(shards) => return self.on_offer(context, from, shards),
            Message::Want(shards) => self.on_want(from, shards),
            Message::Give(chunk) if !self.view.admits(chunk.start.shard) => {}
            // The application cannot merge into a shard that it is releasing. The sender's next
            // poll detects the dropped chunk.
            Message::Give(chunk) if self.releasing.contains_key(&chunk.start.shard) => {}
            Message::Give(chunk) => return self.on_chunk(context, from, chunk),
            Message::Got(end) => self.on_got(context, from, end),
            Message::Poll(sent) => {
                let end = self.inbound.get(&from).unwrap_or(&Inbound::default()).end(sent);
                let reply = if end.offset < sent.offset { Message::Lack } else { Message::Got };
                return Some(reply(end));
            }
            Message::Lack(end) => {
                self.outbound.entry(from).or_default().rewind(end);
                self.transmit(context, from);
            }
            Message::Check { pass, fingerprint } if fingerprint == self.view.fingerprint => {
                return Some(Message::Checked(pass, self.answer(from)));
            }
            Message::Check { .. } => {}
            Message::Checked(pass, answer) => self.check.record(from, pass, answer),
        }
        None
    }
}

impl<P: Peer> Protocol<P> for Handover<P> {
    type Message = Envelope<P>;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_message(&mut self, context: &mut Cx<'_, P>, sender: P, envelope: Envelope<P>) {
        let (from, relay) = match envelope.leg {
            Leg::Direct => (sender, None),
            Leg::From(origin) => (origin, Some(sender)),
            Leg::To(target) => return context.send(envelope.forwarded(sender), &[target]),
        };
        if !self.view.others.contains(&from) {
            return;
        }
        if let Some(reply) = self.receive(context, from, envelope.message) {
            send_through(context, relay, reply, from);
        }
        self.advance(context);
    }

    fn on_timer(&mut self, context: &mut Cx<'_, P>, timer: Timer) {
        match timer {
            Timer::Repeat => self.repeat(context),
            Timer::Retry => self.retry(context),
            Timer::Stagger => {
                self.pacing.on_timer(self.outbound.is_empty());
                self.release(context, 1);
            }
        }
        self.advance(context);
    }

    fn on_request(&mut self, context: &mut Cx<'_, P>, request: Request<P>) {
        match request {
            Request::View(view) if view == self.view => {}
            Request::View(view) => self.on_view(context, view),
            Request::Released(shard, state) => self.on_released(context, shard, state),
            Request::Retry => self.retry(context),
            Request::Reroute { to, relays } => {
                self.routes.change(context, to, &relays);
                self.reset_backoff(context);
            }
        }
        self.advance(context);
    }
}
