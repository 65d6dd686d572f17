//! Members announce their release and its capabilities in a tag, such as `rumormill=0.1.0/1f`: a version, and a bit
//! for each capability in hexadecimal. Later releases may append further fields, each after a slash.
//!
//! A member without the tag has none of them, as release f6fc386. But the tag never displaces those of the application,
//! so nothing is known of a member that has no space for it, or uses its key.

use alloc::format;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::Member;
use crate::protocols::membership::Profile;

const TAG: &str = "rumormill";

/// The bytes of a profile that must be free for the tag. All releases agree on it.
const SPACE: usize = 40;

/// A service that not every release has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Capability {
    /// It confirms that its application has [processed](super::Requirement::processed) a message.
    Processing,
    /// The [replicated map](super::map).
    Map,
    /// [Topics](super::topics).
    Topics,
    /// [Queries](super::queries).
    Queries,
    /// The statistics of [gauges](super::gauges).
    Statistics,
    /// It says which protocols it [hosts](super::hosting).
    Hosting,
}

impl Capability {
    /// In the order of their bits. New ones go to the end.
    const ALL: [Self; 6] =
        [Self::Processing, Self::Map, Self::Topics, Self::Queries, Self::Statistics, Self::Hosting];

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
        })
    }
}

/// Whether a profile of at most `limit` bytes can take the tag.
fn has_space(profile: &Profile, limit: usize) -> bool {
    profile.length() + SPACE <= limit && profile.tag(TAG).is_none()
}

/// Adds the tag of this release.
pub(super) fn announce(profile: Profile, limit: usize) -> Profile {
    let bits: u64 = Capability::ALL.map(Capability::bit).iter().sum();
    let text = format!("{}/{bits:x}", env!("CARGO_PKG_VERSION"));
    let announced = Profile::new(profile.name(), profile.tags().chain([(TAG, &*text)]));
    announced.ok().filter(|_| has_space(&profile, limit)).unwrap_or(profile)
}

/// The release and the bits, if this tag is an announcement.
pub(super) fn read<'a>((key, text): (&str, &'a str)) -> Option<(&'a str, u64)> {
    let mut fields = (key == TAG).then(|| text.split('/'))?;
    let release =
        fields.next().filter(|it| it.starts_with(|first: char| first.is_ascii_digit()))?;
    Some((release, u64::from_str_radix(fields.next()?, 16).ok()?))
}

impl Member {
    /// The version of rumormill that it runs. Release f6fc386 announces none, and neither does a member whose name and
    /// tags take more than 160 bytes.
    #[must_use]
    pub fn release(&self) -> Option<&str> {
        self.profile.tags().find_map(read).map(|(release, _)| release)
    }

    /// Those of its capabilities that this release knows. `None` if they are unknown.
    #[must_use]
    pub fn capabilities(&self) -> Option<Vec<Capability>> {
        let bits = self.capability_bits()?;
        Some(Capability::ALL.into_iter().filter(|it| bits & it.bit() != 0).collect())
    }

    /// Whether it is known not to have a capability. It then never counts for that service.
    #[must_use]
    pub fn lacks(&self, capability: Capability) -> bool {
        self.capability_bits().is_some_and(|bits| bits & capability.bit() == 0)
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
        let later = member(Profile::new("", [(TAG, "7.1.0/ff02/more")]).expect("it is valid"));
        assert_eq!(later.release(), Some("7.1.0"));
        assert_eq!(later.capabilities(), Some([Capability::Map].into()));
        let earlier = member(Profile::default());
        assert_eq!((earlier.release(), earlier.capabilities()), (None, Some(Vec::new())));
    }

    proptest! {
        #[test]
        fn this_release_lacks_nothing_and_keeps_the_tags_of_the_application(
            name in "x{0,180}",
            tags in prop::collection::btree_map("a|rumormill", "[0-9.a-z]{0,5}", 0..2),
        ) {
            let own = Profile::new(&name, tags.iter().map(|(key, text)| (&**key, &**text)))?;
            let it = member(announce(own.clone(), MAX_PROFILE));
            prop_assert!(it.tags().eq(own.tags()) && it.name() == name);
            prop_assert!(Capability::ALL.iter().all(|capability| !it.lacks(*capability)));
            prop_assert_eq!(it.release().is_some(), has_space(&own, MAX_PROFILE));
            prop_assert!(it.profile.length() <= own.length() + SPACE);
        }
    }
}
