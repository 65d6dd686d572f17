//! Model-checking suites for the built-in protocols, behind rumormill's feature `suites`.
//!
//! A [`Suite`] is a small model with its properties. Each property is identified by its *claim*, a
//! one-line description. A seeded [`Bug`] is a deliberate mutation of the protocol. Each property
//! must *catch* such a bug in code that its suite runs, that is, fail when the bug is present.
//! This shows that the property can fail.
//!
//! [`as_printed`] holds the algorithms of "The Art of Programming Gossip-based Systems",
//! transcribed line by line, and the bugs that the checker finds in them.
//!
//! This crate depends on the contract, the protocols and the engine, but not on the node. It compiles some thirty
//! protocol types, and a check of your own protocol does not need it.
#![forbid(unsafe_code)]
#![cfg_attr(
    not(feature = "all"),
    allow(unused, reason = "the framework also serves the omitted suites")
)]

// The module `bugs` compiles mutated copies of `rumormill-protocols`'s source files, which import from
// `alloc`.
extern crate alloc;

#[cfg(feature = "all")]
pub mod as_printed;
mod bugs;
#[cfg(feature = "all")]
mod former;
mod framework;
#[cfg(feature = "all")]
mod protocols;

/// The only suites that `cargo demo` compiles.
#[cfg(not(feature = "all"))]
mod protocols {
    mod periodic_gossip;

    pub(crate) use periodic_gossip::suites;
}

/// The paper's formulas. `cargo demo` omits the paper's algorithms.
#[cfg(not(feature = "all"))]
pub mod as_printed {
    pub mod dissemination;
    mod figures;

    pub use figures::{Figure, figures};

    /// Returns no suites in this build.
    #[must_use]
    pub fn catalogue() -> Vec<crate::Suite> {
        Vec::new()
    }
}

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use rumormill_contract::trace::{ReplayError, Replayed, Title};
use rumormill_engine::explore::{Limits, Progress};

pub use bugs::list::{BUGS, Bug};
pub use framework::exact::{
    ByRound, ExactReport, Format, Goal, IMPLAUSIBLE, NotionVerdict, Questions, Sampling,
};
pub use framework::report::{
    BugReport, Catch, Evidence, PropertyReport, Report, SecondOpinion, SuiteError,
};

use framework::assumptions::assumptions;
use framework::case::{Build, IntoModel, Name};
use framework::credit::Credits;

/// A named model with its properties and seeded bugs, as `rumormill check` runs it.
pub struct Suite {
    /// The suite's unique name, such as `push-3`.
    pub name: String,
    /// A one-sentence description of the model.
    pub about: String,
    /// The title of the protocol under which the [`catalogue`] lists the suite, for display.
    pub protocol: Option<&'static str>,
    case: Arc<Build>,
    /// The numbers of states and transitions that the model must have, as counted by an independent
    /// program. `None` if there is no such count.
    expected: Option<(u64, u64)>,
    bugs: Vec<SeededBug>,
    /// The claims that are expected to fail.
    refuted: Vec<&'static str>,
    /// Whether nodes know peers outside the model, and may send to them.
    among_strangers: bool,
    /// Whether the independent model checker stateright also checks the `surely` (liveness)
    /// properties.
    cross_checks_liveness: bool,
    /// Whether the suite is too slow for the default set, and runs only when selected by name.
    pub only_when_named: bool,
}

/// A bug and the claim that must catch it.
struct SeededBug {
    bug: &'static Bug,
    claim: &'static str,
    case: Arc<Build>,
}

/// Returns all suites, grouped by protocol.
#[must_use]
pub fn catalogue() -> Vec<Suite> {
    protocols::suites()
}

impl Suite {
    pub(crate) fn new<C: IntoModel>(
        name: impl Into<String>,
        about: impl Into<String>,
        case: impl Fn() -> C + Send + Sync + 'static,
    ) -> Self {
        Self::erased(name.into(), about.into(), Box::new(move |only| case().build(only)))
    }

    /// The non-generic part of `new`, split off so that it is compiled only once.
    fn erased(name: String, about: String, case: Box<Build>) -> Self {
        Self {
            name,
            about,
            protocol: None,
            case: case.into(),
            expected: None,
            bugs: Vec::new(),
            refuted: Vec::new(),
            among_strangers: false,
            cross_checks_liveness: false,
            only_when_named: false,
        }
    }

    /// Adds seeded bugs to check in `case`, each with the claim that must catch it.
    fn with_bugs<C: IntoModel>(
        self,
        case: impl Fn() -> C + Send + Sync + 'static,
        bugs: &[(&str, &'static str)],
    ) -> Self {
        self.with_erased_bugs(Box::new(move |only| case().build(only)), bugs)
    }

    fn with_erased_bugs(mut self, case: Box<Build>, bugs: &[(&str, &'static str)]) -> Self {
        let case: Arc<Build> = case.into();
        for &(name, claim) in bugs {
            let bug = BUGS.iter().find(|bug| bug.name == name).expect("a bug of the list");
            self.bugs.push(SeededBug { bug, claim, case: case.clone() });
        }
        self
    }

    /// Requires the counts that an independent program found for this model.
    fn expecting(mut self, states: u64, transitions: u64) -> Self {
        self.expected = Some((states, transitions));
        self
    }

    /// Expects this claim to fail.
    pub(crate) fn refuting(mut self, claim: &'static str) -> Self {
        self.refuted.push(claim);
        self
    }

    /// Allows messages to peers outside the model, which otherwise fail the suite.
    pub(crate) fn with_external_peers(mut self) -> Self {
        self.among_strangers = true;
        self
    }

    /// Makes stateright cross-check the `surely` (liveness) properties too. This can square the
    /// number of states, so use it only for small suites.
    fn cross_checking_liveness(mut self) -> Self {
        self.cross_checks_liveness = true;
        self
    }

    fn only_when_named(mut self) -> Self {
        self.only_when_named = true;
        self
    }

    /// Returns the claims of the suite's properties. Builds the model, but does not explore it.
    ///
    /// # Errors
    /// When the model cannot be built.
    pub fn properties(&self) -> Result<Vec<&'static str>, SuiteError> {
        let model = (self.case)(None)?;
        Ok(model.claims().iter().map(|property| property.name).collect())
    }

    /// Returns, in plain words, what the suite assumes beyond its [description](Self::about): that
    /// timers wait for messages, if its scheduler is
    /// [`Prompt`](rumormill_engine::world::Scheduler::Prompt). Every verdict of the suite rests on
    /// these assumptions. The wording may change between releases.
    ///
    /// # Errors
    /// When the model cannot be built.
    pub fn assumptions(&self) -> Result<Vec<String>, SuiteError> {
        let model = (self.case)(None)?;
        Ok(assumptions(model.space().scheduler()))
    }

    /// Returns each claim of the suite, with the seeded bug that [`run`](Self::run) credits to it. Does not explore
    /// the model.
    ///
    /// # Errors
    /// When the model cannot be built or run.
    pub fn credits(
        &self,
        catalogue: &[Suite],
    ) -> Result<Vec<(&'static str, Option<Catch>)>, SuiteError> {
        let model = (self.case)(None)?;
        let mut credits = Credits::new(&self.name, &model, catalogue);
        model.claims().iter().map(|claim| Ok((claim.name, credits.catch(claim.name)?))).collect()
    }

    /// Checks the suite: explores the model, cross-checks it with stateright, evaluates the
    /// properties, and verifies that each seeded bug is caught.
    ///
    /// `watch` receives progress reports, first from our own checker and then from stateright. In
    /// stateright's reports, the number of transitions is zero.
    ///
    /// # Errors
    /// When the model cannot be explored, or a counterexample cannot be reconstructed.
    pub fn run(
        &self,
        limits: Limits,
        watch: &mut dyn FnMut(Progress),
    ) -> Result<Report, SuiteError> {
        let model = (self.case)(None)?;
        let mut report = self.named().check(&model, limits, watch)?;
        report.expected = self.expected;
        report.among_strangers = self.among_strangers;
        let all = catalogue();
        let mut credits = Credits::new(&self.name, &model, &all);
        for property in &mut report.properties {
            property.is_to_hold = !self.refuted.contains(&property.claim);
            property.catches = credits.catch(property.claim)?;
        }
        for seeded in &self.bugs {
            report.bugs.push(seeded.run(&self.name)?);
        }
        if self.cross_checks_liveness {
            let opinion = framework::liveness::cross_check(&model, &self.bugs, &report)?;
            report.second_opinions.push(opinion);
        }
        Ok(report)
    }

    /// Explores the model, and computes exact probabilities and expectations for its goals. Writes
    /// the model if `export` is given.
    ///
    /// # Errors
    /// When the model cannot be explored, or the model cannot be written.
    pub fn ask(
        &self,
        questions: Questions,
        limits: Limits,
        watch: &mut dyn FnMut(Progress),
        export: Option<(Format, &mut dyn io::Write)>,
    ) -> Result<ExactReport, SuiteError> {
        self.named().ask(&(self.case)(None)?, questions, limits, watch, export)
    }

    fn named(&self) -> Name<'_> {
        Name { name: &self.name, about: &self.about }
    }

    /// Serves stateright's web Explorer for this model at `at`, until the process exits.
    ///
    /// # Errors
    /// When the model cannot be built.
    pub fn explore(&self, at: SocketAddr) -> Result<(), SuiteError> {
        (self.case)(None)?.served(at);
        Ok(())
    }
}

impl SeededBug {
    fn run(&self, suite: &str) -> Result<BugReport, SuiteError> {
        let machine = format!("{suite}+{}", self.bug.name);
        let name = Name { name: &machine, about: self.bug.thought };
        let found = bugs::with(self.bug, || name.check_property(&(self.case)(Some(self.claim))?))?;
        Ok(BugReport::new(self.bug, self.claim, found))
    }
}

/// Replays a trace that a suite has saved, including those of [`as_printed`].
///
/// The title of the trace names its protocol as `SUITE` or `SUITE+BUG`. Returns `None` if there is
/// no such suite or bug.
#[must_use]
pub fn replay(title: &Title, entries: &[u8]) -> Option<Result<Replayed, ReplayError>> {
    let (suite, bug) = match title.machine.split_once('+') {
        Some((suite, bug)) => (suite, Some(bug)),
        None => (&title.machine[..], None),
    };
    #[cfg(feature = "all")]
    if let Some(replayed) = former::replay(suite, bug, entries) {
        return Some(replayed);
    }
    let mut all = catalogue().into_iter().chain(as_printed::catalogue());
    let suite = all.find(|candidate| candidate.name == suite)?;
    // Return `None` if the model cannot be built, since the trace cannot have come from it.
    let replay = |case: &Build| Some(case(None).ok()?.replay(entries));
    match bug {
        None => replay(&*suite.case),
        Some(bug) => {
            let seeded = suite.bugs.iter().find(|seeded| seeded.bug.name == bug)?;
            bugs::with(seeded.bug, || replay(&*seeded.case))
        }
    }
}
