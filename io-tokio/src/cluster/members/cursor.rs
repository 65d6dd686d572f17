//! Tells a watch when the member list has changed. A watch has no queue: it reads the list again, and compares.

use std::mem;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::{Endpoint, Member};

use crate::cluster::shared::{Shared, State};
use crate::cluster::waiters::Streams;

/// The position of one watch in the history of the member list.
pub(super) struct Cursor {
    shared: Arc<Shared>,
    stream: u64,
    /// The revision of the list that was read last.
    revision: Option<u64>,
}

/// The watches that wait for a change of the member list.
#[derive(Default)]
pub(in crate::cluster) struct Wakers {
    waiting: Streams<u64>,
    revision: u64,
    /// The list can become stale without a change. So the watches are also woken once in each probe interval.
    next_check: Duration,
}

impl Cursor {
    pub(super) fn new(shared: &Arc<Shared>) -> Self {
        let stream = shared.lock().waiters.number_stream();
        Self { shared: Arc::clone(shared), stream, revision: None }
    }

    /// Returns the live members, ordered by identity, unless the list is as at the previous call. The next change
    /// wakes `waker`.
    pub(super) fn advance(&mut self, state: &mut State, waker: &Waker) -> Option<Vec<Member>> {
        let _pending = state.waiters.members.waiting.wait::<()>(self.stream, waker);
        let revision = Some(state.endpoint.member_revision());
        if mem::replace(&mut self.revision, revision) == revision {
            return None;
        }
        let mut members = state.endpoint.members();
        members.retain(|it| it.is_live() && !awaits_description(it));
        Some(members)
    }
}

impl Drop for Cursor {
    fn drop(&mut self) {
        self.shared.lock().waiters.members.waiting.remove(self.stream);
    }
}

impl Wakers {
    pub(in crate::cluster) fn wake(&mut self, endpoint: &Endpoint, now: Duration) {
        if self.revision != endpoint.member_revision() || now >= self.next_check {
            self.revision = endpoint.member_revision();
            self.next_check = now + endpoint.config().probe_interval();
            self.waiting.wake_all();
        }
    }
}

/// Whether the member's name and tags are still on their way. The members that a client or a node of an overlay
/// knows have no incarnation, and are never described further.
fn awaits_description(member: &Member) -> bool {
    !member.is_described() && member.incarnation().is_some()
}

/// Whether two snapshots show the same process with the same state, name, zone and tags.
pub(super) fn is_same(a: &Member, b: &Member) -> bool {
    (a.id(), a.state(), a.name(), a.zone()) == (b.id(), b.state(), b.name(), b.zone())
        && a.tags().eq(b.tags())
}
