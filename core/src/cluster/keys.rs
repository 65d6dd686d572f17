//! The keys of a cluster: storing, listing and rotating them.
//!
//! [`key_rotation`](crate::protocols::key_rotation) takes single steps with given members. This
//! module chooses the key and the members, and repeats the steps.

mod report;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use super::{Endpoint, Event, Member, MemberState, Uncertainty};
use crate::SocketPeer;
use crate::driver::Keys;
use crate::keys::{Key, KeyId, KeyRing};
use crate::protocols::key_rotation::{
    MAX_OPERATIONS, Notice, OperationId, Progress, Storage, Survey, Task,
};
use crate::stacks::provider::Provider;
pub use report::{KeyList, KeyUsage, Rotation, RotationError};

/// The pause before a step that repeats one without progress.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// How often a member is asked again to store its keys before a rotation gives up.
const STORE_RETRIES: u32 = 2;

/// The key that a rotation changes to.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum NextKey {
    /// The key of an unfinished rotation, or else this newly generated one. Since no other node has
    /// it, it is used only if this node can store it.
    Generated(Key),
    /// This key, of which the caller keeps a copy.
    Given(Key),
    /// A key that this node has, or that a member has installed for a rotation.
    Installed(KeyId),
}

/// The options of [`Endpoint::rotate_key`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RotateOptions {
    /// Members to leave out, which must have failed or left. They cannot rejoin with their keys.
    pub without: Vec<SocketAddr>,
    /// Whether to leave out all members that have failed or left. By default the rotation waits for
    /// them, since they may be restarting.
    pub without_failed: bool,
    /// No further step begins after this time, so zero means a single step. Default: 30 s.
    pub timeout: Duration,
}

impl Default for RotateOptions {
    fn default() -> Self {
        Self { without: Vec::new(), without_failed: false, timeout: Duration::from_secs(30) }
    }
}

/// The listings and rotations that a node coordinates. Each runs one operation of the protocol.
#[derive(Default)]
pub(super) struct KeyJobs {
    listings: Vec<(OperationId, Vec<Member>)>,
    rotations: Vec<Running>,
}

struct Running {
    /// Its first operation, by which the application knows it.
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
    /// Looks for an unfinished rotation, which takes precedence over this generated key.
    Choosing(Key),
    /// Stores the key on this node.
    Storing { key: KeyId, is_generated: bool },
    /// Looks whether another node has generated a key at the same time.
    Comparing(KeyId),
    /// Takes a step, after one with this result.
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
}

impl Endpoint {
    /// The keys of this node, if it has any.
    #[must_use]
    pub fn key_ring(&self) -> Option<&KeyRing> {
        self.transport.datagrams.key_ring()
    }

    /// Answers [`Event::StoreKeys`]: the node would have these keys after a restart.
    ///
    /// ```no_run
    /// # use rumormill_core::cluster::{Endpoint, Event};
    /// # fn save(_: &str) -> std::io::Result<()> { Ok(()) }
    /// # fn handle(node: &mut Endpoint, event: Event, now: std::time::Duration) -> std::io::Result<()> {
    /// if let (Event::StoreKeys { .. }, Some(keys)) = (event, node.key_ring()) {
    ///     save(&keys.to_text())?;
    ///     node.keys_stored(now, keys.ids());
    /// }
    /// # Ok(()) }
    /// ```
    pub fn keys_stored(&mut self, now: Duration, keys: Vec<KeyId>) {
        self.view.advance(now);
        self.transport.datagrams.with_keys(
            self.view.now,
            self.view.node.neighborhood.peers(),
            |own| own.stored(keys),
        );
        self.drain_transport();
    }

    /// Sets when the node emits [`Event::StoreKeys`]. The default is [`Storage::Application`].
    pub fn set_key_storage(&mut self, storage: Storage) {
        self.transport.datagrams.with_keys(
            self.view.now,
            self.view.node.neighborhood.peers(),
            |keys| keys.set_storage(storage),
        );
        self.drain_transport();
    }

    /// Replaces the keys of this node only, as a restart would; they count as stored. Returns
    /// whether it had others.
    ///
    /// # Errors
    /// If the node was started without a key.
    pub fn replace_keys(&mut self, now: Duration, keys: &KeyRing) -> Result<bool, RotationError> {
        self.view.advance(now);
        let differ = self.with_keys(|own| {
            let differ = own.ring().ids() != keys.ids();
            own.replace(keys);
            differ
        })?;
        self.drain_transport();
        Ok(differ)
    }

    /// Asks all members for their keys. [`Event::KeysListed`] follows.
    ///
    /// # Errors
    /// If the node has no key or no member list, or is busy.
    pub fn list_keys(&mut self, now: Duration) -> Result<OperationId, RotationError> {
        self.view.advance(now);
        let mut members = self.key_holders()?;
        members.retain(|member| member.state != MemberState::Left);
        let ids = members.iter().map(Member::id).collect();
        let id = self.with_keys(|keys| keys.start(Task::Survey, ids, Duration::ZERO))?;
        self.key_jobs.listings.push((id, members));
        self.drain_transport();
        Ok(id)
    }

    /// Replaces the key of all members. [`Event::RotationEnded`] follows.
    ///
    /// A rotation can be abandoned at any time, and continued on any member. Do not run rotations to
    /// different keys at the same time.
    ///
    /// # Errors
    /// If the rotation cannot begin. No key has changed then.
    pub fn rotate_key(
        &mut self,
        now: Duration,
        next: NextKey,
        options: RotateOptions,
    ) -> Result<OperationId, RotationError> {
        self.view.advance(now);
        let (absent, members) = self.participants(&options)?;
        let conflicts = |key| self.key_jobs.next_key().is_some_and(|other| other != key);
        let stage = match next {
            NextKey::Generated(key) => Stage::Choosing(key),
            NextKey::Given(key) if !conflicts(key.id()) => self.install(&key, false)?,
            NextKey::Installed(key) if !conflicts(key) => Stage::Advancing(key, None),
            _ => return Err(RotationError::Busy),
        };
        let deadline = self.view.now.saturating_add(options.timeout);
        let job = Job { stage, options, deadline, members, absent, retries: 0 };
        let id = self.start_stage(None, job)?;
        self.drain_transport();
        Ok(id)
    }

    /// Abandons a listing or a rotation, unless it has ended.
    pub fn cancel_key_operation(&mut self, id: OperationId) {
        self.key_jobs.listings.retain(|(listing, _)| *listing != id);
        let rotation = self.key_jobs.rotations.extract_if(.., |it| it.id == id).next();
        self.transport.datagrams.with_keys(
            self.view.now,
            self.view.node.neighborhood.peers(),
            |keys| keys.cancel(rotation.map_or(id, |it| it.current)),
        );
    }

    pub(super) fn on_key_notice(&mut self, notice: Notice<SocketPeer>) {
        match notice {
            Notice::Changed { by, change } => self.events.push(Event::KeysChanged { by, change }),
            Notice::Store(change) => self.events.push(Event::StoreKeys { change }),
            Notice::Finished(id, survey) => {
                let listing = self.key_jobs.listings.extract_if(.., |it| it.0 == id).next();
                match listing {
                    Some((_, members)) => {
                        self.events.push(Event::KeysListed(id, KeyList::new(&members, &survey)))
                    }
                    None => self.end_stage(id, Ok(survey)),
                }
            }
            Notice::MissingKey(id, key) => self.end_stage(id, Err(RotationError::MissingKey(key))),
            Notice::Rejected(id) => self.end_stage(id, Err(RotationError::Busy)),
        }
    }

    fn start_stage(
        &mut self,
        id: Option<OperationId>,
        job: Job,
    ) -> Result<OperationId, RotationError> {
        let all = job.members.iter().map(Member::id).collect();
        let (task, members) = match job.stage {
            Stage::Choosing(_) | Stage::Comparing(_) => (Task::Survey, all),
            Stage::Storing { key, .. } => (Task::Install(key), [self.id()].into()),
            Stage::Advancing(key, _) => (Task::Advance(key), all),
        };
        let delay = if job.retries > 0 { RETRY_INTERVAL } else { Duration::ZERO };
        let current = self.with_keys(|keys| keys.start(task, members, delay))?;
        self.key_jobs.rotations.push(Running { id: id.unwrap_or(current), current, job });
        Ok(current)
    }

    fn end_stage(&mut self, operation: OperationId, result: Result<Survey, RotationError>) {
        let running = self.key_jobs.rotations.extract_if(.., |it| it.current == operation).next();
        let Some(Running { id, job, .. }) = running else { return };
        if let Some(result) =
            result.and_then(|survey| self.next_stage(id, job, &survey)).transpose()
        {
            self.events.push(Event::RotationEnded(id, result.map(Box::new)));
        }
    }

    /// Starts the next operation of a rotation, or returns its result.
    fn next_stage(
        &mut self,
        id: OperationId,
        mut job: Job,
        survey: &Survey,
    ) -> Result<Option<Rotation>, RotationError> {
        let under_way = || survey.under_way().map_err(RotationError::Undecided);
        (job.stage, job.retries) = match job.stage {
            Stage::Choosing(generated) => match under_way()? {
                // The survey may be older than the other rotation's key, or that key not stored yet.
                _ if self.key_jobs.next_key().is_some() => return Err(RotationError::Busy),
                Some(key) => (Stage::Advancing(key, None), 0),
                None => (self.install(&generated, true)?, 0),
            },
            Stage::Storing { key, is_generated: false } => (Stage::Advancing(key, None), 0),
            Stage::Storing { key, .. } if is_stored(survey, key) => (Stage::Comparing(key), 0),
            stage @ Stage::Storing { .. } if job.retries < STORE_RETRIES => {
                (stage, job.retries + 1)
            }
            Stage::Storing { key, .. } => {
                self.with_keys(|keys| keys.retire(key))??;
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
                    if retries > 0 || !self.has_newcomer(&job) {
                        return Ok(Some(rotation));
                    }
                } else if cannot_store || self.view.now >= job.deadline {
                    return Err(RotationError::Incomplete(Box::new(rotation)));
                }
                (Stage::Advancing(key, Some(progress)), retries)
            }
        };
        // Members that have joined or restarted since take part from here on.
        (job.absent, job.members) = self.participants(&job.options)?;
        self.start_stage(Some(id), job).map(|_| None)
    }

    fn has_newcomer(&self, job: &Job) -> bool {
        let is_new = |it: &Member| job.members.binary_search_by_key(&it.id, Member::id).is_err();
        self.participants(&job.options).is_ok_and(|(_, members)| members.iter().any(is_new))
    }

    fn install(&mut self, key: &Key, is_generated: bool) -> Result<Stage, RotationError> {
        self.with_keys(|keys| keys.install(key))??;
        Ok(Stage::Storing { key: key.id(), is_generated })
    }

    /// The members that a rotation leaves out, and those that take part.
    fn participants(
        &self,
        options: &RotateOptions,
    ) -> Result<(Vec<Member>, Vec<Member>), RotationError> {
        if matches!(self.view.node.protocol.neighbors, Provider::Guest(_)) {
            return Err(RotationError::Client);
        }
        let members = self.key_holders()?;
        if let Some(why @ Uncertainty::BelowExpectedSize { .. }) =
            self.standing().uncertainty(false, &members)
        {
            return Err(RotationError::Uncertain(why));
        }
        let is_named = |member: &Member| options.without.contains(&member.address());
        if let Some(live) = members.iter().find(|member| is_named(member) && member.is_live()) {
            return Err(RotationError::NotGone(Box::new(live.clone())));
        }
        Ok(members
            .into_iter()
            .partition(|it| is_named(it) || options.without_failed && !it.is_live()))
    }

    /// The whole member list, if the node can start another operation with it.
    fn key_holders(&self) -> Result<Vec<Member>, RotationError> {
        if self.standing().is_leaving() {
            Err(RotationError::Stopped)
        } else if self.view.config.overlay.is_some() {
            Err(RotationError::Overlay)
        } else if !self.is_encrypted() && self.key_ring().is_some() {
            Err(RotationError::NotEncrypting)
        } else if !self.standing().machine.has_member_list(self.view.neighborhood()) {
            Err(RotationError::Joining)
        } else if self.key_jobs.listings.len() + self.key_jobs.rotations.len() >= MAX_OPERATIONS {
            Err(RotationError::Busy)
        } else {
            Ok(self.members())
        }
    }

    fn with_keys<T>(&mut self, act: impl FnOnce(&mut Keys<'_>) -> T) -> Result<T, RotationError> {
        self.transport
            .datagrams
            .with_keys(self.view.now, self.view.node.neighborhood.peers(), act)
            .ok_or(RotationError::Unencrypted)
    }
}

fn is_stored(survey: &Survey, key: KeyId) -> bool {
    survey
        .members()
        .iter()
        .all(|(_, keys)| keys.as_ref().is_some_and(|it| it.stored.contains(&key)))
}
