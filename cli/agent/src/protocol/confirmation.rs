//! Delivery confirmation: how a client states which members must receive a message or a write, and
//! how the result is reported.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::ops::Not;
use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::reach::{DeliveryRequirement, Millionths, Outcome, Reach};
use rumormill_tokio::Sent;
use rumormill_tokio::cluster::map::{Write, WriteError};
use rumormill_tokio::cluster::topics::Publish;
use rumormill_tokio::cluster::{Cluster, Recipients, Requirement, SendError, ServiceError};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::remedy::{prevention, remedy};
use super::status::State;
use crate::protocol::advice::{advise_caller, advise_sender};

/// The delivery requirement of a message or a write.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Confirmation {
    /// The share of the recipients that must have the message or write.
    pub share: f64,
    /// The acceptable probability that the requirement is wrongly reported as met. 0 demands
    /// certainty.
    #[serde(default)]
    pub doubt: f64,
    pub within_ms: u64,
    /// The tags that select the recipients. Without any, all members are recipients.
    #[serde(default)]
    pub tags: BTreeMap<String, String>,
    /// Whether failed members are recipients, too.
    #[serde(default)]
    pub all: bool,
    /// The number of members that must have the message or write. Replaces the share.
    pub at_least: Option<NonZeroU32>,
    /// Whether the applications must have processed the message.
    #[serde(default)]
    pub processed: bool,
    /// Whether the members must have stored the write.
    #[serde(default)]
    pub stored: bool,
    /// Whether to send even if the node's member list may be incomplete.
    #[serde(default)]
    pub trust_list: bool,
}

impl Confirmation {
    /// The default timeout.
    pub const WITHIN: Duration = Duration::from_secs(10);

    /// Requires all live members, with certainty.
    pub fn of_all(within: Duration) -> Self {
        let within_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
        Self { share: 1.0, within_ms, ..Self::default() }
    }

    pub fn wanted(&self) -> DeliveryRequirement {
        let within = Duration::from_millis(self.within_ms);
        DeliveryRequirement { share: self.share, doubt: self.doubt, within }
    }

    /// Sends a message, and waits for the outcome. An error says why it was not sent.
    pub async fn send(
        &self,
        cluster: &Cluster,
        message: Bytes,
    ) -> Result<(Proof, Outcome<SocketPeer>), String> {
        if self.stored {
            return Err("`stored` applies only to writes of the map; leave `stored` out".into());
        }
        let requirement = self.requirement();
        let send = cluster.send(message).require(requirement.clone());
        let sent = send
            .start()
            .await
            .map_err(|error| self.explain(cluster, error, "the message was not sent"))?;
        let (proof, outcome) = Proof::wait(cluster, &sent, &requirement.recipients).await;
        Ok((Proof { processed: self.processed, ..proof }, outcome))
    }

    /// Publishes a message, and waits for the outcome. If the topic has no subscriber, the outcome
    /// is `Missed`, with 0 of 0 members.
    pub async fn publish(&self, cluster: &Cluster, publish: Publish) -> Result<Proof, String> {
        if self.stored || self.doubt != 0.0 {
            return Err("`stored` and `doubt` do not apply to topics; leave them out".into());
        }
        let requirement = self.requirement();
        let begun = Instant::now();
        let publish = publish.require(requirement.clone());
        let sent = publish.start().await;
        let failed = requirement.recipients.excluded(&cluster.members());
        let outcome = match sent {
            Ok(outcome) => outcome.await,
            Err(ServiceError::NoSubscribers) => Outcome::Missed(Reach {
                have: 0,
                of: 0,
                doubt: Millionths::ZERO,
                silent: Vec::new(),
            }),
            Err(ServiceError::Members(why)) => {
                return Err(self.explain(cluster, why, "the message was not sent"));
            }
            Err(error) => return Err(advise_caller(error)),
        };
        Ok(Proof::at(cluster, None, &outcome, begun.elapsed(), failed))
    }

    /// Rejects options that apply only to messages.
    pub fn check_for_write(&self) -> Result<(), String> {
        if self.processed || self.doubt != 0.0 {
            return Err("`processed` and `doubt` are for messages; leave them out".into());
        }
        self.wanted().in_ticks(Duration::from_millis(1)).map(drop).map_err(|it| it.to_string())
    }

    /// Checks that the member list is complete enough to confirm a write now.
    pub fn check_members(&self, cluster: &Cluster) -> Result<(), WriteError> {
        let checked = match self.at_least {
            Some(_) => Ok(()),
            None => cluster.check_members(&self.requirement()),
        };
        checked.inspect_err(|_| cluster.count_refusal()).map_err(WriteError::Unconfirmable)
    }

    /// Makes a write, and waits for the outcome.
    pub async fn write(&self, cluster: &Cluster, write: Write) -> Result<Proof, WriteError> {
        let requirement = self.requirement();
        let begun = Instant::now();
        let write = if self.stored { write.stored() } else { write };
        let write = cluster.map().write(write).require(requirement.clone());
        let confirming = write.start().await?;
        let failed = requirement.recipients.excluded(&cluster.members());
        let outcome = confirming.await;
        let time = begun.elapsed();
        // Normally `Missed` is reported only at the timeout. An earlier `Missed` means that some
        // members can never confirm, because they cannot store the map.
        let is_missed_early = matches!(outcome, Outcome::Missed(_)) && time < self.wanted().within;
        Ok(Proof {
            stored: self.stored,
            no_data_dir: self.stored && is_missed_early,
            store_error: self.stored.then(|| cluster.map().status().store_error).flatten(),
            ..Proof::at(cluster, None, &outcome, time, failed)
        })
    }

    /// Why a write with this requirement was not made.
    pub fn explain_for_write(&self, cluster: &Cluster, error: SendError) -> String {
        const REFUSED: &str = "the write was not made";
        let reason = match error {
            SendError::Uncertain(_) => return self.explain(cluster, error, REFUSED),
            SendError::Overlay => {
                "a node of an overlay cannot count the members; use --at-least".into()
            }
            SendError::TooFewRecipients { known, needed, .. } => {
                format!(
                    "{needed} members must have it, but only {known} count; wait, or require fewer"
                )
            }
            error => self.explain(cluster, error, REFUSED),
        };
        format!("{REFUSED}: {reason}")
    }

    fn requirement(&self) -> Requirement {
        let members = if self.all { Recipients::all() } else { Recipients::live() };
        let tagged = self.tags.iter().fold(members, |all, (key, value)| all.with_tag(key, value));
        let mut requirement = Requirement::from(tagged);
        requirement.share = self.share;
        requirement.at_least = self.at_least.map(Into::into);
        requirement.error_probability = self.doubt;
        requirement.timeout = self.wanted().within;
        requirement.processed = self.processed;
        requirement.trust_member_list = self.trust_list;
        requirement
    }

    /// Describes an error, with advice that names the flags of `rumormill send`. `refused` is a
    /// clause that states the consequence, such as "the message was not sent".
    fn explain(&self, cluster: &Cluster, error: SendError, refused: &str) -> String {
        let tags: Vec<_> = self.tags.iter().map(|(key, value)| format!("{key}={value}")).collect();
        match error {
            SendError::NoRecipients => {
                let live = if self.all { "" } else { "live " };
                format!("no {live}member has the tag {}", tags.join(" and the tag "))
            }
            SendError::Uncertain(why) => {
                format!("{why}, so {refused}; {}, or {TRUST}", remedy(cluster, why))
                    + prevention(cluster, why)
            }
            SendError::NotJoined => format!("{}, or {TRUST}", advise_sender(error)),
            error => advise_sender(error),
        }
    }
}

/// The hint that tells the user how to send despite a possibly incomplete member list.
pub const TRUST: &str = "count the members that it knows with --trust-list";

/// The result of a delivery confirmation.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Proof {
    /// The sender: its address, `#` and its epoch.
    pub origin: String,
    /// The sequence number of a broadcast message. `None` for writes and for messages on a topic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<u64>,
    pub outcome: Kind,
    /// A lower bound on the number of members that have the message or write.
    pub have: u32,
    /// The number of recipients.
    pub of: u32,
    /// The number of members that were left out of the recipients, because they were listed as
    /// failed at the time of sending.
    pub failed: u32,
    /// Whether `have` counts the members that have processed the message.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub processed: bool,
    /// Whether `have` counts the members that have stored the write.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub stored: bool,
    /// Whether the requirement was missed because too many members have no data directory.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub no_data_dir: bool,
    /// The error of this node's own disk, if any. Set only if the requirement included `stored`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_error: Option<String>,
    /// The probability that `have` is too high.
    pub doubt: f64,
    /// The time until the outcome.
    pub seconds: f64,
    /// The members whose acknowledgement was requested and is missing.
    pub silent: Vec<String>,
    /// If the requirement was missed, the states of the `silent` members that the node still knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub states: Option<BTreeMap<String, State>>,
}

/// Whether a delivery requirement was met, is still undecided (`Open`), or was missed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    Met,
    Open,
    Missed,
}

impl Proof {
    /// Waits for the outcome of a message that has just been sent.
    pub async fn wait(
        cluster: &Cluster,
        sent: &Sent,
        recipients: &Recipients,
    ) -> (Self, Outcome<SocketPeer>) {
        let begun = Instant::now();
        let failed = recipients.excluded(&cluster.members());
        let outcome = sent.outcome().await;
        (Self::at(cluster, Some(sent.number()), &outcome, begun.elapsed(), failed), outcome)
    }

    /// Converts the outcome of one of this node's messages or writes. Member names are looked up in
    /// the node's member list.
    pub fn at(
        cluster: &Cluster,
        sequence: Option<u64>,
        outcome: &Outcome<SocketPeer>,
        time: Duration,
        failed: u32,
    ) -> Self {
        let is_missed = matches!(outcome, Outcome::Missed(_));
        let states = is_missed.then(|| Self::states_of(&outcome.reach().silent, cluster, cluster));
        let name = |&id: &SocketPeer| member_name(cluster, id);
        Self { failed, states, ..Self::of((cluster.id(), sequence), outcome, time, name) }
    }

    /// The states in which `observer` sees these members, under the names that `sender` has for them.
    pub fn states_of(
        members: &[SocketPeer],
        sender: &Cluster,
        observer: &Cluster,
    ) -> BTreeMap<String, State> {
        let absent = observer.diagnostics().absent_members();
        let entry = |&id: &SocketPeer| {
            let member =
                observer.member(id).or_else(|| absent.iter().find(|it| it.id() == id).cloned())?;
            Some((member_name(sender, id), member.state().into()))
        };
        members.iter().filter_map(entry).collect()
    }

    /// The outcome of message number `sequence` of a node.
    pub fn of(
        (origin, sequence): (SocketPeer, Option<u64>),
        outcome: &Outcome<SocketPeer>,
        time: Duration,
        name: impl Fn(&SocketPeer) -> String,
    ) -> Self {
        let Reach { have, of, doubt, silent } = outcome.reach();
        let mut silent: Vec<_> = silent.iter().map(name).collect();
        silent.sort_unstable();
        let outcome = match outcome {
            Outcome::Met(_) => Kind::Met,
            Outcome::Missed(_) => Kind::Missed,
            Outcome::Open(_) => Kind::Open,
        };
        Self {
            origin: origin.to_string(),
            sequence,
            outcome,
            have: *have,
            of: *of,
            failed: 0,
            processed: false,
            stored: false,
            no_data_dir: false,
            store_error: None,
            doubt: (*doubt).into(),
            seconds: time.as_secs_f64(),
            silent,
            states: None,
        }
    }
}

/// A member as [`Proof::silent`] lists it.
fn member_name(cluster: &Cluster, id: SocketPeer) -> String {
    cluster.member(id).map_or_else(|| id.address().to_string(), |it| it.to_string())
}
