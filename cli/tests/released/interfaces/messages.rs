//! Broadcasts and topics.

use serde_json::json;

use super::lists::has_every_field;
use super::pair::{Pair, event};
use crate::support::{Result, start, until};

#[test]
fn a_service_confirms_broadcasts_and_receives_events_by_http() -> Result {
    let mut pair = Pair::start("events")?;
    let mut next = pair.events("GET /events")?;
    next("listening")?;
    pair.other.write_stdin(b"hello\n");
    has_every_field("event-message", &next("message")?);
    has_every_field("http-sent", &pair.document("POST /messages", "hello")?);
    for requirement in ["all&trust_list&processed", "share=1&doubt=0", "at_least=1&tag=role=db"] {
        let route = format!("POST /messages?{requirement}&within_ms=60000");
        has_every_field("http-confirmed", &pair.document(&route, "hello")?);
    }
    Ok(())
}

#[test]
fn a_missed_confirmation_has_the_states_of_the_silent_members() -> Result {
    let pair = Pair::start("states")?;
    pair.other.signal("KILL");
    let status = || pair.document("GET /status", "");
    until(|| status().is_ok_and(|it| it["stale"]["cause"] == "isolated"));
    let line = format!("send hello --all --within 100ms --json --node {}", pair.address);
    let missed = start(&pair.folder, &line).finish().json()["messages"][0].take();
    has_every_field("missed", &missed);
    let silent = missed["silent"][0].as_str().ok_or("a silent member")?;
    assert_eq!(missed["states"][silent], "failed", "{missed}");
    Ok(())
}

#[test]
fn documents_of_topics_and_of_processed_messages_have_every_field() -> Result {
    let pair = Pair::start("topics")?;
    let mut orders = start(&pair.folder, &format!("subscribe a.* --json --node {}", pair.address));
    orders.wait_for_stderr("subscribed");
    has_every_field("publish", &pair.client("publish a.b hello --all --within 60s"));
    event(&mut orders, "publication", r#""event":"message""#)?;
    has_every_field("processed", &pair.client("send hello --processed --within 60s"));
    Ok(())
}

#[test]
fn topics_are_served() -> Result {
    let pair = Pair::start("topic-http")?;
    let publish = "POST /publish/a.b?all&trust_list&share=1&within_ms=60000";
    assert_eq!(pair.status_code(publish)?, 503, "there is no subscriber");

    let mut next = pair.events("GET /subscribe/a.%3E")?;
    has_every_field("event-subscribed", &next("subscribed")?);
    has_every_field("publish", &pair.document(publish, "one")?);
    has_every_field("event-publication", &next("message")?);
    pair.fetch("POST /publish/a.b.c", "two")?;
    assert_eq!(next("message")?["text"], "two");
    pair.node.signal("TERM");
    next("end").map(drop)
}

#[test]
fn topics_accept_the_options_for_lagging_subscribers() -> Result {
    let pair = Pair::start("lagging")?;
    let mut next = pair.events("GET /subscribe/a?drop_oldest")?;
    next("subscribed")?;
    pair.fetch("POST /publish/a?skip_lagging", "one")?;
    let publish = json!({"topic": "a", "messages": [{"text": "two"}], "skip_lagging": true});
    pair.control(&json!({"publish": publish}))?;
    assert_eq!([&next("message")?["text"], &next("message")?["text"]], ["one", "two"]);
    let subscribe = json!({"subscribe": {"pattern": "a", "drop_oldest": true}});
    assert_eq!(pair.control(&subscribe)?["event"], "subscribed");
    Ok(())
}
