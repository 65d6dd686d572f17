//! Suites for the first synchronization of the map, in timed models.
//!
//! A starting node asks its neighbours for *digests* (summaries) of their replicas, and *pulls* the
//! entries that it lacks. If it makes no progress within the *stall timeout*, it stops waiting for
//! the remaining neighbours.
//!
//! The model:
//! - Each node starts with its own entries. A replica is the set of nodes whose entries it has.
//! - Only node 0 becomes ready and synchronizes. It discovers the other nodes at any time.
//! - A pull takes longer than the stall timeout.
//! - A neighbour with a map answers before that timeout, since messages take no time and at most
//!   one is lost.
//! - Node 2, if there is one, shares a zone with node 0.

use std::cell::RefCell;
use std::collections::BTreeSet;

use rumormill_contract::{
    Context, Neighborhood, Never, Node, Pending, Protocol, Route, Ticks, Wiring,
};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::currency::synchronization::{
    Notice, Replica, Request, Settings, Synchronization,
};
use serde::{Deserialize, Serialize};

use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = Synchronization<ModelPeer>;
type Seeded = bugs::currency::Synchronization<ModelPeer>;

const COMPLETE: &str = "a replica that counts as synchronised has the entries of all replicas";
const SYNCHRONIZED: &str =
    "the replica of a node that has found its cluster counts as synchronised";

const SETTINGS: Settings = Settings { retry: Ticks(1), period: Ticks(2), timeout: Ticks(4) };
const PULL: Ticks = Ticks(6);

pub(super) fn suites() -> Vec<Suite> {
    use Map::{Busy, Missing, Starting};
    let about =
        |others| format!("the first synchronisation of the map: {others}; one message is lost");
    let together = about("three nodes have started together");
    let stalled = about("one of two neighbours has no map");
    let busy = about("a synchronised neighbour serves no pull for some time");
    vec![
        Suite::new("synchronization-3", together, || case::<Machine>(&[Starting, Starting]))
            .with_bugs(
                || case::<Seeded>(&[Starting, Starting]),
                &[
                    ("trusts_the_first_agreement", COMPLETE),
                    ("stalls_during_a_pull", COMPLETE),
                    ("synchronizes_alone", COMPLETE),
                ],
            ),
        Suite::new("synchronization-stalled-3", stalled, || case::<Machine>(&[Starting, Missing]))
            .with_bugs(
                || case::<Seeded>(&[Starting, Missing]),
                &[("waits_for_every_neighbor", SYNCHRONIZED), ("asks_only_its_zone", SYNCHRONIZED)],
            ),
        Suite::new("synchronization-busy-2", busy, || case::<Machine>(&[Busy]))
            .with_bugs(|| case::<Seeded>(&[Busy]), &[("stalls_despite_digests", COMPLETE)]),
    ]
}

/// Builds a model with node 0 and one neighbour for each entry of `others`. The entry gives the
/// initial status of that neighbour's replica.
fn case<X: Protocol<ModelPeer>>(others: &[Map]) -> Case<Host<X>, ()> {
    let node = |(me, map): (u8, &Map)| {
        let entries = BTreeSet::from_iter((*map != Map::Missing).then_some(ModelPeer(me)));
        let machine = recast(&Machine::new(SETTINGS));
        let host = Host { machine, map: *map, entries, is_ready: false, pull: None };
        Node::new(Neighborhood::new(ModelPeer(me), others.len() as u32), host)
    };
    let nodes = (0..).zip([Map::Starting].iter().chain(others)).map(node).collect();
    let mut setting = Setting::new(nodes, (), Scheduler::Timed { delay: 0 });
    setting.faults.loss = Fault::AtMost(1);
    setting.first_requests = vec![(ModelPeer(0), Step::Ready)];
    setting.requests = vec![(ModelPeer(0), Step::Find)];
    setting.requests.extend(others.contains(&Map::Busy).then_some((ModelPeer(1), Step::Serve)));

    let complete =
        Property::new(COMPLETE, PropertyKind::Always, |at: &Snapshot<'_, Host<X>, ()>| {
            let hosts = || at.locals().map(|local| &local.node.protocol);
            let mut done = hosts().filter(|it| it.is_ready && it.map == Map::Synchronized);
            done.all(|done| hosts().all(|it| it.entries.is_subset(&done.entries)))
        });
    let requests = setting.requests.len() as u32;
    let synchronized = Property::new(SYNCHRONIZED, PropertyKind::AgainIfFair, move |at| {
        let is_waiting = |it: &Host<X>| it.is_ready && it.map != Map::Synchronized;
        !at.all_asked(requests) || at.locals().all(|local| !is_waiting(&local.node.protocol))
    });
    Case { setting, properties: vec![complete, synchronized] }
}

/// The test harness: `X` with a model of the map. `X` is `Synchronization`, or its copy with seeded
/// bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host<X> {
    machine: X,
    map: Map,
    entries: BTreeSet<ModelPeer>,
    is_ready: bool,
    /// The source of the pull in progress, and its digest.
    pull: Option<(ModelPeer, Digest)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Map {
    Missing,
    Starting,
    /// The replica is synchronized, but serves no pull.
    Busy,
    Synchronized,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Digest {
    map: Map,
    entries: BTreeSet<ModelPeer>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Compare,
    Digest(Digest),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer<T> {
    Machine(T),
    Pulled,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Step {
    Ready,
    /// All other nodes become neighbours.
    Find,
    /// Ends the `Busy` state, so that the replica starts to serve pulls.
    Serve,
}

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

impl<X: Protocol<ModelPeer>> Host<X> {
    fn step(
        &mut self,
        context: &mut Cx<'_, X>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let notices = RefCell::new(Vec::new());
        let route = |notice| {
            notices.borrow_mut().push(recast(&notice));
            Route::Nowhere
        };
        let wiring = Wiring { message: |it| recast(&it), timer: Timer::Machine, route };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.machine, context));
        for notice in notices.into_inner() {
            match notice {
                Notice::Compare(peer) => context.send(Message::Compare, &[peer]),
                Notice::Synchronized => self.map = Map::Synchronized,
            }
        }
    }

    fn request(&mut self, context: &mut Cx<'_, X>, request: Request<ModelPeer>) {
        self.step(context, |machine, context| machine.on_request(context, recast(&request)));
    }

    /// Starts a synchronization attempt if one is due, and stops the attempts once the replica is
    /// synchronized. Called after every input.
    fn proceed(&mut self, context: &mut Cx<'_, X>) {
        if self.is_ready
            && self.map == Map::Starting
            && recast::<_, Machine>(&self.machine).is_due()
        {
            let source = self.pull.as_ref().map(|(source, _)| *source);
            let sees_the_cluster = context.neighborhood().room() == 0;
            let zone = (context.neighborhood().capacity() > 1).then(|| [ModelPeer(2)].into());
            let replica =
                Replica { source, is_full: false, sees_the_cluster, may_be_found: false, zone };
            self.request(context, Request::Attempt(replica));
        }
        if self.map == Map::Synchronized {
            self.request(context, Request::Stop);
        }
    }

    /// Adds the entries of `digest`, and reports that the replica now agrees with `peer`.
    fn agree(&mut self, context: &mut Cx<'_, X>, peer: ModelPeer, digest: Digest) {
        self.entries.extend(digest.entries);
        self.map = self.map.max(digest.map);
        self.request(context, Request::Agreed(peer));
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = Message;
    type Timer = Timer<X::Timer>;
    type Request = Step;
    type Notice = Never;

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, message: Message) {
        match message {
            _ if self.map == Map::Missing => {}
            Message::Compare => {
                let digest = Digest { map: self.map, entries: self.entries.clone() };
                context.send(Message::Digest(digest), &[from]);
            }
            Message::Digest(digest) => {
                if digest.map >= Map::Busy {
                    self.request(context, Request::Digest);
                }
                if digest.map != Map::Busy && digest.entries.is_subset(&self.entries) {
                    self.agree(context, from, digest);
                } else if digest.map != Map::Busy && self.pull.is_none() {
                    self.pull = Some((from, digest));
                    context.set_timer(PULL, Timer::Pulled);
                }
            }
        }
        self.proceed(context);
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: Self::Timer) {
        if let Timer::Machine(timer) = timer {
            self.step(context, |machine, context| machine.on_timer(context, timer));
        } else if let Some((source, digest)) = self.pull.take() {
            self.agree(context, source, digest);
        }
        self.proceed(context);
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, step: Step) {
        match step {
            Step::Ready => self.is_ready = true,
            Step::Find => (1..=context.neighborhood().capacity() as u8).for_each(|other| {
                context.add_neighbor(ModelPeer(other)).expect("the view has room for all");
            }),
            Step::Serve => self.map = Map::Synchronized,
        }
        self.proceed(context);
    }
}
