//! A *survey* records which encryption keys each member has. The node that coordinates a key
//! rotation uses it to choose the next step.
//!
//! A key rotation has three steps. All members first install the new key, then start to encrypt
//! with it (which makes it their *active* key), and finally retire the old keys.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use rumormill_contract::{Peer, SocketPeer};
use serde::{Deserialize, Serialize};

use super::{Change, Command};
use crate::keys::KeyId;

/// The keys of a member, as it has reported them.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct MemberKeys {
    /// The keys that the member accepts. It encrypts with the first one.
    pub accepted: Vec<KeyId>,
    /// The keys that the member will have after a restart, in order.
    pub stored: Vec<KeyId>,
    /// The latest key installed since the member started.
    pub latest: Option<KeyId>,
    /// The number of neighbours whose sessions with the member do not use its active key yet.
    pub outdated: usize,
}

/// A member's progress in a key rotation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Progress {
    /// The member does not reply.
    Silent,
    /// The member does not have the new key.
    Lacks,
    /// The member accepts the new key, but encrypts with another one.
    Accepts,
    /// The member encrypts with the new key, but could not store that change, so a restart would
    /// undo it.
    Uses,
    /// The member encrypts with the new key, has stored that change, and still accepts other keys.
    Stores,
    /// The member accepts only the new key. Its storage still holds an old key, though, which it
    /// would accept again after a restart.
    Refuses,
    /// The member has only the new key.
    Done,
}

/// The keys of the members of a cluster at one moment.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Survey<P = SocketPeer>(Vec<(P, Option<MemberKeys>)>);

/// The next key of a rotation is ambiguous. The members have several keys, but none of them knows
/// which key was installed last. A member forgets that when it restarts.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "the members have several keys, and do not know which of them is the next: {}",
    listed(keys)
)]
pub struct Undecided {
    /// All keys that any member accepts.
    pub keys: Vec<KeyId>,
}

fn listed(keys: &[KeyId]) -> String {
    keys.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

impl MemberKeys {
    pub(super) fn at_start(keys: Vec<KeyId>) -> Self {
        Self { accepted: keys.clone(), stored: keys, latest: None, outdated: 0 }
    }

    /// Whether other nodes may fetch this key from the member. Only the most recently installed key
    /// is shared, never a key that merely comes from the member's configuration.
    pub(super) fn shares(&self, id: KeyId) -> bool {
        self.latest == Some(id) && self.accepted.contains(&id)
    }

    /// The member's progress in the rotation to this key.
    #[must_use]
    pub fn progress(&self, next: KeyId) -> Progress {
        if !self.accepted.contains(&next) {
            Progress::Lacks
        } else if self.accepted[0] != next {
            Progress::Accepts
        } else if self.stored.first() != Some(&next) {
            Progress::Uses
        } else if self.accepted.len() > 1 {
            Progress::Stores
        } else if self.stored.len() > 1 {
            Progress::Refuses
        } else {
            Progress::Done
        }
    }
}

impl<P: Peer> Survey<P> {
    pub(super) fn of_silent(members: &[P]) -> Self {
        Self(members.iter().map(|&member| (member, None)).collect())
    }

    /// Forgets all replies, and returns this command for each member.
    pub(super) fn ask_all(&mut self, command: Command) -> Vec<(P, Command)> {
        self.0.iter_mut().for_each(|(_, keys)| *keys = None);
        self.0.iter().map(|&(member, _)| (member, command)).collect()
    }

    pub(super) fn record(&mut self, from: P, keys: &MemberKeys) {
        for (_, known) in self.0.iter_mut().filter(|(member, _)| *member == from) {
            *known = Some(keys.clone());
        }
    }

    /// Each member with its keys, or with `None` if it has not replied.
    #[must_use]
    pub fn members(&self) -> &[(P, Option<MemberKeys>)] {
        &self.0
    }

    /// The progress of the rotation to this key: the minimum over all members.
    #[must_use]
    pub fn progress(&self, next: KeyId) -> Progress {
        self.0.iter().map(|(_, keys)| progress(keys.as_ref(), next)).min().unwrap_or(Progress::Done)
    }

    /// The members with the least [`progress`](Self::progress), for which the
    /// others wait.
    #[must_use]
    pub fn last(&self, next: KeyId) -> Vec<P> {
        let least = self.progress(next);
        let is_last = |keys: &Option<MemberKeys>| {
            least < Progress::Done && progress(keys.as_ref(), next) == least
        };
        self.0.iter().filter(|(_, keys)| is_last(keys)).map(|(member, _)| *member).collect()
    }

    /// The target key of an unfinished rotation, if there is one.
    ///
    /// # Errors
    /// If the members have several keys and none knows which is the new one. A member forgets that
    /// when it restarts.
    pub fn under_way(&self) -> Result<Option<KeyId>, Undecided> {
        let known = || self.0.iter().filter_map(|(_, keys)| keys.as_ref());
        let accepted: BTreeSet<_> = known().flat_map(|keys| &keys.accepted).copied().collect();
        if accepted.len() <= 1 {
            let last = accepted.first().copied();
            return Ok(
                last.filter(|&only| known().any(|keys| keys.progress(only) < Progress::Done))
            );
        }
        // Ignore members with a single key: they have either finished or not begun. If two
        // rotations have begun, taking the maximum makes every node choose the same one.
        let latest = known().filter(|keys| keys.accepted.len() > 1).filter_map(|keys| keys.latest);
        let latest = latest.max().ok_or_else(|| Undecided { keys: accepted.into_iter().collect() });
        latest.map(Some)
    }

    /// Whether some sessions do not have the active key yet.
    pub(super) fn is_rekeying(&self) -> bool {
        self.0.iter().filter_map(|(_, keys)| keys.as_ref()).any(|keys| keys.outdated > 0)
    }

    /// A member from which this key can be fetched.
    pub(super) fn holder(&self, id: KeyId) -> Option<P> {
        let has = |keys: &MemberKeys| keys.shares(id);
        let holder = self.0.iter().find(|(_, keys)| keys.as_ref().is_some_and(has));
        holder.map(|(member, _)| *member)
    }

    /// Returns the commands for the next step of the rotation to this key, one for each member that
    /// still needs that step.
    pub(super) fn next_step(&self, id: KeyId) -> Vec<(P, Command)> {
        // Installing the key is safe whatever keys the silent members have. So this first step does
        // not wait for them, unlike the later steps.
        let step = self.progress(id).max(Progress::Lacks);
        let change = |keys: &MemberKeys| {
            let other = || keys.accepted.iter().chain(&keys.stored).find(|&&key| key != id);
            match step {
                _ if keys.progress(id) != step => None,
                Progress::Silent | Progress::Lacks => Some(Change::Install(id)),
                Progress::Accepts | Progress::Uses => Some(Change::Activate(id)),
                Progress::Stores | Progress::Refuses => other().copied().map(Change::Retire),
                Progress::Done => None,
            }
        };
        let command = |(member, keys): &(P, Option<MemberKeys>)| {
            Some((*member, Command::Change(change(keys.as_ref()?)?)))
        };
        self.0.iter().filter_map(command).collect()
    }
}

fn progress(keys: Option<&MemberKeys>, next: KeyId) -> Progress {
    keys.map_or(Progress::Silent, |keys| keys.progress(next))
}

#[cfg(test)]
mod tests {
    use alloc::{format, vec};

    use super::*;

    fn key(byte: u8) -> KeyId {
        format!("{byte:08x}").parse().expect("an id")
    }

    /// Builds a survey from each member's accepted and stored keys. A member without keys is
    /// silent.
    fn survey(members: &[(&[u8], &[u8])]) -> Survey {
        let ids = |bytes: &[u8]| bytes.iter().map(|&byte| key(byte)).collect();
        let member = |(port, (accepted, stored)): (u16, &(&[u8], &[u8]))| {
            let keys = MemberKeys {
                accepted: ids(accepted),
                stored: ids(stored),
                latest: None,
                outdated: 0,
            };
            let peer = SocketPeer::contact(([127, 0, 0, 1], port).into());
            (peer, (!accepted.is_empty()).then_some(keys))
        };
        Survey((1..).zip(members).map(member).collect())
    }

    /// Returns the commands for the next step of a rotation to key 2, each with its member's port.
    fn commands(members: &[(&[u8], &[u8])]) -> Vec<(u16, Command)> {
        let commands = survey(members).next_step(key(2)).into_iter();
        commands.map(|(peer, command)| (peer.address().port(), command)).collect()
    }

    #[test]
    fn a_step_begins_when_all_members_have_taken_the_one_before() {
        let [old, next] = [1, 2].map(key);
        let [install, activate, retire] =
            [Change::Install(next), Change::Activate(next), Change::Retire(old)]
                .map(Command::Change);
        let (first, second, third): (&[u8], &[u8], &[u8]) = (&[1], &[1, 2], &[2, 1]);
        for (members, expected) in [
            ([(first, first), (second, second), (first, first)], vec![(1, install), (3, install)]),
            // A silent member holds up all steps but the first.
            ([(first, first), (second, second), (&[], &[])], vec![(1, install)]),
            ([(second, second), (third, third), (&[], &[])], vec![]),
            (
                [(second, second), (third, third), (second, second)],
                vec![(1, activate), (3, activate)],
            ),
            // A member that has not stored its keys gets the command again.
            ([(third, second), (third, third), (third, first)], vec![(1, activate), (3, activate)]),
            ([(third, third), (&[2], third), (&[2], &[2])], vec![(1, retire)]),
            ([(&[2], third), (&[2], &[2]), (&[2], &[2])], vec![(1, retire)]),
            ([(&[2], &[2]); 3], vec![]),
        ] {
            assert_eq!(commands(&members), expected, "{members:?}");
        }
    }

    #[test]
    fn the_last_members_are_named_until_all_are_done() {
        let next = key(2);
        let late = survey(&[(&[2, 1], &[2, 1]), (&[], &[]), (&[2], &[2])]);
        assert_eq!(late.progress(next), Progress::Silent);
        assert_eq!(late.last(next), [late.members()[1].0]);
        let done = survey(&[(&[2], &[2]), (&[2], &[2])]);
        assert_eq!((done.progress(next), done.last(next)), (Progress::Done, vec![]));
    }

    #[test]
    fn an_unfinished_rotation_is_recognised() {
        let [old, next] = [1, 2].map(key);
        let idle = survey(&[(&[1], &[1]), (&[1], &[1]), (&[], &[])]);
        assert_eq!(idle.under_way(), Ok(None));
        assert_eq!(survey(&[(&[2], &[2, 1]), (&[2], &[2])]).under_way(), Ok(Some(next)));
        let mut begun = survey(&[(&[1, 2], &[1, 2]), (&[1], &[1])]);
        let mut keys = vec![old, next];
        keys.sort_unstable();
        assert_eq!(begun.under_way(), Err(Undecided { keys }));
        for (member, latest) in [(0, next), (1, old)] {
            begun.0[member].1.as_mut().expect("it has answered").latest = Some(latest);
        }
        assert_eq!(begun.under_way(), Ok(Some(next)));
    }
}
