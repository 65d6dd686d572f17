//! What a check may assume about the network: short delays, and links that keep the order.

use rumormill_contract::{Peer, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Exploration, ExploreError, Limits, Report};
use rumormill_engine::world::hosted::MAX_DELIVERIES;
use rumormill_engine::world::{Evidence, ExecutionError};

use super::model::{HostedWorld, trace_title};
use super::{CheckError, ClusterCheck, Counterexample, Delays};

/// The name under which the starvation of a timer is reported.
const TIMERS_FIRE: &str = "no timer waits for ever";
/// The limit of the search that tests whether a counterexample needs a race.
const REVIEW_STATES: usize = 20_000;

impl<P: Peer, X: Protocol<P>> ClusterCheck<P, X> {
    /// Whether messages arrive before timers fire. By default, a timer can fire at any time, so a protocol that
    /// suspects late peers never settles. Prefer [`Delays::EventuallyShort`], which still finds the bugs that
    /// follow a wrong timeout.
    ///
    /// A lost message still causes a timeout, so most checks also need [`loss(false)`](Self::loss). Timers fire in
    /// any order among themselves. A timer that is set in `on_start`, or for 0 ticks, waits for no message, since
    /// a real one can fire at once.
    ///
    /// If messages can answer each other for ever while a timer waits, the error is [`CheckError::Unsettled`].
    /// `stress` and [`unsynchronised`](Self::unsynchronised) clocks use real durations, so they refuse
    /// [`Delays::Short`].
    #[doc(alias("timeout", "timely", "synchrony"))]
    pub fn delays(mut self, delays: Delays) -> Self {
        self.hosting.assumptions.delays = delays;
        self
    }

    /// Whether the messages from one process to another arrive in the order of sending, as on one TCP connection;
    /// `false` by default. Messages can still be lost, and a duplicate arrives directly after its original.
    ///
    /// **A real node does not provide this order**, and neither does a `Driver`. A node usually keeps it, but can
    /// deliver old messages after a peer has been unreachable for 30 s. So `stress` refuses this setting. To get
    /// the order, number your messages, and ignore a message unless its number is the highest from that peer.
    #[doc(alias("fifo", "tcp"))]
    pub fn ordered_links(mut self, in_order: bool) -> Self {
        self.hosting.assumptions.ordered_links = in_order;
        self
    }
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Removes the advice to assume more from an invariant's counterexample, if a short search shows that the
    /// invariant fails even with all assumptions. The advice also goes if the check cannot have them.
    pub(super) fn review_advice(&self, mut error: CheckError) -> CheckError {
        let property = error.property();
        let CheckError::Violated(run) = &mut error else { return error };
        if run.report.listing.races.is_empty() {
            return error;
        }
        let limits = Limits { states: self.limits.states.min(REVIEW_STATES), ..self.limits };
        let assuming = self.clone().delays(Delays::Short).ordered_links(true);
        let is_futile = match assuming.limits(limits).cross_check(false).explore() {
            Err(CheckError::Unsupported { .. }) => true,
            Err(CheckError::Unsettled(starved)) => starved.property == TIMERS_FIRE,
            Err(again @ CheckError::Violated(_)) => again.property() == property,
            _ => false,
        };
        if is_futile {
            run.report.listing.races.clear();
        }
        error
    }

    /// Fails if messages can keep a timer waiting for ever, since no verdict would cover what that timer does.
    pub(super) fn require_no_starvation(
        world: &HostedWorld<X>,
        explored: &Exploration,
    ) -> Result<(), CheckError> {
        match explored.starvation().map_err(ExploreError::from)? {
            Some(run) => Err(Self::starvation(world, &explored.classes(&run))?),
            None => Ok(()),
        }
    }

    /// The error for a run through these encoded states, after which a timer starves.
    pub(super) fn starvation(
        world: &HostedWorld<X>,
        states: &[impl AsRef<[u8]>],
    ) -> Result<CheckError, ExecutionError> {
        let states = Vec::from_iter(states.iter().map(AsRef::as_ref));
        let mut listing = world.engine().listing_through(&states, None, Evidence::Witness)?;
        listing
            .lines
            .push("  … and so on: the messages can keep the network busy from here".into());
        listing.notes.push(format!(
            "  note: an exchange counts as endless if it repeats, or has {MAX_DELIVERIES} deliveries"
        ));
        listing
            .notes
            .push("  help: let the exchange of messages end, or check without `delays`".into());
        let title = "no verdict, because messages can keep a timer waiting for ever".into();
        let report = Report::of_violation(title, listing);
        let rendered = world.engine().render(&states, None, &trace_title(TIMERS_FIRE))?;
        Ok(CheckError::Unsettled(
            Counterexample::new(TIMERS_FIRE, report, world.size(), rendered).into(),
        ))
    }
}
