//! Tries a refuted liveness property under stronger assumptions, and tells the user under which it passes.
//!
//! Each *try* is the user's own check of that property, with a [`Premise`] added and a small limit on the
//! states. A try passes only if that limit has cut nothing short, since the user's higher limit then changes nothing.
//!
//! More assumptions leave fewer runs. So a counterexample under one premise also refutes each part of that premise,
//! and the strongest premises are tried first. Most bugs fail under them, which saves all other tries.
//!
//! The tries run before `explore` returns, and not when the error is printed. `unwrap` prints within the panic
//! handler, where the panic of a speculatively called handler would abort the process.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;

use super::premise::Assumption::{
    self, EventuallyShortDelays, NoColdStart, NoDuplicates, NoFalseSuspicions, NoLoss, NoRestarts,
    OrderedLinks, RandomScheduling, ShortDelays,
};
use super::premise::Premise;
use crate::check::rounds::catching;
use crate::check::summary::{Bounded, Covered, Explored, Prefixes};
use crate::check::{CheckError, ClusterCheck, Summary};

/// The limit of each search in a try.
const STATES: usize = 20_000;

/// The assumptions that combine with all others.
const FEWER_FAULTS: [Assumption; 4] = [NoRestarts, NoFalseSuspicions, NoDuplicates, NoColdStart];
/// What the strongest premise for a fair scheduler has besides [`FEWER_FAULTS`]. The advice never recommends it.
const STRONGEST: &[Assumption] = &[ShortDelays, NoLoss, OrderedLinks];
/// The premise that differs from [`STRONGEST`] only in allowing some wrong timeouts.
const WITH_WRONG_TIMEOUTS: &[Assumption] = &[EventuallyShortDelays, NoLoss, OrderedLinks];
/// What the other strong premises have besides [`FEWER_FAULTS`]. Ordered links and the absence of loss often leave
/// a protocol with periodic messages undecided, so premises without them follow.
const STRONG: [&[Assumption]; 5] = [
    &[RandomScheduling],
    WITH_WRONG_TIMEOUTS,
    &[EventuallyShortDelays, NoLoss],
    &[EventuallyShortDelays],
    &[],
];

const NONE_HELPS: &str = "  note: none of the checker's stronger assumptions helps";
const UNDECIDED: &str = "  note: it is undecided whether a stronger assumption helps";
const FEWER_MAY_SUFFICE: &str =
    "  note: fewer of these assumptions may suffice, since a try with fewer has had no verdict";
const WITHOUT_WRONG_TIMEOUTS: &str = "  note: the property passes on ordered links without faults, if no timer \
    fires before the messages in flight have arrived; no real network promises that";
const WRONG_TIMEOUT: &str = "  note: even without faults, the property fails if a timer fires before the messages \
    in flight have arrived; that also happens in a real network, so the protocol must recover";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Passes,
    Fails,
    /// The try has reached its limit, or has ended with an error that is not about the property.
    Undecided,
    /// The premise cannot be combined with the user's settings.
    Refused,
}

/// The tries of one property.
struct Tries<X: Protocol<ModelPeer>> {
    /// The user's check with the small limit, and without the other properties.
    check: ClusterCheck<ModelPeer, X>,
    property: &'static str,
    outcomes: Vec<(Premise, Outcome)>,
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Adds the advice to a counterexample to a liveness property. Any other error stays as it is.
    pub(in crate::check) fn advise_on_liveness(&self, mut error: CheckError) -> CheckError {
        if let CheckError::Violated(run) = &mut error
            && run.report.listing.stuck.is_some()
            && !self.limits.first_refutation
        {
            run.report.listing.notes.extend(Tries::new(self, run.property).advice());
        }
        error
    }
}

impl<X: Protocol<ModelPeer>> Tries<X> {
    fn new(original: &ClusterCheck<ModelPeer, X>, property: &'static str) -> Self {
        let limits = Limits { states: original.limits.states.min(STATES), ..original.limits };
        let mut check = original.clone().limits(limits).cross_check(false);
        check.properties.retain(|it| it.name == property && !it.kind.is_safety());
        check.watch = check.watch.observers_only();
        check.calls.specification = None;
        Self { check, property, outcomes: vec![(Premise::new(), Outcome::Fails)] }
    }

    /// The lines of the advice.
    fn advice(mut self) -> Vec<String> {
        let with_short_delays = self.outcome(&self.strong_premise(STRONGEST));
        if let Some(premise) = self.find_passing() {
            return self.recommend(&premise);
        }
        let needs_short_delays = with_short_delays == Outcome::Passes
            && self.is_refuted(&self.strong_premise(WITH_WRONG_TIMEOUTS));
        let headline = if needs_short_delays {
            WRONG_TIMEOUT
        } else if self.outcomes.iter().all(|(premise, _)| self.is_refuted(premise)) {
            NONE_HELPS
        } else {
            UNDECIDED
        };
        let no_verdict = format!("no verdict within {} states", self.check.limits.states);
        let mut lines = vec![headline.into()];
        lines.extend(self.list(Outcome::Fails, "still fails"));
        lines.extend(self.list(Outcome::Undecided, &no_verdict));
        lines.extend(self.list(Outcome::Refused, "not possible with this check's settings"));
        if with_short_delays == Outcome::Passes && !needs_short_delays {
            lines.push(WITHOUT_WRONG_TIMEOUTS.into());
        }
        lines
    }

    /// The lines that recommend a premise under which the property passes.
    fn recommend(&self, premise: &Premise) -> Vec<String> {
        let conditions = Vec::from_iter(premise.iter().map(|it| it.condition())).join(" and ");
        let edit = self.check.assuming(premise).1.instruction();
        let help =
            format!("  help: the property passes {conditions}; if you can assume that, {edit}");
        let may_suffice = |(tried, outcome): &(Premise, Outcome)| {
            *outcome == Outcome::Undecided && tried.is_subset(premise) && !self.is_refuted(tried)
        };
        let caveat = self.outcomes.iter().any(may_suffice).then(|| FEWER_MAY_SUFFICE.into());
        [help].into_iter().chain(caveat).collect()
    }

    /// A premise under which the property passes: a single assumption if possible, and otherwise a combination
    /// without the assumptions that it has proved not to need.
    fn find_passing(&mut self) -> Option<Premise> {
        let strong = STRONG.map(|further| self.strong_premise(further));
        let passing = strong.iter().find(|it| self.outcome(it) == Outcome::Passes).cloned();
        let assumptions = Premise::from_iter(strong.into_iter().flatten());
        let mut singles = assumptions.into_iter().map(|it| Premise::from([it]));
        singles
            .find(|it| self.outcome(it) == Outcome::Passes)
            .or_else(|| Some(self.weakened(passing?)))
    }

    /// [`FEWER_FAULTS`] and the `further` assumptions, without those that the check already has.
    fn strong_premise(&self, further: &[Assumption]) -> Premise {
        FEWER_FAULTS.iter().chain(further).copied().filter(|it| self.check.lacks(*it)).collect()
    }

    /// Leaves out each assumption without which the property still passes.
    fn weakened(&mut self, mut premise: Premise) -> Premise {
        for assumption in premise.clone().into_iter().rev() {
            premise.remove(&assumption);
            if self.outcome(&premise) != Outcome::Passes {
                premise.insert(assumption);
            }
        }
        premise
    }

    /// The outcome of the try with this premise. The try runs only if earlier ones leave its outcome open.
    fn outcome(&mut self, premise: &Premise) -> Outcome {
        if self.is_refuted(premise) {
            return Outcome::Fails;
        } else if let Some((_, known)) = self.outcomes.iter().find(|it| it.0 == *premise) {
            return *known;
        }
        let (check, _) = self.check.assuming(premise);
        let outcome = match catching(|| check.explore_view_orders(check.model_settings()?)) {
            Ok(summary) if is_independent_of_limits(&summary) => Outcome::Passes,
            Err(error) if error.property() == Some(self.property) => Outcome::Fails,
            Err(
                CheckError::Unsupported { .. }
                | CheckError::NeedsLossyNetwork(_)
                | CheckError::UndecidableLiveness(_),
            ) => Outcome::Refused,
            _ => Outcome::Undecided,
        };
        self.outcomes.push((premise.clone(), outcome));
        outcome
    }

    /// Whether the property has failed under this premise, or under a stronger one.
    fn is_refuted(&self, premise: &Premise) -> bool {
        self.outcomes
            .iter()
            .any(|(tried, outcome)| *outcome == Outcome::Fails && self.implies(tried, premise))
    }

    /// Whether one premise has all assumptions of the other, and a scheduler that is at least as kind.
    fn implies(&self, one: &Premise, other: &Premise) -> bool {
        let is_covered =
            |it: &Assumption| *it == EventuallyShortDelays && one.contains(&ShortDelays);
        other.difference(one).all(is_covered)
            && self.check.is_random_under(one) >= self.check.is_random_under(other)
    }

    /// A line for each of the strongest premises with this outcome.
    fn list(&self, outcome: Outcome, label: &str) -> Vec<String> {
        let tried =
            self.outcomes.iter().filter(|it| it.1 == outcome && !it.0.is_empty()).map(|it| &it.0);
        let is_strongest =
            |it: &&Premise| !tried.clone().any(|other| other != *it && self.implies(other, it));
        let is_relevant = |it: &&Premise| outcome == Outcome::Fails || !self.is_refuted(it);
        let line = |premise| format!("    {label}: {}", self.check.assuming(premise).1.item());
        tried.clone().filter(is_strongest).filter(is_relevant).map(line).collect()
    }
}

/// Whether no search has fallen back to fewer runs. Otherwise a higher limit might refute the property.
fn is_independent_of_limits(summary: &Summary) -> bool {
    let is_complete = |bounded: &Bounded| match bounded.prefixes {
        Prefixes::GaveUp(_) => false,
        Prefixes::Unbounded { in_flight } if in_flight < bounded.in_flight => false,
        _ => !bounded.is_cut_short,
    };
    let has_all_runs = match &summary.covered {
        Covered::States(Explored::Unbounded { bounded, .. }) => {
            bounded.as_ref().is_none_or(is_complete)
        }
        Covered::States(Explored::Bounded { bounded, gave_up: None }) => is_complete(bounded),
        _ => false,
    };
    has_all_runs && summary.covers_all_orders()
}
