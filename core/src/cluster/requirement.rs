//! Which members must confirm a message.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::reach::DeliveryRequirement;

use super::lifecycle::LifecycleView;
use super::{Member, MemberState};

/// Selects the members whose acknowledgements count. The selection is applied to the sender's
/// member list at the time of sending, and may include the sender itself.
///
/// A broadcast is still delivered to every member, whereas a query goes only to the selected
/// members.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[must_use]
pub struct Recipients {
    tags: Vec<(String, String)>,
    /// A name or an address.
    member: Option<String>,
    pub(super) only_live: bool,
}

impl Recipients {
    /// All members, including failed ones, since a failed member may still run behind a partition.
    /// A failed member stops counting when:
    ///
    /// - a process with its name or address replaces it;
    /// - it is [forgotten](super::Endpoint::forget); or
    /// - its [retention](super::Config::member_retention) expires.
    ///
    /// If a known member moves to the address of a failed member, confirmations still wait for the
    /// failed member.
    ///
    /// Without an [expected size](super::Config::expected_size), this means all members on the
    /// sender's list. That list can lack a member in these cases:
    ///
    /// - The member has joined without reaching the sender for two probe intervals, and gossip
    ///   about it has not arrived yet.
    /// - The member has joined on the other side of a partition that has not healed, or has only
    ///   just healed.
    /// - A partition has outlasted the retention, so the members of the other side have dropped off
    ///   the list.
    /// - The member belongs to a second cluster, which some nodes have founded by mistake.
    pub fn all() -> Self {
        Self::default()
    }

    /// The members that are alive or suspected when the call begins. During a partition this covers only the
    /// sender's side, so a node that sees no majority [refuses](super::Uncertainty::NoMajority) to send.
    ///
    /// Just after a partition, a node on the smaller side still lists unreachable members as live.
    /// So with a share above 0.5, a majority of the whole cluster must acknowledge, too. That rule
    /// does not apply if the recipients are narrowed to a tag or to one member.
    pub fn live() -> Self {
        Self { only_live: true, ..Self::default() }
    }

    /// [All](Self::all) members with this [tag](Member::tag_or_zone).
    pub fn tag(key: impl Into<String>, value: impl Into<String>) -> Self {
        Self::all().with_tag(key, value)
    }

    /// Narrows the recipients to the members that also have this tag.
    pub fn with_tag(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.tags.push((key.into(), value.into()));
        self
    }

    /// The member with this name or address.
    pub fn member(member: impl Into<String>) -> Self {
        Self::all().with_member(member)
    }

    /// Narrows the recipients to the member with this name or address.
    pub fn with_member(self, member: impl Into<String>) -> Self {
        Self { member: Some(member.into()), ..self }
    }

    /// Counts the failed members that match this selection, but are left out because it is
    /// restricted to [live](Self::live) members.
    #[must_use]
    pub fn excluded(&self, members: &[Member]) -> u32 {
        let failed = members.iter().filter(|member| member.state == MemberState::Failed);
        failed.filter(|member| self.only_live && self.matches(member)).count() as u32
    }

    fn matches(&self, member: &Member) -> bool {
        let is_it = |text: &String| member.name() == text || text.parse() == Ok(member.address());
        self.tags.iter().all(|(key, value)| member.tag_or_zone(key) == Some(value))
            && self.member.as_ref().is_none_or(is_it)
    }

    pub(super) fn is_filtered(&self) -> bool {
        !self.tags.is_empty() || self.member.is_some()
    }

    pub(super) fn is_one_member(&self) -> bool {
        self.member.is_some()
    }

    pub(super) fn matching<'a>(
        &self,
        lifecycle: LifecycleView<'_>,
        members: &'a [Member],
    ) -> impl Iterator<Item = &'a Member> {
        lifecycle
            .counted(members)
            .filter(|it| (it.is_live() || !self.only_live) && self.matches(it))
    }

    pub(super) fn select(
        &self,
        lifecycle: LifecycleView<'_>,
        members: &[Member],
    ) -> Vec<SocketPeer> {
        self.matching(lifecycle, members).map(Member::id).collect()
    }
}

/// Short for [`Recipients::tag`].
pub fn tag(key: impl Into<String>, value: impl Into<String>) -> Recipients {
    Recipients::tag(key, value)
}

/// Selects a member by its address.
impl From<&Member> for Recipients {
    fn from(member: &Member) -> Self {
        Self::member(member.address().to_string())
    }
}

/// Short for [`Recipients::all`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct All;

impl From<All> for Recipients {
    fn from(All: All) -> Self {
        Self::all()
    }
}

/// Short for [`Recipients::live`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Live;

impl From<Live> for Recipients {
    fn from(Live: Live) -> Self {
        Self::live()
    }
}

/// A delivery requirement. By default, all members must acknowledge within ten seconds.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct Requirement {
    /// The members that count.
    pub recipients: Recipients,
    /// The share of the recipients that must have the message, above 0 and up to 1.
    pub share: f64,
    /// The number of recipients that must have the message, instead of a share; 0 counts as 1. This
    /// works even if the member list may be incomplete.
    pub at_least: Option<u32>,
    /// Whether a member counts only when its application has [acknowledged](super::Endpoint::acknowledge)
    /// the message. The sender counts at once.
    pub processed: bool,
    /// Whether to select the recipients from the current member list even if the node has not
    /// joined, or the list [may be incomplete](super::Uncertainty).
    pub trust_member_list: bool,
    /// The maximum probability that the outcome [`Met`](rumormill_contract::reach::Outcome::Met) is wrong. With
    /// 0, every recipient is asked to acknowledge. A higher value lets the sender ask only a random
    /// sample in a large cluster.
    pub error_probability: f64,
    /// The maximum time to wait for acknowledgements before reporting the outcome.
    pub timeout: Duration,
}

impl Requirement {
    /// Whether both requirements wait for the same acknowledgements, whatever their timeouts.
    pub(super) fn awaits_same(&self, other: &Self) -> bool {
        (&self.recipients, self.share, self.at_least, self.processed)
            == (&other.recipients, other.share, other.at_least, other.processed)
    }

    pub(super) fn delivery(&self) -> DeliveryRequirement {
        DeliveryRequirement {
            share: self.share,
            doubt: self.error_probability,
            within: self.timeout,
        }
    }
}

impl Default for Requirement {
    fn default() -> Self {
        Recipients::all().into()
    }
}

impl From<Recipients> for Requirement {
    fn from(recipients: Recipients) -> Self {
        Self {
            recipients,
            share: 1.0,
            at_least: None,
            processed: false,
            trust_member_list: false,
            error_probability: 0.0,
            timeout: Duration::from_secs(10),
        }
    }
}
