//! The requests of the control socket.

use std::fs;

use serde_json::json;

use super::lists::has_every_field;
use super::pair::Pair;
use crate::support::Result;

#[test]
fn requests_for_members_broadcasts_and_keys_are_answered() -> Result {
    let pair = Pair::start("socket")?;
    let wanted = json!({"share": 1, "doubt": 0, "within_ms": 60_000, "tags": {"role": "db"}});
    let keys = fs::read_to_string(pair.folder.join("group.key"))?;
    let by_id = json!({"to": "d3a2f698", "without": [], "without_failed": true});
    for (request, key, fields) in [
        (json!({"members": {}}), "members", "socket-members"),
        (json!({"status": {}}), "status", "status"),
        (json!({"send": {"base64": "//4="}}), "sent", "socket-sent"),
        (json!({"send": {"text": "hi", "wanted": wanted}}), "proven", "socket-proven"),
        (json!({"reachability": {}}), "reachability", "reachability"),
        (json!({"keys": {}}), "keys", "keys"),
        (json!({"rotate": {"key": keys.lines().last()}}), "rotation", "socket-rotation"),
        (json!({"rotate": by_id}), "rotation", "socket-rotation"),
    ] {
        let response = pair.control(&request)?;
        assert!(!response[key].is_null(), "{request}: {response}");
        has_every_field(fields, &response[key]);
    }
    assert_eq!(pair.control(&json!({"events": {}}))?["event"], "listening");
    assert!(pair.control(&json!({"dance": {}}))?["error"].is_string());
    Ok(())
}

#[test]
fn requests_for_the_services_are_answered() -> Result {
    let pair = Pair::start("service-socket")?;
    let all = json!({"share": 1, "within_ms": 60_000, "all": true, "trust_list": true});
    let stored = json!({"share": 1, "within_ms": 60_000, "at_least": 2, "stored": true});
    let processed = json!({"share": 1, "within_ms": 60_000, "processed": true});
    let put = json!({"key": "a", "text": "on", "ephemeral": true});
    let import = json!({"entries": [{"key": "b", "base64": "//4="}], "wanted": stored});
    let publish = json!({"topic": "deploy.a", "messages": [{"text": "hi", "wanted": all}]});
    let query = json!({"name": "echo", "text": "hi", "member": "web-1", "within_ms": 60_000});
    let stats =
        json!({"name": "depth", "by": "role", "tags": {}, "all": true, "within_ms": 60_000});
    let tags = json!({"set": {"role": "db"}, "delete": ["zone"]});
    for (request, body, key) in [
        ("put", put, "written"),
        ("get", json!({"key": "a"}), "value"),
        ("list", json!({"prefix": "a"}), "event"),
        ("watch", json!({"prefix": "z"}), "event"),
        ("delete", json!({"key": "a", "wanted": all}), "written"),
        ("import", import, "written"),
        ("send", json!({"text": "hi", "wanted": processed}), "proven"),
        ("subscribe", json!({"pattern": "a.*"}), "event"),
        ("publish", publish, "published"),
        ("query", query, "event"),
        ("gauges", json!({"set": {"depth": 17}, "delete": ["b"]}), "gauges"),
        ("stats", stats, "stats"),
        ("tags", tags, "tags"),
    ] {
        let response = pair.control(&json!({request: body}))?;
        assert!(!response[key].is_null(), "{request}: {response}");
        has_every_field(&format!("response-{request}"), &response);
    }
    Ok(())
}
