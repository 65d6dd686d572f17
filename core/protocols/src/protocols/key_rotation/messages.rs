//! The messages, requests, notices and timers of key rotation.
//!
//! A rotation replaces the cluster's key in three steps: all members install the new key, then
//! activate it, and then retire the old key. Any node can act as the *coordinator*, which sends the
//! commands. An *operation* is one run of a `Task` by a coordinator. The *host* is the driver that
//! runs this state machine and holds the secret keys.

use alloc::vec::Vec;

use rumormill_contract::Ticks;
use serde::{Deserialize, Serialize};

use super::{MemberKeys, Storage, Survey};
use crate::keys::KeyId;

/// A message between a coordinator and a member, which may be the same node.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A command with its sequence number.
    Command(u64, Command),
    /// The reply to the command with this number.
    Reply(u64, Reply),
}

/// What a coordinator asks of a member. All commands are idempotent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// List your keys.
    List,
    /// Change and store your keys, then list them.
    Change(Change),
    /// Send the secret key that has this id. A member complies only for the key that it installed
    /// last, which is the new key of a rotation.
    Fetch(KeyId),
}

/// A change of a node's keys.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Change {
    /// Accept this key, too.
    Install(KeyId),
    /// Encrypt with this key.
    Activate(KeyId),
    /// No longer accept this key.
    Retire(KeyId),
}

/// A member's reply.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The member's keys, which show whether a change was made and stored.
    Keys(MemberKeys),
    /// Answers `Fetch`. The protocol handles only the key's id; the driver attaches the secret key
    /// to the message.
    Key(KeyId),
}

/// Identifies an operation on the node that coordinates it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct OperationId(pub u64);

/// What an operation does. A member that does not reply within two seconds counts as silent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Task {
    /// Asks the members for their keys.
    Survey,
    /// Asks the operation's members to install and store one of this node's keys. To begin a
    /// rotation, the coordinator runs this task on itself alone.
    Install(KeyId),
    /// Performs the next step of the rotation to this key. The operation must include every member.
    /// An omitted member does not get the new key, and loses contact with the cluster once the old
    /// key is retired.
    Advance(KeyId),
}

/// A request from the host to the protocol.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request<P> {
    /// Starts an operation. It ends with one notice, unless it is cancelled.
    Start {
        /// An id that no running operation has.
        id: OperationId,
        /// What to do.
        task: Task,
        /// The members, usually including this node.
        members: Vec<P>,
        /// How long to wait before the first command.
        delay: Ticks,
    },
    /// Abandons an operation.
    Cancel(OperationId),
    /// Reports the keys that are now in storage. Answers [`Notice::Store`].
    Stored(Vec<KeyId>),
    /// Changes the keys of this node only, without storing them.
    Change(Change),
    /// Replaces the node's keys, as if it had restarted with these.
    Replace(Vec<KeyId>),
    /// Sets where the keys are stored from now on.
    SetStorage(Storage),
}

/// A notice to the host.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Notice<P> {
    /// The accepted keys have changed. The host must update its encrypted sessions.
    Changed {
        /// The node that asked for it.
        by: P,
        /// The change.
        change: Change,
    },
    /// The host must store the change, and then report the stored keys with [`Request::Stored`].
    /// For `None`, there is no new change, but the host must still report.
    Store(Option<Change>),
    /// The operation has ended, and the members have these keys.
    Finished(OperationId, Survey<P>),
    /// The operation has failed: this node lacks the key, and could not get it from a member.
    MissingKey(OperationId, KeyId),
    /// The operation was not started, because too many are running or its id is in use.
    Rejected(OperationId),
}

/// A timer of key rotation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The application has not confirmed in time that the keys are stored.
    Store,
    /// The operation retransmits its commands, or ends a pause.
    Operation(OperationId),
}
