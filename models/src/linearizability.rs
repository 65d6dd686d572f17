//! Linearizability: each call seems to take effect at one instant between its beginning and its answer.
//!
//! [`ClusterCheck::linearizable`](crate::ClusterCheck::linearizable) checks it in models. A [`Tester`] checks a
//! history from anywhere, such as that of real clients.

use std::hash::Hash;

use hashbrown::{HashMap, HashSet};
pub use stateright::semantics::SequentialSpec;

/// The most prefixes that one search tries.
const MAX_PREFIXES: usize = 1 << 21;
/// The most of them that differ only in their unanswered calls, since each is compared with all others.
const MAX_ALIKE: usize = 1 << 10;

/// Tests a history against a sequential specification, as it grows.
///
/// It keeps one linearization, and revises only as much of its end as an answer requires. So the time grows
/// linearly with the calls, and at worst exponentially with those that overlap.
///
/// ```
/// # mod rumormill { pub use rumormill_models as models; }
/// use rumormill::models::linearizability::{HistoryError, SequentialSpec, Tester};
///
/// #[derive(Clone, PartialEq, Hash)]
/// struct Sum(u32);
///
/// impl SequentialSpec for Sum {
///     type Op = u32;
///     type Ret = u32;
///
///     fn invoke(&mut self, number: &u32) -> u32 {
///         self.0 += number;
///         self.0
///     }
/// }
///
/// let mut tester = Tester::new(Sum(0));
/// let (one, two) = (tester.call(1), tester.call(2));
/// assert_eq!(tester.answer(two, 3), Ok(()));
/// assert_eq!(tester.answer(one, 3), Err(HistoryError::NotLinearizable));
/// ```
pub struct Tester<S: SequentialSpec> {
    calls: Vec<Call<S>>,
    unanswered: Vec<usize>,
    /// For each answer, the calls that were open at its time; its own is the last.
    answers: Vec<Vec<usize>>,
    /// The prefixes of a linearization, from the empty one.
    path: Vec<Prefix<S>>,
    verdict: Result<(), HistoryError>,
}

/// A call that a [`Tester`] has no answer for. If it gets none, it may take effect at any later time, or never.
#[derive(Debug)]
pub struct OpenCall(usize);

/// Why a history is not accepted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HistoryError {
    /// The specification gives these answers in no order that respects real time.
    #[error("no order of the calls explains their answers")]
    NotLinearizable,
    /// The search has reached its limit, without an order that explains the last answer.
    #[error("too many calls overlap to decide whether they are linearizable; make fewer")]
    Undecided,
}

struct Call<S: SequentialSpec> {
    operation: S::Op,
    answer: Option<S::Ret>,
    /// Unanswered calls share it if their operations are equal. Any of them can then stand for another.
    kind: usize,
}

/// The result of some calls in some order.
#[derive(Clone, PartialEq, Hash)]
struct Prefix<S> {
    state: S,
    /// It has the calls of this many answers, from the first.
    explained: usize,
    /// Its other calls, ascending.
    ahead: Vec<usize>,
}

// The specifications of stateright are not `Eq`. A state that differs from itself only costs time.
impl<S: PartialEq> Eq for Prefix<S> {}

/// For each prefix without its unanswered calls, the sets of those with which it was reached.
type Visited<S> = HashMap<Prefix<S>, Vec<Vec<usize>>>;

impl<S: SequentialSpec<Op: PartialEq> + Clone + PartialEq + Hash> Tester<S> {
    /// A tester of the empty history, with the specification in its initial state.
    pub fn new(initial: S) -> Self {
        Self {
            calls: Vec::new(),
            unanswered: Vec::new(),
            answers: Vec::new(),
            path: vec![Prefix { state: initial, explained: 0, ahead: Vec::new() }],
            verdict: Ok(()),
        }
    }

    /// A call begins.
    pub fn call(&mut self, operation: S::Op) -> OpenCall {
        let (call, mut others) =
            (self.calls.len(), self.unanswered.iter().map(|&it| &self.calls[it]));
        let kind = others.find(|it| it.operation == operation).map_or(call, |it| it.kind);
        self.unanswered.push(call);
        self.calls.push(Call { operation, answer: None, kind });
        OpenCall(call)
    }

    /// A call returns.
    ///
    /// # Errors
    /// If the history so far is not accepted. All later answers then have the same error.
    ///
    /// # Panics
    /// It may if the call is that of another tester.
    pub fn answer(&mut self, OpenCall(call): OpenCall, answer: S::Ret) -> Result<(), HistoryError> {
        self.verdict?;
        self.calls[call].answer = Some(answer);
        self.unanswered.retain(|it| *it != call);
        self.answers.push([&self.unanswered[..], &[call]].concat());
        // Where it has taken effect already, it may have had another answer.
        self.path.truncate(self.path.partition_point(|it| !it.ahead.contains(&call)));
        self.verdict = self.revise();
        self.verdict
    }

    /// Widens the search until it is complete. Old steps and abandoned calls are rarely needed, and costly to try.
    fn revise(&mut self) -> Result<(), HistoryError> {
        let mut reach = 2;
        loop {
            let fixed = self.path.len().saturating_sub(reach);
            let end = self.path[fixed..].to_vec();
            if self.search(fixed, reach)? {
                return Ok(());
            } else if reach > self.calls.len() {
                return Err(HistoryError::NotLinearizable);
            }
            self.path.extend(end);
            reach *= 2;
        }
    }

    /// Searches depth first from the end of the path, and shortens that until only the `fixed` prefixes remain. Of the
    /// open calls, it tries the `latest`.
    fn search(&mut self, fixed: usize, latest: usize) -> Result<bool, HistoryError> {
        let (mut visited, mut untried) = (Visited::new(), Vec::new());
        let (mut kept, mut budget) = (self.path.len(), MAX_PREFIXES);
        while let Some(prefix) = self.path[fixed..].last() {
            let Some(open) = self.answers.get(prefix.explained) else { return Ok(true) };
            let (open, mut kinds) = (&open[open.len().saturating_sub(latest)..], HashSet::new());
            budget = budget.checked_sub(open.len()).ok_or(HistoryError::Undecided)?;
            for &call in open.iter().filter(|it| prefix.ahead.binary_search(it).is_err()) {
                if (self.calls[call].answer.is_some() || kinds.insert(self.calls[call].kind))
                    && let Some(longer) = self.extend(prefix, call)
                    && self.visit(&mut visited, &longer)?
                {
                    untried.push((self.path.len(), longer));
                }
            }
            if let Some((length, prefix)) = untried.pop() {
                self.path.truncate(length);
                self.path.push(prefix);
            } else {
                kept -= 1;
                self.path.truncate(kept);
            }
        }
        Ok(false)
    }

    /// The prefix with one more call, unless that contradicts its answer.
    fn extend(&self, prefix: &Prefix<S>, call: usize) -> Option<Prefix<S>> {
        let (mut next, Call { operation, answer, .. }) = (prefix.clone(), &self.calls[call]);
        match answer {
            Some(answer) => next.state.is_valid_step(operation, answer).then_some(())?,
            None => _ = next.state.invoke(operation),
        }
        next.ahead.insert(next.ahead.partition_point(|it| *it < call), call);
        while let Some(call) = self.answers.get(next.explained).and_then(|open| open.last())
            && let Ok(place) = next.ahead.binary_search(call)
        {
            next.ahead.remove(place);
            next.explained += 1;
        }
        Some(next)
    }

    /// Whether a prefix is new. It is not if fewer unanswered calls had the same result, since none has to take effect.
    fn visit(&self, visited: &mut Visited<S>, prefix: &Prefix<S>) -> Result<bool, HistoryError> {
        let (ahead, used): (Vec<_>, Vec<_>) =
            prefix.ahead.iter().partition(|&&call| self.calls[call].answer.is_some());
        let known =
            visited.entry(Prefix { state: prefix.state.clone(), ahead, ..*prefix }).or_default();
        let is_new = !known.iter().any(|fewer| fewer.iter().all(|call| used.contains(call)));
        if is_new {
            known.push(used);
        }
        (known.len() <= MAX_ALIKE).then_some(is_new).ok_or(HistoryError::Undecided)
    }
}
