//! Detects that the live members may be the minority side of a partition.

use alloc::collections::BTreeSet;

use crate::protocols::membership::Profile;
use crate::reach::Uncertainty;

/// Returns `None` if the live members outnumber the failed members, and `NoMajority` otherwise.
///
/// A failed member is not counted if a live member has the same name. The live member is then taken
/// to be the same node after a restart.
pub(super) fn check<'a>(
    live: impl Iterator<Item = &'a Profile> + Clone,
    failed: impl Iterator<Item = &'a Profile>,
) -> Option<Uncertainty> {
    let names: BTreeSet<_> = live.clone().map(Profile::name).filter(|it| !it.is_empty()).collect();
    let missing = failed.filter(|member| !names.contains(member.name())).count() as u32;
    let live = live.count() as u32;
    (missing >= live).then_some(Uncertainty::NoMajority { live, known: live + missing })
}
