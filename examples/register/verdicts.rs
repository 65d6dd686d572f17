//! The register is linearizable, but neither without its write-back nor without its storage.
//!
//! Run it with `cargo run --release --example register_verdicts`.

mod register;
mod specification;

use std::time::Duration;

use rumormill::models::{ClusterCheck, ModelPeer};
use rumormill::{Peer, SocketPeer};

use crate::register::Operation::{Read, Write};
use crate::register::{Register, VOTERS};
use crate::specification::Variable;

fn check<P: Peer>(writes_back: bool) -> ClusterCheck<P, Register> {
    let voter = move |node| {
        let mut register = Register::new(Some(node));
        register.writes_back = writes_back;
        register
    };
    ClusterCheck::from_fn(voter)
        .nodes(VOTERS)
        .durable()
        .linearizable(Variable(0))
        .eventually_always("a majority answers all calls", |cluster| {
            cluster.waiting_calls() == 0 || 2 * cluster.nodes().count() <= VOTERS.into()
        })
}

fn model(writes_back: bool) -> ClusterCheck<ModelPeer, Register> {
    check(writes_back)
        .calls([(0, Write(7)), (0, Read), (1, Read)])
        .in_flight(1)
        .duplicates(0)
        .cold_start(false)
}

fn complete_nodes() -> ClusterCheck<SocketPeer, Register> {
    let calls = (1..=18).map(|n| (n % VOTERS, if n % 2 == 0 { Write(n.into()) } else { Read }));
    check(true).calls(calls).observe_for(Duration::ZERO)
}

fn main() {
    let print = |title: &str, verdict| match verdict {
        Ok(covered) => println!("{title}:\n{covered}\n"),
        Err(counterexample) => println!("{title}:\n{counterexample}\n"),
    };
    print("In every state", model(true).explore());
    print("Without the write-back", model(false).explore());
    print("Without storage", model(true).disk_loss(true).explore());
    print("On complete nodes", complete_nodes().stress(0..100));
    print("On complete nodes without storage", complete_nodes().disk_loss(true).stress(0..100));
}

#[cfg(test)]
mod tests {
    use rumormill::models::check::{CheckError, Summary};

    use super::*;

    #[track_caller]
    fn assert_refuted(verdict: Result<Summary, CheckError>, part: &str) {
        let error = verdict.expect_err("a counterexample");
        println!("{error}");
        assert_eq!(error.property(), Some("the calls are linearizable"));
        assert!(error.to_string().contains(part));
    }

    #[test]
    fn the_register_is_linearizable_in_every_state() -> Result<(), CheckError> {
        model(true).explore().map(|covered| println!("{covered}"))
    }

    #[test]
    fn the_checker_refutes_it_without_the_write_back() {
        assert_refuted(model(false).explore(), "notifies (CallId(2), 0)");
    }

    #[test]
    fn the_checker_refutes_it_without_storage() {
        assert_refuted(model(true).disk_loss(true).explore(), "crashes");
    }

    #[test]
    fn the_register_is_linearizable_on_complete_nodes() -> Result<(), CheckError> {
        complete_nodes().stress(0..30).map(|covered| println!("{covered}"))
    }

    #[test]
    fn stress_refutes_it_without_storage() {
        assert_refuted(complete_nodes().disk_loss(true).stress(0..100), "Read, which returns 0");
    }
}
