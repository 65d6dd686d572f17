//! Suites for message stability in reliable broadcast. A sender (the *origin*) packs its messages
//! into a stream of numbered *segments*. A segment is *stable* once all members have it, and only
//! then may the origin discard it.
//!
//! The origin keeps just one stable segment, so a segment that is wrongly considered stable is soon
//! lost. Replies arrive within a period, and the number of periods is unbounded.

use bytes::Bytes;
use rumormill_contract::{Effect, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::streams::{Notice, Request, Streams, Timer};
use serde::{Deserialize, Serialize};

use super::streams::tiny;
use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

type Machine = Streams<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::streams::Streams<ModelPeer>;

type Claim<X> = Property<X, Workload>;

const NO_MISS: &str = "a member that keeps reading misses no message of a running origin";
const ALL_RECEIVE: &str = "every member receives every message";
const GOES_ON: &str = "a member that has stopped reading does not block the origin";
const KEEPS_PACE: &str = "a lagging minority does not block an origin that skips";
const MAJORITY: &str = "an origin that skips never leaves half of the cluster behind";
const AGREE: &str = "the survivors of an origin have the same messages";

pub(super) const ORIGIN: ModelPeer = ModelPeer(0);
const FAST: ModelPeer = ModelPeer(1);
pub(super) const SLOW: ModelPeer = ModelPeer(2);

pub(super) fn suites() -> Vec<Suite> {
    vec![slow_suite(), stopped_suite(), crash_suite(), skipping_suite(), majority_suite()]
}

fn slow_suite() -> Suite {
    let about = "stability: one of three nodes sends more than the stores hold; one member reads \
                 too slowly to stay in the tree";
    Suite::new("streams-slow-3", about, slow::<Machine>).with_bugs(
        slow::<Seeded>,
        &[("follows_the_fastest", NO_MISS), ("keeps_its_reading_to_itself", ALL_RECEIVE)],
    )
}

fn stopped_suite() -> Suite {
    let about = "stability: one of three nodes sends more than the stores hold; one member has \
                 stopped reading";
    Suite::new("streams-stopped-3", about, stopped::<Machine>)
        .with_bugs(stopped::<Seeded>, &[("reports_although_unread", GOES_ON)])
}

fn crash_suite() -> Suite {
    let about = "stability: one of three nodes sends a message of two segments; a node crashes";
    Suite::new("streams-survivors-3", about, crash::<Machine>)
        .with_bugs(crash::<Seeded>, &[("relies_on_its_source", AGREE)])
}

fn skipping_suite() -> Suite {
    let about = "skipping: one of three nodes sends more than the stores hold; one member keeps \
                 reading, but never has room for more; in lockstep";
    Suite::new("streams-skipping-3", about, skipping::<Machine>)
        .with_bugs(skipping::<Seeded>, &[("skips_only_the_skipped", KEEPS_PACE)])
}

fn majority_suite() -> Suite {
    let about = "skipping: one of four nodes sends more than the stores hold; two members keep \
                 reading, but never have room for more; in lockstep";
    Suite::new("streams-majority-4", about, majority::<Machine>)
        .with_bugs(majority::<Seeded>, &[("skips_all_but_the_fastest", MAJORITY)])
}

/// The application on each node. On the origin, it tries to broadcast one message in each period.
#[derive(Clone, Copy)]
pub(super) struct Workload {
    pub(super) messages: u8,
    pub(super) reader: Reader,
}

/// The application of a lagging member. While it is busy, it reports progress, but refuses new messages.
#[derive(Clone, Copy)]
pub(super) enum Reader {
    /// The reader makes no requests. It reads unless the model stops it at the start.
    Passive,
    /// The reader is busy for this many periods.
    BusyFor(u8),
    AlwaysBusy,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Known {
    sent: u8,
    periods: u8,
    delivered: u8,
    has_missed: bool,
}

impl<X: Protocol<ModelPeer>> Application<X> for Workload {
    type State = Known;

    fn on_effect(
        &self,
        me: ModelPeer,
        known: &mut Known,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        match effect {
            Effect::Notify(notice) => match recast::<_, Notice<ModelPeer>>(notice) {
                Notice::Delivered(_) => known.delivered += 1,
                Notice::Missed { .. } => known.has_missed = true,
                Notice::NotSent(_) => known.sent -= 1,
                Notice::Has { .. } | Notice::TurnedAway(_) => {}
            },
            Effect::Arm { timer, .. } if recast::<_, Timer>(timer) == Timer::Period => {
                return self.on_period(me, known).iter().map(recast).collect();
            }
            _ => {}
        }
        Vec::new()
    }
}

impl Workload {
    fn on_period(self, me: ModelPeer, known: &mut Known) -> Option<Request> {
        if me == ORIGIN && known.sent < self.messages {
            known.sent += 1;
            return Some(Request::Broadcast(Bytes::from_static(b"a")));
        }
        match self.reader {
            Reader::BusyFor(last) if me == SLOW && known.periods <= last => {
                known.periods += 1;
                Some(Request::Accept(known.periods > last))
            }
            Reader::AlwaysBusy if me >= SLOW => Some(Request::Accept(false)),
            _ => None,
        }
    }
}

/// Builds a model in which node `i` has the neighbours `views[i]`. Keep these lists short, to limit
/// the number of states.
fn setting<X: Protocol<ModelPeer>>(views: &[&[u8]], workload: Workload) -> Setting<X, Workload> {
    let nodes = with_views(views, 2, &Machine::new(tiny()).with_stability(1).steady(false));
    Setting::new(nodes, workload, Scheduler::Prompt { in_flight: 1 })
}

pub(super) fn has_missed<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, Workload>) -> bool {
    at.locals().any(|it| it.application.has_missed)
}

pub(super) fn have_all<X: Protocol<ModelPeer>>(
    messages: u8,
    at: &Snapshot<'_, X, Workload>,
) -> bool {
    at.locals().all(|it| it.application.delivered == messages)
}

fn slow<X: Protocol<ModelPeer>>() -> Case<X, Workload> {
    let mut setting =
        setting(&[&[1, 2], &[], &[0]], Workload { messages: 4, reader: Reader::BusyFor(1) });
    setting.first_requests = vec![(SLOW, recast(&Request::Accept(false)))];
    setting.stop = Some(Box::new(|at| have_all(4, at) || has_missed(at)));
    let properties = vec![
        Claim::new(NO_MISS, PropertyKind::Always, |at| !has_missed(at)),
        Claim::new(ALL_RECEIVE, PropertyKind::AlmostSurelyIfFair, |at| have_all(4, at)),
    ];
    Case { setting, properties }
}

fn stopped<X: Protocol<ModelPeer>>() -> Case<X, Workload> {
    let mut setting =
        setting(&[&[1, 2], &[], &[]], Workload { messages: 4, reader: Reader::Passive });
    setting.first_requests = vec![(SLOW, recast(&Request::Accept(false)))];
    setting.stop = Some(Box::new(is_fast_member_done));
    Case {
        setting,
        properties: vec![Claim::new(
            GOES_ON,
            PropertyKind::AlmostSurelyIfFair,
            is_fast_member_done,
        )],
    }
}

fn crash<X: Protocol<ModelPeer>>() -> Case<X, Workload> {
    let mut setting =
        setting(&[&[1, 2], &[2], &[1]], Workload { messages: 0, reader: Reader::Passive });
    setting.first_requests =
        vec![(ORIGIN, recast(&Request::Broadcast(Bytes::from_static(b"long"))))];
    setting.faults.crash = Fault::AtMost(1);
    setting.stop = Some(Box::new(|at| {
        !at.is_alive(FAST)
            || !at.is_alive(SLOW)
            || at.locals().all(|it| it.application.delivered == 1)
    }));
    let agree = Claim::new(AGREE, PropertyKind::AgainIfFair, |at| {
        let mut delivered =
            at.alive().filter(|it| it.node.me() != ORIGIN).map(|it| it.application.delivered);
        delivered.next().is_none_or(|first| delivered.all(|other| other == first))
    });
    Case { setting, properties: vec![agree] }
}

/// Builds a model whose origin skips lagging members. The members from `SLOW` on are always busy.
fn beside_busy<X: Protocol<ModelPeer>>(views: &[&[u8]]) -> Setting<X, Workload> {
    let nodes = with_views(views, 3, &Machine::new(tiny()).with_stability(1).steady(true));
    let workload = Workload { messages: 4, reader: Reader::AlwaysBusy };
    // Busy members keep reporting, so free interleaving would make these models too large.
    let mut setting = Setting::new(nodes, workload, Scheduler::Lockstep);
    let busy = (SLOW.0..views.len() as u8).map(ModelPeer);
    setting.first_requests = busy.map(|it| (it, recast(&Request::Accept(false)))).collect();
    setting.stop = Some(Box::new(is_fast_member_done));
    setting
}

fn is_fast_member_done<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, Workload>) -> bool {
    at.locals().any(|it| it.node.me() == FAST && it.application.delivered == 4)
}

fn skipping<X: Protocol<ModelPeer>>() -> Case<X, Workload> {
    let claim = Claim::new(KEEPS_PACE, PropertyKind::AlmostSurelyIfFair, is_fast_member_done);
    Case { setting: beside_busy(&[&[1, 2], &[], &[]]), properties: vec![claim] }
}

fn majority<X: Protocol<ModelPeer>>() -> Case<X, Workload> {
    let claim = Claim::new(MAJORITY, PropertyKind::Always, |at| !is_fast_member_done(at));
    Case { setting: beside_busy(&[&[1, 2, 3], &[], &[], &[]]), properties: vec![claim] }
}
