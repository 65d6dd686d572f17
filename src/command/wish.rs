//! How far a client wants its message to spread.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill::protocols::membership::Profile;
use rumormill::reach::Wanted;
use serde::{Deserialize, Serialize};

/// What is wanted of a message.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Wish {
    /// The share of the audience that must have it.
    pub(super) share: f64,
    /// The greatest probability that the answer is wrong.
    #[serde(default)]
    pub(super) doubt: f64,
    pub(super) within_ms: u64,
    /// The tags of the audience. Without any, it consists of all members.
    #[serde(default)]
    pub(super) tags: BTreeMap<String, String>,
}

impl Wish {
    /// All members, without doubt.
    pub(super) fn of_all(within: Duration) -> Self {
        let within_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
        Self { share: 1.0, doubt: 0.0, within_ms, tags: BTreeMap::new() }
    }

    pub(super) fn wanted(&self) -> Wanted {
        let within = Duration::from_millis(self.within_ms);
        Wanted { share: self.share, doubt: self.doubt, within }
    }

    /// Whether a member belongs to the audience.
    pub(super) fn includes(&self, profile: &Profile) -> bool {
        self.tags.iter().all(|(key, value)| profile.tag(key) == Some(value))
    }

    /// Why the audience is empty.
    pub(super) fn no_audience(&self) -> String {
        let tags: Vec<_> = self.tags.iter().map(|(key, value)| format!("{key}={value}")).collect();
        format!("no live member has the tag {}", tags.join(" and the tag "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_audience_has_all_tags_of_the_wish() {
        let profile =
            |tags: &[(&str, &str)]| Profile::new("a", tags.iter().copied()).expect("tags");
        let mut wish = Wish::of_all(Duration::from_secs(1));
        assert!(wish.includes(&profile(&[])));
        wish.tags = [("role", "web"), ("zone", "a")].map(|(k, v)| (k.into(), v.into())).into();
        assert!(wish.includes(&profile(&[("role", "web"), ("zone", "a"), ("x", "y")])));
        assert!(!wish.includes(&profile(&[("role", "web")])));
        assert!(!wish.includes(&profile(&[("role", "web"), ("zone", "b")])));
    }
}
