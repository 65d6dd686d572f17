//! Scripts that notice stale answers, and that replace a responder.

use std::io::read_to_string;

use serde_json::json;

use super::{DATA, Result};
use crate::command::has_every_field;
use crate::early_0_1_0::agent::{Pair, start};
use crate::early_0_1_0::private_copy;
use crate::v0_1_0::agent::until;
use crate::v0_1_1::agent::document;
use crate::v0_1_3::agent::stream;

fn pair(test: &str) -> Result<Pair> {
    Pair::of(private_copy(DATA, test)?, "--config node.toml --name db-1 --tag role=db --value 1")
}

#[test]
fn a_node_that_is_cut_off_marks_or_refuses_its_answers() -> Result {
    let pair = pair("released-stale")?;
    pair.fetch("PUT /kv/a", "on")?;
    let mut next = stream(&pair, "GET /watch?freshness")?;
    next("start_of_snapshot")?;
    next("fresh")?;
    pair.other.signal("KILL");
    next("stale")?;
    let status = || document(&pair, "GET /status", "");
    until(|| status().is_ok_and(|it| it["stale"]["cause"] == "isolated"));
    has_every_field("cut-off-status", &status()?);

    for read in
        ["kv get a", "kv list", "owner a", "stats a --member web-1", "query a --member web-1"]
    {
        let run =
            |flag| start(&pair.folder, &format!("{read} {flag} --node {}", pair.address)).finish();
        has_every_field("cut-off-read", &run("--json").json());
        assert_eq!(run("--refuse-stale").code, Some(2), "{read}");
    }
    for route in ["GET /members", "GET /kv/a", "GET /kv", "GET /owners/a"] {
        for (parameter, status) in [("", "200"), ("?refuse_stale", "503")] {
            let response = read_to_string(pair.request(&format!("{route}{parameter}"), "")?)?;
            assert_eq!(response.split(' ').nth(1), Some(status), "{response}");
            assert!(response.contains("rumormill-stale: isolated"), "{response}");
        }
    }
    let refusal = pair.control(&json!({"owners": {"key": "a", "refuse_stale": true}}))?;
    assert!(refusal["error"].to_string().contains("stale"), "{refusal}");
    Ok(())
}

#[test]
fn a_responder_takes_over_from_another() -> Result {
    let pair = pair("released-take-over")?;
    let mut old = stream(&pair, "GET /respond/echo")?;
    old("responding")?;
    let mut new = stream(&pair, "GET /respond/echo?take_over")?;
    new("responding")?;
    assert_eq!(old("end")?["replaced"], true);
    Ok(())
}
