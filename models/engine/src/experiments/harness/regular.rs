//! Generates random regular graphs, as overlays for the search experiments. In such a graph, all
//! nodes have the same number of neighbours, and links are mutual.

use rumormill_contract::Randomness;

use super::views::shuffle;

/// Draws a graph in which every node has `degree` different neighbours, and returns the neighbours
/// of each node. Returns `None` if no such graph exists, because the degree is too large or
/// `nodes * degree` is odd.
///
/// This uses the configuration model (B. Bollobás 1980). Each node gets `degree` *stubs*, or half
/// links, and the stubs are paired at random. The pairing may create loops and duplicate links.
/// Each of these is repaired by swapping one of its ends with an end of a random link. The time is
/// proportional to `nodes * degree`.
///
/// The repairs make some graphs more likely than others. The bias is small in a large cluster,
/// where only about `degree² / 4` of the `nodes * degree / 2` links need a repair.
///
/// If each node is to be linked to more than half of the others, the function draws the missing
/// links instead, and returns their complement.
pub fn regular(nodes: u32, degree: u32, random: &mut impl Randomness) -> Option<Vec<Vec<u32>>> {
    let is_odd = u64::from(nodes) * u64::from(degree) % 2 == 1;
    if degree >= nodes || is_odd {
        return None;
    }
    let others = nodes - 1 - degree;
    if others < degree {
        return regular(nodes, others, random).map(|graph| complement(&graph));
    }
    loop {
        let mut links = Links::joined(nodes, degree, random);
        if links.become_simple(random) {
            return Some(links.neighbors);
        }
    }
}

/// For each node, all other nodes that are not in its list.
fn complement(lists: &[Vec<u32>]) -> Vec<Vec<u32>> {
    let all = 0..lists.len() as u32;
    let others = |(me, list): (u32, &Vec<u32>)| {
        all.clone().filter(|other| *other != me && !list.contains(other)).collect()
    };
    (0..).zip(lists).map(others).collect()
}

/// A multigraph under construction, which may still have loops and duplicate links.
struct Links {
    /// The two nodes of each link.
    ends: Vec<(u32, u32)>,
    /// The other ends of the links of each node. A loop counts twice.
    neighbors: Vec<Vec<u32>>,
}

/// The number of attempts to rewire a link before starting over with a new graph.
///
/// Except in tiny clusters, an attempt succeeds with a probability of at least 0.1. So the chance
/// that 100 attempts all fail is at most 3e-5.
const TRIALS: u32 = 100;

impl Links {
    /// Pairs the stubs of all nodes at random.
    fn joined(nodes: u32, degree: u32, random: &mut impl Randomness) -> Self {
        let mut order: Vec<u32> = (0..nodes).flat_map(|me| (0..degree).map(move |_| me)).collect();
        shuffle(&mut order, random);
        let ends: Vec<_> = order.chunks_exact(2).map(|pair| (pair[0], pair[1])).collect();
        let mut neighbors = vec![Vec::with_capacity(degree as usize); nodes as usize];
        for &(one, other) in &ends {
            neighbors[one as usize].push(other);
            neighbors[other as usize].push(one);
        }
        Self { ends, neighbors }
    }

    /// Rewires all loops and duplicate links. Returns whether that succeeded.
    fn become_simple(&mut self, random: &mut impl Randomness) -> bool {
        (0..self.ends.len())
            .all(|link| self.is_simple(link) || (0..TRIALS).any(|_| self.switch(link, random)))
    }

    fn is_simple(&self, link: usize) -> bool {
        let (one, other) = self.ends[link];
        let times = self.neighbors[one as usize].iter().filter(|&&at| at == other).count();
        one != other && times == 1
    }

    /// Swaps one end of this link with an end of a random link, unless that would create a loop or
    /// a duplicate. Returns whether the swap was made.
    fn switch(&mut self, link: usize, random: &mut impl Randomness) -> bool {
        let drawn = random.below(2 * self.ends.len() as u32);
        let partner = (drawn / 2) as usize;
        let (one, other) = self.ends[link];
        let (first, second) = self.ends[partner];
        let (first, second) =
            if drawn.is_multiple_of(2) { (first, second) } else { (second, first) };
        if partner == link || !self.may_join(one, first) || !self.may_join(other, second) {
            return false;
        }
        // If both links are loops, the swap would create two copies of one link.
        if (one, first) == (other, second) {
            return false;
        }
        for (at, from, to) in [
            (one, other, first),
            (other, one, second),
            (first, second, one),
            (second, first, other),
        ] {
            self.replace(at, from, to);
        }
        self.ends[link] = (one, first);
        self.ends[partner] = (other, second);
        true
    }

    fn may_join(&self, one: u32, other: u32) -> bool {
        one != other && !self.neighbors[one as usize].contains(&other)
    }

    /// Replaces `from` with `to` among the neighbours of the node `at`.
    fn replace(&mut self, at: u32, from: u32, to: u32) {
        let list = &mut self.neighbors[at as usize];
        if let Some(index) = list.iter().position(|&neighbor| neighbor == from) {
            list[index] = to;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::simulate::{Graph, seeded};

    fn drawn(nodes: u32, degree: u32, seed: u64) -> Vec<Vec<u32>> {
        regular(nodes, degree, &mut seeded(seed)).expect("an even number of ends")
    }

    #[track_caller]
    fn is_simple_and_regular(lists: &[Vec<u32>], degree: u32) {
        for (me, list) in (0..).zip(lists) {
            let mut sorted = list.clone();
            sorted.sort_unstable();
            sorted.dedup();
            assert_eq!(sorted.len(), degree as usize, "{me}: {list:?}");
            assert!(!sorted.contains(&me), "{me}: {list:?}");
            assert!(sorted.iter().all(|&other| lists[other as usize].contains(&me)));
        }
    }

    #[test]
    fn all_nodes_have_the_same_degree_and_links_are_mutual() {
        for nodes in 1..=12_u32 {
            for degree in (0..nodes).filter(|degree| (nodes * degree).is_multiple_of(2)) {
                for seed in 0..20 {
                    is_simple_and_regular(&drawn(nodes, degree, seed), degree);
                }
            }
        }
        is_simple_and_regular(&drawn(10_000, 7, 1), 7);
        is_simple_and_regular(&drawn(200, 60, 1), 60);
    }

    #[test]
    fn impossible_degrees_are_refused() {
        for (nodes, degree) in [(3, 3), (0, 0), (5, 3), (7, 1)] {
            assert_eq!(regular(nodes, degree, &mut seeded(1)), None, "{nodes}, {degree}");
        }
    }

    #[test]
    fn the_seed_determines_the_graph() {
        assert_eq!(drawn(100, 4, 7), drawn(100, 4, 7));
        assert_ne!(drawn(100, 4, 7), drawn(100, 4, 8));
    }

    /// There are 70 graphs of six nodes with degree two: 60 rings of six, and 10 pairs of
    /// triangles. In 14,000 uniform samples, each would occur 200 times. Rewiring biases such a
    /// small graph, so we expect each ring 211 times and each pair of triangles 133 times. The
    /// tolerance is five standard deviations, so a false alarm has a probability below 1e-4. The
    /// seed is fixed.
    #[test]
    fn all_graphs_occur_and_isomorphic_ones_equally_often() {
        let mut random = seeded(1);
        let mut times: [BTreeMap<Vec<Vec<u32>>, u32>; 2] = Default::default();
        for _ in 0..14_000 {
            let mut lists = regular(6, 2, &mut random).expect("twelve ends");
            lists.iter_mut().for_each(|list| list.sort_unstable());
            let kind = Graph::from_lists(&lists).components().len() - 1;
            *times[kind].entry(lists).or_default() += 1;
        }
        for (times, kinds, mean) in [(&times[0], 60, 211.0_f64), (&times[1], 10, 133.0)] {
            assert_eq!(times.len(), kinds);
            let is_near = |&times: &u32| (f64::from(times) - mean).abs() < 5.0 * mean.sqrt();
            assert!(times.values().all(is_near), "{times:?}");
        }
    }

    /// The number of triangles in a random regular graph of degree `d` is Poisson distributed with
    /// mean `(d - 1)^3 / 6`, which is 36 for degree 7. For 20 graphs we expect 720, with a standard
    /// deviation of 27. The tolerance of four deviations gives a false alarm with a probability
    /// below 1e-4.
    #[test]
    fn the_number_of_triangles_is_that_of_a_random_graph() {
        let triangles = |seed| {
            let lists = drawn(2000, 7, seed);
            let closed = Graph::from_lists(&lists).clustering().expect("nodes") * 2000.0 * 21.0;
            closed / 3.0
        };
        let sum: f64 = (0..20).map(triangles).sum();
        assert!((sum - 720.0).abs() < 4.0 * 27.0, "{sum}");
    }
}
