//! Replays the traces of nodes that ran on this host.

use rumormill_contract::trace::{ReplayError, Replayed, Title};
use serde::Serialize;

use crate::command::support::machines::replay_any;
use crate::command::support::numbers::count;
use crate::command::support::output::{Output, mark, shorten};
use crate::command::support::sections;

/// The result of replaying traces.
#[derive(Serialize)]
pub(crate) struct Replays {
    pub(crate) traces: usize,
    pub(crate) identical: usize,
    steps: u64,
    draws: u64,
    effects: u64,
    differences: Vec<String>,
}

impl Replays {
    pub(crate) fn of(traces: &[Vec<u8>]) -> Self {
        let mut replays = Self {
            traces: traces.len(),
            identical: 0,
            steps: 0,
            draws: 0,
            effects: 0,
            differences: Vec::new(),
        };
        for trace in traces {
            match replay(trace) {
                Ok(replayed) => replays.add(replayed),
                Err(difference) => replays.differences.push(difference),
            }
        }
        replays
    }

    fn add(&mut self, Replayed { steps, draws, effects, .. }: Replayed) {
        self.identical += 1;
        self.steps += steps;
        self.draws += draws;
        self.effects += effects;
    }

    pub(crate) fn say(&self, output: Output) {
        let Self { traces, identical, steps, draws, effects, differences } = self;
        let [steps, draws, effects] = [steps, draws, effects].map(|&number| count(number));
        output.say(format_args!(
            "   {} {identical} of {traces} nodes replay identically: {steps} steps,\n     \
             {draws} random draws, {effects} effects, and the same final state.",
            mark(identical == traces)
        ));
        for difference in differences {
            output.say(format_args!("   ✗ {}", shorten(difference)));
        }
    }

    /// Describes the failure if fewer than `nodes` traces replayed identically.
    pub(crate) fn failure(&self, nodes: u32) -> Option<String> {
        let failure = || format!("only {} of {nodes} nodes replay identically", self.identical);
        (self.identical < nodes as usize).then(failure)
    }
}

/// Replays all machines in a node's trace. Returns the counts of its main protocol stack.
fn replay(trace: &[u8]) -> Result<Replayed, String> {
    let replayed = replay_entries(trace).map_err(|error| error.to_string())?;
    sections::replay(trace).iter().find_map(sections::Report::difference).map_or(Ok(replayed), Err)
}

fn replay_entries(trace: &[u8]) -> Result<Replayed, ReplayError> {
    let (title, entries) = Title::read(trace)?;
    replay_any(&title, entries).unwrap_or(Err(ReplayError::NotATrace))
}
