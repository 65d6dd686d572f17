//! Settings with small limits, which the tests reach soon.

use std::num::{NonZeroU16, NonZeroU32};

use rumormill_contract::Ticks;
use rumormill_contract::util::seen::Memory;
use rumormill_protocols::protocols::periodic_gossip::{
    self, Interest, Mode, Mongering, Removal, Response,
};
use rumormill_protocols::protocols::{
    adoption, averaging, cyclon, neighbor_management, random_walk, renyi_erdos, sample_and_collide,
    search, system_size,
};
use rumormill_protocols::stacks::{overlay, size_estimator};

pub(crate) const MEMORY: Memory = Memory { origins: 1000, forget_after: Some(3) };

/// Flooding with a fanout of exactly `ln N`.
pub(crate) fn flood() -> renyi_erdos::Settings {
    renyi_erdos::Settings { margin: 0, memory: MEMORY, period: Ticks(50), max_payload: 1000 }
}

/// Periodic gossip that buffers four rumors, each of which stays hot for three periods.
pub(crate) fn gossip(mode: Mode) -> periodic_gossip::Settings {
    periodic_gossip::Settings {
        mode,
        fanout: 2,
        period: Ticks(10),
        hot: NonZeroU16::new(3).into(),
        buffer: 4,
        max_message: 400,
        memory: MEMORY,
    }
}

/// Neighbour management that tolerates two unanswered pings, and runs two searches at a time.
pub(crate) fn managed(degree: u32) -> neighbor_management::Settings {
    neighbor_management::Settings {
        period: Ticks(10),
        patience: 2,
        degree,
        searches: 2,
        watchers: 3,
        acquaintances: 2,
    }
}

/// Random walks with three hops, one retry and one detour.
pub(crate) fn walking() -> random_walk::Settings {
    random_walk::Settings {
        distance: 3,
        max_distance: 8,
        period: Ticks(5),
        retries: 1,
        detours: 1,
        patience: 9,
        started: 4,
        carried: 4,
        path: 4,
        numbers: NonZeroU16::new(16).expect("not 0"),
    }
}

/// Adoption that asks two peers at a time.
pub(crate) fn adopting() -> adoption::Settings {
    adoption::Settings { period: Ticks(10), patience: 2, asked: 2 }
}

/// Averaging with two counts of eight units. An epoch has its result after three periods, and lasts
/// for four.
pub(crate) fn averaging() -> averaging::Settings {
    averaging::Settings {
        period: Ticks(10),
        answer: Ticks(3),
        tries: 2,
        patience: 1,
        listens: 4,
        young: 1,
        rounds: 3,
        rest: 1,
        epochs: NonZeroU32::new(5).expect("not 0"),
        met: 4,
        counts: 2,
        tickets: 4,
        unit: 8,
    }
}

/// A size estimator with `averaging` and `sampling`, which discards the lowest and the highest
/// count.
pub(crate) fn census() -> size_estimator::Settings {
    size_estimator::Settings {
        averaging: averaging(),
        size: system_size::Settings { unit: 8, trim: 1 },
        sampling: sampling(),
    }
}

/// Sample and Collide that waits for two collisions, with two walks at a time.
pub(crate) fn sampling() -> sample_and_collide::Settings {
    sample_and_collide::Settings {
        period: Ticks(10),
        collisions: 2,
        walks: 2,
        seen: 4,
        failures: 2,
    }
}

/// Search with three entries in a message.
pub(crate) fn searching() -> search::Settings {
    search::Settings {
        period: Ticks(5),
        patience: 2,
        degree: 4,
        max_ttl: 5,
        max_hops: 9,
        own: 2,
        servers: 3,
        carried: 4,
        from_one: 2,
        results: 20,
    }
}

pub(crate) fn shuffling(mode: cyclon::Mode) -> cyclon::Settings {
    cyclon::Settings {
        mode,
        length: 3,
        period: Ticks(10),
        max_age: 20,
        numbers: NonZeroU16::new(16).expect("not 0"),
    }
}

pub(crate) fn overlaid(degree: u32) -> overlay::Settings {
    overlay::Settings {
        neighbors: managed(degree),
        walk: walking(),
        adoption: adopting(),
        shuffle: shuffling(cyclon::Mode::Enhanced),
    }
}

/// Rumor mongering that ends after two useless periods.
pub(crate) fn mongering(
    mode: Mode,
    response: Response,
    removal: Removal,
) -> periodic_gossip::Settings {
    let k = NonZeroU16::new(2).expect("not zero");
    let hot = Interest::Mongering(Mongering { k, response, removal });
    periodic_gossip::Settings { hot, ..gossip(mode) }
}
