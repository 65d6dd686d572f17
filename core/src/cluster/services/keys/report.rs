//! The results of listing and rotating keys.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::fmt;

use rumormill_protocols::keys::{KeyId, KeyRefused};
use rumormill_protocols::protocols::key_rotation::{MemberKeys, Progress, Survey, Undecided};

use crate::cluster::{Member, MemberState};

/// The keys of all members that have not left.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct KeyList {
    /// The number of members that were asked.
    pub members: usize,
    /// All keys, the most used first.
    pub keys: Vec<KeyUsage>,
    /// The members that have not replied.
    pub silent: Vec<Member>,
    /// The members that count as failed.
    pub failed: Vec<Member>,
}

/// How many members have a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct KeyUsage {
    /// The key.
    pub key: KeyId,
    /// The number of members that encrypt with the key.
    pub active: usize,
    /// The number of members that accept the key.
    pub accepted: usize,
    /// The number of members that would accept the key after a restart.
    pub stored: usize,
}

/// How far a key rotation has come.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Rotation {
    /// The next key.
    pub key: KeyId,
    /// The number of members that take part.
    pub members: usize,
    /// The progress of the slowest participant.
    pub progress: Progress,
    /// The slowest participants, for which the rotation is waiting.
    pub waiting: Vec<Member>,
    /// The members that were left out. They do not get the key.
    pub absent: Vec<Member>,
    /// A member that has stored the next key as its active one.
    pub stored_by: Option<Member>,
}

/// Why keys were not listed, replaced or rotated.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RotationError {
    /// The node has no key.
    #[error("the node was started without a key; restart it with one")]
    Unencrypted,
    /// The node has a key, but its encryption setting is
    /// [`Allow`](crate::cluster::Encryption::Allow), so it still initiates sessions in plaintext.
    #[error("the node does not encrypt yet; set `encryption` to `prefer` on all nodes first")]
    NotEncrypting,
    /// The node runs in an overlay, and so has no list of all members.
    #[error("an overlay has no member list; replace the keys on each node")]
    Overlay,
    /// The node is a client.
    #[error("a client cannot rotate the key; do it on a member")]
    Client,
    /// The node does not have the member list yet, or is cut off.
    #[error("the node has not joined the cluster yet, or is cut off from it; try again later")]
    Joining,
    /// The member list may be incomplete. Members that are missing from it would not get the new
    /// key, and would be locked out.
    #[error("{0}, and a rotation would lock the others out; wait for them")]
    Uncertain(crate::cluster::Uncertainty),
    /// The caller asked to exclude a member that is still live.
    #[error("{0} has not failed or left; leave out only members that are gone for ever")]
    NotGone(Box<Member>),
    /// An earlier rotation is unfinished, and the node cannot tell which key it was changing to.
    #[error("{0}; choose one by its id")]
    Undecided(Undecided),
    /// This node has not stored a generated key, which would then exist only in memory.
    #[error(
        "the node cannot store a new key; give it a writable key file, or provide the next key"
    )]
    CannotStore,
    /// This node lacks the next key, and could not get it from a member.
    #[error("the node does not have the key {0}; provide it, or rotate on a member that has it")]
    MissingKey(KeyId),
    /// This node could not install the next key.
    #[error(transparent)]
    Refused(#[from] KeyRefused),
    /// The node rotates to another key, or runs too many operations.
    #[error("the node is busy with other operations on keys; try again when they have ended")]
    Busy,
    /// The timeout has expired, or members cannot store their keys. The cluster keeps working.
    #[error("{0}; rotate again to continue")]
    Incomplete(Box<Rotation>),
    /// The node has stopped, or is leaving.
    #[error("the node has stopped")]
    Stopped,
}

impl KeyList {
    pub(super) fn new(members: &[Member], survey: &Survey) -> Self {
        let replies = || survey.members().iter().filter_map(|(_, keys)| keys.as_ref());
        let ids: BTreeSet<_> =
            replies().flat_map(|it| it.accepted.iter().chain(&it.stored)).collect();
        let usage = |key: &KeyId| KeyUsage {
            key: *key,
            active: replies().filter(|it| it.accepted.first() == Some(key)).count(),
            accepted: replies().filter(|it| it.accepted.contains(key)).count(),
            stored: replies().filter(|it| it.stored.contains(key)).count(),
        };
        let mut keys: Vec<_> = ids.into_iter().map(usage).collect();
        keys.sort_by_key(|it| Reverse((it.active, it.accepted, it.stored)));
        Self {
            members: members.len(),
            keys,
            silent: select(members, survey, |keys| keys.is_none()).collect(),
            failed: members.iter().filter(|it| it.state == MemberState::Failed).cloned().collect(),
        }
    }
}

impl Rotation {
    pub(super) fn new(key: KeyId, members: &[Member], absent: &[Member], survey: &Survey) -> Self {
        let last = BTreeSet::from_iter(survey.last(key));
        let has_stored = |keys: &MemberKeys| keys.stored.first() == Some(&key);
        Self {
            key,
            members: members.len(),
            progress: survey.progress(key),
            waiting: members.iter().filter(|member| last.contains(&member.id)).cloned().collect(),
            absent: absent.to_vec(),
            stored_by: select(members, survey, |keys| keys.is_some_and(has_stored)).next(),
        }
    }
}

/// The members whose replies satisfy `condition`. `survey` holds the replies, in the same order as
/// `members`.
fn select(
    members: &[Member],
    survey: &Survey,
    condition: impl Fn(Option<&MemberKeys>) -> bool,
) -> impl Iterator<Item = Member> {
    let replies = members.iter().zip(survey.members());
    replies.filter(move |(_, (_, keys))| condition(keys.as_ref())).map(|(member, _)| member.clone())
}

impl fmt::Display for Rotation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, members, waiting, .. } = self;
        let Some(first) = waiting.first() else {
            return write!(f, "all members have only the key {key}");
        };
        let reason = match self.progress {
            Progress::Silent if !first.is_live() => {
                "has failed or left, and must be left out unless it is restarting"
            }
            Progress::Silent => "does not reply",
            Progress::Lacks => "has not installed it, and may have too many keys",
            Progress::Accepts => "has not activated it",
            Progress::Uses | Progress::Refuses => "cannot store its keys",
            Progress::Stores | Progress::Done => "has not retired its other keys",
        };
        let count = waiting.len();
        write!(
            f,
            "the rotation to the key {key} waits for {count} of {members} members: {first} {reason}"
        )
    }
}
