//! An observer that measures the overlay of a simulation. The overlay is formed by the nodes'
//! *views*, their lists of neighbours.

use rumormill_contract::Protocol;

use crate::simulate::{Distribution, Graph, Moment, Observer};

/// Periodically measures the overlay graph, which has an edge from each node to each peer in its
/// view.
#[derive(Clone, Debug)]
pub struct Overlay {
    every: u64,
    samples: u32,
    periods: u64,
    shapes: Vec<Shape>,
}

/// The measures of the graph of all views.
#[derive(Clone, PartialEq, Debug)]
pub struct Shape {
    /// The number of periods since the observer began.
    pub periods: u64,
    /// The number of live nodes.
    pub alive: u32,
    /// The number of links to nodes that are not alive.
    pub dead_links: u64,
    /// For each node, the number of views that contain it.
    pub in_degree: Distribution,
    /// The sizes of the connected components of the undirected graph, the greatest first.
    pub components: Vec<u32>,
    /// The sizes of the strongly connected components, the greatest first.
    pub strong_components: Vec<u32>,
    /// The clustering coefficient of the undirected graph; `None` if it has no nodes.
    pub clustering: Option<f64>,
    /// The mean length of the sampled shortest paths in the undirected graph; `None` if no path was
    /// found.
    pub path_length: Option<f64>,
}

impl Overlay {
    /// Creates an observer that measures the graph at intervals of `every` periods. Path lengths
    /// are estimated from `samples` random source nodes.
    #[must_use]
    pub fn new(every: u64, samples: u32) -> Self {
        Self { every: every.max(1), samples, periods: 0, shapes: Vec::new() }
    }

    /// The measures, in the order of time.
    #[must_use]
    pub fn shapes(&self) -> &[Shape] {
        &self.shapes
    }
}

impl<X: Protocol<u32>> Observer<X> for Overlay {
    fn on_period(&mut self, at: &Moment<'_, X>) {
        self.periods += 1;
        if self.periods.is_multiple_of(self.every) {
            let graph = Graph::of(at.group);
            self.shapes.push(Shape::of(&graph, self.samples, self.periods));
        }
    }
}

impl Shape {
    /// Measures a graph. Path lengths are estimated from `samples` random source nodes. `periods`
    /// is recorded in the result, and also seeds the choice of those nodes.
    #[must_use]
    pub fn of(graph: &Graph, samples: u32, periods: u64) -> Self {
        let undirected = graph.undirected();
        Self {
            periods,
            alive: graph.size(),
            dead_links: graph.dead_links(),
            in_degree: graph.in_degree(),
            components: graph.components(),
            strong_components: graph.strong_components(),
            clustering: undirected.clustering(),
            path_length: undirected.paths(samples, periods).mean(),
        }
    }
}
