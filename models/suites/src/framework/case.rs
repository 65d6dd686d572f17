//! Builds the model of a model-checking suite, and runs the checks on it.
//!
//! A *case* describes the model and its properties. Each property is identified by its *claim*, a
//! one-line description. Our own checker explores the model, and the independent checker stateright
//! repeats the check.

use std::io;
use std::time::Instant;

use rumormill_contract::Protocol;
use rumormill_contract::trace::Title;
use rumormill_engine::ModelPeer;
use rumormill_engine::erased::ErasedModel;
use rumormill_engine::exact::export::Size;
use rumormill_engine::explore::{Exploration, Limits, Progress, Property, Verdict};
use rumormill_engine::stateright::Search;
use rumormill_engine::world::{Application, Setting, World, WorldBuilder, WorldError};

use super::assumptions::assumptions;
use super::exact::{self, ExactReport, Format, Questions};
use super::report::{Evidence, PropertyReport, Report, SecondOpinion, SuiteError};

/// The inputs for a model: its nodes, network and faults, and the properties to check.
pub(crate) struct Case<X: Protocol<ModelPeer>, A: Application<X>> {
    pub(crate) setting: Setting<X, A>,
    pub(crate) properties: Vec<Property<X, A>>,
}

/// A type-erased function that builds the model of a case. With `Some(claim)`, the model has only
/// the properties with that claim. With `None`, it has all properties.
pub(crate) type Build = dyn Fn(Option<&str>) -> Result<ErasedModel, WorldError> + Send + Sync;

/// A case whose network can partition once.
pub(crate) struct Partitioned<X: Protocol<ModelPeer>, A: Application<X>>(pub(crate) Case<X, A>);

/// The input from which a model and its properties are built.
pub(crate) trait IntoModel {
    /// Builds the model. If `only` is given, keeps only the properties with that claim.
    fn build(self, only: Option<&str>) -> Result<ErasedModel, WorldError>;
}

impl<X: Protocol<ModelPeer>, A: Application<X>> IntoModel for Case<X, A> {
    fn build(self, only: Option<&str>) -> Result<ErasedModel, WorldError> {
        self.build_with(only, World::builder)
    }
}

impl<X: Protocol<ModelPeer>, A: Application<X>> IntoModel for Partitioned<X, A> {
    fn build(self, only: Option<&str>) -> Result<ErasedModel, WorldError> {
        self.0.build_with(only, |setting| World::builder(setting).partitions(1))
    }
}

impl<X: Protocol<ModelPeer>, A: Application<X>> Case<X, A> {
    /// Like [`IntoModel::build`], but lets `builder` add further faults to the model.
    pub(crate) fn build_with(
        mut self,
        only: Option<&str>,
        builder: impl FnOnce(Setting<X, A>) -> WorldBuilder<X, A>,
    ) -> Result<ErasedModel, WorldError> {
        self.properties.retain(|property| only.is_none_or(|claim| property.name == claim));
        let world = builder(self.setting).build()?;
        Ok(ErasedModel::of(&world, self.properties))
    }
}

/// The name and the description of a suite.
#[derive(Clone, Copy)]
pub(crate) struct Name<'a> {
    pub(crate) name: &'a str,
    pub(crate) about: &'a str,
}

impl Name<'_> {
    /// Explores the model, and cross-checks the result with stateright.
    pub(crate) fn check(
        self,
        model: &ErasedModel,
        limits: Limits,
        watch: &mut dyn FnMut(Progress),
    ) -> Result<Report, SuiteError> {
        let explored = Explored::of(model, limits, watch)?;
        // The model's fault counters grow whenever the model is run, and the checks below run it
        // again. Create the report first, so that its counts cover only the exploration.
        let mut report = self.report(model, &explored);
        report.properties = self.property_reports(model, &explored.exploration)?;
        report.second_opinions = second_opinions(model, &explored.exploration, watch);
        let (states, transitions) = model.stands_for(&explored.exploration)?;
        report.stands_for = (states as u64, transitions as u64);
        Ok(report)
    }

    /// Checks a single property, without the cross-check. Stops at the first counterexample.
    pub(crate) fn check_property(
        self,
        model: &ErasedModel,
    ) -> Result<Option<PropertyReport>, SuiteError> {
        let limits = Limits { first_refutation: true, ..Limits::default() };
        let exploration = model.explore(limits, &mut |_| {})?;
        Ok(self.property_reports(model, &exploration)?.pop())
    }

    /// Computes exact probabilities and expectations. Also writes the model if `export` is given.
    pub(crate) fn ask(
        self,
        model: &ErasedModel,
        questions: Questions,
        limits: Limits,
        watch: &mut dyn FnMut(Progress),
        export: Option<(Format, &mut dyn io::Write)>,
    ) -> Result<ExactReport, SuiteError> {
        let Explored { exploration, seconds } = Explored::of(model, limits, watch)?;
        let (space, claims) = (model.space(), model.claims());
        if let Some((format, out)) = export {
            exact::export(space, claims, &exploration, format, out)?;
        }
        let goals = exact::goals(claims).into_iter().enumerate();
        let goals = goals.map(|goal| exact::ask(space, claims, &exploration, goal, questions));
        let graph = &exploration.graph;
        Ok(ExactReport {
            suite: self.name.into(),
            about: self.about.into(),
            assumptions: assumptions(space.scheduler()),
            nodes: space.size(),
            states: graph.states() as usize,
            choices: graph.choices(),
            transitions: graph.transitions(),
            graph_bytes: graph.bytes(),
            written: Size::of(graph),
            seconds,
            rounds_offset: exact::rounds_offset(space.scheduler()),
            goals: goals.collect::<Result<_, _>>()?,
        })
    }

    /// Creates a report with the counts of states, transitions and faults. The property results are
    /// added later.
    fn report(self, model: &ErasedModel, explored: &Explored) -> Report {
        let (space, graph) = (model.space(), &explored.exploration.graph);
        let tally = space.tally();
        let (states, transitions) = (graph.states().into(), graph.transitions() as u64);
        Report {
            suite: self.name.into(),
            about: self.about.into(),
            assumptions: assumptions(space.scheduler()),
            nodes: space.size(),
            states,
            transitions,
            stands_for: (states, transitions),
            expected: None,
            local_states: space.locals() as u64,
            handled: tally.handled,
            crowded_out: tally.crowded_out,
            overflow: tally.overflow,
            astray: tally.astray,
            among_strangers: false,
            losses: tally.losses,
            duplications: tally.duplications,
            crashes: tally.crashes,
            late_starts: tally.late_starts,
            restarts: tally.restarts,
            forgeries: tally.forgeries,
            every_fault_struck: space.every_fault_struck(),
            seconds: explored.seconds,
            properties: Vec::new(),
            second_opinions: Vec::new(),
            bugs: Vec::new(),
        }
    }

    fn property_reports(
        self,
        model: &ErasedModel,
        exploration: &Exploration,
    ) -> Result<Vec<PropertyReport>, SuiteError> {
        exploration
            .verdicts
            .iter()
            .map(|verdict| self.property_report(model, exploration, verdict))
            .collect()
    }

    fn property_report(
        self,
        model: &ErasedModel,
        exploration: &Exploration,
        verdict: &Verdict,
    ) -> Result<PropertyReport, SuiteError> {
        let Verdict { property: claim, notion, holds, .. } = *verdict;
        let title = Title { machine: self.name.into(), about: format!("{}: {claim}", self.about) };
        let run = model.story(exploration, verdict, &title)?;
        let evidence = run.map(|run| {
            let replayed = Title::read(&run.trace).and_then(|(_, entries)| model.replay(entries));
            Evidence {
                story: run.lines(),
                difference: replayed.err().map(|difference| difference.to_string()),
                diagram: model.diagram(&run),
                trace: run.trace,
            }
        });
        Ok(PropertyReport {
            name: claim,
            claim,
            notion: notion.to_string(),
            holds,
            is_to_hold: true,
            catches: None,
            evidence,
        })
    }
}

/// An explored model, and how long its exploration took.
struct Explored {
    exploration: Exploration,
    seconds: f64,
}

impl Explored {
    fn of(
        model: &ErasedModel,
        limits: Limits,
        watch: &mut dyn FnMut(Progress),
    ) -> Result<Self, SuiteError> {
        let start = Instant::now();
        let exploration = model.explore(limits, watch)?;
        Ok(Self { exploration, seconds: start.elapsed().as_secs_f64() })
    }
}

/// Repeats the check with stateright, once breadth first and once depth first. Both checkers must
/// find the same number of states. This also holds with symmetry reduction, since both merge the
/// same states.
fn second_opinions(
    model: &ErasedModel,
    exploration: &Exploration,
    watch: &mut dyn FnMut(Progress),
) -> Vec<SecondOpinion> {
    let all = exploration.graph.states();
    let mut watch = |found: usize| {
        let states = all.min(found as u32);
        watch(Progress { states, frontier: all - states, transitions: 0, bytes: 0 });
    };
    let searches = [("breadth first", Search::Breadth), ("depth first", Search::Depth)];
    let ask = |(search, how)| {
        let start = Instant::now();
        let opinion = model.answered_watched(how, &mut watch);
        let agrees = opinion.agrees(all as usize, &exploration.verdicts);
        let (states, seconds) = (opinion.states as u64, start.elapsed().as_secs_f64());
        SecondOpinion { search, states, agrees, seconds }
    };
    searches.into_iter().map(ask).collect()
}
