//! The HTTP server of a node.

mod conditions;
mod services;
mod watchers;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Instant;
use std::{fs, process, thread};

use serde_json::Value;

use super::Nodes;
use crate::process::{LIMIT, Running, command, folder};
use crate::run::address;

pub(super) const TOKEN: &str = "0123456789abcdef0123456789abcdef";

/// A node with a token, and the address of its server.
pub(super) fn server(nodes: &Nodes, arguments: &[&str]) -> (Running, String, String) {
    let token = token_file(&format!("token-{:?}-{}", thread::current().id(), process::id()), 0o600);
    let token = token.to_str().expect("a path of ASCII");
    let http = ["--http", "127.0.0.1:0", "--http-token-file", token];
    let mut node = nodes.start_node(&[&http[..], arguments].concat());
    let line = node.wait_for_stderr("serving http://");
    let (_, site) = line.trim_end().split_once("http://").expect("an address");
    let at = address(&mut node);
    (node, at, site.into())
}

fn token_file(name: &str, mode: u32) -> PathBuf {
    let path = folder(name).join("token");
    fs::write(&path, format!("{TOKEN}\n")).expect("a file of the test");
    fs::set_permissions(&path, fs::Permissions::from_mode(mode)).expect("our file");
    path
}

/// Sends these bytes, and returns the whole response.
fn raw(site: &str, request: &[u8]) -> String {
    let mut stream = TcpStream::connect(site).expect("a server");
    stream.set_read_timeout(Some(LIMIT)).expect("a time");
    // The server may answer before it has read everything.
    let _cut_off = stream.write_all(request);
    let mut response = Vec::new();
    // Unlike `read`, this resumes when the SIGCHLD of another test interrupts it.
    if let Err(error) = stream.read_to_end(&mut response) {
        assert_eq!(error.kind(), ErrorKind::ConnectionReset, "{error}");
    }
    String::from_utf8(response).expect("text")
}

/// The status code, the head and the body of the response to a request with these headers.
pub(super) fn ask(site: &str, request: &str, headers: &str, body: &str) -> (u16, String, String) {
    let length = body.len();
    let head = format!(
        "{request} HTTP/1.1\r\n{headers}Connection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    );
    let response = raw(site, head.as_bytes());
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or((&response, ""));
    let code = head.split(' ').nth(1).and_then(|code| code.parse().ok()).unwrap_or_default();
    (code, head.into(), body.into())
}

/// The headers of a request with this token.
pub(super) fn bearing(site: &str, token: &str) -> String {
    format!("Host: {site}\r\nAuthorization: Bearer {token}\r\n")
}

pub(super) fn get(site: &str, path: &str) -> (u16, String, String) {
    ask(site, &format!("GET {path}"), &bearing(site, TOKEN), "")
}

#[test]
fn probes_status_and_page_are_served() {
    let nodes = Nodes::of("served-pages");
    let (node, at, site) = server(&nodes, &["--expected-size", "1"]);
    assert_eq!(get(&site, "/live").2, "live\n");
    assert_eq!(get(&site, "/ready").2, "ready\n");
    let status: Value = serde_json::from_str(&get(&site, "/status").2).expect("a document");
    assert!(status["peer"].as_str().is_some_and(|peer| peer.starts_with(&at)), "{status}");

    let (code, head, page) = get(&site, "/");
    let key = head.split("script-src 'nonce-").nth(1).and_then(|rest| rest.split('\'').next());
    let key = key.expect("a policy with a key");
    assert!(code == 200 && head.contains("default-src 'none'") && !head.contains("unsafe"));
    assert_eq!(page.matches(&format!("nonce=\"{key}\"")).count(), 2);
    assert!(!page.contains("{{") && !get(&site, "/").1.contains(key), "each page has its own key");

    let not_connected = ["--join", "127.0.0.1:1"];
    let (alone, _, lonely) = server(&nodes, &not_connected);
    assert_eq!((get(&lonely, "/live").0, get(&lonely, "/ready").0), (200, 503));
    alone.end("TERM");
    node.end("TERM");
}

#[test]
fn bad_http_requests_are_refused_and_the_node_runs_on() {
    let nodes = Nodes::of("bad-http");
    let (mut node, _, site) = server(&nodes, &[]);
    let host = bearing(&site, TOKEN);
    let code = |request: &str, headers: &str| ask(&site, request, headers, "").0;
    assert_eq!(code("GET /nothing", &host), 404);
    assert_eq!(code("POST /status", &host), 405);
    assert_eq!(code("GET /status", ""), 400);
    assert_eq!(code("GET /status", "Host: evil.example\r\n"), 421);
    assert!(node.wait_for_stderr("unknown host `evil.example`").contains("--http-host"));
    assert_eq!(code("GET /status", &format!("{host}Origin: http://evil.example\r\n")), 403);
    assert_eq!(code("GET /updates", &format!("{host}Sec-Fetch-Site: cross-site\r\n")), 403);
    assert_eq!(code("GET /status", &format!("{host}X: {}\r\n", "x".repeat(20_000))), 431);
    assert_eq!(code("GET /status", &format!("{host}{}", "X: y\r\n".repeat(100))), 431);
    assert_eq!(code(&format!("GET /{}", "x".repeat(100_000)), &host), 431);
    assert!(raw(&site, b"hello\r\n\r\n").contains(" 400 "));
    node.end("TERM");
}

#[test]
fn a_message_needs_the_token() {
    let nodes = Nodes::of("http-messages");
    let (sender, at, site) = server(&nodes, &[]);
    let (mut other, _) = nodes.node(&["--join", &at]);
    other.wait_for_stderr("joined");
    let send = |headers: &str, body: &str| {
        ask(&site, "POST /messages", &format!("Host: {site}\r\n{headers}"), body)
    };
    let token = format!("Authorization: Bearer {TOKEN}\r\n");
    assert_eq!(send("", "no").0, 401);
    assert_eq!(send("Authorization: Bearer wrong\r\n", "no").0, 401);
    assert_eq!(send(&format!("{token}Origin: http://evil.example\r\n"), "no").0, 403);
    assert_eq!(send(&token, &"x".repeat((1 << 20) + 1)).0, 413);
    assert_eq!(send(&token, "").0, 400);
    // The token as a password, as browsers send it.
    let password = "Authorization: Basic eDowMTIzNDU2Nzg5YWJjZGVmMDEyMzQ1Njc4OWFiY2RlZg==\r\n";
    let (code, head, advice) = send(password, "no");
    assert!(code == 401 && advice.contains("use \"Authorization: Bearer TOKEN\""), "{advice}");
    assert!(head.to_lowercase().contains("www-authenticate: bearer "), "{head}");
    let (code, _, sent) = send(&token, "by HTTP");
    assert!(code == 200 && sent.contains("\"sequence\":0"), "{sent}");
    other.wait_for_stdout(": by HTTP\n");
    assert_eq!(other.end("TERM").out.lines().count(), 1);
    sender.end("TERM");
}

#[test]
fn an_open_server_without_a_token_is_refused() {
    let nodes = Nodes::of("open-servers");
    let check = |arguments: &[&str]| {
        nodes.ask(&[&["run", "--check-config", "--http"], arguments].concat(), "")
    };
    assert!(check(&["0.0.0.0:80"]).error().contains("give a token with --http-token-file"));
    let readable = token_file("readable-token", 0o644);
    let readable = readable.to_str().expect("a path of ASCII");
    let refused = check(&["0.0.0.0:80", "--http-token-file", readable]);
    assert!(refused.error().contains("other users of this host have access"), "{refused:?}");
    assert!(!refused.err.contains(TOKEN));
    for local in ["127.0.0.1:80", "localhost:80"] {
        assert_eq!(check(&[local]).code, Some(0));
    }
    assert!(check(&["localhost"]).error().contains("add the port"));
    let mut short = command(&["run", "--check-config"]);
    short.env("RUMORMILL_HTTP_TOKEN", "short");
    let short = Running::of(short).finish();
    assert!(short.error().contains("the token in RUMORMILL_HTTP_TOKEN is invalid"), "{short:?}");
}

/// The routes that read, besides the metrics.
const READS: &str = "/ /status /updates /members /kv /kv/a /watch /export /subscribe/a /stats/a /events /tags /gauges";

/// Starts a node with HTTP on the loopback, and returns the address of its server.
fn server_with(nodes: &Nodes, variables: &[(&str, &str)]) -> (Running, String) {
    let mut command = nodes.command(&["run", "--http", "127.0.0.1:0", "--expected-size", "1"]);
    command.envs(variables.iter().copied());
    let mut node = Running::of(command);
    let line = node.wait_for_stderr("serving http://");
    let (_, site) = line.trim_end().split_once("http://").expect("an address");
    (node, site.into())
}

#[test]
fn a_token_guards_all_but_the_probes_on_the_loopback() {
    let nodes = Nodes::of("required-token");
    let (_node, site) = server_with(&nodes, &[("RUMORMILL_HTTP_TOKEN", TOKEN)]);
    for headers in [format!("Host: {site}\r\n"), bearing(&site, "wrong")] {
        let code = |path| ask(&site, &format!("GET {path}"), &headers, "").0;
        for path in READS.split(' ').chain(["/metrics"]) {
            assert_eq!(code(path), 401, "{path}");
        }
        assert!(code("/live") == 200 && code("/ready") != 401);
    }
    assert_eq!(get(&site, "/kv").0, 200);
    let without = nodes.ask(&["run", "--http", "127.0.0.1:0", "--http-require-token"], "");
    assert!(without.error().contains("needs a token"), "{without:?}");
}

#[test]
fn a_node_with_a_key_and_no_token_says_how_to_set_one() {
    let key = "ab".repeat(32);
    let (_node, site) = server_with(&Nodes::of("key-without-token"), &[("RUMORMILL_KEY", &key)]);
    for path in READS.split(' ') {
        let (code, _, advice) = get(&site, path);
        assert!(code == 403 && advice.contains("--http-token-file"), "{path}: {code} {advice}");
    }
    assert_eq!([get(&site, "/live").0, get(&site, "/metrics").0], [200; 2]);
}

#[test]
fn the_read_token_neither_writes_nor_runs_handlers() {
    let nodes = Nodes::of("read-token");
    let reader = TOKEN.replace('0', "1");
    let tokens = [("RUMORMILL_HTTP_TOKEN", TOKEN), ("RUMORMILL_HTTP_READ_TOKEN", &reader)];
    let (_node, site) = server_with(&nodes, &tokens);
    let code = |request| ask(&site, request, &bearing(&site, &reader), "x").0;
    assert_eq!(["GET /metrics", "GET /status"].map(code), [200; 2]);
    let changes =
        ["PUT /kv/a", "POST /query/a", "POST /publish/a", "GET /respond/a", "POST /messages"];
    assert_eq!(changes.map(code), [403; 5]);

    let mut equal = nodes.command(&["run", "--check-config"]);
    equal.envs(tokens.map(|(variable, _)| (variable, TOKEN)));
    assert!(Running::of(equal).finish().error().contains("create another one"));
}

#[test]
fn a_read_through_nginx_without_a_token_is_logged() {
    let (mut node, site) = server_with(&Nodes::of("forwarded-read"), &[]);
    let request = format!("GET /kv HTTP/1.0\r\nHost: {site}\r\nConnection: close\r\n\r\n");
    assert!(raw(&site, request.as_bytes()).starts_with("HTTP/1.0 200"));
    node.wait_for_stderr("start the node with --http-token-file");
}

#[test]
fn a_hang_up_reloads_the_token() {
    let nodes = Nodes::of("reloaded-token");
    let file = token_file("changed-token", 0o600);
    let path = file.to_str().expect("a path of ASCII");
    let (mut node, _) = nodes.node(&["--http", "127.0.0.1:0", "--http-token-file", path]);
    fs::write(&file, TOKEN.replace('0', "1")).expect("our file");
    node.signal("HUP");
    node.wait_for_stderr("reloaded: http_token_file\n");
    fs::write(&file, "short").expect("our file");
    node.signal("HUP");
    node.wait_for_stderr(&format!("the settings are unchanged: the token in {path} is invalid"));
    node.end("TERM");
}

#[test]
fn a_hang_up_does_not_remove_the_last_token() {
    let nodes = Nodes::of("last-token");
    let token = token_file("last-token-file", 0o600);
    let file = token.with_file_name("node.toml");
    fs::write(&file, format!("http_token_file = {token:?}")).expect("a file of the test");
    let path = file.to_str().expect("a path of ASCII");
    let mut node = nodes.start_node(&["--http", "127.0.0.1:0", "--config", path]);
    let line = node.wait_for_stderr("serving http://");
    let (_, site) = line.trim_end().split_once("http://").expect("an address");
    fs::write(&file, "").expect("our file");
    node.signal("HUP");
    node.wait_for_stderr("the settings are unchanged: a reload cannot remove the last HTTP token");
    assert_eq!(ask(site, "GET /metrics", &format!("Host: {site}\r\n"), "").0, 401);
    assert_eq!(get(site, "/metrics").0, 200);
}

#[test]
fn a_token_that_is_read_too_late_is_not_applied() {
    let (nodes, file) = (Nodes::of("late-token"), token_file("late-token-file", 0o600));
    let path = file.to_str().expect("a path of ASCII");
    let mut node = nodes.start_node(&["--http", "127.0.0.1:0", "--http-token-file", path]);
    address(&mut node);
    fs::remove_file(&file).expect("our file");
    let pipe = process::Command::new("mkfifo").args(["-m", "600", path]).status();
    assert!(pipe.is_ok_and(|status| status.success()));
    node.signal("HUP");
    node.wait_for_stderr("timed out reading a file");
    let threads = node.threads();
    fs::write(&file, TOKEN.replace('0', "1")).expect("our pipe");
    let since = Instant::now();
    while threads.is_some() && node.threads() == threads {
        assert!(since.elapsed() < LIMIT, "the reading thread does not end");
    }
    token_file("late-token-file", 0o600);
    node.signal("HUP");
    assert_eq!(node.wait_for_stderr("reloaded: "), "reloaded: no setting has changed\n");
}

/// Parses Prometheus text. Returns for each metric its type, and its samples by their labels.
fn families(text: &str) -> BTreeMap<String, (String, BTreeMap<String, f64>)> {
    let mut families = BTreeMap::new();
    let mut lines = text.lines().peekable();
    while let Some(help) = lines.next() {
        let help = help.strip_prefix("# HELP ").expect("a family begins with its help");
        let (name, about) = help.split_once(' ').expect("a help");
        assert!(about.ends_with('.'), "{help}");
        let kind = lines.next().and_then(|line| line.strip_prefix(&format!("# TYPE {name} ")));
        let mut samples = BTreeMap::new();
        while let Some(line) = lines.next_if(|line| !line.starts_with('#')) {
            let (sample, value) = line.rsplit_once(' ').expect("a value");
            let labels = sample.strip_prefix(name).expect("a sample of this family");
            let is_histogram = kind == Some("histogram");
            let suffixes = if is_histogram { &["_bucket", "_sum", "_count"][..] } else { &[""] };
            let rest =
                suffixes.iter().find_map(|it| labels.strip_prefix(it)).expect("a known suffix");
            assert!(rest.is_empty() || rest.starts_with('{') && rest.ends_with("\"}"));
            let value = value.parse().expect("a number");
            assert_eq!(samples.insert(labels.into(), value), None, "{line} comes twice");
        }
        let family = (kind.expect("a type").into(), samples);
        assert_eq!(families.insert(name.into(), family), None, "{name} comes twice");
    }
    families
}

#[test]
fn metrics_follow_the_rules_of_prometheus_and_stand_in_the_manual() {
    let nodes = Nodes::of("metrics");
    let (node, _, site) = server(&nodes, &["--label", "a \"quoted\\ name"]);
    let (_, head, text) = get(&site, "/metrics");
    assert!(head.to_lowercase().contains("content-type: text/plain; version=0.0.4"), "{head}");
    let families = families(&text);
    for (name, (kind, _)) in &families {
        assert!(name.starts_with("rumormill_"), "{name}");
        assert!(name.chars().all(|c| c.is_ascii_lowercase() || c == '_'), "{name}");
        assert_eq!(kind == "counter", name.ends_with("_total"), "{name}");
    }
    let samples = |name: &str| &families[name].1;
    assert_eq!(samples("rumormill_members")["{state=\"alive\"}"], 1.0);
    let confirmations = samples("rumormill_confirmation_seconds");
    assert_eq!(confirmations["_bucket{le=\"+Inf\"}"], confirmations["_count"]);
    assert!(samples("rumormill_start_time_seconds")[""] > 1.7e9);
    let about = samples("rumormill_info").keys().next().expect("a sample");
    assert!(about.contains(r#"cluster="a \"quoted\\ name""#), "{about}");

    let manual = include_str!("../../../../docs/reference/metrics.md");
    let rows = manual.lines().filter_map(|line| line.strip_prefix("| `rumormill_"));
    let names = rows.filter_map(|row| row.split(['`', '{']).next());
    let documented: BTreeSet<_> = names.map(|name| format!("rumormill_{name}")).collect();
    assert_eq!(documented, families.into_keys().collect());
    node.end("TERM");
}

#[test]
fn a_message_without_room_is_refused() {
    let nodes = Nodes::of("no-room-by-http");
    let (mut full, at, site) = server(&nodes, &[]);
    nodes.fill(&mut full, &at);
    let headers = format!("Host: {site}\r\nAuthorization: Bearer {TOKEN}\r\n");
    let (code, _, reason) = ask(&site, "POST /messages", &headers, "a message");
    assert!(code == 503 && reason.contains("this one was not sent"), "{code}: {reason}");
}
