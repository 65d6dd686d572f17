//! The receive queues of all subscriptions, with constant-time lookup.

use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use hashbrown::HashMap;
use rumormill_contract::Peer;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::protocols::topics::SubscriptionId;
use crate::protocols::topics::inbox::Inbox;

/// The queues by subscription. Hashing and serialization sort them, to stay deterministic.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Inboxes<P: Peer>(HashMap<SubscriptionId, Inbox<P>>);

impl<P: Peer> Inboxes<P> {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn get(&self, id: &SubscriptionId) -> Option<&Inbox<P>> {
        self.0.get(id)
    }

    pub(super) fn get_mut(&mut self, id: &SubscriptionId) -> Option<&mut Inbox<P>> {
        self.0.get_mut(id)
    }

    pub(super) fn insert(&mut self, id: SubscriptionId, inbox: Inbox<P>) {
        self.0.insert(id, inbox);
    }

    pub(super) fn remove(&mut self, id: &SubscriptionId) -> Option<Inbox<P>> {
        self.0.remove(id)
    }

    pub(super) fn sorted(&self) -> Vec<(SubscriptionId, &Inbox<P>)> {
        let mut all = Vec::from_iter(self.0.iter().map(|(id, inbox)| (*id, inbox)));
        all.sort_unstable_by_key(|(id, _)| *id);
        all
    }
}

impl<P: Peer> Default for Inboxes<P> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<P: Peer> Hash for Inboxes<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.sorted().hash(state);
    }
}

impl<P: Peer> fmt::Debug for Inboxes<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.sorted()).finish()
    }
}

impl<P: Peer> Serialize for Inboxes<P> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.sorted().serialize(serializer)
    }
}

impl<'de, P: Peer> Deserialize<'de> for Inboxes<P> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(|entries| Self(entries.into_iter().collect()))
    }
}
