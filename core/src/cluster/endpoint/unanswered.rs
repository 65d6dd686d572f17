//! Warns of outputs of `Endpoint::poll` that the driver does not answer, typically because they end
//! in the catch-all arm of its `match`.
//!
//! Commits are not tracked here. Their services track them, because a hanging disk delays a commit
//! under any driver.

use alloc::collections::BTreeMap;
use core::mem::discriminant;
use core::time::Duration;

use rumormill_contract::subject::Subject;

use super::Output;
use crate::cluster::event::ANSWER_TIMEOUT;
use crate::cluster::event::sink::{EventSink, WarningKey};
use crate::cluster::placement::{JobId, Shard};
use crate::cluster::queries::RequestId;
use crate::cluster::view::NodeView;
use crate::cluster::{Event, Warning};

/// The maximum number of tracked queries. A sample suffices: an answered query frees its slot, so
/// the slots fill up with ignored queries.
const QUERIES: usize = 16;

/// The outputs that await an answer, each with its deadline in [running time](NodeView::running_time).
#[derive(Default)]
pub(super) struct Unanswered {
    queries: BTreeMap<RequestId, (Duration, Subject)>,
    /// Each shard has at most one job.
    jobs: BTreeMap<JobId, (Duration, Subject, Shard)>,
    keys: Option<Duration>,
}

impl Unanswered {
    pub(super) fn on_output(&mut self, view: &NodeView, output: &Output) {
        let now = view.running_time;
        match output {
            Output::Query(query) if self.queries.len() < QUERIES => {
                let deadline = now + query.timeout.max(ANSWER_TIMEOUT);
                self.queries.insert(query.id, (deadline, query.name.clone()));
            }
            Output::Job(job) => {
                self.jobs.insert(job.id, (now + ANSWER_TIMEOUT, job.placement.clone(), job.shard));
            }
            Output::Event(Event::StoreKeys { .. }) => {
                self.keys.get_or_insert(now + ANSWER_TIMEOUT);
            }
            _ => {}
        }
    }

    pub(super) fn on_answer(&mut self, id: RequestId) {
        self.queries.remove(&id);
    }

    pub(super) fn on_job_finished(&mut self, id: JobId) {
        self.jobs.remove(&id);
    }

    pub(super) fn on_keys_stored(&mut self) {
        self.keys = None;
    }

    /// Warns of the overdue outputs, and stops tracking them.
    pub(super) fn review(&mut self, view: &NodeView, events: &mut EventSink) {
        let is_overdue = |deadline: &Duration| *deadline < view.running_time;
        let mut warn = |warning: Warning| {
            events.warn_about(view.now, WarningKey::Unanswered(discriminant(&warning)), warning);
        };
        for (_, (_, name)) in self.queries.extract_if(.., |_, (at, _)| is_overdue(at)) {
            warn(Warning::QueryOverdue { name: name.as_str().into() });
        }
        for (_, (_, name, shard)) in self.jobs.extract_if(.., |_, (at, ..)| is_overdue(at)) {
            warn(Warning::JobOverdue { placement: name.as_str().into(), shard });
        }
        if self.keys.take_if(|at| is_overdue(at)).is_some() {
            warn(Warning::KeysOverdue);
        }
    }
}
