//! What the suites of the `Standard` stack share: claims, a log of notices, and small settings.

use std::num::{NonZeroU16, NonZeroU32};

use bytes::Bytes;
use rumormill_contract::Ticks;
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::{
    adoption, averaging, cyclon, neighbor_management, random_walk, sample_and_collide, search,
    system_size,
};
use rumormill_protocols::stacks::{overlay, size_estimator};
use serde::{Deserialize, Serialize};

pub(super) const DELIVERED: &str = "every node delivers the broadcast, whichever layer brings it";
pub(super) const FOUND: &str = "the searching node receives the hit, and the end of the search";
pub(super) const SAMPLED: &str = "a node that requests a sampled size estimate receives it";
pub(super) const SIZED: &str = "broadcast uses the estimated cluster size";

/// The notices that an application has received.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Received {
    pub(super) delivered: bool,
    found: bool,
    over: bool,
    pub(super) sampled: bool,
    /// The upper bound of the latest estimate of the cluster size. `None` before the first
    /// estimate.
    size: Option<u32>,
}

impl Received {
    /// Records a notice about a search. Only the node `server` has a match. If that node is being
    /// asked, returns its answer.
    pub(super) fn record_search(
        &mut self,
        (me, server): (ModelPeer, ModelPeer),
        notice: search::Notice<ModelPeer>,
    ) -> Option<search::Request<ModelPeer>> {
        match notice {
            search::Notice::Asked { id, .. } if me == server => {
                return Some(search::Request::Matches { id, results: vec![title()] });
            }
            search::Notice::Hit { server: from, .. } => self.found = from == server,
            search::Notice::Ended { .. } => self.over = true,
            _ => {}
        }
        None
    }

    pub(super) fn record_size_estimate(&mut self, notice: &size_estimator::Notice<ModelPeer>) {
        match notice {
            size_estimator::Notice::Sampling(_) => self.sampled = true,
            size_estimator::Notice::Size(system_size::Notice::Estimated { high, .. }) => {
                self.size = u32::try_from(*high).ok().or(self.size);
            }
            _ => {}
        }
    }

    /// Whether the node's search has received the hit of `server`, and has ended.
    pub(super) fn has_found(&self) -> bool {
        self.found && self.over
    }

    /// The cluster size from which the broadcast layer should compute its fanout.
    pub(super) fn size(&self) -> u32 {
        self.size.unwrap_or(GUESS)
    }
}

pub(super) fn title() -> Bytes {
    Bytes::from_static(b"a")
}

/// The period that all layers share.
const PERIOD: Ticks = Ticks(1);

pub(super) fn overlay() -> overlay::Settings {
    let (period, numbers) = (PERIOD, const { NonZeroU16::new(2).unwrap() });
    overlay::Settings {
        neighbors: neighbor_management::Settings {
            period,
            patience: 2,
            degree: 2,
            searches: 1,
            watchers: 2,
            acquaintances: 1,
        },
        walk: random_walk::Settings {
            distance: 1,
            max_distance: 1,
            period,
            retries: 0,
            detours: 0,
            patience: 2,
            started: 2,
            carried: 2,
            path: 0,
            numbers,
        },
        adoption: adoption::Settings { period, patience: 2, asked: 1 },
        shuffle: cyclon::Settings {
            mode: cyclon::Mode::Enhanced,
            length: 1,
            period,
            max_age: 2,
            numbers,
        },
    }
}

pub(super) fn search() -> search::Settings {
    search::Settings {
        period: PERIOD,
        patience: 2,
        degree: 2,
        max_ttl: 1,
        max_hops: 1,
        own: 1,
        servers: 2,
        carried: 1,
        from_one: 1,
        results: 2,
    }
}

/// Settings for size estimation. Each estimate needs a leader. To elect one, each node draws a
/// random number, its *ticket*. `tickets` is the number of possible values.
pub(super) fn census(tickets: u32) -> size_estimator::Settings {
    let (period, unit) = (PERIOD, 8);
    size_estimator::Settings {
        averaging: averaging::Settings {
            period,
            answer: period,
            tries: 1,
            patience: 2,
            listens: 1,
            young: 0,
            rounds: 1,
            rest: 0,
            epochs: NonZeroU32::MIN.saturating_add(15),
            met: 4,
            counts: 1,
            tickets,
            unit,
        },
        size: system_size::Settings { unit, trim: 0 },
        sampling: sample_and_collide::Settings {
            period,
            collisions: 1,
            walks: 1,
            seen: 3,
            failures: 1,
        },
    }
}

/// The cluster size that nodes assume until they have an estimate.
pub(super) const GUESS: u32 = 100;

/// The constant `c` in the broadcast fanout `ln N + c`, where `N` is the cluster size. The unit is
/// 1/64, so `c` is 2 here, and the fanout is always at least two.
pub(super) const MARGIN: i16 = 2 * 64;
