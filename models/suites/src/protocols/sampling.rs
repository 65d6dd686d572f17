//! Suites for Sample & Collide, which estimates the cluster size by sampling nodes with random
//! walks. A *collision* is a sample that repeats an earlier one.

use std::num::NonZeroU16;

use rumormill_contract::{Bias, Effect, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Local, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::random_walk::{self, RandomWalk};
use rumormill_protocols::protocols::sample_and_collide::{
    Notice, Request, SampleAndCollide, Settings,
};
use serde::{Deserialize, Serialize};

use self::walking::Machine;
use crate::Suite;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

type Claim<X> = Property<X, EstimateLog>;

const ANSWERED: &str = "a request for the size ends with an estimate, or with a failure";
const ONCE: &str = "one request for the size has one answer";
const COUNTED: &str = "a collision is a node that was drawn before";
const ENOUGH: &str = "two samples are enough with probability 1/2";
const RACED: &str = "two samples are enough with probability 1/4, whichever walk ends first";
const OVER: &str = "after an estimate no timer and no message remains";

/// Defines a stack of random walks and Sample & Collide, once for the core's protocol and once for
/// its copy with seeded bugs.
macro_rules! over_walks {
    ($($name:ident = $($path:ident)::+;)+) => {$(
        mod $name {
            use rumormill_protocols::protocols::random_walk::{self, Distance, Mode, RandomWalk};
            use rumormill_contract::{Peer, Route, stack};

            use $($path)::+ as samples;

            stack! {
                /// Sample & Collide over random walks.
                pub(super) struct Machine<P> notifies samples::Notice {
                    walk: Walk(RandomWalk<P>) => route_walk,
                    samples: Samples(samples::SampleAndCollide<P>) => route_samples,
                }
            }

            fn route_walk<P: Peer>(
                notice: random_walk::Notice<P>,
            ) -> Route<Request<P>, samples::Notice> {
                match notice {
                    random_walk::Notice::Ended { at, .. } => {
                        Route::Layer(Request::Samples(samples::Request::Sampled(at)))
                    }
                    random_walk::Notice::Failed { .. } => {
                        Route::Layer(Request::Samples(samples::Request::Lost))
                    }
                    random_walk::Notice::Refused { .. } => Route::Nowhere,
                }
            }

            fn route_samples<P: Peer>(
                notice: samples::Notice,
            ) -> Route<Request<P>, samples::Notice> {
                match notice {
                    samples::Notice::Wanted => {
                        let (distance, mode) = (Distance::Usual, Mode::Plain);
                        Route::Layer(Request::Walk(random_walk::Request { tag: 0, distance, mode }))
                    }
                    other => Route::Application(other),
                }
            }
        }
    )+};
}

over_walks! {
    walking = rumormill_protocols::protocols::sample_and_collide;
    seeded = crate::bugs::sample_and_collide;
}

pub(super) fn suites() -> Vec<Suite> {
    vec![alone_suite(), pairs_suite(), lossy_suite()]
}

fn alone_suite() -> Suite {
    let about = "Sample & Collide over walks among three nodes, one walk at a time, in rounds; \
                 nothing is lost";
    Suite::new("sampling-3", about, alone::<Machine<_>>).with_bugs(
        alone::<seeded::Machine<_>>,
        &[("remembers_it_again", COUNTED), ("wants_one_more", ENOUGH), ("keeps_its_timer", OVER)],
    )
}

fn pairs_suite() -> Suite {
    let about = "Sample & Collide over walks among three nodes, two walks at a time: the scheduler \
                 decides which ends first";
    Suite::new("sampling-pairs-3", about, pairs::<Machine<_>>)
        .with_bugs(pairs::<seeded::Machine<_>>, &[("samples_on", ONCE), ("wants_one_more", RACED)])
}

fn lossy_suite() -> Suite {
    let about = "Sample & Collide over walks among three nodes; two messages are lost, and one \
                 walk may fail";
    Suite::new("sampling-lossy-3", about, lossy::<Machine<_>>)
        .with_bugs(lossy::<seeded::Machine<_>>, &[("waits_for_lost_walks", ANSWERED)])
}

/// An application that records estimates.
struct EstimateLog;

/// The answers that one node has received to its request for an estimate.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Estimates {
    /// The number of answers, up to 2.
    times: u8,
    /// The samples and the collisions of the last estimate.
    drawn: Option<(u32, u16)>,
}

impl<X: Protocol<ModelPeer>> Application<X> for EstimateLog {
    type State = Estimates;

    fn on_effect(
        &self,
        _: ModelPeer,
        log: &mut Estimates,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        if let Effect::Notify(notice) = effect {
            log.times = (log.times + 1).min(2);
            if let Notice::Collided { samples, collisions } = recast(notice) {
                log.drawn = Some((samples, collisions));
            }
        }
        Vec::new()
    }
}

/// Three nodes, of which node 0 estimates the size. Its walks have one hop, so each samples one of
/// the other two nodes.
fn setting<X: Protocol<ModelPeer>>(walks: u8, failures: u16) -> Setting<X, EstimateLog> {
    let machine = Machine {
        walk: RandomWalk::<ModelPeer>::new(random_walk::Settings {
            distance: 1,
            max_distance: 1,
            period: Ticks(1),
            retries: 0,
            detours: 0,
            patience: 2,
            started: 2,
            carried: 2,
            path: 0,
            numbers: const { NonZeroU16::new(4).unwrap() },
        }),
        samples: SampleAndCollide::new(Settings {
            period: Ticks(1),
            collisions: 1,
            walks,
            seen: 4,
            failures,
        }),
    };
    let views: [&[u8]; 3] = [&[1, 2], &[0, 2], &[0, 1]];
    let request: walking::Request<ModelPeer> = walking::Request::Samples(Request::Estimate);
    Setting {
        first_requests: vec![(ModelPeer(0), recast(&request))],
        unordered: true,
        ..Setting::new(with_views(&views, 2, &machine), EstimateLog, Scheduler::Rounds)
    }
}

fn alone<X: Protocol<ModelPeer>>() -> Case<X, EstimateLog> {
    let over = Claim::new(OVER, PropertyKind::Surely, |at| {
        let has_timers = |local: &Local<X, Estimates>| local.timers().next().is_some();
        has_answer(at) && !at.locals().any(has_timers) && at.in_flight().next().is_none()
    });
    Case { setting: setting(1, 0), properties: vec![counted(), enough(ENOUGH, 2), over] }
}

/// A model with two concurrent walks. Two independent samples would collide with probability 1/2.
/// But an adversarial scheduler sees where walks end, and can deliver a third sample before the
/// second. The probability that the first two delivered samples collide therefore ranges from 1/4
/// to 3/4.
fn pairs<X: Protocol<ModelPeer>>() -> Case<X, EstimateLog> {
    Case { setting: setting(2, 0), properties: vec![counted(), once(), enough(RACED, 4)] }
}

fn lossy<X: Protocol<ModelPeer>>() -> Case<X, EstimateLog> {
    let mut setting = setting(1, 1);
    setting.faults.loss = Fault::AtMost(2);
    let has_answer = Claim::new(ANSWERED, PropertyKind::Surely, has_answer);
    Case { setting, properties: vec![counted(), once(), has_answer] }
}

fn has_answer<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, EstimateLog>) -> bool {
    at.locals().any(|local| local.application.times > 0)
}

fn once<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(ONCE, PropertyKind::Always, |at| {
        at.locals().all(|local| local.application.times < 2)
    })
}

/// Two samples complete the estimate, with a probability of at least 1 in `one_in`.
fn enough<X: Protocol<ModelPeer>>(claim: &'static str, one_in: u32) -> Claim<X> {
    let kind = Bias::new(1, one_in).map_or(PropertyKind::Surely, PropertyKind::AtLeast);
    Claim::new(claim, kind, |at| {
        at.locals().any(|local| local.application.drawn.is_some_and(|(samples, _)| samples == 2))
    })
}

/// Checks that an estimate ends at the first collision, after two or three samples. With only two
/// nodes to sample, three samples always include a collision.
fn counted<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(COUNTED, PropertyKind::Always, |at| {
        let mut drawn = at.locals().filter_map(|local| local.application.drawn);
        drawn.all(|(samples, collisions)| collisions == 1 && (2..=3).contains(&samples))
    })
}
