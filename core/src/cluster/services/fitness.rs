//! Judges which members are fit to relay a sender's data.
//!
//! A member *lags* if it has not acknowledged what was sent [`LAG_PERIODS`] gossip intervals ago.
//! All members behind a slow relay lag, so the sender also looks for the member to *blame*.
//!
//! ```text
//! for each lagging member
//!   if the lag has lasted RECOVERY rounds then blame the member  ▷ Its relay may be slow as well
//!   if its relay does not lag, when the lag begins, and then with exponential backoff
//!     if most children of the relay lag then blame the relay     ▷ The relay's uplink may be slow
//!     unless several children make up that majority, blame the member
//! ```
//!
//! A lagging relay excuses only a short lag, because members with a backlog relay for each other. A
//! member with a slow link among them would otherwise escape all blame, and relay for healthy members later.
//!
//! Lagging members rank last, and the others by how recently they were blamed. Blame never expires,
//! because a leaf of the tree costs nothing, whereas each new trial of a bad relay delays others.

use alloc::collections::BTreeMap;
use core::mem;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::fanout::{LAG_PERIODS, Progress, Rank};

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
        recipients.iter().for_each(|it| self.assign_blame(it, recipients));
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

    fn assign_blame(
        &mut self,
        progress: &Progress<SocketPeer>,
        recipients: &[Progress<SocketPeer>],
    ) {
        let Progress { member, relay, .. } = *progress;
        if self.members[&member].lagged >= RECOVERY {
            self.blame(member);
        }
        let is_relay_lagging = relay.is_some_and(|it| self.rank(&it).is_lagging);
        if is_relay_lagging || !self.members[&member].needs_culprit() {
            return;
        }
        let Some(relay) = relay else { return self.blame(member) };
        let children = recipients.iter().filter(|it| it.relay == Some(relay));
        let late = children.clone().filter(|it| self.rank(&it.member).is_lagging).count();
        let are_most_late = 2 * late > children.count();
        if are_most_late {
            self.blame(relay);
        }
        if !are_most_late || late == 1 {
            self.blame(member);
        }
    }

    fn blame(&mut self, member: SocketPeer) {
        self.members.entry(member).or_default().blamed_in = self.round;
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

    #[test]
    fn a_lagging_relay_excuses_only_a_short_lag() {
        for (lag, is_blamed) in [(RECOVERY - 1, false), (RECOVERY, true)] {
            let mut fitness = Fitness::default();
            let last_late = LAG_PERIODS as u64 + 1 + lag;
            for sent in 1..=last_late + 1 {
                let acknowledged = if sent <= last_late { 0 } else { sent };
                fitness.judge(&[
                    Progress { member: peer(1), relay: None, sent, acknowledged },
                    Progress { member: peer(2), relay: Some(peer(1)), sent, acknowledged },
                ]);
            }
            assert_eq!(fitness.demoted().contains_key(&peer(2)), is_blamed, "a lag of {lag}");
        }
    }
}
