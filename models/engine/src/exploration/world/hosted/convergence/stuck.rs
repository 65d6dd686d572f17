//! Recognises the states in which the nodes are *stuck*: the state is settled, and once the network
//! is empty, no sequence of timers and deliveries can change any node.
//!
//! The nodes may still exchange messages for ever. Every fair run without further faults then keeps
//! the same node states, whatever the nodes draw.

use hashbrown::HashSet;

use super::Ending;
use crate::world::hosted::detector::Membership;
use crate::world::hosted::environment::Environment;
use crate::world::hosted::unbounded::MAX_MESSAGES;
use crate::world::nodes::steps::Steps;
use crate::world::{Engine, NodeInput, State, WorldError};

pub(super) fn is_stuck(
    engine: &Engine,
    steps: &mut Steps,
    state: &State,
) -> Result<bool, WorldError> {
    if !engine.hosting().is_settled(&engine.rules, steps, state) {
        return Ok(false);
    }
    let environment = environment(engine, steps, state);
    let membership = environment.membership;
    let mut sent = HashSet::new();
    let mut open = timers(steps, state);
    while let Some((local, input)) = open.pop() {
        for outcome in environment.with_correct_view(steps, local, input)?.outcomes.iter() {
            if outcome.local != local || sent.len() > MAX_MESSAGES {
                return Ok(false);
            }
            for flight in environment.sent(steps.summary(local).me, outcome) {
                if membership.running.contains(&flight.to) && sent.insert(flight) {
                    let receiver = state.locals[usize::from(membership.node_of(flight.to))];
                    open.push((receiver, flight.input()));
                }
            }
        }
    }
    Ok(true)
}

/// Extends a run that ends with stuck nodes and an empty network. The cycle fires each timer, and
/// delivers one copy of each message that it sends to a running node. It loses all other messages.
pub(super) fn append_fair_cycle(
    engine: &Engine,
    steps: &mut Steps,
    run: &mut Vec<State>,
) -> Result<Ending, WorldError> {
    let back_to = run.len() - 1;
    let mut state = run[back_to].clone();
    let timers = timers(steps, &state);
    if timers.is_empty() {
        return Ok(Ending::Rest);
    }
    let environment = environment(engine, steps, &state);
    let membership = environment.membership;
    let mut handle = |state: &mut State, local, input| {
        let outcomes = environment.with_correct_view(steps, local, input)?.outcomes;
        environment.sent(steps.summary(local).me, &outcomes[0]).for_each(|it| state.send(it));
        Ok::<_, WorldError>(())
    };
    let mut delivered = HashSet::new();
    let mut has_self_loop = false;
    for (local, timer) in timers {
        handle(&mut state, local, timer)?;
        // One self-loop is printed as all the timers that send nothing.
        if state.flights.is_empty() && std::mem::replace(&mut has_self_loop, true) {
            continue;
        }
        run.push(state.clone());
        while let Some(flight) = state.flights.pop() {
            if membership.running.contains(&flight.to) && delivered.insert(flight) {
                let receiver = state.locals[usize::from(membership.node_of(flight.to))];
                handle(&mut state, receiver, flight.input())?;
            }
            run.push(state.clone());
        }
    }
    // The last state is the one at which the cycle began.
    run.pop();
    Ok(Ending::Cycle(back_to))
}

fn environment<'a>(engine: &'a Engine, steps: &Steps, state: &State) -> Environment<'a> {
    let membership = Membership::of(steps, state);
    Environment { hosting: engine.hosting(), rules: &engine.rules, membership }
}

/// Each armed timer, with the local state of its node.
fn timers(steps: &Steps, state: &State) -> Vec<(u32, NodeInput)> {
    let armed = |&local: &u32| {
        (0..steps.summary(local).timers.len() as u8).map(move |it| (local, NodeInput::Timer(it)))
    };
    state.locals.iter().flat_map(armed).collect()
}
