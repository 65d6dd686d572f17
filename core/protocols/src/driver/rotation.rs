//! Runs the [`KeyRotation`] protocol alongside a driver's main protocol. The protocol sees only key
//! ids; the secret keys stay in the session layer.

pub(super) mod frame;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use frame::{KEY_MAGIC, KeyFrame};
use rumormill_contract::{Event, Neighborhood, Node, SocketPeer, Ticks};

use super::outbound::Outbound;
use super::session::Sessions;
use super::{Counters, Host};
use crate::keys::{Key, KeyId, KeyRefused, KeyRing};
use crate::protocols::key_rotation::{
    Change, KeyRotation, Message, Notice, OperationId, Reply, Request, Storage, Task,
};

/// The capacity of the notice queue. On overflow the oldest notice is dropped, and counted.
const MAX_NOTICES: usize = 1024;

type Machine = KeyRotation<SocketPeer>;

/// The state of key rotation in a driver.
pub(super) struct RotationHost {
    node: Node<SocketPeer, Machine>,
    host: Host<Machine>,
    pub(super) notices: VecDeque<Notice<SocketPeer>>,
    operations: u64,
}

impl RotationHost {
    pub(super) fn new(me: SocketPeer, keys: Option<&KeyRing>) -> Self {
        let machine = Machine::new(keys.map(KeyRing::ids).unwrap_or_default(), Storage::None);
        Self {
            node: Node::new(Neighborhood::new(me, 0), machine),
            // The protocol uses no randomness, so the seed does not matter.
            host: Host::new(Duration::from_millis(1), 0),
            notices: VecDeque::new(),
            operations: 0,
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.host.deadline()
    }
}

/// Access to the keys of a running node.
pub struct Keys<'a> {
    pub(super) now: Duration,
    pub(super) rotation: &'a mut RotationHost,
    pub(super) sessions: &'a mut Sessions,
    pub(super) outbound: &'a mut Outbound,
    pub(super) counters: &'a mut Counters,
    pub(super) neighbors: &'a [SocketPeer],
}

impl Keys<'_> {
    /// The key ring.
    #[must_use]
    pub fn ring(&self) -> &KeyRing {
        self.sessions.key_ring()
    }

    /// Adds a key that this node accepts.
    ///
    /// # Errors
    /// If the key ring is full.
    pub fn install(&mut self, key: &Key) -> Result<(), KeyRefused> {
        self.change(Change::Install(key.id()), Some(key))
    }

    /// Removes a key from this node.
    ///
    /// # Errors
    /// If the key is not installed, or is the active key.
    pub fn retire(&mut self, id: KeyId) -> Result<(), KeyRefused> {
        self.change(Change::Retire(id), None)
    }

    /// Replaces all keys of this node, as if it had restarted with `keys`. The new keys are assumed
    /// to be in storage already.
    pub fn replace(&mut self, keys: &KeyRing) {
        self.sessions.replace(keys);
        self.request(Request::Replace(keys.ids()));
    }

    /// Sets where the keys are stored. The default is [`Storage::None`].
    pub fn set_storage(&mut self, storage: Storage) {
        self.request(Request::SetStorage(storage));
    }

    /// Answers [`Notice::Store`]. `keys` lists the keys that are now in storage, which the node
    /// would load after a restart.
    pub fn stored(&mut self, keys: Vec<KeyId>) {
        self.request(Request::Stored(keys));
    }

    /// Starts to coordinate an operation after `delay`. A notice with the returned id reports its end.
    pub fn start(&mut self, task: Task, members: Vec<SocketPeer>, delay: Duration) -> OperationId {
        self.rotation.operations += 1;
        let id = OperationId(self.rotation.operations);
        let delay = Ticks(delay.as_millis().try_into().unwrap_or(u32::MAX));
        self.request(Request::Start { id, task, members, delay });
        id
    }

    /// Abandons an operation.
    pub fn cancel(&mut self, id: OperationId) {
        self.request(Request::Cancel(id));
    }

    pub(super) fn handle_frame(&mut self, from: SocketPeer, KeyFrame { message, key }: KeyFrame) {
        self.run(Event::Message { from, message }, key.as_ref());
    }

    pub(super) fn handle_timeout(&mut self) {
        while let Some(timer) = self.rotation.host.pop_due(self.now) {
            self.rotation.host.ignore_lateness();
            self.run(timer, None);
        }
    }

    fn request(&mut self, request: Request<SocketPeer>) {
        self.run(Event::Request(request), None);
    }

    fn change(&mut self, change: Change, key: Option<&Key>) -> Result<(), KeyRefused> {
        self.change_sessions(change, key)?;
        self.request(Request::Change(change));
        Ok(())
    }

    fn change_sessions(&mut self, change: Change, key: Option<&Key>) -> Result<(), KeyRefused> {
        match change {
            Change::Install(id) => self.sessions.install(key.ok_or(KeyRefused::Unknown { id })?),
            Change::Activate(id) => self.sessions.activate(id),
            Change::Retire(id) => self.sessions.retire(id),
        }
    }

    /// Handles an event, and then any frames that the node sends to itself as a result. `key` is
    /// the secret key that arrived with the event's message, if any.
    fn run(&mut self, event: Event<SocketPeer, Machine>, key: Option<&Key>) {
        let from = self.rotation.node.me();
        let mut loopback = VecDeque::new();
        self.step(event, key, &mut loopback);
        while let Some(KeyFrame { message, key }) = loopback.pop_front() {
            self.step(Event::Message { from, message }, key.as_ref(), &mut loopback);
        }
    }

    fn step(
        &mut self,
        event: Event<SocketPeer, Machine>,
        key: Option<&Key>,
        loopback: &mut VecDeque<KeyFrame>,
    ) {
        let RotationHost { node, host, .. } = self.rotation;
        let sent =
            Vec::from_iter(host.step(self.now, node, event).map(|(to, it)| (to.to_vec(), it)));
        // Apply key changes before sending, so that a reply describes the sessions after the
        // change.
        while let Some(notice) = self.rotation.host.poll_notice() {
            self.notify(notice, key);
        }
        sent.into_iter().for_each(|(to, message)| self.send(&to, message, loopback));
        assert_eq!(self.ring().ids(), self.rotation.node.protocol.keys().accepted);
    }

    fn send(&mut self, to: &[SocketPeer], mut message: Message, loopback: &mut VecDeque<KeyFrame>) {
        if let Message::Reply(_, Reply::Keys(keys)) = &mut message {
            keys.outdated = self.sessions.outdated(self.neighbors);
        }
        let Some(frame) = KeyFrame::new(message, self.ring()) else { return };
        if to == [self.rotation.node.me()] {
            loopback.push_back(frame);
        } else {
            self.outbound.send(self.sessions, KEY_MAGIC, to, &frame, &mut self.counters.outgoing);
        }
    }

    fn notify(&mut self, notice: Notice<SocketPeer>, key: Option<&Key>) {
        if let Notice::Changed { change, .. } = notice {
            // A change that was requested locally has already been applied by `Self::change`.
            // Applying it again may fail, which is harmless. Other changes cannot fail here.
            let _already_made = self.change_sessions(change, key);
        }
        if self.rotation.notices.len() == MAX_NOTICES {
            self.rotation.notices.pop_front();
            self.counters.work.missed += 1;
        }
        self.rotation.notices.push_back(notice);
    }
}

impl fmt::Debug for Keys<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Keys").field(self.ring()).finish()
    }
}
