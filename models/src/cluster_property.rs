//! Properties of a cluster, written as predicates over the states of its running nodes.
//!
//! The model checker and the stress test identify peers by different types. These properties are
//! generic over the peer type, so both can check them.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_contract::{Callable, Peer, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::lists::permutations;
use rumormill_engine::property::{Property, PropertyKind, title};
use rumormill_engine::simulate::Graph;
use rumormill_engine::watch::{Finding, Memory, Observed};
use rumormill_engine::world::{Application, Snapshot};

/// The most combinations of the views' orders with which a predicate is tried.
const MAX_VIEW_ORDERS: usize = 64;

thread_local! {
    /// Whether a predicate has called `ClusterState::views`. No other method reveals the order of a view.
    static SEES_ORDER: Cell<bool> = const { Cell::new(false) };
}

/// A property that is written once for the model checker, for random runs and for the stress test.
///
/// Create the property in a function that is generic over the peer type. It can be passed directly
/// to a [`ClusterCheck`](crate::ClusterCheck). For a [`World`](rumormill_engine::world::World), convert it
/// with [`Property::from`].
///
/// ```
/// # mod rumormill { pub use rumormill_contract::*; pub use rumormill_models as models; }
/// use rumormill::models::ClusterProperty;
/// use rumormill::{Peer, Protocol};
///
/// fn convergence<P: Peer, X: Protocol<P>>() -> ClusterProperty<P, X> {
///     ClusterProperty::eventually_always("all states are equal", |cluster| cluster.agree_on(|it| it))
/// }
/// ```
#[derive(Clone)]
pub struct ClusterProperty<P: Peer, X: Protocol<P>> {
    pub(crate) name: &'static str,
    pub(crate) kind: PropertyKind,
    /// Whether the property assumes a random scheduler, instead of any fair one.
    pub(crate) is_random: bool,
    /// The messages that must cease, for an "eventually silent" property. Its `holds` is always true.
    pub(crate) silenced: Option<MessageFilter<X::Message>>,
    pub(crate) holds: Predicate<P, X>,
}

type MessageFilter<M> = Arc<dyn Fn(&M) -> bool + Send + Sync>;

type Predicate<P, X> = Arc<dyn Fn(&ClusterState<'_, P, X>) -> bool + Send + Sync>;

impl<P: Peer, X: Protocol<P>> ClusterProperty<P, X> {
    /// Creates a property of the given kind.
    pub fn new(
        name: &'static str,
        kind: PropertyKind,
        holds: impl Fn(&ClusterState<'_, P, X>) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self { name, kind, is_random: false, silenced: None, holds: Arc::new(holds) }
    }

    /// Convergence: under fairness, the predicate becomes true and stays true, with probability 1.
    /// This is the kind [`PropertyKind::EventuallyAlways`].
    #[doc(alias("convergence", "persistence"))]
    pub fn eventually_always(
        name: &'static str,
        holds: impl Fn(&ClusterState<'_, P, X>) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self::new(name, PropertyKind::EventuallyAlways, holds)
    }

    pub(crate) fn title(&self) -> String {
        match self.is_random {
            _ if self.silenced.is_some() => format!("eventually silent: {}", self.name),
            true => format!("eventually always, under random scheduling: {}", self.name),
            false => title(self.name, self.kind),
        }
    }
}

impl<X: Protocol<ModelPeer>> ClusterProperty<ModelPeer, X> {
    /// Converts this into a property of a world. `cluster` extracts the running nodes from a state
    /// of that world.
    pub(crate) fn into_property<Y: Protocol<ModelPeer>, A: Application<Y>>(
        self,
        cluster: for<'a> fn(&'a Snapshot<'_, Y, A>) -> ClusterState<'a, ModelPeer, X>,
    ) -> Property<Y, A> {
        Property::new(self.name, self.kind, move |at| (self.holds)(&cluster(at)))
    }
}

impl<X: Protocol<ModelPeer>, A: Application<X>> From<ClusterProperty<ModelPeer, X>>
    for Property<X, A>
{
    fn from(property: ClusterProperty<ModelPeer, X>) -> Self {
        property.into_property::<X, A>(|at| {
            let nodes = at.alive().map(|local| (local.node.me(), &local.node.protocol)).collect();
            ClusterState {
                nodes,
                views: Some(at.alive().map(|local| local.node.neighborhood.peers()).collect()),
                memories: Vec::new(),
                findings: Vec::new(),
                requests: at.requests().collect(),
                answers: Vec::new(),
                waiting_calls: 0,
            }
        })
    }
}

/// The running nodes at one moment, as a [`ClusterProperty`] sees them. There may be none.
pub struct ClusterState<'a, P: Peer, X: Protocol<P>> {
    pub(crate) nodes: Vec<(P, &'a X)>,
    /// The view of each of `nodes`; `None` if a member list keeps the views.
    pub(crate) views: Option<Vec<&'a [P]>>,
    /// The memory of each of `nodes`. The list may be empty if the check has no observer.
    pub(crate) memories: Vec<&'a Memory>,
    /// What the steps of all nodes have violated, including the nodes that do not run.
    pub(crate) findings: Vec<&'a Finding>,
    pub(crate) requests: Vec<&'a X::Request>,
    pub(crate) answers: Vec<&'a X::Notice>,
    pub(crate) waiting_calls: usize,
}

impl<'a, P: Peer, X: Protocol<P>> ClusterState<'a, P, X> {
    /// The identity and the state of each running node.
    pub fn nodes(&self) -> impl Iterator<Item = (P, &'a X)> + Clone {
        self.nodes.iter().copied()
    }

    /// The state of each running node.
    pub fn states(&self) -> impl Iterator<Item = &'a X> + Clone {
        self.nodes().map(|(_, state)| state)
    }

    /// Whether this part of the state is equal on all running nodes.
    pub fn agree_on<T: PartialEq>(&self, part: impl FnMut(&'a X) -> T) -> bool {
        let mut parts = self.states().map(part);
        parts.next().is_none_or(|first| parts.all(|other| other == first))
    }

    /// The [observer](crate::ClusterCheck::observe) of type `T` of each running node, in the order of
    /// [`nodes`](Self::nodes).
    ///
    /// # Panics
    /// If the check has no such observer. The check then fails with that reason.
    pub fn observed<T: Observed>(&self) -> impl Iterator<Item = &'a T> + Clone {
        assert!(
            self.memories.len() == self.nodes.len(),
            "the check has no observer; add one with `observe`"
        );
        self.memories.iter().map(|memory| memory.get())
    }

    /// The configured requests that have been made so far, in no particular order. A request stays
    /// listed even after its node has stopped. Calls added with `ClusterCheck::call` are not
    /// listed.
    pub fn requests(&self) -> impl Iterator<Item = &'a X::Request> + Clone {
        self.requests.iter().copied()
    }
}

/// The overlay that the views form. These methods are for a check with a
/// [`topology`](crate::ClusterCheck::topology). Without one, they panic, and the check fails with that reason.
///
/// They see only the views of running nodes, and no *pointer* to a peer that travels in a message.
impl<'a, P: Peer, X: Protocol<P>> ClusterState<'a, P, X> {
    /// The identity and the neighbours of each running node.
    ///
    /// # Panics
    /// If the check has no topology.
    pub fn views(&self) -> impl Iterator<Item = (P, &'a [P])> + Clone {
        SEES_ORDER.set(true);
        self.own_views()
    }

    fn own_views(&self) -> impl Iterator<Item = (P, &'a [P])> + Clone {
        let views =
            self.views.as_ref().expect("predicates see views only in a check with a `topology`");
        self.nodes().map(|(me, _)| me).zip(views.iter().copied())
    }

    /// The number of neighbours of each running node, including neighbours that do not run.
    pub fn degrees(&self) -> impl Iterator<Item = usize> + Clone {
        self.own_views().map(|(_, view)| view.len())
    }

    /// For each running node, the number of running nodes that have it as a neighbour.
    pub fn in_degrees(&self) -> impl Iterator<Item = usize> + Clone {
        self.graph().in_degrees().into_iter().map(|degree| degree as usize)
    }

    /// Whether the views connect all running nodes, if each link can be used in both directions.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.graph().components().len() <= 1
    }

    /// Whether each running node can reach all others by following views.
    #[must_use]
    pub fn is_strongly_connected(&self) -> bool {
        self.graph().strong_components().len() <= 1
    }

    fn graph(&self) -> Graph {
        let numbers = BTreeMap::from_iter(self.nodes().map(|(me, _)| me).zip(0..));
        let running = |view: &[P]| view.iter().filter_map(|it| numbers.get(it)).copied().collect();
        Graph::from_lists(&Vec::from_iter(self.own_views().map(|(_, view)| running(view))))
    }

    /// Evaluates a predicate. Calls `may_differ` if other orders of the views change the result, or are too
    /// many to try.
    pub(crate) fn watch_view_order(
        &self,
        holds: &dyn Fn(&ClusterState<'_, P, X>) -> bool,
        may_differ: &dyn Fn(),
    ) -> bool {
        SEES_ORDER.set(false);
        let result = holds(self);
        if !SEES_ORDER.get() {
            return result;
        }
        let orders = Vec::from_iter(self.own_views().map(|(_, view)| permutations(view)));
        let combinations = orders.iter().map(Vec::len).product();
        let mut other = ClusterState {
            nodes: self.nodes.clone(),
            views: None,
            memories: self.memories.clone(),
            findings: self.findings.clone(),
            requests: self.requests.clone(),
            answers: self.answers.clone(),
            waiting_calls: self.waiting_calls,
        };
        let differs = |number| {
            other.views = Some(combination(&orders, number));
            holds(&other) != result
        };
        if combinations > MAX_VIEW_ORDERS || (1..combinations).any(differs) {
            may_differ();
        }
        result
    }
}

impl<P: Peer, X: Callable<P>> ClusterState<'_, P, X> {
    /// The answers that [calls](crate::ClusterCheck::call) have received, in no particular order.
    pub fn answers(&self) -> impl Iterator<Item = X::Answer> + Clone {
        self.answers.iter().filter_map(|notice| Some(X::answer(notice)?.1))
    }

    /// The number of calls that running nodes have accepted, and not yet answered.
    #[must_use]
    pub fn waiting_calls(&self) -> usize {
        self.waiting_calls
    }
}

/// Picks one order for each view. The digits of `number` say which.
fn combination<P>(orders: &[Vec<Vec<P>>], mut number: usize) -> Vec<&[P]> {
    let mut views = Vec::new();
    for of_one_view in orders {
        views.push(&of_one_view[number % of_one_view.len()][..]);
        number /= of_one_view.len();
    }
    views
}
