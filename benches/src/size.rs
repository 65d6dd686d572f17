//! The sizes at which the benchmarks of calls run.

/// A cluster, and the state that a call should not have to look at.
#[derive(Clone, Copy)]
pub struct Size {
    /// The name in a benchmark's id.
    pub name: &'static str,
    /// The number of nodes.
    pub members: usize,
    /// The number of unrelated keys in the map.
    pub keys: usize,
    /// The number of watches of unrelated keys, at the calling node and at the called one.
    pub watches: usize,
    /// The number of unrelated subscriptions of these two nodes.
    pub subscriptions: usize,
    /// The number of shards.
    pub shards: u32,
}

const SMALL: Size =
    Size { name: "small", members: 3, keys: 2000, watches: 200, subscriptions: 200, shards: 256 };

/// A small cluster, one with ten times its state, and one with ten times its members. The number of
/// shards is a power of two, so it grows sixteenfold.
pub const SIZES: [Size; 3] = [
    SMALL,
    Size { name: "wide", keys: 20_000, watches: 2000, subscriptions: 2000, shards: 4096, ..SMALL },
    Size { name: "30 members", members: 30, ..SMALL },
];
