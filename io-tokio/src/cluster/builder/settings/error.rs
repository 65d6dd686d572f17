//! Why a node does not start with its [`Settings`](super::Settings).

use std::fmt;
use std::time::Duration;

use super::{MAX_STALL_INTERVALS, parse};
#[cfg(feature = "tls")]
use crate::cluster::tls::TlsError;

/// Why a node does not start with its [`Settings`](super::Settings). The message names the keys to change.
#[derive(Debug)]
#[non_exhaustive]
pub enum SettingsError {
    /// `name` is the empty text.
    EmptyName,
    /// This item of `tag` lacks its key or its `=`.
    InvalidTag(String),
    /// Two items of `tag` have this key.
    RepeatedTag(String),
    /// `stall_timeout` exceeds this limit.
    StallTimeout(Duration),
    /// `linger` exceeds this gossip interval.
    Linger(Duration),
    /// Other hosts can reach the node, and it has neither a data directory nor `in_memory`.
    NoDataDir,
    /// `adopt_data_from` is set, but the node has no data directory.
    NothingToAdopt,
    /// `encryption` is set, but the node has no key.
    EncryptionWithoutKey,
    /// `forward_secrecy` is `require`, but the node would accept plaintext.
    SecrecyWithPlaintext,
    /// A key of mutual TLS is set, but the crate was built without the feature `tls`.
    TlsNotBuilt,
    /// A key of mutual TLS is set, and `transport` is `udp`.
    TlsOverUdp,
    /// Mutual TLS lacks these keys.
    IncompleteTls(Vec<&'static str>),
    /// The files of mutual TLS cannot be used.
    #[cfg(feature = "tls")]
    Certificates(TlsError),
}

impl SettingsError {
    /// The message, in which `spell` formats each key. The agent spells keys as flags.
    #[doc(hidden)]
    #[must_use]
    pub fn describe(&self, spell: fn(&str) -> String) -> String {
        match self {
            Self::EmptyName => {
                format!("the name is empty; leave {} out if the node needs none", spell("name"))
            }
            Self::InvalidTag(text) => format!("{text:?} is not a tag; {}", parse::TAG_ADVICE),
            Self::RepeatedTag(key) => {
                format!("two tags have the same key, `{key}`; a member has one value for each key")
            }
            Self::StallTimeout(longest) => format!(
                "{} exceeds {MAX_STALL_INTERVALS} gossip intervals; give at most {longest:?}, or a longer {}",
                spell("stall_timeout"),
                spell("gossip_interval")
            ),
            Self::Linger(longest) => format!(
                "{} exceeds the gossip interval; give at most {longest:?}, or a longer {}",
                spell("linger"),
                spell("gossip_interval")
            ),
            Self::NoDataDir => format!(
                "the node has no data directory, so stopping all nodes would erase the map; give each node its own {}. \
                 To keep the map only in memory instead, set {}",
                spell("data_dir"),
                spell("in_memory")
            ),
            Self::NothingToAdopt => format!(
                "{} needs the copied directory; give it with {}",
                spell("adopt_data_from"),
                spell("data_dir")
            ),
            Self::EncryptionWithoutKey => {
                format!("{} needs a key; give it with {}", spell("encryption"), spell("key_file"))
            }
            Self::SecrecyWithPlaintext => format!(
                "{} require needs a key, and {} require",
                spell("forward_secrecy"),
                spell("encryption")
            ),
            Self::TlsNotBuilt => {
                "this build cannot use mutual TLS; build rumormill with the feature `tls`".into()
            }
            Self::TlsOverUdp => format!("TLS needs TCP; leave {} out", spell("transport")),
            Self::IncompleteTls(missing) => {
                let missing: Vec<_> = missing.iter().map(|key| spell(key)).collect();
                format!("mutual TLS also needs {}", missing.join(" and "))
            }
            #[cfg(feature = "tls")]
            Self::Certificates(error) => error.to_string(),
        }
    }
}

impl fmt::Display for SettingsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(|key| format!("`{key}`")))
    }
}

impl std::error::Error for SettingsError {}
