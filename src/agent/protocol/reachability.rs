//! The JSON result of a test of which members reach each other.

use serde::{Deserialize, Serialize};

use super::selection::Named;
use crate::cluster::reachability::{self, Fault, Party};

/// The most members that one sentence of the conclusion names.
const NAMED: usize = 5;

/// The JSON form of [`reachability::Reachability`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reachability {
    /// Whether no link has a fault, and no member is silent, has failed, or is busy with another test.
    pub healthy: bool,
    /// The whole result in sentences, beginning with the gravest fault.
    pub conclusion: Vec<String>,
    pub findings: Vec<Finding>,
    /// The members that have taken part.
    pub members: Vec<Named>,
    /// `links[from][to]` is the link between the `members` with these indices, if it was tested.
    pub links: Vec<Vec<Option<Link>>>,
    pub untested: Vec<Untested>,
    /// The number of further members that were left out of the sample.
    pub unsampled: u32,
    /// When the test began, in milliseconds since 1970.
    pub started: u64,
}

/// The JSON form of [`reachability::Finding`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Finding {
    /// `separated`, `blocked`, `lossy` or `long_datagrams_lost`.
    pub fault: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss_percent: Option<u8>,
    pub from: End,
    pub to: End,
}

/// One member, or one zone. Without either, all tested members.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct End {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<Named>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

/// The JSON form of [`reachability::Link`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Link {
    pub sent: u32,
    pub received: u32,
    pub long_sent: u32,
    pub long_received: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rtt_ms: Option<f64>,
}

/// A member without a result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Untested {
    #[serde(flatten)]
    pub member: Named,
    /// `silent`, `failed`, `busy` or `earlier_release`.
    pub reason: String,
}

/// Each reason why a member has no result, with its name and its advice.
const REASONS: [(reachability::Untested, &str, &str, &str); 4] = {
    use reachability::Untested::{Busy, Failed, Silent, Unsupported};
    [
        (Silent, "silent", "no answer from", "check the process, its host and its firewall"),
        (
            Failed,
            "failed",
            "listed as failed, and silent:",
            "restart each such member, or run `rumormill members forget --failed`",
        ),
        (Busy, "busy", "not tested, because another test is running:", "try again in ten seconds"),
        (
            Unsupported,
            "earlier_release",
            "not tested, because of an earlier release:",
            "upgrade to test",
        ),
    ]
};

impl From<&reachability::Reachability> for Reachability {
    fn from(result: &reachability::Reachability) -> Self {
        let row =
            |links: &Vec<_>| links.iter().map(|link| Option::map(*link, Link::from)).collect();
        let untested = REASONS.iter().flat_map(|(why, reason, ..)| {
            members(result, *why).map(|member| Untested { member, reason: (*reason).into() })
        });
        Self {
            healthy: result.is_healthy(),
            conclusion: conclusion(result),
            findings: result.findings.iter().map(Finding::from).collect(),
            members: result.members.iter().map(Named::from).collect(),
            links: result.links.iter().map(row).collect(),
            untested: untested.collect(),
            unsampled: result.unsampled,
            started: result.started.as_millis() as u64,
        }
    }
}

fn members(
    result: &reachability::Reachability,
    why: reachability::Untested,
) -> impl Iterator<Item = Named> {
    result.untested.iter().filter(move |it| it.1 == why).map(|(member, _)| member.into())
}

fn conclusion(result: &reachability::Reachability) -> Vec<String> {
    let tested = result.members.len();
    let mut sentences = Vec::from_iter(result.findings.iter().map(ToString::to_string));
    for (why, _, title, advice) in REASONS {
        let mut names = Vec::from_iter(members(result, why).map(|it| it.to_string()));
        if names.len() > NAMED {
            let others = names.split_off(NAMED - 1).len();
            names.push(format!("and {others} others"));
        }
        sentences
            .extend((!names.is_empty()).then(|| format!("{title} {}; {advice}", names.join(", "))));
    }
    if result.findings.is_empty() {
        let unknown = result.links.iter().flatten().filter(|it| it.is_none()).count() - tested;
        let verdict = match (tested, unknown) {
            (0 | 1, _) if result.untested.is_empty() => "there is no link to test".into(),
            (0 | 1, _) => "no link was tested".into(),
            (_, 0) if result.untested.is_empty() && result.unsampled == 0 => {
                format!("all {tested} members reach each other")
            }
            (_, 0) => format!("the {tested} tested members reach each other"),
            _ => format!(
                "no fault was found, but some of the {tested} members do not list each other yet"
            ),
        };
        sentences.insert(if result.is_healthy() { 0 } else { sentences.len() }, verdict);
    }
    if result.unsampled > 0 {
        sentences.push(format!(
            "this was a sample, and left out {} members; run it again for another",
            result.unsampled
        ));
    }
    sentences
}

impl From<&reachability::Finding> for Finding {
    fn from(finding: &reachability::Finding) -> Self {
        let (fault, loss_percent) = match finding.fault {
            Fault::Separated => ("separated", None),
            Fault::Blocked => ("blocked", None),
            Fault::Lossy(percent) => ("lossy", Some(percent)),
            _ => ("long_datagrams_lost", None),
        };
        Self {
            fault: fault.into(),
            loss_percent,
            from: (&finding.from).into(),
            to: (&finding.to).into(),
        }
    }
}

impl From<&Party> for End {
    fn from(party: &Party) -> Self {
        match party {
            Party::Member(member) => Self { member: Some(member.into()), zone: None },
            Party::Zone(zone) => Self { member: None, zone: Some(zone.clone()) },
            _ => Self::default(),
        }
    }
}

impl From<reachability::Link> for Link {
    fn from(link: reachability::Link) -> Self {
        let reachability::Link { sent, received, long_sent, long_received, rtt, .. } = link;
        Self {
            sent,
            received,
            long_sent,
            long_received,
            rtt_ms: rtt.map(|it| it.as_micros() as f64 / 1000.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::Reachability;
    use crate::cluster::{Cluster, MemoryNetwork};

    #[tokio::test(start_paused = true)]
    async fn a_test_that_meets_another_is_no_success() -> Result<(), Box<dyn std::error::Error>> {
        let network = MemoryNetwork::new(7);
        let a = Cluster::builder().network(&network).join().await?;
        let b = Cluster::builder().network(&network).seed(a.address()).join().await?;
        let later = async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            b.reachability().await
        };
        let (first, second) = tokio::join!(a.reachability(), later);
        let [first, second] = [&first?, &second?].map(Reachability::from);
        assert!(first.healthy && !second.healthy);
        assert!(second.conclusion[0].contains("another test is running"), "{second:?}");
        Ok(())
    }
}
