//! Fuzzes the parsing and validation of the JSON requests that local clients send to a node.
#![no_main]

use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use rumormill::cluster::MAX_MESSAGE;
use rumormill_agent::protocol::request::{Payload, Request};

fn read(line: &[u8]) {
    let Ok(Request::Send(payload)) = serde_json::from_slice(line) else { return };
    if let Some(required) = &payload.wanted
        && required.wanted().in_ticks(Duration::from_millis(1)).is_ok()
    {
        assert!((0.0..=1.0).contains(&required.share) && (0.0..=1.0).contains(&required.doubt));
    }
    if let Ok(message) = payload.message() {
        assert!(message.len() <= MAX_MESSAGE);
        assert_eq!(Payload::of(&message).message().expect("it was accepted"), message);
    }
}

/// Random bytes rarely form a request, so they also replace the `?` in each of these.
const FORMS: [&str; 8] = [
    "?",
    r#"{"send":{"text":"?"}}"#,
    r#"{"send":{"base64":"?"}}"#,
    r#"{"send":{"text":"","wanted":{"within_ms":1000,"share":?}}}"#,
    r#"{"send":{"text":"","wanted":{"within_ms":1000,"share":1,"doubt":?}}}"#,
    r#"{"send":{"text":"","wanted":{"share":1,"within_ms":?}}}"#,
    r#"{"rotate":{"to":"?"}}"#,
    r#"{"rotate":{"without":["?"]}}"#,
];

fuzz_target!(|bytes: &[u8]| {
    for (before, after) in FORMS.iter().filter_map(|form| form.split_once('?')) {
        read(&[before.as_bytes(), bytes, after.as_bytes()].concat());
    }
});
