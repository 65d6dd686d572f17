//! The catalogue of built-in experiments. Each entry has a name, a list of parameters, and a
//! function that builds the experiment from parameter values.
//!
//! A *point* gives each parameter one value. A *grid* has all combinations of several values per
//! parameter, and a *sweep* runs the experiment at each point of a grid.

mod cyclon;
mod membership;
mod overlays;
mod reach;
mod rumors;
mod searches;
mod sizes;
mod streams;

use std::collections::BTreeMap;

use rumormill_contract::Bias;
use rumormill_engine::experiments::harness::lockstep::Members;
use rumormill_engine::experiments::sweeps::grid::MILLION;
use rumormill_engine::experiments::{Experiment, Grid, Parameter, Point, Sweep, Values, Views};

use crate::protocols::search::{Unplanned, Unsearchable};

/// A built-in experiment.
pub struct BuiltinExperiment {
    /// The name by which [`find`] and `rumormill simulate` select the experiment.
    pub name: &'static str,
    /// A description of the experiment, in one sentence.
    pub about: &'static str,
    /// The parameters of the experiment.
    pub parameters: Vec<Parameter>,
    build: Build,
}

type Build = Box<dyn Fn(&Settings<'_>) -> Result<Box<dyn Experiment>, Refused> + Send + Sync>;

/// Why an experiment or its parameters are invalid.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
pub enum Refused {
    /// There is no experiment of this name.
    #[error("there is no experiment `{0}`; `rumormill simulate --list` names them")]
    Unknown(String),
    /// The experiment does not have the parameter.
    #[error("`{experiment}` has no `{parameter}`; it has {known}")]
    NoParameter {
        /// The experiment.
        experiment: &'static str,
        /// The unknown parameter.
        parameter: String,
        /// The names of the experiment's parameters.
        known: String,
    },
    /// The parameter cannot have the value.
    #[error("`{name}` cannot be {value}; it is {kind} from {least} to {greatest}")]
    Value {
        /// The parameter.
        name: &'static str,
        /// The refused value.
        value: f64,
        /// The kind of number that the parameter takes.
        kind: String,
        /// The minimum.
        least: f64,
        /// The maximum.
        greatest: f64,
    },
    /// All nodes have crashed.
    #[error("{crashed} of {nodes} nodes cannot be crashed: at least one must run")]
    Crashed {
        /// The number of nodes.
        nodes: u32,
        /// The number of crashed nodes.
        crashed: u32,
    },
    /// The loss rate is too high for the mean burst length. At least one message arrives between
    /// two bursts, so short bursts limit the share of lost messages.
    #[error(
        "a loss of {loss} is not possible with a mean burst of {burst}; use longer bursts or a smaller loss"
    )]
    Burst {
        /// The share of lost messages.
        loss: f64,
        /// The mean length of a burst.
        burst: f64,
    },
    /// The cluster cannot be searched.
    #[error(transparent)]
    Unsearchable(#[from] Unsearchable),
    /// No search reaches the target recall.
    #[error(transparent)]
    Unplanned(#[from] Unplanned),
    /// The cluster cannot meet the delivery requirement.
    #[error(transparent)]
    Infeasible(#[from] rumormill_protocols::analysis::delivery::Refused),
    /// The grid is too large.
    #[error("the grid has more than ten thousand points; use fewer values")]
    TooManyPoints,
}

/// All built-in experiments, in the order of the documentation.
#[must_use]
pub fn catalogue() -> Vec<BuiltinExperiment> {
    let kinds = [
        rumors::all(),
        streams::all(),
        reach::all(),
        cyclon::all(),
        overlays::all(),
        searches::all(),
        sizes::all(),
        membership::all(),
    ];
    kinds.into_iter().flatten().collect()
}

/// The experiment of this name.
///
/// # Errors
/// When no experiment has this name.
pub fn find(name: &str) -> Result<BuiltinExperiment, Refused> {
    let named = catalogue().into_iter().find(|named| named.name == name);
    named.ok_or_else(|| Refused::Unknown(name.into()))
}

/// Returns a warning for each parameter that is too large to take full effect. For example, a view
/// of 20 peers holds only 9 in a cluster of 10 nodes. The runs are still valid.
#[must_use]
pub fn notes(point: &Point) -> Vec<String> {
    let Some(nodes) = point.get("nodes") else { return Vec::new() };
    let others = nodes - 1.0;
    let limited = ["view", "fanout", "degree", "mean-degree"].into_iter();
    let too_large = limited.filter_map(|name| {
        let value = point.get(name).filter(|&value| value > others)?;
        Some(format!(
            "{name} {value} has the effect of {others}, since there are only {nodes} nodes"
        ))
    });
    let pairs = [("degree", "view"), ("length", "view"), ("first", "ttl")].into_iter();
    let exceeding = pairs.filter_map(|(name, limit)| {
        let (value, most) = (point.get(name)?, point.get(limit)?);
        (value > most)
            .then(|| format!("{name} {value} has the effect of {most}, since {limit} is {most}"))
    });
    too_large.chain(exceeding).collect()
}

const LOSS: Parameter =
    Parameter::probability("loss", "the probability that a message is lost, from 0 to 1", 0.0);

/// The parameter for a message's latency, as a fraction of a period. Its value must be a multiple
/// of `1 / parts`.
const fn latency(parts: u32) -> Parameter {
    let about = "the latency of a message, as a share of a period";
    let share = Parameter::share("latency", about, 0.1);
    Parameter { greatest: 0.49, parts: Some(parts), ..share }
}

const VIEW: Parameter = Parameter::whole("view", "the capacity of a view", 20, (1, 250));
const CRASH: Parameter =
    below_one("crash", "the share of the nodes that crashes in the end, from 0 to 1", 0.0);

/// A parameter for a share or a probability that must stay below 1, so that, for example, some
/// nodes survive a crash.
const fn below_one(name: &'static str, about: &'static str, default: f64) -> Parameter {
    Parameter { greatest: 0.99, ..Parameter::probability(name, about, default) }
}

fn nodes(greatest: u32) -> Parameter {
    Parameter::whole("nodes", "the number of nodes", 1000, (2, greatest))
}

const fn switch(name: &'static str, about: &'static str, default: u32) -> Parameter {
    Parameter::whole(name, about, default, (0, 1))
}

impl BuiltinExperiment {
    fn new(
        name: &'static str,
        about: &'static str,
        parameters: Vec<Parameter>,
        build: impl Fn(&Settings<'_>) -> Result<Box<dyn Experiment>, Refused> + Send + Sync + 'static,
    ) -> Self {
        Self { name, about, parameters, build: Box::new(build) }
    }

    /// Builds the experiment with the parameter values in `point`. Omitted parameters have their
    /// defaults.
    ///
    /// # Errors
    /// When the experiment does not have a parameter, or its value is invalid.
    pub fn at(&self, point: &Point) -> Result<Box<dyn Experiment>, Refused> {
        for (name, value) in point.iter() {
            check_value(self.parameter(name)?, value)?;
        }
        (self.build)(&Settings { named: self, point })
    }

    /// A sweep over all combinations of these values. Parameters without values have their
    /// defaults.
    ///
    /// # Errors
    /// When the experiment does not have a parameter, or its value is invalid.
    pub fn sweep(
        &self,
        asked: &BTreeMap<String, Values>,
        runs: u64,
        seed: u64,
    ) -> Result<Sweep, Refused> {
        let mut grid = Grid::default();
        for parameter in &self.parameters {
            grid = grid.with(parameter.name, parameter.default.into());
        }
        for (name, values) in asked {
            let parameter = self.parameter(name)?;
            values.as_slice().iter().try_for_each(|&value| check_value(parameter, value))?;
            grid = grid.with(name, values.clone());
        }
        grid.points().ok_or(Refused::TooManyPoints)?;
        Sweep::new(self.name, grid, runs, seed, |point| self.at(point))
    }

    fn parameter(&self, name: &str) -> Result<&Parameter, Refused> {
        let parameter = self.parameters.iter().find(|parameter| parameter.name == name);
        parameter.ok_or_else(|| {
            let known: Vec<_> = self.parameters.iter().map(|known| known.name).collect();
            let (parameter, known) = (name.into(), known.join(", "));
            Refused::NoParameter { experiment: self.name, parameter, known }
        })
    }
}

fn check_value(parameter: &Parameter, value: f64) -> Result<(), Refused> {
    if parameter.allows(value) {
        return Ok(());
    }
    let &Parameter { name, least, greatest, .. } = parameter;
    Err(Refused::Value { name, value, kind: parameter.kind(), least, greatest })
}

/// The parameter values at one point of a grid, with defaults for the parameters that the point
/// omits.
struct Settings<'a> {
    named: &'a BuiltinExperiment,
    point: &'a Point,
}

impl Settings<'_> {
    fn number(&self, name: &str) -> f64 {
        let default = || {
            let parameter = self.named.parameters.iter().find(|parameter| parameter.name == name);
            parameter.map_or(0.0, |parameter| parameter.default)
        };
        self.point.get(name).unwrap_or_else(default)
    }

    fn whole(&self, name: &str) -> u32 {
        self.number(name) as u32
    }

    fn members(&self, views: Views) -> Result<Members, Refused> {
        let (nodes, crashed) = (self.whole("nodes"), self.whole("crashed"));
        if crashed >= nodes {
            return Err(Refused::Crashed { nodes, crashed });
        }
        Ok(Members { nodes, crashed, views, loss: self.loss() })
    }

    fn loss(&self) -> Bias {
        in_millionths(self.number("loss"))
    }
}

/// Rounds a probability to six decimal places.
fn in_millionths(probability: f64) -> Bias {
    let part = (probability * f64::from(MILLION)).round() as u32;
    Bias::new(part, MILLION).unwrap_or(Bias::ALWAYS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parameter_that_is_too_large_for_the_cluster_is_noted() {
        let point =
            |nodes| Point::default().with("nodes", nodes).with("view", 20.0).with("k", 99.0);
        let note = "view 20 has the effect of 9, since there are only 10 nodes";
        assert_eq!(notes(&point(10.0)), [note]);
        assert!(notes(&point(21.0)).is_empty() && notes(&Point::default()).is_empty());
    }

    /// The measure `healed` exists only if nodes crash. The results must list it even though one
    /// point of the sweep has no crash.
    #[test]
    fn measures_that_depend_on_a_parameter_are_all_in_the_results() {
        let cyclon = find("cyclon").expect("an experiment");
        let asked = [("crash", "0,0.5"), ("nodes", "20"), ("cycles", "2")];
        let asked = asked.map(|(name, values)| (name.into(), values.parse().expect("values")));
        let sweep = cyclon.sweep(&asked.into(), 1, 1).expect("a grid");
        let results = sweep.begin(rumormill_engine::experiments::Shard::WHOLE);
        let names: Vec<_> = results.figures().map(|measure| &measure.name[..]).collect();
        assert!(names.contains(&"deviation") && names.contains(&"healed"), "{names:?}");
    }
}
