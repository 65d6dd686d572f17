//! Member metadata: a name and tags.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize, Serializer};

/// The maximum size of a profile in bytes: the name, plus the key, the value and two more bytes for
/// each tag.
///
/// The limit lets several profiles fit into one datagram.
pub const MAX_PROFILE: usize = 200;

/// A member's metadata: its name and tags. Clones share the text.
///
/// The text is the name, and then a line `key=value` for each tag, in the order of the keys.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Deserialize)]
#[serde(try_from = "String")]
#[doc(alias = "metadata")]
pub struct Profile(Option<Arc<str>>);

/// Why a profile is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BadProfile {
    /// The profile is longer than [`MAX_PROFILE`].
    #[error("name and tags take {length} bytes; at most {MAX_PROFILE} are allowed")]
    TooLong {
        /// The profile's length in bytes.
        length: usize,
    },
    /// A tag key is empty or contains `=`, or the name or a tag contains a line break.
    #[error("a tag key is empty or contains `=`, or the name or a tag contains a line break")]
    Unreadable,
    /// Two tags have the same key.
    #[error("two tags have the same key")]
    Repeated,
}

impl Profile {
    /// Creates a profile from a name, which may be empty, and key-value tags.
    ///
    /// # Errors
    /// If it is too long, if a key is empty, contains `=` or is repeated, or if the name or a tag
    /// contains a line break.
    pub fn new<'a>(
        name: &str,
        tags: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, BadProfile> {
        let mut tags: Vec<_> = tags.into_iter().collect();
        tags.sort_unstable();
        let mut text = String::from(name);
        for (key, value) in &tags {
            text.extend(["\n", key, "=", value]);
        }
        let has_break = |text: &str| text.contains('\n');
        let is_unreadable = |(key, value): &(&str, &str)| {
            has_break(key) || has_break(value) || key.contains('=') || key.is_empty()
        };
        if has_break(name) || tags.iter().any(is_unreadable) {
            return Err(BadProfile::Unreadable);
        }
        Self::read(&text)
    }

    /// Checks the text of a profile.
    pub(crate) fn read(text: &str) -> Result<Self, BadProfile> {
        if text.len() > MAX_PROFILE {
            return Err(BadProfile::TooLong { length: text.len() });
        }
        let mut last = "";
        for line in text.split('\n').skip(1) {
            let (key, _) = line.split_once('=').ok_or(BadProfile::Unreadable)?;
            if key <= last {
                return Err(if key.is_empty() {
                    BadProfile::Unreadable
                } else {
                    BadProfile::Repeated
                });
            }
            last = key;
        }
        Ok(Self((!text.is_empty()).then(|| Arc::from(text))))
    }

    /// The whole text.
    pub(crate) fn text(&self) -> &str {
        self.0.as_deref().unwrap_or_default()
    }

    /// The profile's length in bytes, as [`MAX_PROFILE`] counts it.
    #[must_use]
    pub fn length(&self) -> usize {
        self.text().len()
    }

    /// The name; empty if there is none.
    #[must_use]
    pub fn name(&self) -> &str {
        self.text().split('\n').next().unwrap_or_default()
    }

    /// The tags: keys and values, in the order of the keys.
    pub fn tags(&self) -> impl Iterator<Item = (&str, &str)> {
        self.text().split('\n').skip(1).filter_map(|line| line.split_once('='))
    }

    /// The value of the tag with this key.
    #[must_use]
    pub fn tag(&self, key: &str) -> Option<&str> {
        self.tags().find(|(known, _)| *known == key).map(|(_, value)| value)
    }
}

impl fmt::Debug for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text().fmt(f)
    }
}

impl Serialize for Profile {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.text())
    }
}

impl TryFrom<String> for Profile {
    type Error = BadProfile;

    fn try_from(text: String) -> Result<Self, BadProfile> {
        Self::read(&text)
    }
}
