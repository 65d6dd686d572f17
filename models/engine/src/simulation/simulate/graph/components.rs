//! The connected components of a simulated overlay. More than one component means that some nodes
//! cannot reach each other.

use super::Graph;

impl Graph {
    /// The sizes of the connected components of the undirected graph, the greatest first.
    #[must_use]
    pub fn components(&self) -> Vec<u32> {
        let mut parents: Vec<u32> = (0..self.size()).collect();
        for (from, list) in (0..).zip(self.edges.lists()) {
            for &to in list {
                let (one, other) = (root(&mut parents, from), root(&mut parents, to));
                parents[one.max(other) as usize] = one.min(other);
            }
        }
        let mut sizes = vec![0; self.edges.len()];
        for at in 0..self.size() {
            sizes[root(&mut parents, at) as usize] += 1;
        }
        descending(sizes)
    }

    /// The sizes of the strongly connected components, the greatest first.
    #[must_use]
    pub fn strong_components(&self) -> Vec<u32> {
        descending(self.edges.components().lists().map(|part| part.len() as u32).collect())
    }
}

/// The "find" operation of union-find, with path halving. Returns the representative of the node's
/// component.
fn root(parents: &mut [u32], mut at: u32) -> u32 {
    while parents[at as usize] != at {
        let parent = parents[at as usize];
        parents[at as usize] = parents[parent as usize];
        at = parents[at as usize];
    }
    at
}

fn descending(mut sizes: Vec<u32>) -> Vec<u32> {
    sizes.retain(|&size| size > 0);
    sizes.sort_unstable_by(|one, other| other.cmp(one));
    sizes
}
