//! Key rotation through a low-level [`Handle`]. [`key_rotation`](rumormill_core::protocols::key_rotation) describes the
//! protocol. With a `Cluster`, use [`rotate_key`](crate::Cluster::rotate_key).
//!
//! ```no_run
//! # mod rumormill { pub use rumormill_core::*; pub use rumormill_tokio as node; }
//! use std::time::Duration;
//!
//! use rumormill::node::Key;
//! use rumormill::node::driver::rotation::Progress;
//! use rumormill::node::driver::{Handle, KeysError};
//! use rumormill::{Protocol, SocketPeer};
//!
//! /// `members` are all nodes of the cluster, this one included.
//! async fn rotate<X: Protocol<SocketPeer>>(
//!     node: &Handle<X>,
//!     members: &[SocketPeer],
//! ) -> Result<(), KeysError> {
//!     let coordinator = node.coordinator();
//!     let next = coordinator.begin(Key::generate()).await?;
//!     loop {
//!         let survey = coordinator.advance(members, next).await?;
//!         if survey.progress(next) == Progress::Done {
//!             return Ok(());
//!         }
//!         println!("waiting for {:?}", survey.last(next));
//!         tokio::time::sleep(Duration::from_millis(100)).await;
//!     }
//! }
//! ```

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::driver::Driver;
use rumormill_core::keys::KeyRefused;
use rumormill_core::protocols::key_rotation::{Notice, OperationId, Storage, Task};
use rumormill_core::wire::Wire;
use rumormill_core::{Protocol, SocketPeer};
use tokio::sync::{Semaphore, mpsc, oneshot};

use super::{Caller, Command, Handle, KeysError, Stopped};
use crate::log;
use crate::storage::keys::{Key, KeyFile, KeyId};

pub use rumormill_core::protocols::key_rotation::{MemberKeys, Progress, Survey, Undecided};

/// Changes the key of a whole cluster through a running node ([`Handle::coordinator`]).
#[derive(Debug)]
pub struct Coordinator<X: Protocol<SocketPeer>> {
    me: SocketPeer,
    /// Weak, so that the node stops when its handle is dropped.
    commands: mpsc::WeakSender<Command<X>>,
    slots: Arc<Semaphore>,
}

impl<X: Protocol<SocketPeer>> Handle<X> {
    /// Returns a coordinator that rotates the key of the whole cluster.
    #[must_use]
    pub fn coordinator(&self) -> Coordinator<X> {
        let commands = self.commands.downgrade();
        let slots = Arc::clone(&self.key_operations);
        Coordinator { me: self.peer, commands, slots }
    }
}

impl<X: Protocol<SocketPeer>> Coordinator<X> {
    /// Asks these members for their keys. A member that does not answer within two seconds counts
    /// as silent.
    ///
    /// # Errors
    /// When this node has no keys, or has stopped.
    pub async fn survey(&self, members: &[SocketPeer]) -> Result<Survey, KeysError> {
        self.run(Task::Survey, members).await
    }

    /// Installs the next key on this node only, and stores it if the node has a file for its keys. Returns its id for
    /// [`advance`](Self::advance).
    ///
    /// # Errors
    /// When the node has no keys or too many, or has stopped.
    pub async fn begin(&self, next: Key) -> Result<KeyId, KeysError> {
        let id = next.id();
        let commands = self.commands.upgrade().ok_or(Stopped)?;
        Command::keys(&commands, move |keys| keys.install(&next)).await?;
        drop(commands);
        self.run(Task::Install(id), &[self.me]).await?;
        Ok(id)
    }

    /// Takes the next step of the rotation to the key `next`, on every member that is ready for
    /// that step. Returns the keys that the members then have. Call this until [`Survey::progress`]
    /// is [`Progress::Done`].
    ///
    /// `members` must list all nodes of the cluster, including this one. An unlisted node is cut
    /// off when the others retire the old key.
    ///
    /// # Errors
    /// If this node has stopped, has no keys, or lacks this key and cannot fetch it from a member.
    /// A member shares only the key that it installed most recently, and only if it has not
    /// restarted since.
    pub async fn advance(&self, members: &[SocketPeer], next: KeyId) -> Result<Survey, KeysError> {
        self.run(Task::Advance(next), members).await
    }

    async fn run(&self, task: Task, members: &[SocketPeer]) -> Result<Survey, KeysError> {
        let slot = Arc::clone(&self.slots).acquire_owned().await.map_err(|_| Stopped)?;
        let (result, finished) = oneshot::channel();
        let command = Command::Coordinate(task, members.to_vec(), Caller { result, _slot: slot });
        self.commands.upgrade().ok_or(Stopped)?.send(command).await.map_err(|_| Stopped)?;
        finished.await.map_err(|_| Stopped)?
    }
}

/// Passes a driver's notices about keys to the log, the key file and the callers.
pub(super) struct Dispatcher {
    file: Option<KeyFile>,
    callers: Vec<(OperationId, Caller)>,
}

impl Dispatcher {
    pub(super) fn new<X: Protocol<SocketPeer, Message: Wire>>(
        driver: &mut Driver<X>,
        file: Option<PathBuf>,
        commands: mpsc::WeakSender<Command<X>>,
    ) -> Self {
        let report = move |stored| {
            let commands = commands.upgrade();
            async move {
                let Some(commands) = commands else { return };
                let _stopped = commands.send(Command::Stored(stored)).await;
            }
        };
        if file.is_some() {
            driver.with_keys(Duration::ZERO, |keys| keys.set_storage(Storage::File));
        }
        Self { file: file.map(|path| KeyFile::spawn(path, report)), callers: Vec::new() }
    }

    /// Remembers who waits for an operation. `None` means that the node has no keys, so the caller
    /// gets that error at once.
    pub(super) fn register(&mut self, operation: Option<OperationId>, caller: Caller) {
        match operation {
            Some(id) => self.callers.push((id, caller)),
            None => drop(caller.result.send(Err(KeysError::None))),
        }
    }

    pub(super) fn dispatch<X: Protocol<SocketPeer, Message: Wire>>(
        &mut self,
        driver: &mut Driver<X>,
    ) {
        while let Some(notice) = driver.poll_key_notice()
            && let Some(ring) = driver.key_ring()
        {
            match (notice, &self.file) {
                (Notice::Changed { by, .. }, _) => log::keys_changed(by, ring),
                (Notice::Store(change), Some(file)) => file.update(change, ring.clone().into()),
                (Notice::Finished(id, survey), _) => self.finish(id, Ok(survey)),
                (Notice::MissingKey(id, key), _) => {
                    self.finish(id, Err(KeyRefused::Unknown { id: key }.into()))
                }
                _ => {}
            }
        }
    }

    fn finish(&mut self, operation: OperationId, result: Result<Survey, KeysError>) {
        if let Some(index) = self.callers.iter().position(|(id, _)| *id == operation) {
            let _stopped_waiting = self.callers.swap_remove(index).1.result.send(result);
        }
    }
}
