//! Summarises the network load of push gossip in `rumormill demo`: the datagrams that were sent,
//! received, duplicated and lost.

use rumormill_tokio::driver::Finished;
use serde::Serialize;

use super::Machine;
use crate::command::support::numbers::rounded;
use crate::command::support::output::Output;

/// How many datagrams the nodes exchanged.
#[derive(Serialize)]
pub(super) struct Load {
    /// The datagrams that each node tried to send.
    sent_per_node: Summary,
    /// The datagrams that each node received.
    received_per_node: Summary,
    /// The duplicates that each node received.
    duplicates_per_node: Summary,
    /// The datagrams that all nodes tried to send.
    attempted: u64,
    /// The datagrams that were dropped on purpose.
    lost: u64,
    /// The datagrams that were sent but not received: dropped by a full socket buffer, or in flight
    /// at the end.
    not_received: u64,
}

/// The mean, 99th percentile and maximum of a per-node quantity.
#[derive(Serialize)]
struct Summary {
    mean: f64,
    p99: u64,
    max: u64,
}

impl Load {
    pub(super) fn of(nodes: &[Finished<Machine>]) -> Self {
        let each =
            |count: fn(&Finished<Machine>) -> u64| nodes.iter().map(count).collect::<Vec<_>>();
        let attempted = each(|node| node.counters.outgoing.attempted());
        let total = |count: fn(&Finished<Machine>) -> u64| nodes.iter().map(count).sum::<u64>();
        let sent = total(|node| node.counters.outgoing.sent);
        Self {
            not_received: sent.saturating_sub(total(|node| node.counters.incoming.datagrams)),
            attempted: attempted.iter().sum(),
            lost: nodes.iter().map(|node| node.counters.outgoing.lost).sum(),
            sent_per_node: Summary::of(attempted),
            received_per_node: Summary::of(each(|node| node.counters.incoming.accepted)),
            duplicates_per_node: Summary::of(each(duplicates)),
        }
    }

    /// Detects broken loss injection: no datagram was dropped, although that is practically
    /// impossible at the rate `loss`.
    pub(super) fn should_have_lost(&self, loss: f64) -> bool {
        /// The probability below which an event counts as impossible.
        const ACCIDENT: f64 = 1e-9;
        self.lost == 0 && (1.0 - loss).powf(self.attempted as f64) < ACCIDENT
    }

    pub(super) fn say(&self, output: Output) {
        output.say(format_args!(
            "   On average, a node sent {} datagrams and received {}. Of these, {} were\n   \
             duplicates: the price for not depending on any single datagram.",
            rounded(self.sent_per_node.mean, 2),
            rounded(self.received_per_node.mean, 2),
            rounded(self.duplicates_per_node.mean, 2),
        ));
        if self.lost > 0 {
            let share = 100.0 * self.lost as f64 / self.attempted as f64;
            output.say(format_args!(
                "   {} of {} datagrams were dropped on purpose ({} %).",
                self.lost,
                self.attempted,
                rounded(share, 2)
            ));
        }
        if self.not_received > 0 {
            output.say(format_args!(
                "   {} more were dropped by the operating system, or arrived after the end.",
                self.not_received
            ));
        }
    }
}

/// The number of duplicates that a node has received. There is only one rumor, so every datagram
/// after the first is a duplicate. At the rumor's origin, all datagrams are duplicates.
fn duplicates(node: &Finished<Machine>) -> u64 {
    let me = node.node.me();
    let learned = node.node.protocol.hot().filter(|rumor| rumor.id.origin != me).count() as u64;
    node.counters.incoming.accepted.saturating_sub(learned)
}

impl Summary {
    fn of(mut counts: Vec<u64>) -> Self {
        counts.sort_unstable();
        let mean = counts.iter().sum::<u64>() as f64 / counts.len().max(1) as f64;
        let rank = (counts.len() * 99).div_ceil(100).max(1) - 1;
        let at = |place: usize| counts.get(place).copied().unwrap_or_default();
        Self { mean, p99: at(rank), max: at(counts.len().saturating_sub(1)) }
    }
}
