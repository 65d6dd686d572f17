//! Whether the member list is fit to define "all members".
//!
//! The list is wrong exactly when a confirmation matters most: during a join, a restart or a
//! partition. A node that knows of such a risk sends no confirmed message.

use alloc::vec::Vec;

use super::config::TICK;
use super::requirement::missing;
use super::{Endpoint, Member, Requirement, SendError, Uncertainty};
use crate::SocketPeer;
use crate::reach::Millionths;

/// The recipients of a confirmation, and the share of them that meets it.
pub(super) struct Audience {
    pub(super) members: Vec<SocketPeer>,
    pub(super) share: Millionths,
    /// The failed members that were left out.
    pub(super) excluded: u32,
}

struct Counts {
    live: u32,
    /// With the failed members that were not replaced.
    known: u32,
    expected: u32,
}

impl Endpoint {
    /// Checks the member list as [`send`](Self::send) does, without sending.
    ///
    /// # Errors
    /// Why a message with this requirement would be refused now.
    pub fn check_members(&self, requirement: &Requirement) -> Result<(), SendError> {
        self.check_list(requirement, &self.members())
    }

    pub(super) fn check_list(
        &self,
        requirement: &Requirement,
        members: &[Member],
    ) -> Result<(), SendError> {
        if self.config.overlay.is_some() {
            Err(SendError::Overlay)
        } else if requirement.trust_member_list || requirement.at_least.is_some() {
            Ok(())
        } else if !self.has_joined() {
            Err(SendError::NotJoined)
        } else {
            let uncertainty = self.uncertainty(requirement.recipients.only_live, members);
            uncertainty.map_or(Ok(()), |why| Err(SendError::Uncertain(why)))
        }
    }

    pub(super) fn uncertainty(&self, only_live: bool, members: &[Member]) -> Option<Uncertainty> {
        let Counts { live, known, expected } = self.count(members);
        if only_live && 2 * live <= known.max(expected) {
            Some(Uncertainty::NoMajority { live, known: known.max(expected) })
        } else if !only_live && known < expected {
            Some(Uncertainty::BelowExpectedSize { known, expected })
        } else if self.is_alone() && self.may_be_restarting() {
            Some(Uncertainty::JustStarted)
        } else {
            (known == 1 && self.is_isolated(members)).then_some(Uncertainty::Isolated)
        }
    }

    pub(super) fn audience(
        &self,
        requirement: &Requirement,
        list: &[Member],
    ) -> Result<Audience, SendError> {
        let members = requirement.recipients.select(list);
        let mut share = required_share(requirement, members.len())?;
        if let Some(majority) = self.majority(requirement, list) {
            share = share.max(share_for(majority, members.len() as u32)?);
        }
        Ok(Audience { members, share, excluded: requirement.recipients.excluded(list) })
    }

    /// The fewest members that meet a share of more than half of the live ones. The smaller side of a
    /// partition detects the failures one by one, and could meanwhile have most of those that are left.
    fn majority(&self, requirement: &Requirement, members: &[Member]) -> Option<u32> {
        let Requirement { recipients, share, trust_member_list, at_least, .. } = requirement;
        let applies = recipients.only_live && !recipients.is_filtered() && !trust_member_list;
        (applies && at_least.is_none() && *share > 0.5).then(|| {
            let Counts { known, expected, .. } = self.count(members);
            known.max(expected) / 2 + 1
        })
    }

    fn count(&self, members: &[Member]) -> Counts {
        let live = members.iter().filter(|member| member.is_live()).count() as u32;
        let known = live + missing(members).count() as u32;
        let absent = self.remembered.absent(members).len() as u32;
        let expected = self.config.expected_size.or(self.joining.expected_size());
        Counts { live, known, expected: expected.unwrap_or(known + absent) }
    }

    /// The size that the node is configured to expect, or remembers.
    pub(super) fn expected_size(&self) -> Option<u32> {
        let remembered =
            || (!self.remembered.is_empty()).then(|| self.count(&self.members()).expected);
        self.config.expected_size.or_else(remembered)
    }

    /// Whether the node may be a restarted member without seeds that the others have yet to find. An
    /// expected size tells whether there are others, but not who they are.
    pub(super) fn awaits_former_members(&self) -> bool {
        !self.joining.is_done() && self.config.expected_size != Some(1) && self.has_just_started()
    }

    /// With an expected size, the node need not wait for former members to find it.
    pub(super) fn may_be_restarting(&self) -> bool {
        !self.joining.is_done() && self.config.expected_size.is_none() && self.has_just_started()
    }
}

/// The share of this many recipients that meets a requirement.
pub(super) fn required_share(
    requirement: &Requirement,
    recipients: usize,
) -> Result<Millionths, SendError> {
    let share = requirement.wanted().in_ticks(TICK)?.share;
    requirement.at_least.map_or(Ok(share), |needed| share_for(needed.max(1), recipients as u32))
}

/// The share that is rounded up to `needed` of `known` recipients.
fn share_for(needed: u32, known: u32) -> Result<Millionths, SendError> {
    if known < needed {
        return Err(SendError::TooFewRecipients { known, needed });
    }
    Ok(Millionths((u64::from(Millionths::ONE.0) * u64::from(needed) / u64::from(known)) as u32))
}
