//! Judges which members are fit to relay a sender's data.
//!
//! A member *lags* if it has not acknowledged what was sent [`LAG_PERIODS`] gossip intervals ago.
//! All members behind a slow relay lag, so the sender also looks for the member to *blame*.
//!
//! ```text
//! when a member begins to lag, and then with exponential backoff
//!   if its relay lags, too, then blame nobody
//!   else if most children of its relay lag then blame the relay    ▷ The relay's uplink is slow
//!   else blame the member
//! ```
//!
//! Lagging members rank last, and the others by how recently they were blamed. Blame never expires,
//! because a leaf of the tree costs nothing, whereas each new trial of a bad relay delays others.

use alloc::collections::BTreeMap;
use core::mem;

use crate::SocketPeer;
use crate::protocols::fanout::{LAG_PERIODS, Progress, Rank};

/// The number of rounds in which a member can catch up behind a new relay, before its lag is blamed
/// on somebody again.
const RECOVERY: u64 = 8;

#[derive(Default)]
pub(super) struct Fitness {
    members: BTreeMap<SocketPeer, Record>,
    round: u64,
}

#[derive(Default)]
struct Record {
    /// How much had been sent in each of the latest rounds, oldest first. There is one round more
    /// than a member may lag, because an acknowledgement answers the previous round's request.
    sent: [u64; LAG_PERIODS + 1],
    /// The number of consecutive rounds in which the member has lagged.
    lagged: u64,
    blamed_in: u64,
}

impl Record {
    fn update(&mut self, progress: &Progress<SocketPeer>) {
        let due = mem::replace(&mut self.sent[0], progress.sent);
        self.sent.rotate_left(1);
        self.lagged = if progress.acknowledged < due { self.lagged + 1 } else { 0 };
    }

    fn needs_culprit(&self) -> bool {
        self.lagged == 1 || self.lagged >= RECOVERY && self.lagged.is_power_of_two()
    }

    fn rank(&self) -> Rank {
        Rank { is_lagging: self.lagged > 0, blamed_in: self.blamed_in }
    }
}

impl Fitness {
    /// Judges all recipients, and forgets other members. Call this once per gossip interval while
    /// data is unacknowledged. Returns whether a rank has changed.
    pub(super) fn judge(&mut self, recipients: &[Progress<SocketPeer>]) -> bool {
        let before = self.demoted();
        let mut records = mem::take(&mut self.members);
        self.round += 1;
        for progress in recipients {
            let mut record = records.remove(&progress.member).unwrap_or_default();
            record.update(progress);
            self.members.insert(progress.member, record);
        }
        for progress in recipients {
            if self.members[&progress.member].needs_culprit()
                && let Some(culprit) = self.culprit(progress, recipients)
            {
                self.members.entry(culprit).or_default().blamed_in = self.round;
            }
        }
        self.demoted() != before
    }

    pub(super) fn rank(&self, member: &SocketPeer) -> Rank {
        self.members.get(member).map(Record::rank).unwrap_or_default()
    }

    /// The members that do not have the best rank.
    pub(super) fn demoted(&self) -> BTreeMap<SocketPeer, Rank> {
        let ranks = self.members.iter().map(|(member, record)| (*member, record.rank()));
        ranks.filter(|(_, rank)| *rank != Rank::default()).collect()
    }

    fn culprit(
        &self,
        lagging: &Progress<SocketPeer>,
        recipients: &[Progress<SocketPeer>],
    ) -> Option<SocketPeer> {
        let Some(relay) = lagging.relay else { return Some(lagging.member) };
        if self.rank(&relay).is_lagging {
            return None;
        }
        let children = recipients.iter().filter(|it| it.relay == Some(relay));
        let late = children.clone().filter(|it| self.rank(&it.member).is_lagging);
        Some(if 2 * late.count() > children.count() { relay } else { lagging.member })
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::cluster::testing::peer;

    #[test]
    fn the_first_slow_hop_is_blamed_and_stays_demoted_after_all_have_caught_up() {
        // Member 1 relays to the members 2, 3 and 4.
        for (stuck, culprit) in [(&[1, 2, 3, 4][..], 1), (&[2, 3], 1), (&[3], 3)] {
            let mut fitness = Fitness::default();
            let changes = [1, 2, 3, 4, 5, 6].map(|sent| {
                fitness.judge(&[1, 2, 3, 4].map(|member| Progress {
                    member: peer(member),
                    relay: (member > 1).then(|| peer(1)),
                    sent,
                    acknowledged: if sent < 6 && stuck.contains(&member) { 0 } else { sent - 1 },
                }))
            });
            assert_eq!(changes, [false, false, false, true, false, true]);
            assert_eq!(Vec::from_iter(fitness.demoted().into_keys()), [peer(culprit)]);
        }
    }
}
