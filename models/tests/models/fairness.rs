//! Tests that counterexamples under strong fairness are lassos whose cycle is fair and short.

use std::collections::HashSet;

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Exploration, Graph, Limits, PropertyKind, Run, explore};
use rumormill_engine::world::{Scheduler, Setting, World, group};
use serde::{Deserialize, Serialize};

/// Moves along a graph, one step each time that its timer fires. At position 0 it draws a long
/// cycle (through 1, 2 and 3) or a short one (through 4).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Walker {
    at: u8,
}

impl Protocol<ModelPeer> for Walker {
    type Message = Never;
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(1), ());
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, never: Never) {
        match never {}
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        self.at = match self.at {
            0 => [1, 4][context.random(2) as usize],
            3 | 4 => 0,
            at => at + 1,
        };
        context.set_timer(Ticks(1), ());
    }
}

/// Explores walkers with a goal that they can never reach, so that every run is a counterexample.
fn walking(nodes: u8) -> (World<Walker, ()>, Exploration) {
    let nodes = group(nodes, &Walker { at: 0 });
    let world = World::new(Setting::new(nodes, (), Scheduler::Asynchronous { in_flight: 1 }));
    let world = world.expect("a world");
    let arrived = world.property("all stand at 9", PropertyKind::AlmostSurelyIfFair, |at| {
        at.locals().all(|local| local.node.protocol.at == 9)
    });
    let exploration = explore(&world, &[arrived], Limits::default()).expect("a small world");
    (world, exploration)
}

/// The fairness obligations that are enabled on the cycle, but that no step of the cycle fulfils.
fn unserved(graph: &Graph, Run { states, back_to }: &Run) -> HashSet<u32> {
    let cycle = &states[back_to.expect("a cycle")..];
    let steps = cycle.iter().zip(cycle.iter().cycle().skip(1));
    let mut claims: HashSet<u32> = cycle
        .iter()
        .flat_map(|&state| graph.choices_of(state))
        .filter_map(|choice| graph.claim_of(choice))
        .collect();
    assert!(!claims.is_empty());
    for (&state, next) in steps {
        let mut choices = graph.choices_of(state);
        let taken = choices.find(|&choice| graph.targets_of(choice).contains(next));
        let taken = taken.expect("a step of the world");
        graph.claim_of(taken).map(|claim| claims.remove(&claim));
    }
    claims
}

/// Each walker has to return, and the shortest way takes two steps.
#[test]
fn a_fair_counterexample_serves_all_claims_on_a_short_cycle() {
    for nodes in 1..=3 {
        let (world, exploration) = walking(nodes);
        let verdict = &exploration.verdicts[0];
        assert!(!verdict.holds);
        let run = verdict.evidence.as_ref().expect("a counterexample");
        assert_eq!(unserved(&exploration.graph, run), HashSet::new());
        assert_eq!(run.states.len(), 2 * usize::from(nodes), "{nodes} nodes");

        let story = exploration.execution(&world, verdict).expect("a run").expect("a story");
        // A line for each start, two steps of each node, and a line for the loop.
        assert_eq!(story.lines().len(), 3 * usize::from(nodes) + 1);
    }
}
