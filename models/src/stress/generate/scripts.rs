//! Short, fault-free stress scenarios (*scripts*) of everyday use, such as joining or writing.
//! [`enumeration`](super::enumeration) repeats each script with every possible fault.

use std::time::Duration;

use crate::stress::Scenario;
use crate::stress::scenario::{Action, Burst, Confirmation, Quorum, Reader, Step, TOPICS, Writes};

const BY_ALL: Option<Confirmation> =
    Some(Confirmation { by: Quorum::All { percent: 100 }, processed: false });
const STORED: Option<Confirmation> =
    Some(Confirmation { by: Quorum::All { percent: 100 }, processed: true });

const MESSAGE: Burst = Burst { count: 1, bytes: 1, confirmation: None };
const CONFIRMED: Burst = Burst { confirmation: BY_ALL, ..MESSAGE };
const PUT: Writes = Writes { key: 0, count: 1, bytes: Some(4), confirmation: None };

const START: Action = Action::Start { moves: false };

/// The time by which all nodes have joined. A node tries its seeds within the first probe interval.
const JOINED: Duration = Duration::from_secs(1);

/// The extra time to form a cluster that has several seed nodes. They first wait to be contacted by
/// members of an existing cluster.
const FOUNDING: Duration = Duration::from_secs(6);

/// The scripts, with their names. Their nodes have the default settings.
pub(super) fn scripts() -> Vec<(&'static str, Scenario)> {
    vec![
        ("join", join()),
        ("send", send()),
        ("write", write()),
        ("publish", publish()),
        ("rotate", rotate()),
        ("leave", leave()),
        ("seeds", seeds()),
    ]
}

fn join() -> Scenario {
    let steps = [
        (300, 1, Action::Write(PUT)),
        (600, 2, START),
        (600, 2, Action::Send(CONFIRMED)),
        (900, 0, Action::Send(CONFIRMED)),
    ];
    Scenario { late: vec![2], ..script(3, steps) }
}

fn send() -> Scenario {
    let steps = [
        (300, 1, Action::Send(Burst { count: 2, bytes: 2000, confirmation: None })),
        (600, 0, Action::Client { is_behind_nat: false, burst: CONFIRMED }),
        (900, 1, Action::Send(CONFIRMED)),
    ];
    script(3, steps)
}

fn write() -> Scenario {
    let steps = [
        (300, 1, Action::Write(Writes { confirmation: STORED, ..PUT })),
        (600, 2, Action::Register),
        (900, 0, Action::Write(Writes { bytes: None, confirmation: STORED, ..PUT })),
    ];
    Scenario { disk: Some(Duration::from_millis(5)), ..script(3, steps) }
}

fn publish() -> Scenario {
    let topic = TOPICS[0];
    let steps = [
        (300, 0, Action::Subscribe { pattern: topic, reader: Reader::Prompt }),
        (500, 1, Action::Publish { topic, burst: MESSAGE }),
        (700, 2, Action::Publish { topic, burst: CONFIRMED }),
        (900, 1, Action::Query { bytes: 1, delay: Duration::from_millis(50) }),
    ];
    script(3, steps)
}

fn rotate() -> Scenario {
    let steps = [(300, 1, Action::RotateKey), (900, 2, Action::Send(CONFIRMED))];
    Scenario { is_encrypted: true, ..script(3, steps) }
}

fn leave() -> Scenario {
    let steps = [
        (300, 2, Action::Send(MESSAGE)),
        (300, 2, Action::Write(PUT)),
        (301, 2, Action::Leave),
        (900, 1, Action::Send(CONFIRMED)),
    ];
    script(3, steps)
}

/// A script in which four nodes join through two seed nodes.
fn seeds() -> Scenario {
    let steps = [(300, 3, Action::Write(PUT)), (900, 0, Action::Send(CONFIRMED))];
    let mut script = Scenario { seeds: 2, ..script(4, steps) };
    script.steps.iter_mut().for_each(|step| step.at += FOUNDING);
    script
}

/// Builds a script. Each step has its time in milliseconds after [`JOINED`], its node and its
/// action.
fn script(nodes: usize, steps: impl IntoIterator<Item = (u64, usize, Action)>) -> Scenario {
    let step = |(at, node, action)| Step { at: JOINED + Duration::from_millis(at), node, action };
    let steps = steps.into_iter().map(step).collect();
    Scenario { steps, latency: Duration::from_millis(1), ..Scenario::idle(0, nodes) }
}
