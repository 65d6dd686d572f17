//! The nodes of a simulation.

use rumormill_contract::{Node, Protocol};

use super::timers::Timers;

/// The cluster of a simulation. Node `i` is the peer `i`. Nodes are numbered in the order of their
/// starts, and numbers are never reused.
#[derive(Debug)]
#[doc(alias = "cluster")]
pub struct Group<X: Protocol<u32>> {
    members: Vec<Option<Member<X>>>,
    /// The live nodes, in no particular order.
    alive: Vec<u32>,
    /// The index of each node in `alive`.
    indices: Vec<u32>,
}

#[derive(Debug)]
pub(crate) struct Member<X: Protocol<u32>> {
    pub(crate) node: Node<u32, X>,
    pub(crate) timers: Timers<X::Timer>,
}

impl<X: Protocol<u32>> Group<X> {
    pub(crate) fn new() -> Self {
        Self { members: Vec::new(), alive: Vec::new(), indices: Vec::new() }
    }

    /// The number of nodes that have started so far. All peer numbers are below it.
    #[must_use]
    pub fn born(&self) -> u32 {
        self.members.len() as u32
    }

    /// The number of live nodes.
    #[must_use]
    pub fn alive(&self) -> u32 {
        self.alive.len() as u32
    }

    /// The peer number of the live node at `index`, or `None` unless `index` is less than
    /// [`alive`](Self::alive). Use this to pick a random node. The order is arbitrary, and changes
    /// when a node stops.
    #[must_use]
    pub fn at(&self, index: u32) -> Option<u32> {
        self.alive.get(index as usize).copied()
    }

    /// Whether this node is alive.
    #[must_use]
    pub fn is_alive(&self, peer: u32) -> bool {
        self.node(peer).is_some()
    }

    /// The node, if it is alive.
    #[must_use]
    pub fn node(&self, peer: u32) -> Option<&Node<u32, X>> {
        self.members.get(peer as usize)?.as_ref().map(|member| &member.node)
    }

    /// The live nodes, in the order of their starts.
    pub fn nodes(&self) -> impl Iterator<Item = &Node<u32, X>> + Clone {
        self.members.iter().flatten().map(|member| &member.node)
    }

    /// Whether a timer is armed.
    pub(crate) fn has_armed_timers(&self) -> bool {
        self.members.iter().flatten().any(|member| !member.timers.is_empty())
    }

    #[inline]
    pub(crate) fn member(&mut self, peer: u32) -> Option<&mut Member<X>> {
        self.members.get_mut(peer as usize)?.as_mut()
    }

    /// Passes a live node through `change`, which needs it by value.
    pub(crate) fn replace(&mut self, peer: u32, change: impl FnOnce(Node<u32, X>) -> Node<u32, X>) {
        let slot = &mut self.members[peer as usize];
        *slot = slot.take().map(|Member { node, timers }| Member { node: change(node), timers });
    }

    pub(crate) fn admit(&mut self, node: Node<u32, X>) {
        let peer = self.born();
        self.indices.push(self.alive());
        self.alive.push(peer);
        self.members.push(Some(Member { node, timers: Timers::new() }));
    }

    pub(crate) fn remove(&mut self, peer: u32) -> Option<Member<X>> {
        let member = self.members.get_mut(peer as usize)?.take()?;
        let index = self.indices[peer as usize];
        self.alive.swap_remove(index as usize);
        if let Some(&moved) = self.alive.get(index as usize) {
            self.indices[moved as usize] = index;
        }
        Some(member)
    }
}
