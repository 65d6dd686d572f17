//! What remained unconfirmed when a node left.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use super::Services;
use super::broadcast::Unconfirmed;
use super::placement::Shard;
use crate::cluster::Member;
use crate::cluster::lifecycle::LifecycleView;

/// The messages, writes, publications and shards that were unconfirmed when a node left; see
/// [`Endpoint::unflushed`](crate::cluster::Endpoint::unflushed).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Unflushed {
    /// The broadcasts that a live member has not acknowledged, or that no other node has.
    pub messages: Option<Unconfirmed>,
    /// The members that were asked to confirm this node's map writes and did not. `None` if no
    /// write is unconfirmed. The list is empty if the node had no member to ask.
    pub writes: Option<Vec<Member>>,
    /// The members that still lacked writes to the map, if no complete replica had all that this node
    /// had.
    pub replicas: Vec<Member>,
    /// The subscribers that had not confirmed all publications. Failed ones count only if this node may
    /// have been cut off.
    pub publications: Vec<Member>,
    /// The shards that no other member is known to have taken over, keyed by
    /// [placement](crate::cluster::placement) name.
    pub shards: BTreeMap<String, Vec<Shard>>,
    /// The subset of `shards` that the application has not successfully stopped as their
    /// [last holder](crate::cluster::placement::Job::is_last_holder). A placement without such shards has
    /// no entry.
    pub unstored_shards: BTreeMap<String, Vec<Shard>>,
}

/// A node has left, but some of its work may be lost. The `Debug` output is the message, so `main` can
/// return this error.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
pub struct LeaveError(Box<Unflushed>);

impl LeaveError {
    /// All that may be lost.
    #[must_use]
    pub fn at_risk(&self) -> &Unflushed {
        &self.0
    }
}

impl Services {
    pub(in crate::cluster) fn unflushed(&self, lifecycle: LifecycleView<'_>) -> Unflushed {
        Unflushed {
            messages: self.broadcast.flushed(lifecycle).err(),
            writes: self.map.unflushed(),
            replicas: self.map.incomplete(),
            publications: self.topics.unflushed.clone(),
            shards: self.placements.unflushed.clone(),
            unstored_shards: self.placements.unstored.clone(),
        }
    }

    /// Checks that nothing may be lost. That leaves out the writes that have one other copy, and the
    /// shards that the last participant has stopped in good order.
    pub(in crate::cluster) fn flushed(
        &self,
        lifecycle: LifecycleView<'_>,
    ) -> Result<(), LeaveError> {
        let mut rest = self.unflushed(lifecycle);
        rest.messages = rest.messages.filter(|_| self.broadcast.may_lose_messages(lifecycle));
        rest.writes =
            self.map.may_lose_writes(lifecycle).then(|| rest.writes.take().unwrap_or_default());
        rest.shards.retain(|name, _| !self.placements.ended.contains(name));
        if rest == Unflushed::default() { Ok(()) } else { Err(LeaveError(Box::new(rest))) }
    }
}

impl fmt::Display for LeaveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Unflushed { messages, writes, replicas, publications, shards, .. } = &*self.0;
        let mut losses = Vec::from_iter(messages.iter().map(ToString::to_string));
        if let Some(silent) = writes {
            losses.push(format!(
                "the last writes to the map may be lost: not confirmed by {}",
                listed(silent)
            ));
        }
        if !replicas.is_empty() {
            losses.push(format!(
                "keys may be lost: no complete replica had all writes that this node had, and {} still lacked some",
                listed(replicas)
            ));
        }
        if !publications.is_empty() {
            losses.push(format!(
                "the last publications may be lost: not confirmed by {}",
                listed(publications)
            ));
        }
        for (name, shards) in shards {
            losses.push(format!(
                "shards of `{name}` may be lost: no member has taken them ({} in all)",
                shards.len()
            ));
        }
        f.write_str(&losses.join("; "))
    }
}

impl fmt::Debug for LeaveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

fn listed(members: &[Member]) -> String {
    match members {
        [] => "any other member".into(),
        [member] => member.to_string(),
        [member, others @ ..] => format!("{member} and {} more", others.len()),
    }
}
