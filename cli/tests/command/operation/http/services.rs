//! Topics, queries, statistics and the members over HTTP.

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::process::Command;

use serde_json::{Value, json};

use super::{Nodes, TOKEN, ask, server};
use crate::operation::members;
use crate::process::{Lines, Running, piped};

/// A node `web-1` with a server, and a node `web-2` that answers the query `version`.
struct Pair {
    nodes: Nodes,
    first: Running,
    second: Running,
    at: String,
    site: String,
}

impl Pair {
    fn start(test: &str) -> Self {
        let nodes = Nodes::of(test);
        let file = nodes.sockets.with_file_name("node.toml");
        fs::write(
            &file,
            "insecure = true\n[[handler]]\nquery = 'version'\ncommand = ['echo', '1.4.2']\n",
        )
        .expect("a file of the test");
        // Failure detection is not under test, and the host may be busy.
        let common = ["--stall-timeout=12750ms", "--expected-size=1"];
        let (first, at, site) = server(&nodes, &[&common[..], &["--name=web-1"]].concat());
        let config = format!("--config={}", file.display());
        let flags = ["--join", &at, "--name=web-2", "--tag=role=web", "--tag=zone=a", &config];
        let (second, other) = nodes.node(&[&common[..], &flags].concat());
        nodes.ask(&["gauge", "set", "queue_depth", "17", "--node", &other], "");
        nodes.wait_for(&at, "the other node", |status| {
            members(status, "alive") == 2 && status.to_string().contains("web-2")
        });
        Self { nodes, first, second, at, site }
    }

    /// Sends a request with the token. It uses HTTP/1.0, so that the response is not chunked.
    fn send(&self, request: &str, body: &str) -> TcpStream {
        let mut client = TcpStream::connect(&self.site).expect("a server");
        let headers = format!("Authorization: Bearer {TOKEN}\r\nContent-Length: {}", body.len());
        write!(client, "{request} HTTP/1.0\r\n{headers}\r\n\r\n{body}").expect("it listens");
        client
    }

    fn call(&self, request: &str, body: &str) -> (u16, Value) {
        let response = Lines::of(self.send(request, body)).rest();
        let (head, body) = response.split_once("\r\n\r\n").expect("a head");
        (head[9..12].parse().expect("a status"), serde_json::from_str(body).unwrap_or(body.into()))
    }

    /// The JSON output of a subcommand.
    fn document(&self, line: &str) -> Value {
        let words = Vec::from_iter(line.split(' ').chain(["--json", "--node", &self.at]));
        self.nodes.ask(&words, "").json()
    }
}

/// A document without the fields that depend on the time.
fn without_times(mut document: Value) -> Value {
    for object in match &mut document {
        Value::Array(all) => Vec::from_iter(all),
        one => vec![one],
    } {
        let fields = object.as_object_mut().expect("an object");
        fields.retain(|name, _| {
            !["started", "seconds", "rtt_ms", "path", "links"].contains(&&**name)
        });
    }
    document
}

#[test]
#[ignore = "needs curl; `.ci/run recipes` runs it"]
fn the_curl_lines_of_the_manual_work() {
    let pair = Pair::start("curl");
    fs::write(pair.nodes.sockets.with_file_name("token"), TOKEN).expect("a file of the test");
    fs::write(pair.nodes.sockets.with_file_name("flags.txt"), "a=1\nb=2\n")
        .expect("a file of the test");
    let manual = include_str!("../../../../../docs/agent/http.md");
    let lines = Vec::from_iter(manual.lines().filter(|line| line.starts_with("curl ")));
    let mut started = Vec::new();
    let mut curl = |path: &str| {
        let line = lines.iter().find(|line| line.contains(path)).expect("a line in the manual");
        started.push(*line);
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec {}", line.replace("10.0.0.1:8080", &pair.site))]);
        shell.current_dir(pair.nodes.sockets.with_file_name("")).env("no_proxy", "*");
        Running::of(piped(shell))
    };

    let (mut watch, mut subscription) = (curl("/watch"), curl("/subscribe/"));
    watch.wait_for_stdout(r#"data: {"event":"end_of_snapshot""#);
    subscription.wait_for_stdout(r#"data: {"event":"subscribed","unaware":[]}"#);
    assert_eq!(curl("/kv/").finish().json()["outcome"], "met");
    watch.wait_for_stdout(r#"data: {"event":"put","key":"flags/dark-mode","text":"on""#);
    assert_eq!(curl("/import").finish().json()["writes"], 2);
    assert_eq!(curl("/publish/").finish().json()["confirmations"][0]["outcome"], "met");
    let message = subscription.wait_for_stdout(r#"data: {"event":"message","topic":"orders.eu""#);
    assert!(message.ends_with("\"name\":\"web-1\",\"text\":\"two pizzas\"}\n"), "{message}");
    assert_eq!(curl("/query/").finish().json()["replies"][0]["text"], "1.4.2\n");
    assert_eq!(curl("/stats/").finish().json()["total"]["sum"], 17.0);
    assert_eq!(curl("/members").finish().json()[0]["name"], "web-2");
    assert_eq!(curl("/messages").finish().json()["sequence"], 0);
    assert_eq!(curl("/openapi.json").finish().code, Some(0));
    assert!(lines.iter().all(|line| started.contains(line)), "a line of the manual has not run");

    pair.first.end("TERM");
    for stream in [watch, subscription].map(Running::finish) {
        let has_ended = stream.out.ends_with("data: {\"event\":\"end\"}\n\n");
        assert!(has_ended && stream.code == Some(0), "{stream:?}");
    }
}

#[test]
fn the_documents_are_those_of_the_subcommands() {
    let pair = Pair::start("http-documents");
    for (request, subcommand) in [
        ("GET /members", "members"),
        ("GET /members?tag=role=web&state=left&state=alive", "members --tag role=web"),
        ("GET /members?state=failed", "members --state failed"),
        ("GET /stats/queue_depth?by=zone", "stats queue_depth --by zone"),
        ("GET /stats/queue_depth?member=web-1", "stats queue_depth --member web-1"),
        ("POST /query/version?tag=zone=a", "query version --tag zone=a"),
        ("POST /query/version?member=web-1", "query version --member web-1"),
        ("POST /publish/a.b", "publish a.b"),
    ] {
        let served = || {
            let (code, document) = pair.call(request, "");
            (code, without_times(document))
        };
        // On a busy host, a member may refute a suspicion between two reads.
        let (served, printed) = (0..20)
            .map(|_| (served(), without_times(pair.document(subcommand))))
            .find(|(before, _)| *before == served())
            .expect("the document settles");
        assert_eq!(served, (200, printed));
    }
    let (_, all) = pair.call(&format!("POST /query/version?all&within_ms={}", u64::MAX), "");
    assert_eq!((all["replies"].as_array().map(Vec::len), &all["answered"]), (Some(2), &json!(2)));
    pair.second.signal("STOP");
    let (code, late) = pair.call("POST /query/version?member=web-2&within_ms=50", "");
    assert_eq!((code, &late["members"], &late["answered"]), (200, &json!(1), &json!(0)));
}

#[test]
fn a_subscription_has_every_message_and_ends_with_its_connection() {
    let pair = Pair::start("http-subscription");
    let client = pair.send("GET /subscribe/orders.%3E", "");
    let mut events = Lines::of(client.try_clone().expect("our socket"));
    events.wait_for("subscribed");
    let lines: String = (0..2000).map(|number| format!("{number}\n")).collect();
    pair.nodes.ask(&["publish", "orders.eu.new", "--lines", "--node", &pair.at], &lines);
    for line in lines.lines() {
        assert!(events.wait_for("data: ").ends_with(&format!("\"text\":\"{line}\"}}\n")));
    }
    assert_eq!(pair.call("POST /publish/orders.eu", &"\0".repeat(1 << 20)).1["subscribers"], 1);
    assert_eq!(events.wait_for("base64").matches("AAAA").count(), (1 << 20) / 3);

    client.shutdown(std::net::Shutdown::Both).expect("our socket");
    pair.nodes.wait_for(&pair.at, "its end", |status| status["services"]["subscriptions"] == 0);
    let (code, unsent) = pair.call("POST /publish/orders.eu?all", "");
    assert_eq!((code, &unsent["dropped"]), (503, &json!(1)));
}

#[test]
fn bad_requests_get_their_cause_and_send_nothing() {
    let pair = Pair::start("http-bad-services");
    for (request, expected, cause) in [
        ("POST /publish/a.*", 400, "only a subscription"),
        ("POST /publish/", 400, "empty"),
        ("POST /publish/a?share=2", 400, "share"),
        ("POST /publish/a?stored", 400, "is unknown"),
        ("POST /publish/a?skip_lagging=2", 400, "true or false"),
        ("GET /subscribe/a?drop_oldest=2", 400, "true or false"),
        ("POST /publish/a?retain", 400, "retain"),
        ("GET /publish/a", 405, "POST"),
        ("GET /query/a", 405, "POST"),
        ("GET /subscribe/a.%3E.b", 400, "last token"),
        ("GET /subscribe/a?since=1", 400, "since"),
        ("POST /query/a%20b", 400, "white space"),
        ("POST /query/a?member=web-3", 404, "the name or address web-3"),
        ("GET /stats/a?tag=zone=b", 404, "the tag zone=b"),
        ("GET /stats/a?share=1", 400, "share"),
        ("GET /members?state=dead", 400, "`state`; use one of alive, suspected, failed, left"),
        ("GET /stats/a?within=1s", 400, "takes all, by, member, refuse_stale, tag, within_ms"),
        ("POST /publish/a?within=1s", 400, "within_ms"),
        ("GET /kv/a?all", 400, "takes allow_stale, refuse_stale"),
        ("GET /stats/a?by=a&by=b", 400, "`by` is repeated"),
        ("GET /stats/a?all=1", 400, "use true or false"),
        ("POST /publish", 404, "use POST /publish/TOPIC"),
        ("GET /subscribe", 404, "use GET /subscribe/PATTERN"),
        ("POST /query", 404, "use POST /query/NAME"),
        ("GET /stats?by=zone", 404, "use GET /stats/NAME"),
    ] {
        let (code, reason) = pair.call(request, "");
        assert!(
            code == expected && reason.to_string().contains(cause),
            "{request}: {code} {reason}"
        );
    }
    for request in ["POST /publish/a", "POST /query/a"] {
        assert_eq!(pair.call(request, &"x".repeat((1 << 20) + 1)).0, 413);
    }
    let services = &pair.document("status")["services"];
    assert_eq!((&services["published"], &services["queries_sent"]), (&json!(0), &json!(0)));

    let (_overlay, _, site) = server(&pair.nodes, &["--overlay"]);
    let headers = format!("Host: {site}\r\nAuthorization: Bearer {TOKEN}\r\n");
    for request in ["POST /publish/a", "GET /subscribe/a", "POST /query/a", "GET /stats/a"] {
        let (code, _, reason) = ask(&site, request, &headers, "");
        assert!(code == 400 && reason.contains("overlay"), "{request}: {code} {reason}");
    }
}

#[test]
fn the_services_have_the_guard_of_the_map() {
    let nodes = Nodes::of("http-guarded-services");
    let (_node, _, site) = server(&nodes, &["--expected-size", "1"]);
    let (host, token) = (format!("Host: {site}\r\n"), format!("Authorization: Bearer {TOKEN}\r\n"));
    for request in
        ["POST /publish/a", "POST /query/a", "HEAD /subscribe/a", "GET /stats/a", "GET /members"]
    {
        let code = |headers: &str| ask(&site, request, headers, "").0;
        assert_eq!(code(&host), 401, "{request}");
        assert_eq!(code(&format!("{host}{token}")), 200, "{request}");
        assert_eq!(code(&format!("Host: other.example\r\n{token}")), 421, "{request}");
        assert_eq!(code(&format!("{host}{token}Origin: http://other.example\r\n")), 403);
        assert_eq!(code(&format!("{host}{token}Sec-Fetch-Site: cross-site\r\n")), 403);
    }
}
