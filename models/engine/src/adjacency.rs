//! Directed graphs as adjacency lists, and their strongly connected components.
//!
//! The model checker uses them to find cycles among states and equations. The simulator uses them
//! to measure overlays.

/// In `Search::order`, marks an unvisited vertex. In `Search::low`, also marks a vertex whose
/// component is complete.
const NONE: u32 = u32::MAX;

/// A directed graph in compressed sparse row form. Vertices are numbered from 0.
#[derive(Clone, Default)]
pub(crate) struct AdjacencyList {
    ends: Vec<u32>,
    targets: Vec<u32>,
}

impl AdjacencyList {
    /// Appends a vertex with these successors.
    pub(crate) fn push(&mut self, targets: impl IntoIterator<Item = u32>) {
        self.targets.extend(targets);
        self.ends.push(self.targets.len() as u32);
    }

    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(crate) fn of(&self, from: u32) -> &[u32] {
        let start = from.checked_sub(1).map_or(0, |before| self.ends[before as usize]);
        &self.targets[start as usize..self.ends[from as usize] as usize]
    }

    /// The successors of each vertex, in order.
    pub(crate) fn lists(&self) -> impl Iterator<Item = &[u32]> {
        (0..self.len() as u32).map(|from| self.of(from))
    }

    /// Finds the strongly connected components, in reverse topological order. List `i` of the
    /// result holds the vertices of component `i`.
    ///
    /// Within a component, the vertices are in depth-first post-order. So a vertex comes after its
    /// successors, unless the edge to the successor closes a cycle.
    ///
    /// R. Tarjan, "Depth-first search and linear graph algorithms" (1972), with an explicit stack
    /// instead of recursion.
    pub(crate) fn components(&self) -> Self {
        let mut search = Search {
            graph: self,
            order: vec![NONE; self.len()],
            low: vec![NONE; self.len()],
            finished: Vec::new(),
            discovered: 0,
            found: Self::default(),
        };
        for root in 0..self.len() as u32 {
            if search.order[root as usize] == NONE {
                search.from(root);
            }
        }
        search.found
    }
}

/// The state of Tarjan's algorithm.
struct Search<'a> {
    graph: &'a AdjacencyList,
    /// The discovery index of each vertex; [`NONE`] if it is unvisited.
    order: Vec<u32>,
    /// The low link of each vertex; [`NONE`] once its component is complete.
    low: Vec<u32>,
    /// The finished vertices that are not in a complete component yet, in post-order.
    finished: Vec<u32>,
    discovered: u32,
    found: AdjacencyList,
}

/// A frame of the depth-first search.
struct Frame {
    vertex: u32,
    /// The index of the next edge to follow.
    next: usize,
    /// The length of `finished` when the vertex was discovered.
    finished_before: usize,
}

impl Search<'_> {
    fn from(&mut self, root: u32) {
        let mut path = vec![self.discover(root)];
        while let Some(frame) = path.last_mut() {
            let Some(&target) = self.graph.of(frame.vertex).get(frame.next) else {
                let done = self.finish(frame);
                path.pop();
                if let Some(before) = path.last() {
                    self.lower(before.vertex, self.low[done as usize]);
                }
                continue;
            };
            frame.next += 1;
            if self.order[target as usize] == NONE {
                path.push(self.discover(target));
            } else if self.low[target as usize] != NONE {
                let vertex = frame.vertex;
                self.lower(vertex, self.order[target as usize]);
            }
        }
    }

    fn discover(&mut self, vertex: u32) -> Frame {
        self.order[vertex as usize] = self.discovered;
        self.low[vertex as usize] = self.discovered;
        self.discovered += 1;
        Frame { vertex, next: 0, finished_before: self.finished.len() }
    }

    fn lower(&mut self, vertex: u32, low: u32) {
        self.low[vertex as usize] = self.low[vertex as usize].min(low);
    }

    /// Finishes a vertex. If it is the root of its component, the component consists of the
    /// vertices finished since its discovery.
    fn finish(&mut self, frame: &Frame) -> u32 {
        let vertex = frame.vertex;
        self.finished.push(vertex);
        if self.low[vertex as usize] == self.order[vertex as usize] {
            let component = self.finished.drain(frame.finished_before..);
            self.found.push(component.inspect(|&member| self.low[member as usize] = NONE));
        }
        vertex
    }
}
