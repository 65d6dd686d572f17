//! Computes the exact distribution of the endpoints of random walks on a fixed graph, by repeatedly
//! applying the transition matrix.

use rumormill_engine::simulate::Graph;
use rumormill_protocols::protocols::random_walk::Mode;

/// Random walks on a graph, by the protocol's rules. Each hop goes to a uniformly random neighbour.
/// In Metropolis-Hastings mode, the neighbour may reject the hop, and the walk then stays where it
/// is. A walk also stays at a node without neighbours.
#[derive(Clone, Copy)]
pub(super) struct Walkers<'a> {
    pub(super) graph: &'a Graph,
    pub(super) mode: Mode,
}

/// For each node, the probability that the walk is there.
#[derive(Clone, Debug)]
pub(super) struct Positions(Vec<f64>);

/// Statistics of walks that all begin at one node, their *origin*. They are computed separately for
/// several origins, and then averaged.
pub(super) struct Alone {
    /// The probability that a walk ends at its origin.
    pub(super) home: f64,
    /// The probability that a walk ends at a neighbour of its origin.
    pub(super) neighbor: f64,
    /// The total variation distance from uniform after 0, 1, 2, … hops.
    pub(super) variations: Vec<f64>,
}

impl Walkers<'_> {
    /// The distribution after 0, 1, 2, … hops for a uniformly drawn origin.
    pub(super) fn begun_by_all(self) -> impl Iterator<Item = Positions> {
        let size = self.graph.size() as usize;
        self.walk(Positions(vec![1.0 / size as f64; size]))
    }

    /// The distribution after 0, 1, 2, … hops for this origin.
    pub(super) fn begun_by(self, origin: u32) -> impl Iterator<Item = Positions> {
        let mut positions = vec![0.0; self.graph.size() as usize];
        positions[origin as usize] = 1.0;
        self.walk(Positions(positions))
    }

    /// Computes the statistics of walks of `distance` hops for each of the `origins`, and averages
    /// them.
    pub(super) fn each_alone(self, origins: &[u32], distance: u8) -> Alone {
        let mut sum =
            Alone { home: 0.0, neighbor: 0.0, variations: vec![0.0; usize::from(distance) + 1] };
        let part = 1.0 / origins.len() as f64;
        for &origin in origins {
            let mut ends = None;
            for (sum, positions) in sum.variations.iter_mut().zip(self.begun_by(origin)) {
                *sum += part * positions.variation();
                ends = Some(positions);
            }
            let Some(Positions(ends)) = ends else { continue };
            let neighbors = self.graph.targets(origin).iter();
            sum.home += part * ends[origin as usize];
            sum.neighbor += part * neighbors.map(|&peer| ends[peer as usize]).sum::<f64>();
        }
        sum
    }

    fn walk(self, first: Positions) -> impl Iterator<Item = Positions> {
        std::iter::successors(Some(first), move |here| Some(self.hop(here)))
    }

    fn hop(self, Positions(here): &Positions) -> Positions {
        let mut there = vec![0.0; here.len()];
        for (from, &probability) in (0..).zip(here) {
            let targets = self.graph.targets(from);
            let each = probability / targets.len() as f64;
            let mut stays = if targets.is_empty() { probability } else { 0.0 };
            for &to in targets {
                let passes = each * self.acceptance(from, to);
                there[to as usize] += passes;
                stays += each - passes;
            }
            there[from as usize] += stays;
        }
        Positions(there)
    }

    /// The probability that `to` accepts a walk that comes from `from`.
    fn acceptance(self, from: u32, to: u32) -> f64 {
        let degree = |at: u32| self.graph.targets(at).len() as f64;
        match self.mode {
            Mode::Plain => 1.0,
            Mode::Metropolis => (degree(from) / degree(to)).min(1.0),
        }
    }
}

impl Positions {
    fn uniform(&self) -> f64 {
        1.0 / self.0.len() as f64
    }

    /// The total variation distance from uniform, from 0 to 1: the greatest error in the
    /// probability of a set of nodes.
    pub(super) fn variation(&self) -> f64 {
        let off = self.0.iter().map(|probability| (probability - self.uniform()).abs());
        off.sum::<f64>() / 2.0
    }

    /// How much more often two walks end at the same node than two uniform samples would. For
    /// example, 0 means equally often, and 1 means twice as often.
    pub(super) fn excess(&self) -> f64 {
        let squares = self.0.iter().map(|probability| probability * probability);
        squares.sum::<f64>() / self.uniform() - 1.0
    }

    /// The greatest probability divided by the least; infinite if a node is never an end.
    pub(super) fn ratio(&self) -> f64 {
        let fold =
            |first: f64, choose: fn(f64, f64) -> f64| self.0.iter().copied().fold(first, choose);
        fold(0.0, f64::max) / fold(1.0, f64::min)
    }

    /// The correlation between the probabilities and these degrees; not a number if all
    /// probabilities, or all degrees, are equal.
    pub(super) fn correlation(&self, degrees: &[u32]) -> f64 {
        let mean = degrees.iter().copied().map(f64::from).sum::<f64>() * self.uniform();
        let pairs = self.0.iter().zip(degrees);
        let (mut both, mut ours, mut theirs) = (0.0, 0.0, 0.0);
        for (probability, &degree) in pairs {
            let (ends, degree) = (probability - self.uniform(), f64::from(degree) - mean);
            both += ends * degree;
            ours += ends * ends;
            theirs += degree * degree;
        }
        both / libm::sqrt(ours * theirs)
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU16;

    use rumormill_contract::{Neighborhood, Node, Ticks};
    use rumormill_engine::simulate::{Clock, Moment, Observer, PER_TICK, Setting, Simulation};
    use rumormill_protocols::protocols::random_walk::{
        Distance, Notice, RandomWalk, Request, Settings,
    };

    use super::*;

    const BOTH: [Mode; 2] = [Mode::Plain, Mode::Metropolis];

    /// The adjacency lists of a directed graph with out-degrees from 0 to 5. Only the last node has
    /// no neighbours.
    fn uneven() -> Vec<Vec<u32>> {
        let view = |me: u32| (1..=1 + me % 5).map(|step| (me + step * (me + 1)) % 11).collect();
        let mut views: Vec<Vec<u32>> = (0..11).map(view).collect();
        for (me, view) in (0..).zip(&mut views) {
            view.sort_unstable();
            view.dedup();
            view.retain(|&peer| peer != me);
        }
        views[4].push(11);
        views.push(Vec::new());
        views
    }

    fn after(graph: &Graph, mode: Mode, origin: u32, hops: usize) -> Vec<f64> {
        let mut walk = Walkers { graph, mode }.begun_by(origin);
        walk.nth(hops).map(|Positions(ends)| ends).unwrap_or_default()
    }

    /// The number of simulated walks that ended at each node.
    struct Ended(Vec<u64>);

    impl Observer<RandomWalk<u32>> for Ended {
        fn on_notice(&mut self, _: &Moment<'_, RandomWalk<u32>>, _: u32, notice: &Notice<u32>) {
            let Notice::Ended { at, .. } = notice else { panic!("nothing is lost: {notice:?}") };
            self.0[*at as usize] += 1;
        }
    }

    /// Simulates walks from node 0 with the real protocol, and counts how many end at each node.
    /// `views` lists the fixed neighbours of each node.
    fn of_machines(views: &[Vec<u32>], mode: Mode, distance: u8, walks: u32) -> Vec<u64> {
        let settings = Settings {
            distance,
            max_distance: distance,
            period: Ticks(10),
            retries: 1,
            detours: 0,
            patience: 100,
            started: 1,
            carried: 1,
            path: 0,
            numbers: NonZeroU16::MAX,
        };
        let node = |(me, view): (u32, &Vec<u32>)| {
            let view = Neighborhood::of(me, view.iter().copied());
            Node::new(view, RandomWalk::new(settings.clone()))
        };
        let nodes = (0..).zip(views).map(node).collect();
        let setting = Setting::new(nodes, Clock::Unsynchronised, 10 * PER_TICK, 1);
        let mut ended = Ended(vec![0; views.len()]);
        let mut group = Simulation::new(setting, 1, &mut ended).expect("a sound setting");
        for _ in 0..walks {
            let request = Request { tag: 0, distance: Distance::Usual, mode };
            assert!(
                group.request(0, request, &mut ended) && group.run_to_rest(u64::MAX, &mut ended)
            );
        }
        ended.0
    }

    /// Pearson's statistic; infinite if an end occurred whose probability is 0.
    fn chi_square(ended: &[u64], expected: &[f64]) -> f64 {
        let walks = ended.iter().sum::<u64>() as f64;
        let possible =
            ended.iter().zip(expected).filter(|&(&count, &share)| count > 0 || share > 0.0);
        let terms = possible.map(|(&count, &share)| {
            let (count, expected) = (count as f64, walks * share);
            (count - expected) * (count - expected) / expected
        });
        terms.sum()
    }

    /// Compares simulated walks with the computed distribution by a chi-square test. They must
    /// match the distribution of their own mode, and not that of the other mode.
    ///
    /// With at most 11 degrees of freedom, the statistic exceeds 52 with a probability below 3e-7.
    /// So correct code fails any of the six comparisons with a probability below 2e-6.
    #[test]
    fn nodes_walk_as_computed() {
        const WALKS: u32 = 20_000;
        let views = uneven();
        let graph = Graph::from_lists(&views);
        for distance in [1, 3, 10] {
            for (mode, other) in BOTH.into_iter().zip(BOTH.into_iter().rev()) {
                let ended = of_machines(&views, mode, distance, WALKS);
                let against = |mode| chi_square(&ended, &after(&graph, mode, 0, distance.into()));
                assert!(against(mode) < 52.0, "{mode:?}, {distance}: {ended:?}");
                assert!(against(other) > 200.0, "{mode:?}, {distance}: {ended:?}");
            }
        }
    }

    /// The graph is a star with three leaves. A plain walk alternates between the centre and the
    /// leaves for ever. In Metropolis-Hastings mode, all nodes become equally likely endpoints.
    #[test]
    fn on_symmetric_links_plain_walks_prefer_high_degrees_and_metropolis_does_not() {
        let star = Graph::from_lists(&[vec![1, 2, 3], vec![0], vec![0], vec![0]]);
        let third = 1.0 / 3.0;
        assert_eq!(after(&star, Mode::Plain, 0, 0), [1.0, 0.0, 0.0, 0.0]);
        assert_eq!(after(&star, Mode::Plain, 0, 7), [0.0, third, third, third]);
        let hop = after(&star, Mode::Metropolis, 1, 1);
        assert_eq!(hop, [third, 1.0 - third, 0.0, 0.0]);
        let [plain, fair] = BOTH.map(|mode| {
            let mut walk = Walkers { graph: &star, mode }.begun_by_all();
            walk.nth(5).expect("it goes on").variation()
        });
        assert!((plain - 0.5).abs() < 1e-12 && fair < 1e-12, "{plain}, {fair}");
    }

    #[test]
    fn on_a_one_way_ring_the_length_of_a_walk_decides_its_end() {
        let ring = Graph::from_lists(&[vec![1], vec![2], vec![3], vec![0]]);
        let walkers = Walkers { graph: &ring, mode: Mode::Metropolis };
        let round = walkers.each_alone(&[0, 2], 4);
        assert_eq!((round.home, round.neighbor), (1.0, 0.0));
        assert_eq!(round.variations, [0.75; 5]);
        let farther = walkers.each_alone(&[1], 5);
        assert_eq!((farther.home, farther.neighbor), (0.0, 1.0));
    }

    #[test]
    fn statistics_of_ends_agree_with_those_by_hand() {
        let some = Positions(vec![0.5, 0.5, 0.0, 0.0]);
        assert_eq!((some.variation(), some.excess(), some.ratio()), (0.5, 1.0, f64::INFINITY));
        assert_eq!(some.correlation(&[7, 7, 1, 1]), 1.0);
        assert_eq!(some.correlation(&[1, 1, 7, 7]), -1.0);
        let all = Positions(vec![0.25; 4]);
        assert_eq!((all.variation(), all.excess(), all.ratio()), (0.0, 0.0, 1.0));
        assert!(all.correlation(&[1, 2, 3, 4]).is_nan(), "nothing varies");
    }
}
