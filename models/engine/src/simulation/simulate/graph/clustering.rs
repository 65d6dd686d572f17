//! The clustering coefficient of a simulated overlay: how often two neighbours of a node are also
//! neighbours of each other.

use super::Graph;

impl Graph {
    /// The mean clustering coefficient of an [undirected](Graph::undirected) graph (D. Watts, S.
    /// Strogatz 1998). Returns `None` for an empty graph.
    ///
    /// A node's coefficient is the number of edges among its neighbours, divided by the number of
    /// possible edges among them. It is 0 for a node with fewer than two neighbours.
    #[must_use]
    pub fn clustering(&self) -> Option<f64> {
        let mut is_neighbor = vec![false; self.edges.len()];
        let shares = (0..self.size()).map(|at| self.closed_share(at, &mut is_neighbor));
        (self.size() > 0).then(|| shares.sum::<f64>() / f64::from(self.size()))
    }

    /// The local clustering coefficient of one node. `is_neighbor` is scratch space, which is all
    /// false before and after the call.
    fn closed_share(&self, at: u32, is_neighbor: &mut [bool]) -> f64 {
        let neighbors = self.targets(at);
        if neighbors.len() < 2 {
            return 0.0;
        }
        neighbors.iter().for_each(|&neighbor| is_neighbor[neighbor as usize] = true);
        let among = |&neighbor: &u32| {
            self.targets(neighbor).iter().filter(|&&other| is_neighbor[other as usize]).count()
        };
        let closed: usize = neighbors.iter().map(among).sum();
        neighbors.iter().for_each(|&neighbor| is_neighbor[neighbor as usize] = false);
        closed as f64 / (neighbors.len() * (neighbors.len() - 1)) as f64
    }
}
