//! Measures the overlay graph, for the experiments on CYCLON and on joins.
//!
//! A node's *view* is its list of neighbours. The graph has an edge from each node to each peer in
//! its view.

use crate::experiments::{Measure, Outcome, Tally};
use crate::simulate::{Graph, Shape};

/// The number of nodes from which shortest paths are measured.
const STARTS: u32 = 50;

/// Describes the measures that `outcome` computes.
pub fn measures() -> Vec<Measure> {
    vec![
        Measure::figure("in-degree", "views", "that contain a node, on average"),
        Measure::figure("deviation", "views", "the standard deviation of the in-degrees"),
        Measure::figure("least", "views", "the least in-degree"),
        Measure::figure("greatest", "views", "the greatest in-degree"),
        Measure::figure(
            "within-1",
            "share",
            "nodes whose in-degree is the size of a full view ± 1",
        ),
        Measure::figure("within-2", "share", "the same ± 2"),
        Measure::figure("clustering", "", "the clustering coefficient of the undirected graph"),
        Measure::figure("path", "hops", "the mean shortest path in the undirected graph"),
        Measure::figure("parts", "parts", "connected components"),
        Measure::histogram("in-degrees", "views", "that contain a node"),
    ]
}

/// Measures an overlay graph whose views have the capacity `view`. `seed` selects the source nodes
/// for the shortest paths.
pub fn outcome(graph: &Graph, view: u32, seed: u64) -> Outcome {
    let Shape { in_degree, components, clustering, path_length, .. } =
        Shape::of(graph, STARTS, seed);
    // A view never contains its owner.
    let full = view.min(graph.size().saturating_sub(1));
    let within = |off: u32| in_degree.share(full.saturating_sub(off), full + off);
    let mut tally = Tally::default();
    in_degree.counts().for_each(|(degree, times)| tally.add(degree.into(), times));
    Outcome::default()
        .figure("in-degree", in_degree.mean())
        .figure("deviation", in_degree.deviation())
        .figure("least", in_degree.min().map(f64::from))
        .figure("greatest", in_degree.max().map(f64::from))
        .figure("within-1", within(1))
        .figure("within-2", within(2))
        .figure("clustering", clustering)
        .figure("path", path_length)
        .figure("parts", components.len() as f64)
        .histogram("in-degrees", tally)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A directed triangle, and a fourth node with a link to it.
    #[test]
    fn measures_of_a_small_graph_agree_with_those_by_hand() {
        let graph = Graph::from_lists(&[vec![1], vec![2], vec![0], vec![0]]);
        let outcome = outcome(&graph, 2, 1);
        let figure = |name| outcome.get(name).expect("a figure");
        assert_eq!((figure("in-degree"), figure("least"), figure("greatest")), (1.0, 0.0, 2.0));
        assert_eq!((figure("within-1"), figure("within-2")), (0.75, 1.0));
        assert!((figure("clustering") - (2.0 + 1.0 / 3.0) / 4.0).abs() < 1e-12);
        assert_eq!(figure("parts"), 1.0);
        assert_eq!(figure("deviation"), 0.5_f64.sqrt());
        assert_eq!(figure("path"), (4.0 + 2.0 * 2.0) / 6.0);
    }

    #[test]
    fn a_full_view_holds_all_others_at_most() {
        let all_others = |me| (0..4).filter(|&other| other != me).collect();
        let graph = Graph::from_lists(&(0..4).map(all_others).collect::<Vec<Vec<u32>>>());
        assert_eq!(outcome(&graph, 20, 1).get("within-1"), Some(1.0));
    }
}
