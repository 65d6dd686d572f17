//! Scripts that operate a node: by subcommands, by its control socket, and by HTTP.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::Instant;

use serde_json::{Value, json};

use super::{Result, copy_of_data};
use crate::command::has_every_field;
use crate::process::{LIMIT, Running, command, connect_unix};

/// The `# TYPE` line of each metric, and the beginning of each series.
const METRICS: &str = include_str!("metrics.txt");

/// A node with the stored settings, and a second member. Each has sent a message.
pub(crate) struct Pair {
    pub(crate) folder: PathBuf,
    pub(crate) node: Running,
    pub(crate) other: Running,
    pub(crate) address: String,
    http: String,
}

pub(crate) fn start(folder: &Path, line: &str) -> Running {
    let mut command = command(&line.split(' ').collect::<Vec<_>>());
    command.current_dir(folder).env("RUMORMILL_SOCKETS", folder.join("sockets"));
    command.env_remove("RUMORMILL_HTTP_TOKEN");
    Running::of(command)
}

/// Waits for an event with these words, which must have the fields of `event-NAME`.
pub(crate) fn event(node: &mut Running, name: &str, words: &str) -> Result<Value> {
    let event = serde_json::from_str(&node.wait_for_stdout(words))?;
    has_every_field(&format!("event-{name}"), &event);
    Ok(event)
}

impl Pair {
    fn start(test: &str) -> Result<Self> {
        let folder = copy_of_data(test)?;
        let settings = fs::read_to_string(folder.join("node.toml"))?;
        let without_ports = settings.replace("advertise =", "#").replace("join =", "#");
        fs::write(folder.join("node.toml"), without_ports)?;
        fs::copy(folder.join("group.key"), folder.join("other.key"))?;
        let flags = "--name db-1 --tag role=db --seed 8 --key-file other.key --record other.trace";
        Self::of(folder, &format!("--config node.toml {flags}"))
    }

    /// Starts one node with the folder's `node.toml`, and a second node with `flags`.
    pub(crate) fn of(folder: PathBuf, flags: &str) -> Result<Self> {
        let mut node = start(&folder, "run --config node.toml --events");
        let logged = node.wait_for_stderr("http://");
        has_every_field("log", &serde_json::from_str(&logged)?);
        let (_, url) = logged.split_once("http://").ok_or("a URL")?;
        let http = url.split(['"', '/', ' ']).next().ok_or("an address")?.into();
        let started = event(&mut node, "start", r#""event":"start""#)?;
        let (address, _) =
            started["peer"].as_str().and_then(|it| it.split_once('#')).ok_or("a peer")?;
        let mut other = start(&folder, &format!("run --json --join {address} {flags}"));
        event(&mut node, "member", r#""change":"joined""#)?;
        other.write_stdin(b"from db\n");
        event(&mut node, "message", "from db")?;

        let mut pair = Self { folder, node, other, address: address.into(), http };
        has_every_field("send-confirmed", &pair.client("send hello --share 1 --within 60s"));
        event(&mut pair.node, "reach", r#""event":"reach""#)?;
        Ok(pair)
    }

    #[track_caller]
    pub(crate) fn client(&self, line: &str) -> Value {
        let finished =
            start(&self.folder, &format!("{line} --json --node {}", self.address)).finish();
        assert_eq!(finished.code, Some(0), "{line}: {finished:?}");
        finished.json()
    }

    pub(crate) fn control(&self, request: &Value) -> Result<Value> {
        let mut socket = connect_unix(self.folder.join(format!("sockets/{}.sock", self.address)))?;
        socket.set_read_timeout(Some(LIMIT))?;
        socket.write_all(format!("{request}\n").as_bytes())?;
        let line = BufReader::new(socket).lines().next().ok_or("a response")??;
        Ok(serde_json::from_str(&line)?)
    }

    pub(crate) fn request(&self, route: &str, body: &str) -> Result<TcpStream> {
        let token = fs::read_to_string(self.folder.join("token"))?;
        let (token, length) = (token.trim(), body.len());
        let request = format!(
            "{route} HTTP/1.0\r\nHost: node.example\r\nAuthorization: Bearer {token}\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        );
        let mut stream = TcpStream::connect(&self.http)?;
        stream.set_read_timeout(Some(LIMIT))?;
        stream.write_all(request.as_bytes())?;
        Ok(stream)
    }

    /// The body of a response, which must have the status 200.
    pub(crate) fn fetch(&self, route: &str, body: &str) -> Result<String> {
        let mut response = String::new();
        self.request(route, body)?.read_to_string(&mut response)?;
        assert_eq!(response.split(' ').nth(1), Some("200"), "{route}: {response}");
        Ok(response.split_once("\r\n\r\n").ok_or("a body")?.1.into())
    }

    pub(crate) fn has_every_metric(&self, released: &str) -> Result {
        self.fetch("GET /metrics", "").map(|metrics| has_every_metric(&metrics, released))
    }
}

pub(crate) fn has_every_metric(metrics: &str, released: &str) {
    let is_missing = |released: &&str| !metrics.lines().any(|line| line.starts_with(released));
    let missing: Vec<_> = released.lines().filter(is_missing).collect();
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn documents_and_events_have_every_field() -> Result {
    let mut pair = Pair::start("released-clients")?;
    has_every_field("members", &pair.client("members"));
    has_every_field("status", &pair.client("status"));
    has_every_field("send", &pair.client("send hello"));
    has_every_field("keys", &pair.client("keys list"));
    let guest =
        format!("send hi --json --label released --key-file group.key --via {}", pair.address);
    has_every_field("send-confirmed", &start(&pair.folder, &guest).finish().json());
    has_every_field("rotation", &pair.client("keys rotate --to 2e989a9b"));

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
fn the_control_socket_answers_every_request() -> Result {
    let pair = Pair::start("released-socket")?;
    let wanted = json!({"share": 1, "doubt": 0, "within_ms": 60_000, "tags": {"role": "db"}});
    let keys = fs::read_to_string(pair.folder.join("group.key"))?;
    let by_id = json!({"to": "2e989a9b", "without": [], "without_failed": true});
    for (request, key, fields) in [
        (json!({"members": {}}), "members", "socket-members"),
        (json!({"status": {}}), "status", "status"),
        (json!({"send": {"base64": "//4="}}), "sent", "socket-sent"),
        (json!({"send": {"text": "hi", "wanted": wanted}}), "proven", "socket-proven"),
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
fn every_route_and_metric_is_served() -> Result {
    let pair = Pair::start("released-http")?;
    let since = Instant::now();
    while pair.client("status")["ready"] != true {
        assert!(since.elapsed() < LIMIT, "the node does not become ready");
    }
    for route in ["GET /", "GET /live", "GET /ready"] {
        pair.fetch(route, "")?;
    }
    has_every_field("status", &serde_json::from_str(&pair.fetch("GET /status", "")?)?);
    let sent = pair.fetch("POST /messages", "hello")?;
    has_every_field("http-sent", &serde_json::from_str(&sent)?);

    let mut updates =
        BufReader::new(pair.request("GET /updates", "")?).lines().map_while(|it| it.ok());
    let update = updates.find(|line| line.starts_with("data:")).ok_or("an update")?;
    let mut update: Value = serde_json::from_str(&update["data:".len()..])?;
    // The first update is the status, with objects instead of these lists.
    for list in ["members", "messages"] {
        update[list] = update[list].as_object().ok_or("an object")?.values().cloned().collect();
    }
    has_every_field("status", &update);
    pair.has_every_metric(METRICS)
}
