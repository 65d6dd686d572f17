//! Tracks the application's calls to one of its own (*hosted*) protocols, from the start of each
//! call until its result is taken.
//!
//! A *call* is a request that the protocol answers with a *notice*, an output to the application.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use core::any::Any;
use core::ops::Range;
use core::panic::AssertUnwindSafe;
use core::time::Duration;

use rumormill_contract::util::budget::{self, MemoryBudget};
use rumormill_contract::{CallId, SocketPeer};
use siphasher::sip::SipHasher13;

use super::ProtocolError;
use crate::cluster::services::deadlines::Deadlines;

/// The maximum number of open calls plus untaken results. Tracking this many takes a few megabytes.
const CAPACITY: usize = 1 << 16;

/// The notice that answers a call.
pub(super) type Answer = Box<dyn Any + Send + Sync>;

pub(super) struct Calls {
    /// The ids issued so far. They start at a hash of the node's identity, so that ids of other
    /// nodes and earlier runs differ.
    issued: Range<u64>,
    capacity: usize,
    /// The calls without a result.
    open: Deadlines<CallId>,
    /// Results that were not taken yet. They are only ever moved, so they are unwind safe.
    results: AssertUnwindSafe<BTreeMap<CallId, Result<Answer, ProtocolError>>>,
    /// The ended calls that `poll_ended` has not returned.
    unreported: BTreeSet<CallId>,
}

impl Calls {
    pub(super) fn new(me: SocketPeer, budget: MemoryBudget) -> Self {
        let me = postcard::to_allocvec(&me).expect("its length is known");
        let first = SipHasher13::new().hash(&me) >> 1;
        let capacity = budget.cap(budget::REQUESTS, CAPACITY);
        let (results, unreported) = Default::default();
        Self { issued: first..first, capacity, open: Deadlines::new(), results, unreported }
    }

    pub(super) fn begin(&mut self, deadline: Duration) -> Result<CallId, ProtocolError> {
        if self.open.len() + self.results.len() >= self.capacity {
            return Err(ProtocolError::Blocked);
        }
        let call = CallId(self.issued.end);
        self.issued.end += 1;
        self.open.insert(call, deadline);
        Ok(call)
    }

    pub(super) fn has_issued(&self, call: CallId) -> bool {
        self.issued.contains(&call.0)
    }

    /// Records the result of a call. Only the first result of an open call counts.
    pub(super) fn end(&mut self, call: CallId, result: Result<Answer, ProtocolError>) {
        if self.open.remove(call) {
            self.results.insert(call, result);
            self.unreported.insert(call);
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.open.earliest()
    }

    /// Fails all calls whose deadlines are at or before `time`.
    pub(super) fn fail_until(&mut self, time: Duration, error: &ProtocolError) {
        while let Some(call) = self.open.due(time) {
            self.end(call, Err(error.clone()));
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        !self.unreported.is_empty()
    }

    pub(super) fn poll_ended(&mut self) -> Option<CallId> {
        self.unreported.pop_first()
    }

    pub(super) fn take(&mut self, call: CallId) -> Option<Result<Answer, ProtocolError>> {
        self.unreported.remove(&call);
        self.results.remove(&call)
    }

    pub(super) fn abandon(&mut self, call: CallId) {
        self.end(call, Err(ProtocolError::Unanswered));
        self.take(call);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::testing::peer;

    #[test]
    fn a_call_holds_its_slot_until_its_result_is_taken() {
        let mut calls = Calls::new(peer(1), MemoryBudget::default());
        let first = calls.begin(Duration::MAX).expect("all slots are free");
        assert!((1..CAPACITY).all(|_| calls.begin(Duration::MAX).is_ok()));
        calls.end(first, Err(ProtocolError::Unanswered));
        assert!(matches!(calls.begin(Duration::MAX), Err(ProtocolError::Blocked)));
        assert!(calls.take(first).is_some());
        assert!(calls.begin(Duration::MAX).is_ok());
    }
}
