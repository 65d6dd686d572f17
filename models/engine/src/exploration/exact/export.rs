//! Export of state graphs, for the probabilistic model checker Storm and for Graphviz.
//!
//! A graph is a Markov decision process. In each state the scheduler picks a *choice*, which leads
//! to one of its *outcomes* at random.

use std::io::{self, Write};

use crate::Weight;
use crate::graph::Graph;
use crate::world::Cost;

/// The size of an exported model.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize)]
pub struct Size {
    /// States, including the one that is added if there are several initial states.
    pub states: usize,
    /// Choices, including the self-loops that are added to terminal states.
    pub choices: usize,
    /// The outcomes of all choices.
    pub transitions: usize,
}

/// Writes the graph in Storm's explicit format (DRN), with rationals. The properties with the
/// indices in `goals` become the state labels `goal_0`, `goal_1`, …
///
/// If there are several initial states, a state with one zero-cost choice is added before them. A
/// terminal state gets a zero-cost self-loop.
///
/// # Errors
/// When writing to `out` fails.
pub fn write_drn(graph: &Graph, goals: &[usize], out: &mut impl Write) -> io::Result<()> {
    let size = Size::of(graph);
    writeln!(out, "@type: MDP\n@value_type: rational\n@parameters\n")?;
    writeln!(out, "@reward_models\nrounds messages steps")?;
    writeln!(out, "@nr_states\n{}\n@nr_choices\n{}\n@model", size.states, size.choices)?;
    let offset = usize::from(needs_root(graph));
    if offset == 1 {
        writeln!(out, "state 0 [0, 0, 0] init")?;
        let outcomes = graph.first().iter().map(|(state, weight)| (*state, weight));
        write_choice(out, 0, &Cost::NOTHING, outcomes.collect(), offset)?;
    }
    for state in 0..graph.states() {
        write!(out, "state {} [0, 0, 0]", state as usize + offset)?;
        if offset == 0 && graph.is_first(state) {
            write!(out, " init")?;
        }
        for (number, _) in goals.iter().enumerate().filter(|(_, goal)| graph.holds(**goal, state)) {
            write!(out, " goal_{number}")?;
        }
        writeln!(out)?;
        for (number, choice) in graph.choices_of(state).enumerate() {
            let outcomes = graph.outcomes_of(choice).collect();
            write_choice(out, number, graph.price_of(choice), outcomes, offset)?;
        }
        if graph.choices_of(state).is_empty() {
            write_choice(out, 0, &Cost::NOTHING, vec![(state, &Weight::ONE)], offset)?;
        }
    }
    Ok(())
}

fn write_choice(
    out: &mut impl Write,
    number: usize,
    cost: &Cost,
    mut outcomes: Vec<(u32, &Weight)>,
    offset: usize,
) -> io::Result<()> {
    let Cost { rounds, messages, steps } = cost;
    writeln!(out, "\taction {number} [{rounds}, {messages}, {steps}]")?;
    outcomes.sort_unstable_by_key(|(target, _)| *target);
    for (target, weight) in outcomes {
        writeln!(out, "\t\t{} : {weight}", target as usize + offset)?;
    }
    Ok(())
}

/// Whether the export needs an extra root state, which leads to the several initial states.
fn needs_root(graph: &Graph) -> bool {
    graph.first().len() != 1
}

impl Size {
    /// The size of the graph as it is exported.
    #[must_use]
    pub fn of(graph: &Graph) -> Self {
        let ends = (0..graph.states()).filter(|&state| graph.choices_of(state).is_empty()).count();
        let (beginning, firsts) = match graph.first() {
            [_] => (0, 0),
            several => (1, several.len()),
        };
        Self {
            states: graph.states() as usize + beginning,
            choices: graph.choices() + ends + beginning,
            transitions: graph.transitions() + ends + firsts,
        }
    }
}

/// Writes the graph for Graphviz. Ellipses are states, with a double line if a property with an
/// index in `goals` holds. Points are choices with several outcomes. `names` returns the labels of
/// a state's choices.
///
/// # Errors
/// When writing to `out` fails.
pub fn write_dot(
    graph: &Graph,
    goals: &[usize],
    mut names: impl FnMut(u32) -> Vec<String>,
    out: &mut impl Write,
) -> io::Result<()> {
    writeln!(out, "digraph world {{\n  node [shape=ellipse];")?;
    for (state, weight) in graph.first() {
        writeln!(out, "  b{state} [shape=none, label=\"{weight}\"]; b{state} -> s{state};")?;
    }
    for state in 0..graph.states() {
        let lines = if goals.iter().any(|&goal| graph.holds(goal, state)) { 2 } else { 1 };
        writeln!(out, "  s{state} [label={state}, peripheries={lines}];")?;
        for (choice, name) in graph.choices_of(state).zip(names(state)) {
            write_edges(graph, state, choice, &name, out)?;
        }
    }
    writeln!(out, "}}")
}

fn write_edges(
    graph: &Graph,
    state: u32,
    choice: usize,
    name: &str,
    out: &mut impl Write,
) -> io::Result<()> {
    if let [target] = graph.targets_of(choice) {
        return writeln!(out, "  s{state} -> s{target} [label=\"{name}\"];");
    }
    writeln!(out, "  c{choice} [shape=point]; s{state} -> c{choice} [label=\"{name}\"];")?;
    for (target, weight) in graph.outcomes_of(choice) {
        writeln!(out, "  c{choice} -> s{target} [label=\"{weight}\"];")?;
    }
    Ok(())
}
