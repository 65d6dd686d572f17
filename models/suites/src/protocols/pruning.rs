//! Suites for forgetting the members that a scheduler no longer lists. The models are timed.
//!
//! Node 0 runs the protocol, with models of the member list and of the scheduler's list. The other nodes
//! only answer it. A member that never answers is a list entry without a node: it has crashed, or is
//! behind a partition.

use std::collections::BTreeSet;
use std::ops::Range;

use rumormill_contract::{
    Change, Context, Effect, Neighborhood, Node, Pending, Protocol, Route, Ticks, Wiring,
};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Property;
use rumormill_engine::explore::PropertyKind::{self, AlmostSurely, Always};
use rumormill_engine::world::{Application, Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::pruning::{
    List, Message, Notice, Period, Pruning, Request, Settings,
};
use serde::{Deserialize, Serialize};

use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = Pruning<ModelPeer>;
type Seeded = bugs::pruning::Pruning<ModelPeer>;
type World<X> = Case<Host<X>, Driver>;

const FORGETS: &str = "a failed member that the list lacks is forgotten";
const SPARES_LISTED: &str = "a failed member that the list has is not forgotten";
const NEEDS_MOST: &str = "a node that reaches at most half of the list forgets nobody";
const NEEDS_WHOLE: &str = "a node without a majority forgets nobody while a listed pod is silent";
const NEEDS_NEW_ANSWERS: &str = "answers from before a failure do not count for that failure";
const SPARES_YOUNG: &str = "a member that is younger than the list may be old is not forgotten";
const NEEDS_ITSELF: &str = "a node that the list lacks forgets nobody";
const WARNS: &str = "a node that the list lacks warns";
const NEEDS_ALL_LIVE: &str = "a list that lacks an old live member forgets nobody";
const NAMES_OMITTED: &str = "a node warns of a live member that the list keeps omitting";
const NEEDS_STEADY_LIST: &str = "a list that is complete only for a moment forgets nobody";
const TRUSTS_AGAIN: &str = "a list that has become complete is trusted again";
const SPARES_LIVE: &str = "a member that has recovered is not forgotten";
const NEEDS_NEW_LIST: &str = "a list from before a pause forgets nobody";
const RESTS: &str = "a node looks up the list only while a failed member remains";

/// An answer can take a whole period, and so arrive in the next round.
const PERIOD: Ticks = Ticks(2);

/// A new process is missing from the list for this long, which is less than `lag` periods.
const LAG: Ticks = Ticks(1);

const SETTINGS: Settings = Settings { period: PERIOD, lag: 1, retries: 1, window: 8, numbers: 2 };

const FIRST: ModelPeer = ModelPeer(0);

pub(super) fn suites() -> Vec<Suite> {
    let crash_about =
        "two of five members have crashed, and one of them stays listed; one message is lost";
    let partition_about =
        "a partition leaves a node with half of the list, and with an unlisted member";
    let half_about = "half of the list has joined behind a partition, and one member has crashed";
    let shrinking_about = "the larger side of a partition scales in and is replaced, and the list follows at any time";
    let recovery_about = "three of five members have crashed, and the list has a forgotten member";
    let late_about = "a partition isolates a node at any time while it forgets a crashed member";
    let young_about =
        "two new members are cut off before the list shows them; a lookup takes a period";
    let unlisted_about = "a member has crashed, and the list lacks the node that looks it up";
    let omitted_about = "a member has crashed, and the list lacks a live member";
    let flicker_about =
        "the list lacks a live member, except for a moment; another member has crashed";
    let relisted_about = "the list has lacked a live member, and is complete from then on";
    let return_about =
        "an unlisted member recovers at any time, and the node is paused at any time";
    vec![
        Suite::new("pruning-3", crash_about, crash::<Machine>).with_external_peers().with_bugs(
            crash::<Seeded>,
            &[
                ("prunes_a_listed_member", SPARES_LISTED),
                ("prunes_without_its_own_answer", FORGETS),
            ],
        ),
        Suite::new("pruning-partition-3", partition_about, partition::<Machine>)
            .with_external_peers()
            .with_bugs(
                partition::<Seeded>,
                &[
                    ("prunes_in_a_minority", NEEDS_MOST),
                    ("prunes_with_unlisted_answers", NEEDS_MOST),
                    ("prunes_without_answers", NEEDS_MOST),
                ],
            ),
        Suite::new("pruning-half-2", half_about, half::<Machine>)
            .with_external_peers()
            .with_bugs(half::<Seeded>, &[("prunes_with_half_of_the_list", NEEDS_MOST)]),
        Suite::new("pruning-shrinking-2", shrinking_about, shrinking::<Machine>)
            .with_external_peers()
            .with_bugs(
                shrinking::<Seeded>,
                &[("prunes_with_most_of_a_shrunken_list", NEEDS_WHOLE)],
            ),
        Suite::new("pruning-recovery-2", recovery_about, recovery::<Machine>)
            .with_external_peers()
            .with_bugs(
                recovery::<Seeded>,
                &[
                    ("prunes_only_with_a_majority", FORGETS),
                    ("waits_for_a_forgotten_member", FORGETS),
                ],
            ),
        Suite::new("pruning-late-3", late_about, late::<Machine>)
            .with_external_peers()
            .with_bugs(late::<Seeded>, &[("prunes_with_a_late_answer", NEEDS_NEW_ANSWERS)]),
        Suite::new("pruning-young-2", young_about, young::<Machine>)
            .with_external_peers()
            .with_bugs(
                young::<Seeded>,
                &[
                    ("prunes_a_new_member", SPARES_YOUNG),
                    ("prunes_a_copied_member", SPARES_YOUNG),
                    ("prunes_after_a_slow_lookup", SPARES_YOUNG),
                ],
            ),
        Suite::new("pruning-unlisted-3", unlisted_about, unlisted::<Machine>)
            .with_external_peers()
            .with_bugs(
                unlisted::<Seeded>,
                &[
                    ("prunes_by_a_list_that_lacks_the_node", NEEDS_ITSELF),
                    ("hides_an_incomplete_list", WARNS),
                ],
            ),
        Suite::new("pruning-omitted-2", omitted_about, omitted::<Machine>)
            .with_external_peers()
            .with_bugs(
                omitted::<Seeded>,
                &[
                    ("prunes_by_a_list_that_lacks_a_member", NEEDS_ALL_LIVE),
                    ("hides_an_omitted_member", NAMES_OMITTED),
                ],
            ),
        Suite::new("pruning-flicker-3", flicker_about, flicker::<Machine>)
            .with_external_peers()
            .with_bugs(flicker::<Seeded>, &[("trusts_the_next_complete_list", NEEDS_STEADY_LIST)]),
        Suite::new("pruning-relisted-3", relisted_about, relisted::<Machine>)
            .with_external_peers()
            .with_bugs(relisted::<Seeded>, &[("distrusts_a_mended_list", TRUSTS_AGAIN)]),
        Suite::new("pruning-return-2", return_about, returning::<Machine>)
            .with_external_peers()
            .with_bugs(
                returning::<Seeded>,
                &[
                    ("prunes_a_recovered_member", SPARES_LIVE),
                    ("prunes_by_a_list_from_before_a_pause", NEEDS_NEW_LIST),
                    ("looks_up_without_a_failure", RESTS),
                ],
            ),
    ]
}

fn crash<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(3, 5, &[0, 1, 2, 3], 3..5);
    setting.faults.loss = Fault::AtMost(1);
    let forgets = claim(FORGETS, AlmostSurely, |it| it.forgotten.contains(&ModelPeer(4)));
    Case { setting, properties: vec![forgets, spares(SPARES_LISTED, 3..4)] }
}

/// Member 3 is behind the partition, and still looks alive. Pod 5 has joined there. Member 2 is too new to be listed.
fn partition<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(3, 5, &[0, 1, 3, 5], 4..5);
    setting.first_requests.push((FIRST, Step::Join(ModelPeer(2))));
    Case { setting, properties: vec![spares(NEEDS_MOST, 0..5)] }
}

fn half<X: Protocol<ModelPeer>>() -> World<X> {
    Case { setting: setting(2, 3, &[0, 1, 3, 4], 2..3), properties: vec![spares(NEEDS_MOST, 0..3)] }
}

/// Members 2 to 4 are the larger side. Two of them leave, and a rolling update replaces the third.
fn shrinking<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(2, 5, &[0, 1, 2, 3, 4], 2..5);
    setting.requests = vec![
        (FIRST, Step::Unlist(ModelPeer(2))),
        (FIRST, Step::Unlist(ModelPeer(3))),
        (FIRST, Step::Replace { old: ModelPeer(4), new: ModelPeer(5) }),
    ];
    Case { setting, properties: vec![spares(NEEDS_WHOLE, 0..5)] }
}

fn recovery<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting::<X>(2, 5, &[0, 1, 5], 2..5);
    setting.nodes[0].protocol.record.forgotten.insert(ModelPeer(5));
    let forgets = claim(FORGETS, AlmostSurely, |it| it.forgotten.contains(&ModelPeer(4)));
    Case { setting, properties: vec![forgets] }
}

/// Member 4 is new, so that the list may lack it while it is live.
fn late<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(3, 5, &[0, 1, 2], 3..4);
    setting.first_requests.push((FIRST, Step::Join(ModelPeer(4))));
    setting.requests = vec![(FIRST, Step::Isolate(ModelPeer(4)))];
    Case { setting, properties: vec![spares(NEEDS_NEW_ANSWERS, 4..5)] }
}

/// The crash of member 2 makes the node look up the list.
fn young<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting::<X>(2, 3, &[0, 1], 2..3);
    setting.nodes[0].protocol.has_slow_lookups = true;
    setting.requests =
        vec![(FIRST, Step::JoinAndFail(ModelPeer(3))), (FIRST, Step::Copy(ModelPeer(4)))];
    Case { setting, properties: vec![spares(SPARES_YOUNG, 3..5)] }
}

fn unlisted<X: Protocol<ModelPeer>>() -> World<X> {
    let warns = claim(WARNS, AlmostSurely, |it| it.has_warned);
    Case {
        setting: setting(3, 4, &[1, 2], 3..4),
        properties: vec![spares(NEEDS_ITSELF, 0..4), warns],
    }
}

fn omitted<X: Protocol<ModelPeer>>() -> World<X> {
    let warns = claim(NAMES_OMITTED, AlmostSurely, |it| it.has_warned);
    Case {
        setting: setting(2, 4, &[0, 1], 3..4),
        properties: vec![spares(NEEDS_ALL_LIVE, 0..4), warns],
    }
}

fn flicker<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(3, 4, &[0, 1], 3..4);
    setting.first_requests.push((FIRST, Step::LookUp));
    setting.requests = vec![(FIRST, Step::ListBriefly(ModelPeer(2)))];
    Case { setting, properties: vec![spares(NEEDS_STEADY_LIST, 0..4)] }
}

fn relisted<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(3, 4, &[0, 1], 3..4);
    setting.first_requests.extend([(FIRST, Step::LookUp), (FIRST, Step::List(ModelPeer(2)))]);
    let forgets = claim(TRUSTS_AGAIN, AlmostSurely, |it| it.forgotten.contains(&ModelPeer(3)));
    Case { setting, properties: vec![forgets] }
}

fn returning<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(2, 3, &[0, 1], 2..3);
    setting.requests = vec![(FIRST, Step::Recover(ModelPeer(2))), (FIRST, Step::Pause)];
    let avoids = |name, mistake| claim(name, Always, move |it| !it.mistakes.contains(&mistake));
    let properties = vec![
        avoids(SPARES_LIVE, Mistake::ForgetsLive),
        avoids(NEEDS_NEW_LIST, Mistake::UsesOldList),
        avoids(RESTS, Mistake::LooksUpIdly),
    ];
    Case { setting, properties }
}

/// The members from `nodes` on never answer. Node 0 declares the members in `failed` failed at once.
fn setting<X: Protocol<ModelPeer>>(
    nodes: u8,
    members: u8,
    listed: &[u8],
    failed: Range<u8>,
) -> Setting<Host<X>, Driver> {
    let node = |me| {
        let host = Host {
            machine: recast(&Machine::new(SETTINGS)),
            listed: listed.iter().copied().map(ModelPeer).collect(),
            has_slow_lookups: false,
            lookup: None,
            has_current_list: false,
            is_isolated: false,
            failed: BTreeSet::new(),
            record: Record::default(),
        };
        let mut neighborhood = Neighborhood::new(ModelPeer(me), members.into());
        for other in (0..members).filter(|it| *it != me) {
            neighborhood.add(ModelPeer(other)).expect("it has a slot for each member");
        }
        Node::new(neighborhood, host)
    };
    let mut setting =
        Setting::new((0..nodes).map(node).collect(), Driver, Scheduler::Timed { delay: 1 });
    setting.first_requests = failed.map(|it| (FIRST, Step::Fail(ModelPeer(it)))).collect();
    setting
}

/// The property that none of these members is ever forgotten.
fn spares<X: Protocol<ModelPeer>>(
    name: &'static str,
    members: Range<u8>,
) -> Property<Host<X>, Driver> {
    claim(name, Always, move |it| !it.forgotten.iter().any(|member| members.contains(&member.0)))
}

/// A property of what node 0 has done.
fn claim<X: Protocol<ModelPeer>>(
    name: &'static str,
    kind: PropertyKind,
    holds: impl Fn(&Record) -> bool + Send + Sync + 'static,
) -> Property<Host<X>, Driver> {
    Property::new(name, kind, move |at: &Snapshot<'_, Host<X>, Driver>| {
        at.locals().take(1).all(|local| holds(&local.node.protocol.record))
    })
}

/// An application that hands each notice back to its node.
#[derive(Clone, Copy)]
struct Driver;

impl<X: Protocol<ModelPeer>> Application<Host<X>> for Driver {
    type State = ();

    fn on_effect(
        &self,
        _: ModelPeer,
        (): &mut (),
        effect: &Effect<'_, ModelPeer, Host<X>>,
    ) -> Vec<Step> {
        match effect {
            Effect::Notify(Notice::LookUp) => vec![Step::LookUp],
            Effect::Notify(Notice::Unlisted | Notice::Omitted(_)) => vec![Step::Warn],
            Effect::Notify(Notice::Forget(members)) => {
                members.iter().copied().map(Step::Forget).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// A node with models of the two lists. `X` is `Pruning`, or its copy with seeded bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host<X> {
    machine: X,
    /// What a lookup returns now.
    listed: BTreeSet<ModelPeer>,
    has_slow_lookups: bool,
    /// The result of the slow lookup that is in progress.
    lookup: Option<BTreeSet<ModelPeer>>,
    /// Whether a list has arrived since the latest pause.
    has_current_list: bool,
    is_isolated: bool,
    failed: BTreeSet<ModelPeer>,
    record: Record,
}

/// What a node has done.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Record {
    forgotten: BTreeSet<ModelPeer>,
    has_warned: bool,
    mistakes: BTreeSet<Mistake>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Mistake {
    ForgetsLive,
    UsesOldList,
    LooksUpIdly,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Step {
    Fail(ModelPeer),
    /// A partition isolates the node, and makes this member fail.
    Isolate(ModelPeer),
    /// A process starts, joins, and is cut off.
    JoinAndFail(ModelPeer),
    /// A process starts and is cut off, and the node copies its entry from another member list.
    Copy(ModelPeer),
    Recover(ModelPeer),
    Pause,
    LookUp,
    Warn,
    Forget(ModelPeer),
    /// The list drops a member that has left.
    Unlist(ModelPeer),
    /// The list shows a new process in place of a member.
    Replace {
        old: ModelPeer,
        new: ModelPeer,
    },
    /// The node has only just learned of this live member.
    Join(ModelPeer),
    List(ModelPeer),
    /// The list has this member for less than a period.
    ListBriefly(ModelPeer),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Datagram {
    Pruning(Message),
    /// Stands for a message that the partition drops.
    Lost,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer {
    Period,
    /// The list begins to show this process.
    Listed(ModelPeer),
    /// A slow lookup ends.
    Lookup,
    /// The list drops this process again.
    Unlisted(ModelPeer),
}

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

impl<X: Protocol<ModelPeer>> Host<X> {
    fn step(
        &mut self,
        context: &mut Cx<'_, X>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let message: fn(X::Message) -> Datagram = match self.is_isolated {
            true => |_| Datagram::Lost,
            false => |it| Datagram::Pruning(recast(&it)),
        };
        let route = |notice| Route::Application(recast(&notice));
        let wiring = Wiring { message, timer: |_| Timer::Period, route };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.machine, context));
    }

    fn request(&mut self, context: &mut Cx<'_, X>, request: &Request<ModelPeer>) {
        self.step(context, |machine, context| machine.on_request(context, recast(request)));
    }

    fn fail(&mut self, context: &mut Cx<'_, X>, member: ModelPeer) {
        context.remove_neighbor(member);
        self.failed.insert(member);
        self.request(context, &Request::Failed(member));
    }

    fn look_up(&mut self, context: &mut Cx<'_, X>) {
        if self.failed.is_empty() {
            self.record.mistakes.insert(Mistake::LooksUpIdly);
        }
        if !self.has_slow_lookups {
            self.take_list(context, self.listed.clone(), 0);
        } else if self.lookup.is_none() {
            self.lookup = Some(self.listed.clone());
            context.set_timer(PERIOD, Timer::Lookup);
        }
    }

    fn take_list(&mut self, context: &mut Cx<'_, X>, addresses: BTreeSet<ModelPeer>, delay: u32) {
        self.has_current_list = true;
        let excused = self.record.forgotten.clone();
        let request = match excused.is_empty() {
            true => Request::PlainList(addresses, delay),
            false => Request::List(List { addresses, excused, delay }),
        };
        self.request(context, &request);
    }

    fn forget(&mut self, member: ModelPeer) {
        if !self.failed.remove(&member) {
            self.record.mistakes.insert(Mistake::ForgetsLive);
        }
        if !self.has_current_list {
            self.record.mistakes.insert(Mistake::UsesOldList);
        }
        self.record.forgotten.insert(member);
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = Datagram;
    type Timer = Timer;
    type Request = Step;
    type Notice = Notice<ModelPeer>;

    fn on_start(&mut self, context: &mut Cx<'_, X>) {
        if context.me() == FIRST {
            self.step(context, |machine, context| machine.on_start(context));
        }
    }

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, datagram: Datagram) {
        match datagram {
            Datagram::Pruning(Message::Ask(round)) => {
                context.send(Datagram::Pruning(Message::Answer(round)), &[from]);
            }
            Datagram::Pruning(answer) => self.step(context, |machine, context| {
                machine.on_message(context, from, recast(&answer));
            }),
            Datagram::Lost => {}
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: Timer) {
        match timer {
            Timer::Period => {
                self.step(context, |machine, context| machine.on_timer(context, recast(&Period)));
            }
            Timer::Listed(member) => _ = self.listed.insert(member),
            Timer::Unlisted(member) => _ = self.listed.remove(&member),
            Timer::Lookup => {
                let addresses = self.lookup.take().expect("the timer belongs to a lookup");
                self.take_list(context, addresses, 1);
            }
        }
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, step: Step) {
        match step {
            Step::Fail(member) => self.fail(context, member),
            Step::Isolate(member) => {
                self.is_isolated = true;
                self.fail(context, member);
            }
            Step::JoinAndFail(member) => {
                context.set_timer(LAG, Timer::Listed(member));
                self.on_neighbor(context, Change::Up(member));
                self.fail(context, member);
            }
            Step::Copy(member) => {
                context.set_timer(LAG, Timer::Listed(member));
                self.failed.insert(member);
                self.request(context, &Request::Review(self.failed.clone()));
            }
            Step::Recover(member) => {
                self.failed.remove(&member);
                context.add_neighbor(member).expect("its slot is free");
            }
            Step::Pause => {
                self.has_current_list = false;
                self.request(context, &Request::Resume);
            }
            Step::LookUp => self.look_up(context),
            Step::Warn => self.record.has_warned = true,
            Step::Forget(member) => self.forget(member),
            Step::Unlist(member) => _ = self.listed.remove(&member),
            Step::Replace { old, new } => {
                self.listed.remove(&old);
                self.listed.insert(new);
            }
            Step::Join(member) => self.on_neighbor(context, Change::Up(member)),
            Step::List(member) => _ = self.listed.insert(member),
            Step::ListBriefly(member) => {
                self.listed.insert(member);
                context.set_timer(Ticks(1), Timer::Unlisted(member));
            }
        }
    }

    fn on_neighbor(&mut self, context: &mut Cx<'_, X>, change: Change<ModelPeer>) {
        self.step(context, |machine, context| machine.on_neighbor(context, change));
    }
}
