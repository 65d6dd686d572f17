//! The overlay graph and its metrics. A node's *view* is the set of peers that it knows.
//!
//! All metrics are computed from a snapshot of the views. The nodes of a graph are numbered from 0
//! without gaps. An edge leads from each node to each peer in its view. For metrics that ignore the
//! direction, use the [undirected](Graph::undirected) graph.

mod clustering;
mod components;
mod paths;

use rumormill_contract::{Node, Protocol};

use super::{Distribution, Group};
use crate::adjacency::AdjacencyList;

pub use paths::Paths;

/// The overlay graph: a snapshot of all views. It holds fewer than 2^32 edges.
#[derive(Clone)]
pub struct Graph {
    edges: AdjacencyList,
    dead: u64,
}

impl Graph {
    /// The views of the live nodes.
    #[must_use]
    pub fn of<X: Protocol<u32>>(group: &Group<X>) -> Self {
        Self::of_nodes(group.nodes(), group.born())
    }

    /// Builds the graph from the views of these nodes. Their peer numbers must be less than `born`.
    pub(crate) fn of_nodes<'a, X: Protocol<u32>>(
        nodes: impl Iterator<Item = &'a Node<u32, X>> + Clone,
        born: u32,
    ) -> Self {
        let mut indices = vec![None; born as usize];
        for (index, node) in (0..).zip(nodes.clone()) {
            indices[node.me() as usize] = Some(index);
        }
        let (mut edges, mut dead) = (AdjacencyList::default(), 0);
        for node in nodes {
            let peers = node.neighborhood.peers().iter();
            edges.push(peers.filter_map(|&peer| {
                let index = indices.get(peer as usize).copied().flatten();
                dead += u64::from(index.is_none());
                index
            }));
        }
        Self { edges, dead }
    }

    /// Builds the graph in which node `i` has edges to the nodes in `lists[i]`. Targets outside
    /// `0..lists.len()` are ignored.
    #[must_use]
    pub fn from_lists(lists: &[Vec<u32>]) -> Self {
        let mut edges = AdjacencyList::default();
        for list in lists {
            edges.push(list.iter().copied().filter(|&target| (target as usize) < lists.len()));
        }
        Self { edges, dead: 0 }
    }

    /// The graph without the nodes whose entry in `removed` is true. The remaining nodes keep their
    /// order, and are renumbered from 0.
    #[must_use]
    pub fn without(&self, removed: &[bool]) -> Self {
        let removed = |at: u32| removed.get(at as usize).copied().unwrap_or(false);
        let mut indices = vec![None; self.edges.len()];
        let staying = || (0..self.size()).filter(|&at| !removed(at));
        (0..).zip(staying()).for_each(|(index, at)| indices[at as usize] = Some(index));
        let (mut edges, mut dead) = (AdjacencyList::default(), 0);
        for at in staying() {
            edges.push(self.targets(at).iter().filter_map(|&target| {
                dead += u64::from(indices[target as usize].is_none());
                indices[target as usize]
            }));
        }
        Self { edges, dead }
    }

    /// The number of nodes.
    #[must_use]
    pub fn size(&self) -> u32 {
        self.edges.len() as u32
    }

    /// The out-neighbours of a node.
    #[must_use]
    pub fn targets(&self, from: u32) -> &[u32] {
        self.edges.of(from)
    }

    /// The number of edges among live nodes.
    #[must_use]
    pub fn arrows(&self) -> u64 {
        self.edges.lists().map(|list| list.len() as u64).sum()
    }

    /// The number of edges to nodes that are not alive. They are not part of the graph.
    #[must_use]
    pub fn dead_links(&self) -> u64 {
        self.dead
    }

    /// The in-degree of each node.
    #[must_use]
    pub fn in_degrees(&self) -> Vec<u32> {
        let mut degrees = vec![0; self.edges.len()];
        let targets = self.edges.lists().flatten();
        targets.for_each(|&target| degrees[target as usize] += 1);
        degrees
    }

    /// The distribution of the in-degrees.
    #[must_use]
    pub fn in_degree(&self) -> Distribution {
        self.in_degrees().into_iter().collect()
    }

    /// The distribution of the out-degrees.
    #[must_use]
    pub fn out_degree(&self) -> Distribution {
        self.edges.lists().map(|list| list.len() as u32).collect()
    }

    /// The graph with each edge in both directions, without duplicates and loops. Targets are
    /// ascending.
    #[must_use]
    pub fn undirected(&self) -> Self {
        let mut lists: Vec<Vec<u32>> = self.edges.lists().map(<[u32]>::to_vec).collect();
        for (from, list) in (0..).zip(self.edges.lists()) {
            list.iter().for_each(|&to| lists[to as usize].push(from));
        }
        let mut edges = AdjacencyList::default();
        for (me, list) in (0..).zip(&mut lists) {
            list.sort_unstable();
            list.dedup();
            edges.push(list.iter().copied().filter(|&other| other != me));
        }
        Self { edges, dead: self.dead }
    }
}
