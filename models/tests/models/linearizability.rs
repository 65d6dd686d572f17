//! The incremental tester, against that of stateright.

use std::fmt::Debug;
use std::hash::Hash;

use rumormill_contract::rand::rngs::Xoshiro256PlusPlus as Rng;
use rumormill_contract::rand::{RngExt, SeedableRng};
use rumormill_models::linearizability::{HistoryError, SequentialSpec, Tester};
use stateright::semantics::register::{Register, RegisterOp, RegisterRet};
use stateright::semantics::vec::VecOp;
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};

/// Compares the verdicts after each answer. An answer comes from any earlier state, so it may be wrong.
fn agrees_with_stateright<S>(initial: &S, operations: &[S::Op])
where
    S: SequentialSpec<Op: Clone + PartialEq + Debug, Ret: Clone + Debug> + Clone + PartialEq + Hash,
{
    let mut verdicts = [0; 2];
    for seed in 0..2000 {
        let mut rng = Rng::seed_from_u64(seed);
        let mut ours = Tester::new(initial.clone());
        let mut theirs = LinearizabilityTester::new(initial.clone());
        let (mut open, mut states) = (Vec::new(), vec![initial.clone()]);
        for thread in 0..7 {
            let operation = &operations[rng.random_range(0..operations.len())];
            let mut state = states[rng.random_range(thread / 2..states.len())].clone();
            open.push((thread, ours.call(operation.clone()), state.invoke(operation)));
            states.push(state);
            theirs.on_invoke(thread, operation.clone()).expect("a new thread");
            while rng.random_range(0..open.len() + 2) >= 2 {
                let (thread, call, answer) = open.remove(rng.random_range(0..open.len()));
                theirs.on_return(thread, answer.clone()).expect("an open call");
                let expected = theirs.is_consistent().then_some(());
                let expected = expected.ok_or(HistoryError::NotLinearizable);
                assert_eq!(ours.answer(call, answer), expected, "seed {seed}");
            }
        }
        verdicts[usize::from(theirs.is_consistent())] += 1;
    }
    assert!(verdicts.iter().all(|&count| count > 200), "{verdicts:?}");
}

#[test]
fn a_register_has_the_verdicts_of_stateright() {
    use RegisterOp::{Read, Write};
    agrees_with_stateright(&Register(0), &[Read, Read, Read, Write(0), Write(1), Write(2)]);
}

#[test]
fn a_stack_has_the_verdicts_of_stateright() {
    agrees_with_stateright(&Vec::new(), &[VecOp::Push(1), VecOp::Push(2), VecOp::Pop, VecOp::Len]);
}

/// The accepted history of six clients, which abandon a call in every fortieth step.
fn history(steps: u32) -> Tester<Register<u32>> {
    let (mut rng, mut truth) = (Rng::seed_from_u64(0), Register(0));
    let (mut tester, mut clients) = (Tester::new(truth.clone()), [const { None }; 6]);
    for step in 1..steps {
        let client = &mut clients[rng.random_range(0..6)];
        *client = match client.take().filter(|_| step % 40 != 0) {
            None => {
                let operation =
                    if rng.random() { RegisterOp::Read } else { RegisterOp::Write(step) };
                Some((tester.call(operation.clone()), operation, None))
            }
            Some((call, operation, None)) => {
                let answer = truth.invoke(&operation);
                Some((call, operation, Some(answer)))
            }
            Some((call, _, Some(answer))) => {
                assert_eq!(tester.answer(call, answer), Ok(()));
                None
            }
        };
    }
    tester
}

#[test]
fn long_histories_with_abandoned_calls_are_decided() {
    history(20_000);
    let mut tester = history(600);
    let stale = tester.call(RegisterOp::Read);
    assert_eq!(tester.answer(stale, RegisterRet::ReadOk(0)), Err(HistoryError::NotLinearizable));
}

/// A specification that counts calls, and ignores their arguments.
#[derive(Clone, PartialEq, Hash)]
struct Counter(u8);

impl SequentialSpec for Counter {
    type Op = u8;
    type Ret = u8;

    fn invoke(&mut self, _: &u8) -> u8 {
        self.0 += 1;
        self.0
    }
}

#[test]
fn many_open_calls_are_decided_only_if_they_are_equal() {
    let verdict = |labels: u8, answer| {
        let mut tester = Tester::new(Counter(0));
        (0..40).for_each(|number| _ = tester.call(number % labels));
        let last = tester.call(0);
        tester.answer(last, answer)
    };
    assert_eq!(verdict(1, 41), Ok(()));
    assert_eq!(verdict(1, 42), Err(HistoryError::NotLinearizable));
    assert_eq!(verdict(40, 42), Err(HistoryError::Undecided));
}
