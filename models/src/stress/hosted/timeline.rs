//! Builds the timeline that a stress test's counterexample shows. The timeline can differ from the
//! planned scenario, for example because a request had to wait for its node to restart.

use std::collections::BTreeMap;
use std::time::Duration;

use super::callers::{Answer, Answers};
use crate::stress::Scenario;
use crate::stress::scenario::{Action, Step};
use crate::stress::sim::process::Process;

/// Returns the scenario as it actually ran, up to `end`. Requests and answers have their real
/// times, and the restarts of the final recovery phase are included.
pub(super) fn timeline(
    planned: &Scenario,
    processes: &[Process],
    made_at: &BTreeMap<usize, Duration>,
    answers: &Answers,
    end: Duration,
) -> Scenario {
    let initial = (0..planned.nodes).filter(|node| !planned.late.contains(node)).count();
    let start = |(pid, process): (usize, &Process)| {
        let previous = processes[..pid].iter().rfind(|it| it.node == process.node);
        let moves = previous.is_some_and(|it| it.id().address() != process.id().address());
        Step { at: process.clock.started, node: process.node, action: Action::Start { moves } }
    };
    let mut starts = processes.iter().enumerate().skip(initial).map(start).peekable();
    let (mut steps, mut requests) = (Vec::new(), Vec::new());
    for mut step in planned.steps.iter().filter(|step| step.at <= end).cloned() {
        match &mut step.action {
            Action::Start { .. } => {
                steps.extend(starts.next_if(|it| (it.at, it.node) == (step.at, step.node)));
            }
            Action::Request { index, text } => {
                match made_at.get(index) {
                    Some(at) => step.at = *at,
                    None => *text += ", which waits",
                }
                if let Some(Answer { text: answer, at, .. }) = answers.get(index) {
                    *text += &format!(", which returns {answer} at {:.3} s", at.as_secs_f64());
                }
                requests.push(step);
            }
            _ => steps.push(step),
        }
    }
    steps.extend(starts.chain(requests));
    steps.sort_by_key(|step| step.at);
    Scenario { steps, ..planned.clone() }
}
