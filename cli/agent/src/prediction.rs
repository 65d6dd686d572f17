//! Predicts how many nodes have received one of this node's broadcasts, given the time since it was
//! sent. The node's status reports the prediction beside the observed number.
//!
//! A node's first message is [flooded](Flood), and later ones follow the same paths. A hop is assumed to take half of
//! the maximum round-trip time that the node is configured for. One gossip interval is added per hop, to allow for
//! retransmitting a lost datagram. Most networks are much faster, so a message that lags behind the prediction
//! indicates heavy loss or slow nodes.

use std::time::Duration;

use rumormill_contract::Ticks;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_protocols::analysis::horizon::{Flood, Links};
use rumormill_protocols::protocols::renyi_erdos::Fanout;
use rumormill_tokio::cluster::Config;

/// The number of hop times after which all nodes are predicted to have the message.
///
/// A flood takes about four hops in the largest cluster. The other four allow nodes that the flood
/// missed to fetch the message from a neighbour.
const MOST_HOPS: u128 = 8;

/// What a prediction depends on, besides the message.
pub(super) struct Prediction {
    /// The constant c in the fanout formula ln N + c for N nodes, in units of 1/64.
    margin: i16,
    /// The maximum time of a hop.
    hop: Duration,
}

impl Prediction {
    pub(super) fn new(config: &Config) -> Self {
        let Ticks(round_trip) = config.membership().time_out;
        let hop = Duration::from_millis((round_trip / 2).into()) + config.gossip_interval;
        Self { margin: config.streams().margin, hop }
    }

    /// The expected number of nodes that have a message after `time`, rounded down to tenths.
    /// `size` is the number of nodes, including the sender.
    pub(super) fn after(&self, time: Duration, size: u32) -> f64 {
        let hops = time.as_nanos() / self.hop.as_nanos().max(1);
        if hops >= MOST_HOPS {
            return size.into();
        }
        let view = size.saturating_sub(1);
        let degree = Fanout::reaching(size, self.margin).whole() as u32;
        let flood = Flood { size, view, links: Links::OneWay, degree, loss: 0.0 };
        // The flood model does not cover two nodes or a fanout of zero. Use a direct bound in those
        // cases.
        let others =
            flood.asked(hops as u8).unwrap_or(f64::from(view.min(degree).min(hops as u32)));
        // Add the sender. The epsilon keeps a rounding error from lowering the result by a tenth.
        (10.0 * (1.0 + others) + 1e-6).floor() / 10.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_reaches_more_nodes_with_each_hop() {
        let prediction = Prediction { margin: 4 * 64, hop: Duration::from_millis(250) };
        let after = |size| {
            let times = [0, 249, 250, 500, 1000, 2000].map(Duration::from_millis);
            times.map(|time| prediction.after(time, size))
        };
        assert_eq!(after(1), [1.0; 6]);
        assert_eq!(after(2), [1.0, 1.0, 2.0, 2.0, 2.0, 2.0]);
        assert_eq!(after(1000), [1.0, 1.0, 11.0, 105.7, 998.6, 1000.0]);
    }
}
