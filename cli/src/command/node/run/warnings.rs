//! The warnings of a node, with advice that names the flags of the command.

use std::net::SocketAddr;

use rumormill_protocols::driver::Mismatch;
use rumormill_tokio::cluster::{Cluster, NotReady, Warning};

use crate::command::support::output::{log_warn, printable};

/// The names of the log events with which the library reports the same warnings, and its advice on refused calls.
pub(super) const LOG_EVENTS: &[&str] = &["Event::Warning", "advice"];

/// The library's log target for warnings.
const TARGET: &str = "rumormill_tokio::warnings";

pub(super) fn print(cluster: &Cluster, warning: &Warning) {
    log_warn(match warning {
        Warning::Mismatch(peer, Mismatch::Overlay { ours }) => {
            let (other, own) = if *ours { ("without", "with") } else { ("with", "without") };
            format!(
                "{peer} runs {other} --overlay, and this node {own} it, so they form no cluster; start all nodes of a \
                 cluster with --overlay, or all without it"
            )
        }
        Warning::Mismatch(peer, why)
            if cluster.readiness() == Err(NotReady::Mismatch(*peer, *why)) =>
        {
            format!("cannot join: {warning}. This node keeps trying")
        }
        // Log through `tracing`, so that --log-level can suppress this warning, which any host can
        // trigger.
        Warning::Mismatch(_, Mismatch::Encryption { .. }) => {
            let stages = "and change --encryption only one stage at a time";
            return tracing::warn!(target: TARGET, "{warning}, {stages}");
        }
        Warning::Mismatch(..) => {
            return tracing::warn!(target: TARGET, "{warning}");
        }
        Warning::SilentSeed(seed) => silent_seed(cluster, *seed),
        Warning::NameConflict(_) => format!("{warning} (--name)"),
        Warning::AddressConflict(_) => format!("{warning} (--advertise)"),
        Warning::NoDirectPath(_) => format!("{warning}, and its --advertise"),
        Warning::ListFull(_) => format!("{warning} (--overlay)"),
        Warning::Rejected(_) | Warning::LargeDatagramsLost { .. } => {
            format!("{warning} (--max-datagram)")
        }
        Warning::SubscriptionFull { is_at_total: true, .. } => {
            format!("{warning} (--subscription-capacity)")
        }
        Warning::MissingFromSeeds(_) | Warning::IncompleteSeeds(_) => {
            format!("{warning} (--join, --advertise, --scheduler)")
        }
        Warning::MapFull => format!("{warning} (--map-capacity)"),
        Warning::AbsentMember(_) => format!("{warning} (`rumormill members forget`)"),
        Warning::NoSizeEstimate => format!("{warning} (--probe-interval)"),
        Warning::SeenAt(address) => format!(
            "another node sees this one at {address}, not at the address that it advertises, and cannot add it to its \
             list; check --advertise, and that the advertised port is open and forwarded"
        ),
        Warning::OtherCluster(_) => format!("{warning} (--join, --label)"),
        Warning::SlowConsumer => {
            "the standard output is not read, so the node accepts no messages and may miss some"
                .into()
        }
        _ => warning.to_string(),
    });
}

fn silent_seed(cluster: &Cluster, seed: SocketAddr) -> String {
    if cluster.connections().is_some_and(|it| it.outgoing > 0 && it.incoming == 0) {
        return format!(
            "cannot join through {seed}: this node connects to others, but none connects back; check that firewalls \
             let members reach {}, and this node's --advertise, --label and key. This node keeps trying",
            cluster.address()
        );
    }
    let config = cluster.config();
    let how = if config.overlay.is_some() { " with --overlay" } else { "" };
    let name =
        cluster.diagnostics().resolved_seeds().into_iter().find(|(_, found)| found.contains(&seed));
    let name = name.map(|(name, _)| format!("{name}, which is ")).unwrap_or_default();
    format!(
        "cannot join through {name}{seed}: no node of the cluster `{}` answers there; check that firewalls let \
         {seed} and {} reach each other, and that the seed runs{how}, with the same --label, the same key, the same \
         --transport and TLS settings, and no other address in --advertise. This node keeps trying",
        printable(&config.label),
        cluster.address()
    )
}
