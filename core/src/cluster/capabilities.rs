//! Capability negotiation between releases.
//!
//! Each member announces its release in the tag `rumormill`, such as
//! `0.1.3/ff/eu-west-1a/leaf/6500`. The fields are:
//!
//! 1. the version;
//! 2. one bit for each capability, in hexadecimal;
//! 3. the zone, which may be empty;
//! 4. `leaf`, if the member has a memory limit, or `mtu`, if it takes part in path MTU discovery;
//! 5. with a memory limit, the member's receive window for publications.
//!
//! Empty fields at the end are omitted. Later releases may append further fields.
//!
//! A member without the tag, such as an early build of 0.1.0, is taken to have no capabilities.
//! However, a node omits the tag if the application's tags leave no space for it, or use the same
//! key. In these two cases the member's capabilities are unknown.

use alloc::format;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::{Config, ConfigError, Member};
use crate::protocols::membership::Profile;

const TAG: &str = "rumormill";

/// The free space, in bytes, that a profile (a member's name and tags) needs for the release tag.
/// This value must be the same in all releases.
const SPACE: usize = 40;

/// Marks a member that has no memory for large batches.
const LEAF: &str = "leaf";

/// Marks a member that takes part in path MTU discovery. This is not a [`Capability`], because it
/// depends on the member's settings and not only on its release.
const MTU: &str = "mtu";

/// A service that not every release has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Capability {
    /// The member confirms that its application has [processed](super::Requirement::processed) a
    /// message.
    Processing,
    /// The [replicated map](super::map).
    Map,
    /// [Topics](super::topics).
    Topics,
    /// [Queries](super::queries).
    Queries,
    /// The statistics of [gauges](super::gauges).
    Statistics,
    /// The member announces which protocols it [hosts](super::hosting).
    Hosting,
    /// The member reads and forwards batches of publications and map writes. Members without this
    /// capability get their copies directly from the sender.
    Relaying,
    /// The member reads batches that hold several topics. Members without this capability get one
    /// batch per topic.
    Multiplexing,
    /// The member can hand [shards](super::placement) over through a third member, and forwards
    /// such handovers for others.
    Forwarding,
    /// The member's control messages overtake its bulk data. Publishers wait longer for the
    /// acknowledgements of a member without this capability.
    Overtaking,
    /// The member's replica of the map learns when a writer has left it behind, and then marks its
    /// reads as stale. Writers wait for members without this capability. The member also answers several
    /// anti-entropy queries at once.
    Watermarks,
    /// The member moves to the parent that the origin of a busy broadcast stream assigns to it. Members
    /// without this capability keep their parents, whatever the zones of these parents are.
    Moving,
    /// The member tells a node that copies its list how long ago members failed or left. It also answers a
    /// new member that [replaces](Config::replace_crashed) a crashed one.
    Turnover,
    /// The member always answers a node that asks for a comparison of their maps. It also tells a member
    /// when writes to the map skip that member.
    Currency,
    /// The member collects and relays the updates of members that [linger](Config::linger). Members without
    /// this capability get these updates in the ordinary way.
    Collecting,
    /// The member takes part in a test of [reachability](super::reachability).
    Reachability,
}

impl Capability {
    /// All capabilities, in the order of their bits. Append new ones.
    const ALL: [Self; 16] = [
        Self::Processing,
        Self::Map,
        Self::Topics,
        Self::Queries,
        Self::Statistics,
        Self::Hosting,
        Self::Relaying,
        Self::Multiplexing,
        Self::Forwarding,
        Self::Overtaking,
        Self::Watermarks,
        Self::Moving,
        Self::Turnover,
        Self::Currency,
        Self::Collecting,
        Self::Reachability,
    ];

    fn bit(self) -> u64 {
        1 << self as u32
    }
}

impl fmt::Display for Capability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Processing => "processing",
            Self::Map => "map",
            Self::Topics => "topics",
            Self::Queries => "queries",
            Self::Statistics => "statistics",
            Self::Hosting => "hosting",
            Self::Relaying => "relaying",
            Self::Multiplexing => "multiplexing",
            Self::Forwarding => "forwarding",
            Self::Overtaking => "overtaking",
            Self::Watermarks => "watermarks",
            Self::Moving => "moving",
            Self::Turnover => "turnover",
            Self::Currency => "currency",
            Self::Collecting => "collecting",
            Self::Reachability => "reachability",
        })
    }
}

/// Whether a profile of at most `limit` bytes can take the tag.
fn has_space(profile: &Profile, limit: usize) -> bool {
    profile.length() + SPACE <= limit && profile.tag(TAG).is_none()
}

/// Adds the release tag to `profile`.
///
/// The application's tags may use the same key, or leave too little space. A node without a zone
/// then omits the tag.
///
/// A node with a zone needs the tag to announce that zone. If space is short, it shortens the tag by
/// dropping the newest capabilities, the receive window or the mark `mtu`. It returns an error if the
/// tag still does not fit, or if the key is taken.
pub(super) fn announce(profile: Profile, config: &Config) -> Result<Profile, ConfigError> {
    let zone = &config.zone;
    let limit = config.membership().longest_profile();
    if zone.is_empty() && !has_space(&profile, limit) {
        return Ok(profile);
    }
    if profile.tag(TAG).is_some() {
        return Err(ConfigError::ReservedTag(TAG.into()));
    }
    let bits: u64 = Capability::ALL.map(Capability::bit).iter().sum();
    // A subscriber pauses its publishers at `backlog` unread bytes, and can buffer `capacity`
    // bytes. The window is the difference, so publications in flight still fit after a pause.
    let window = config.topics().capacity - config.topics().backlog;
    let role = if config.budget().is_limited() {
        &format!("{LEAF}/{window}")
    } else if config.discovers_mtu() {
        MTU
    } else {
        ""
    };
    let length = |text: &str| profile.length() + TAG.len() + text.len() + 2;
    let version = env!("CARGO_PKG_VERSION");
    let shorter_role = role.rsplit_once('/').map_or("", |(leaf, _window)| leaf);
    // Each further digit of the capabilities may not fit. So fall back to the bits of 0.1.5 and of 0.1.3,
    // with which the settings that worked in these releases still work.
    let choices = [
        (bits, role),
        (0xfff, role),
        (bits, shorter_role),
        (0xfff, shorter_role),
        (0xff, shorter_role),
    ];
    let texts = choices.map(|(bits, role)| format!("{version}/{bits:x}/{zone}/{role}"));
    let texts = texts.each_ref().map(|it| it.trim_end_matches('/'));
    let [.., shortest] = texts;
    let Some(text) = texts.into_iter().find(|it| length(it) <= limit) else {
        return Err(ConfigError::NoSpaceForZone { excess: length(shortest) - limit });
    };
    Ok(Profile::new(profile.name(), profile.tags().chain([(TAG, text)]))?)
}

/// Parses a release tag into the version and the capability bits. `None` for any other tag.
pub(super) fn read<'a>((key, text): (&str, &'a str)) -> Option<(&'a str, u64)> {
    let mut fields = (key == TAG).then(|| text.split('/'))?;
    let release =
        fields.next().filter(|it| it.starts_with(|first: char| first.is_ascii_digit()))?;
    Some((release, u64::from_str_radix(fields.next()?, 16).ok()?))
}

impl Member {
    /// The version of rumormill that the member runs. `None` for early 0.1.0, and for a member
    /// whose name and tags take more than 160 bytes.
    #[must_use]
    pub fn release(&self) -> Option<&str> {
        self.profile.tags().find_map(read).map(|(release, _)| release)
    }

    /// The member's capabilities, as far as this release defines them. `None` if they are unknown.
    #[must_use]
    pub fn capabilities(&self) -> Option<Vec<Capability>> {
        let bits = self.capability_bits()?;
        Some(Capability::ALL.into_iter().filter(|it| bits & it.bit() != 0).collect())
    }

    /// Whether the member is known to lack a capability. The corresponding service ignores such a
    /// member.
    #[must_use]
    pub fn lacks(&self, capability: Capability) -> bool {
        self.capability_bits().is_some_and(|bits| bits & capability.bit() == 0)
    }

    /// Whether the member is known to have a capability.
    pub(super) fn announces(&self, capability: Capability) -> bool {
        self.capability_bits().is_some_and(|bits| bits & capability.bit() != 0)
    }

    /// The member's [zone](Config::zone), if it has one.
    #[must_use]
    pub fn zone(&self) -> Option<&str> {
        self.announced(2).filter(|zone| !zone.is_empty())
    }

    /// As [`tag`](Self::tag), but a missing tag `zone` defaults to the member's zone. Members are
    /// selected and grouped by this value.
    #[must_use]
    pub fn tag_or_zone(&self, key: &str) -> Option<&str> {
        self.tag(key).or_else(|| self.zone().filter(|_| key == "zone"))
    }

    /// Whether the member is known to accept and forward large batches.
    pub(super) fn relays(&self) -> bool {
        self.announces(Capability::Relaying) && self.announced(3) != Some(LEAF)
    }

    /// Whether the member is known to take part in path MTU discovery, and so accepts datagrams
    /// larger than `max_datagram`.
    pub(super) fn discovers_mtu(&self) -> bool {
        self.announced(3) == Some(MTU)
    }

    /// Whether the member is known to accept and forward the relayed messages with which shards
    /// move between members.
    pub(super) fn forwards(&self) -> bool {
        self.relays() && !self.lacks(Capability::Forwarding)
    }

    /// The member's receive window for publications, in bytes. `None` without a memory limit.
    pub(super) fn window(&self) -> Option<u64> {
        self.announced(4)?.parse().ok()
    }

    /// The field with this index in the member's release tag.
    fn announced(&self, field: usize) -> Option<&str> {
        let (_, text) = self.profile.tags().find(|tag| read(*tag).is_some())?;
        text.split('/').nth(field)
    }

    fn capability_bits(&self) -> Option<u64> {
        let announced = self.profile.tags().find_map(read).map(|(_, bits)| bits);
        announced.or_else(|| has_space(&self.profile, self.profile_limit.into()).then_some(0))
    }
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use proptest::prelude::*;

    use super::*;
    use crate::SocketPeer;
    use crate::protocols::membership::MAX_PROFILE;

    fn member(profile: Profile) -> Member {
        let id = SocketPeer::contact(([192, 0, 2, 1], 1).into());
        Member { profile, profile_limit: MAX_PROFILE as u8, ..Member::new(id, Duration::ZERO) }
    }

    #[test]
    fn a_later_release_is_read_and_an_earlier_one_has_no_capabilities() {
        let later = member(Profile::new("", [(TAG, "7.1.0/ff000002/more")]).expect("it is valid"));
        assert_eq!(later.release(), Some("7.1.0"));
        assert_eq!(later.capabilities(), Some([Capability::Map].into()));
        let earlier = member(Profile::default());
        assert_eq!((earlier.release(), earlier.capabilities()), (None, Some(Vec::new())));
    }

    proptest! {
        #[test]
        fn a_zone_is_announced_or_refused_and_a_memory_limit_is_no_lack(
            name in "x{0,150}",
            zone in "|leaf|[a-z0-9-]{1,63}",
            memory_limit in prop::option::of(Just(256_000)),
        ) {
            let config = Config { name, zone, memory_limit, ..Config::default() };
            if let Ok(it) = config.announced_profile().map(member) {
                if config.name.len() + config.zone.len() + SPACE <= MAX_PROFILE {
                    prop_assert_eq!(it.window(), memory_limit.map(|_| 6500));
                }
                prop_assert_eq!(it.zone().unwrap_or_default(), config.zone);
                prop_assert_eq!(it.relays(), memory_limit.is_none());
                prop_assert!(!it.lacks(Capability::Relaying) && it.tags().next().is_none());
            } else {
                prop_assert!(config.validate().is_err());
                prop_assert!(config.name.len() + config.zone.len() + SPACE > MAX_PROFILE);
            }
        }

        #[test]
        fn this_release_lacks_nothing_and_keeps_the_tags_of_the_application(
            name in "x{0,180}",
            tags in prop::collection::btree_map("a|rumormill", "[0-9.a-z]{0,5}", 0..2),
        ) {
            let own = Profile::new(&name, tags.iter().map(|(key, text)| (&**key, &**text)))?;
            let it = member(announce(own.clone(), &Config::default())?);
            prop_assert_eq!(it.relays(), it.release().is_some());
            prop_assert!(it.tags().eq(own.tags()) && it.name() == name);
            prop_assert!(Capability::ALL.iter().all(|capability| !it.lacks(*capability)));
            prop_assert_eq!(it.release().is_some(), has_space(&own, MAX_PROFILE));
            prop_assert!(it.profile.length() <= own.length() + SPACE);
        }
    }
}
