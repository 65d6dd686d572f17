//! The status of a node as server-sent events: a snapshot, then patches.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::channel::Sender;
use serde_json::{Map, Value, json};
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::agent::protocol::line;
use crate::agent::protocol::status::Status;
use crate::agent::service::Service;
use crate::cluster::NotReady;

/// The polling interval.
///
/// Our choice: soon enough for a person who watches a message spread.
const PAUSE: Duration = Duration::from_millis(250);

/// The number of polls without a change after which the client gets an empty patch as a keep-alive.
const QUIET: u32 = 16;

/// Sends updates until the client disconnects or the node shuts down. Each is a JSON merge patch (RFC 7396).
pub(super) async fn send(mut client: Sender<Bytes>, service: Service, progress: Arc<Notify>) {
    let (mut shown, mut quiet) = (json!({}), 0);
    while service.cluster.readiness() != Err(NotReady::Closed) {
        let now = by_name(&service.status());
        let event = match patch(&shown, &now) {
            Some(patch) => format!("data: {}\n", line(&patch)),
            None if quiet < QUIET => {
                quiet += 1;
                sleep(PAUSE).await;
                continue;
            }
            None => "data: {}\n\n".into(),
        };
        (shown, quiet) = (now, 0);
        if client.send_data(event.into()).await.is_err() {
            return;
        }
        progress.notify_one();
        sleep(PAUSE).await;
    }
}

/// The status with members and messages as maps, so that the patch for one of them is small.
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
