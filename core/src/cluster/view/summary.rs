//! Cached facts about the member list, so that periodic housekeeping need not visit all members.
//! They are recomputed only after a change.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use core::time::Duration;

use rumormill_contract::SocketPeer;

use crate::cluster::{Member, MemberState};

#[derive(Default)]
pub(crate) struct Summary {
    /// The members that are alive or suspected, in order.
    pub(crate) live: Arc<[SocketPeer]>,
    /// The members that have failed or left.
    pub(crate) departed: BTreeSet<SocketPeer>,
    pub(crate) failed: u32,
    pub(crate) namesakes: BTreeMap<SocketPeer, SocketPeer>,
    /// The start time of the most recently started member, as the time since 1970.
    pub(crate) latest_start: Duration,
}

impl Summary {
    /// Summarises `members`, which must be ordered by identity.
    pub(super) fn of(members: &[Member]) -> Self {
        let failed = members.iter().filter(|it| it.state == MemberState::Failed);
        let epochs = members.iter().map(|it| it.id.epoch().0);
        Self {
            live: members.iter().filter(|it| it.is_live()).map(Member::id).collect(),
            departed: members.iter().filter(|it| !it.is_live()).map(Member::id).collect(),
            failed: failed.count() as u32,
            namesakes: namesakes(members),
            latest_start: Duration::from_millis(epochs.fold(0, u64::max)),
        }
    }
}

/// Maps each member that shares its name with a newer process to the newest process of that name.
pub(crate) fn namesakes(members: &[Member]) -> BTreeMap<SocketPeer, SocketPeer> {
    let named = members.iter().filter(|it| !it.name().is_empty());
    let mut latest = BTreeMap::new();
    for member in named.clone() {
        let known = latest.entry(member.name()).or_insert(member.id);
        *known = core::cmp::max_by_key(*known, member.id, |it| it.epoch());
    }
    named
        .map(|it| (it.id, latest[it.name()]))
        .filter(|(it, latest)| it.epoch() < latest.epoch())
        .collect()
}
