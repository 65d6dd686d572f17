//! Plans the tree of this node's broadcasts once they are [busy](super::activity).
//!
//! The first tree is the result of a flood. It is shallow, but some nodes have a dozen children, and
//! most of its edges cross zones. A planned tree is that of a [`Route`], so one edge enters each zone.
//!
//! ```text
//! function Plan(fanout)
//!   shuffle the members; make the unfit and the distant ones the leaves
//!   send(ASSIGN, parent) to each member, and again after half a gossip interval
//! unless plans are postponed
//!   if the stream has become busy, or is busy and the plan is outdated then Plan(FANOUT)
//!   if the stream was busy, and its load has become light then Plan(FANOUT²), ignoring zones
//! when a member joins or departs, or a fit member becomes unfit
//!   the plan is outdated; postpone plans for CALM
//!   if it has become unfit within CALM of the latest plan then postpone them for HOLD
//! ```
//!
//! The tree for a light load has as few hops as that of the flood. Entering each zone only once would
//! add a hop, and save little.
//!
//! Members leave a slow or failed parent by themselves, within two seconds. A new plan undoes these
//! repairs, and may choose another bad relay. So plans are rare, above all after a plan that has
//! been followed by a lag.
//!
//! Members that may have a memory limit keep their parents. They get no children from the plan, so its
//! edges form no cycle with theirs.
//!
//! A cluster of up to ten nodes keeps the flooded tree, unless several members are in other zones
//! than the origin. An overlay always keeps that tree, and so does the stream of a client.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::SliceRandom;
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::fanout::{FANOUT, Hop, Progress, Route, Zone, saves_copies};
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery;

use super::activity::{Activity, Load, Sent};
use crate::cluster::context::Cx;
use crate::cluster::services::fitness::Fitness;
use crate::cluster::view::NodeView;
use crate::cluster::{Member, MemberState, Message};
use crate::transport::frame::Frame;

/// The time without changes that precedes a new plan, in gossip intervals. It is 10 s by default,
/// which is enough to notice a lag, or to detect a failure.
const CALM: u32 = 20;

/// The time before a plan that has been followed by a lag is replaced, in gossip intervals. Ten
/// minutes by default; a guess.
const HOLD: u32 = 1200;

/// A member is distant if its round trip exceeds the shortest one in its zone by this much. It is a
/// guess: more than jitter, and less than the distance between regions.
const DETOUR: Duration = Duration::from_millis(20);

pub(super) struct Tree {
    /// The seed of each shuffle. Different origins load different relays, but one origin keeps the
    /// relays that have served it well.
    seed: u64,
    activity: Activity,
    fitness: Fitness,
    plan: Option<Plan>,
}

struct Plan {
    made_at: Duration,
    load: Load,
    /// The live members, as of the latest change.
    members: Arc<[SocketPeer]>,
    hops: Vec<Hop<SocketPeer>>,
    /// When to send the assignments again. The stream may have filled the link, and caused their loss.
    repeat_at: Option<Duration>,
    /// If the plan is outdated, the earliest time of the next one.
    expires_at: Option<Duration>,
}

/// How far a member is from this node, compared with the other members of its zone.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
enum Distance {
    #[default]
    Near,
    Unknown,
    Far,
}

impl Plan {
    fn assign_parents(&self, cx: &mut Cx<'_>) {
        for hop in &self.hops {
            let assignment = streams::Message::assignment(hop.relay.unwrap_or(cx.view.id()));
            let message = Message::Delivery(delivery::Message::Streams(assignment));
            cx.send(&[hop.member], Frame::Machine(message));
        }
    }

    /// Lets the plan expire, but not before this many gossip intervals have passed.
    fn expire_after(&mut self, view: &NodeView, intervals: u32) {
        let time = view.now + view.config.gossip_interval * intervals;
        self.expires_at = self.expires_at.max(Some(time));
    }
}

impl Tree {
    pub(super) fn new(seed: u64) -> Self {
        Self { seed, activity: Activity::default(), fitness: Fitness::default(), plan: None }
    }

    /// The end of a gossip interval is no deadline, because the gossip timer wakes the node often enough.
    pub(super) fn deadline(&self) -> Option<Duration> {
        self.plan.as_ref()?.repeat_at
    }

    /// `messages` is the number of messages that this node has sent.
    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>, messages: u64) {
        let segments = cx.view.streams().streams().first().map_or(0, |own| own.next);
        let sent = Sent { segments, messages };
        let load = self.activity.load(cx.now, sent);
        if let Some(load) = load.filter(|it| self.is_plan_due(cx.view, *it)) {
            self.make_plan(cx, load);
        }
        if let Some(plan) = &mut self.plan
            && plan.repeat_at.take_if(|at| *at <= cx.now).is_some()
        {
            plan.assign_parents(cx);
        }
        if self.activity.is_due(cx.now) {
            self.activity.begin_interval(cx.now + cx.view.config.gossip_interval, sent);
            if load == Some(Load::Busy) || cx.view.streams().awaits_members() {
                self.judge(cx.view);
            }
        }
    }

    /// Lets the plan expire if the live members have changed.
    pub(super) fn review(&mut self, view: &NodeView) {
        let live = &view.summary.live;
        // The pointers are equal until the list changes, so an idle node does not visit the members.
        let Some(plan) = self.plan.as_mut().filter(|it| !Arc::ptr_eq(&it.members, live)) else {
            return;
        };
        if plan.members != *live {
            plan.expire_after(view, CALM);
        }
        plan.members = live.clone();
    }

    fn is_plan_due(&self, view: &NodeView, load: Load) -> bool {
        let Some(plan) = &self.plan else { return load == Load::Busy && view.list().is_some() };
        let is_postponed = plan.expires_at.is_some_and(|at| view.now < at);
        let is_outdated = plan.expires_at.is_some();
        !is_postponed && (load != plan.load || load == Load::Busy && is_outdated)
    }

    /// Notes that the members leave the tree, because the stream has begun to [linger](super::lingering).
    pub(super) fn forget_plan(&mut self) {
        self.plan = None;
    }

    /// Gives each member a parent, after the stream has lingered.
    pub(super) fn restore(&mut self, cx: &mut Cx<'_>) {
        self.plan_for(cx, Load::Light, followers(cx.view));
    }

    /// The members keep their parents if relays save too little.
    fn make_plan(&mut self, cx: &mut Cx<'_>, load: Load) {
        let mut members = followers(cx.view);
        let own = cx.view.zone_of(cx.view.id());
        if !saves_copies(FANOUT, own, members.iter().map(|(zone, _)| *zone)) {
            members.clear();
        }
        self.plan_for(cx, load, members);
    }

    fn plan_for(&mut self, cx: &mut Cx<'_>, load: Load, members: Vec<(Zone, SocketPeer)>) {
        // A segment that still lingers can undo an assignment when it arrives.
        let pause = cx.view.config.gossip_interval / 2 + cx.view.config.linger;
        let plan = Plan {
            made_at: cx.now,
            load,
            members: cx.view.summary.live.clone(),
            hops: self.route(cx, load, members).hops(fanout(load)),
            repeat_at: Some(cx.now + pause),
            expires_at: None,
        };
        let has_relays = plan.hops.iter().any(|hop| hop.relay.is_some());
        cx.metrics.mechanisms.planned_trees += u64::from(has_relays);
        self.plan.insert(plan).assign_parents(cx);
    }

    fn route(
        &self,
        cx: &Cx<'_>,
        load: Load,
        mut members: Vec<(Zone, SocketPeer)>,
    ) -> Route<SocketPeer> {
        let own = cx.view.zone_of(cx.view.id());
        members.shuffle(&mut Xoshiro256PlusPlus::seed_from_u64(self.seed));
        if load == Load::Light {
            members.iter_mut().for_each(|(zone, _)| *zone = own);
        }
        let distances = distances(cx, &members);
        let mut route = Route::new(own, members);
        route.promote(fanout(load), |member| (self.fitness.rank(member), distances[member]));
        route
    }

    fn judge(&mut self, view: &NodeView) {
        let Some(plan) = &mut self.plan else { return };
        let progress = |&Hop { member, relay, .. }: &Hop<_>| {
            let (sent, acknowledged) = view.streams().progress_of(&member)?;
            Some(Progress { member, relay, sent, acknowledged })
        };
        let demoted = self.fitness.demoted();
        self.fitness.judge(&Vec::from_iter(plan.hops.iter().filter_map(progress)));
        // A member that is known to be slow must not postpone plans for as long as it lags.
        if self.fitness.demoted().keys().any(|member| !demoted.contains_key(member)) {
            let is_new = view.now < plan.made_at + view.config.gossip_interval * CALM;
            plan.expire_after(view, if is_new { HOLD } else { CALM });
        }
    }
}

fn fanout(load: Load) -> usize {
    if load == Load::Busy { FANOUT } else { FANOUT * FANOUT }
}

/// The members that accept a parent, each with its zone.
fn followers(view: &NodeView) -> Vec<(Zone, SocketPeer)> {
    let members = view.neighbors().filter(|id| view.get(*id).is_some_and(accepts_parent));
    members.map(|id| (view.zone_of(id), id)).collect()
}

fn accepts_parent(member: &Member) -> bool {
    member.state == MemberState::Alive && member.relays()
}

/// The distance of each member. A flood avoids distant relays by itself, but a plan must be told of them.
fn distances(cx: &Cx<'_>, members: &[(Zone, SocketPeer)]) -> BTreeMap<SocketPeer, Distance> {
    let rtt = |id| cx.transport.paths.rtt(id);
    let mut shortest = BTreeMap::new();
    for (zone, time) in members.iter().filter_map(|&(zone, id)| Some((zone, rtt(id)?))) {
        shortest.entry(zone).and_modify(|least| *least = time.min(*least)).or_insert(time);
    }
    let distance = |zone, id| match rtt(id) {
        None => Distance::Unknown,
        Some(time) if time < shortest[&zone] + DETOUR => Distance::Near,
        Some(_) => Distance::Far,
    };
    members.iter().map(|&(zone, id)| (id, distance(zone, id))).collect()
}
