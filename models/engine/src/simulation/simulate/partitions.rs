//! Tracks the partitions that are in effect, to decide which messages they drop.

use super::faults::Sides;
use super::rng::{Source, below};

/// The active partitions, with the side of each node.
#[derive(Debug)]
pub(crate) struct Partitions {
    active: Vec<Active>,
    source: Source,
}

#[derive(Debug)]
struct Active {
    /// The index of the partition in `Faults::partitions`.
    number: u32,
    /// The side of each node, by its peer number.
    sides: Vec<u16>,
    /// How a node that starts during the partition gets its side.
    newcomers: Newcomers,
}

#[derive(Clone, Copy, Debug)]
enum Newcomers {
    /// The side is drawn uniformly among this number of sides.
    Drawn(u16),
    /// The node joins this side.
    On(u16),
}

impl Partitions {
    pub(crate) fn new(source: Source) -> Self {
        Self { active: Vec::new(), source }
    }

    /// Begins a partition, in a cluster in which `born` nodes have started.
    pub(crate) fn begin(&mut self, number: u32, sides: &Sides, born: u32) {
        let newcomers = match sides {
            Sides::Drawn(count) => Newcomers::Drawn(*count),
            Sides::Lists(lists) => Newcomers::On(lists.len() as u16),
        };
        let source = &mut self.source;
        let mut of: Vec<u16> = (0..born).map(|_| newcomers.side(source)).collect();
        if let Sides::Lists(lists) = sides {
            for (side, list) in lists.iter().enumerate() {
                list.iter().for_each(|&node| of[node as usize] = side as u16);
            }
        }
        self.active.push(Active { number, sides: of, newcomers });
    }

    /// Ends a partition.
    pub(crate) fn heal(&mut self, number: u32) {
        self.active.retain(|active| active.number != number);
    }

    /// Assigns a new node to a side of each active partition.
    pub(crate) fn admit(&mut self) {
        for active in &mut self.active {
            active.sides.push(active.newcomers.side(&mut self.source));
        }
    }

    /// The number of a partition that separates the two nodes, if there is one.
    #[inline]
    pub(crate) fn between(&self, one: u32, other: u32) -> Option<u32> {
        let (one, other) = (one as usize, other as usize);
        let separates = |active: &&Active| active.sides.get(one) != active.sides.get(other);
        self.active.iter().find(separates).map(|active| active.number)
    }
}

impl Newcomers {
    fn side(self, source: &mut Source) -> u16 {
        match self {
            Self::On(side) => side,
            Self::Drawn(count) => below(source, u64::from(count)) as u16,
        }
    }
}
