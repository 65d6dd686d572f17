//! Selects the members to ask in a query or a statistics request.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use rumormill_contract::util::text::printable;
use rumormill_tokio::cluster::{self, Recipients, SendError, ServiceError};
use serde::{Deserialize, Serialize};

use super::confirmation::Confirmation;
use crate::protocol::advice::advise_caller;

/// Which members to ask, and how long to wait for them. By default, all live members are asked.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Selection {
    /// Selects only the members with all of these tags.
    pub tags: BTreeMap<String, String>,
    /// Selects only the member with this name or address, even if it has failed.
    pub member: Option<String>,
    /// Whether failed members count, too. They are reported as silent.
    pub all: bool,
    /// The time limit in milliseconds. `None` selects the default.
    pub within_ms: Option<u64>,
    /// Whether to fail instead of giving an answer that may be stale.
    pub refuse_stale: bool,
}

/// A member in a response.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Named {
    /// The member's id as `ADDRESS#EPOCH`. The epoch distinguishes restarts at the same address.
    pub peer: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
}

impl Selection {
    /// The time limit.
    pub fn within(&self) -> Duration {
        self.within_ms.map_or(Confirmation::WITHIN, Duration::from_millis)
    }

    pub fn recipients(&self) -> Recipients {
        let members = match &self.member {
            Some(member) => Recipients::member(member),
            None if self.all => Recipients::all(),
            None => Recipients::live(),
        };
        self.tags.iter().fold(members, |all, (key, value)| all.with_tag(key, value))
    }

    /// Formats the error of a request that could not be sent to any member.
    pub fn explain(&self, error: ServiceError) -> String {
        if error != ServiceError::Members(SendError::NoRecipients) {
            return advise_caller(error);
        }
        let member = self.member.iter().map(|member| format!("the name or address {member}"));
        let tags = self.tags.iter().map(|(key, value)| format!("the tag {key}={value}"));
        let live = if self.all || self.member.is_some() { "live or failed " } else { "live " };
        format!("no {live}member has {}", member.chain(tags).collect::<Vec<_>>().join(" and "))
    }
}

impl From<&cluster::Member> for Named {
    fn from(member: &cluster::Member) -> Self {
        Self { peer: member.id().to_string(), name: member.name().into() }
    }
}

/// Prints the member's name, or its address if it has no name.
impl fmt::Display for Named {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name[..] {
            "" => f.write_str(self.peer.split('#').next().unwrap_or_default()),
            name => f.write_str(&printable(name)),
        }
    }
}
