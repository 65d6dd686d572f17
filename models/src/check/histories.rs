//! Checks call histories for linearizability. A *history* is the calls and answers that have led to
//! a state of the model. Many states share a history, so verdicts are cached.

use std::sync::{Mutex, PoisonError};

use hashbrown::HashMap;
use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::world::hosted::Call;

use super::calls::Calls;
use crate::linearizability::HistoryError;

type Verdict = Result<(), HistoryError>;
type History<N> = Vec<Call<N>>;

pub(super) struct Histories<X: Protocol<ModelPeer>> {
    calls: Calls<ModelPeer, X>,
    known: Mutex<HashMap<History<X::Notice>, Verdict>>,
}

impl<X: Protocol<ModelPeer>> Histories<X> {
    pub(super) fn new(calls: &Calls<ModelPeer, X>) -> Self {
        Self { calls: calls.clone(), known: Mutex::default() }
    }

    pub(super) fn verdict(&self, history: History<X::Notice>) -> Verdict {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        *known.entry(history).or_insert_with_key(|history| self.check(history.clone()))
    }

    fn check(&self, mut history: History<X::Notice>) -> Verdict {
        let Some(specification) = &self.calls.specification else { return Ok(()) };
        let (mut oracle, mut open) = (specification(), Vec::<(usize, X::Notice)>::new());
        // `after` is a bit mask of the calls that had been answered when this call began. That set
        // only grows during a run, so sorting by it restores the order in which the calls began.
        history.sort_by_key(|call| call.after);
        for Call { index, after, answer, .. } in history {
            for (earlier, answer) in open.extract_if(.., |(it, _)| after >> *it & 1 == 1) {
                oracle.answer(earlier, &answer)?;
            }
            let index = usize::from(index);
            oracle.call(index, self.calls.operations[&index].value());
            open.extend(answer.map(|it| (index, it)));
        }
        open.iter().try_for_each(|(index, answer)| oracle.answer(*index, answer))
    }
}
