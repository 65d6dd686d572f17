//! The calls that a check makes to a protocol, and the sequential specification against which their
//! answers are checked.
//!
//! A *call* is a request whose caller waits for an answer. The protocol gives that answer in a
//! *notice*, which is an output to its application.

use std::any::Any;
use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;

use rumormill_contract::{CallId, Callable, Peer, Protocol};

use super::ClusterCheck;
use crate::linearizability::{HistoryError, OpenCall, SequentialSpec, Tester};

/// The name under which reports show the linearizability property.
pub(crate) const LINEARIZABLE: &str = "the calls are linearizable";

/// The calls of a check. The types of their operations and answers are erased, so that code can use
/// the calls without requiring the protocol to implement [`Callable`].
#[derive(Clone)]
pub(crate) struct Calls<P: Peer, X: Protocol<P>> {
    /// The operation of each call, by the index of its request.
    pub(crate) operations: BTreeMap<usize, Arc<dyn Operation<P, X>>>,
    /// Returns the call that a notice answers, if any.
    pub(crate) answered: fn(&X::Notice) -> Option<CallId>,
    /// Creates an oracle for one history. Present if the calls must be linearizable.
    pub(crate) specification: Option<Arc<dyn Fn() -> Box<dyn HistoryOracle> + Send + Sync>>,
}

/// A type-erased [`Callable::Operation`].
#[cfg_attr(not(feature = "stress"), expect(dead_code, reason = "a model only needs `value`"))]
pub(crate) trait Operation<P: Peer, X: Protocol<P>>: Send + Sync {
    fn value(&self) -> &dyn Any;
    fn request(&self, call: CallId) -> X::Request;
    fn show(&self) -> String;
    fn show_answer(&self, notice: &X::Notice) -> String;
}

/// A type-erased linearizability [`Tester`]. Calls are identified by the indices of their requests.
pub(crate) trait HistoryOracle {
    fn call(&mut self, index: usize, operation: &dyn Any);
    fn answer(&mut self, index: usize, notice: &dyn Any) -> Result<(), HistoryError>;
}

impl<P: Peer, X: Callable<P>> ClusterCheck<P, X> {
    /// Adds a call, which is submitted like a [request](Self::request). The call has no timeout: it
    /// waits until it is answered or its node stops.
    pub fn call(mut self, node: u8, operation: X::Operation) -> Self {
        let index = self.requests.len();
        self.calls.answered = |notice| Some(X::answer(notice)?.0);
        self.calls.operations.insert(index, Arc::new(Typed(operation.clone())));
        self.request(node, X::request(CallId(index as u64), operation))
    }

    /// Adds several [calls](Self::call).
    pub fn calls(self, calls: impl IntoIterator<Item = (u8, X::Operation)>) -> Self {
        calls.into_iter().fold(self, |check, (node, operation)| check.call(node, operation))
    }

    /// Requires the calls to be [linearizable](crate::linearizability) with respect to a sequential
    /// specification, which starts in the state `initial`. An unanswered call may take effect at
    /// any later time, or never.
    pub fn linearizable<S>(mut self, initial: S) -> Self
    where
        S: SequentialSpec<Op = X::Operation, Ret = X::Answer>,
        S: Clone + PartialEq + Hash + Send + Sync + 'static,
    {
        self.calls.specification = Some(Arc::new(move || {
            Box::new(TypedOracle {
                tester: Tester::new(initial.clone()),
                open: BTreeMap::new(),
                answer: |notice| answer::<P, X>(notice.downcast_ref().expect(OWN_TYPES)),
            })
        }));
        self
    }
}

impl<P: Peer, X: Protocol<P>> Default for Calls<P, X> {
    fn default() -> Self {
        Self { operations: BTreeMap::new(), answered: |_| None, specification: None }
    }
}

/// Why the downcasts of operations and notices cannot fail.
const OWN_TYPES: &str = "a check has one protocol";

fn answer<P: Peer, X: Callable<P>>(notice: &X::Notice) -> X::Answer {
    X::answer(notice).expect("the notice has ended a call").1
}

struct Typed<T>(T);

impl<P: Peer, X: Callable<P>> Operation<P, X> for Typed<X::Operation> {
    fn value(&self) -> &dyn Any {
        &self.0
    }

    fn request(&self, call: CallId) -> X::Request {
        X::request(call, self.0.clone())
    }

    fn show(&self) -> String {
        format!("{:?}", self.0)
    }

    fn show_answer(&self, notice: &X::Notice) -> String {
        format!("{:?}", answer::<P, X>(notice))
    }
}

/// The oracle for the specification `S`.
struct TypedOracle<S: SequentialSpec> {
    tester: Tester<S>,
    open: BTreeMap<usize, OpenCall>,
    answer: fn(&dyn Any) -> S::Ret,
}

impl<S: SequentialSpec<Op: Clone + PartialEq + 'static> + Clone + PartialEq + Hash> HistoryOracle
    for TypedOracle<S>
{
    fn call(&mut self, index: usize, operation: &dyn Any) {
        let operation = operation.downcast_ref::<S::Op>().expect(OWN_TYPES);
        self.open.insert(index, self.tester.call(operation.clone()));
    }

    fn answer(&mut self, index: usize, notice: &dyn Any) -> Result<(), HistoryError> {
        let call = self.open.remove(&index).expect("a call has one answer");
        self.tester.answer(call, (self.answer)(notice))
    }
}
