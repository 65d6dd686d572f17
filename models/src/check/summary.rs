//! The summary of a successful check: what it covered, and under which bounds its verdicts hold.

use std::collections::BTreeSet;
use std::fmt;

use rumormill_engine::random::count;

use super::Delays;
use super::orders::write_kept;
use super::settings::Ignored;
#[cfg(feature = "stress")]
use crate::stress::hosted;
use rumormill_engine::world::hosted::{Hosting, WalkCounts};
use rumormill_engine::world::nodes::orders::Order;

const POSTPONED: &str =
    "which other events can keep postponing; use `stress` to test it with real durations";
const CUT_SHORT: &str = "a higher bound has too many states for the default search; \
    set `in_flight` to try one";
const FORGETS_AT_RESTART: &str = "without `durable`, a restarted node is a new peer, \
    and `every_step` does not compare it with the crashed one";

/// The summary of a successful check. Print it with `{}`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Summary {
    /// The name of each property that was checked, and its title, which also has its kind.
    pub(super) titles: Vec<(&'static str, String)>,
    /// The names of the properties that this kind of check cannot decide.
    pub(super) unchecked: Vec<&'static str>,
    /// The names of the `always` and `sometimes` properties.
    pub(super) safety: Vec<&'static str>,
    /// The names of the `always` properties. A bounded search may miss their violation, whereas a
    /// `sometimes` property needs only one run as proof.
    pub(super) invariants: Vec<&'static str>,
    /// The names of the liveness properties that must hold under every fair scheduler.
    pub(super) fair: Vec<&'static str>,
    /// The names of the liveness properties that assume a random scheduler.
    pub(super) random: Vec<&'static str>,
    /// The timers that other events can postpone, and on which the `random` properties may rely.
    pub(super) postponed: Vec<String>,
    /// Whether the verdicts may depend on the order of the views, of which only one was tried.
    pub(super) keeps_view_order: bool,
    /// The names of the user's bounds on node states.
    pub(super) bounds: Vec<&'static str>,
    pub(super) requests: usize,
    pub(super) calls: usize,
    pub(super) recovers: bool,
    /// Whether the check has step properties, and nodes that restart without a disk.
    pub(super) forgets_at_restart: bool,
    pub(super) hosting: Hosting,
    pub(super) covered: Covered,
    pub(super) ignored: Ignored,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Covered {
    States(Explored),
    Walks(WalkCounts),
    #[cfg(feature = "stress")]
    Runs {
        runs: Box<hosted::Summary>,
        observed: std::time::Duration,
    },
}

/// How an exploration has decided the safety properties.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Explored {
    /// The properties were decided for any number of messages in flight. `bounded` is present if a
    /// bounded search ran as well, for liveness properties or for the cross-check with stateright.
    Unbounded { states: u32, has_messages: bool, bounded: Option<Bounded> },
    /// The properties were decided with a bound on the messages in flight. If the unbounded search
    /// was tried first, `gave_up` says why it failed.
    Bounded { bounded: Bounded, gave_up: Option<String> },
}

/// An exploration with a bound on the messages in flight.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Bounded {
    pub(super) in_flight: usize,
    pub(super) states: u32,
    pub(super) has_messages: bool,
    /// Whether the bound has dropped a message in any state.
    pub(super) has_dropped: bool,
    /// Whether a limit has kept the default bound from being raised further.
    pub(super) is_cut_short: bool,
    /// The `sometimes` properties that never hold under this bound.
    pub(super) never_held: Vec<&'static str>,
    pub(super) prefixes: Prefixes,
    /// Pairs of a liveness property and a timer that it relies on, although other events can
    /// postpone that timer for ever.
    pub(super) postponed: BTreeSet<(&'static str, String)>,
    /// The "eventually silent" properties whose messages the bound has dropped.
    pub(super) silent_after_drops: BTreeSet<&'static str>,
}

/// How the runs can begin for which liveness was checked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Prefixes {
    /// Runs stay within the bound from their beginning.
    Bounded,
    /// Runs can have any number of messages in flight, up to a moment at which the network is empty.
    /// From then on, they have at most `in_flight`.
    Unbounded { in_flight: usize },
    /// Like `Bounded`, because the search of the other runs gave up for this reason.
    GaveUp(String),
}

impl Summary {
    /// The number of states that were explored; `None` for `sample` and `stress`. If both a bounded
    /// and an unbounded search ran, this is the count of the bounded one.
    #[must_use]
    pub fn states(&self) -> Option<u32> {
        let Covered::States(explored) = &self.covered else { return None };
        Some(match explored {
            Explored::Unbounded { states, bounded: None, .. } => *states,
            Explored::Unbounded { bounded: Some(bounded), .. }
            | Explored::Bounded { bounded, .. } => bounded.states,
        })
    }

    /// Whether `explore` has shown that the invariants hold for any number of messages in flight.
    ///
    /// `explore` may fall back to a [bound](super::ClusterCheck::in_flight) on that number, and
    /// then miss some runs. Assert this in a test to notice such a fallback.
    #[must_use]
    pub fn covers_unbounded_network(&self) -> bool {
        match &self.covered {
            Covered::States(Explored::Unbounded { .. }) => true,
            Covered::States(Explored::Bounded { bounded, .. }) => !bounded.has_dropped,
            _ => false,
        }
    }

    /// Whether the result is independent of the order of the views, or has covered their other orders.
    ///
    /// If that order matters and has too many alternatives, `explore` keeps one, and may miss some runs. Assert
    /// this in a test to notice such a fallback.
    #[must_use]
    pub fn covers_all_orders(&self) -> bool {
        !self.keeps_view_order
    }

    /// The bound on the messages in flight, if it has dropped messages that may matter to this property.
    fn bound_under(&self, property: &str) -> Option<usize> {
        let is_fair = self.fair.contains(&property);
        let is_invariant = self.invariants.contains(&property);
        let bounded = match &self.covered {
            Covered::States(Explored::Unbounded { bounded, .. }) if is_fair => bounded.as_ref()?,
            Covered::States(Explored::Bounded { bounded, .. }) if is_fair || is_invariant => {
                bounded
            }
            Covered::Walks(counts) if is_invariant && counts.dropped > 0 => {
                return self.hosting.in_flight;
            }
            _ => return None,
        };
        bounded.has_dropped.then_some(bounded.in_flight)
    }

    fn write_explored(&self, f: &mut fmt::Formatter<'_>, explored: &Explored) -> fmt::Result {
        const UNBOUNDED: &str = "any number of messages in flight";
        match explored {
            Explored::Unbounded { states, has_messages, bounded: None } => {
                write!(f, "{UNBOUNDED}: {states} states")?;
                self.write_faults(f, *has_messages)
            }
            Explored::Unbounded { states, has_messages, bounded: Some(bounded) } => {
                write!(
                    f,
                    "{bounded}\n  for {}, {UNBOUNDED}: {states} states",
                    quoted(&[&self.safety[..], &self.random].concat())
                )?;
                self.write_faults(f, *has_messages)?;
                self.write_notes(f, bounded, &[])
            }
            Explored::Bounded { bounded, gave_up } => {
                write!(f, "{bounded}")?;
                self.write_faults(f, bounded.has_messages)?;
                if let Some(why) = gave_up {
                    write!(f, "\n  note: the search without a bound gave up, because {why}")?;
                }
                self.write_notes(f, bounded, &self.invariants)
            }
        }
    }

    fn write_assumptions(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let has_liveness = !self.fair.is_empty() && matches!(self.covered, Covered::States(_));
        let hosting = if has_liveness { self.hosting } else { self.hosting.for_safety() };
        hosting.assumptions.lines().try_for_each(|line| write!(f, "\n{line}"))
    }

    fn write_premise(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.random.is_empty() {
            return Ok(());
        }
        let names = quoted(&self.random);
        write!(
            f,
            "\n  premise of {names}: timers, deliveries and losses occur in random order, \
             and the network becomes empty again and again"
        )?;
        self.postponed.iter().try_for_each(|timer| {
            write!(f, "\n  note: {names} may rely on the timer `{timer}`, {POSTPONED}")
        })
    }

    fn write_faults(&self, f: &mut fmt::Formatter<'_>, has_messages: bool) -> fmt::Result {
        let hosting = self.hosting;
        let budget = |most: u8, fault: &str, can_occur: bool| match most > 0 && can_occur {
            true => (true, count(most, fault)),
            false => (false, format!("{fault}s")),
        };
        let loses = hosting.loss && has_messages;
        let faults = [
            (hosting.cold_start, "a cold start".into()),
            (hosting.false_suspicions, "false suspicions".into()),
            (loses, if loses { "unlimited loss" } else { "loss" }.into()),
            budget(hosting.duplicates, "duplicate", has_messages),
            budget(hosting.restarts, "restart", true),
            (hosting.new_addresses, "new addresses".into()),
        ];
        for (label, is_covered) in [("with", true), ("without", false)] {
            let names =
                Vec::from_iter(faults.iter().filter(|it| it.0 == is_covered).map(|it| &*it.1));
            write_list(f, label, &names)?;
        }
        if self.fair.is_empty() {
            write_list(f, "only while", &self.bounds)?;
        } else {
            if !self.safety.is_empty() {
                write_list(f, &format!("{} only while", quoted(&self.safety)), &self.bounds)?;
            }
            write_list(f, "the failure detector errs only while", &self.bounds)?;
            if hosting.assumptions.delays == Delays::EventuallyShort {
                write_list(f, "timers fire early only while", &self.bounds)?;
            }
        }
        if has_messages { Ok(()) } else { write!(f, "\n  note: no node ever sends a message") }
    }

    fn write_walks(&self, f: &mut fmt::Formatter<'_>, counts: &WalkCounts) -> fmt::Result {
        write!(f, "{}: {}", count(counts.walks, "random walk"), count(counts.steps, "step"))?;
        let faults = [
            count(counts.losses, "lost message"),
            count(counts.duplicates, "duplicate"),
            count(counts.crashes, "restart"),
            count(counts.wrong_view_changes, "wrong view change"),
        ];
        write!(f, "\n  with: {}", faults.join(", "))?;
        write_list(f, "only while", &self.bounds)?;
        write_list(f, "not checked", &self.unchecked)?;
        if counts.dropped > 0 {
            write!(f, "\n  note: `in_flight` has dropped {}", count(counts.dropped, "message"))?;
        }
        write!(f, "\n  note: random walks can miss a violation")
    }

    /// Says what the verdicts of a bounded search on these invariants, and on liveness, rest on.
    fn write_notes(
        &self,
        f: &mut fmt::Formatter<'_>,
        bounded: &Bounded,
        invariants: &[&str],
    ) -> fmt::Result {
        let liveness = &self.fair;
        let mut affected = invariants.to_vec();
        match &bounded.prefixes {
            Prefixes::Unbounded { in_flight } => {
                write!(
                    f,
                    "\n  scope of {}: runs that, from some moment with an empty network on, have at most {} in flight",
                    quoted(liveness),
                    count(*in_flight as u64, "message")
                )?;
                if !self.bounds.is_empty() {
                    write!(f, ", and that stay within the `bound` until that moment")?;
                }
            }
            Prefixes::GaveUp(why) => {
                write!(
                    f,
                    "\n  note: the search for liveness beyond the bound gave up, because {why}"
                )?;
                affected.extend(liveness);
            }
            Prefixes::Bounded => affected.extend(liveness),
        }
        for (name, timer) in &bounded.postponed {
            write!(f, "\n  note: `{name}` relies on the timer `{timer}`, {POSTPONED}")?;
        }
        for name in &bounded.silent_after_drops {
            write!(
                f,
                "\n  note: the bound `in_flight` has dropped messages that `{name}` is about; \
                 if they multiply, a larger network may never fall silent"
            )?;
        }
        if bounded.has_dropped && !affected.is_empty() {
            let names = quoted(&affected);
            write!(
                f,
                "\n  note: the bound `in_flight` has dropped messages; {names} may fail with more"
            )?;
        }
        if bounded.is_cut_short {
            write!(f, "\n  note: {CUT_SHORT}")?;
        }
        bounded.never_held.iter().try_for_each(|name| {
            write!(f, "\n  note: `{name}` never holds within the bound `in_flight`")
        })
    }
}

impl fmt::Display for Bounded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in flight: {} states", count(self.in_flight as u64, "message"), self.states)
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, title) in &self.titles {
            let bound = self.bound_under(name).map(|it| count(it as u64, "message"));
            let scope = bound.map(|messages| format!(" (up to {messages} in flight)"));
            writeln!(f, "✓ {title}{}", scope.unwrap_or_default())?;
        }
        let Hosting { nodes, requests_in_order, .. } = self.hosting;
        let order = if requests_in_order { " in order" } else { "" };
        let storage = if self.recovers { " with stored state" } else { "" };
        let load = match (self.requests as u64, self.calls as u64) {
            (requests, 0) => count(requests, "request"),
            (0, calls) => count(calls, "call"),
            (requests, calls) => {
                format!("{} and {}", count(requests, "request"), count(calls, "call"))
            }
        };
        let views = if self.hosting.is_overlay { " that keep their own views" } else { "" };
        write!(f, "  {nodes} nodes{storage}{views}, {load}{order}, ")?;
        match &self.covered {
            Covered::States(explored) => {
                self.write_explored(f, explored)?;
                self.write_assumptions(f)?;
                self.write_premise(f)?;
                if self.keeps_view_order {
                    write_kept(f, Order::Views)?;
                }
            }
            Covered::Walks(counts) => {
                self.write_walks(f, counts)?;
                self.write_assumptions(f)?;
            }
            #[cfg(feature = "stress")]
            Covered::Runs { runs, observed } => {
                write!(f, "observed for {observed:?} after settling: {runs}")?;
                write_list(f, "not checked", &self.unchecked)?;
            }
        }
        self.ignored.fmt(f)?;
        if self.forgets_at_restart {
            write!(f, "\n  note: {FORGETS_AT_RESTART}")?;
        }
        Ok(())
    }
}

/// Writes a labelled line, unless the list is empty.
fn write_list(f: &mut fmt::Formatter<'_>, label: &str, items: &[&str]) -> fmt::Result {
    if items.is_empty() { Ok(()) } else { write!(f, "\n  {label}: {}", items.join(", ")) }
}

fn quoted(names: &[&str]) -> String {
    format!("`{}`", names.join("`, `"))
}
