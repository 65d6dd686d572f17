//! Random views for the nodes of a large cluster, and the sampling helpers that draw them. A node's
//! *view* is the set of peers that it knows.

use rumormill_contract::{Neighborhood, Randomness};

use crate::simulate::{Source, unit};

/// The views of the nodes of a cluster.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Views {
    /// Each view always has all other nodes. The memory grows with the square of the number of
    /// nodes.
    Everybody,
    /// Ideal peer sampling. Each view holds this many other nodes, at most
    /// [`MAX_FANOUT`](rumormill_contract::MAX_FANOUT). It is drawn uniformly at the start, and again in
    /// each period.
    ///
    /// Picking random gossip targets from such a view is therefore equivalent to picking them from
    /// the whole cluster.
    Fresh(u32),
    /// Each other node is in a view independently, with the same probability. The value is the mean
    /// size of a view. Views are drawn again in each period.
    Each(f64),
}

impl Views {
    /// Draws a view for `me` in a cluster of size `nodes`.
    pub(crate) fn draw(self, me: u32, nodes: u32, random: &mut Source) -> Neighborhood<u32> {
        let others = nodes - 1;
        let indices = match self {
            Self::Fresh(0) => Vec::new(),
            Self::Fresh(size) if size < others => random.subset(size as usize, others).to_vec(),
            Self::Everybody | Self::Fresh(_) => (0..others).collect(),
            Self::Each(mean) => each(others, mean / f64::from(others), random),
        };
        let other = |index: u32| if index < me { index } else { index + 1 };
        Neighborhood::of(me, indices.into_iter().map(other))
    }
}

/// A view of this capacity that contains these peers.
pub fn view_with(me: u32, capacity: u32, peers: &[u32]) -> Neighborhood<u32> {
    let mut view = Neighborhood::new(me, capacity);
    for &peer in peers {
        view.add(peer).expect("room for another peer");
    }
    view
}

/// Draws `many` distinct peers from `0..nodes` uniformly, without `me`.
pub fn others(me: u32, many: u32, nodes: u32, random: &mut impl Randomness) -> Vec<u32> {
    let indices = subset(many.min(nodes - 1), nodes - 1, random);
    indices.into_iter().map(|index| if index < me { index } else { index + 1 }).collect()
}

/// Draws `many` different numbers of `0..of` uniformly, by Floyd's algorithm. Unlike
/// `Randomness::subset`, it has no limit on the size.
pub fn subset(many: u32, of: u32, random: &mut impl Randomness) -> Vec<u32> {
    let mut chosen = Vec::with_capacity(many as usize);
    for last in of - many..of {
        let drawn = if last == 0 { 0 } else { random.below(last + 1) };
        chosen.push(if chosen.contains(&drawn) { last } else { drawn });
    }
    chosen
}

/// Shuffles a list uniformly (Fisher-Yates).
pub fn shuffle(list: &mut [u32], random: &mut impl Randomness) {
    for index in (1..list.len()).rev() {
        list.swap(index, random.below(index as u32 + 1) as usize);
    }
}

/// Draws a subset of `0..of`, in which each number is included independently with this probability.
/// Tossing a coin for each number would be slow. So this draws the gap to the next included number,
/// which is geometrically distributed.
fn each(of: u32, probability: f64, random: &mut Source) -> Vec<u32> {
    if probability <= 0.0 {
        return Vec::new();
    }
    if probability >= 1.0 {
        return (0..of).collect();
    }
    let mut chosen = Vec::new();
    let mut next = 0.0;
    loop {
        next += libm::floor(libm::log(unit(random)) / libm::log1p(-probability));
        if next >= f64::from(of) {
            return chosen;
        }
        chosen.push(next as u32);
        next += 1.0;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::simulate::seeded;

    const NODES: u32 = 11;

    /// Draws views for node 3. Counts the views that contain each node, and the views of each size.
    fn drawn(views: Views, draws: u32) -> ([u32; NODES as usize], [u32; NODES as usize]) {
        let mut random = seeded(1);
        let (mut known, mut sizes) = ([0; NODES as usize], [0; NODES as usize]);
        for _ in 0..draws {
            let view = views.draw(3, NODES, &mut random);
            assert_eq!(view.me(), 3);
            view.peers().iter().for_each(|&peer| known[peer as usize] += 1);
            sizes[view.peers().len()] += 1;
        }
        (known, sizes)
    }

    /// Asserts that `count` is within five standard deviations of its expected value. Correct code
    /// fails any of the 40 comparisons with a probability below 1e-4. The seed is fixed.
    #[track_caller]
    fn near(count: u32, draws: u32, probability: f64) {
        let draws = f64::from(draws);
        let deviation = (draws * probability * (1.0 - probability)).sqrt();
        let off = (f64::from(count) - draws * probability).abs();
        assert!(off <= 5.0 * deviation, "{count} instead of {}", draws * probability);
    }

    #[test]
    fn fresh_views_are_uniform_and_never_contain_their_owner() {
        let (known, sizes) = drawn(Views::Fresh(3), 10_000);
        assert_eq!((known[3], sizes[3]), (0, 10_000));
        (0..11).filter(|&peer| peer != 3).for_each(|peer| near(known[peer], 10_000, 0.3));
    }

    #[test]
    fn each_of_the_others_is_drawn_independently() {
        let (known, sizes) = drawn(Views::Each(2.0), 10_000);
        assert_eq!(known[3], 0);
        (0..11).filter(|&peer| peer != 3).for_each(|peer| near(known[peer], 10_000, 0.2));
        let ways = |size: u32| (0..size).fold(1.0, |w, i| w * f64::from(10 - i) / f64::from(i + 1));
        for size in 0..=10 {
            let power = |base: f64, times: u32| (0..times).map(|_| base).product::<f64>();
            let probability = ways(size) * power(0.2, size) * power(0.8, 10 - size);
            near(sizes[size as usize], 10_000, probability);
        }
    }

    #[test]
    fn large_subsets_are_uniform() {
        let mut random = seeded(1);
        let mut times = [0; NODES as usize];
        for _ in 0..10_000 {
            let chosen = others(3, 7, NODES, &mut random);
            assert_eq!(chosen.iter().collect::<BTreeSet<_>>().len(), 7);
            chosen.into_iter().for_each(|peer| times[peer as usize] += 1);
        }
        assert_eq!(times[3], 0);
        (0..11).filter(|&peer| peer != 3).for_each(|peer| near(times[peer], 10_000, 0.7));
        assert_eq!(others(0, 100, 4, &mut random), [1, 2, 3]);
        assert!(others(0, 5, 1, &mut random).is_empty());
    }

    #[test]
    fn the_extremes_are_an_empty_and_a_complete_view() {
        assert_eq!(drawn(Views::Each(0.0), 10).1[0], 10);
        assert_eq!(drawn(Views::Fresh(0), 10).1[0], 10);
        for all in [Views::Each(10.0), Views::Fresh(10), Views::Fresh(32), Views::Everybody] {
            assert_eq!(drawn(all, 10).1[10], 10, "{all:?}");
        }
    }
}
