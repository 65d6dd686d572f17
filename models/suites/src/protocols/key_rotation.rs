//! Suites for key rotation: all members start with one key, and change to the next.
//!
//! One member, the *coordinator*, leads the others through the steps. They *install* the new key
//! (accept it), *activate* it (send with it), and finally *retire* the old key.

use rumormill_contract::{Effect, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Local, Scheduler, Setting, Snapshot, group};
use rumormill_protocols::keys::KeyId;
use rumormill_protocols::protocols::key_rotation::{
    Change, KeyRotation, Notice, OperationId, Progress, Request, Storage, Task,
};
use serde::{Deserialize, Serialize};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;

type Machine = KeyRotation<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::key_rotation::KeyRotation<ModelPeer>;

const ACCEPTED: &str = "every member accepts the active key of every other";
const REJOINS: &str = "every member accepts the key that any other would use after a restart";
const DURABLE: &str = "after a restart, a member would accept the active key of every other";
const TRUE: &str = "a rotation is reported as done only when all members have only the next key";
const HEARD: &str = "no running member is reported as silent";
const POSSIBLE: &str = "the rotation can be completed";

const BEGIN: OperationId = OperationId(0);
const ADVANCE: OperationId = OperationId(1);

/// The maximum number of rotation steps that a coordinator attempts. With a seeded bug, a rotation
/// may never finish, and this limit keeps the model finite.
const MAX_STEPS: u8 = 6;

pub(super) fn suites() -> Vec<Suite> {
    let lossy_about = "a key rotation among three members, in rounds; one message is lost";
    let store_about = "a key rotation between two members, in rounds; one of them fails to store its \
                       keys three times; one message is lost, and one is duplicated";
    let handover_about = "a key rotation between two members; its coordinator stops at any \
                          time, and the other member begins to coordinate at any time";
    let silent_about = "a key rotation between two members, one of which starts late, in rounds";
    let replaced_about = "a key rotation between two members, in rounds; the keys of one are replaced by \
                          its stored ones before it has stored the next";
    let file_about = "a key rotation between two members, in rounds; one keeps its keys in a file, and the \
                      other begins to at any time";
    vec![
        Suite::new("rotation-lossy-3", lossy_about, lossy::<Machine>).with_bugs(
            lossy::<Seeded>,
            &[("stores_only_active_keys", DURABLE), ("sends_commands_once", HEARD)],
        ),
        Suite::new("rotation-store-2", store_about, failing_store::<Machine>).with_bugs(
            failing_store::<Seeded>,
            &[
                ("retires_before_all_have_stored", REJOINS),
                ("takes_a_timeout_for_success", TRUE),
                ("waits_for_the_store_for_ever", HEARD),
                ("stores_only_fresh_changes", POSSIBLE),
            ],
        ),
        Suite::new("rotation-handover-2", handover_about, handover::<Machine>).with_bugs(
            handover::<Seeded>,
            &[("shares_only_active_keys", POSSIBLE), ("takes_one_reply_for_all", TRUE)],
        ),
        Suite::new("rotation-silent-2", silent_about, silent::<Machine>)
            .with_bugs(silent::<Seeded>, &[("skips_silent_members", ACCEPTED)]),
        Suite::new("rotation-replaced-2", replaced_about, replaced::<Machine>)
            .with_bugs(replaced::<Seeded>, &[("replaces_only_stored_keys", ACCEPTED)]),
        Suite::new("rotation-file-2", file_about, file::<Machine>)
            .with_bugs(file::<Seeded>, &[("keeps_its_first_storage", POSSIBLE)]),
    ]
}

fn old() -> KeyId {
    "0000000a".parse().expect("an id")
}

fn next() -> KeyId {
    "0000000b".parse().expect("an id")
}

/// The application on each member. It stores the keys when asked to. On the coordinator, it also
/// starts each next step of the rotation.
struct Operator {
    members: u8,
    /// The attempts to store keys that fail on member 1. For example, `[0, 3]` makes the first and
    /// the fourth fail.
    ignored: &'static [u8],
    /// Whether member 1 reverts to the keys on its disk after a failed attempt to store.
    resets: bool,
}

/// The ground truth about a member, whatever its protocol reports.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host {
    /// The keys that the member's sessions accept, the active key first.
    keys: Vec<KeyId>,
    /// The keys that the member would load after a restart.
    disk: Vec<KeyId>,
    /// The number of requests to store keys so far. Counting stops after the last index in
    /// `Operator::ignored`.
    stores: u8,
    /// The number of rotation steps that the member has coordinated.
    steps: u8,
    /// The result of the last step that the member has coordinated.
    reported: Option<Progress>,
}

impl Default for Host {
    fn default() -> Self {
        Self { keys: vec![old()], disk: vec![old()], stores: 0, steps: 0, reported: None }
    }
}

fn start(id: OperationId, task: Task, members: u8) -> Request<ModelPeer> {
    Request::Start { id, task, members: (0..members).map(ModelPeer).collect(), delay: Ticks(0) }
}

impl Operator {
    fn advance(&self) -> Request<ModelPeer> {
        start(ADVANCE, Task::Advance(next()), self.members)
    }

    fn on_notice(
        &self,
        me: ModelPeer,
        host: &mut Host,
        notice: Notice<ModelPeer>,
    ) -> Option<Request<ModelPeer>> {
        match notice {
            Notice::Changed { change: Change::Install(key), .. } => host.keys.push(key),
            Notice::Changed { change: Change::Activate(key), .. } => {
                host.keys.sort_by_key(|&it| it != key)
            }
            Notice::Changed { change: Change::Retire(key), .. } => {
                host.keys.retain(|&it| it != key)
            }
            Notice::Store(_) => {
                let fails = me == ModelPeer(1) && self.ignored.contains(&host.stores);
                // Stop counting after the last attempt that must fail. Higher counts would only add
                // states to the model.
                host.stores +=
                    u8::from(me == ModelPeer(1) && Some(&host.stores) <= self.ignored.last());
                if !fails {
                    host.disk.clone_from(&host.keys);
                    return Some(Request::Stored(host.disk.clone()));
                } else if self.resets {
                    host.keys.clone_from(&host.disk);
                    return Some(Request::Replace(host.disk.clone()));
                }
            }
            Notice::Finished(BEGIN, _) => return Some(self.advance()),
            Notice::Finished(_, survey) => {
                let progress = survey.progress(next());
                host.steps += 1;
                host.reported = Some(progress);
                return (progress < Progress::Done && host.steps < MAX_STEPS)
                    .then(|| self.advance());
            }
            _ => {}
        }
        None
    }
}

impl<X: Protocol<ModelPeer>> Application<X> for Operator {
    type State = Host;

    fn on_effect(
        &self,
        me: ModelPeer,
        host: &mut Host,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        let Effect::Notify(notice) = effect else { return Vec::new() };
        self.on_notice(me, host, recast(notice)).iter().map(recast).collect()
    }
}

/// Builds a model in which member 0 begins a rotation. Only the properties in `claims` are checked.
fn case<X: Protocol<ModelPeer>>(operator: Operator, claims: &[&str]) -> Case<X, Operator> {
    let machine: X = recast(&Machine::new(vec![old()], Storage::Application));
    let mut setting = Setting::new(group(operator.members, &machine), operator, Scheduler::Rounds);
    let begin = [Request::Change(Change::Install(next())), start(BEGIN, Task::Install(next()), 1)];
    setting.first_requests = begin.iter().map(|request| (ModelPeer(0), recast(request))).collect();
    let mut properties = vec![
        for_all_pairs(ACCEPTED, |one, other| one.keys.contains(&other.keys[0])),
        for_all_pairs(REJOINS, |one, other| one.keys.contains(&other.disk[0])),
        for_all_pairs(DURABLE, |one, other| {
            one.disk.contains(&other.keys[0]) && one.disk.contains(&other.disk[0])
        }),
        for_all_pairs(TRUE, |one, other| {
            one.reported != Some(Progress::Done)
                || other.keys == [next()] && other.disk == other.keys
        }),
        for_all_pairs(HEARD, |one, _| one.reported != Some(Progress::Silent)),
        Property::new(
            POSSIBLE,
            PropertyKind::PossibleFromEverywhere,
            |at: &Snapshot<'_, X, Operator>| {
                at.locals().any(|local| host(local).reported == Some(Progress::Done))
            },
        ),
    ];
    properties.retain(|property| claims.contains(&property.name));
    Case { setting, properties }
}

fn host<X: Protocol<ModelPeer>>(local: &Local<X, Host>) -> &Host {
    &local.application
}

fn for_all_pairs<X: Protocol<ModelPeer>>(
    claim: &'static str,
    holds: fn(&Host, &Host) -> bool,
) -> Property<X, Operator> {
    Property::new(claim, PropertyKind::Always, move |at: &Snapshot<'_, X, Operator>| {
        at.locals().all(|one| at.locals().all(|other| holds(host(one), host(other))))
    })
}

fn lossy<X: Protocol<ModelPeer>>() -> Case<X, Operator> {
    let claims = [ACCEPTED, REJOINS, DURABLE, TRUE, HEARD, POSSIBLE];
    let mut case = case(Operator { members: 3, ignored: &[], resets: false }, &claims);
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

/// A model in which a member fails to store keys. [`DURABLE`] is not checked, because the rotation
/// activates the new key without waiting for that member. The old key is not retired, so the member
/// can still rejoin with it.
fn failing_store<X: Protocol<ModelPeer>>() -> Case<X, Operator> {
    let claims = [ACCEPTED, REJOINS, TRUE, HEARD, POSSIBLE];
    let mut case = case(Operator { members: 2, ignored: &[0, 1, 3], resets: false }, &claims);
    case.setting.faults.loss = Fault::AtMost(1);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

/// A model in which member 1 takes over the rotation from member 0.
///
/// [`DURABLE`] is not checked, since it need not hold with two coordinators. Member 0 first accepts
/// the new key, and stores it only later. Member 1 may activate the key between these two events.
fn handover<X: Protocol<ModelPeer>>() -> Case<X, Operator> {
    let operator = Operator { members: 2, ignored: &[], resets: false };
    let requests = [(0, Request::Cancel(ADVANCE)), (1, operator.advance())];
    let mut case = case(operator, &[ACCEPTED, REJOINS, TRUE, POSSIBLE]);
    case.setting.scheduler = Scheduler::Prompt { in_flight: 1 };
    case.setting.requests = requests.iter().map(|(at, it)| (ModelPeer(*at), recast(it))).collect();
    case
}

fn silent<X: Protocol<ModelPeer>>() -> Case<X, Operator> {
    let mut case = case(
        Operator { members: 2, ignored: &[], resets: false },
        &[ACCEPTED, REJOINS, DURABLE, TRUE],
    );
    case.setting.latecomers = vec![ModelPeer(1)];
    case
}

fn replaced<X: Protocol<ModelPeer>>() -> Case<X, Operator> {
    let operator = Operator { members: 2, ignored: &[0], resets: true };
    case(operator, &[ACCEPTED, REJOINS, DURABLE, TRUE, POSSIBLE])
}

/// A model in which members keep their keys in files. As on a real node, the protocol starts
/// without storage, and is configured later by `Request::SetStorage`.
fn file<X: Protocol<ModelPeer>>() -> Case<X, Operator> {
    let operator = Operator { members: 2, ignored: &[], resets: false };
    let mut case = case(operator, &[ACCEPTED, REJOINS, DURABLE, TRUE, POSSIBLE]);
    let set = |at, storage| {
        (ModelPeer(at), recast::<Request<ModelPeer>, _>(&Request::SetStorage(storage)))
    };
    case.setting.nodes = group(2, &recast(&Machine::new(vec![old()], Storage::None)));
    case.setting.first_requests.splice(..0, [set(0, Storage::File), set(1, Storage::Application)]);
    case.setting.requests = vec![set(1, Storage::File)];
    case
}
