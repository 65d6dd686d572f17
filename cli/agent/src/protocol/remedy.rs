//! Tells an operator what to do when a node refuses to confirm because its member list may be incomplete.

use std::time::Duration;

use rumormill_tokio::cluster::{Cluster, Member, MemberState, Uncertainty};

/// The most absent members that an error names.
const NAMED: usize = 5;

/// A replacement often joins before the failure is declared, but at most this long before.
const DETECTION: Duration = Duration::from_secs(60);

pub(super) fn remedy(cluster: &Cluster, why: Uncertainty) -> String {
    match why {
        Uncertainty::JustStarted => "wait longer with --within, start a node that is meant to be alone with --expected-size 1".into(),
        Uncertainty::NoMajority { .. } => {
            "this may be a partition, so check firewalls and wait for the others; if they are gone for good, remove them with \
             `rumormill members forget --failed --force` and lower any --expected-size"
                .into()
        }
        Uncertainty::BelowExpectedSize { absent: 1.., .. } => format!(
            "check firewalls, and wait for the absent members: {}; if they are gone for good, remove them with \
             `rumormill members forget --failed`",
            names(&cluster.diagnostics().absent_members())
        ),
        Uncertainty::BelowExpectedSize { .. } => {
            "check firewalls, and wait for the other members; if they are gone for good, lower any --expected-size \
             and use `rumormill members forget` on those that `rumormill status` names as absent"
                .into()
        }
        Uncertainty::Isolated => "check firewalls, and wait for the other members".into(),
        _ => "wait for the other members".into(),
    }
}

/// A further sentence that says how to prevent the refusal in future. Empty if no setting would.
pub(super) fn prevention(cluster: &Cluster, why: Uncertainty) -> &'static str {
    let lacks_majority = matches!(why, Uncertainty::NoMajority { .. });
    if lacks_majority && cluster.config().scheduler.is_none() && has_new_names(&cluster.members()) {
        ". Members with new names have joined around the time of the failures. If a scheduler replaces crashed members, run all \
         members with --scheduler, so that the cluster forgets such members by itself"
    } else {
        ""
    }
}

/// Whether a member has joined under a new name since the first of the listed failures.
fn has_new_names(members: &[Member]) -> bool {
    let failed = Vec::from_iter(members.iter().filter(|it| it.state() == MemberState::Failed));
    let is_new = |member: &Member| {
        let started = Duration::from_millis(member.id().epoch().0);
        let follows = |it: &&Member| {
            it.id().epoch() < member.id().epoch() && it.changed() < started + DETECTION
        };
        let is_restart =
            failed.iter().any(|it| !it.name().is_empty() && it.name() == member.name());
        failed.iter().any(follows) && !is_restart
    };
    members.iter().filter(|it| it.is_live()).any(is_new)
}

fn names(members: &[Member]) -> String {
    let mut names = Vec::from_iter(members.iter().take(NAMED).map(Member::to_string));
    if members.len() > NAMED {
        names.push(format!("and {} more", members.len() - NAMED));
    }
    names.join(", ")
}
