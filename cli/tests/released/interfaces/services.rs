//! Queries, tags, gauges and statistics.

use serde_json::json;

use super::lists::has_every_field;
use super::pair::{Pair, event};
use crate::support::{Result, start, until};

#[test]
fn documents_of_queries_and_statistics_have_every_field() -> Result {
    let mut pair = Pair::start("services")?;

    has_every_field("query", &pair.client("query echo hi --member web-1 --within 60s"));
    let failing = format!("query fail --json --within 60s --node {}", pair.address);
    let failed = start(&pair.folder, &failing).finish();
    has_every_field("query-failed", &failed.json());
    assert!(failed.code == Some(1) && failed.out.contains(r#""no_handler""#), "{failed:?}");

    assert_eq!(pair.client("tag delete zone"), json!({"role": "web", "placement.cache": "1/256"}));
    assert_eq!(pair.client("gauge set depth 17"), json!({"depth": 17.0}));
    has_every_field("stats", &pair.client("stats depth --by role --within 60s"));
    assert_eq!(pair.client("status")["gauges"], json!({"depth": 17.0}));
    until(|| (0..2).any(|member| pair.client("members")[member]["rtt_ms"].is_number()));

    pair.other.signal("STOP");
    for (line, name) in [("query echo", "query-silent"), ("stats depth", "stats-silent")] {
        let line = format!("{line} --all --within 1s --json --node {}", pair.address);
        let silent = start(&pair.folder, &line).finish();
        assert_eq!(silent.code, Some(4), "{silent:?}");
        has_every_field(name, &silent.json());
    }
    pair.other.kill();
    event(&mut pair.node, "failed", r#""change":"failed""#)?;
    assert!(pair.control(&json!({"forget": {"member": "db-1"}}))?["forgotten"][0].is_object());
    Ok(())
}

#[test]
fn queries_and_statistics_are_served() -> Result {
    let pair = Pair::start("query-http")?;
    pair.client("gauge set depth 17");
    for selection in ["member=web-1&within_ms=60000", "tag=role=web&all&within_ms=60000"] {
        let query = pair.document(&format!("POST /query/echo?{selection}"), "hi")?;
        has_every_field("query", &query);
        assert!(query["replies"][0]["text"].as_str().is_some_and(|it| it.ends_with(" hi\n")));
        let stats = pair.document(&format!("GET /stats/depth?by=role&{selection}"), "")?;
        has_every_field("stats", &stats);
        assert_eq!([&query["members"], &stats["total"]["members"]], [1, 1]);
    }
    assert_eq!(pair.status_code("POST /query/echo?tag=role=cache")?, 404);
    Ok(())
}

#[test]
fn a_service_answers_queries_by_http() -> Result {
    let pair = Pair::start("respond")?;
    let mut next = pair.events("GET /respond/address")?;
    has_every_field("event-responding", &next("responding")?);
    let line = format!("query address hi --member web-1 --within 60s --node {}", pair.address);
    for (parameter, code) in [("", 0), ("?error", 1)] {
        let asking = start(&pair.folder, &line);
        let query = next("query")?;
        has_every_field("event-asked", &query);
        let id = query["id"].as_str().ok_or("an id")?;
        pair.fetch(&format!("POST /reply/{id}{parameter}"), "the answer")?;
        let asked = asking.finish();
        assert!(asked.code == Some(code) && asked.out.contains("the answer"), "{asked:?}");
    }
    Ok(())
}

#[test]
fn a_responder_takes_over_from_another() -> Result {
    let pair = Pair::start("take-over")?;
    let mut old = pair.events("GET /respond/address")?;
    old("responding")?;
    let mut new = pair.events("GET /respond/address?take_over")?;
    new("responding")?;
    assert_eq!(old("end")?["replaced"], true);
    Ok(())
}

#[test]
fn a_service_sets_tags_and_gauges_by_http() -> Result {
    let pair = Pair::start("tags")?;
    for (path, value) in [("tags", json!("17")), ("gauges", json!(17.0))] {
        assert_eq!(pair.document(&format!("PUT /{path}/depth"), "17")?["depth"], value);
        assert_eq!(pair.document(&format!("GET /{path}"), "")?["depth"], value);
        assert!(pair.document(&format!("DELETE /{path}/depth"), "")?["depth"].is_null());
    }
    assert!(pair.document("GET /openapi.json", "")?["paths"]["/tags"].is_object());
    Ok(())
}
