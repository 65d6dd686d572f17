//! Estimates the shortest path lengths in a simulated overlay, from a sample of source nodes.

use super::Graph;
use crate::simulate::rng::{seeded, some_of, source};

/// The lengths of the shortest paths from some nodes to all others.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Paths {
    /// The number of (source, target) pairs that are connected by a path.
    pub pairs: u64,
    /// The sum of the shortest path lengths over all connected pairs.
    pub sum: u64,
    /// The length of the longest path.
    pub longest: u32,
    /// The number of pairs without a path.
    pub unreachable: u64,
}

impl Paths {
    /// The mean length; `None` without paths.
    #[must_use]
    pub fn mean(&self) -> Option<f64> {
        (self.pairs > 0).then(|| self.sum as f64 / self.pairs as f64)
    }
}

impl Graph {
    /// Measures the shortest directed paths from `samples` source nodes to all other nodes. The
    /// sources are chosen at random from `seed`. If the graph has fewer nodes than `samples`, all
    /// are used.
    #[must_use]
    pub fn paths(&self, samples: u32, seed: u64) -> Paths {
        let many = samples.min(self.size());
        let starts = some_of((0..self.size()).collect(), many, &mut source(&mut seeded(seed)));
        let mut paths = Paths::default();
        for start in starts {
            self.add_paths_from(start, &mut paths);
        }
        paths
    }

    /// Adds the shortest paths from `start` to the totals, by a breadth-first search.
    fn add_paths_from(&self, start: u32, paths: &mut Paths) {
        let mut visited = vec![false; self.edges.len()];
        visited[start as usize] = true;
        let (mut reached, mut frontier, mut length) = (1_u64, vec![start], 0);
        while !frontier.is_empty() {
            length += 1;
            let mut next = Vec::new();
            for &to in frontier.iter().flat_map(|&at| self.targets(at)) {
                if !visited[to as usize] {
                    visited[to as usize] = true;
                    next.push(to);
                }
            }
            if !next.is_empty() {
                paths.longest = paths.longest.max(length);
            }
            reached += next.len() as u64;
            paths.sum += next.len() as u64 * u64::from(length);
            frontier = next;
        }
        paths.pairs += reached - 1;
        paths.unreachable += u64::from(self.size()) - reached;
    }
}
