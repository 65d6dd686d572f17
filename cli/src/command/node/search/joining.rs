//! Waits until a node has neighbours to which it can send a query.

use rumormill_tokio::Cluster;
use tokio::time::{Instant, sleep};

/// How often the neighbours are counted in a probe interval.
const COUNTS: u32 = 4;

/// Stop waiting after this many probe intervals without a new neighbour. Three intervals are enough
/// to fill a view of 20 neighbours.
const STILL: u32 = 3;

/// Waits until the node has `wanted` neighbours, their number stops growing, or the deadline
/// passes. Returns the number of neighbours. Waiting matters only with a partial view, since a full
/// member list is complete after the join.
pub(super) async fn wait_for_neighbors(
    cluster: &Cluster,
    wanted: usize,
    deadline: Instant,
) -> usize {
    let config = cluster.config();
    let period = config.probe_interval();
    let mut known = cluster.diagnostics().links().len();
    let mut since = Instant::now();
    while config.overlay.is_some()
        && known < wanted
        && Instant::now() < deadline.min(since + period * STILL)
    {
        sleep(period / COUNTS).await;
        let neighbors = cluster.diagnostics().links().len();
        if neighbors != known {
            known = neighbors;
            since = Instant::now();
        }
    }
    known
}
