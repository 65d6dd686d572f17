//! Marks stale answers, for example because the node is cut off from its cluster.

use std::fmt;

use rumormill_tokio::cluster::{NotReady, Stale, Uncertainty};
use serde::{Deserialize, Serialize};

/// The JSON form of [`Stale`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Staleness {
    /// A stable word for programs, such as `no_majority`.
    pub cause: String,
    /// A sentence for people.
    pub reason: String,
}

/// Accompanies a read of the map, and says whether the local replica is fresh.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MapMark {
    /// False before the first synchronization, while the replica is full or lagging, and while the node is cut off.
    pub synchronized: bool,
    /// Why keys may be missing or outdated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Staleness>,
}

impl MapMark {
    /// Explains why `synchronized` is false. The cause is unknown if it has ended during the read.
    pub fn reason(&self) -> &str {
        self.stale.as_ref().map_or("the replica may lack writes", |it| it.reason.as_str())
    }
}

impl Staleness {
    /// Converts the result of a freshness check. Returns `None` if the answer is fresh.
    pub fn of(freshness: Result<(), Stale>) -> Option<Self> {
        freshness.err().map(Self::from)
    }

    /// Formats `,"stale":...` for appending to a streamed JSON object. Returns an empty string for
    /// `None`.
    pub fn field(stale: Option<&Self>) -> String {
        stale.map(|it| format!(",\"stale\":{}", super::line(it).trim_end())).unwrap_or_default()
    }

    /// Formats a clause to append to an error such as "there is no such key". Returns an empty
    /// string for `None`.
    pub fn caveat(stale: Option<&Self>) -> String {
        stale.map(|it| format!("; {it}")).unwrap_or_default()
    }
}

impl From<Stale> for Staleness {
    fn from(stale: Stale) -> Self {
        use NotReady::{AddressLost, Closed, InvalidCertificate, Isolated, Silence, Unlisted};
        let cause = match stale {
            Stale::NotReady(Closed) => "closed",
            Stale::NotReady(
                Isolated | Silence | Unlisted | AddressLost(_) | InvalidCertificate,
            )
            | Stale::Uncertain(Uncertainty::Isolated) => "isolated",
            Stale::NotReady(_)
            | Stale::MembersUnsynchronized
            | Stale::Uncertain(Uncertainty::JustStarted) => "joining",
            Stale::Uncertain(Uncertainty::Resumed) => "paused",
            Stale::Uncertain(_) => "no_majority",
            Stale::Unanswered => "unanswered",
            Stale::Recovering | Stale::MapOutdated => "recovering",
            Stale::MapUnsynchronized => "unsynchronized",
            Stale::MapLagging => "lagging",
            Stale::MapFull => "full",
            _ => "other",
        };
        Self { cause: cause.into(), reason: stale.to_string() }
    }
}

impl fmt::Display for Staleness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the answer may be stale: {}", self.reason)
    }
}
