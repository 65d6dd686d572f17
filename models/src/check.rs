//! Checks a protocol under the conditions in which a cluster
//! hosts it. Start with [`ClusterCheck`].

mod assumptions;
mod bounded;
mod browse;
pub(crate) mod calls;
mod crashes;
mod early;
mod exact;
mod exhaustive;
mod histories;
mod incomplete;
mod liveness;
mod model;
mod orders;
mod page;
mod report;
mod rounds;
mod sample;
mod settings;
mod settling;
mod silence;
mod simulate;
pub(crate) mod start;
mod steps;
#[cfg(feature = "stress")]
mod stress;
mod summary;
mod timings;
mod topology;

use std::ops::RangeInclusive;
use std::sync::Arc;
#[cfg(feature = "stress")]
use std::time::Duration;

use rumormill_contract::record::Codec;
use rumormill_contract::{Durable, Peer, Protocol};

pub use exact::Probabilities;
pub use incomplete::Incomplete;
pub use report::{CheckError, Counterexample};
pub use rumormill_engine::world::transitions::assumptions::Delays;
pub use summary::Summary;
pub use timings::{Load, Timings};
pub use topology::Topology;

pub use page::{DIAGRAM_LEGEND, STYLE};

use calls::{Calls, LINEARIZABLE};
use rounds::Rounds;
use rumormill_engine::explore::{Limits, PropertyKind};
use rumormill_engine::property::title;
use rumormill_engine::watch::Watch;
use rumormill_engine::world::hosted::Hosting;
use rumormill_engine::world::nodes::orders::{Order, Orders, Treatment};
use rumormill_engine::world::transitions::assumptions::Assumptions;
use settings::Ignored;
use start::Start;
use summary::Covered;
use topology::Overlay;

use crate::{ClusterProperty, ClusterState};

const DEFAULT_NODES: u8 = 3;
const DEFAULT_DUPLICATES: u8 = 1;

/// A protocol with its requests, its properties and the faults that it must survive.
///
/// | method | what it does | peer type |
/// |---|---|---|
/// | [`explore`](Self::explore) | checks every state of a few nodes | `ModelPeer` |
/// | [`sample`](Self::sample) | takes random walks through the same model | `ModelPeer` |
/// | [`browse`](Self::browse) | shows that model in a browser | `ModelPeer` |
/// | [`exact`](Self::exact) | computes how many rounds a predicate takes to hold | `ModelPeer` |
/// | [`simulate`](Self::simulate) | measures these rounds among thousands of nodes | `u32` |
/// | `stress`, with that feature | checks real nodes on a simulated network | `SocketPeer` |
///
/// To use them all, create the check in a function that is generic over the peer type. Each method honours a
/// setting, refuses it, or names it as ignored in its result; `docs/reference/checker.md` has the table.
///
/// ```
/// # mod rumormill { pub use rumormill_contract::*; pub use rumormill_models as models; }
/// use rumormill::models::ClusterCheck;
/// use rumormill::{Context, Never, Peer, Protocol};
///
/// /// Announces a number once, which does not survive a loss.
/// #[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize, serde::Deserialize)]
/// struct Announce(u8);
///
/// impl<P: Peer> Protocol<P> for Announce {
///     type Message = u8;
///     type Timer = Never;
///     type Request = u8;
///     type Notice = Never;
///
///     fn on_request(&mut self, context: &mut Context<'_, P, Self>, number: u8) {
///         self.0 = number;
///         context.send_to_all(number);
///     }
///
///     fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, number: u8) {
///         self.0 = number;
///     }
/// }
///
/// let result = ClusterCheck::new(Announce(0))
///     .request(0, 7)
///     .eventually_always("all agree", |cluster| cluster.agree_on(|state| state.0))
///     .explore();
/// assert_eq!(result.unwrap_err().property(), Some("all agree"));
/// ```
#[derive(Clone)]
#[must_use = "call `explore`, `sample` or `stress`"]
pub struct ClusterCheck<P: Peer, X: Protocol<P>> {
    start: Start<X>,
    requests: Vec<(u8, X::Request)>,
    properties: Vec<ClusterProperty<P, X>>,
    /// The observers, and the predicates of the step properties. Each step property is also an invariant in
    /// `properties`, which holds until a step has violated the predicate.
    watch: Watch<P, X>,
    bounds: Vec<NodePredicate<X>>,
    /// Whether runs go on outside the bounds, where only the failure detector's mistakes end.
    passes_bounds: bool,
    calls: Calls<P, X>,
    hosting: Hosting,
    overlay: Option<Overlay>,
    /// How the model treats the orders that a real cluster leaves open.
    orders: Orders,
    /// The user's choice of `false_suspicions`, whose default depends on the topology.
    chosen_suspicions: Option<bool>,
    /// The user's choice of `new_addresses`, whose default depends on the restarts and the topology.
    chosen_addresses: Option<bool>,
    rounds: Rounds,
    /// The predicate whose share `simulate` reports.
    counted: Option<NodePredicate<X>>,
    limits: Limits,
    cross_check: bool,
    #[cfg(feature = "stress")]
    settle_within: Duration,
    #[cfg(feature = "stress")]
    observe_for: Duration,
}

/// A named predicate on the state of one node.
#[derive(Clone)]
struct NodePredicate<X> {
    name: &'static str,
    holds: Arc<dyn Fn(&X) -> bool + Send + Sync>,
}

impl<P: Peer, X: Protocol<P>> ClusterCheck<P, X> {
    /// Creates a check of three nodes that each start with a copy of the protocol. The default
    /// faults are a cold start, false suspicions, unlimited loss, one duplicate, and one restart at any
    /// address.
    pub fn new(protocol: X) -> Self {
        Self::from_index(move |_| protocol.clone())
    }

    /// Like [`new`](Self::new), for nodes with settings of their own: the function gets a node's number, from 0.
    pub fn from_fn(initial: impl Fn(u8) -> X + Send + Sync + 'static) -> Self {
        let mut check = Self::from_index(move |node| initial(node as u8));
        check.start.last_node = u8::MAX.into();
        check
    }

    /// Like [`from_fn`](Self::from_fn), for a [simulation](Self::simulate) of more than 256 nodes.
    pub fn from_index(initial: impl Fn(u32) -> X + Send + Sync + 'static) -> Self {
        Self {
            start: Start::new(initial),
            requests: Vec::new(),
            properties: Vec::new(),
            watch: Watch::default(),
            bounds: Vec::new(),
            passes_bounds: false,
            calls: Calls::default(),
            hosting: Hosting {
                nodes: DEFAULT_NODES,
                in_flight: None,
                cold_start: true,
                false_suspicions: true,
                loss: true,
                duplicates: DEFAULT_DUPLICATES,
                restarts: 1,
                new_addresses: true,
                requests_in_order: false,
                recovers: false,
                calls: 0,
                lazy_views: false,
                is_overlay: false,
                assumptions: Assumptions::default(),
            },
            overlay: None,
            orders: Orders::treating(&[Order::Views], Treatment::Drawn),
            chosen_suspicions: None,
            chosen_addresses: None,
            rounds: Rounds::default(),
            counted: None,
            limits: Limits::default(),
            cross_check: false,
            #[cfg(feature = "stress")]
            settle_within: crate::stress::hosted::MINUTE,
            #[cfg(feature = "stress")]
            observe_for: crate::stress::hosted::MINUTE,
        }
    }

    /// Adds a request for node number `node`, counted from 0. The request is made once, at an
    /// arbitrary time while the node is running and [has room](Protocol::has_room) for it.
    ///
    /// `stress` rotates the node numbers depending on the seed, so the request goes to different
    /// nodes in different runs.
    pub fn request(mut self, node: u8, request: X::Request) -> Self {
        self.requests.push((node, request));
        self
    }

    /// Adds several [requests](Self::request).
    pub fn requests(mut self, requests: impl IntoIterator<Item = (u8, X::Request)>) -> Self {
        self.requests.extend(requests);
        self
    }

    /// Whether each node gets its requests in the order in which they were added; `false` by default.
    pub fn requests_in_order(mut self, in_order: bool) -> Self {
        self.hosting.requests_in_order = in_order;
        self
    }

    /// Adds an invariant: the predicate must hold in every state in which at least one node is
    /// running.
    pub fn always(
        self,
        name: &'static str,
        holds: impl Fn(&ClusterState<'_, P, X>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.properties([ClusterProperty::new(name, PropertyKind::Always, holds)])
    }

    /// Adds a predicate that must hold in some state in which all nodes are running. Use it to show
    /// that the other properties do not hold merely because nothing happens.
    pub fn sometimes(
        self,
        name: &'static str,
        holds: impl Fn(&ClusterState<'_, P, X>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.properties([ClusterProperty::new(name, PropertyKind::Sometimes, holds)])
    }

    /// Adds a predicate that [becomes true and stays true](ClusterProperty::eventually_always).
    #[doc(alias("convergence", "liveness"))]
    pub fn eventually_always(
        self,
        name: &'static str,
        holds: impl Fn(&ClusterState<'_, P, X>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.properties([ClusterProperty::eventually_always(name, holds)])
    }

    /// Adds a predicate that becomes true and stays true with probability 1, if events and losses
    /// occur at random. The premise is that the network becomes empty again and again.
    ///
    /// This is weaker than [`eventually_always`](Self::eventually_always), whose scheduler sees the
    /// nodes' draws and works against them. Use it for protocols that converge by chance, such as
    /// the voter model.
    ///
    /// `explore` decides this property for any number of messages in flight, and refuses to combine
    /// it with `in_flight`, `loss(false)`, `delays` or `ordered_links`. `stress` treats it like `eventually_always`.
    #[doc(alias("convergence", "almost_surely"))]
    pub fn eventually_always_if_random(
        self,
        name: &'static str,
        holds: impl Fn(&ClusterState<'_, P, X>) -> bool + Send + Sync + 'static,
    ) -> Self {
        let property = ClusterProperty::eventually_always(name, holds);
        self.properties([ClusterProperty { is_random: true, ..property }])
    }

    /// Adds properties that were created separately. The supported kinds are `always`, `sometimes`,
    /// `eventually_always` and [`AgainIfFair`](PropertyKind::AgainIfFair).
    pub fn properties(mut self, all: impl IntoIterator<Item = ClusterProperty<P, X>>) -> Self {
        self.properties.extend(all);
        self
    }

    /// For `explore` and `sample`: makes a protocol with a growing counter finite, by a predicate on the
    /// state of each running node, such as "no term above 2". The summary names the bound.
    ///
    /// **For safety properties**, a run ends where it leaves the bound. Even the state in which it first
    /// exceeds the bound is skipped. So make the bound wider than the invariants: the invariant
    /// `count <= 2` cannot fail under the bound `count <= 2`.
    ///
    /// **For `eventually_always` and `eventually_silent`**, a run goes on outside the bound, with loss,
    /// requests and the remaining restarts. Only the failure detector makes no new mistakes there, and
    /// [eventually short](Delays::EventuallyShort) delays are short there. The check
    /// passes only if that search ends by itself. If the counter keeps growing without faults, the error is
    /// [`CheckError::Unsettled`].
    ///
    /// `explore` refuses `eventually_always_if_random` together with a bound. A panic of this predicate
    /// fails the check.
    #[doc(alias("constraint", "within_boundary"))]
    pub fn bound(
        mut self,
        name: &'static str,
        holds: impl Fn(&X) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.bounds.push(NodePredicate { name, holds: Arc::new(holds) });
        self
    }

    /// The number of nodes: 2 to 5 for `explore`, up to 6 for `exact`, and up to 100 for `stress`.
    pub fn nodes(mut self, nodes: u8) -> Self {
        self.hosting.nodes = nodes;
        self
    }

    /// The maximum number of crashes in a run, up to 2. A crashed node either restarts under a new
    /// peer identity, or stays down.
    ///
    /// `stress` treats this number as a switch. Any value above 0 allows many crashes, and every
    /// crashed node restarts.
    pub fn restarts(mut self, at_most: u8) -> Self {
        self.hosting.restarts = at_most;
        self.with_dependent_defaults()
    }

    /// Whether a node can restart at a new address. It can by default, unless the check has a
    /// [`topology`](Self::topology), whose views would never learn that address.
    pub fn new_addresses(mut self, allowed: bool) -> Self {
        self.chosen_addresses = Some(allowed);
        self.with_dependent_defaults()
    }

    /// Gives each node a disk, as a [`Durable`] protocol needs. A crash loses the steps that are not yet committed.
    pub fn durable(mut self) -> Self
    where
        X: Durable<P>,
    {
        self.start.codec = Some(Codec::of::<P>());
        self
    }

    /// Whether each restart finds an empty disk; `false` by default. Turn it on to see which
    /// properties depend on the storage.
    pub fn disk_loss(mut self, always: bool) -> Self {
        self.start.disk_loss = always;
        self
    }

    /// For `explore`: whether nodes start one by one, each knowing an arbitrary subset of the
    /// others. Otherwise they start together, and know each other.
    pub fn cold_start(mut self, allowed: bool) -> Self {
        self.hosting.cold_start = allowed;
        self
    }

    /// For `explore`: whether the failure detector can report a running peer as `Down`, or a
    /// stopped peer as `Up`. If false, the detector reports only real starts and crashes, though it
    /// may report them late.
    ///
    /// A check with a [`topology`](Self::topology) has no failure detector by default. With `true`, any
    /// neighbour can be removed from a view at any time, as if it had failed.
    pub fn false_suspicions(mut self, allowed: bool) -> Self {
        self.chosen_suspicions = Some(allowed);
        self.with_dependent_defaults()
    }

    /// For `explore`: whether any message can be lost. Otherwise only crashes and an explicit
    /// [`in_flight`](Self::in_flight) lose messages. This matters only for liveness: an invariant
    /// cannot tell a lost message from a late one, unless the check assumes short [`delays`](Self::delays) or
    /// [`ordered_links`](Self::ordered_links).
    pub fn loss(mut self, allowed: bool) -> Self {
        self.hosting.loss = allowed;
        self
    }

    /// For `explore`: the maximum number of duplicated messages in a run, up to 15.
    pub fn duplicates(mut self, at_most: u8) -> Self {
        self.hosting.duplicates = at_most;
        self
    }

    /// For `explore`: bounds the messages in flight in the whole cluster, for all properties. When
    /// the bound is exceeded, an arbitrary message is dropped. A bug that needs more messages in
    /// flight can therefore be missed.
    ///
    /// By default, safety properties are checked without a bound, unless that search gives up.
    /// Liveness is checked with a bound, from each combination of node states that is reachable without one.
    /// That bound is 2, or the number of messages that one step sends, as far as a budget of states allows.
    /// Setting `in_flight` turns both of these searches without a bound off.
    pub fn in_flight(mut self, at_most: usize) -> Self {
        self.hosting.in_flight = Some(at_most);
        self
    }

    /// For `explore`: the maximum number of states, and the maximum memory. The exploration always stops
    /// at the first violated invariant. With `Limits::first_refutation`, a refuted liveness property is not
    /// tried again under stronger assumptions, which saves time if a program only needs the verdict.
    pub fn limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// For `explore`: whether a successful check is verified with a second model checker,
    /// [stateright](rumormill_engine::stateright). The default is `false`. Stateright always runs with a
    /// [bound](Self::in_flight) on the messages in flight, so it does not verify the unbounded
    /// search.
    pub fn cross_check(mut self, repeat: bool) -> Self {
        self.cross_check = repeat;
        self
    }

    /// Sets the faults whose defaults depend on other settings.
    fn with_dependent_defaults(mut self) -> Self {
        let Hosting { restarts, is_overlay, .. } = self.hosting;
        self.hosting.false_suspicions = self.chosen_suspicions.unwrap_or(!is_overlay);
        self.hosting.new_addresses = self.chosen_addresses.unwrap_or(restarts > 0 && !is_overlay);
        self
    }

    fn validate(&self, max_nodes: u8) -> Result<(), CheckError> {
        let Hosting { nodes, restarts, new_addresses, .. } = self.hosting;
        within("`nodes`", nodes, 2..=max_nodes)?;
        for (node, _) in &self.requests {
            within("the node of a request", *node, 0..=nodes - 1)?;
        }
        if new_addresses && restarts == 0 {
            return Err(CheckError::NoRestarts);
        } else if X::IS_DURABLE && self.start.codec.is_none() {
            return Err(CheckError::NoStorage);
        } else if self.calls.specification.is_some() && self.calls.operations.is_empty() {
            return Err(CheckError::NoCalls);
        } else if self.calls.specification.is_none() && self.properties.is_empty() {
            return Err(CheckError::NoProperties);
        }
        let is_supported = |kind: PropertyKind| kind.is_safety() || kind.is_recurring();
        let unsupported = self.properties.iter().find(|it| !is_supported(it.kind));
        unsupported.map_or(Ok(()), |it| Err(CheckError::UnsupportedKind(it.name)))
    }

    /// The user's properties, adjusted for states in which nodes are down.
    ///
    /// A `sometimes` property counts only while all nodes run. Otherwise a single running node
    /// would satisfy a property such as "all nodes agree". The other kinds count as true while no
    /// node runs. A step property needs no guard, since it stays violated when its node stops.
    fn guarded_properties(&self) -> impl Iterator<Item = ClusterProperty<P, X>> {
        let nodes = usize::from(self.hosting.nodes);
        self.properties.iter().map(move |property| {
            let ClusterProperty { kind, holds, .. } = self.watched(property);
            let is_of_steps = self.watch.property_names().any(|name| name == property.name);
            let holds = Arc::new(move |cluster: &ClusterState<'_, P, X>| match kind {
                PropertyKind::Sometimes => cluster.nodes.len() == nodes && holds(cluster),
                PropertyKind::Always if is_of_steps => holds(cluster),
                _ => cluster.nodes.is_empty() || holds(cluster),
            });
            ClusterProperty { holds, ..property.clone() }
        })
    }

    /// The names of the properties whose kinds pass the filter. If linearizability is checked, it
    /// counts as a property of the kind `Always`.
    fn names(&self, filter: fn(PropertyKind) -> bool) -> impl Iterator<Item = &'static str> {
        let linearizable =
            self.calls.specification.iter().map(|_| (LINEARIZABLE, PropertyKind::Always));
        let all = linearizable.chain(self.properties.iter().map(|it| (it.name, it.kind)));
        all.filter(move |it| filter(it.1)).map(|it| it.0)
    }

    fn safety_names(&self) -> impl Iterator<Item = &'static str> {
        self.names(PropertyKind::is_safety)
    }

    fn liveness_names(&self) -> impl Iterator<Item = &'static str> {
        self.names(|kind| !kind.is_safety())
    }

    /// The names of the liveness properties that assume a random scheduler.
    fn random_names(&self) -> impl Iterator<Item = &'static str> {
        self.properties.iter().filter(|it| it.is_random).map(|it| it.name)
    }

    /// The names of the liveness properties that must hold under every fair scheduler.
    fn fair_names(&self) -> impl Iterator<Item = &'static str> {
        self.properties.iter().filter(|it| !it.kind.is_safety() && !it.is_random).map(|it| it.name)
    }

    fn summary(&self, covered: Covered) -> Summary {
        let linearizable = self
            .calls
            .specification
            .iter()
            .map(|_| (LINEARIZABLE, title(LINEARIZABLE, PropertyKind::Always)));
        let is_checked = |property: &&ClusterProperty<P, X>| match covered {
            Covered::States(_) => true,
            Covered::Walks(_) => property.kind.is_safety(),
            #[cfg(feature = "stress")]
            Covered::Runs { .. } => property.silenced.is_none(),
        };
        let (checked, unchecked): (Vec<_>, Vec<_>) = self.properties.iter().partition(is_checked);
        Summary {
            titles: linearizable
                .chain(checked.into_iter().map(|it| (it.name, it.title())))
                .collect(),
            unchecked: unchecked.into_iter().map(|it| it.name).collect(),
            safety: self.safety_names().collect(),
            invariants: self.names(|kind| kind == PropertyKind::Always).collect(),
            fair: self.fair_names().collect(),
            random: self.random_names().collect(),
            postponed: Vec::new(),
            keeps_view_order: false,
            bounds: self.bounds.iter().map(|it| it.name).collect(),
            requests: self.requests.len() - self.calls.operations.len(),
            calls: self.calls.operations.len(),
            recovers: self.start.recovers(),
            forgets_at_restart: self.watch.property_names().next().is_some()
                && self.hosting.restarts > 0
                && self.start.codec.is_none(),
            hosting: self.hosting,
            covered,
            ignored: Ignored::default(),
        }
    }
}

fn within<T: Into<usize>>(
    setting: &'static str,
    value: T,
    allowed: RangeInclusive<T>,
) -> Result<(), CheckError> {
    let (least, most) = allowed.into_inner();
    let [value, least, most] = [value, least, most].map(T::into);
    match (least..=most).contains(&value) {
        true => Ok(()),
        false => Err(CheckError::OutOfRange { setting, value, least, most }),
    }
}
