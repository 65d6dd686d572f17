//! Prints the final summary of `rumormill run`, after the node has stopped.

use rumormill_protocols::driver::Counters;
use rumormill_tokio::catalogue::QueryCounters;
use rumormill_tokio::cluster::{Cluster, LeaveError, Metrics};
use serde_json::json;

use super::event_log::EventLog;
use super::printer::{Form, Printer};
use super::searches::SearchCounters;
use crate::command::support::numbers::{count, counted};
use crate::command::support::output::{log_info, log_warn};

/// Prints the remaining events, warnings about messages that may be lost, and the counters.
pub(super) fn print(
    cluster: &Cluster,
    mut printer: Printer,
    log: &EventLog,
    searches: SearchCounters,
    flushed: &Result<(), LeaveError>,
) {
    let metrics = cluster.metrics();
    let asked = cluster.diagnostics().catalogue_metrics();
    printer.finish(json!({
        "asked": asked,
        "searches": searches,
        "size": {
            "counted": log.sizes.counted,
            "epochs": metrics.estimates,
            "broken": metrics.failed_estimates,
            "sampled": log.sizes.sampled,
        },
        "values": log.values,
        "refused": metrics.refused,
        "missed": metrics.missed,
        "not_sent": metrics.unconfirmed,
        "counters": metrics.counters,
    }));
    if metrics.paused {
        log_warn(
            "the standard output was behind, so the node may not have accepted the latest messages",
        );
    }
    if metrics.unconfirmed > 0 {
        let lines = counted(metrics.unconfirmed as usize, "line", "lines");
        // A message that was confirmed in a cluster of one may have come after these lines.
        let last = if metrics.confirmations.met == 0 { "the last " } else { "" };
        log_warn(format_args!("not sent: no other node has confirmed {last}{lines}"));
    }
    if let Err(losses) = flushed {
        log_warn(losses);
    }
    if matches!(printer.form, Form::Text | Form::Quiet) {
        sum_up(&metrics, asked);
    }
}

/// Logs the node's counters in one line. The datagram totals always appear, and the other counters
/// only if they are not zero.
fn sum_up(metrics: &Metrics, asked: QueryCounters) {
    let Counters { incoming, outgoing, work } = &metrics.counters;
    let mut line = format!(
        "{} datagrams sent ({} for handshakes), {} received ({} for handshakes)",
        count(outgoing.sent + outgoing.greetings),
        count(outgoing.greetings),
        count(incoming.accepted + incoming.greetings),
        count(incoming.greetings),
    );
    for (number, what) in [
        (outgoing.failures.total() + outgoing.too_long, "not sent"),
        (incoming.refused.total(), "refused"),
        (metrics.missed, "messages missed"),
        (metrics.skipped, "earlier messages skipped"),
        (metrics.rejected_segments, "message segments rejected"),
        (work.unrecorded, "steps not recorded because the trace is full"),
        (asked.queries, "queries received"),
        (asked.answered, "queries answered"),
        (asked.left_out, "results not sent because they were too many or too late"),
        (asked.refused.not_text, "queries refused because they were not text"),
        (asked.refused.no_words, "queries refused because they had no words"),
    ] {
        if number > 0 {
            line += &format!(", {} {what}", count(number));
        }
    }
    if let Some((reason, _)) = metrics.refused.iter().max_by_key(|&(_, count)| count) {
        let refused =
            counted(metrics.refused.values().sum::<u64>() as usize, "refusal", "refusals");
        line += &format!(", {refused} by the protocol (most often: {reason})");
    }
    log_info(line);
}
