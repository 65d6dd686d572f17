//! A `ClusterCheck` of a protocol that keeps its own view, and the traces of its counterexamples.

use std::fs;

use rumormill::models::ClusterCheck;
use rumormill::models::check::{CheckError, Topology};
use rumormill::{Context, Never, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

use super::{DATA, Result};

const MISSES_A_NODE: &str = "the token misses a node";
const GOAL: &str = "all have seen the token";

/// Passes a token to the last neighbour in the view, once. A replay therefore differs if it
/// restores a view in another order.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Relay {
    has_seen: bool,
}

impl<P: Peer> Protocol<P> for Relay {
    type Message = ();
    type Timer = Never;
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        if self.has_seen {
            return;
        }
        self.has_seen = true;
        if let Some(&last) = context.neighborhood().peers().last() {
            context.send((), &[last]);
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, (): ()) {
        self.on_request(context, ());
    }
}

fn check<P: Peer>(topology: Topology) -> ClusterCheck<P, Relay> {
    ClusterCheck::new(Relay::default())
        .topology(topology, 3)
        .nodes(4)
        .cold_start(false)
        .restarts(0)
        .duplicates(0)
        .loss(false)
        .request(0, ())
}

/// A check with a false invariant. The release has written the stored traces from its violation.
fn refuted<P: Peer>(topology: Topology) -> ClusterCheck<P, Relay> {
    check(topology).always(MISSES_A_NODE, |cluster| cluster.states().any(|it| !it.has_seen))
}

/// Each node draws a view of two among its three peers. The token visits the nodes 0, 2, 3 and 1.
#[test]
fn a_stored_counterexample_with_random_views_replays() -> Result {
    let trace = fs::read(format!("{DATA}/random-views.trace"))?;
    let replayed = refuted(Topology::random(2)).replay(&trace)?;
    assert_eq!((replayed.nodes, replayed.steps, replayed.draws, replayed.effects), (4, 8, 4, 4));
    Ok(())
}

/// The token visits the nodes 0, 3, 2 and 1.
#[test]
fn a_stored_counterexample_on_a_ring_replays() -> Result {
    let trace = fs::read(format!("{DATA}/ring.trace"))?;
    let replayed = refuted(Topology::ring(3)).replay(&trace)?;
    assert_eq!((replayed.nodes, replayed.steps, replayed.draws, replayed.effects), (4, 8, 0, 4));
    Ok(())
}

#[test]
fn the_stored_counterexamples_are_still_found() {
    for topology in [Topology::random(2), Topology::ring(3)] {
        let error = refuted(topology).explore().expect_err("a counterexample");
        assert_eq!(error.property(), Some(MISSES_A_NODE), "{error}");
    }
}

#[test]
fn predicates_see_the_views() -> Result {
    let star = check(Topology::star())
        .always("weakly connected", |it| it.is_connected() && !it.is_strongly_connected())
        .always("one neighbour at most", |it| it.degrees().all(|degree| degree <= 1))
        .always("all know the seed", |it| it.in_degrees().max() == Some(3))
        .always("three pointers", |it| it.views().flat_map(|(_, view)| view).count() == 3);
    assert!(star.explore()?.states() > Some(1));
    Ok(())
}

#[test]
fn the_relay_falls_silent() -> Result {
    let ring = check(Topology::ring(1)).eventually_silent("the token rests", |()| true);
    assert!(ring.explore()?.states() > Some(1));
    Ok(())
}

#[test]
fn a_simulation_reports_the_in_degrees() -> Result {
    let ring = check(Topology::ring(1))
        .sometimes(GOAL, |cluster| cluster.states().all(|it| it.has_seen))
        .round_length(Ticks(100));
    let timings = ring.simulate(GOAL, [8], 0..2)?;
    assert_eq!(timings.never(8), Some(0));
    assert!(timings.in_degrees(8).is_some());
    Ok(())
}

#[test]
fn a_view_with_an_unknown_node_is_refused() {
    let topology = Topology::from_fn(|_, nodes| vec![nodes]);
    let error = refuted(topology).explore().expect_err("a refusal");
    assert!(matches!(error, CheckError::InvalidTopology { node: 0, .. }), "{error}");
}
