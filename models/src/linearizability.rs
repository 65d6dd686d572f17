//! Linearizability: each call seems to take effect at one instant between its beginning and its answer.
//!
//! [`ClusterCheck::linearizable`](crate::ClusterCheck::linearizable) checks it in models. A [`Tester`] checks a
//! history from anywhere, such as that of real clients.

use std::hash::Hash;

use hashbrown::{HashMap, HashSet};
pub use stateright::semantics::SequentialSpec;

/// The maximum number of partial call orders (`Prefix`es) that one search tries.
const MAX_PREFIXES: usize = 1 << 21;
/// The maximum number of visited prefixes that differ only in their unanswered calls. Such prefixes
/// are compared pairwise, which takes quadratic time.
const MAX_ALIKE: usize = 1 << 10;

/// Tests a history against a sequential specification, as it grows.
///
/// A *linearization* is a sequential order of the calls with two properties. If one call was
/// answered before another began, it comes first. And running the calls in this order on the
/// specification gives the observed answers.
///
/// The tester keeps one linearization. After each new answer, it reorders only the latest calls,
/// going further back if needed. The time grows linearly with the number of calls, and at worst
/// exponentially with the number of overlapping calls.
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
/// let one = tester.call(1);
/// let two = tester.call(2);
/// assert_eq!(tester.answer(two, 3), Ok(()));
/// assert_eq!(tester.answer(one, 3), Err(HistoryError::NotLinearizable));
/// ```
pub struct Tester<S: SequentialSpec> {
    calls: Vec<Call<S>>,
    unanswered: Vec<usize>,
    /// One list for each answer, in the order of the answers. The list holds the calls that were
    /// open when the answer arrived, and ends with the answered call.
    answers: Vec<Vec<usize>>,
    /// The current linearization, as the list of its prefixes, beginning with the empty prefix.
    path: Vec<Prefix<S>>,
    verdict: Result<(), HistoryError>,
}

/// A call that has begun, but has no answer yet. If it is never answered, the [`Tester`] allows it
/// to take effect at any later time, or never.
#[derive(Debug)]
pub struct OpenCall(usize);

/// Why a history is not accepted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HistoryError {
    /// No order of the calls both respects real time and gives these answers in the specification.
    #[error("no order of the calls explains their answers")]
    NotLinearizable,
    /// The search has reached its limit, without an order that explains the last answer.
    #[error("too many calls overlap to decide whether they are linearizable; make fewer")]
    Undecided,
}

struct Call<S: SequentialSpec> {
    operation: S::Op,
    answer: Option<S::Ret>,
    /// An id shared by unanswered calls with equal operations. Such calls are interchangeable, so
    /// the search tries only one of them.
    kind: usize,
}

/// A prefix of a linearization: the calls that have taken effect, and the resulting state.
#[derive(Clone, PartialEq, Hash)]
struct Prefix<S> {
    state: S,
    /// The number of answers, counted from the start of the history, whose calls are all in this
    /// prefix.
    explained: usize,
    /// The calls in the prefix that `explained` does not cover, in ascending order. These calls are
    /// answered later in the history, or never.
    ahead: Vec<usize>,
}

// Stateright's specifications implement only `PartialEq`. Treating it as `Eq` is safe here: a state
// that is unequal to itself is merely explored again.
impl<S: PartialEq> Eq for Prefix<S> {}

/// The prefixes that a search has visited. The key is a prefix without its unanswered calls, so
/// several prefixes can share a key. The value lists the unanswered calls of each.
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

    /// Records that a call begins.
    pub fn call(&mut self, operation: S::Op) -> OpenCall {
        let (call, mut others) =
            (self.calls.len(), self.unanswered.iter().map(|&it| &self.calls[it]));
        let kind = others.find(|it| it.operation == operation).map_or(call, |it| it.kind);
        self.unanswered.push(call);
        self.calls.push(Call { operation, answer: None, kind });
        OpenCall(call)
    }

    /// Records the answer to a call, and checks the history so far.
    ///
    /// # Errors
    /// If the history so far is not accepted. All later answers then have the same error.
    ///
    /// # Panics
    /// May panic if the call was begun on another tester.
    pub fn answer(&mut self, OpenCall(call): OpenCall, answer: S::Ret) -> Result<(), HistoryError> {
        self.verdict?;
        self.calls[call].answer = Some(answer);
        self.unanswered.retain(|it| *it != call);
        self.answers.push([&self.unanswered[..], &[call]].concat());
        // Discard the prefixes that contain this call. They applied it before its answer was known,
        // and may contradict that answer.
        self.path.truncate(self.path.partition_point(|it| !it.ahead.contains(&call)));
        self.verdict = self.revise();
        self.verdict
    }

    /// Repairs the linearization after a new answer. The search may undo only the last `window`
    /// steps, and try only the last `window` open calls. If it fails, the window doubles. Most
    /// repairs need only a small window, which is much cheaper to search.
    fn revise(&mut self) -> Result<(), HistoryError> {
        let mut window = 2;
        loop {
            let fixed = self.path.len().saturating_sub(window);
            let end = self.path[fixed..].to_vec();
            if self.search(fixed, window)? {
                return Ok(());
            } else if window > self.calls.len() {
                return Err(HistoryError::NotLinearizable);
            }
            self.path.extend(end);
            window *= 2;
        }
    }

    /// Searches depth first for a linearization that explains all answers, and returns whether it
    /// found one. The search backtracks from the end of `path`, but keeps the first `fixed`
    /// prefixes. At each step it tries only the last `latest` open calls.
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

    /// Appends a call to the prefix; `None` if the specification would then give the call a
    /// different answer.
    fn extend(&self, prefix: &Prefix<S>, call: usize) -> Option<Prefix<S>> {
        let (mut next, Call { operation, answer, .. }) = (prefix.clone(), &self.calls[call]);
        match answer {
            Some(answer) => next.state.is_valid_step(operation, answer).then_some(())?,
            None => _ = next.state.invoke(operation),
        }
        next.ahead.insert(next.ahead.partition_point(|it| *it < call), call);
        while let Some(call) = self.answers.get(next.explained).and_then(|open| open.last())
            && let Ok(index) = next.ahead.binary_search(call)
        {
            next.ahead.remove(index);
            next.explained += 1;
        }
        Some(next)
    }

    /// Records a prefix as visited, and returns whether it is worth exploring.
    ///
    /// Suppose that an earlier prefix reached the same state with the same answered calls, but used
    /// only a subset of the unanswered ones. Then this prefix adds nothing, since unanswered calls
    /// need not take effect.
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
