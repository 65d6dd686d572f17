//! Scripts that look up owners and take part in a cluster by HTTP. The nodes use mutual TLS.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Instant;

use serde_json::{Value, json};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use super::pki::NAME;
use super::{Result, data_with_certificates};
use crate::command::has_every_field;
use crate::early_0_1_0::agent::{Pair, start};
use crate::process::LIMIT;
use crate::v0_1_0::agent::until;
use crate::v0_1_1::agent::document;

fn pair(test: &str) -> Result<Pair> {
    let flags = "--config node.toml --name db-1 --tag role=db --tag placement.cache=2/256 \
                 --value 1 --tls-cert b.crt --tls-key b.key --record other.trace";
    let pair = Pair::of(data_with_certificates(test)?, flags)?;
    until(|| pair.client("status")["map"]["synchronized"] == true);
    Ok(pair)
}

/// Opens a stream of server-sent events. The returned function waits for the next event of a kind.
pub(crate) fn stream(
    pair: &Pair,
    route: &str,
) -> Result<impl FnMut(&str) -> Result<Value> + use<>> {
    let (lines, since) = (BufReader::new(pair.request(route, "")?).lines(), Instant::now());
    // An idle stream has comments, so no read times out.
    let mut events = lines
        .map_while(move |line| line.ok().filter(|_| since.elapsed() < LIMIT))
        .filter_map(|line| serde_json::from_str::<Value>(line.strip_prefix("data:")?).ok());
    Ok(move |kind: &str| {
        Ok(events.find(|it| it["event"] == kind).ok_or(format!("no event `{kind}`"))?)
    })
}

#[test]
fn the_command_the_control_socket_and_http_name_the_same_owners() -> Result {
    let pair = pair("released-owners")?;
    let request = json!({"owners": {"key": "alice", "placement": "cache", "count": 2}});
    for found in [
        pair.client("owner alice --count 2"),
        pair.control(&request)?["owners"].take(),
        document(&pair, "GET /owners/alice?placement=cache&count=2", "")?,
    ] {
        has_every_field("owners", &found);
        let names = [0, 1].map(|rank| &found["owners"][rank]["name"]);
        assert_eq!(json!([found["shard"], names]), json!([65, ["db-1", "web-1"]]));
    }
    Ok(())
}

#[test]
fn a_service_answers_queries_by_http() -> Result {
    let pair = pair("released-respond")?;
    let mut next = stream(&pair, "GET /respond/echo")?;
    has_every_field("event-responding", &next("responding")?);
    let line = format!("query echo hi --member web-1 --within 60s --node {}", pair.address);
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
fn a_service_confirms_broadcasts_and_receives_events_by_http() -> Result {
    let mut pair = pair("released-events")?;
    let mut next = stream(&pair, "GET /events")?;
    next("listening")?;
    pair.other.write_stdin(b"hello\n");
    has_every_field("event-message", &next("message")?);
    for requirement in ["all&trust_list&processed", "share=1&doubt=0", "at_least=1&tag=role=db"] {
        let route = format!("POST /messages?{requirement}&within_ms=60000");
        has_every_field("http-confirmed", &document(&pair, &route, "hello")?);
    }
    Ok(())
}

#[test]
fn a_service_sets_tags_and_gauges_by_http() -> Result {
    let pair = pair("released-tags")?;
    for (path, value) in [("tags", json!("17")), ("gauges", json!(17.0))] {
        assert_eq!(document(&pair, &format!("PUT /{path}/depth"), "17")?["depth"], value);
        assert_eq!(document(&pair, &format!("GET /{path}"), "")?["depth"], value);
        assert!(document(&pair, &format!("DELETE /{path}/depth"), "")?["depth"].is_null());
    }
    assert!(document(&pair, "GET /openapi.json", "")?["paths"]["/tags"].is_object());
    Ok(())
}

#[test]
fn map_entries_expire_and_are_paged_and_deleted_by_http() -> Result {
    let pair = pair("released-ttl")?;
    let put = json!({"put": {"key": "a", "text": "on", "ttl_ms": 1000}});
    has_every_field("written", &pair.control(&put)?["written"]);
    pair.fetch("PUT /kv/b?ttl_ms=1000", "on")?;
    until(|| pair.fetch("GET /kv", "").is_ok_and(|list| !list.contains(r#""key""#)));

    pair.fetch("POST /import", "a/1=on\na/2=on\nc=on\n")?;
    let page = pair.fetch("GET /kv?after=a/1&limit=1", "")?;
    assert!(page.contains("a/2") && !page.contains("a/1"), "{page}");
    assert_eq!(pair.fetch("GET /export?allow_stale", "")?.lines().count(), 3);
    assert_eq!(document(&pair, "DELETE /kv?prefix=a/&all&within_ms=60000", "")?["writes"], 2);
    assert_eq!(document(&pair, "DELETE /kv?everything", "")?["writes"], 1);
    Ok(())
}

#[test]
fn topics_accept_the_options_for_lagging_subscribers() -> Result {
    let pair = pair("released-lagging")?;
    let mut next = stream(&pair, "GET /subscribe/a?drop_oldest")?;
    next("subscribed")?;
    pair.fetch("POST /publish/a?skip_lagging", "one")?;
    let publish = json!({"topic": "a", "messages": [{"text": "two"}], "skip_lagging": true});
    pair.control(&json!({"publish": publish}))?;
    assert_eq!([&next("message")?["text"], &next("message")?["text"]], ["one", "two"]);
    let subscribe = json!({"subscribe": {"pattern": "a", "drop_oldest": true}});
    assert_eq!(pair.control(&subscribe)?["event"], "subscribed");
    Ok(())
}

#[test]
fn the_status_shows_the_certificate_for_https() -> Result {
    let folder = data_with_certificates("released-https")?;
    let mut node = start(&folder, "run --config https.toml");
    let line = node.wait_for_stderr("https://");
    let (_, url) = line.split_once("https://").ok_or("a URL")?;
    let address = url.split(['/', ' ', '\n']).next().ok_or("an address")?;

    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(folder.join("ca.crt"))?)?;
    let config = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    let connection = ClientConnection::new(config.into(), NAME.try_into()?)?;
    let mut stream = StreamOwned::new(connection, TcpStream::connect(address)?);
    stream.sock.set_read_timeout(Some(LIMIT))?;
    write!(stream, "GET /status HTTP/1.0\r\nHost: {NAME}\r\n\r\n")?;
    let response = std::io::read_to_string(stream)?;
    let (_, body) = response.split_once("\r\n\r\n").ok_or("a body")?;
    let status: Value = serde_json::from_str(body)?;
    assert!(status["certificates"]["http"]["expires"].is_number(), "{status}");
    Ok(())
}
