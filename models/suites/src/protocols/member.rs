//! Suites for the `Member` stack, which follows Figure 1 of "The Art of Programming Gossip-based
//! Systems". It combines broadcast, search and size estimation. Each node knows only a few
//! neighbours, its *view*. This stack is kept for compatibility; real nodes run the `Standard`
//! stack.

use std::num::{NonZeroU16, NonZeroU32};

use bytes::Bytes;
use rumormill_core::protocols::renyi_erdos::Fanout;
use rumormill_core::protocols::search::{self, Mode, Search};
use rumormill_core::protocols::{
    adoption, averaging, cyclon, neighbor_management, periodic_gossip, random_walk, renyi_erdos,
    sample_and_collide, system_size,
};
use rumormill_core::stacks::broadcast::Broadcast;
use rumormill_core::stacks::member::{Member, Notice, Request};
use rumormill_core::stacks::overlay::{self, Overlay};
use rumormill_core::stacks::size_estimator::{self, SizeEstimator};
use rumormill_core::{Effect, Neighborhood, Node, Protocol, Ticks, rumor};
use rumormill_models::ModelPeer;
use rumormill_models::explore::{Property, PropertyKind};
use rumormill_models::world::{Application, Local, Scheduler, Setting};
use serde::{Deserialize, Serialize};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::spreaders::{covering, pushing};

type Machine = Member<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::member::Member<ModelPeer>;

type Claim<X> = Property<X, NoticeLog>;

pub(super) const DELIVERED: &str = "every node delivers the broadcast, whichever layer brings it";
pub(super) const FOUND: &str = "the searching node receives the hit, and the end of the search";
pub(super) const SAMPLED: &str = "a node that requests a sampled size estimate receives it";
pub(super) const SIZED: &str = "broadcast uses the estimated cluster size";

pub(super) fn suites() -> Vec<Suite> {
    vec![together_suite(), join_suite(), prompt_suite()]
}

fn together_suite() -> Suite {
    let about = "the older Member stack, among three nodes that know each other, in lockstep: a \
                 broadcast, a search, and size estimation by sampling and by averaging";
    Suite::new("member-3", about, together::<Machine>).with_bugs(
        together::<Seeded>,
        &[
            ("delivers_to_nobody", DELIVERED),
            ("answers_for_the_application", FOUND),
            ("walks_for_nothing", SAMPLED),
        ],
    )
}

fn join_suite() -> Suite {
    let about = "the older Member stack, among three nodes, in lockstep: the third knows one seed, \
                 is in no view, and receives an earlier broadcast";
    Suite::new("member-join-3", about, join::<Machine>)
        .with_bugs(join::<Seeded>, &[("delivers_to_nobody", DELIVERED)])
}

/// Unsynchronised clocks, with one message in flight.
const AT_ANY_PACE: Scheduler = Scheduler::Prompt { in_flight: 1 };

fn prompt_suite() -> Suite {
    let about = "the older Member stack, between two nodes with unsynchronised clocks: they \
                 estimate the cluster size";
    Suite::new("member-prompt-2", about, counting::<Machine>)
        .with_bugs(counting::<Seeded>, &[("keeps_the_size_to_itself", SIZED)])
}

/// An application that records notices. On the node `server`, it also answers searches.
struct NoticeLog {
    server: ModelPeer,
}

/// The notices that an application has received.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Received {
    pub(super) delivered: bool,
    found: bool,
    over: bool,
    pub(super) sampled: bool,
    /// The upper bound of the latest estimate of the cluster size. `None` before the first
    /// estimate.
    size: Option<u32>,
}

impl Received {
    /// Records a notice about a search. Only the node `server` has a match. If that node is being
    /// asked, returns its answer.
    pub(super) fn record_search(
        &mut self,
        (me, server): (ModelPeer, ModelPeer),
        notice: search::Notice<ModelPeer>,
    ) -> Option<search::Request<ModelPeer>> {
        match notice {
            search::Notice::Asked { id, .. } if me == server => {
                return Some(search::Request::Matches { id, results: vec![title()] });
            }
            search::Notice::Hit { server: from, .. } => self.found = from == server,
            search::Notice::Ended { .. } => self.over = true,
            _ => {}
        }
        None
    }

    pub(super) fn record_size_estimate(&mut self, notice: &size_estimator::Notice<ModelPeer>) {
        match notice {
            size_estimator::Notice::Sampling(_) => self.sampled = true,
            size_estimator::Notice::Size(system_size::Notice::Estimated { high, .. }) => {
                self.size = u32::try_from(*high).ok().or(self.size);
            }
            _ => {}
        }
    }

    /// Whether the node's search has received the hit of `server`, and has ended.
    pub(super) fn has_found(&self) -> bool {
        self.found && self.over
    }

    /// The cluster size from which the broadcast layer should compute its fanout.
    pub(super) fn size(&self) -> u32 {
        self.size.unwrap_or(GUESS)
    }
}

pub(super) fn title() -> Bytes {
    Bytes::from_static(b"a")
}

impl<X: Protocol<ModelPeer>> Application<X> for NoticeLog {
    type State = Received;

    fn on_effect(
        &self,
        me: ModelPeer,
        log: &mut Received,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        let Effect::Notify(notice) = effect else { return Vec::new() };
        match recast(notice) {
            Notice::Rumor(notice) => log.delivered |= matches!(notice, rumor::Notice::Delivered(_)),
            Notice::Search(notice) => {
                let answer = log.record_search((me, self.server), notice);
                return answer.iter().map(|it| recast(&Request::Search(it.clone()))).collect();
            }
            Notice::Census(notice) => log.record_size_estimate(&notice),
            Notice::Overlay(_) => {}
        }
        Vec::new()
    }
}

/// The period that all layers share.
const PERIOD: Ticks = Ticks(1);

/// Creates a node with the seeds `contacts`. See `census` for `tickets`.
fn machine(contacts: Vec<ModelPeer>, tickets: u32) -> Machine {
    let forward = renyi_erdos::Settings { margin: MARGIN, ..covering() };
    let repair = periodic_gossip::Settings {
        fanout: 2,
        hot: periodic_gossip::Interest::Periods(NonZeroU16::MIN),
        buffer: 1,
        ..pushing()
    };
    Member::new(
        Overlay::new(overlay(), contacts),
        Broadcast::new(GUESS, forward, repair),
        Search::new(search()),
        SizeEstimator::new(census(tickets), 0),
    )
}

pub(super) fn overlay() -> overlay::Settings {
    let (period, numbers) = (PERIOD, const { NonZeroU16::new(2).unwrap() });
    overlay::Settings {
        neighbors: neighbor_management::Settings {
            period,
            patience: 2,
            degree: 2,
            searches: 1,
            watchers: 2,
            acquaintances: 1,
        },
        walk: random_walk::Settings {
            distance: 1,
            max_distance: 1,
            period,
            retries: 0,
            detours: 0,
            patience: 2,
            started: 2,
            carried: 2,
            path: 0,
            numbers,
        },
        adoption: adoption::Settings { period, patience: 2, asked: 1 },
        shuffle: cyclon::Settings {
            mode: cyclon::Mode::Enhanced,
            length: 1,
            period,
            max_age: 2,
            numbers,
        },
    }
}

pub(super) fn search() -> search::Settings {
    search::Settings {
        period: PERIOD,
        patience: 2,
        degree: 2,
        max_ttl: 1,
        max_hops: 1,
        own: 1,
        servers: 2,
        carried: 1,
        from_one: 1,
        results: 2,
    }
}

/// Settings for size estimation. Each estimate needs a leader. To elect one, each node draws a
/// random number, its *ticket*. `tickets` is the number of possible values.
pub(super) fn census(tickets: u32) -> size_estimator::Settings {
    let (period, unit) = (PERIOD, 8);
    size_estimator::Settings {
        averaging: averaging::Settings {
            period,
            answer: period,
            tries: 1,
            patience: 2,
            listens: 1,
            young: 0,
            rounds: 1,
            rest: 0,
            epochs: NonZeroU32::MIN.saturating_add(15),
            met: 4,
            counts: 1,
            tickets,
            unit,
        },
        size: system_size::Settings { unit, trim: 0 },
        sampling: sample_and_collide::Settings {
            period,
            collisions: 1,
            walks: 1,
            seen: 3,
            failures: 1,
        },
    }
}

/// The cluster size that nodes assume until they have an estimate.
pub(super) const GUESS: u32 = 100;

/// The constant `c` in the broadcast fanout `ln N + c`, where `N` is the cluster size. The unit is
/// 1/64, so `c` is 2 here, and the fanout is always at least two.
pub(super) const MARGIN: i16 = 2 * 64;

const NONE: &[u8] = &[];

/// Creates the nodes of a model. Node `i` starts with the neighbours `views[i]` and the seeds
/// `contacts[i]`. Each view can grow to hold all other nodes. The last node answers searches.
fn setting<X: Protocol<ModelPeer>>(
    views: &[&[u8]],
    contacts: &[&[u8]],
    tickets: u32,
    scheduler: Scheduler,
) -> Setting<X, NoticeLog> {
    let peers = |list: &[u8]| list.iter().copied().map(ModelPeer).collect::<Vec<_>>();
    let known = views.iter().zip(contacts).enumerate();
    let nodes = known.map(|(me, (view, contacts))| {
        let mut neighborhood = Neighborhood::new(ModelPeer(me as u8), views.len() as u32 - 1);
        for peer in peers(view) {
            let _fits = neighborhood.add(peer);
        }
        Node::new(neighborhood, recast(&machine(peers(contacts), tickets)))
    });
    let server = ModelPeer(views.len() as u8 - 1);
    Setting::new(nodes.collect(), NoticeLog { server }, scheduler)
}

/// Three nodes that know each other run a broadcast, a search, and a size estimate by sampling. The
/// other estimator, averaging, yields nothing here: with only one ticket value, no node wins the
/// leader election.
fn together<X: Protocol<ModelPeer>>() -> Case<X, NoticeLog> {
    let views: [&[u8]; 3] = [&[1, 2], &[0, 2], &[0, 1]];
    let mut setting = setting(&views, &[NONE; 3], 1, Scheduler::Lockstep);
    let mode = Mode::Flood { ttl: 1, degree: 2 };
    let requests =
        [(0, broadcast()), (0, Request::search(1, title(), mode)), (1, Request::estimate_size())];
    setting.first_requests = requests.map(|(me, it)| (ModelPeer(me), recast(&it))).into();
    let found = Claim::new(FOUND, PropertyKind::Surely, |at| {
        at.locals().any(|local| local.application.has_found())
    });
    let sampled = Claim::new(SAMPLED, PropertyKind::Surely, |at| {
        at.locals().any(|local| local.application.sampled)
    });
    Case { setting, properties: vec![delivered(), found, sampled] }
}

fn broadcast() -> Request<ModelPeer> {
    Request::broadcast(title())
}

fn join<X: Protocol<ModelPeer>>() -> Case<X, NoticeLog> {
    let contacts = [NONE, NONE, &[0]];
    let mut setting = setting(&[&[1], &[0], NONE], &contacts, 1, Scheduler::Lockstep);
    setting.first_requests = vec![(ModelPeer(0), recast(&broadcast()))];
    Case { setting, properties: vec![delivered()] }
}

fn counting<X: Protocol<ModelPeer>>() -> Case<X, NoticeLog> {
    let mut setting = setting(&[&[1], &[0]], &[NONE; 2], 2, AT_ANY_PACE);
    setting.unordered = true;
    let sized = Claim::new(SIZED, PropertyKind::Always, |at| {
        let uses_it = |local: &Local<X, Received>| {
            let machine: Machine = recast(&local.node.protocol);
            let wanted = Fanout::reaching(local.application.size(), MARGIN);
            machine.broadcast.forward.fanout() == wanted
        };
        at.of_each(uses_it).all(|does| *does)
    });
    Case { setting, properties: vec![sized] }
}

fn delivered<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(DELIVERED, PropertyKind::Surely, |at| {
        at.locals().all(|local| local.application.delivered)
    })
}
