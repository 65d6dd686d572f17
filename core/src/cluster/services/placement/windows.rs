//! Decides how many calls of this node are in progress for each shard.
//!
//! A shard handles one call at a time, so further calls only hide the round trip. These *pipelined*
//! calls hold slots for queries while they wait, and many slow shards could hold all the slots.
//! Each shard's calls are therefore admitted in order, by these rules:
//!
//! ```text
//! admit a call if the shard has no call in progress
//! admit a pipelined call if the shard's previous call has been sent, the window is not full, and
//!     the shard's slots + its owner's pipelined slots + all pipelined slots < limit
//! ```
//!
//! `limit` is the number of slots for one member, and the node has twice as many. Pipelined calls
//! thus take at most half of a member's slots, and half of the node's slots. The other halves
//! remain for the first call of each shard, and for other handlers.

use alloc::collections::BTreeMap;

use super::Shard;
use crate::cluster::{Config, ServiceError};
use crate::protocols::queries::Tally;
use crate::subject::Subject;
use crate::{CallId, SocketPeer};

/// The slots for one member are divided by this number to give each shard's *window*: the maximum
/// number of calls in progress.
const SHARD_SHARE: u64 = 32;
/// Further calls to the shard are queued, up to this multiple of the window.
const SHARD_QUEUE: u64 = 256;

/// The handler of a placement, and one of its shards.
pub(super) type Target = (Subject, Shard);

#[derive(Default)]
pub(super) struct Windows {
    /// The number of slots for queries to one member.
    limit: u64,
    shards: BTreeMap<Target, Window>,
    /// The slots of the pipelined calls.
    pipelined: u64,
    pipelined_by_owner: Tally<Option<SocketPeer>>,
}

#[derive(Default)]
struct Window {
    /// The open calls. The oldest are in progress, and the rest are queued.
    calls: BTreeMap<CallId, Entry>,
    /// The admitted call that has not been sent yet. The next call waits for it, so that the
    /// shard's calls keep their order, and shards take turns in the queue for their member.
    unsent: Option<CallId>,
}

struct Entry {
    /// The shard's owner when the call began.
    owner: Option<SocketPeer>,
    slots: u64,
    state: State,
}

#[derive(PartialEq)]
enum State {
    Queued,
    First,
    Pipelined,
}

impl Windows {
    /// Checks that the shard's queue can take another call.
    pub(super) fn check(&mut self, config: &Config, target: &Target) -> Result<(), ServiceError> {
        self.limit = config.queries().queries.into();
        let open = self.shards.get(target).map_or(0, |it| it.calls.len() as u64);
        if open < self.window() * SHARD_QUEUE { Ok(()) } else { Err(ServiceError::Blocked) }
    }

    pub(super) fn push(
        &mut self,
        target: Target,
        id: CallId,
        owner: Option<SocketPeer>,
        slots: u64,
    ) {
        let entry = Entry { owner, slots, state: State::Queued };
        self.shards.entry(target).or_default().calls.insert(id, entry);
    }

    /// Admits the shard's next call, if the rules allow that.
    pub(super) fn admit(&mut self, target: &Target) -> Option<CallId> {
        let size = self.window() as usize;
        let window = self.shards.get_mut(target).filter(|it| it.unsent.is_none())?;
        let in_progress = window.calls.values().take_while(|it| it.state != State::Queued);
        let held: u64 = in_progress.map(|it| it.slots).sum();
        let (&id, next) =
            window.calls.iter_mut().take(size).find(|it| it.1.state == State::Queued)?;
        if held == 0 {
            next.state = State::First;
        } else if held + self.pipelined_by_owner.get(&next.owner) + self.pipelined < self.limit {
            next.state = State::Pipelined;
            self.pipelined += next.slots;
            self.pipelined_by_owner.add(next.owner, next.slots);
        } else {
            return None;
        }
        window.unsent = Some(id);
        Some(id)
    }

    /// Records that a call was sent, or has found no member to be sent to.
    pub(super) fn on_attempt(&mut self, target: &Target, id: CallId) {
        self.shards.get_mut(target).expect("the call is open").unsent.take_if(|it| *it == id);
    }

    pub(super) fn remove(&mut self, target: &Target, id: CallId) {
        let window = self.shards.get_mut(target).expect("the call is open");
        window.unsent.take_if(|it| *it == id);
        if let Some(Entry { owner, slots, state: State::Pipelined }) = window.calls.remove(&id) {
            self.pipelined -= slots;
            self.pipelined_by_owner.subtract(owner, slots);
        }
        if window.calls.is_empty() {
            self.shards.remove(target);
        }
    }

    fn window(&self) -> u64 {
        self.limit.div_ceil(SHARD_SHARE)
    }
}
