//! Dispatches the events of a node in the stress test. Each event goes to the *oracle* that checks
//! it against what really happened, or to the simulated application (the *workload*).

use rumormill_core::cluster::hosting::Problem;
use rumormill_core::cluster::{Event, ForgetRule, Warning};

use super::cluster::Cluster;
use super::process::Pid;
use super::workload;
use crate::stress::Invariant;
use crate::stress::coverage::Counter;
use crate::stress::hosted::Monitor;
use crate::stress::oracles::broadcast::check_black_hole;
use crate::stress::oracles::{Oracles, pruning};
use crate::stress::violation::{Verdict, ensure};

/// The bytes that each unread message adds to the backlog, beyond its payload. The real node uses
/// the same value.
const OVERHEAD: usize = 128;

pub(super) fn handle(
    cluster: &mut Cluster<'_>,
    oracles: &mut Oracles,
    monitor: Option<&Monitor<'_>>,
    pid: Pid,
) -> Verdict {
    while let Some(event) = cluster.driver(pid).next_event() {
        cluster.fingerprint.add_event(cluster.now, pid, &event);
        oracles.membership.check_event(cluster, pid, &event)?;
        match &event {
            Event::Message { from, sequence, payload, .. } => {
                oracles.broadcast.check_delivery(
                    cluster,
                    pid,
                    cluster.pid(from.id())?,
                    *sequence,
                    payload,
                )?;
                let (process, size) = (&mut cluster.processes[pid], OVERHEAD + payload.len());
                process.backlog += size;
                process.inbox.push_back((event, size));
            }
            Event::Missed { from, first, last, .. } => oracles.broadcast.check_miss(
                cluster,
                pid,
                cluster.pid(from.id())?,
                *first,
                *last,
            )?,
            Event::Acknowledged { sequence, by, .. } => oracles.broadcast.check_acknowledgement(
                cluster,
                pid,
                *sequence,
                cluster.pid(*by)?,
            )?,
            Event::Outcome { sequence, outcome, .. } => {
                oracles.broadcast.check_outcome(cluster, pid, *sequence, outcome)?
            }
            Event::WriteOutcome { write, outcome, .. } => {
                oracles.map.check_write_outcome(cluster, pid, *write, outcome)?
            }
            Event::Warning(Warning::UnconfirmedWrites { .. }) => oracles.map.on_warning(pid),
            Event::PublicationOutcome { publication, outcome, .. } => {
                oracles.topics.check_publication_outcome(cluster, pid, *publication, outcome)?
            }
            Event::Warning(Warning::UnconfirmedPublications(_)) => oracles.topics.on_warning(pid),
            Event::Warning(Warning::LargeDatagramsLost { .. }) => check_black_hole(cluster, pid)?,
            Event::Warning(Warning::Protocol { problem: Problem::Contact(_), .. })
                if monitor.is_some_and(|it| it.allows_contacts()) => {}
            Event::Warning(Warning::Protocol { problem, .. }) => {
                // An injected fault can cause these three problems. Any other problem is a bug in
                // the user's protocol.
                let is_excused = matches!(
                    problem,
                    Problem::OverQuota | Problem::Unflushed | Problem::StoreFailed(_)
                );
                let name = &cluster.processes[pid].name;
                ensure!(is_excused, Hosted, "the protocol of {name} {problem}");
            }
            Event::Stats { id, stats, .. } => {
                oracles.queries.check_stats(cluster, pid, *id, stats)?
            }
            Event::SearchRequest { id, query, .. } => {
                workload::searches::on_request(cluster, &mut oracles.searches, pid, *id, query)?
            }
            Event::SearchHit(id, hit) => oracles.searches.check_hit(cluster, pid, *id, hit)?,
            Event::SearchEnded(id) => oracles.searches.check_end_of_search(cluster, pid, *id)?,
            Event::SizeSampled(size) => oracles.overlay.check_sampled_size(cluster, pid, size)?,
            Event::SeedsWanted => cluster.look_up_seeds(pid),
            Event::Forgot { member, rule: ForgetRule::Unlisted, .. } => {
                pruning::check_unlisted(cluster, pid, member)?
            }
            Event::Removed(_) => cluster.coverage.count(Counter::Shuffled),
            Event::Warning(
                warning @ (Warning::EpochReused(_)
                | Warning::TimeWentBack(_)
                | Warning::EqualEntropy(_)
                | Warning::JobOverdue { .. }
                | Warning::KeysOverdue
                | Warning::MissingFromSeeds(_)
                | Warning::IncompleteSeeds(_)),
            ) => {
                let name = &cluster.processes[pid].name;
                return Err((
                    Invariant::Events,
                    format!("{name} blames its correct driver: {warning}"),
                ));
            }
            Event::Warning(Warning::MapFull) => cluster.coverage.count(Counter::ReplicaFull),
            Event::StoreKeys { .. } => {
                let process = &mut cluster.processes[pid];
                let keys = process.endpoint.key_ring().expect("it has keys").clone();
                process.endpoint.keys_stored(process.clock.read(cluster.now), keys.ids());
                if !process.is_client() {
                    oracles.rotation.on_store(process.node, &keys);
                    cluster.nodes[process.node].keys = Some(keys);
                }
            }
            Event::RotationEnded(_, result) => {
                oracles.rotation.check_rotation(cluster, pid, result)?
            }
            Event::Failed(member) => {
                cluster.coverage.count(Counter::Failed);
                oracles.placement.on_failure(cluster, member.id());
                oracles.availability.check_failure(cluster, pid, member)?;
            }
            Event::Joined(member) => oracles.lag.on_listed(cluster, pid, member.id()),
            Event::Recovered(member) => {
                cluster.coverage.count(Counter::Recovered);
                oracles.lag.on_listed(cluster, pid, member.id());
            }
            Event::Warning(Warning::SlowConsumer) => cluster.coverage.count(Counter::Backpressure),
            Event::Warning(Warning::Separation(_)) => cluster.coverage.count(Counter::Separation),
            _ => {}
        }
    }
    Ok(())
}
