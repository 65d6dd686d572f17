//! Leaves the cluster gracefully, and logs any delay.

use std::pin::pin;
use std::time::Duration;

use rumormill_tokio::cluster::{Cluster, LeaveError, Member};
use tokio::time::{sleep, timeout};

use crate::command::support::confirmation::some_of;
use crate::command::support::output::log_info;
use crate::command::support::signals::{Signals, postpone_forced_exit};

/// How long a leaving node waits for other members to receive its messages. The wait is extended
/// for a lagging subscriber or replica.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a long flush is checked for progress.
const INTERVAL: Duration = Duration::from_secs(1);

/// Flushes and leaves the cluster. A second signal ends the wait for lagging members.
pub(super) async fn leave(cluster: &Cluster, signals: &mut Signals) -> Result<(), LeaveError> {
    let mut leaving = pin!(cluster.drain_and_leave(FLUSH_TIMEOUT));
    // Ignore further signals during the normal flush. A supervisor may signal both the process and
    // its process group, and that duplicate must not cut the flush short.
    let ignoring = async {
        loop {
            signals.shutdown_requested().await;
        }
    };
    tokio::select! {
        biased;
        flushed = &mut leaving => return flushed,
        _ = timeout(FLUSH_TIMEOUT + INTERVAL, ignoring) => {}
    }
    if let awaited @ [_, ..] = &cluster.diagnostics().catching_up()[..] {
        log_info(format_args!(
            "waiting for subscribers or replicas that are lagging: {}; another Ctrl-C or SIGTERM leaves without them",
            listed(awaited)
        ));
    }
    while !cluster.diagnostics().catching_up().is_empty() {
        postpone_forced_exit();
        tokio::select! {
            flushed = &mut leaving => return flushed,
            () = signals.shutdown_requested() => return cluster.leave_within(Duration::ZERO).await,
            () = sleep(INTERVAL) => {}
        }
    }
    leaving.await
}

fn listed(members: &[Member]) -> String {
    some_of(&Vec::from_iter(members.iter().map(Member::to_string)))
}
