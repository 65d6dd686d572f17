//! The life cycle of a node: it finds its cluster or founds one, joins, and leaves.
//!
//! *Seeds* are the configured addresses through which a node joins; a node without seeds is a
//! *founder*. A new process may be a restarted member, so it allows a *startup period* in which the
//! members of its former cluster can find it. To *flush* is to wait until the members have received
//! what this node has sent. An *overlay* node keeps a few neighbours instead of a member list.
//!
//! Below, `q` is the sender of a message, `stage` is this node's progress in joining, and `digest`
//! is a hash of its member list. The names on the right are submodules.
//!
//! ```text
//! start: give the member list the seeds, and the members from before a restart   ▷ seeds, remembered
//! if a seed leads to a node with another address: fetch the list from that node  ▷ seeds
//! when the list is complete and has another member: announce this node to all    ▷ joining
//! if no known node is in a cluster: wait a while for former members; then found a cluster together
//! after this process was suspended for long: refresh the list, by the same steps as in joining
//! if two members have one name: find out whether the older still runs            ▷ namesakes
//! if member A takes the address of member B: B still counts as a member          ▷ absentees
//! function Announce(q)
//!   send(STATUS, stage, digest) to q
//! function Recall(q)                    ▷ q looks for an earlier process at this address
//!   answer only on evidence that q and this node belong to the same cluster      ▷ reuse
//! function Leave()
//!   finish joining if there is something to flush; flush; announce the departure ▷ leaving
//! ```
//!
//! This state machine runs next to the membership protocol, and sees the live members as its
//! *neighbourhood* (`view` in the code). It never changes the member list directly:
//! [requests](Request) tell it about the list, and its [notices](Notice) tell the list what to do.
//! Messages and timers only record what has happened. Decisions are made on [`Request::Continue`],
//! which the caller sends after the member list has also handled the input.
//!
//! A further state machine starts once the node has joined: [`History`] finds which broadcasts predate
//! the node.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use rumormill_contract::{Context, Neighborhood, Peer, Protocol};
use serde::{Deserialize, Serialize};

mod absentees;
pub mod history;
mod interface;
mod joining;
mod leaving;
mod namesakes;
mod remembered;
mod reuse;
mod seeds;

pub use crate::protocols::lifecycle::absentees::{Absentee, Listed, Origin};
pub use crate::protocols::lifecycle::history::History;
pub use crate::protocols::lifecycle::interface::{
    Flush, List, Message, Notice, Request, Role, Settings, Stage, Status, Timer, Trust, Work,
};
use crate::protocols::lifecycle::joining::Fallback;
pub use crate::protocols::lifecycle::joining::Joining;
pub use crate::protocols::lifecycle::leaving::Leaving;
pub use crate::protocols::lifecycle::namesakes::Namesakes;
pub use crate::protocols::lifecycle::remembered::Remembered;
pub use crate::protocols::lifecycle::reuse::Recall;
use crate::protocols::lifecycle::reuse::{Evidence, Recipient};
pub use crate::protocols::lifecycle::seeds::Seeds;

/// The maximum number of seeds that this node asks an unknown peer about, to find out whether both
/// belong to one cluster. A peer that knows none of eight seeds is unlikely to know the rest.
const MAX_INQUIRIES: usize = 8;

/// The default for [`Settings::founding`], in probe intervals.
///
/// A restarted seed should not found a new cluster before its old cluster has found it. The old
/// cluster first declares the seed failed, and then retries its address. The default is twice the
/// time that these two steps take.
pub const FOUNDING_INTERVALS: u8 = 30;

/// The life cycle of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Lifecycle<P: Peer> {
    settings: Settings,
    /// The latest observed state of the member list.
    pub list: List,
    /// The listed members that have failed or left.
    departed: BTreeSet<P>,
    /// The departed members that an operator has told the cluster to forget.
    pub forgotten: BTreeSet<P>,
    /// The configured seeds.
    pub seeds: Seeds<P>,
    /// The members that this node knows of, for example from before a restart, but that are not on
    /// the list.
    pub remembered: Remembered<P>,
    /// The members that share a name.
    pub namesakes: Namesakes<P>,
    /// The progress of joining.
    pub joining: Joining<P>,
    /// The progress of refreshing the member list after this process was suspended (a *pause*).
    /// Refreshing takes the same steps as joining.
    refreshing: Option<Joining<P>>,
    /// The progress of leaving.
    pub leaving: Leaving<P>,
}

impl<P: Peer> Lifecycle<P> {
    /// A node that waits for [`Request::Start`].
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let (list, departed, seeds, remembered, namesakes, joining, refreshing, leaving) =
            Default::default();
        Self {
            settings,
            list,
            departed,
            forgotten: BTreeSet::new(),
            seeds,
            remembered,
            namesakes,
            joining,
            refreshing,
            leaving,
        }
    }

    /// Whether the node has the whole member list. A node that is alone has it only if it is a
    /// founder, or the last member of its cluster.
    #[must_use]
    pub fn has_member_list(&self, view: &Neighborhood<P>) -> bool {
        let is_complete = if is_alone(view) {
            self.seeds.is_founder() || self.is_last()
        } else {
            self.list.is_complete
        };
        is_complete && self.settings.role != Role::Overlay
    }

    /// Whether the node has joined a cluster whose other members have all left gracefully.
    #[must_use]
    pub fn is_last(&self) -> bool {
        self.list.is_last && self.joining.is_done()
    }

    /// Whether the node has the member list, and its members know the node.
    #[must_use]
    pub fn has_joined(&self, view: &Neighborhood<P>) -> bool {
        self.has_member_list(view) && (self.joining.is_done() || is_alone(view))
    }

    /// Whether the node has never joined. If so, the peers that it has found may not be its
    /// cluster.
    #[must_use]
    pub fn is_unjoined(&self, view: &Neighborhood<P>) -> bool {
        !self.joining.is_done() && !self.has_joined(view)
    }

    /// Whether an existing cluster may still find this newly started node. Always false if the
    /// expected cluster size is 1, since there are then no other members.
    #[must_use]
    pub fn awaits_former_members(&self) -> bool {
        self.is_starting() && self.settings.expected_size != Some(1)
    }

    /// Whether this node may be a restarted member, still waiting to be found by its cluster.
    /// Always false if an expected cluster size is configured.
    #[must_use]
    pub fn may_be_restarting(&self) -> bool {
        self.is_starting() && self.settings.expected_size.is_none()
    }

    /// Whether the node is founding a cluster together with its seeds, because none of them belongs
    /// to one. This finishes within a bounded time.
    #[must_use]
    pub fn is_cofounding(&self, view: &Neighborhood<P>) -> bool {
        let is_finishing = self.joining.has_waited(1) && self.joining.has_source();
        is_finishing || self.has_reached_seed(view) && self.joining.all_wait()
    }

    /// Whether the node is refreshing its member list after a pause. Always false while there is no
    /// other member to ask.
    #[must_use]
    pub fn is_refreshing(&self, view: &Neighborhood<P>) -> bool {
        self.refreshing.is_some() && !is_alone(view)
    }

    /// Whether the node has sent messages, and is leaving without having joined.
    #[must_use]
    pub fn has_sent_unjoined(&self, view: &Neighborhood<P>) -> bool {
        self.leaving.flush.messages > 0 && self.is_unjoined(view)
    }

    /// Whether the peer is at the address of a seed, or of a remembered member.
    #[must_use]
    pub fn seeks(&self, peer: &P) -> bool {
        self.seeds.contains(peer) || self.remembered.at(peer).is_some()
    }

    /// Whether [`Request::Continue`] can have an effect.
    #[must_use]
    pub fn is_in_transition(&self) -> bool {
        !self.joining.is_done() || self.refreshing.is_some() || self.leaving.has_begun()
    }

    /// Whether the node is in its startup period, and has not found a cluster.
    ///
    /// An overlay node without seeds cannot tell whether it has reached a cluster, because its
    /// neighbours may all be clients rather than members. It therefore counts as starting for the
    /// whole period.
    fn is_starting(&self) -> bool {
        let is_unaware = self.settings.role == Role::Overlay && self.seeds.is_founder();
        (is_unaware || !self.joining.is_done()) && self.seeds.has_just_started()
    }

    fn status(&self, view: &Neighborhood<P>) -> Status {
        let stage = if self.is_refreshing(view) {
            Stage::Announcing
        } else if self.has_joined(view) && !(is_alone(view) && self.may_be_restarting()) {
            Stage::Joined
        } else if self.joining.is_done() {
            Stage::Announcing
        } else if self.seeds.is_founder() || self.joining.is_cofounder() {
            Stage::Founding
        } else if self.joining.has_source() {
            Stage::Announcing
        } else if self.has_reached_seed(view) {
            Stage::Waiting
        } else {
            Stage::Stranded
        };
        let Settings { expected_size, started, .. } = self.settings;
        // Waiting nodes found a cluster together once they all report the same digest. No list has
        // the digest 0, so reporting 0 withholds this node's consent.
        let withholds_consent = stage == Stage::Waiting && !self.may_cofound(view);
        Status {
            stage,
            digest: if withholds_consent { 0 } else { self.list.digest },
            expected_size,
            started,
        }
    }

    /// Whether the node has met a seed or a remembered member.
    ///
    /// Once the node has begun waiting to found a cluster with a seed, the result stays true even
    /// if that seed stops. The seed has already reported that it belongs to no cluster, so there is
    /// no need to reach it again.
    fn has_reached_seed(&self, view: &Neighborhood<P>) -> bool {
        self.seeds.has_reached_one(view)
            || self.remembered.has_met_one()
            || self.joining.has_waited(1)
    }

    /// Whether the node consents to found a cluster with its seeds.
    ///
    /// Seeds that reach each other may all have restarted while their cluster still runs. So the
    /// node waits out the startup period, in which former members would find it. It need not wait
    /// if it has reached all seeds and the cluster has its expected size.
    fn may_cofound(&self, view: &Neighborhood<P>) -> bool {
        let live = members(view).count() as u32 + 1;
        let is_whole = self.settings.expected_size.is_some_and(|expected| live >= expected);
        !self.seeds.has_just_started() || is_whole && self.seeds.has_reached_all(view)
    }

    fn fallback(&self, view: &Neighborhood<P>) -> Fallback {
        if self.seeds.is_founder() {
            Fallback::Found
        } else if !self.has_reached_seed(view) {
            Fallback::Wait
        } else if self.settings.founding.is_some_and(|limit| self.joining.has_waited(limit)) {
            Fallback::CofoundNow
        } else if self.may_cofound(view) {
            Fallback::Cofound { digest: self.list.digest }
        } else {
            Fallback::WatchSeeds
        }
    }

    fn continue_joining(&mut self, context: &mut Context<'_, P, Self>) {
        let view = context.neighborhood();
        if !is_alone(view) && (self.has_member_list(view) || self.settings.role == Role::Overlay) {
            self.joining.begin(self.settings.role);
        }
        if self.joining.is_due() && !self.list.is_ahead {
            let fallback = self.fallback(view);
            self.joining.attempt(context, &self.settings, &self.seeds, fallback);
        }
    }

    /// Handles the end of a pause by refreshing the member list. A startup period begins anew,
    /// because the paused node could not hear former members that were looking for it.
    fn resume(&mut self, context: &mut Context<'_, P, Self>) {
        if self.seeds.has_just_started() {
            self.seeds.restart(context, &self.settings);
        }
        if self.settings.role == Role::Member && self.joining.is_done() {
            self.refreshing.insert(Joining::default()).begin(Role::Member);
        }
    }

    fn continue_refreshing(&mut self, context: &mut Context<'_, P, Self>) {
        let can_ask = !is_alone(context.neighborhood()) && !self.list.is_ahead;
        if let Some(refreshing) = self.refreshing.as_mut().filter(|it| it.is_due() && can_ask) {
            let has_copied = refreshing.has_source();
            refreshing.attempt(context, &self.settings, &self.seeds, Fallback::Keep);
            if refreshing.is_done() {
                self.refreshing = None;
                context.notify(Notice::Refreshed { has_copied });
            }
        }
    }

    fn review(&mut self, context: &mut Context<'_, P, Self>, members: &[Listed<P>]) {
        self.retry_seeds(context);
        if !self.joining.is_done() && self.leaving.allows_joining() {
            self.seeds.retry_virtual(context);
        }
        let is_overlay = self.settings.role == Role::Overlay;
        if self.remembered.review(context, members, self.joining.is_done(), is_overlay) {
            self.update_contacts(context);
        }
        let view = context.neighborhood();
        if self.is_cofounding(view) {
            self.joining.count_interval(&self.settings);
        }
        self.leaving.retain_newcomers(|it| view.contains(it) || self.departed.contains(it));
    }

    /// Retries the seeds if the membership protocol would retry them too slowly. A restarted seed
    /// must be contacted within its startup period, or it founds a cluster of its own.
    ///
    /// The membership protocol is too slow in two cases:
    /// - It has lengthened its intervals after failed probes (Lifeguard).
    /// - It started without seeds, because their host names were not resolved yet. It then
    ///   considers its member list complete, and tries only one seed per period.
    fn retry_seeds(&mut self, context: &mut Context<'_, P, Self>) {
        let is_slowed =
            self.list.is_slowed || self.list.is_complete && is_alone(context.neighborhood());
        if is_slowed && self.settings.role == Role::Member && !self.leaving.has_begun() {
            self.seeds.retry(context, &self.settings);
        }
    }

    fn update_contacts(&self, context: &mut Context<'_, P, Self>) {
        let remembered = self.remembered.seeds().filter(|it| !self.seeds.contains(it));
        context.notify(Notice::Contacts(self.seeds.configured().chain(remembered).collect()));
    }

    fn on_recall(&self, context: &mut Context<'_, P, Self>, from: P, recall: &Recall) {
        let is_listed = context.neighborhood().contains(&from) || self.departed.contains(&from);
        let recipient = Recipient {
            name: &self.settings.name,
            is_founder: self.seeds.is_founder(),
            has_joined: self.joining.is_done(),
            awaits_members: !self.remembered.is_empty(),
            knows_sender: is_listed || self.seeds.contains(&from),
            remembers_sender: self.remembered.at(&from).is_some(),
        };
        match recipient.evidence_for(recall) {
            Evidence::Enough => context.notify(Notice::Accepted { as_complete: false }),
            Evidence::Against => context.notify(Notice::OtherCluster(from)),
            Evidence::Open => {
                for seed in self.seeds.others().take(MAX_INQUIRIES) {
                    context.send(Message::Inquiry { seed }, &[from]);
                }
            }
        }
    }

    /// Asks a member whether it shares a seed that leads back to this node. If such a seed leads all
    /// nodes here, no other node ever answers there, and the members would wait for this node for ever.
    fn ask_about_looping_seeds(&self, context: &mut Context<'_, P, Self>, member: P) {
        let seeds = Vec::from_iter(self.seeds.looping(context.neighborhood()).take(MAX_INQUIRIES));
        for seed in seeds {
            context.send(Message::Inquiry { seed }, &[member]);
        }
    }

    fn knows_address(&self, view: &Neighborhood<P>, seed: &P) -> bool {
        let is_departed = self.departed.iter().any(|it| it.shares_place_with(seed));
        let is_listed = view.is_oneself(seed) || view.knows(seed) || is_departed;
        is_listed || self.seeks(seed)
    }
}

/// The other live members: all peers in `view`, except seed addresses that have not answered yet.
pub fn members<P: Peer>(view: &Neighborhood<P>) -> impl Iterator<Item = P> {
    view.peers().iter().copied().filter(|peer| !peer.is_contact())
}

fn is_alone<P: Peer>(view: &Neighborhood<P>) -> bool {
    members(view).next().is_none()
}

impl<P: Peer> Protocol<P> for Lifecycle<P> {
    type Message = Message<P>;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let view = context.neighborhood();
        match message {
            Message::Announce => context.send(Message::Status(self.status(view)), &[from]),
            Message::Status(status) => {
                if status.stage == Stage::Waiting && !self.has_reached_seed(view) {
                    self.ask_about_looping_seeds(context, from);
                }
                self.namesakes.on_status(from);
                let joining = self.refreshing.as_mut().unwrap_or(&mut self.joining);
                joining.on_status(context, self.settings.role, from, status)
            }
            Message::Inquiry { seed } if self.knows_address(view, &seed) => {
                context.send(Message::Vouch { seed }, &[from]);
            }
            Message::Vouch { seed } if self.seeds.contains(&seed) && !self.leaving.has_begun() => {
                self.seeds.on_vouch(view, seed, from);
                context.send(Message::Fetch, &[from]);
            }
            Message::Flushed { next } => self.leaving.acknowledge(from, next),
            Message::Inquiry { .. } | Message::Vouch { .. } => {}
            // The membership protocol answers `Fetch`, and the broadcast protocol answers `Flush`.
            Message::Fetch | Message::Flush { .. } => {}
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Startup | Timer::SeedRetry => self.seeds.on_timer(timer),
            Timer::Search => self.remembered.end_search(),
            Timer::Retention if self.remembered.expire() => self.update_contacts(context),
            Timer::Retention => {}
            Timer::Attempt => self.refreshing.as_mut().unwrap_or(&mut self.joining).on_timer(),
            Timer::FlushRetry | Timer::Timeout => self.leaving.on_timer(timer),
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        let view = context.neighborhood();
        match request {
            Request::Start { seeds, remembered, unlisted } => {
                self.seeds.replace(view, seeds);
                self.seeds.restart(context, &self.settings);
                self.remembered.start(context, &self.settings, remembered, &unlisted);
                if !self.remembered.is_empty() {
                    self.update_contacts(context);
                }
            }
            Request::Seeds(seeds) => {
                if self.seeds.replace(view, seeds) {
                    self.seeds.restart(context, &self.settings);
                }
                self.update_contacts(context);
                self.retry_seeds(context);
            }
            Request::ExpectSeeds => self.seeds.expect(),
            Request::Answered { seed, node } if self.leaving.allows_joining() => {
                self.seeds.on_answer(context, seed, node);
            }
            Request::Answered { .. } => {}
            Request::Rename(name) => self.settings.name = name,
            Request::Sought { is_certain } if is_certain || self.seeds.has_just_started() => {
                self.seeds.restart(context, &self.settings);
            }
            Request::Sought { .. } => {}
            Request::Resume => self.resume(context),

            Request::Observe(list) => self.list = list,
            Request::Joined(peer) if self.has_joined(view) => self.leaving.add_newcomer(peer),
            Request::Joined(_) => {}
            Request::Departed(peer) => _ = self.departed.insert(peer),
            Request::Overwritten(member) => self.remembered.insert(view, member),
            Request::Left(peer) => self.remembered.on_left(&peer),
            Request::Forget(peer) => {
                self.remembered.forget(&peer);
                self.forgotten.insert(peer);
            }
            Request::Review { departed, members } => {
                self.forgotten.retain(|it| departed.contains(it));
                self.departed = departed;
                self.review(context, &members);
            }
            Request::Namesakes(latest) => self.namesakes.ask(context, latest),
            Request::Page { from, is_last, is_complete } => {
                let joining = self.refreshing.as_mut().unwrap_or(&mut self.joining);
                joining.on_page(context, &self.settings, from, is_last, is_complete);
            }
            Request::Recall(from, recall) => self.on_recall(context, from, &recall),

            Request::Sent => self.leaving.retain_newcomers(|_| false),
            Request::Leave { flush, timeout } => {
                self.leaving.begin(context, &self.settings, flush, timeout);
            }
            Request::Continue(work) => {
                if !self.joining.is_done() && self.leaving.allows_joining() {
                    self.continue_joining(context);
                    if self.joining.is_done() {
                        // If the node is leaving, its flush must start over with the members that
                        // it has just joined. `work` describes the old flush, so return without
                        // using it.
                        self.leaving.await_members(context);
                        return context.notify(Notice::Joined);
                    }
                }
                if !self.leaving.has_begun() {
                    self.continue_refreshing(context);
                }
                let is_flushed = work.is_flushed && !self.has_sent_unjoined(context.neighborhood());
                self.leaving.advance(context, &self.settings, Work { is_flushed, ..work });
            }
            Request::Close => self.leaving.close(),
        }
    }
}
