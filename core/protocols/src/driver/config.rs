//! The settings of a [`Driver`](super::Driver).

use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::trace::Title;
use rumormill_contract::util::budget::MemoryBudget;
use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, Label, MAX_OVERHEAD};
use rumormill_contract::{Bias, Epoch};

use super::session::{Encryption, EncryptionUnavailable, ForwardSecrecy, OVERHEAD, Parameters};
use crate::keys::KeyRing;

/// The smallest value of [`DriverConfig::max_datagram`], in bytes: the overhead of a frame and a message of one byte.
pub const MIN_DATAGRAM: usize = MAX_OVERHEAD + 1;

/// The largest value of [`DriverConfig::max_datagram`], in bytes: the largest payload of a UDP datagram over IPv4.
pub const MAX_DATAGRAM: usize = 65_507;

/// The settings of a [`Driver`](super::Driver). The settings of the protocol belong to the state machine.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DriverConfig {
    /// The name of the cluster. Frames of other clusters are refused.
    pub label: Label,
    /// The length of one of the protocol's [`Ticks`](rumormill_contract::Ticks), not zero. Defaults to a millisecond.
    pub tick: Duration,
    /// The largest frame that is sent or accepted, in bytes, from [`MIN_DATAGRAM`] to [`MAX_DATAGRAM`]. Encryption
    /// adds [`OVERHEAD`] bytes. Defaults to [`DEFAULT_MAX_DATAGRAM`].
    pub max_datagram: usize,
    /// Seeds the state machine's random draws and the phases of its timers. Give each node a different value.
    pub rng_seed: u64,
    /// Injected packet loss, for experiments.
    pub loss: Loss,
    /// The trace to record, if any.
    pub recording: Option<Recording>,
    /// The keys of the cluster. Without them, nothing is encrypted or authenticated.
    pub keys: Option<KeyRing>,
    /// Whether a node with keys uses the Noise key exchange.
    pub forward_secrecy: ForwardSecrecy,
    /// The settings that the handshake announces and compares. With `None`, it announces none and accepts any.
    pub parameters: Option<Parameters>,
    /// The address that identifies the node, even if NAT changes the source address of its
    /// datagrams.
    pub advertised: Option<SocketAddr>,
    /// How far encryption is required.
    pub encryption: Encryption,
    /// The memory that the sessions and queues may use.
    pub budget: MemoryBudget,
}

impl Default for DriverConfig {
    fn default() -> Self {
        Self {
            label: Label::default(),
            tick: Duration::from_millis(1),
            max_datagram: DEFAULT_MAX_DATAGRAM,
            rng_seed: 0,
            loss: Loss::NONE,
            recording: None,
            keys: None,
            forward_secrecy: ForwardSecrecy::default(),
            parameters: None,
            advertised: None,
            encryption: Encryption::Require,
            budget: MemoryBudget::default(),
        }
    }
}

impl DriverConfig {
    /// Checks the settings for a node with this epoch, as [`Driver::new`](super::Driver::new) does.
    ///
    /// # Errors
    /// When a setting is out of range.
    pub fn validate(&self, epoch: Epoch) -> Result<(), DriverError> {
        let overhead = if self.keys.is_some() { OVERHEAD } else { 0 };
        if !(MIN_DATAGRAM..=MAX_DATAGRAM - overhead).contains(&self.max_datagram) {
            return Err(DriverError::MaxDatagram { given: self.max_datagram });
        }
        if epoch == Epoch::UNKNOWN || epoch > Epoch::LAST {
            return Err(DriverError::Epoch);
        }
        let always_encrypts = self.keys.is_some() && self.encryption == Encryption::Require;
        if self.forward_secrecy == ForwardSecrecy::Require && !always_encrypts {
            return Err(DriverError::ForwardSecrecy);
        }
        if self.tick.is_zero() { Err(DriverError::Tick) } else { Ok(()) }
    }
}

/// Why a [`Driver`](super::Driver) was not created.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DriverError {
    /// The maximum datagram size is out of range.
    #[error(
        "the datagram limit {given} is out of range; choose {MIN_DATAGRAM} to {MAX_DATAGRAM} bytes, or {OVERHEAD} less \
         with a key"
    )]
    MaxDatagram {
        /// The limit in bytes.
        given: usize,
    },
    /// The node's epoch is [`Epoch::UNKNOWN`] or later than [`Epoch::LAST`].
    #[error("the epoch must lie between 1 and {}; use the current time", Epoch::LAST.0)]
    Epoch,
    /// The length of a tick is zero.
    #[error("a tick must be longer than zero; choose a millisecond, for example")]
    Tick,
    /// There are keys, and this build cannot encrypt.
    #[error(transparent)]
    Encryption(#[from] EncryptionUnavailable),
    /// Forward secrecy is required, but the node has no key or also accepts plaintext.
    #[error(
        "forward secrecy is required, but plaintext is accepted; give a key, and require encryption"
    )]
    ForwardSecrecy,
}

/// Injected loss: each outgoing datagram is dropped with this probability, independently of the others, and
/// counted ([`Outgoing::lost`](super::Outgoing::lost)).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Loss {
    /// The probability that a datagram is lost.
    pub probability: Bias,
    /// The seed that determines which datagrams are lost. The nodes of a cluster need different seeds; otherwise their
    /// losses are not independent.
    pub seed: u64,
}

impl Loss {
    /// No injected loss.
    pub const NONE: Self = Self { probability: Bias::NEVER, seed: 0 };
}

/// A trace to be recorded, for [`replay`](rumormill_contract::trace::replay).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recording {
    /// The header of the trace: the name of the state machine, and a description.
    pub title: Title,
    /// The size in bytes at which recording ends. The steps recorded until then can be replayed;
    /// later steps are only counted ([`Work::unrecorded`](super::Work::unrecorded)). The trace is
    /// kept in memory and exceeds the limit by at most one step and the final state.
    pub limit: usize,
}

impl Recording {
    /// A trace of at most about 64 MiB.
    #[must_use]
    pub fn new(title: Title) -> Self {
        Self { title, limit: 64 << 20 }
    }
}
