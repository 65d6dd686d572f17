//! How far a message has spread, for people and for programs.

use std::fmt;
use std::time::Duration;

use rumormill::SocketPeer;
use rumormill::reach::{Millionths, Outcome, Reach};
use serde::{Deserialize, Serialize};

use super::numbers::{counted, seconds};

/// How many silent members are named in a line.
const NAMED: usize = 8;

/// The outcome of a message.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Proof {
    /// The node that sent it: its address, `#` and its epoch.
    pub(super) origin: String,
    /// The number of the message.
    pub(super) sequence: u64,
    pub(super) outcome: Kind,
    /// At least so many members have it.
    pub(super) have: u32,
    /// The size of the audience.
    pub(super) of: u32,
    /// The number of members that counted as failed when the message was sent. They do not belong to the audience.
    #[serde(default)]
    pub(super) failed: u32,
    /// The probability that `have` is too great.
    pub(super) doubt: f64,
    /// The time until the outcome.
    pub(super) seconds: f64,
    /// The members that were asked, and are not known to have it.
    pub(super) silent: Vec<String>,
}

/// The kinds of outcomes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Met,
    Open,
    Missed,
}

impl Proof {
    /// The outcome of message number `sequence` of a node.
    pub(super) fn of(
        (origin, sequence): (SocketPeer, u64),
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
            doubt: (*doubt).into(),
            seconds: time.as_secs_f64(),
            silent,
        }
    }
}

impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let &Self { have, of, doubt, .. } = self;
        let doubt = Millionths((doubt * 1e6).round() as u32);
        let reach = Reach::<SocketPeer> { have, of, doubt, silent: Vec::new() };
        write!(f, "{reach} after {}", seconds(self.seconds))?;
        match self.outcome {
            Kind::Met => {}
            Kind::Missed => write!(f, ", and too many others count as failed, left or skipped it")?,
            Kind::Open => write!(f, ", and it may still spread")?,
        }
        if self.outcome != Kind::Met {
            let named: Vec<_> = self.silent.iter().take(NAMED).map(String::as_str).collect();
            write!(f, "; silent: {}", named.join(", "))?;
            let more = self.silent.len() - named.len();
            if more > 0 {
                write!(f, " and {}", counted(more, "other", "others"))?;
            }
        }
        match self.failed as usize {
            0 => Ok(()),
            failed => {
                let failed = counted(failed, "failed member is", "failed members are");
                write!(f, "; {failed} not counted")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proof(outcome: impl Fn(Reach<SocketPeer>) -> Outcome<SocketPeer>, have: u32) -> Proof {
        let member = |port| SocketPeer::contact(([127, 0, 0, 1], port).into());
        let silent = (have..30).map(|port| member(port as u16)).collect();
        let outcome = outcome(Reach { have, of: 30, doubt: Millionths::ZERO, silent });
        let name = |peer: &SocketPeer| peer.address().port().to_string();
        Proof::of((member(1), 0), &outcome, Duration::from_millis(410), name)
    }

    #[test]
    fn an_outcome_is_a_sentence_that_names_the_silent_members() {
        let met = proof(Outcome::Met, 30).to_string();
        assert_eq!(met, "30 of 30 members have it after 0.41 s");
        let missed = proof(Outcome::Missed, 28).to_string();
        assert!(missed.ends_with("count as failed, left or skipped it; silent: 28, 29"));
        let reduced = Proof { failed: 2, ..proof(Outcome::Met, 30) }.to_string();
        assert!(reduced.ends_with("after 0.41 s; 2 failed members are not counted"));
        let open = proof(Outcome::Open, 20).to_string();
        assert!(
            open.ends_with("may still spread; silent: 20, 21, 22, 23, 24, 25, 26, 27 and 2 others")
        );
    }
}
