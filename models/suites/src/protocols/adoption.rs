//! Model-checking suites for *adoption*, by which a newcomer joins an overlay.
//!
//! A node whose *view* (list of neighbours) is full replaces one neighbour with the newcomer. It
//! sends the displaced neighbour to the newcomer, for the newcomer's own view.

use rumormill_contract::{Effect, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::adoption::{Adoption, Message, Notice, Request, Settings};
use serde::{Deserialize, Serialize};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::adoption::Adoption<ModelPeer>;

type Machine = Adoption<ModelPeer>;
type Claim<X> = Property<X, AnswerLog>;

const KNOWN_AS_BEFORE: &str = "every node but the newcomer is in as many views as before";
const FOUND: &str = "the newcomer is adopted, and is given a neighbour";
const ANSWERED: &str = "the newcomer learns whether it was adopted";
const BOUNDED: &str = "views keep their size, and pending requests are bounded";

pub(super) fn suites() -> Vec<Suite> {
    vec![reliable_suite(), lossy_suite(), adversary_suite()]
}

fn reliable_suite() -> Suite {
    let about = "a joining node asks one of three nodes with full views to adopt it, in any order; \
                 nothing is lost";
    Suite::new("adoption-4", about, reliable::<Machine>).with_bugs(
        reliable::<Seeded>,
        &[("hands_somebody_over", KNOWN_AS_BEFORE), ("does_not_let_go", FOUND)],
    )
}

fn lossy_suite() -> Suite {
    let about = "a joining node asks one of three nodes with full views to adopt it, in rounds; a \
                 message is lost, and one node crashes";
    Suite::new("adoption-lossy-4", about, lossy::<Machine>)
        .with_bugs(lossy::<Seeded>, &[("asks_for_ever", ANSWERED)])
}

fn adversary_suite() -> Suite {
    let about = "adoption between two nodes; an adversary sends forged messages at any time";
    Suite::new("adoption-adversary-2", about, adversary::<Machine>)
        .with_external_peers()
        .with_bugs(adversary::<Seeded>, &[("believes_anybody", BOUNDED)])
}

/// The replies that a node received.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Answers {
    /// The first peer that was handed over.
    found: Option<ModelPeer>,
    /// The number of replies, capped at 2.
    answers: u8,
}

/// An application that records the answers.
pub(super) struct AnswerLog;

impl<X: Protocol<ModelPeer>> Application<X> for AnswerLog {
    type State = Answers;

    fn on_effect(
        &self,
        _: ModelPeer,
        log: &mut Answers,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        if let Effect::Notify(notice) = effect {
            match recast(notice) {
                Notice::Found(peer) => {
                    log.found.get_or_insert(peer);
                    log.answers = (log.answers + 1).min(2);
                }
                Notice::NotFound => log.answers = (log.answers + 1).min(2),
                Notice::Refused { .. } => {}
            }
        }
        Vec::new()
    }
}

/// Three nodes that know each other, and a fourth that knows the first.
fn setting<X: Protocol<ModelPeer>>(scheduler: Scheduler) -> Setting<X, AnswerLog> {
    let settings = Settings { period: Ticks(1), patience: 1, asked: 1 };
    let nodes = with_views(&[&[1, 2], &[2, 0], &[0, 1], &[0]], 2, &Machine::new(settings));
    Setting {
        requests: vec![(ModelPeer(3), recast(&Request(ModelPeer(0))))],
        unordered: true,
        ..Setting::new(nodes, AnswerLog, scheduler)
    }
}

/// A model without faults, in which the answer always arrives before the newcomer's timeout.
fn reliable<X: Protocol<ModelPeer>>() -> Case<X, AnswerLog> {
    let setting = setting(Scheduler::Timed { delay: 0 });
    let as_before = Claim::new(KNOWN_AS_BEFORE, PropertyKind::Always, |at| {
        (0..3).map(ModelPeer).all(|peer| {
            let before = if peer == ModelPeer(0) { 3 } else { 2 };
            pointers(at, peer) == before
        })
    });
    let found = Claim::new(FOUND, PropertyKind::Surely, |at| {
        at.locals().any(|local| local.application.found.is_some())
            && at
                .locals()
                .next()
                .is_some_and(|first| first.node.neighborhood.contains(&ModelPeer(3)))
    });
    Case { setting, properties: vec![as_before, found] }
}

fn lossy<X: Protocol<ModelPeer>>() -> Case<X, AnswerLog> {
    let mut setting = setting(Scheduler::Rounds);
    setting.first_requests = std::mem::take(&mut setting.requests);
    setting.faults.loss = Fault::AtMost(1);
    setting.faults.crash = Fault::AtMost(1);
    let answered = Claim::new(ANSWERED, PropertyKind::Surely, |at| {
        at.locals()
            .last()
            .is_some_and(|newcomer| !newcomer.alive || newcomer.application.answers == 1)
    });
    Case { setting, properties: vec![answered, bounded()] }
}

fn adversary<X: Protocol<ModelPeer>>() -> Case<X, AnswerLog> {
    let settings = Settings { period: Ticks(1), patience: 1, asked: 1 };
    let nodes = with_views(&[&[1], &[0]], 1, &Machine::new(settings));
    let mut setting = Setting::new(nodes, AnswerLog, Scheduler::Asynchronous { in_flight: 1 });
    setting.unordered = true;
    setting.requests = vec![(ModelPeer(0), recast(&Request(ModelPeer(1))))];
    let outsider = ModelPeer(9);
    for from in [ModelPeer(0), ModelPeer(1), outsider] {
        let adopted = |instead| Message::Adopted { instead };
        for message in [
            Message::Adopt,
            adopted(None),
            adopted(Some(ModelPeer(0))),
            adopted(Some(outsider)),
            adopted(ModelPeer(1).next_life()),
        ] {
            setting.forgeries.push((from, ModelPeer(0), recast(&message)));
        }
    }
    Case { setting, properties: vec![bounded()] }
}

/// Counts the references to `peer` in views, in replies in flight, and in replies that have
/// arrived.
fn pointers<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, AnswerLog>, peer: ModelPeer) -> usize {
    let in_views = at.locals().filter(|local| local.node.neighborhood.contains(&peer));
    let received = at.locals().filter(|local| local.application.found == Some(peer));
    let in_flight = at.in_flight().filter(|(_, _, message)| {
        recast::<_, Message<ModelPeer>>(message) == Message::Adopted { instead: Some(peer) }
    });
    in_views.count() + received.count() + in_flight.count()
}

fn bounded<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(BOUNDED, PropertyKind::Always, |at| {
        at.locals().all(|local| {
            let machine: Machine = recast(&local.node.protocol);
            let (view, log) = (&local.node.neighborhood, &local.application);
            let is_full = view.room() == 0 || local.node.me() == ModelPeer(3);
            is_full && machine.asked() <= 1 && log.answers <= 1
        })
    })
}
