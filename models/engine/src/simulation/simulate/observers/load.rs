//! An observer that measures how a simulation's traffic is distributed over its nodes.

use rumormill_contract::Protocol;

use crate::simulate::{Distribution, Fate, Moment, Observer};

/// Counts the messages that each node sends and receives. A sent message counts once for each
/// destination.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Load {
    sent: Vec<u32>,
    received: Vec<u32>,
}

impl Load {
    /// The number of messages that a node has sent.
    #[must_use]
    pub fn sent_by(&self, node: u32) -> u32 {
        self.sent.get(node as usize).copied().unwrap_or(0)
    }

    /// The number of messages that a node has received.
    #[must_use]
    pub fn received_by(&self, node: u32) -> u32 {
        self.received.get(node as usize).copied().unwrap_or(0)
    }

    /// The distribution of the sent messages over the nodes `0..nodes`.
    #[must_use]
    pub fn sent(&self, nodes: u32) -> Distribution {
        (0..nodes).map(|node| self.sent_by(node)).collect()
    }

    /// The distribution of the received messages over the nodes `0..nodes`.
    #[must_use]
    pub fn received(&self, nodes: u32) -> Distribution {
        (0..nodes).map(|node| self.received_by(node)).collect()
    }
}

impl<X: Protocol<u32>> Observer<X> for Load {
    fn on_message(&mut self, at: &Moment<'_, X>, _: u32, to: u32, _: &X::Message) {
        count(&mut self.received, to, at.group.born());
    }

    fn on_send(&mut self, at: &Moment<'_, X>, from: u32, _: u32, _: &X::Message, _: Fate) {
        count(&mut self.sent, from, at.group.born());
    }
}

fn count(counts: &mut Vec<u32>, node: u32, born: u32) {
    if counts.len() < born as usize {
        counts.resize(born as usize, 0);
    }
    counts[node as usize] += 1;
}
