//! What an agent says about itself: its settings, events, status and metrics.

use std::fs;
use std::io::{BufRead, BufReader, Write, read_to_string};
use std::net::TcpStream;

use rumormill::cluster::Stale;
use rumormill_agent::protocol::freshness::Staleness;
use serde_json::{Value, json};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use super::lists::{has_every_field, missing_metrics};
use super::pair::{Pair, event};
use crate::pki::NAME;
use crate::process::{LIMIT, folder};
use crate::support::{Result, certify, copy_of, start, until};

#[test]
fn the_settings_have_every_field() -> Result {
    let folder = copy_of("0.1.7", "settings-fields")?;
    let checked = start(&folder, "run --config node.toml --check-config --json").finish();
    has_every_field("settings", &checked.json());
    Ok(())
}

#[test]
fn documents_and_events_have_every_field() -> Result {
    let mut pair = Pair::start("clients")?;
    has_every_field("members", &pair.client("members"));
    has_every_field("status", &pair.client("status"));
    has_every_field("send", &pair.client("send hello"));
    has_every_field("keys", &pair.client("keys list"));
    let guest =
        format!("send hi --json --label released --key-file group.key --via {}", pair.address);
    has_every_field("send-confirmed", &start(&pair.folder, &guest).finish().json());
    has_every_field("rotation", &pair.client("keys rotate --to d3a2f698"));

    pair.other.write_stdin(b"\xff\xfe\xfd\n");
    event(&mut pair.node, "binary", r#""base64""#)?;
    pair.node.write_stdin(b"/find safe\n");
    event(&mut pair.node, "result", r#""event":"result""#)?;
    has_every_field("run", &pair.other.end("TERM").json());
    event(&mut pair.node, "member", r#""change":"left""#)?;
    pair.node.signal("TERM");
    event(&mut pair.node, "end", r#""event":"end""#)?;
    Ok(())
}

#[test]
fn the_documents_of_a_search_and_of_its_server_have_every_field() -> Result {
    let folder = folder("released-search");
    fs::write(folder.join("titles.txt"), "The key of the safe\n")?;
    let run = "run --probe-interval 50ms --gossip-interval 50ms --json --share-list titles.txt";
    let mut first = start(&folder, run);
    let peer = first.wait_for_stdout("\"peer\"");
    let address = peer.split(['"', '#']).nth(3).ok_or("an address")?;
    let mut second = start(&folder, &format!("{run} --join {address}"));
    second.write_stdin(b"hello\n");
    first.wait_for_stdout("hello");
    first.write_stdin(b"/size\n");
    // Wait for both estimates of the cluster size. The aggregates of the values come with one of
    // them.
    first.wait_for_stderr(" nodes");
    first.wait_for_stderr(" nodes");

    let plan = "--recall 0.5 --replicated 1 --size 3 --probability 0.5";
    let search = format!("search key --via {address} --probe-interval 50ms --json {plan}");
    has_every_field("search", &start(&folder, &search).finish().json());
    has_every_field("node", &first.end("TERM").json());
    second.end("TERM");
    Ok(())
}

#[test]
fn the_status_and_its_updates_are_served() -> Result {
    let pair = Pair::start("http")?;
    until(|| pair.client("status")["ready"] == true);
    for route in ["GET /", "GET /live", "GET /ready"] {
        pair.fetch(route, "")?;
    }
    has_every_field("status", &pair.document("GET /status", "")?);

    let mut updates =
        BufReader::new(pair.request("GET /updates", "")?).lines().map_while(|it| it.ok());
    let update = updates.find(|line| line.starts_with("data:")).ok_or("an update")?;
    let mut update: Value = serde_json::from_str(&update["data:".len()..])?;
    // The first update is the status, with objects instead of these lists.
    for list in ["members", "messages"] {
        update[list] = update[list].as_object().ok_or("an object")?.values().cloned().collect();
    }
    has_every_field("status", &update);
    Ok(())
}

#[test]
fn the_status_shows_the_paths() -> Result {
    let pair = Pair::start("paths")?;
    pair.client("kv put a on --all --within 60s");
    until(|| {
        let status = pair.client("status");
        let mut members = status["members"].as_array().into_iter().flatten();
        members.any(|it| it["path"]["min_rtt_ms"].is_number())
    });
    has_every_field("paths", &pair.client("status --paths"));
    has_every_field("paths", &pair.document("GET /status", "")?);
    Ok(())
}

/// This agent hosts no protocol, serves no shards, and uses UDP. The application has those metrics.
#[test]
fn every_metric_of_an_agent_is_served() -> Result {
    let pair = Pair::start("metrics")?;
    pair.client("gauge set depth 17");
    let age = "\nrumormill_map_comparison_age_seconds ";
    until(|| pair.fetch("GET /metrics", "").is_ok_and(|metrics| metrics.contains(age)));
    let mut missing = missing_metrics(&pair.fetch("GET /metrics", "")?);
    let of_application = ["_protocol_", "_placement_", "_connection", "_certificate_"];
    missing.retain(|line| !of_application.iter().any(|part| line.contains(part)));
    assert!(missing.is_empty(), "{missing:#?}");
    Ok(())
}

#[test]
fn a_node_that_is_cut_off_marks_or_refuses_its_answers() -> Result {
    let pair = Pair::start("stale")?;
    pair.fetch("PUT /kv/a", "on")?;
    let mut next = pair.events("GET /watch?freshness")?;
    next("start_of_snapshot")?;
    next("fresh")?;
    pair.other.signal("KILL");
    next("stale")?;
    let status = || pair.document("GET /status", "");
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

/// A replica lags only behind a slow link. So this test uses the type of the JSON object, which is
/// hidden and may move.
#[test]
fn the_cause_of_a_lagging_replica_keeps_its_name() {
    assert_eq!(json!(Staleness::from(Stale::MapLagging))["cause"], "lagging");
}

#[test]
fn the_status_shows_the_certificate_for_https() -> Result {
    let folder = copy_of("0.1.3", "https")?;
    certify(&folder);
    let mut node = start(&folder, "run --config https.toml");
    let line = node.wait_for_stderr("https://");
    let (_, url) = line.split_once("https://").ok_or("a URL")?;
    let address = url.split(['/', ' ', '\n']).next().ok_or("an address")?;

    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(folder.join("ca.crt"))?)?;
    #[allow(deprecated, reason = "the node uses the same provider, ring")]
    let config = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    let connection = ClientConnection::new(config.into(), NAME.try_into()?)?;
    let mut stream = StreamOwned::new(connection, TcpStream::connect(address)?);
    stream.sock.set_read_timeout(Some(LIMIT))?;
    write!(stream, "GET /status HTTP/1.0\r\nHost: {NAME}\r\n\r\n")?;
    let response = read_to_string(stream)?;
    let (_, body) = response.split_once("\r\n\r\n").ok_or("a body")?;
    let status: Value = serde_json::from_str(body)?;
    assert!(status["certificates"]["http"]["expires"].is_number(), "{status}");
    Ok(())
}

#[test]
fn handlers_get_their_variables_and_their_input() -> Result {
    let pair = Pair::start("handlers")?;
    let reply = &pair.client("query echo hi --member web-1 --within 60s")["replies"][0];
    assert_eq!(reply["text"], format!("test query echo web-1 {0} {0} hi\n", pair.address));
    for (line, handled) in [
        ("publish deploy.web v2", "message deploy.web v2\n"),
        ("kv put app/a on", "put app/a on\n"),
        ("kv delete app/a", "delete app/a \n"),
        ("members", "joined db-1\n"),
    ] {
        pair.client(line);
        until(|| {
            fs::read_to_string(pair.folder.join("handled")).is_ok_and(|it| it.contains(handled))
        });
    }
    Ok(())
}
