//! Calls, their histories, and lost commits.

use rumormill_contract::{
    CallId, Callable, Context, Durable, Never, Peer, Protocol, wire_by_serde,
};
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use rumormill_models::linearizability::SequentialSpec;
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

/// An unreplicated sum, which is also its own sequential specification. It never answers the
/// operation 0, and fails to recover the value 13.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Sum(u8);

wire_by_serde!(Sum);

impl SequentialSpec for Sum {
    type Op = u8;
    type Ret = u8;

    fn invoke(&mut self, number: &u8) -> u8 {
        self.0 += number;
        self.0
    }
}

impl<P: Peer> Protocol<P> for Sum {
    type Message = Self;
    type Timer = Never;
    type Request = (CallId, u8);
    type Notice = (CallId, u8);

    const IS_DURABLE: bool = true;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (call, number): (CallId, u8)) {
        if number > 0 {
            context.notify((call, self.invoke(&number)));
            // Only the first answer counts.
            context.notify((call, 0));
        }
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, _: Self) {}
}

impl<P: Peer> Callable<P> for Sum {
    type Operation = u8;
    type Answer = u8;

    fn request(call: CallId, number: u8) -> (CallId, u8) {
        (call, number)
    }

    fn answer(notice: &(CallId, u8)) -> Option<(CallId, u8)> {
        Some(*notice)
    }
}

impl<P: Peer> Durable<P> for Sum {
    type Stored = u8;

    fn stored(&self) -> u8 {
        self.0
    }

    fn recover(&mut self, sum: u8) {
        assert!(sum != 13, "bad luck");
        self.0 = sum;
    }
}

fn sum<P: Peer>(calls: &[(u8, u8)]) -> ClusterCheck<P, Sum> {
    ClusterCheck::from_fn(Sum).nodes(2).durable().calls(calls.to_vec())
}

fn linearizable<P: Peer>(calls: &[(u8, u8)]) -> ClusterCheck<P, Sum> {
    sum(calls).linearizable(Sum(0))
}

fn keeps_requests<P: Peer>() -> ClusterCheck<P, Sum> {
    sum(&[]).requests([(1, (CallId(0), 1)); 4]).always("no request is lost", |all| {
        all.nodes().count() < 2 || all.states().any(|it| usize::from(it.0) > all.requests().count())
    })
}

fn answers_all<P: Peer>() -> ClusterCheck<P, Sum> {
    sum(&[(0, 0)]).eventually_always("no call waits", |all| all.waiting_calls() == 0)
}

#[test]
fn a_history_spans_nodes_and_restarts() -> Result<(), CheckError> {
    let check =
        linearizable(&[(0, 1), (0, 2)]).sometimes("3", |all| all.answers().any(|it| it == 3));
    let covered = check.clone().cross_check(true).explore()?.to_string();
    has_parts(covered, &["✓ always: the calls are linearizable", "stored state, 2 calls"]);
    let text = refuted(check.disk_loss(true), &["✗ always: the calls are linearizable", "crashes"]);
    assert!(!text.contains("then"));
    refuted(linearizable(&[(0, 1), (1, 2)]), &["notifies (CallId(1), 3)"]);
    refuted(answers_all(), &["no call waits"]);
    Ok(())
}

#[test]
fn a_crash_loses_a_request_that_is_not_committed() -> Result<(), CheckError> {
    refuted(keeps_requests(), &["whose commit never ends", "node 1 crashes"]);
    keeps_requests().restarts(0).explore().map(drop)
}

#[test]
fn a_panic_outside_the_handlers_yields_its_steps() {
    refuted(linearizable(&[(0, 13)]), &["node 0' has not recovered: bad luck"]);
    let check = sum(&[(0, 5)]).sometimes("it", |all| all.states().all(|it| 1 / (5 - it.0) == 1));
    refuted(check, &["gets request (CallId(0), 5)", "`it` has panicked: attempt to divide"]);
    refuted(sum(&[(0, 5)]).linearizable(Sum(255)), &["linearizable` has panicked"]);
}

#[test]
fn a_check_of_calls_that_shows_nothing_is_an_error() {
    assert_eq!(linearizable(&[]).explore(), Err(CheckError::NoCalls));
    assert_eq!(linearizable(&[(0, 1), (0, 0)]).explore(), Err(CheckError::NoAnswers));
    assert_eq!(ClusterCheck::new(Sum(0)).explore(), Err(CheckError::NoStorage));
}

#[test]
fn the_cross_check_notices_another_verdict() {
    // Stateright runs on other threads, so this property makes the two checkers disagree.
    let here = std::thread::current().id();
    let check = sum(&[]).always("it", move |_| std::thread::current().id() == here);
    assert_eq!(check.cross_check(true).explore(), Err(CheckError::Disagreement));
}

#[test]
fn complete_nodes_give_the_same_verdicts() -> Result<(), CheckError> {
    let stress = |check: ClusterCheck<rumormill_contract::SocketPeer, Sum>, seeds| {
        check.observe_for(std::time::Duration::ZERO).stress(0..seeds)
    };
    let check = linearizable(&[(0, 1); 8]);
    has_parts(stress(check.clone(), 10)?.to_string(), &["calls answered"]);
    for (check, parts) in [
        (check.disk_loss(true), ["the calls are linearizable", "1, which returns 1 at "]),
        (keeps_requests(), ["no request is lost", " starts\n"]),
        (answers_all(), ["no call waits", "gets request 0\n"]),
    ] {
        has_parts(stress(check, 200).expect_err(parts[0]).to_string(), &parts);
    }
    assert_eq!(stress(linearizable(&[(0, 0)]), 3), Err(CheckError::NoAnswers));
    assert_eq!(stress(sum(&[]).always("it", |_| true), 3), Err(CheckError::NoRequests));
    Ok(())
}
