//! `ClusterCheck`: the hosted world, and the same checks on complete nodes.

mod assumptions;
mod ben_or;
mod calls;
mod commit;
mod consensus;
mod convergence;
mod counters;
mod crashes;
mod delta;
mod durations;
mod election;
mod encodings;
mod host;
mod mesh;
mod orders;
mod overlays;
mod pages;
mod paxos;
mod push;
mod random_protocols;
mod ranges;
mod rounds;
mod scheduling;
mod silence;
mod steps;
mod tables;
mod unbounded;

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;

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

/// Tests how often simulations reach the property "goal". The tolerance is 4.5 standard deviations, so with other
/// seeds, a false alarm would have a probability of about 1e-5.
#[track_caller]
fn assert_frequency<X: Protocol<u32>>(
    check: &ClusterCheck<u32, X>,
    nodes: u32,
    probability: f64,
) -> Result<(), Box<dyn std::error::Error>> {
    const RUNS: u32 = 600;
    let timings = check.simulate("goal", [nodes], 0..RUNS.into())?;
    let failures = timings.never(nodes).ok_or("the size was simulated")?;
    let frequency = 1.0 - failures as f64 / f64::from(RUNS);
    let deviation = (probability * (1.0 - probability) / f64::from(RUNS)).sqrt();
    assert!((frequency - probability).abs() <= 4.5 * deviation, "{frequency}, not {probability}");
    Ok(())
}
