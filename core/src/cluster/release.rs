//! The *release tag*, in which a member announces its version and what it accepts.
//!
//! The tag has the key `rumormill`, and a value such as `0.2.0/ffff/eu-west-1a/leaf/6500`. The fields are:
//!
//! 1. the version;
//! 2. one bit for each capability, in hexadecimal;
//! 3. the zone, which may be empty;
//! 4. `leaf`, if the member has a memory limit, or `mtu`, if it takes part in path MTU discovery;
//! 5. with a memory limit, the member's receive window for publications.
//!
//! Empty fields at the end are omitted. Later releases may append further fields.
//!
//! A node omits the tag if the application's tags leave no space for it, or use the same key. Such a
//! member may have a memory limit, so it gets no large batches. It takes part in every service.

use alloc::format;

use rumormill_protocols::protocols::membership::Profile;

use super::{Config, ConfigError, Member};
use crate::cluster::config::layers::MachineSettings;

const TAG: &str = "rumormill";

/// The free space, in bytes, that a profile (a member's name and tags) needs for the release tag.
const SPACE: usize = 40;

/// Marks a member that has no memory for large batches.
const LEAF: &str = "leaf";

/// Marks a member that takes part in path MTU discovery.
const MTU: &str = "mtu";

/// The capabilities, in the order of their bits. Every supported release has all of them. They are
/// still announced, because a node of 0.1.7 leaves a member out of each service whose bit it lacks.
const CAPABILITIES: [&str; 16] = [
    "processing",
    "map",
    "topics",
    "queries",
    "statistics",
    "hosting",
    "relaying",
    "multiplexing",
    "forwarding",
    "overtaking",
    "watermarks",
    "moving",
    "turnover",
    "currency",
    "collecting",
    "reachability",
];

/// The version of this release, and a shorter form without its patch number.
const VERSION: &str = env!("CARGO_PKG_VERSION");
const SHORT_VERSION: &str =
    concat!(env!("CARGO_PKG_VERSION_MAJOR"), ".", env!("CARGO_PKG_VERSION_MINOR"));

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
/// dropping the patch number, and then the receive window or the mark `mtu`. It returns an error if
/// the tag still does not fit, or if the key is taken.
pub(super) fn announce(profile: Profile, config: &Config) -> Result<Profile, ConfigError> {
    let zone = &config.zone;
    let limit = config.membership().longest_profile();
    if zone.is_empty() && !has_space(&profile, limit) {
        return Ok(profile);
    }
    if profile.tag(TAG).is_some() {
        return Err(ConfigError::ReservedTag(TAG.into()));
    }
    let bits = (1_u64 << CAPABILITIES.len()) - 1;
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
    let shorter_role = role.rsplit_once('/').map_or("", |(leaf, _window)| leaf);
    let choices = [(VERSION, role), (SHORT_VERSION, role), (SHORT_VERSION, shorter_role)];
    let texts = choices.map(|(version, role)| format!("{version}/{bits:x}/{zone}/{role}"));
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
    /// The version of rumormill that the member runs. `None` for a member whose name and tags take
    /// more than 160 bytes.
    #[must_use]
    pub fn release(&self) -> Option<&str> {
        self.profile.tags().find_map(read).map(|(release, _)| release)
    }

    /// The names of the capabilities that the member announces. `None` if it announces no
    /// [release](Self::release).
    #[must_use]
    pub fn capabilities(&self) -> Option<impl Iterator<Item = &'static str>> {
        let (_, bits) = self.profile.tags().find_map(read)?;
        let numbered = CAPABILITIES.into_iter().enumerate();
        Some(numbered.filter(move |(bit, _)| bits & (1 << bit) != 0).map(|(_, name)| name))
    }

    /// Whether the member announces a release before 0.1.7, with which this release cannot work.
    pub(super) fn is_outdated(&self) -> bool {
        let patch = self.release().and_then(|it| it.strip_prefix("0.1."));
        patch.and_then(|it| it.parse::<u32>().ok()).is_some_and(|patch| patch < 7)
    }

    /// Whether the member is known to understand the acknowledgement of a leaving node.
    pub(super) fn reads_leaving_acks(&self) -> bool {
        self.release().is_some_and(|it| it != "0.1" && !it.starts_with("0.1."))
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
        self.release().is_some() && self.announced(3) != Some(LEAF)
    }

    /// Whether the member is known to take part in path MTU discovery, and so accepts datagrams
    /// larger than `max_datagram`.
    pub(super) fn discovers_mtu(&self) -> bool {
        self.announced(3) == Some(MTU)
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
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use proptest::prelude::*;
    use rumormill_contract::SocketPeer;
    use rumormill_protocols::protocols::membership::MAX_PROFILE;

    use super::*;

    fn member(profile: Profile) -> Member {
        let id = SocketPeer::contact(([192, 0, 2, 1], 1).into());
        Member { profile, is_described: true, ..Member::new(id, Duration::ZERO) }
    }

    fn announcing(text: &str) -> Member {
        member(Profile::new("", [(TAG, text)]).expect("it is valid"))
    }

    #[test]
    fn a_later_release_is_read() {
        let later = announcing("7.1.0/ff000002/more");
        assert_eq!(later.release(), Some("7.1.0"));
        assert!(later.capabilities().is_some_and(|it| it.eq(["map"])));
    }

    #[test]
    fn only_releases_before_0_1_7_are_outdated() {
        for release in ["0.1.0", "0.1.6"] {
            assert!(announcing(&format!("{release}/ff")).is_outdated(), "{release}");
        }
        for release in ["0.1.7", "0.1.10", "0.10.1", "1.1.0", VERSION, SHORT_VERSION] {
            assert!(!announcing(&format!("{release}/ffff")).is_outdated(), "{release}");
        }
        assert!(!member(Profile::default()).is_outdated());
    }

    #[test]
    fn only_releases_after_0_1_read_leaving_acks() {
        for release in ["0.1", "0.1.7", "0.1.10"] {
            assert!(!announcing(&format!("{release}/ffff")).reads_leaving_acks(), "{release}");
        }
        for release in ["0.10.1", "1.1.0", VERSION, SHORT_VERSION] {
            assert!(announcing(&format!("{release}/ffff")).reads_leaving_acks(), "{release}");
        }
        assert!(!member(Profile::default()).reads_leaving_acks());
    }

    /// Stored settings may leave exactly this much space.
    #[test]
    fn a_zone_fits_where_it_did_in_0_1_7() -> Result<(), ConfigError> {
        let tag = Profile::new("", [(TAG, "0.1.7/ff/eu")])?;
        let name = "x".repeat(MAX_PROFILE - tag.length());
        let config = Config { name, zone: "eu".into(), ..Config::default() };
        let it = member(config.announced_profile()?);
        assert_eq!(it.profile.length(), MAX_PROFILE);
        assert_eq!(it.zone(), Some("eu"));
        assert_eq!(it.capabilities().map(Iterator::count), Some(16));
        Ok(())
    }

    proptest! {
        #[test]
        fn a_zone_is_announced_or_refused(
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
                prop_assert!(it.tags().next().is_none());
            } else {
                prop_assert!(config.validate().is_err());
                prop_assert!(config.name.len() + config.zone.len() + SPACE > MAX_PROFILE);
            }
        }

        #[test]
        fn the_release_tag_keeps_the_tags_of_the_application(
            name in "x{0,180}",
            tags in prop::collection::btree_map("a|rumormill", "[0-9.a-z]{0,5}", 0..2),
        ) {
            let own = Profile::new(&name, tags.iter().map(|(key, text)| (&**key, &**text)))?;
            let it = member(announce(own.clone(), &Config::default())?);
            prop_assert_eq!(it.relays(), it.release().is_some());
            prop_assert!(it.tags().eq(own.tags()) && it.name() == name);
            prop_assert_eq!(it.release().is_some(), has_space(&own, MAX_PROFILE));
            prop_assert!(it.profile.length() <= own.length() + SPACE);
        }
    }
}
