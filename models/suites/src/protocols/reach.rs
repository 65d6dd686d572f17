//! Suites for confirmation of delivery, over a minimal broadcast layer.
//!
//! The sender (or *origin*) asks members to acknowledge a message, and *counts* each member that
//! acknowledges. It reports the outcome `Met` once a required share of the members has the message.
//!
//! A requirement may allow an error probability (`doubt`). The sender then asks only a random
//! sample of the members, and infers the share from their answers.

mod post;

use bytes::Bytes;
use rumormill_contract::reach::{Goal, Millionths, Outcome, Reach};
use rumormill_contract::{Bias, Effect, Peer, Protocol, Ticks, as_set};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{
    Application, Fault, Local, Scheduler, Setting, Snapshot, later_life,
};
use rumormill_protocols::protocols::reach::{self, Confirmer, Message, RecipientSet, Settings};
use serde::{Deserialize, Serialize};

use self::plain::Machine;
use self::post::{Post, Way};
use crate::Suite;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

type Claim<X> = Property<X, Ledger>;

const TRUE: &str = "each member that is counted has the message, and `met` is true";
const ONCE: &str = "a message has at most one outcome";
const ENDS: &str = "every message gets an outcome";
const COUNTED: &str = "a member that has the message is counted despite a lost acknowledgement";
const CALIBRATED: &str = "a sample overstates delivery no more often than its error probability";

/// What a stack reports.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) enum Notice<P: Peer> {
    Delivered(u64),
    Reach(reach::Notice<P>),
}

/// Defines a stack of broadcast and confirmation, once for the core's protocol and once for its
/// copy with seeded bugs.
macro_rules! over_post {
    ($($name:ident = $($path:ident)::+;)+) => {$(
        mod $name {
            use rumormill_protocols::protocols::reach as confirmation;
            use rumormill_contract::{Peer, Route, stack};

            use super::post::{self, Post};
            use super::Notice;
            use $($path)::+::Confirmer;

            stack! {
                /// Broadcast with confirmation.
                pub(super) struct Machine<P> notifies Notice<P> {
                    post: Post(Post<P>) => route_post,
                    reach: Reach(Confirmer<P>) => route_reach,
                }
            }

            fn route_post<P: Peer>(notice: post::Notice<P>) -> Route<Request<P>, Notice<P>> {
                match notice {
                    post::Notice::Delivered(number) => Route::Application(Notice::Delivered(number)),
                    post::Notice::Has(post::News { origin, first, next, key }) => {
                        let has = confirmation::Request::Has { origin, first, next, key };
                        Route::Layer(Request::Reach(has))
                    }
                }
            }

            fn route_reach<P: Peer>(notice: confirmation::Notice<P>) -> Route<Request<P>, Notice<P>> {
                match notice {
                    confirmation::Notice::Broadcast { key, .. } => {
                        Route::Layer(Request::Post(post::Broadcast { key }))
                    }
                    other => Route::Application(Notice::Reach(other)),
                }
            }
        }
    )+};
}

over_post! {
    plain = rumormill_protocols::protocols::reach;
    seeded = crate::bugs::reach;
}

type Seeded = seeded::Machine<ModelPeer>;

pub(super) fn suites() -> Vec<Suite> {
    vec![
        lossy_suite(),
        majority_suite(),
        skipping_suite(),
        restart_suite(),
        repeated_suite(),
        path_suite(),
        sample_suite(4),
        sample_suite(5),
        scheduled_suite(),
    ]
}

fn lossy_suite() -> Suite {
    let about = "confirmed delivery to all of three nodes, in any order; any message can be lost \
                 or duplicated, and an adversary without the key forges acknowledgements";
    Suite::new("reach-3", about, lossy::<Machine<_>>).with_bugs(
        lossy::<Seeded>,
        &[
            ("takes_the_question_for_the_message", TRUE),
            ("believes_any_key", TRUE),
            ("counts_each_answer", TRUE),
        ],
    )
}

fn majority_suite() -> Suite {
    let about = "confirmed delivery to a majority of three nodes, in rounds; nothing is lost";
    Suite::new("reach-majority-3", about, majority::<Machine<_>>)
        .with_bugs(majority::<Seeded>, &[("ends_with_each_answer", ONCE)])
}

fn skipping_suite() -> Suite {
    let about = "confirmed delivery of two messages to one node, in rounds; the first message is \
                 no longer forwarded once there is a second";
    Suite::new("reach-skipping-2", about, skipping::<Machine<_>>).with_bugs(
        skipping::<Seeded>,
        &[
            ("claims_what_it_skipped", TRUE),
            ("is_content_with_the_rest", TRUE),
            ("waits_for_answers", ENDS),
        ],
    )
}

fn restart_suite() -> Suite {
    let about =
        "confirmed delivery of two messages to one node, in rounds; the node crashes and restarts";
    Suite::new("reach-restart-2", about, restart::<Machine<_>>)
        .with_bugs(restart::<Seeded>, &[("takes_a_restart_for_the_member", TRUE)])
}

fn repeated_suite() -> Suite {
    let about =
        "confirmed delivery to one node, in rounds; two messages between the nodes are lost";
    Suite::new("reach-repeated-2", about, repeated::<Machine<_>>)
        .with_bugs(repeated::<Seeded>, &[("asks_once", COUNTED)])
}

fn path_suite() -> Suite {
    let about = "a sample of one of three nodes confirms that three of four have the message, \
                 which spreads along a line, in lockstep";
    Suite::new("reach-path-4", about, || path::<Machine<_>>(Scheduler::Lockstep))
        .with_bugs(|| path::<Seeded>(Scheduler::Lockstep), &[("asks_the_nearest", CALIBRATED)])
}

fn sample_suite(nodes: u8) -> Suite {
    let asked = nodes - 3;
    let about = format!(
        "a sample of {asked} of {} nodes confirms that all but one have the message, which spreads \
         at random, in lockstep",
        nodes - 1
    );
    Suite::new(format!("reach-sample-{nodes}"), about, move || sample::<Machine<_>>(nodes))
}

fn scheduled_suite() -> Suite {
    let about = "as reach-path-4, among three nodes, but the scheduler sees the sample, and \
                 delivers the message to the sampled node first";
    Suite::new("reach-scheduled-3", about, scheduled::<Machine<_>>).refuting(CALIBRATED)
}

/// An application that compares the reported acknowledgements with the actual deliveries.
pub(super) struct Ledger;

/// The messages that one node has received and sent.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Entries {
    /// The sequence numbers of the messages that this node has received. Only node 0 sends.
    delivered: Vec<u64>,
    /// The messages that this node has sent. Each send request has a number, its *ticket*, which is
    /// the index into this list.
    sent: Vec<Entry>,
}

/// What the confirmation layer has reported about one of the node's own messages.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Entry {
    reach: Reach<ModelPeer>,
    #[serde(serialize_with = "as_set")]
    counted: Vec<ModelPeer>,
    /// Whether the layer counted a member that it had not asked for an acknowledgement.
    counts_unasked: bool,
    outcomes: u8,
    /// How many members have the message according to [`Outcome::Met`]; `None` without that
    /// outcome.
    met: Option<u32>,
}

impl<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>> Application<X> for Ledger {
    type State = Entries;

    fn on_effect(
        &self,
        _: ModelPeer,
        known: &mut Entries,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        let Effect::Notify(notice) = effect else { return Vec::new() };
        match notice {
            Notice::Delivered(number) => known.delivered.push(*number),
            Notice::Reach(reach::Notice::Sent { reach, .. }) => known.sent.push(Entry {
                reach: reach.clone(),
                counted: Vec::new(),
                counts_unasked: false,
                outcomes: 0,
                met: None,
            }),
            Notice::Reach(reach::Notice::Has { ticket, member }) => {
                if let Some(entry) = known.sent.get_mut(*ticket as usize) {
                    entry.counts_unasked |= !entry.reach.add(member);
                    entry.counted.push(*member);
                }
            }
            Notice::Reach(reach::Notice::Ended { ticket, outcome }) => {
                if let Some(entry) = known.sent.get_mut(*ticket as usize) {
                    entry.outcomes = entry.outcomes.saturating_add(1);
                    if let Outcome::Met(reach) = outcome {
                        entry.met = Some(reach.have);
                    }
                }
            }
            Notice::Reach(_) => {}
        }
        Vec::new()
    }
}

/// A delivery requirement: `share` percent of the members must have the message, with an error
/// probability of at most `doubt` percent. `within` is the timeout, in ticks.
#[derive(Clone, Copy)]
struct Requirement {
    share: u32,
    doubt: u32,
    within: u32,
}

const ALL: Requirement = Requirement { share: 100, doubt: 0, within: 2 };

/// Creates a model in which node `i` has the neighbours `views[i]`. Node 0 sends `messages`
/// messages, with the tickets 0, 1, …
fn setting<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>(
    views: &[&[u8]],
    (way, kept): (Way, u64),
    (required, messages): (Requirement, u64),
    scheduler: Scheduler,
) -> Setting<X, Ledger> {
    let machine = Machine {
        post: Post::<ModelPeer>::new(way, kept),
        reach: Confirmer::new(Settings {
            tick: Ticks(1),
            period: Ticks(1),
            at_once: 10,
            asked: 10,
            messages: 4,
            origins: 2,
            silence: Millionths::ZERO,
            keys: 1,
        }),
    };
    let members = (0..views.len() as u8).map(ModelPeer).collect();
    let among = if way == Way::Push { RecipientSet::These(members) } else { RecipientSet::Members };
    let percent = |share| Millionths(share * 10_000);
    let Requirement { share, doubt, within } = required;
    let goal = Goal { share: percent(share), doubt: percent(doubt), within: Ticks(within) };
    let request = |ticket| {
        let (payload, among) = (Bytes::new(), among.clone());
        let request = reach::Request::Send { ticket, payload, among, goal };
        (ModelPeer(0), recast(&plain::Request::Reach(request)))
    };
    let nodes = with_views(views, views.len() as u32, &machine);
    Setting {
        first_requests: (0..messages).map(request).collect(),
        ..Setting::new(nodes, Ledger, scheduler)
    }
}

const THREE: [&[u8]; 3] = [&[1, 2], &[0], &[0]];
const TWO: [&[u8]; 2] = [&[1], &[0]];

fn lossy<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>() -> Case<X, Ledger> {
    let scheduler = Scheduler::Asynchronous { in_flight: 2 };
    let mut setting = setting(&THREE, (Way::Fetch, 1), (ALL, 1), scheduler);
    setting.faults.loss = Fault::Unlimited;
    setting.faults.duplication = Fault::Unlimited;
    let forged = Message::Have { key: 1, first: 0, next: 1 };
    let forged = recast(&plain::Message::<ModelPeer>::Reach(forged));
    setting.forgeries = vec![(ModelPeer(2), ModelPeer(0), forged)];
    Case { setting, properties: vec![outcome_is_sound(), once()] }
}

fn majority<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>() -> Case<X, Ledger> {
    let required = Requirement { share: 60, ..ALL };
    let mut setting = setting(&THREE, (Way::Fetch, 1), (required, 1), Scheduler::Rounds);
    setting.symmetric = true;
    Case { setting, properties: vec![outcome_is_sound(), once()] }
}

fn skipping<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>() -> Case<X, Ledger> {
    let setting = setting(&TWO, (Way::Fetch, 1), (ALL, 2), Scheduler::Rounds);
    let ends = Claim::new(ENDS, PropertyKind::Surely, |at| {
        at.locals().flat_map(|local| &local.application.sent).all(|entry| entry.outcomes > 0)
    });
    Case { setting, properties: vec![outcome_is_sound(), once(), ends] }
}

/// The second message is sent at any time. After its restart, node 1 fetches both.
fn restart<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>() -> Case<X, Ledger> {
    let mut setting = setting(&TWO, (Way::Fetch, 2), (ALL, 2), Scheduler::Rounds);
    setting.requests = setting.first_requests.split_off(1);
    setting.faults.crash = Fault::AtMost(1);
    setting.later_lives = later_life(&setting.nodes[1]).into_iter().collect();
    setting.restarts = 1;
    Case { setting, properties: vec![outcome_is_sound(), once()] }
}

fn repeated<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>() -> Case<X, Ledger> {
    let required = Requirement { within: 12, ..ALL };
    let mut setting = setting(&TWO, (Way::Fetch, 1), (required, 1), Scheduler::Rounds);
    setting.faults.loss = Fault::AtMost(2);
    setting.stop = Some(Box::new(has_outcome));
    let counted = Claim::new(COUNTED, PropertyKind::Surely, |at| {
        at.locals().flat_map(|local| &local.application.sent).any(|entry| entry.met.is_some())
    });
    Case { setting, properties: vec![outcome_is_sound(), counted] }
}

/// The message travels along the line 0, 1, 2, 3, and the sender asks one random receiver. If it
/// asks node 1, it may report success too early, while nodes 2 and 3 still lack the message.
fn path<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>(
    scheduler: Scheduler,
) -> Case<X, Ledger> {
    let views: [&[u8]; 4] = [&[1], &[0, 2], &[1, 3], &[2]];
    let required = Requirement { share: 75, doubt: 34, within: 12 };
    calibrated(setting(&views, (Way::Push, 1), (required, 1), scheduler), (2, 3))
}

/// A model in which the sender uses a sample to confirm that all but one member have the message.
/// With 4 nodes, it asks one of the three receivers, and may err with probability 1/3. With 5
/// nodes, it asks two of the four, and may err with probability 1/6.
fn sample<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>(nodes: u8) -> Case<X, Ledger> {
    let all: Vec<u8> = (0..nodes).collect();
    let others = |me: u8| all.iter().copied().filter(|&other| other != me).collect::<Vec<u8>>();
    let views: Vec<Vec<u8>> = all.iter().map(|&me| others(me)).collect();
    let views: Vec<&[u8]> = views.iter().map(|view| &view[..]).collect();
    let (share, doubt, bound) = if nodes == 4 { (75, 34, (2, 3)) } else { (80, 17, (5, 6)) };
    let required = Requirement { share, doubt, within: 12 };
    calibrated(setting(&views, (Way::Push, 1), (required, 1), Scheduler::Lockstep), bound)
}

/// A model with three nodes. The sender asks one of its two receivers. If that one acknowledges,
/// the sender reports that all nodes have the message. This may be wrong with a probability of up
/// to 1/2.
fn scheduled<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>() -> Case<X, Ledger> {
    let required = Requirement { share: 100, doubt: 50, within: 2 };
    let scheduler = Scheduler::Asynchronous { in_flight: 2 };
    let views: [&[u8]; 3] = [&[1, 2], &[0, 2], &[0, 1]];
    calibrated(setting(&views, (Way::Push, 1), (required, 1), scheduler), (1, 2))
}

/// Ends each run when the outcome is reported, and requires that outcome to be correct with a
/// probability of at least `numerator / denominator`.
fn calibrated<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>(
    mut setting: Setting<X, Ledger>,
    (numerator, denominator): (u32, u32),
) -> Case<X, Ledger> {
    setting.stop = Some(Box::new(has_outcome));
    let kind =
        Bias::new(numerator, denominator).map_or(PropertyKind::Surely, PropertyKind::AtLeast);
    let calibrated = Claim::new(CALIBRATED, kind, |at| {
        let have = 1 + at.locals().filter(|local| has(local, 0)).count() as u32;
        let mut entries = at.locals().flat_map(|local| &local.application.sent);
        has_outcome(at) && entries.all(|entry| entry.met.is_none_or(|claimed| claimed <= have))
    });
    Case { setting, properties: vec![calibrated] }
}

fn has<X: Protocol<ModelPeer>>(local: &Local<X, Entries>, number: u64) -> bool {
    local.application.delivered.contains(&number)
}

fn has_outcome<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>(
    at: &Snapshot<'_, X, Ledger>,
) -> bool {
    at.locals().flat_map(|local| &local.application.sent).any(|entry| entry.outcomes > 0)
}

/// Checks a confirmation that allows no error probability:
///
/// - Each counted member has the message. Crashed members are exempt, because they may have
///   acknowledged the message before their application saw it.
/// - `met` does not exceed the number of counted members, including the sender.
/// - `met` is at least 60 % of the members, the lowest share that any of these suites requires.
fn outcome_is_sound<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>() -> Claim<X> {
    Claim::new(TRUE, PropertyKind::Always, |at| {
        let lacks = |member: ModelPeer, number| {
            let is_it = |local: &&Local<X, Entries>| local.node.me() == member;
            at.alive().filter(is_it).any(|local| !has(local, number))
        };
        let is_true = |(number, entry): (u64, &Entry)| {
            let (counted, of) = (entry.counted.len() as u32 + 1, entry.reach.of);
            !entry.counts_unasked
                && !entry.counted.iter().any(|&member| lacks(member, number))
                && entry.met.is_none_or(|met| met <= counted && met * 5 >= of * 3)
        };
        at.locals().all(|local| (0..).zip(&local.application.sent).all(is_true))
    })
}

fn once<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>>() -> Claim<X> {
    Claim::new(ONCE, PropertyKind::Always, |at| {
        at.locals().flat_map(|local| &local.application.sent).all(|entry| entry.outcomes < 2)
    })
}
