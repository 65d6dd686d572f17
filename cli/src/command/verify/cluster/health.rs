//! Measures the health of a cluster from its nodes' views (their lists of neighbours): how full the
//! views are, and whether they connect all nodes.

use std::collections::HashMap;

use rumormill_contract::SocketPeer;
use rumormill_engine::simulate::{Distribution, Graph};
use serde::Serialize;

/// The state of a cluster at one moment.
#[derive(Serialize)]
pub(super) struct Health {
    /// The number of live nodes.
    pub(super) alive: usize,
    /// The size of the largest weakly connected component of the views.
    pub(super) connected: usize,
    /// The number of live neighbours of a node.
    pub(super) views: Summary,
    /// The number of views that contain a node.
    pub(super) in_degrees: Summary,
    /// A histogram of in-degrees: entry `k` is the number of nodes that appear in exactly `k`
    /// views.
    pub(super) in_degree_counts: Vec<u64>,
    /// The number of entries in views that name a crashed node.
    pub(super) dead_links: usize,
    /// The number of nodes that know all live nodes, and no crashed one.
    pub(super) complete: usize,
    /// The mean number of live neighbours at which the cluster is healthy.
    pub(super) wanted: f64,
}

/// The minimum, mean and maximum of a per-node quantity.
#[derive(Serialize)]
pub(super) struct Summary {
    pub(super) min: usize,
    pub(super) mean: f64,
    pub(super) max: usize,
}

impl Health {
    /// Computes the health from each live node's list of neighbours.
    ///
    /// A full view has `view` neighbours, or all other nodes in a smaller cluster. Datagram loss
    /// makes nodes drop neighbours that seem unresponsive, so a healthy view may be `loss` percent
    /// short of full.
    pub(super) fn of(nodes: &[(SocketPeer, Vec<SocketPeer>)], view: usize, loss: u32) -> Self {
        let indices: HashMap<SocketPeer, u32> =
            (0..).zip(nodes).map(|(index, (peer, _))| (*peer, index)).collect();
        let lives = |peer: &SocketPeer| indices.get(peer).copied();
        let known: Vec<Vec<u32>> =
            nodes.iter().map(|(_, view)| view.iter().filter_map(lives).collect()).collect();
        let entries: usize = nodes.iter().map(|(_, view)| view.len()).sum();
        let graph = Graph::from_lists(&known);
        let in_degree = graph.in_degree();
        let greatest = in_degree.max().unwrap_or(0);
        let most = view.min(nodes.len().saturating_sub(1)) as f64;
        let is_complete = |(live, (_, view)): &(&Vec<u32>, &(SocketPeer, Vec<SocketPeer>))| {
            live.len() == view.len() && live.len() + 1 == nodes.len()
        };
        Self {
            complete: known.iter().zip(nodes).filter(is_complete).count(),
            alive: nodes.len(),
            connected: graph.components().first().map_or(0, |&size| size as usize),
            views: Summary::of(&graph.out_degree()),
            in_degrees: Summary::of(&in_degree),
            in_degree_counts: (0..=greatest).map(|degree| in_degree.count(degree)).collect(),
            dead_links: entries - graph.arrows() as usize,
            wanted: most * (1.0 - f64::from(loss) / 100.0),
        }
    }

    /// Whether all nodes are connected, no view contains a crashed node, and views have enough
    /// neighbours. Without datagram loss, every view must be full.
    pub(super) fn is_healthy(&self) -> bool {
        let has_neighbours = self.views.min > 0 || self.wanted == 0.0;
        let is_connected = self.connected == self.alive && has_neighbours;
        is_connected && self.dead_links == 0 && self.views.mean >= self.wanted
    }
}

impl Summary {
    fn of(values: &Distribution) -> Self {
        Self {
            min: values.min().unwrap_or(0) as usize,
            mean: values.mean().unwrap_or(0.0),
            max: values.max().unwrap_or(0) as usize,
        }
    }
}
