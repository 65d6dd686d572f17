//! The settings of the low-level driver, which runs a single protocol on a socket, without a `Cluster`.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::net::SocketAddr;
use std::time::Duration;

use rumormill_contract::Epoch;
use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, Label};
use rumormill_protocols::driver::{DriverConfig, Loss, Recording};
use rumormill_protocols::keys::KeyRing;

use crate::system::epoch_now;

/// The settings of the low-level [`spawn`](fn@super::spawn). A cluster takes [`cluster::Config`](crate::cluster::Config).
///
/// The settings of the protocol belong to its state machine.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address on which the node listens. Port 0 chooses any free port.
    pub bind: SocketAddr,
    /// The address by which other nodes reach this node, if it differs from the address on which it listens.
    /// The frames of this node must also have it as their source address, since other nodes identify the sender
    /// by it.
    pub advertise: Option<SocketAddr>,
    /// Lets the node run without [keys](super::Bound::with_keys) on an address that other hosts can reach. Any such
    /// host can then read and forge its messages.
    pub insecure: bool,
    /// The name of the cluster. Frames of other clusters are refused.
    pub label: Label,
    /// The epoch of this process: greater than that of all earlier processes at the same address, and not
    /// [`Epoch::UNKNOWN`].
    pub epoch: Epoch,
    /// The length of one of the protocol's [`Ticks`](rumormill_contract::Ticks), not zero. Timers have a resolution
    /// of a millisecond.
    pub tick: Duration,
    /// The largest datagram that is sent or accepted, in bytes, from
    /// [`MIN_DATAGRAM`](rumormill_protocols::driver::MIN_DATAGRAM) to
    /// [`MAX_DATAGRAM`](rumormill_protocols::driver::MAX_DATAGRAM). All nodes of a cluster need the same
    /// limit: a node drops longer datagrams, and their sender does not notice it.
    ///
    /// Encryption adds [`OVERHEAD`](rumormill_protocols::driver::session::OVERHEAD) bytes, which are not part of this limit.
    pub max_datagram: usize,
    /// The seed of the state machine's random draws and of the phases of its timers. The nodes of a cluster need
    /// different seeds; otherwise their draws are not independent.
    pub seed: u64,
    /// Injected packet loss, for experiments.
    pub loss: Loss,
    /// The capacity of the request queue; 0 means 1. One more request is held while the protocol has no capacity for it
    /// ([`Protocol::has_room`](rumormill_contract::Protocol::has_room)).
    pub requests: usize,
    /// The capacity of the notice queue; 0 means 1. Further notices are dropped and counted
    /// ([`Work::missed`](rumormill_protocols::driver::Work::missed)).
    ///
    /// While the queue is more than half full, the node pauses reading its socket, so that the
    /// application can catch up. A pause lasts 100 ms, and is extended while the application keeps
    /// taking notices. There are no further pauses once the application has stopped taking them.
    pub notices: usize,
    /// The trace to record, if any.
    pub recording: Option<Recording>,
}

impl Config {
    /// A node that listens on `bind`, with these defaults: no label, the current time as epoch, ticks of a
    /// millisecond, datagrams of [`DEFAULT_MAX_DATAGRAM`] bytes, a random seed, no injected loss, queues of 64
    /// requests and 1024 notices, and no recording.
    #[must_use]
    pub fn new(bind: SocketAddr) -> Self {
        Self {
            bind,
            advertise: None,
            insecure: false,
            label: Label::default(),
            epoch: epoch_now(),
            tick: Duration::from_millis(1),
            max_datagram: DEFAULT_MAX_DATAGRAM,
            seed: any_seed(),
            loss: Loss::NONE,
            requests: 64,
            notices: 1024,
            recording: None,
        }
    }

    /// The settings that do not concern I/O.
    pub(super) fn driver(&self, keys: Option<KeyRing>) -> DriverConfig {
        let mut driver = DriverConfig::default();
        driver.label = self.label;
        driver.tick = self.tick;
        driver.max_datagram = self.max_datagram;
        driver.rng_seed = self.seed;
        driver.loss = self.loss;
        driver.recording = self.recording.clone();
        driver.keys = keys;
        driver
    }
}

/// A random seed, taken from the standard library's randomly keyed hasher.
fn any_seed() -> u64 {
    // Keep the seed below 2^53, so that every JSON parser represents it exactly.
    RandomState::new().build_hasher().finish() >> 11
}
