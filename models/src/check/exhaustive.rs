//! Implements [`ClusterCheck::explore`]. Where possible, properties are decided for any number of
//! messages in flight. The remaining properties are decided in the [bounded world](super::bounded),
//! which limits that number.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind::Always;
use rumormill_engine::world::WorldError;
use rumormill_engine::world::hosted::{Hosting, SafetyProperties, Undecided, Verdict};

use super::early::Early;
use super::incomplete::OpenKinds;
use super::liveness::Survey;
use super::settings::Engine;
use super::summary::{Bounded, Covered, Explored, Prefixes};
use super::{CheckError, ClusterCheck, Summary};

/// The result of the unbounded search, if it found no violation.
pub(super) enum Unbounded {
    /// The search was complete. `unwitnessed` has a bit set for each `sometimes` property that
    /// never held.
    Decided {
        states: u32,
        has_messages: bool,
        unwitnessed: u64,
    },
    GaveUp {
        why: Undecided,
        unwitnessed: u64,
    },
    NotTried,
}

impl Unbounded {
    /// A bit for each `sometimes` property that the search has not seen to hold.
    fn unwitnessed(&self) -> u64 {
        match self {
            Self::Decided { unwitnessed, .. } | Self::GaveUp { unwitnessed, .. } => *unwitnessed,
            Self::NotTried => u64::MAX,
        }
    }
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Checks every state: every order of events, every allowed fault, and every outcome of every
    /// random choice.
    ///
    /// `always`, `sometimes` and `linearizable` are decided for any number of messages in flight. For
    /// `eventually_always`, the end of a run has a [bound on that number](Self::in_flight). The summary
    /// says what rests on the bound.
    ///
    /// If 20,000 states do not decide the invariants, 200 [random walks](Self::sample) come before the rest
    /// of the search. So a deep violation is often found at once, although by a run that may not be the
    /// shortest.
    ///
    /// The views are tried in every order, unless a [`Topology`](super::Topology) lists them. If the check
    /// depends on that order and there are too many, the summary says that it has tried only one.
    ///
    /// Timers can fire at any time, unless you assume short [`delays`](Self::delays). With `Delays::Short` or
    /// [`ordered_links`](Self::ordered_links), all properties have a bound on the messages in flight. It grows until
    /// it drops no message, or costs too many states.
    ///
    /// Liveness is checked under three fairness assumptions:
    ///
    /// - Every node's view of the members is eventually correct.
    /// - A timer that is armed infinitely often eventually fires. If a verdict relies on a timer
    ///   that other events keep postponing, the summary names that timer.
    /// - A message that is sent infinitely often eventually arrives.
    ///
    /// A counterexample to a liveness property ends with the state in which the nodes are stuck. The checker then
    /// tries that property under stronger assumptions, such as random scheduling or no loss, with 20,000 states for
    /// each search. The error names an assumption under which the property passes, or says which tries have failed,
    /// and which are undecided. To skip the tries, set `first_refutation` in the [`limits`](Self::limits).
    ///
    /// The search also calls handlers speculatively, with messages that could not really arrive in
    /// that state. A handler must terminate on such input, but may panic. These panics do not fail
    /// the check, and the process's panic hook is wrapped to hide them.
    ///
    /// # Errors
    /// - A property fails, or its predicate panics.
    /// - The protocol panics, or uses a contact (a bare address instead of a member's identity).
    /// - The protocol changes its neighbours, although the check has no [`topology`](Self::topology).
    /// - The protocol never accepts its requests, or never answers its calls.
    /// - A limit is reached, or a setting is invalid.
    pub fn explore(&self) -> Result<Summary, CheckError> {
        let ignored = self.admit(Engine::Explore)?;
        let result = self.explore_view_orders(self.model_settings()?);
        let advised = result.map_err(|error| self.advise_on_liveness(self.review_advice(error)));
        Ok(Summary { ignored, ..advised? })
    }

    /// Like [`explore`](Self::explore), for one treatment of the orders.
    pub(super) fn explore_model(&self, hosting: Hosting) -> Result<Summary, CheckError> {
        let hosting =
            Hosting { lazy_views: hosting.false_suspicions && !hosting.is_overlay, ..hosting };
        let liveness = self.liveness_names().next();
        let hosting = if liveness.is_none() { hosting.for_safety() } else { hosting };
        if self.random_names().next().is_some() && !hosting.assumptions.are_none() {
            let setting =
                if hosting.assumptions.ordered_links { "ordered_links" } else { "delays" };
            let reason =
                "`eventually_always_if_random` lets timers and deliveries occur in any order";
            return Err(CheckError::Unsupported { setting, reason });
        }
        if liveness.is_some() && !self.bounds.is_empty() {
            return self.explore_with_bounds(hosting);
        }
        let can_survey = hosting.can_survey();
        if let Some(name) = self.random_names().next().filter(|_| !can_survey) {
            return Err(CheckError::NeedsLossyNetwork(name));
        }
        let (unbounded, unwitnessed_in_walks) = match self.search_early(hosting)? {
            Early::Decided(unbounded) => (unbounded, u64::MAX),
            Early::Open { unwitnessed } => (self.explore_unbounded(hosting)?, unwitnessed),
        };
        let mut survey =
            (can_survey && liveness.is_some()).then(|| self.survey(hosting)).transpose()?;
        let postponed = survey.as_mut().map_or(Ok(Vec::new()), |it| self.check_random(it))?;

        let is_safety_open = !matches!(unbounded, Unbounded::Decided { .. });
        let open = OpenKinds {
            invariants: is_safety_open && self.names(|kind| kind == Always).next().is_some(),
            safety: is_safety_open && self.safety_names().next().is_some(),
            liveness: self.fair_names().next().is_some(),
        };
        let survey = survey.filter(|_| open.liveness);
        let graphs = || self.explore_graphs(hosting, survey).map_err(|it| it.with_open_kinds(open));
        let explored = match unbounded {
            Unbounded::Decided { states, has_messages, unwitnessed } => {
                let bounded = (open.liveness || self.cross_check).then(graphs).transpose()?;
                self.require_witnesses(unwitnessed)?;
                Explored::Unbounded { states, has_messages, bounded: bounded.map(|it| it.0) }
            }
            Unbounded::GaveUp { why, unwitnessed } => {
                let (bounded, unwitnessed_in_graph) = graphs()?;
                self.require_witnesses(unwitnessed & unwitnessed_in_graph & unwitnessed_in_walks)?;
                Explored::Bounded { bounded, gave_up: Some(why.to_string()) }
            }
            Unbounded::NotTried => {
                let (bounded, mut unwitnessed) = graphs()?;
                if hosting.in_flight.is_none() && !hosting.assumptions.allow_any_delay() {
                    unwitnessed &= unwitnessed_in_walks;
                } else if unwitnessed != 0 && hosting.in_flight.is_none() {
                    // Only the default bound may have kept a request or a call from completing.
                    unwitnessed &= self.search_safety(hosting)?.unwitnessed();
                }
                self.require_witnesses(unwitnessed)?;
                Explored::Bounded { bounded, gave_up: None }
            }
        };
        Ok(Summary { postponed, ..self.summary(Covered::States(explored)) })
    }

    /// Runs the bounded search from the initial states, and then from the survey's starts.
    pub(super) fn explore_graphs(
        &self,
        hosting: Hosting,
        mut survey: Option<Result<Survey<X>, Undecided>>,
    ) -> Result<(Bounded, u64), CheckError> {
        let starts = survey.as_mut().and_then(|it| it.as_mut().ok());
        let (mut bounded, unwitnessed) = self.explore_bounded(hosting, starts)?;
        bounded.prefixes = match survey.filter(|_| bounded.has_dropped) {
            Some(Ok(survey)) => self.explore_starts(survey, &mut bounded)?,
            Some(Err(why)) => Prefixes::GaveUp(why.to_string()),
            None => Prefixes::Bounded,
        };
        Ok((bounded, unwitnessed))
    }

    pub(super) fn explore_unbounded(&self, hosting: Hosting) -> Result<Unbounded, CheckError> {
        let is_needed = self.safety_names().chain(self.random_names()).next().is_some();
        if hosting.in_flight.is_some() || !hosting.assumptions.allow_any_delay() || !is_needed {
            return Ok(Unbounded::NotTried);
        }
        self.search_safety(hosting)
    }

    fn search_safety(&self, hosting: Hosting) -> Result<Unbounded, CheckError> {
        let world = self.world(hosting)?;
        let mut properties = SafetyProperties::new(self.world_properties());
        match world.engine().search_unbounded(&mut properties, self.limits) {
            Ok(Verdict::Holds { states, has_messages }) => {
                Ok(Unbounded::Decided { states, has_messages, unwitnessed: properties.unwitnessed })
            }
            Ok(Verdict::Violated(violation)) => Err(self.refutation(&world, violation, None)?),
            Err(Undecided::World(WorldError::OrderMatters { .. })) if hosting.lazy_views => {
                self.search_safety(Hosting { lazy_views: false, ..hosting })
            }
            Err(why) => Ok(Unbounded::GaveUp { why, unwitnessed: properties.unwitnessed }),
        }
    }
}
