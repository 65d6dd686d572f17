//! Records the calls to a user's protocol during a stress run, and checks that they are
//! linearizable.
//!
//! A *call* is a request that expects an answer. The protocol answers with a *notice*, an output to
//! its application.

use std::any::Any;
use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_contract::CallId;
use rumormill_core::cluster::Endpoint;
use rumormill_core::cluster::endpoint::queues::Queues;

use super::target::Target;
use crate::check::calls::HistoryOracle;
use crate::linearizability::HistoryError;
use crate::stress::sim::process::{Pid, Process};

/// The answer to a call: the protocol's notice, its text, and its time.
pub(crate) struct Answer {
    pub(super) notice: Box<dyn Any>,
    pub(super) text: String,
    pub(super) at: Duration,
}

/// The answers, by the index of their request.
pub(crate) type Answers = BTreeMap<usize, Answer>;

pub(super) struct Callers<'a> {
    target: &'a dyn Target,
    history_oracle: Option<Box<dyn HistoryOracle>>,
    /// The request index of each call that has not ended.
    open: BTreeMap<(Pid, CallId), usize>,
    pub(super) answers: Answers,
}

impl<'a> Callers<'a> {
    pub(super) fn new(target: &'a dyn Target) -> Self {
        Self {
            target,
            history_oracle: target.history_oracle(),
            open: BTreeMap::new(),
            answers: Answers::new(),
        }
    }

    pub(super) fn begin(&mut self, pid: Pid, call: CallId, index: usize) {
        self.open.insert((pid, call), index);
        self.history_oracle.iter_mut().for_each(|it| it.call(index, self.target.operation(index)));
    }

    /// Records the new answers of a process, and returns whether there were any. A failed call may
    /// still take effect, so the linearizability check keeps treating it as pending.
    pub(super) fn collect(
        &mut self,
        now: Duration,
        pid: Pid,
        node: &mut Endpoint,
    ) -> Result<bool, HistoryError> {
        let before = self.answers.len();
        while let Some((_, call)) = node.poll_answered() {
            let index = self.open.remove(&(pid, call)).expect("a call ends once");
            if let Some((notice, text)) = self.target.take_answer(node, call, index) {
                let answer = self.answers.entry(index).or_insert(Answer { notice, text, at: now });
                self.history_oracle
                    .iter_mut()
                    .try_for_each(|it| it.answer(index, &*answer.notice))?;
            }
        }
        Ok(self.answers.len() > before)
    }

    pub(super) fn waiting(&self, processes: &[Process]) -> usize {
        self.open.keys().filter(|(pid, _)| processes[*pid].is_running_member()).count()
    }
}
