//! Limits how many calls this node has in progress to each shard.
//!
//! Each call is sent as a query to a member, normally the shard's *owner*. While it is in progress,
//! the call takes some of the node's limited query *slots*. A shard's *window* is the maximum
//! number of calls in progress to it.
//!
//! A shard handles one call at a time. Sending further calls early (*pipelining*) saves only the
//! round trip between calls. Pipelined calls hold their slots while they wait at the shard, so many
//! slow shards could use up all slots. Each shard's calls are therefore admitted in order, by these
//! rules:
//!
//! ```text
//! admit a call if the shard has no call in progress
//! admit a pipelined call if the shard's previous call has been sent, the window is not full, and
//!     the shard's slots + its owner's pipelined slots + all pipelined slots < limit
//! ```
//!
//! The sum adds the slots held by three sets of calls: the calls to this shard, the pipelined calls
//! to its owner, and all pipelined calls. `limit` is the number of slots for queries to one member.
//! The node has twice as many slots in total.
//!
//! A pipelined call to the owner counts in both of the last two terms. Pipelined calls thus take at
//! most half of a member's slots, and half of the node's slots. The remaining slots are for the
//! first call to each shard, and for unrelated queries.

use alloc::collections::BTreeMap;

use rumormill_contract::subject::Subject;
use rumormill_contract::{CallId, SocketPeer};
use rumormill_protocols::protocols::queries::Tally;

use super::Shard;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::{Config, ServiceError};

/// Each shard's window is `limit` divided by this number.
const SHARD_SHARE: u64 = 32;
/// Calls that do not fit into the window are queued. A shard's open calls are limited to this
/// multiple of the window.
const SHARD_QUEUE: u64 = 256;

/// Identifies a shard: the name of its placement's query handler, and the shard's number.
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
    /// The call that was admitted but has not been sent yet. The shard's next call is admitted only
    /// after this call is sent. This keeps the shard's calls in order, and lets the shards of one
    /// member take turns in sending.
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
