//! Who counts for a confirmation.

use alloc::vec::Vec;

use crate::SocketPeer;
use crate::cluster::config::TICK;
use crate::cluster::lifecycle::{Counts, Standing};
use crate::cluster::{Member, Requirement, SendError};
use crate::reach::Millionths;

/// The recipients of a confirmation, and the share of them that meets it.
pub(crate) struct Audience {
    pub(crate) members: Vec<SocketPeer>,
    pub(crate) share: Millionths,
    /// The failed members that were left out.
    pub(crate) excluded: u32,
}

impl Audience {
    /// The recipients on this list.
    pub(crate) fn of(
        standing: Standing<'_>,
        requirement: &Requirement,
        list: &[Member],
    ) -> Result<Self, SendError> {
        let members = requirement.recipients.select(standing, list);
        let mut share = required_share(requirement, members.len())?;
        if needs_majority(requirement) {
            let Counts { known, expected, .. } = standing.count(list);
            share = share.max(share_for(known.max(expected) / 2 + 1, members.len() as u32)?);
        }
        Ok(Self { members, share, excluded: requirement.recipients.excluded(list) })
    }
}

/// Whether the member list is fit to define the recipients.
pub(crate) fn check_list(
    standing: Standing<'_>,
    requirement: &Requirement,
    list: &[Member],
) -> Result<(), SendError> {
    if standing.view.is_overlay() {
        Err(SendError::Overlay)
    } else if requirement.trust_member_list || requirement.at_least.is_some() {
        Ok(())
    } else if !standing.has_joined() {
        Err(SendError::NotJoined)
    } else {
        let uncertainty = standing.uncertainty(requirement.recipients.only_live, list);
        uncertainty.map_or(Ok(()), |why| Err(SendError::Uncertain(why)))
    }
}

/// More than half of the live members must be a majority of all. The smaller side of a partition
/// detects the failures one by one, and could meanwhile have most of those that are left.
fn needs_majority(requirement: &Requirement) -> bool {
    let Requirement { recipients, share, trust_member_list, at_least, .. } = requirement;
    let applies = recipients.only_live && !recipients.is_filtered() && !trust_member_list;
    applies && at_least.is_none() && *share > 0.5
}

/// The share of this many recipients that meets a requirement.
pub(crate) fn required_share(
    requirement: &Requirement,
    recipients: usize,
) -> Result<Millionths, SendError> {
    let share = requirement.delivery().in_ticks(TICK)?.share;
    requirement.at_least.map_or(Ok(share), |needed| share_for(needed.max(1), recipients as u32))
}

/// The share that is rounded up to `needed` of `known` recipients.
fn share_for(needed: u32, known: u32) -> Result<Millionths, SendError> {
    if known < needed {
        return Err(SendError::TooFewRecipients { known, needed });
    }
    Ok(Millionths((u64::from(Millionths::ONE.0) * u64::from(needed) / u64::from(known)) as u32))
}
