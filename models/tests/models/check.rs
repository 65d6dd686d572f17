//! `ClusterCheck`: the hosted world, and the same checks on complete nodes.

mod ben_or;
mod calls;
mod commit;
mod consensus;
mod convergence;
mod counters;
mod delta;
mod durations;
mod election;
mod host;
mod overlays;
mod pages;
mod paxos;
mod push;
mod random_protocols;
mod rounds;
mod scheduling;
mod silence;
mod unbounded;

use rumormill_core::Protocol;
use rumormill_models::check::CheckError;
use rumormill_models::{ClusterCheck, ModelPeer};

/// The text of a counterexample, which replays and has all these parts.
#[track_caller]
fn refuted<X: Protocol<ModelPeer>>(check: ClusterCheck<ModelPeer, X>, parts: &[&str]) -> String {
    let error = check.explore().expect_err("a counterexample");
    let CheckError::Violated(run) = &error else { panic!("{error}") };
    assert!(check.replay(run.trace()).expect("it replays").steps > 0);
    has_parts(format!("{error:?}"), parts)
}

#[track_caller]
fn has_parts(text: String, parts: &[&str]) -> String {
    println!("{text}");
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in {text}"));
    text
}
