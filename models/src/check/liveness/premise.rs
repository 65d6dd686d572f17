//! The stronger assumptions under which a refuted liveness property is tried again.

use std::collections::BTreeSet;

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind;

use crate::check::{ClusterCheck, Delays};

/// One assumption that a user can add to a check. The advice prefers the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Assumption {
    RandomScheduling,
    EventuallyShortDelays,
    NoRestarts,
    NoLoss,
    NoFalseSuspicions,
    NoDuplicates,
    NoColdStart,
    OrderedLinks,
    /// The advice never recommends this assumption, which hides that a protocol cannot recover from a wrong timeout.
    ShortDelays,
}

/// The assumptions that one try adds to the check.
pub(super) type Premise = BTreeSet<Assumption>;

impl Assumption {
    /// Whether only `eventually_always` can have this assumption, and `eventually_always_if_random` cannot.
    fn excludes_random_scheduling(self) -> bool {
        matches!(
            self,
            Self::EventuallyShortDelays | Self::NoLoss | Self::OrderedLinks | Self::ShortDelays
        )
    }

    /// The words that complete "the property passes".
    pub(super) fn condition(self) -> &'static str {
        match self {
            Self::RandomScheduling => "under random scheduling",
            Self::EventuallyShortDelays => "with eventually short delays",
            Self::NoRestarts => "without restarts",
            Self::NoLoss => "without loss",
            Self::NoFalseSuspicions => "without false suspicions",
            Self::NoDuplicates => "without duplicates",
            Self::NoColdStart => "without a cold start",
            Self::OrderedLinks => "with ordered links",
            Self::ShortDelays => "with short delays",
        }
    }
}

/// Adds stronger assumptions to a `ClusterCheck` whose only property is a refuted liveness property.
impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Whether the assumption applies to the property, and the check does not have it yet.
    pub(super) fn lacks(&self, assumption: Assumption) -> bool {
        let hosting = self.hosting;
        match assumption {
            Assumption::RandomScheduling => self.properties.iter().all(|it| {
                it.kind == PropertyKind::EventuallyAlways && it.silenced.is_none() && !it.is_random
            }),
            Assumption::EventuallyShortDelays => !hosting.assumptions.timers_wait(),
            Assumption::NoRestarts => hosting.restarts > 0,
            Assumption::NoLoss => hosting.loss,
            Assumption::NoFalseSuspicions => hosting.false_suspicions,
            Assumption::NoDuplicates => hosting.duplicates > 0,
            Assumption::NoColdStart => hosting.cold_start,
            Assumption::OrderedLinks => !hosting.assumptions.ordered_links,
            Assumption::ShortDelays => hosting.assumptions.delays != Delays::Short,
        }
    }

    /// Whether the try with this premise has a random scheduler.
    pub(super) fn is_random_under(&self, premise: &Premise) -> bool {
        let stays_random = self.random_names().next().is_some()
            && !premise.iter().any(|it| it.excludes_random_scheduling());
        stays_random || premise.contains(&Assumption::RandomScheduling)
    }

    /// The check with this premise, and the edit by which a user gets that check.
    pub(super) fn assuming(&self, premise: &Premise) -> (Self, Edit) {
        let is_random = self.is_random_under(premise);
        let was_random = self.random_names().next().is_some();
        let method = if is_random { "eventually_always_if_random" } else { "eventually_always" };
        let mut edit =
            Edit { method: (is_random != was_random).then_some(method), calls: String::new() };
        let mut check = self.clone();
        check.properties.iter_mut().for_each(|it| it.is_random = is_random);
        for &assumption in premise {
            let (stronger, call) = check.with_setting_for(assumption);
            check = stronger;
            edit.calls += call;
        }
        (check, edit)
    }

    /// The check with the assumption's setting, and the source text of that setting.
    fn with_setting_for(self, assumption: Assumption) -> (Self, &'static str) {
        match assumption {
            Assumption::RandomScheduling => (self, ""),
            Assumption::EventuallyShortDelays => {
                (self.delays(Delays::EventuallyShort), ".delays(Delays::EventuallyShort)")
            }
            Assumption::NoRestarts if self.chosen_addresses == Some(true) => {
                (self.restarts(0).new_addresses(false), ".restarts(0).new_addresses(false)")
            }
            Assumption::NoRestarts => (self.restarts(0), ".restarts(0)"),
            Assumption::NoLoss => (self.loss(false), ".loss(false)"),
            Assumption::NoFalseSuspicions => {
                (self.false_suspicions(false), ".false_suspicions(false)")
            }
            Assumption::NoDuplicates => (self.duplicates(0), ".duplicates(0)"),
            Assumption::NoColdStart => (self.cold_start(false), ".cold_start(false)"),
            Assumption::OrderedLinks => (self.ordered_links(true), ".ordered_links(true)"),
            Assumption::ShortDelays => (self.delays(Delays::Short), ".delays(Delays::Short)"),
        }
    }
}

/// What a user must write to add a premise to a check.
pub(super) struct Edit {
    /// The method that must state the property, if that changes.
    method: Option<&'static str>,
    /// The calls to append to the check.
    calls: String,
}

impl Edit {
    /// The edit as an instruction, such as "add `.loss(false)`".
    pub(super) fn instruction(&self) -> String {
        self.parts("state it with ", "add ").join(", and ")
    }

    /// The edit in a list, such as "`eventually_always_if_random` with `.restarts(0)`".
    pub(super) fn item(&self) -> String {
        self.parts("", "").join(" with ")
    }

    fn parts(&self, before_method: &str, before_calls: &str) -> Vec<String> {
        let method = self.method.map(|method| format!("{before_method}`{method}`"));
        let calls = (!self.calls.is_empty()).then(|| format!("{before_calls}`{}`", self.calls));
        method.into_iter().chain(calls).collect()
    }
}
