//! The map over HTTP.

use std::io::Write;
use std::net::TcpStream;

use serde_json::{Value, json};

use super::super::http::{TOKEN, ask, bearing, get, server};
use super::Nodes;
use crate::process::Lines;

/// The status code and the body of the response to a request with the token.
fn call(site: &str, request: &str, body: &str) -> (u16, String) {
    let (code, _, body) = ask(site, request, &bearing(site, TOKEN), body);
    (code, body)
}

/// Opens a streaming response, and skips its head. It uses HTTP/1.0, so that the body is not
/// chunked.
fn stream(site: &str, path: &str) -> Lines {
    let mut stream = TcpStream::connect(site).expect("a server");
    write!(stream, "GET {path} HTTP/1.0\r\n{}\r\n", bearing(site, TOKEN)).expect("it listens");
    let mut lines = Lines::of(stream);
    while lines.wait_for("") != "\r\n" {}
    lines
}

fn document(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error} in {text}"))
}

#[test]
fn keys_are_written_read_listed_and_watched() {
    let nodes = Nodes::of("kv-http");
    let (node, at, site) = server(&nodes, &["--expected-size", "1"]);
    nodes.wait_for(&at, "a synchronized map", |status| status["map"]["synchronized"] == true);
    let mut watch = stream(&site, "/watch?prefix=a+%C3%BC");
    watch.wait_for(r#"data: {"event":"end_of_snapshot","synchronized":true}"#);

    let longest = "x".repeat(1 << 20);
    assert_eq!(call(&site, "PUT /kv/long?ephemeral", &longest).0, 200);
    assert!(get(&site, "/kv/long").2 == longest);
    let (code, written) = call(&site, "PUT /kv/a%20%C3%BC/b+c?share=1", "<b>\0");
    assert!(code == 200 && document(&written)["outcome"] == "met", "{written}");
    watch.wait_for(r#"data: {"event":"put","key":"a ü/b+c","base64":"PGI+AA==""#);
    let (_, head, value) = get(&site, "/kv/a%20%C3%BC%2Fb+c");
    assert!(value == "<b>\0" && head.contains("rumormill-synchronized: true"), "{head}");
    assert!(head.contains("application/octet-stream") && head.contains("nosniff"), "{head}");
    assert_eq!(call(&site, "DELETE /kv/a%20%C3%BC/b+c", "").0, 200);
    watch.wait_for(r#"data: {"event":"delete","key":"a ü/b+c"}"#);
    assert_eq!(get(&site, "/kv/a%20%C3%BC/b+c").0, 404);

    assert_eq!(document(&call(&site, "POST /import", "k1=1\r\nk2=2").1)["writes"], 2);
    let listed = document(&stream(&site, "/kv?prefix=k").rest());
    assert_eq!((&listed["items"][1]["text"], &listed["synchronized"]), (&json!("2"), &json!(true)));
    let previews = document(&stream(&site, "/kv?preview&limit=1").rest());
    assert_eq!(
        previews["items"],
        json!([{"key": "k1", "preview": "1", "bytes": 1, "ephemeral": false}])
    );
    assert_eq!(stream(&site, "/export").rest(), nodes.ask(&["kv", "export"], "").out);
    assert!(get(&site, "/metrics").2.contains("\nrumormill_map_keys 3\n"));
    node.end("TERM");
}

#[test]
fn bad_requests_change_nothing() {
    let nodes = Nodes::of("kv-bad-http");
    let (_node, _, site) = server(&nodes, &["--expected-size", "1", "--map-capacity", "1kB"]);
    let host = format!("Host: {site}\r\n");
    for request in ["PUT /kv/a", "DELETE /kv/a", "POST /import"] {
        assert_eq!(ask(&site, request, &host, "a=1").0, 401, "{request}");
    }
    for path in ["/kv", "/kv/a", "/watch", "/export"] {
        let headers = format!("{host}Sec-Fetch-Site: cross-site\r\n");
        assert_eq!(ask(&site, &format!("GET {path}"), &headers, "").0, 403, "{path}");
    }
    for (request, body, code) in [
        ("POST /kv/a", "", 405),
        ("PUT /kv", "", 405),
        ("DELETE /kv", "", 400),
        ("PUT /kv/", "", 400),
        ("PUT /kv/%ff", "", 400),
        ("GET /kv/a%0a", "", 400),
        ("PUT /kv/a?share=2", "", 400),
        ("PUT /kv/a?cas=1", "", 400),
        ("GET /kv?limit=-1", "", 400),
        ("POST /import", "a=1\nb", 400),
        ("PUT /kv/a", &"x".repeat((1 << 20) + 1), 413),
        ("PUT /kv/a", &"x".repeat(1000), 507),
        ("POST /import", &format!("a=1\nb={}", "x".repeat(700)), 507),
        ("PUT /kv/a?at_least=2&within_ms=50", "", 503),
    ] {
        assert_eq!(call(&site, request, body).0, code, "{request}");
    }
    assert_eq!(stream(&site, "/export?allow_empty").rest(), "");
    let (code, written) = call(&site, "PUT /kv/a?stored", "");
    assert!(code == 504 && document(&written)["no_data_dir"] == true, "{written}");
}

#[test]
fn a_node_that_lacks_keys_is_not_ready_and_exports_nothing() {
    let nodes = Nodes::of("kv-partial-http");
    let source = nodes.replica(&[]);
    source.ok(&format!("put long {}", "x".repeat(2000)));
    let arguments = ["--join", &source.at, "--map-capacity", "1kB"];
    let (_node, at, site) = server(&nodes, &arguments);
    nodes.wait_for(&at, "a full replica", |status| status["map"]["full"] == true);
    let (code, _, reason) = get(&site, "/ready");
    assert_eq!((code, &reason[..]), (503, "the map does not fit into the node\n"));
    let (code, _, reason) = get(&site, "/export");
    assert!(code == 503 && reason.contains("may be incomplete"), "{code} {reason}");
    assert_eq!(nodes.ask(&["kv", "export", "--node", &at], "").code, Some(2));
}

#[test]
fn a_node_without_seeds_is_not_ready_while_former_members_may_find_it() {
    let nodes = Nodes::of("kv-restarted-http");
    let mut node = nodes.start(&["run", "--probe-interval", "60s", "--http", "127.0.0.1:0"]);
    let line = node.wait_for_stderr("serving http://");
    let (_, site) = line.trim_end().split_once("http://").expect("an address");
    let (code, _, reason) = get(site, "/ready");
    assert!(code == 503 && reason.contains("may still find the node"), "{code} {reason}");
}

#[test]
fn an_import_names_what_it_may_have_misread() {
    let nodes = Nodes::of("kv-import-http");
    let (_node, _, site) = server(&nodes, &["--expected-size", "1"]);
    let import = |body| document(&call(&site, "POST /import", body).1);
    let doubtful = import("PORT=8080 # public\ndb,postgres://db/app?ssl=on\nb=2 # c");
    let warnings = doubtful["warnings"].as_array().expect("warnings");
    assert_eq!(warnings.len(), 2);
    for (warning, (lines, format)) in
        warnings.iter().zip([("line 1 and 1 more: ", "env"), ("line 2: ", "csv")])
    {
        let (warning, advice) =
            (warning.to_string(), format!("`rumormill kv import --format {format}`"));
        assert!(warning.contains(lines) && warning.contains(&advice), "{warning}");
    }
    assert_eq!(get(&site, "/kv/PORT").2, "8080 # public");
    for body in ["a=1", r#"{"key":"a,b","text":"c=d #e"}"#] {
        assert_eq!(import(body), json!({"writes": 1, "neighbors": 0}));
    }

    let (code, reason) = call(&site, "POST /import?format=csv", "new,1");
    assert!(code == 400 && reason.contains(r#""format" is unknown"#), "{reason}");
    let headers = format!(
        "Host: {site}\r\nAuthorization: Bearer {TOKEN}\r\nContent-Type: Text/CSV; header=absent\r\n"
    );
    let (code, _, reason) = ask(&site, "POST /import", &headers, "new,a=1");
    assert!(code == 415 && reason.contains("kv import --format csv"), "{reason}");
    assert_eq!(get(&site, "/kv/new,a").0, 404);
}
