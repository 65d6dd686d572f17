//! The lines of `rumormill status --paths`.

use std::slice;

use rumormill_agent::protocol::status::Member;

use super::named;
use crate::command::support::numbers::{bytes, count};

pub(super) fn lines(members: &[Member]) -> Vec<String> {
    let lines = Vec::from_iter(members.iter().filter_map(line));
    if lines.is_empty() {
        vec!["paths: the node reports none that has carried data".into()]
    } else {
        lines
    }
}

fn line(member: &Member) -> Option<String> {
    let path = member.path.as_ref()?;
    let rtt = match member.rtt_ms.zip(path.min_rtt_ms) {
        Some((smoothed, least)) => format!("{smoothed:.2} ms (minimum {least:.2})"),
        None => "unknown".into(),
    };
    Some(format!(
        "path to {}: rtt {rtt}, window {}, packets {}, retransmissions {}, congestion events {}",
        named(slice::from_ref(member)),
        bytes(path.window),
        count(path.sent_packets),
        count(path.retransmissions),
        count(path.congestion_events),
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_member_with_a_path_has_a_line() -> serde_json::Result<()> {
        let member: Member = serde_json::from_value(json!({
            "peer": "192.0.2.1:7101#1", "state": "alive", "changed": 0, "rtt_ms": 81.5,
            "links": {"neighbor": true, "source": false, "subscriber": false},
            "path": {
                "min_rtt_ms": 80, "window": 12_000, "in_flight": 0,
                "sent_packets": 900, "retransmissions": 9, "congestion_events": 2,
            },
        }))?;
        let shown = lines(&[Member { path: None, ..member.clone() }, member]).join("\n");
        assert!(shown.starts_with("path to 192.0.2.1:7101: rtt 81.50 ms (minimum 80.00), window"));
        assert!(shown.ends_with("packets 900, retransmissions 9, congestion events 2"));
        Ok(())
    }
}
