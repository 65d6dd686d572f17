//! Path MTU discovery (RFC 8899): finds out how large the packets to one peer may be.
//!
//! A *path* is the connection to one peer. Every path carries packets of the *base* size, which
//! follows from the setting `max_datagram`. A *probe* is a padded packet of a larger size that the
//! network must not fragment.
//!
//! Below, `size` is the largest size that is known to work, and the *candidates* are the fixed
//! sizes to try. `suspect` is the size that was in use when a packet was lost. Each such loss
//! starts a new search, and `search` is the number of the current one.
//!
//! ```text
//! 1: function Probe()              ▷ While bulk data is in flight, at growing intervals
//! 2:   send(PROBE, search, padding) with the suspect size, or else the next candidate above `size`
//! 3: on PROBE(s, padding)
//! 4:   send(ANSWER, s, the length of the padding)
//! 5: on ANSWER(s, length)
//! 6:   if s = search then size ← max(size, length)
//! 7: on a loss, if size > base
//! 8:   suspect ← size;  size ← base;  search ← search + 1
//! ```
//!
//! RFC 8899 waits for several losses before it assumes a *black hole*, a path that silently drops
//! large packets. Here the first loss suspends large packets, so a path that shrinks costs no more
//! than one retransmission. If the loss had another cause, the next probe restores the size after
//! one round trip.

use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

/// The largest packet size that is tried, in bytes.
pub const LARGEST: usize = 8800;

/// The packet sizes for MTUs of 9,000, 8,500 and 3,900 bytes. Each leaves 200 bytes for IPv6 and
/// UDP (48), encryption (32), an envelope (22), the frame's header (56) and the fields of a probe
/// (10). There is no candidate for an MTU of 1,500, since such packets were not measurably faster
/// than packets of the base size.
const CANDIDATES: [usize; 3] = [LARGEST, 8300, 3700];

static PADDING: [u8; LARGEST] = [0; LARGEST];

/// A probe, or the answer to a probe.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct MtuMessage {
    is_answer: bool,
    search: u32,
    size: u16,
}

/// What a sender knows about the packet sizes that its path carries.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct MtuDiscovery {
    size: Option<usize>,
    /// The size that was in use at the latest loss. The next probe tries this size, and clears the
    /// field.
    suspect: Option<usize>,
    /// Numbers the searches, so that a late answer cannot restore a size that has failed since.
    search: u32,
    /// The number of probes in this search.
    probes: u32,
}

impl MtuDiscovery {
    /// The largest confirmed packet size. `None` while only the base size may be used.
    pub fn size(&self) -> Option<usize> {
        self.size
    }

    /// The delay between the latest probe and the next, as a multiple of the path's retransmission
    /// timeout (its *probe timeout*).
    pub fn backoff(&self) -> u32 {
        4_u32.saturating_pow(self.probes.saturating_sub(1))
    }

    /// The next probe, or `None` if no candidate exceeds both `base` and the confirmed size.
    pub fn probe(&mut self, base: usize) -> Option<MtuMessage> {
        let larger = CANDIDATES.partition_point(|it| *it > self.size.unwrap_or(base));
        let next = CANDIDATES[(self.probes as usize).checked_rem(larger)?];
        let size = self.suspect.take().unwrap_or(next) as u16;
        self.probes += 1;
        Some(MtuMessage { is_answer: false, search: self.search, size })
    }

    /// Handles a message, and returns the answer if the message is a probe.
    pub fn on_message(&mut self, message: MtuMessage) -> Option<MtuMessage> {
        if !message.is_answer {
            return Some(MtuMessage { is_answer: true, ..message });
        }
        if message.search == self.search && CANDIDATES.contains(&message.size.into()) {
            self.size = self.size.max(Some(message.size.into()));
        }
        None
    }

    /// Returns to the base size, because the path may have shrunk.
    pub fn on_loss(&mut self) {
        if self.size.is_some() {
            let search = self.search.wrapping_add(1);
            *self = Self { size: None, suspect: self.size, search, probes: 0 };
        }
    }
}

impl MtuMessage {
    /// The number of zeros that follow the message's fields.
    pub fn padding(self) -> usize {
        if self.is_answer { 0 } else { self.size.into() }
    }
}

impl Wire for MtuMessage {
    fn encode(&self, frame: &mut Writer<'_>) {
        frame.value(self);
        frame.tail(&PADDING[..self.padding()]);
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let message: Self = frame.value()?;
        // A truncated probe must not be answered.
        let is_whole = PADDING.get(..message.padding()) == Some(&frame.tail(LARGEST)?[..]);
        is_whole.then_some(message).ok_or(Malformed::Garbled)
    }
}
