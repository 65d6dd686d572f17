//! The settings of periodic gossip.
//!
//! In each period, a node exchanges *rumors*, the application messages that it is spreading, with a
//! few random peers.
//!
//! This module is internal.
#![doc(hidden)]

use rumormill_contract::Ticks;
use rumormill_contract::rumor::RUMOR_OVERHEAD;
use rumormill_contract::util::seen::Memory;
use serde::{Deserialize, Serialize};

use crate::protocols::periodic_gossip::interest::Interest;
use crate::protocols::periodic_gossip::message::MESSAGE_OVERHEAD;

/// The minimum of [`Settings::max_message`]: enough for a short payload and a few ids.
pub const MIN_MESSAGE: u32 = MESSAGE_OVERHEAD + 4 * RUMOR_OVERHEAD as u32;

/// The settings of a gossiping node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The direction of the exchange.
    pub mode: Mode,
    /// The number of peers to gossip with in each period, at most
    /// [`MAX_FANOUT`](rumormill_contract::MAX_FANOUT).
    pub fanout: u8,
    /// The gossip interval.
    pub period: Ticks,
    /// How long a rumor is spread.
    pub hot: Interest,
    /// The maximum number of rumors that the node spreads at a time; at least 1.
    pub buffer: u16,
    /// The maximum message size in bytes; at least [`MIN_MESSAGE`]. The limit assumes that a peer
    /// id encodes in at most 30 bytes. It excludes framing, and the tag byte that each enclosing
    /// protocol stack adds.
    pub max_message: u32,
    /// The limits of the duplicate filter.
    pub memory: Memory,
}

impl Settings {
    /// The longest payload that fits into a message, in bytes.
    #[must_use]
    pub fn max_payload(&self) -> u32 {
        self.room().saturating_sub(RUMOR_OVERHEAD as u32)
    }

    /// The number of bytes that are available for rumors and ids in a message.
    #[must_use]
    pub fn room(&self) -> u32 {
        self.max_message.saturating_sub(MESSAGE_OVERHEAD)
    }
}

/// The direction of the exchange.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Mode {
    /// A node sends its rumors.
    Push,
    /// A node asks for rumors.
    Pull,
    /// Both, in one exchange.
    PushPull,
}
