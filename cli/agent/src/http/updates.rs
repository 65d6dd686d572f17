//! The status of a node as server-sent events: a snapshot, then patches.

use std::time::Duration;

use rumormill_tokio::cluster::NotReady;
use serde_json::{Map, Value, json};
use tokio::time::{Instant, sleep_until};

use crate::protocol::line;
use crate::protocol::status::Status;
use crate::service::Service;
use crate::service::stream::Source;

/// How often the status is polled for changes. This is frequent enough for the status page to look
/// live.
const PAUSE: Duration = Duration::from_millis(250);

/// The number of polls without a change after which the client gets an empty patch as a keep-alive.
const QUIET: u32 = 16;

/// A stream of status updates that ends when the node shuts down. Each update is a JSON merge patch
/// (RFC 7396).
pub(super) struct Updates {
    service: Service,
    /// The status as the client has it.
    shown: Value,
    next_poll: Instant,
    /// The number of polls since the latest update.
    quiet: u32,
}

impl Updates {
    pub(super) fn new(service: Service) -> Self {
        Self { service, shown: json!({}), next_poll: Instant::now(), quiet: 0 }
    }
}

impl Source for Updates {
    async fn ready(&mut self) {
        sleep_until(self.next_poll).await;
    }

    fn batch(&mut self) -> Option<String> {
        if self.service.cluster.readiness() == Err(NotReady::Closed) {
            return None;
        }
        let now = by_name(&self.service.status());
        self.next_poll = Instant::now() + PAUSE;
        let patch = patch(&self.shown, &now).or((self.quiet == QUIET).then(|| json!({})));
        self.shown = now;
        self.quiet = if patch.is_some() { 0 } else { self.quiet + 1 };
        Some(patch.map(|patch| format!("data: {}\n", line(&patch))).unwrap_or_default())
    }
}

/// Converts the status to JSON, with members and messages as objects instead of arrays. A merge
/// patch can change one entry of an object, but must replace an array as a whole.
fn by_name(status: &Status) -> Value {
    let mut value = json!(status);
    let members = status.members.iter().map(|it| (it.peer.clone(), json!(it)));
    let messages = &status.messages;
    let messages = messages.iter().map(|it| (format!("{} {}", it.origin, it.sequence), json!(it)));
    value["members"] = members.collect::<Map<_, _>>().into();
    value["messages"] = messages.collect::<Map<_, _>>().into();
    value
}

/// The merge patch from `before` to `now`: the fields that differ, with null for removed ones. `None` if they are
/// equal.
fn patch(before: &Value, now: &Value) -> Option<Value> {
    let (Value::Object(before), Value::Object(new)) = (before, now) else {
        return (before != now).then(|| now.clone());
    };
    let gone = before.keys().filter(|name| !new.contains_key(*name));
    let gone = gone.map(|name| (name.clone(), Value::Null));
    let changed = new.iter().filter_map(|(name, value)| {
        let patch = match before.get(name) {
            Some(before) => patch(before, value)?,
            None => value.clone(),
        };
        Some((name.clone(), patch))
    });
    let patch: Map<_, _> = gone.chain(changed).collect();
    (!patch.is_empty()).then_some(Value::Object(patch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_has_only_what_differs() {
        let before = json!({"a": {"x": 1, "y": [1]}, "b": {"x": 1}, "c": 1});
        let now = json!({"a": {"x": 1, "y": [2]}, "c": 1, "d": {}});
        assert_eq!(patch(&before, &now), Some(json!({"a": {"y": [2]}, "b": null, "d": {}})));
        assert_eq!(patch(&now, &now), None);
        assert_eq!(patch(&json!({}), &now), Some(now));
    }
}
