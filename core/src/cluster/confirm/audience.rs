//! Selects the recipients of a confirmation, and decides how many of them must acknowledge.

use alloc::vec::Vec;

use rumormill_contract::SocketPeer;
use rumormill_contract::reach::Millionths;

use crate::cluster::config::TICK;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::{Member, Requirement, SendError};

/// The recipients of a confirmation, and the share of them that must acknowledge.
pub(crate) struct Audience {
    pub members: Vec<SocketPeer>,
    pub(crate) share: Millionths,
    /// The number of failed members that were excluded from the recipients.
    pub(crate) excluded: u32,
}

impl Audience {
    /// Selects the recipients of `requirement` from the member list.
    pub(crate) fn of(
        lifecycle: LifecycleView<'_>,
        requirement: &Requirement,
        list: &[Member],
    ) -> Result<Self, SendError> {
        let members = requirement.recipients.select(lifecycle, list);
        let mut share = required_share(requirement, members.len())?;
        if needs_majority(requirement) {
            share = share.max(share_for(lifecycle.count(list).majority(), members.len() as u32)?);
        }
        Ok(Self { members, share, excluded: requirement.recipients.excluded(list) })
    }
}

/// Checks that the member list is reliable enough to define the recipients.
pub(crate) fn check_list(
    lifecycle: LifecycleView<'_>,
    requirement: &Requirement,
    list: &[Member],
) -> Result<(), SendError> {
    if lifecycle.view.is_epoch_reused {
        Err(SendError::EpochReused)
    } else if lifecycle.view.is_overlay() {
        Err(SendError::Overlay)
    } else if requirement.trust_member_list || requirement.at_least.is_some() {
        Ok(())
    } else if !lifecycle.knows_all_members() {
        Err(SendError::NotJoined)
    } else {
        let uncertainty = lifecycle.uncertainty(requirement.recipients.only_live, list);
        uncertainty.map_or(Ok(()), |why| Err(SendError::Uncertain(why)))
    }
}

/// Whether the acknowledgements must also come from a majority of all members, live or not.
///
/// The smaller side of a partition detects the failures one by one. Without this rule, its own
/// members could make up "most of the live members" before it notices that it is a minority.
fn needs_majority(requirement: &Requirement) -> bool {
    let Requirement { recipients, share, trust_member_list, at_least, .. } = requirement;
    let applies = recipients.only_live && !recipients.is_filtered() && !trust_member_list;
    applies && at_least.is_none() && *share > 0.5
}

/// The share of the recipients that must acknowledge to meet `requirement`. `recipients` is their
/// number.
pub(crate) fn required_share(
    requirement: &Requirement,
    recipients: usize,
) -> Result<Millionths, SendError> {
    let share = requirement.delivery().in_ticks(TICK)?.share;
    requirement.at_least.map_or(Ok(share), |needed| share_for(needed.max(1), recipients as u32))
}

/// The share of `known` recipients that rounds up to `needed` acknowledgements.
fn share_for(needed: u32, known: u32) -> Result<Millionths, SendError> {
    if known < needed {
        return Err(SendError::TooFewRecipients { known, needed });
    }
    Ok(Millionths((u64::from(Millionths::ONE.0) * u64::from(needed) / u64::from(known)) as u32))
}
