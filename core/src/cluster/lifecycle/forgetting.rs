//! Selects the members to forget. A forgotten member is declared gone for good, and no longer
//! counts for confirmations.
//!
//! Members are forgotten at an operator's request, or at the end of a *shortened retention*: a
//! `member_retention` below the default. This applies to failed members, and to *absent* members,
//! which the node remembers although they are not on the member list.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;
use core::{fmt, mem};

use rumormill_contract::util::text::printable;
use rumormill_contract::{Peer, SocketPeer};

use super::LifecycleView;
use crate::cluster::queries::Callee;
use crate::cluster::{Member, MemberState, Scheduler, Uncertainty};

/// Why no member was forgotten.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ForgetError {
    /// No member has this name, address or identity.
    #[error("no member has the name or address `{}`; check the member list", printable(.0))]
    Unknown(String),
    /// The member is live.
    #[error("{0} has not failed; stop it, and try again when it counts as failed")]
    NotFailed(Box<Member>),
    /// The node is a client, runs in an overlay, or has left.
    #[error("the node keeps no member list; do this on a member of the cluster")]
    NoList,
    /// The node may be on the smaller side of a partition, so the members that it lists as failed
    /// may still be running.
    #[error("{0}, so the others may only be cut off; if they are gone for good, force it")]
    Uncertain(Uncertainty),
    /// Most members have stopped answering, and not all of them count as failed yet.
    #[error(
        "most members do not answer, and the node is still probing them; try again in a minute"
    )]
    Probing,
}

/// The rule by which a node has [forgotten](crate::cluster::Event::Forgot) a failed member.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ForgetRule {
    /// The node has joined, and has [replaced](crate::cluster::Config::replace_crashed) the member.
    Replaced,
    /// The member's [retention](crate::cluster::Config::member_retention) has ended.
    Expired,
    /// The [complete seeds](Scheduler::CompleteSeeds) lack the member.
    Unlisted,
}

impl fmt::Display for ForgetRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Replaced => "this node has replaced it",
            Self::Expired => "its retention has ended",
            Self::Unlisted => "the seeds no longer list it",
        })
    }
}

/// The timers of a shortened retention.
#[derive(Default)]
pub(crate) struct Retention {
    /// For each failed or absent member, the time that has [counted](LifecycleView::counts_retention).
    gone_for: BTreeMap<SocketPeer, Duration>,
    /// The node's running time at the latest review.
    reviewed: Duration,
}

impl Retention {
    /// Counts the time since the latest review, but at most one probe interval. Returns the members whose
    /// shortened retention has ended.
    pub(crate) fn review(&mut self, lifecycle: LifecycleView<'_>) -> Vec<Member> {
        let view = lifecycle.view;
        let Some(intervals) = view.config.shortened_retention() else { return Vec::new() };
        let elapsed = view.running_time - mem::replace(&mut self.reviewed, view.running_time);
        if view.summary.failed == 0 && lifecycle.machine.remembered.is_empty() {
            self.gone_for.clear();
            return Vec::new();
        }
        let members = &view.members();
        let interval = view.config.probe_interval();
        let step = elapsed.min(interval) * u32::from(lifecycle.counts_retention(members));
        let mut failed = lifecycle.unlisted(members);
        failed.extend(members.iter().filter(|it| it.state == MemberState::Failed).cloned());
        let time = |id| self.gone_for.get(&id).map_or(step, |it| *it + step);
        self.gone_for = failed.iter().map(|it| (it.id, time(it.id))).collect();
        failed.retain(|member| self.gone_for[&member.id] > interval * intervals);
        failed
    }
}

impl LifecycleView<'_> {
    /// Whether a shortened retention runs. It usually needs a majority, or the smaller side of a
    /// partition would forget the larger side.
    fn counts_retention(self, members: &[Member]) -> bool {
        let is_ready = self.readiness().is_ok();
        let has_majority = is_ready && self.uncertainty(true, members).is_none();
        let needs_no_majority = self.view.config.scheduler == Some(Scheduler::PartialSeeds);
        let may_be_last = self.view.is_alone() && self.expected_size() == Some(1);
        let is_connected = is_ready && !self.view.is_alone();
        let is_current = !self.has_resumed() && !self.is_leaving();
        has_majority || needs_no_majority && is_current && (is_connected || may_be_last)
    }

    /// All failed and absent members. Unless `force` is set, this needs a reliable member list with
    /// a live majority.
    pub(crate) fn all_to_forget(self, force: bool) -> Result<Vec<Member>, ForgetError> {
        self.check_list()?;
        let members = self.view.members();
        let failed = self.failed(&members);
        match self.uncertainty(true, &members) {
            Some(why) if !force && !failed.is_empty() => Err(ForgetError::Uncertain(why)),
            _ => Ok(failed),
        }
    }

    /// The failed and absent members with this name, address or identity. If there are none, the
    /// matching members that have left.
    pub(crate) fn to_forget(self, member: &Callee) -> Result<Vec<Member>, ForgetError> {
        self.check_list()?;
        let mut named = self.view.members();
        named.extend(self.unlisted(&named));
        let text = match member {
            Callee::Id(id) => {
                named.retain(|it| it.id == *id);
                id.to_string()
            }
            Callee::Name(name) => {
                let address =
                    name.parse::<SocketAddr>().ok().map(|it| SocketPeer::contact(it).address());
                named.retain(|it| {
                    Some(it.address()) == address || !name.is_empty() && it.name() == name
                });
                name.clone()
            }
        };
        let is_missing = |it: &mut Member| it.state == MemberState::Failed || it.id.is_contact();
        let failed: Vec<_> = named.extract_if(.., is_missing).collect();
        match named.iter().find(|it| it.is_live()) {
            _ if !failed.is_empty() => Ok(failed),
            Some(live) => Err(ForgetError::NotFailed(Box::new(live.clone()))),
            None if named.is_empty() => Err(ForgetError::Unknown(text)),
            None => Ok(named),
        }
    }

    fn check_list(self) -> Result<(), ForgetError> {
        if self.is_leaving() || self.view.list().is_none() {
            Err(ForgetError::NoList)
        } else {
            Ok(())
        }
    }

    fn failed(self, members: &[Member]) -> Vec<Member> {
        let failed = members.iter().filter(|it| it.state == MemberState::Failed).cloned();
        failed.chain(self.absent(members)).collect()
    }
}
