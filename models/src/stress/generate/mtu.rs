//! Adds path MTU discovery to a stress scenario. Each link gets its own random MTU, which changes
//! periodically.

use std::time::Duration;

use rumormill_engine::simulate::{below, seeded};

use super::Generator;
use crate::stress::Scenario;

/// An arbitrary constant that is mixed into the seed. It makes the random choices about MTUs
/// independent of the scenario's other random choices.
const STREAM: u64 = 0x006d_7475 << 40;

const MTUS: [usize; 6] = [1500, 3900, 8500, 9000, 9000, 65_536];

/// The bytes of the IPv6 and UDP headers.
const HEADERS: usize = 48;

impl Scenario {
    /// Turns on path MTU discovery in a third of the scenarios.
    pub(super) fn with_mtus(self) -> Self {
        let mut draw = Generator { source: seeded(self.seed ^ STREAM), scenario: self };
        if draw.one_in(3) {
            draw.scenario.mtu_lifetime = Some(Duration::from_millis(draw.one_of(&[10, 200, 5000])));
        }
        draw.scenario
    }

    /// Whether a node takes part in path MTU discovery. Every fourth node does not.
    pub(crate) fn discovers_mtu(&self, node: usize) -> bool {
        self.mtu_lifetime.is_some() && node % 4 != 3
    }

    /// The longest datagram that travels from one node to another without fragmentation.
    pub(crate) fn longest_datagram(&self, now: Duration, (from, to): (usize, usize)) -> usize {
        let period = self.mtu_lifetime.map_or(0, |it| (now.as_micros() / it.as_micros()) as u64);
        let key = period << 32 | (from as u64) << 24 | (to as u64) << 16;
        MTUS[below(&mut seeded(self.seed ^ STREAM ^ key), MTUS.len() as u64) as usize] - HEADERS
    }
}
