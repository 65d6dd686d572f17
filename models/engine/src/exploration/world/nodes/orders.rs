//! The orders that a real cluster leaves open, and how a model of `ClusterCheck` treats them.
//!
//! Drawing an order multiplies the states, and most protocols do not depend on it. So a check first keeps one
//! order, and *watches* it: each step is also tried in the other orders. If a step has other outcomes there,
//! the order is *decisive*, and the check begins again with that order drawn at random.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use rumormill_contract::{Change, Neighborhood};

use super::steps::{Steps, merge};
use crate::ModelPeer;
use crate::lists::permutations;
use crate::world::evidence::difference::by_result;
use crate::world::{NodeInput, Rules};

/// An order that a protocol can depend on.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Order {
    /// The order of a node's timers in one lockstep round. The kept order is that of their keys. The drawn order
    /// is that of a real node, in which only the timers from the start have random deadlines.
    Timers,
    /// The order in which a node gets its messages of one wave in lockstep.
    Arrivals,
    /// The order of the peers in a node's first view, and the position of each neighbour that its host adds.
    Views,
    /// The round in which a timer from the start fires, if its duration spans several rounds. The kept round is
    /// the last of them.
    Jitter,
}

impl Order {
    /// Every order.
    pub const ALL: [Self; 4] = [Self::Timers, Self::Arrivals, Self::Views, Self::Jitter];
}

/// What a model does with an order.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Treatment {
    /// The model keeps one order.
    #[default]
    Kept,
    /// The model keeps one order, and tries each step in the others.
    Watched,
    /// The model draws the order at random.
    Drawn,
}

/// The treatment of each order. Clones share their findings, so one value can watch several worlds.
#[derive(Clone, Default)]
pub struct Orders {
    treatments: [Treatment; Order::ALL.len()],
    is_decisive: Arc<[AtomicBool; Order::ALL.len()]>,
}

impl Orders {
    /// Treats these orders in one way, and keeps the others. There are no findings yet.
    pub fn treating(orders: &[Order], treatment: Treatment) -> Self {
        orders.iter().fold(Self::default(), |all, order| all.with(*order, treatment))
    }

    /// Sets the treatment of one order.
    pub fn with(mut self, order: Order, treatment: Treatment) -> Self {
        self.treatments[order as usize] = treatment;
        self
    }

    /// A copy that treats each order as before, but has no findings yet.
    pub fn afresh(&self) -> Self {
        Self { treatments: self.treatments, ..Self::default() }
    }

    pub(crate) fn is_drawn(&self, order: Order) -> bool {
        self.treatments[order as usize] == Treatment::Drawn
    }

    /// Whether steps must still be tried in other orders. One finding is enough.
    pub fn is_watched(&self, order: Order) -> bool {
        self.treatments[order as usize] == Treatment::Watched && !self.is_decisive(order)
    }

    /// Whether a watched order has changed an outcome, or had too many alternatives to try.
    pub fn is_decisive(&self, order: Order) -> bool {
        self.is_decisive[order as usize].load(Relaxed)
    }

    /// Records that a step has other outcomes in another order.
    pub fn set_decisive(&self, order: Order) {
        self.is_decisive[order as usize].store(true, Relaxed);
    }

    /// The orders that have turned out to be decisive.
    pub fn decisive(&self) -> impl Iterator<Item = Order> {
        Order::ALL.into_iter().filter(|order| self.is_decisive(*order))
    }
}

/// Puts the peers into this order, or sorts them if `order` is empty.
pub(crate) fn reorder(peers: &mut [ModelPeer], order: &[ModelPeer]) {
    peers.sort_unstable_by_key(|peer| (order.iter().position(|it| it == peer), *peer));
}

/// Like [`reorder`], for the peers of a view.
pub(crate) fn reorder_view(view: &mut Neighborhood<ModelPeer>, order: &[ModelPeer]) {
    let mut peers = view.peers().to_vec();
    reorder(&mut peers, order);
    for peer in peers {
        view.remove(&peer);
        view.add(peer).expect("the peer was just in the view");
    }
}

impl Steps {
    /// Tries a step that reads its view with each order of that view.
    pub(crate) fn watch_view(&mut self, rules: &Rules, local: u32, input: NodeInput) {
        // With lazy views, all later steps get each order of each view anyway.
        let is_covered = rules.hosting.is_some_and(|it| it.lazy_views) && input != NodeInput::Start;
        if is_covered || !rules.orders.is_watched(Order::Views) {
            return;
        }
        let mut peers = self.machines.ordered_peers(local);
        if let NodeInput::Change(Change::Up(new)) = input {
            peers.push(new);
        }
        if peers.len() < 2 {
            return;
        }
        let mut results = permutations(&peers).into_iter().map(|order| {
            let outcomes = self.machines.outcomes_in_order(local, input, &order);
            outcomes.and_then(merge).map(|it| by_result(&it))
        });
        let first = results.next();
        if results.any(|other| Some(other) != first) {
            rules.orders.set_decisive(Order::Views);
        }
    }
}
