//! Suites for queries: node 0 sends a query to the other members, and reads their answers.
//!
//! A member sends a short answer at once. It keeps a long answer until the querying node (the
//! *asker*) fetches it. The asker's *budget* limits how much it fetches at a time.

use rumormill_contract::subject::Subject;
use rumormill_contract::{Change, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, group};
use rumormill_protocols::protocols::queries::{
    Answer, Message, Notice, Queries, QueryId, Request, Settings,
};
use serde::{Deserialize, Serialize};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::scripted::{At, Script, Scripted, node};

type Machine = Queries<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::queries::Queries<ModelPeer>;

type World<X> = Case<Scripted<X, User>, ()>;

const ONCE: &str = "a handler runs at most once for each query";
const TRUE: &str =
    "a query yields at most one answer for each member, which is that member's, or its silence";
const REPAIRED: &str = "a query yields the answer of every member, although messages are lost";
const PACED: &str = "the long answers on the way to an asker are within its budget";
const REMOVED: &str = "a handler that was removed does not run";
const GIVEN_UP: &str = "no query waits for a member that is down";
const UNBLOCKED: &str = "a closed query holds up no other";
const FREED: &str = "the answers for a forgotten asker hold up no other query";

pub(super) fn suites() -> Vec<Suite> {
    let repeated_about = "queries: two queries to one member, of which the first expires at any time; \
                          messages are delayed, one is lost and one is duplicated";
    let lossy_about = "queries: one member has a long answer, and another one no handler; in rounds; two \
                       messages are lost";
    let paced_about = "queries: two members have long answers, and the asker has a budget for one";
    let changing_about =
        "queries: at any time, the member removes its handler, and the asker takes it for failed";
    let closed_about = "queries: two queries with long answers, and a budget for one; the first is closed \
                        at any time; in rounds";
    let forgotten_about = "queries: a member can keep one long answer, which is not fetched; it forgets the \
                           asker at any time, and then asks itself; in rounds";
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
        Suite::new("queries-changing-2", changing_about, changing::<Machine>).with_bugs(
            changing::<Seeded>,
            &[("keeps_a_removed_handler", REMOVED), ("waits_for_a_failed_member", GIVEN_UP)],
        ),
        Suite::new("queries-closed-2", closed_about, closed::<Machine>)
            .with_bugs(closed::<Seeded>, &[("closes_without_its_fetches", UNBLOCKED)]),
        Suite::new("queries-forgotten-2", forgotten_about, forgotten::<Machine>)
            .with_bugs(forgotten::<Seeded>, &[("forgets_without_releasing", FREED)]),
    ]
}

/// An action of the application.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Step {
    /// Registers a handler that answers with this byte.
    Handle(u8),
    /// `Ask(n, timeout)` queries the members 1 to `n`.
    Ask(u8, Ticks),
    /// Lets the node's first query time out.
    Expire,
    /// Closes the node's first query.
    Close,
    /// Removes the handler.
    Unhandle,
    /// Declares node 1 failed.
    Down,
    /// Node 1 discards its state about node 0, and then queries itself. The step is skipped if node
    /// 1 has not handled a query yet.
    Forget,
}

/// The application of one node, which records what its handler and its queries have done.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct User {
    /// The byte that the handler answers with, if a handler was registered.
    answer: Option<u8>,
    /// The ids of the handled queries, one for each run of the handler.
    handled: Vec<QueryId>,
    /// How often the handler had run when it was removed; `None` if it has not been removed.
    removed_after: Option<usize>,
    has_seen_failure: bool,
    /// The answers that the node has read. They are sorted, so that different orders of arrival
    /// give the same model state.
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
        match step {
            Step::Handle(answer) => {
                self.answer = Some(answer);
                vec![Request::Handle(name)]
            }
            Step::Ask(last, timeout) => {
                let members = (1..=last).map(ModelPeer).collect();
                let (payload, failed) = Default::default();
                vec![Request::Ask { name, payload, members, failed, timeout }]
            }
            Step::Expire => vec![Request::Expire(QueryId::default())],
            Step::Close => vec![Request::Close(QueryId::default())],
            Step::Unhandle => {
                self.removed_after = Some(self.handled.len());
                vec![Request::Unhandle(name)]
            }
            Step::Down => {
                self.has_seen_failure = true;
                Vec::new()
            }
            Step::Forget if self.handled.is_empty() => Vec::new(),
            Step::Forget => {
                [vec![Request::Forget(ModelPeer(0))], self.on_step(Step::Ask(1, Ticks(2)))].concat()
            }
        }
    }

    fn change(&self, step: &Step) -> Option<Change<ModelPeer>> {
        (*step == Step::Down).then_some(Change::Down(ModelPeer(1)))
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

/// Settings in which even a one-byte value is a long answer. The budget allows fetching one such
/// answer at a time.
fn settings() -> Settings {
    let mut settings = Settings::every(Ticks(1), Ticks(1));
    settings.short = 0;
    settings.budget = 1;
    settings
}

/// Builds a model that checks `ONCE` and `TRUE`. The steps in `first` run at the start.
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
            && read.iter().all(|(id, from, it)| {
                let member = &node(at, from.0.into()).script;
                let is_late = member.removed_after.is_some() && !member.handled.contains(id);
                *it == Answer::Silent
                    || *it == if is_late { Answer::NoHandler } else { member.answer() }
            })
    });
    Case { setting, properties: vec![once, is_true] }
}

/// Whether node 0 has read an answer from both other members.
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

/// Checks that only one member at a time sends its long answer.
///
/// The property counts sending members, not messages. The asker retries its fetch periodically, so
/// two copies of the same answer may be in flight.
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

fn changing<X: Protocol<ModelPeer>>() -> World<X> {
    let first = [(1, Step::Handle(1)), (0, Step::Ask(1, Ticks(1)))];
    let mut case = case(2, settings(), &first, Scheduler::Asynchronous { in_flight: 2 });
    case.setting.requests = vec![(ModelPeer(1), Step::Unhandle), (ModelPeer(0), Step::Down)];
    case.properties.push(Property::new(REMOVED, PropertyKind::Always, |at: &At<'_, X, User>| {
        let member = &node(at, 1).script;
        member.removed_after.is_none_or(|runs| runs == member.handled.len())
    }));
    case.properties.push(Property::new(GIVEN_UP, PropertyKind::Always, |at: &At<'_, X, User>| {
        let asker = &node(at, 0).script;
        !asker.has_seen_failure || !asker.read.is_empty()
    }));
    case
}

fn closed<X: Protocol<ModelPeer>>() -> World<X> {
    let ask = (0, Step::Ask(1, Ticks(2)));
    let mut case =
        case(2, settings(), &[(1, Step::Handle(1)), ask.clone(), ask], Scheduler::Rounds);
    case.setting.requests = vec![(ModelPeer(0), Step::Close)];
    let has_second = |at: &At<'_, X, User>| {
        node(at, 0).script.read.iter().any(|(id, ..)| *id != QueryId::default())
    };
    case.setting.stop = Some(Box::new(has_second));
    case.properties.push(Property::new(UNBLOCKED, PropertyKind::Surely, has_second));
    case
}

fn forgotten<X: Protocol<ModelPeer>>() -> World<X> {
    let mut settings = settings();
    settings.store = 1;
    let first = [(1, Step::Handle(1)), (0, Step::Ask(1, Ticks(2))), (0, Step::Close)];
    let mut case = case(2, settings, &first, Scheduler::Rounds);
    case.setting.requests = vec![(ModelPeer(1), Step::Forget)];
    case.properties = vec![Property::new(FREED, PropertyKind::Always, |at: &At<'_, X, User>| {
        let member = &node(at, 1).script;
        member.read.iter().all(|(.., answer)| *answer == member.answer())
    })];
    case
}
