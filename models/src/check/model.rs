//! Translates a `ClusterCheck` into the *world* (the model of the cluster) and the properties that
//! `explore` and `sample` search.
//!
//! A built-in property checks the *rules of hosting*: the protocol must not panic, or use a bare
//! address instead of a member's identity. Without a topology, it must not change its neighbours.

use std::panic::{AssertUnwindSafe, catch_unwind};

use rumormill_contract::trace::{ReplayError, Replayed, Title, replay};
use rumormill_contract::{Node, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind::{Always, Sometimes};
use rumormill_engine::explore::{ExploreError, MAX_PROPERTIES, Property, Report};
use rumormill_engine::property::title;
use rumormill_engine::watch::Memory;
use rumormill_engine::world::hosted::{
    Call, Caller, Cast, Failure, HostedNode, Hosting, Input, MAX_CALLS, MAX_NODES, MAX_RESTARTS,
    Violation,
};
use rumormill_engine::world::{
    Evidence, ExecutionError, Local, MAX_BUDGET, Predicate, Snapshot, World,
};

use super::calls::LINEARIZABLE;
use super::histories::Histories;
use super::{CheckError, ClusterCheck, Counterexample, within};
use crate::ClusterState;
use crate::linearizability::HistoryError;

pub(super) type HostedWorld<X> = World<HostedNode<X>, Caller<X>>;
pub(super) type HostedProperty<X> = Property<HostedNode<X>, Caller<X>>;
pub(super) type HostedState<'a, X> = Snapshot<'a, HostedNode<X>, Caller<X>>;

/// The number of properties that an exploration adds to the user's own.
const BUILT_IN: usize = 5;
/// The indices of built-in properties.
pub(super) const IS_LINEARIZABLE: usize = 1;
const MAKES_REQUESTS: usize = 2;
const ANSWERS_CALLS: usize = 3;
/// The index of the user's first property.
pub(super) const FIRST_OWN: usize = 4;

/// The name of the built-in invariant against panics and forbidden operations.
pub(super) const KEEPS_RULES: &str = "the protocol keeps the rules of hosting";
/// The name under which the panic of a predicate is reported.
pub(super) const NO_PANIC: &str = "no predicate panics";

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Replays the [trace](Counterexample::trace) of a counterexample on the protocol's handlers,
    /// for example to step through it in a debugger.
    ///
    /// # Errors
    /// When the bytes are no such trace, or the protocol now behaves differently.
    pub fn replay(&self, trace: &[u8]) -> Result<Replayed, ReplayError> {
        replay::<ModelPeer, HostedNode<X>>(Title::read(trace)?.1)
    }

    /// Validates the check against the limits of the model, and returns the model's settings.
    pub(super) fn model_settings(&self) -> Result<Hosting, CheckError> {
        self.settings_for(MAX_NODES)
    }

    pub(super) fn settings_for(&self, max_nodes: u8) -> Result<Hosting, CheckError> {
        let Hosting { in_flight, duplicates, restarts, .. } = self.hosting;
        self.validate(max_nodes)?;
        in_flight.map_or(Ok(()), |it| within("`in_flight`", it, 1..=u8::MAX.into()))?;
        within("`duplicates`", duplicates, 0..=MAX_BUDGET)?;
        within("`restarts`", restarts, 0..=MAX_RESTARTS)?;
        within("the number of requests", self.requests.len(), 0..=32)?;
        within("the number of calls", self.calls.operations.len(), 0..=MAX_CALLS)?;
        let properties = self.properties.len() + 2 * self.bounds.len();
        within("the number of properties", properties, 0..=MAX_PROPERTIES - BUILT_IN)?;
        let calls = self.calls.operations.keys().map(|index| 1_u32 << index).sum();
        Ok(Hosting { calls, recovers: self.start.recovers(), ..self.hosting })
    }

    pub(super) fn world(&self, hosting: Hosting) -> Result<HostedWorld<X>, CheckError> {
        let start = self.start.clone();
        let start = move |node, last: Option<&X>| start.state(node, last);
        let world = hosting.world(start, self.cast(hosting, &self.requests)?, self.out_of_bounds());
        let world = world.map_err(ExploreError::from)?;
        Ok(if self.passes_bounds {
            world.with_engine(world.engine().passing_bounds())
        } else {
            world
        })
    }

    pub(super) fn cast<'a>(
        &self,
        hosting: Hosting,
        requests: &'a [(u8, X::Request)],
    ) -> Result<Cast<'a, X>, CheckError> {
        let first_views = self.overlay.as_ref().map(|it| it.first_views(self.hosting.nodes));
        Ok(Cast {
            first_views: first_views.transpose()?,
            requests,
            caller: Caller {
                answered: self.calls.answered,
                watch: self.watch.clone(),
                has_disks: self.start.codec.is_some(),
            },
            orders: self.orders_for(hosting),
        })
    }

    /// Builds a predicate that tells whether a running node violates one of the user's bounds (see
    /// `ClusterCheck::bound`). Returns `None` if the user has set no bounds.
    ///
    /// If a bound's predicate panics, the state counts as inside the bounds. The search then still
    /// checks that state, and an invariant reports the panic.
    pub(super) fn out_of_bounds(&self) -> Option<Predicate<HostedNode<X>, Caller<X>>> {
        let bounds = Some(self.bounds.clone()).filter(|it| !it.is_empty())?;
        Some(Box::new(move |at| {
            let is_outside =
                || running(at).any(|(_, state)| bounds.iter().any(|it| !(it.holds)(state)));
            catch_unwind(AssertUnwindSafe(is_outside)).unwrap_or(false)
        }))
    }

    /// All properties that the search checks. The built-in properties come first, and the user's
    /// come next. The list ends with one invariant per bound, and then one `sometimes` property per
    /// bound.
    pub(super) fn world_properties(&self) -> Vec<HostedProperty<X>> {
        let (requests, calls) = (self.requests.len() as u32, self.calls.operations.len());
        let histories = self.calls.specification.is_some().then(|| Histories::new(&self.calls));
        let built_in: [HostedProperty<X>; FIRST_OWN] = [
            Property::new(KEEPS_RULES, Always, |at| misbehavior(at).is_none()),
            Property::new(LINEARIZABLE, Always, move |at| {
                histories.as_ref().is_none_or(|it| it.verdict(history(at)).is_ok())
            }),
            Property::new("all requests are made", Sometimes, move |at| at.all_asked(requests)),
            Property::new("all calls are answered", Sometimes, move |at| {
                calls == 0 || made_calls(at).filter(|it| it.answer.is_some()).count() == calls
            }),
        ];
        let own = self.guarded_properties().map(|property| property.into_property(cluster));
        // Each of these invariants calls a bound's predicate and ignores the result. If the
        // predicate panics, the search reports the panic with the run that led to it.
        let no_panics = self.bounds.iter().cloned().map(|bound| {
            HostedProperty::<X>::new(bound.name, Always, move |at| {
                for (_, state) in running(at) {
                    (bound.holds)(state);
                }
                true
            })
        });
        // For each bound, require a state in which all nodes are running and satisfy it. Too tight
        // a bound would otherwise cut off every run at its start, and no invariant could fail.
        // The name differs from the invariant's above, since stateright identifies properties by name.
        let bounds = self.bounds.iter().cloned().map(|bound| {
            HostedProperty::<X>::new("all nodes are within a bound", Sometimes, move |at| {
                at.locals().all(|it| it.alive) && running(at).all(|it| (bound.holds)(it.1))
            })
        });
        built_in.into_iter().chain(own).chain(no_panics).chain(bounds).collect()
    }

    /// Fails if a `sometimes` property never held. Bit `i` of `unwitnessed` is set if this is the
    /// case for property `i`.
    pub(super) fn require_witnesses(&self, unwitnessed: u64) -> Result<(), CheckError> {
        // A bound that never holds is reported first, since it explains the other failures.
        let properties = self.world_properties();
        let mut bounds = self.bounds.iter().zip(properties.len() - self.bounds.len()..);
        if let Some((bound, _)) = bounds.find(|&(_, index)| unwitnessed & (1_u64 << index) != 0) {
            return Err(CheckError::NeverHeld(bound.name));
        }
        match unwitnessed.trailing_zeros() as usize {
            _ if unwitnessed == 0 => Ok(()),
            MAKES_REQUESTS => Err(CheckError::NoRoom),
            ANSWERS_CALLS => Err(CheckError::NoAnswers),
            index => Err(CheckError::NeverHeld(properties[index].name)),
        }
    }

    /// Renders a violation. `seed` is present if a random walk has found it.
    pub(super) fn refutation(
        &self,
        world: &HostedWorld<X>,
        Violation { failure, states }: Violation,
        seed: Option<u64>,
    ) -> Result<CheckError, ExecutionError> {
        let states = Vec::from_iter(states.iter().map(Vec::as_slice));
        let last = states.last().ok_or(ExecutionError::Empty)?;
        let name = self.world_properties()[failure.property].name;
        let (property, misbehavior) = match failure {
            Failure { panic: Some(message), .. } => (NO_PANIC, Some(has_panicked(name, &message))),
            Failure { property: IS_LINEARIZABLE, .. } if self.is_undecided(world, last) => {
                return Ok(CheckError::History(HistoryError::Undecided));
            }
            _ => (name, world.look(last, misbehavior)),
        };
        let listing = world.engine().listing_through(&states, None, Evidence::Counterexample)?;
        let report = Report::of_violation(title(property, Always), listing);
        let rendered = world.engine().render(&states, None, &trace_title(property))?;
        Ok(Counterexample {
            misbehavior,
            seed,
            ..Counterexample::new(property, report, world.size(), rendered.violating_invariant())
        }
        .into_error())
    }

    /// Whether the linearizability tester has given up on the history of a state.
    pub(super) fn is_undecided(&self, world: &HostedWorld<X>, state: &[u8]) -> bool {
        Histories::new(&self.calls).verdict(world.look(state, history))
            == Err(HistoryError::Undecided)
    }
}

pub(super) fn trace_title(property: &str) -> Title {
    Title { machine: "hosted".into(), about: property.into() }
}

pub(super) fn has_panicked(property: &str, message: &str) -> String {
    format!("`{property}` has panicked: {message}")
}

/// Describes how a node has broken the rules of hosting, if one has.
pub(super) fn misbehavior<X: Protocol<ModelPeer>>(at: &HostedState<'_, X>) -> Option<String> {
    let mut nodes = at.locals().map(|it| &it.node);
    nodes.find_map(|it| it.protocol.misbehavior.as_ref().map(|what| format!("{} {what}", it.me())))
}

/// The running nodes. A node whose handler has panicked is left out, since its state may be half
/// updated.
fn running<'a, X: Protocol<ModelPeer>>(
    at: &'a HostedState<'_, X>,
) -> impl Iterator<Item = (ModelPeer, &'a X)> {
    running_nodes(at).map(|it| (it.me(), &it.protocol.protocol))
}

fn running_nodes<'a, X: Protocol<ModelPeer>>(
    at: &'a HostedState<'_, X>,
) -> impl Iterator<Item = &'a Node<ModelPeer, HostedNode<X>>> {
    running_locals(at).map(|it| &it.node)
}

fn running_locals<'a, X: Protocol<ModelPeer>>(
    at: &'a HostedState<'_, X>,
) -> impl Iterator<Item = &'a Local<HostedNode<X>, Memory>> {
    at.alive().filter(|it| it.node.protocol.misbehavior.is_none())
}

/// The state as the user's predicates see it.
pub(super) fn cluster<'a, X: Protocol<ModelPeer>>(
    at: &'a HostedState<'_, X>,
) -> ClusterState<'a, ModelPeer, X> {
    let request =
        |input: &'a Input<X>| if let Input::Request(it) = input { Some(it) } else { None };
    let is_overlay = at.locals().any(|it| it.node.protocol.is_in_overlay());
    let memories = running_locals(at).map(|it| &it.application);
    ClusterState {
        nodes: running(at).collect(),
        views: is_overlay.then(|| running_nodes(at).map(|it| it.neighborhood.peers()).collect()),
        memories: memories.filter(|it| it.has_observers()).collect(),
        findings: at.locals().flat_map(|it| it.application.findings()).collect(),
        requests: at.requests().filter_map(request).collect(),
        answers: made_calls(at).filter_map(|it| it.answer.as_ref()).collect(),
        waiting_calls: made_calls(at).filter(|it| it.is_waiting).count(),
    }
}

fn made_calls<'a, X: Protocol<ModelPeer>>(
    at: &'a HostedState<'_, X>,
) -> impl Iterator<Item = &'a Call<X::Notice>> {
    at.locals().flat_map(|it| &it.node.protocol.calls)
}

fn history<X: Protocol<ModelPeer>>(at: &HostedState<'_, X>) -> Vec<Call<X::Notice>> {
    made_calls(at).cloned().collect()
}
