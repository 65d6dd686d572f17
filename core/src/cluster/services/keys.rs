//! The keys of a cluster: storing, listing and rotating them.
//!
//! In a rotation, all members install the next key, activate it, store it, and retire their other
//! keys. Each *operation* of the [`key_rotation`](rumormill_protocols::protocols::key_rotation) protocol advances
//! a given set of members by one step, and returns a *survey* of their keys. This module chooses
//! the key and the members, and repeats the operation until the rotation is complete.

mod report;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::driver::Keys;
use rumormill_protocols::keys::{Key, KeyId, KeyRing};
use rumormill_protocols::protocols::key_rotation::{
    MAX_OPERATIONS, Notice, OperationId, Progress, Survey, Task,
};

use crate::cluster::context::Cx;
use crate::cluster::{Event, Member, MemberState, Uncertainty};
pub use report::{KeyList, KeyUsage, Rotation, RotationError};

/// The pause before repeating a step that made no progress.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// How often a member is asked again to store its keys before a rotation gives up.
const STORE_RETRIES: u32 = 2;

/// The key that a rotation changes to.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum NextKey {
    /// A newly generated key. If an earlier rotation is unfinished, that rotation's key is used
    /// instead. A generated key exists nowhere else, so it is used only if this node can store it.
    Generated(Key),
    /// This key, of which the caller keeps a copy.
    Given(Key),
    /// A key that this node has, or that a member has installed for a rotation.
    Installed(KeyId),
}

/// The options of [`Endpoint::rotate_key`](crate::cluster::Endpoint::rotate_key).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RotateOptions {
    /// The members to leave out, which must have failed or left. They do not get the new key, and
    /// cannot rejoin with their old keys.
    pub without: Vec<SocketAddr>,
    /// Whether to leave out all members that have failed or left. By default the rotation waits for
    /// them, since they may be restarting.
    pub without_failed: bool,
    /// The time limit of the rotation. No new step begins after it has passed. The first step runs
    /// even with a limit of zero. Default: 30 s.
    pub timeout: Duration,
}

impl Default for RotateOptions {
    fn default() -> Self {
        Self { without: Vec::new(), without_failed: false, timeout: Duration::from_secs(30) }
    }
}

/// The key listings and rotations that a node coordinates. Each runs one operation of the protocol
/// at a time.
#[derive(Default)]
pub(crate) struct KeyJobs {
    listings: Vec<(OperationId, Vec<Member>)>,
    rotations: Vec<Running>,
    locked_out: Vec<Member>,
}

struct Running {
    /// The id of the rotation's first operation, by which the application knows the rotation.
    id: OperationId,
    current: OperationId,
    job: Job,
}

/// The state of a rotation.
struct Job {
    stage: Stage,
    options: RotateOptions,
    deadline: Duration,
    members: Vec<Member>,
    absent: Vec<Member>,
    /// How many operations in a row have made no progress.
    retries: u32,
}

enum Stage {
    /// Asks the members whether an earlier rotation is unfinished. If so, that rotation is
    /// continued, and this newly generated key is discarded.
    Choosing(Key),
    /// Stores the key on this node.
    Storing { key: KeyId, is_generated: bool },
    /// Looks whether another node has generated a key at the same time.
    Comparing(KeyId),
    /// Advances all members by one step. The second field is the result of the previous step.
    Advancing(KeyId, Option<Progress>),
}

impl KeyJobs {
    /// The key to which this node is rotating.
    fn next_key(&self) -> Option<KeyId> {
        self.rotations.iter().find_map(|running| match running.job.stage {
            Stage::Choosing(_) => None,
            Stage::Storing { key, .. } | Stage::Comparing(key) | Stage::Advancing(key, _) => {
                Some(key)
            }
        })
    }

    pub(crate) fn replace(cx: &mut Cx<'_>, keys: &KeyRing) -> Result<bool, RotationError> {
        with_keys(cx, |own| {
            let differ = own.ring().ids() != keys.ids();
            own.replace(keys);
            differ
        })
    }

    pub(crate) fn list(&mut self, cx: &mut Cx<'_>) -> Result<OperationId, RotationError> {
        let mut members = self.key_holders(cx)?;
        members.retain(|member| member.state != MemberState::Left);
        let ids = members.iter().map(Member::id).collect();
        let id = with_keys(cx, |keys| keys.start(Task::Survey, ids, Duration::ZERO))?;
        self.listings.push((id, members));
        Ok(id)
    }

    pub(crate) fn rotate(
        &mut self,
        cx: &mut Cx<'_>,
        next: NextKey,
        options: RotateOptions,
    ) -> Result<OperationId, RotationError> {
        let (absent, members) = self.participants(cx, &options)?;
        let conflicts = |key| self.next_key().is_some_and(|other| other != key);
        let stage = match next {
            NextKey::Generated(key) => Stage::Choosing(key),
            NextKey::Given(key) if !conflicts(key.id()) => Self::install(cx, &key, false)?,
            NextKey::Installed(key) if !conflicts(key) => Stage::Advancing(key, None),
            _ => return Err(RotationError::Busy),
        };
        let deadline = cx.now.saturating_add(options.timeout);
        let job = Job { stage, options, deadline, members, absent, retries: 0 };
        let id = self.start_stage(cx, None, job)?;
        Ok(id)
    }

    /// Takes the departed members that a completed rotation has excluded. They lack the new key and
    /// cannot rejoin, so the caller removes them for good. Failed members are not included, since
    /// they may still be running.
    pub(crate) fn take_locked_out(&mut self) -> Vec<Member> {
        mem::take(&mut self.locked_out)
    }

    pub(crate) fn cancel(&mut self, cx: &mut Cx<'_>, id: OperationId) {
        self.listings.retain(|(listing, _)| *listing != id);
        let rotation = self.rotations.extract_if(.., |it| it.id == id).next();
        let _without_a_key =
            with_keys(cx, |keys| keys.cancel(rotation.map_or(id, |it| it.current)));
    }

    pub(crate) fn on_notice(&mut self, cx: &mut Cx<'_>, notice: Notice<SocketPeer>) {
        match notice {
            Notice::Changed { by, change } => cx.events.push(Event::KeysChanged { by, change }),
            Notice::Store(change) => cx.events.push(Event::StoreKeys { change }),
            Notice::Finished(id, survey) => {
                let listing = self.listings.extract_if(.., |it| it.0 == id).next();
                match listing {
                    Some((_, members)) => {
                        cx.events.push(Event::KeysListed(id, KeyList::new(&members, &survey)))
                    }
                    None => self.end_stage(cx, id, Ok(survey)),
                }
            }
            Notice::MissingKey(id, key) => {
                self.end_stage(cx, id, Err(RotationError::MissingKey(key)))
            }
            Notice::Rejected(id) => self.end_stage(cx, id, Err(RotationError::Busy)),
        }
    }

    fn start_stage(
        &mut self,
        cx: &mut Cx<'_>,
        id: Option<OperationId>,
        job: Job,
    ) -> Result<OperationId, RotationError> {
        let all = job.members.iter().map(Member::id).collect();
        let (task, members) = match job.stage {
            Stage::Choosing(_) | Stage::Comparing(_) => (Task::Survey, all),
            Stage::Storing { key, .. } => (Task::Install(key), [cx.view.id()].into()),
            Stage::Advancing(key, _) => (Task::Advance(key), all),
        };
        let delay = if job.retries > 0 { RETRY_INTERVAL } else { Duration::ZERO };
        let current = with_keys(cx, |keys| keys.start(task, members, delay))?;
        self.rotations.push(Running { id: id.unwrap_or(current), current, job });
        Ok(current)
    }

    fn end_stage(
        &mut self,
        cx: &mut Cx<'_>,
        operation: OperationId,
        result: Result<Survey, RotationError>,
    ) {
        let running = self.rotations.extract_if(.., |it| it.current == operation).next();
        let Some(Running { id, job, .. }) = running else { return };
        if let Some(result) =
            result.and_then(|survey| self.next_stage(cx, id, job, &survey)).transpose()
        {
            cx.events.push(Event::RotationEnded(id, result.map(Box::new)));
        }
    }

    /// Starts the next operation of a rotation, or returns its result.
    fn next_stage(
        &mut self,
        cx: &mut Cx<'_>,
        id: OperationId,
        mut job: Job,
        survey: &Survey,
    ) -> Result<Option<Rotation>, RotationError> {
        let under_way = || survey.under_way().map_err(RotationError::Undecided);
        (job.stage, job.retries) = match job.stage {
            Stage::Choosing(generated) => match under_way()? {
                // This node is already running another rotation, whose key may not appear in the
                // survey yet.
                _ if self.next_key().is_some() => return Err(RotationError::Busy),
                Some(key) => (Stage::Advancing(key, None), 0),
                None => (Self::install(cx, &generated, true)?, 0),
            },
            Stage::Storing { key, is_generated: false } => (Stage::Advancing(key, None), 0),
            Stage::Storing { key, .. } if is_stored(survey, key) => (Stage::Comparing(key), 0),
            stage @ Stage::Storing { .. } if job.retries < STORE_RETRIES => {
                (stage, job.retries + 1)
            }
            Stage::Storing { key, .. } => {
                with_keys(cx, |keys| keys.retire(key))??;
                return Err(RotationError::CannotStore);
            }
            Stage::Comparing(key) => (Stage::Advancing(under_way()?.unwrap_or(key), None), 0),
            Stage::Advancing(key, before) => {
                let rotation = Rotation::new(key, &job.members, &job.absent, survey);
                let progress = rotation.progress;
                let retries =
                    if before == Some(progress) { job.retries.saturating_add(1) } else { 0 };
                let cannot_store = matches!(progress, Progress::Uses | Progress::Refuses)
                    && retries >= STORE_RETRIES;
                if progress == Progress::Done {
                    // A member that has joined during the step may have an old key.
                    if retries > 0 || !self.has_newcomer(cx, &job) {
                        job.absent.retain(|it| it.state == MemberState::Left);
                        self.locked_out.append(&mut job.absent);
                        return Ok(Some(rotation));
                    }
                } else if cannot_store || cx.now >= job.deadline {
                    return Err(RotationError::Incomplete(Box::new(rotation)));
                }
                (Stage::Advancing(key, Some(progress)), retries)
            }
        };
        // Refresh the participants, to include members that have joined or restarted meanwhile.
        (job.absent, job.members) = self.participants(cx, &job.options)?;
        self.start_stage(cx, Some(id), job).map(|_| None)
    }

    fn has_newcomer(&self, cx: &Cx<'_>, job: &Job) -> bool {
        let is_new = |it: &Member| job.members.binary_search_by_key(&it.id, Member::id).is_err();
        self.participants(cx, &job.options).is_ok_and(|(_, members)| members.iter().any(is_new))
    }

    fn install(cx: &mut Cx<'_>, key: &Key, is_generated: bool) -> Result<Stage, RotationError> {
        with_keys(cx, |keys| keys.install(key))??;
        Ok(Stage::Storing { key: key.id(), is_generated })
    }

    /// The members that a rotation leaves out, and those that take part.
    fn participants(
        &self,
        cx: &Cx<'_>,
        options: &RotateOptions,
    ) -> Result<(Vec<Member>, Vec<Member>), RotationError> {
        if cx.view.config.client && !cx.view.is_overlay() {
            return Err(RotationError::Client);
        }
        let members = self.key_holders(cx)?;
        let known = members.iter().filter(|it| it.state != MemberState::Left).count() as u32;
        if let Some(expected) = cx.view.config.expected_size.filter(|size| known < *size) {
            let why = Uncertainty::below_expected_size(known, expected, 0);
            return Err(RotationError::Uncertain(why));
        }
        let is_named = |member: &Member| options.without.contains(&member.address());
        let is_left_out = |it: &Member| !it.is_live() && (options.without_failed || is_named(it));
        let (absent, members): (Vec<_>, Vec<_>) = members.into_iter().partition(is_left_out);
        // Excluding a live member is an error. However, if a failed or departed member had the same
        // address, the caller is taken to mean that member.
        let is_meant = |it: &Member| absent.iter().all(|gone| gone.address() != it.address());
        if let Some(live) = members.iter().find(|it| is_named(it) && is_meant(it)) {
            return Err(RotationError::NotGone(Box::new(live.clone())));
        }
        Ok((absent, members))
    }

    /// The members that may have a cluster key. Fails if the node cannot start another operation
    /// now.
    fn key_holders(&self, cx: &Cx<'_>) -> Result<Vec<Member>, RotationError> {
        if cx.lifecycle.is_leaving() {
            Err(RotationError::Stopped)
        } else if cx.view.is_overlay() {
            Err(RotationError::Overlay)
        } else if !cx.transport.datagrams.is_encrypted()
            && cx.transport.datagrams.key_ring().is_some()
        {
            Err(RotationError::NotEncrypting)
        } else if !cx.lifecycle.machine.has_member_list(cx.view.neighborhood()) {
            Err(RotationError::Joining)
        } else if self.listings.len() + self.rotations.len() >= MAX_OPERATIONS {
            Err(RotationError::Busy)
        } else {
            Ok(cx.lifecycle.key_holders())
        }
    }
}

pub(crate) fn with_keys<T>(
    cx: &mut Cx<'_>,
    act: impl FnOnce(&mut Keys<'_>) -> T,
) -> Result<T, RotationError> {
    let neighbors = cx.view.neighborhood().peers();
    cx.transport.datagrams.with_keys(cx.now, neighbors, act).ok_or(RotationError::Unencrypted)
}

fn is_stored(survey: &Survey, key: KeyId) -> bool {
    survey
        .members()
        .iter()
        .all(|(_, keys)| keys.as_ref().is_some_and(|it| it.stored.contains(&key)))
}
