//! A `ClusterCheck` that counts rounds, assumes random scheduling, and shows its counterexample.

use rumormill::Peer;
use rumormill::models::ClusterCheck;
use rumormill::models::check::CheckError;

use super::Result;
use crate::v0_1_3::application::Total;

const GOAL: &str = "both calls count";

fn check<P: Peer>() -> ClusterCheck<P, Total> {
    ClusterCheck::from_index(|_| Total::<1>(0))
        .nodes(2)
        .durable()
        .restarts(0)
        .calls([(0, 1), (0, 2)])
        .eventually_always_if_random(GOAL, |cluster| cluster.states().any(|it| it.0 == 3))
}

#[test]
fn the_protocol_converges_under_random_scheduling() -> Result {
    assert!(check().explore()?.states() > Some(1));
    Ok(())
}

#[test]
fn the_rounds_are_computed_and_simulated() -> Result {
    let probabilities = check().exact(GOAL, 1)?;
    assert_eq!(probabilities.ever().to_string(), "1");
    assert_eq!(probabilities.expected_rounds().to_string(), "0");

    let timings = check().max_rounds(5).simulate(GOAL, [2, 300], 0..2)?;
    assert_eq!(timings.never(300), Some(0));
    assert_eq!(timings.csv(), "nodes,seed,rounds\n2,0,0\n2,1,0\n300,0,0\n300,1,0\n");
    Ok(())
}

#[test]
fn a_counterexample_has_a_page_and_a_diagram() -> Result {
    let check = check().always("nothing counts", |cluster| cluster.states().all(|it| it.0 == 0));
    let error = check.explore().expect_err("a counterexample");
    assert!(error.html().contains("nothing counts"));
    let CheckError::Violated(counterexample) = error else { return Err(error.into()) };
    assert!(counterexample.diagram().contains("<svg"));
    Ok(())
}
