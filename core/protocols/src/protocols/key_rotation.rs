//! Key rotation: replaces the key of a running cluster without interrupting its traffic.
//!
//! Any node can coordinate. It sends commands directly to each member, and each member replies with
//! the keys that it has. A member *installs* a key to accept it, *activates* it to encrypt with it,
//! and *retires* it to stop accepting it. The *host* is the code that runs this state machine.
//!
//! ```text
//! member, upon a command:
//!     install, activate or retire the key
//!     ask the host to store the keys, and wait for it
//!     reply with the accepted and the stored keys
//!
//! coordinator, to advance to the next key:
//!     ask each member for its keys
//!     if a member is silent, or lacks the next key:    install the key where it is missing
//!     else if a member encrypts with another key:      activate the next key there
//!     else if a member has not stored the activation:  tell it to store its keys again
//!     else:                                            wait until the sessions are rekeyed;
//!                                                      retire one of the old keys
//! ```
//!
//! So a step begins when every member has confirmed the previous step. The coordinator keeps no
//! state between steps: it can stop at any time, and any other node can continue. Several nodes may
//! coordinate at once, provided that they advance to the same key.
//!
//! The protocol knows keys only by their [`KeyId`], so its state, messages and notices hold no
//! secret. Its host, the [`Driver`](crate::driver::Driver), has three duties:
//! - It attaches the secret key to [`Change::Install`] and [`Reply::Key`].
//! - It fills in [`MemberKeys::outdated`], the number of sessions that still use an old key.
//! - It sends the messages only within encrypted sessions.
//!
//! The timeouts in this module assume that one unit of `Ticks` is a millisecond.

mod coordinator;
mod messages;
mod survey;

use alloc::vec::Vec;

use coordinator::Operation;
use rumormill_contract::{Context, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

use crate::keys::{KeyId, MAX_KEYS};
pub use messages::{Change, Command, Message, Notice, OperationId, Reply, Request, Task, Timer};
pub use survey::{MemberKeys, Progress, Survey, Undecided};

/// The maximum number of operations that a node coordinates at the same time.
pub const MAX_OPERATIONS: usize = 16;

/// The maximum number of replies that wait for the keys to be stored. Further commands are dropped,
/// and their coordinators retransmit them.
const MAX_DEFERRED: usize = 16;

/// How long a reply waits for the application to store the keys. This is half of the coordinator's
/// timeout.
const STORE_TIMEOUT: Ticks = Ticks(1000);

/// Where a node keeps its keys for the next restart.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Storage {
    /// The keys are not stored. A rotation therefore stops before it retires the old key, which
    /// this node would use again after a restart.
    None,
    /// The application stores the keys, and is asked to do so when they change. If it does not
    /// confirm within a second, the node reports the keys as not stored.
    Application,
    /// The keys are stored in a file, which other programs may edit. So before every reply to a
    /// coordinator, the protocol asks the host for the keys in the file. The host must answer each
    /// of these requests.
    File,
}

/// One node's part in key rotations, as a member and as a coordinator.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct KeyRotation<P: Peer> {
    keys: MemberKeys,
    storage: Storage,
    /// The number of outstanding requests to the storage.
    pending_stores: usize,
    /// The senders and numbers of the commands whose replies wait for the storage.
    deferred: Vec<(P, u64)>,
    operations: Vec<Operation<P>>,
    /// The number of the last batch of commands.
    sequence: u64,
}

impl<P: Peer> KeyRotation<P> {
    /// A node that has started with these keys, the active one first.
    #[must_use]
    pub fn new(keys: Vec<KeyId>, storage: Storage) -> Self {
        Self {
            keys: MemberKeys::at_start(keys),
            storage,
            pending_stores: 0,
            deferred: Vec::new(),
            operations: Vec::new(),
            sequence: 0,
        }
    }

    /// The keys of this node.
    #[must_use]
    pub fn keys(&self) -> &MemberKeys {
        &self.keys
    }

    fn on_command(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        number: u64,
        command: Command,
    ) {
        if self.deferred.len() == MAX_DEFERRED || self.deferred.contains(&(from, number)) {
            return;
        }
        let change = match command {
            Command::Fetch(id) if self.keys.shares(id) => {
                return context.send(Message::Reply(number, Reply::Key(id)), &[from]);
            }
            Command::List | Command::Fetch(_) => None,
            Command::Change(change) => self.apply(context, from, change).then_some(change),
        };
        self.deferred.push((from, number));
        self.store(context, change);
        self.reply_if_stored(context);
    }

    /// Changes the accepted keys. Returns true if the change was applied, or was already in effect.
    fn apply(&mut self, context: &mut Context<'_, P, Self>, by: P, change: Change) -> bool {
        let MemberKeys { accepted, latest, .. } = &mut self.keys;
        let (Change::Install(id) | Change::Activate(id) | Change::Retire(id)) = change;
        match (change, accepted.iter().position(|&key| key == id)) {
            (Change::Install(_), None) if accepted.len() >= MAX_KEYS => return false,
            (Change::Activate(_), None) | (Change::Retire(_), Some(0)) => return false,
            (Change::Activate(_), Some(0)) | (Change::Retire(_), None) => return true,
            (Change::Install(_), Some(_)) => {
                *latest = Some(id);
                return true;
            }
            (Change::Install(_), None) => {
                *latest = Some(id);
                accepted.push(id);
            }
            (Change::Activate(_), Some(index)) => accepted[..=index].rotate_right(1),
            (Change::Retire(_), Some(index)) => {
                latest.take_if(|latest| *latest == id);
                accepted.remove(index);
            }
        }
        context.notify(Notice::Changed { by, change });
        true
    }

    fn store(&mut self, context: &mut Context<'_, P, Self>, change: Option<Change>) {
        match self.storage {
            Storage::File => self.pending_stores += 1,
            Storage::Application if change.is_some() && self.keys.stored != self.keys.accepted => {
                if self.pending_stores == 0 {
                    context.set_timer(STORE_TIMEOUT, Timer::Store);
                }
                self.pending_stores = 1;
            }
            Storage::Application | Storage::None => return,
        }
        context.notify(Notice::Store(change));
    }

    fn on_stored(&mut self, context: &mut Context<'_, P, Self>, mut stored: Vec<KeyId>) {
        stored.truncate(MAX_KEYS);
        self.keys.stored = stored;
        if self.storage == Storage::File || self.keys.stored == self.keys.accepted {
            self.pending_stores = self.pending_stores.saturating_sub(1);
            context.cancel_timer(Timer::Store);
        }
        self.reply_if_stored(context);
    }

    fn stop_waiting(&mut self, context: &mut Context<'_, P, Self>) {
        self.pending_stores = 0;
        self.reply_if_stored(context);
    }

    fn reply_if_stored(&mut self, context: &mut Context<'_, P, Self>) {
        if self.pending_stores == 0 {
            for (to, number) in self.deferred.drain(..) {
                context.send(Message::Reply(number, Reply::Keys(self.keys.clone())), &[to]);
            }
        }
    }
}

impl<P: Peer> Protocol<P> for KeyRotation<P> {
    type Message = Message;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        match message {
            Message::Command(number, command) => self.on_command(context, from, number, command),
            Message::Reply(number, reply) => self.on_reply(context, from, number, reply),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Store => self.stop_waiting(context),
            Timer::Operation(id) => self.on_timeout(context, id),
        }
    }

    fn has_room(&self, request: &Request<P>) -> bool {
        !matches!(request, Request::Start { .. }) || self.operations.len() < MAX_OPERATIONS
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Start { id, task, members, delay } => {
                self.start(context, Operation::new(id, task, &members), delay);
            }
            Request::Cancel(id) => drop(self.remove(context, id)),
            Request::Stored(keys) => self.on_stored(context, keys),
            Request::Change(change) => _ = self.apply(context, context.me(), change),
            Request::Replace(keys) if keys == self.keys.accepted => self.keys.stored = keys,
            Request::Replace(keys) => self.keys = MemberKeys::at_start(keys),
            Request::SetStorage(storage) => {
                self.storage = storage;
                self.stop_waiting(context);
            }
        }
    }
}
