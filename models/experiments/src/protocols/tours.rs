//! An experiment on estimating a cluster's size by random tours (Massoulié, Le Merrer, Kermarrec,
//! Ganesh 2006).
//!
//! A *tour* is a random walk that ends when it returns to its origin. It adds up `1 / degree` for
//! each node that it visits. This sum, multiplied by the origin's degree, is an unbiased estimate
//! of the size.
//!
//! No protocol here uses this method, and the experiment shows why: the length of a single tour
//! grows with the size of the cluster, and its error is as large as the size itself.

use rumormill_contract::Randomness;
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{Source, seeded};

/// One tour on a random graph. It starts at a node of degree `links + 1`. If there is no such node,
/// the run has no result.
#[derive(Clone, Copy, Debug)]
pub struct Tours {
    /// The number of nodes, at least 2.
    pub nodes: u32,
    /// The number of links of a node on average, at least 2.
    pub links: u32,
}

impl Tours {
    /// Links between random pairs, without duplicates.
    fn graph(self, random: &mut Source) -> Vec<Vec<u32>> {
        let mut graph = vec![Vec::new(); self.nodes as usize];
        let most = u64::from(self.nodes) * u64::from(self.nodes - 1) / 2;
        let target = (u64::from(self.nodes) * u64::from(self.links) / 2).min(most);
        let mut linked = 0;
        while linked < target {
            let [one, other] = [random.below(self.nodes), random.below(self.nodes)];
            if one != other && !graph[one as usize].contains(&other) {
                graph[one as usize].push(other);
                graph[other as usize].push(one);
                linked += 1;
            }
        }
        graph
    }
}

/// The estimate of a tour from `start`, and its number of hops.
fn tour(graph: &[Vec<u32>], start: usize, random: &mut Source) -> (f64, u64) {
    let degree = |node: usize| graph[node].len() as f64;
    let (mut at, mut sum, mut hops) = (start, 0.0, 0);
    loop {
        sum += 1.0 / degree(at);
        let links = &graph[at];
        let next = if links.len() > 1 { random.below(links.len() as u32) } else { 0 };
        at = links[next as usize] as usize;
        hops += 1;
        if at == start {
            return (degree(start) * sum, hops);
        }
    }
}

impl Experiment for Tours {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("estimate", "", "the estimate, divided by the size"),
            Measure::figure("square", "", "the square of its error, divided by that of the size"),
            Measure::figure("length", "", "the number of hops, divided by the expected number"),
            Measure::figure("hops", "hops", "of the tour"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let mut random = seeded(seed);
        let graph = self.graph(&mut random);
        let target = self.links as usize + 1;
        let Some(start) = graph.iter().position(|links| links.len() == target) else {
            return Outcome::default();
        };
        let (estimate, hops) = tour(&graph, start, &mut random);
        let (size, hops) = (f64::from(self.nodes), hops as f64);
        let expected = size * f64::from(self.links) / target as f64;
        let share = estimate / size;
        Outcome::default()
            .figure("estimate", share)
            .figure("square", (share - 1.0) * (share - 1.0))
            .figure("length", hops / expected)
            .figure("hops", hops)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reproduces figure A19 of docs/evidence/validation.md on a smaller cluster.
    /// The mean of 1000 tours has a deviation of 0.035. The seeds are fixed.
    #[test]
    fn a_tour_is_unbiased_and_its_length_and_error_grow_with_the_cluster() {
        let tours = Tours { nodes: 300, links: 10 };
        let mean = |figure: &str| {
            let value = |seed| tours.run(seed).get(figure).expect("one with so many links");
            (0..1000).map(value).sum::<f64>() / 1000.0
        };
        assert!((mean("estimate") - 1.0).abs() < 0.15);
        assert!((mean("length") - 1.0).abs() < 0.15);
        assert!(mean("square") > 0.7);
    }
}
