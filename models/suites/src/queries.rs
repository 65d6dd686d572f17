//! Suites for queries. Node 0 asks the others. Node 1 has a handler, and so has node 2 unless stated.

use rumormill_core::protocols::queries::{
    Answer, Message, Notice, Queries, QueryId, Request, Settings,
};
use rumormill_core::subject::Subject;
use rumormill_core::{Protocol, Ticks};
use rumormill_models::ModelPeer;
use rumormill_models::explore::{Property, PropertyKind};
use rumormill_models::world::{Fault, Scheduler, Setting, group};
use serde::{Deserialize, Serialize};

use super::Suite;
use super::case::Case;
use crate::bugs;
use crate::scripted::{At, Script, Scripted, node};
use crate::views::recast;

type Machine = Queries<ModelPeer>;

/// The copy of the protocol with seeded bugs.
type Seeded = bugs::queries::Queries<ModelPeer>;

type World<X> = Case<Scripted<X, User>, ()>;

const ONCE: &str = "a handler runs at most once for each query";
const TRUE: &str =
    "a query yields at most one answer for each member, which is that member's, or its silence";
const REPAIRED: &str = "a query yields the answer of every member, although messages are lost";
const PACED: &str = "the long answers on the way to an asker are within its budget";

pub(super) fn suites() -> Vec<Suite> {
    let repeated_about = "queries: two queries to one member, of which the first expires at any time; \
                          messages are delayed, one is lost and one is duplicated";
    let lossy_about = "queries: one member has a long answer, and another one no handler; in rounds; two \
                       messages are lost";
    let paced_about = "queries: two members have long answers, and the asker has a budget for one";
    vec![
        Suite::new("queries-2", repeated_about, repeated::<Machine>).with_bugs(
            repeated::<Seeded>,
            &[("forgets_below_the_floor", ONCE), ("forgets_what_has_expired", ONCE)],
        ),
        Suite::new("queries-lossy-3", lossy_about, lossy::<Machine>).with_bugs(
            lossy::<Seeded>,
            &[
                ("sends_a_query_once", REPAIRED),
                ("fetches_an_answer_once", REPAIRED),
                ("yields_every_answer", TRUE),
            ],
        ),
        Suite::new("queries-paced-3", paced_about, paced::<Machine>)
            .with_bugs(paced::<Seeded>, &[("fetches_all_at_once", PACED)]),
    ]
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Step {
    /// With this answer.
    Handle(u8),
    /// The members up to this one, with this timeout.
    Ask(u8, Ticks),
    /// The first query.
    Expire,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct User {
    answer: Option<u8>,
    handled: Vec<QueryId>,
    /// In order.
    read: Vec<(QueryId, ModelPeer, Answer)>,
}

impl User {
    fn answer(&self) -> Answer {
        self.answer.map_or(Answer::NoHandler, |byte| Answer::Value(vec![byte].into()))
    }
}

impl Script for User {
    type Machine = Machine;
    type Step = Step;

    fn on_step(&mut self, step: Step) -> Vec<Request<ModelPeer>> {
        let name = Subject::new("a").expect("it is valid");
        vec![match step {
            Step::Handle(answer) => {
                self.answer = Some(answer);
                Request::Handle(name)
            }
            Step::Ask(last, timeout) => {
                let members = (1..=last).map(ModelPeer).collect();
                Request::Ask {
                    name,
                    payload: Default::default(),
                    members,
                    failed: Vec::new(),
                    timeout,
                }
            }
            Step::Expire => Request::Expire(QueryId::default()),
        }]
    }

    fn on_notice(&mut self, notice: Notice<ModelPeer>) -> Option<Request<ModelPeer>> {
        match notice {
            Notice::Asked { from, id, .. } => {
                self.handled.push(id);
                Some(Request::Answer { to: from, id, answer: self.answer() })
            }
            Notice::Readable(id) => Some(Request::Read(id)),
            Notice::Read { id, from, answer } => {
                self.read.push((id, from, answer));
                self.read.sort();
                Some(Request::Read(id))
            }
            _ => None,
        }
    }
}

/// Every answer with a value is long, unless `short` is raised.
fn settings() -> Settings {
    let mut settings = Settings::every(Ticks(1), Ticks(1));
    (settings.short, settings.budget) = (0, 1);
    settings
}

fn case<X: Protocol<ModelPeer>>(
    nodes: u8,
    settings: Settings,
    first: &[(u8, Step)],
    scheduler: Scheduler,
) -> World<X> {
    let nodes = group(nodes, &Scripted::new(&Machine::new(settings), User::default()));
    let mut setting = Setting::new(nodes, (), scheduler);
    setting.first_requests =
        first.iter().map(|(node, step)| (ModelPeer(*node), step.clone())).collect();
    let once = Property::new(ONCE, PropertyKind::Always, |at: &At<'_, X, User>| {
        let mut handled = at.locals().map(|local| &local.node.protocol.script.handled);
        handled.all(|ids| ids.iter().enumerate().all(|(index, id)| !ids[..index].contains(id)))
    });
    let is_true = Property::new(TRUE, PropertyKind::Always, |at: &At<'_, X, User>| {
        let read = &node(at, 0).script.read;
        read.array_windows().all(|[one, other]| (one.0, one.1) != (other.0, other.1))
            && read.iter().all(|(_, from, it)| {
                *it == Answer::Silent || *it == node(at, from.0.into()).script.answer()
            })
    });
    Case { setting, properties: vec![once, is_true] }
}

fn has_all<X: Protocol<ModelPeer>>(at: &At<'_, X, User>) -> bool {
    node(at, 0).script.read.iter().filter(|(.., answer)| *answer != Answer::Silent).count() == 2
}

fn repeated<X: Protocol<ModelPeer>>() -> World<X> {
    let (mut settings, ask) = (settings(), Step::Ask(1, Ticks(0)));
    settings.short = 1;
    let first = [(1, Step::Handle(1)), (0, ask.clone())];
    let mut case = case(2, settings, &first, Scheduler::Asynchronous { in_flight: 2 });
    case.setting.requests = vec![(ModelPeer(0), ask), (ModelPeer(0), Step::Expire)];
    case.setting.faults.loss = Fault::AtMost(1);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

fn lossy<X: Protocol<ModelPeer>>() -> World<X> {
    let mut case = case(
        3,
        settings(),
        &[(1, Step::Handle(1)), (0, Step::Ask(2, Ticks(4)))],
        Scheduler::Rounds,
    );
    case.setting.faults.loss = Fault::AtMost(2);
    case.setting.stop = Some(Box::new(has_all));
    case.properties.push(Property::new(REPAIRED, PropertyKind::Surely, has_all));
    case
}

/// A poll can cross a fetch, and an answer is then sent twice. So members are counted, not messages.
fn paced<X: Protocol<ModelPeer>>() -> World<X> {
    let first = [(1, Step::Handle(1)), (2, Step::Handle(2)), (0, Step::Ask(2, Ticks(2)))];
    let mut case = case(3, settings(), &first, Scheduler::Rounds);
    case.setting.stop = Some(Box::new(has_all));
    case.properties.push(Property::new(PACED, PropertyKind::Always, |at: &At<'_, X, User>| {
        let is_sending = |member: &ModelPeer| {
            let is_read = node(at, 0).script.read.iter().any(|(_, from, _)| from == member);
            let mut messages = at.in_flight().filter(|(_, from, _)| *from == Some(*member));
            !is_read
                && messages.any(|(.., message)| matches!(recast(message), Message::Answer { .. }))
        };
        [ModelPeer(1), ModelPeer(2)].iter().filter(|member| is_sending(member)).count() <= 1
    }));
    case
}
