//! Logs the last steps of a user's protocol, to show them in a stress test's counterexample. A
//! *step* is one call of one of the protocol's handlers.
//!
//! The log is enabled only when a failing scenario has been minimised and is run for the last time.
//! Passing runs therefore spend no time on formatting.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rumormill_contract::{Event, Protocol, SocketPeer};
use rumormill_core::cluster::builder::Observation;
use rumormill_engine::world::changed_fields;

use crate::stress::sim::process::{Pid, Process};

/// The maximum number of steps that a counterexample shows.
const SHOWN: usize = 30;

/// The steps of all processes in their order. Clones share the log.
#[derive(Clone, Default)]
pub(crate) struct StepLog(Arc<Mutex<Log>>);

#[derive(Default)]
struct Log {
    finished: VecDeque<Step>,
    /// The step in progress. It stays here if its handler panics.
    current: Option<Step>,
    /// The number of steps that have begun, including those that are not kept.
    total: usize,
}

struct Step {
    pid: Pid,
    /// The time by the process's own clock.
    at: Duration,
    /// Descriptions of the step's input, and then of its outputs: messages to peers, and notices to
    /// the application.
    parts: Vec<String>,
    /// A line for each field of the state that has changed.
    changes: Vec<String>,
}

impl StepLog {
    /// A function that logs the steps of this process.
    pub(super) fn writer<X: Protocol<SocketPeer>>(
        &self,
        pid: Pid,
    ) -> impl FnMut(&Observation<'_, X>) + Send + use<X> {
        let log = self.clone();
        let mut before = None::<X>;
        move |observation| {
            let mut log = lock(&log.0);
            match (observation, &before) {
                (Observation::Begin(at, _, state), _) => {
                    before = Some(X::clone(state));
                    log.begin(pid, *at);
                }
                (_, None) => unreachable!("each step is announced by `Begin`"),
                (Observation::Event(event), Some(state)) => log.add(describe(event, state)),
                (Observation::Change(change), _) => log.add(format!("sees {change:?}")),
                (Observation::Sent(to, it), _) => log.add(format!("sends {it:?} to {to:?}")),
                (Observation::Notice(notice), _) => log.add(format!("notifies {notice:?}")),
                (Observation::End(new), Some(old)) => log.end(changed_fields("state", old, new)),
            }
        }
    }

    /// Formats the log as a heading followed by the last steps. Returns no lines if no handler has
    /// run.
    pub(super) fn lines(&self, processes: &[Process]) -> Vec<String> {
        let log = lock(&self.0);
        let steps = Vec::from_iter(log.finished.iter().chain(&log.current));
        if steps.is_empty() {
            return Vec::new();
        }
        let mut lines =
            vec![format!("the last steps of the handlers ({} of {}):", steps.len(), log.total)];
        for Step { pid, at, parts, changes } in steps {
            let Process { name, clock, .. } = &processes[*pid];
            let seconds = clock.reaches(*at).as_secs_f64();
            lines.push(format!("{seconds:8.3} s: {name} {}", parts.join("; ")));
            lines.extend(changes.iter().map(|change| format!("{:14}{change}", "")));
        }
        if log.current.is_some() {
            lines.push(format!("{:14}the step panics", ""));
        }
        lines
    }
}

impl Log {
    fn begin(&mut self, pid: Pid, at: Duration) {
        self.total += 1;
        self.current = Some(Step { pid, at, parts: Vec::new(), changes: Vec::new() });
    }

    fn add(&mut self, part: String) {
        if let Some(step) = &mut self.current {
            step.parts.push(part);
        }
    }

    fn end(&mut self, changes: Vec<String>) {
        let Some(step) = self.current.take() else { return };
        // If a step changes no state, remove its earlier repetitions from the log. Otherwise
        // periodic gossip would push the cause of a liveness failure out of the log.
        if changes.is_empty() {
            self.finished.retain(|it| {
                it.pid != step.pid || it.parts != step.parts || !it.changes.is_empty()
            });
        }
        if self.finished.len() == SHOWN {
            self.finished.pop_front();
        }
        self.finished.push_back(Step { changes, ..step });
    }
}

/// Describes an event. A start includes the state, which shows what has survived a restart.
fn describe<X: Protocol<SocketPeer>>(event: &Event<SocketPeer, X>, state: &X) -> String {
    match event {
        Event::Start => format!("starts as {state:?}"),
        Event::Message { from, message } => format!("receives from {from} {message:?}"),
        Event::Timer(timer) => format!("handles timer {timer:?}"),
        Event::Request(request) => format!("handles request {request:?}"),
    }
}

/// Locks the mutex, ignoring poisoning. A panic in the protocol's `Debug` or `Clone` can poison it,
/// but is reported elsewhere.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
