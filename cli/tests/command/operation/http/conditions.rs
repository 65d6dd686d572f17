//! Headers that change the meaning of a request.

use super::{Nodes, TOKEN, ask, get, raw, server};

#[test]
fn a_write_with_a_condition_or_a_range_is_not_made() {
    let nodes = Nodes::of("http-conditions");
    let (_node, at, site) = server(&nodes, &["--expected-size", "1"]);
    let call = |request: &str, header: &str, body: &str| {
        let headers = format!("Host: {site}\r\nAuthorization: Bearer {TOKEN}\r\n{header}\r\n");
        ask(&site, request, &headers, body)
    };
    assert_eq!(call("PUT /kv/old", "Content-Encoding: identity", "first").0, 200);
    for (header, if_present, if_absent) in [
        ("If-Match: \"1\"", 412, 412),
        ("If-Match: *", 501, 412),
        ("If-None-Match: *", 412, 501),
        ("If-None-Match: \"1\"", 501, 501),
        ("If-Unmodified-Since: Sat, 29 Oct 1994 19:43:31 GMT", 501, 501),
        ("Content-Range: bytes 0-4/10", 400, 400),
        ("Content-Encoding: gzip", 415, 415),
    ] {
        let present = ["PUT /kv/old", "DELETE /kv/old"].map(|request| (request, if_present));
        let absent = ["PUT /kv/new", "POST /import", "POST /messages", "POST /publish/a"];
        for (request, expected) in present.into_iter().chain(absent.map(|it| (it, if_absent))) {
            let (code, _, reason) = call(request, header, "new=1");
            let name = header.split(':').next().unwrap_or_default().to_lowercase();
            assert_eq!(code, expected, "{request} with {header}");
            assert!(reason.to_lowercase().contains(&name), "{reason}");
        }
    }
    assert_eq!((&get(&site, "/kv/old").2[..], get(&site, "/kv/new").0), ("first", 404));
    let status = nodes.wait_for(&at, "its status", |_| true);
    assert_eq!((&status["map"]["writes"], &status["totals"]["sent"]), (&1.into(), &0.into()));

    for (request, header, expected) in [
        ("GET /kv/old", "If-Match: *", 200),
        ("GET /kv/old", "If-Match: \"1\"", 412),
        ("GET /kv/old", "If-None-Match: \"1\"", 200),
        ("GET /kv/old", "If-None-Match: *", 304),
        ("GET /kv/old", "Range: bytes=0-1", 200),
        ("GET /watch", "If-None-Match: *", 304),
        ("GET /kv/new", "If-Match: \"1\"", 404),
    ] {
        let (code, _, body) = call(request, header, "");
        assert_eq!((code, body == "first"), (expected, expected == 200), "{request} with {header}");
    }
}

#[test]
fn a_health_check_in_http_1_0_needs_no_host() {
    let nodes = Nodes::of("http-1-0");
    let (_node, _, site) = server(&nodes, &["--expected-size", "1"]);
    for (request, status) in [
        ("GET /live HTTP/1.0", "HTTP/1.0 200"),
        ("HEAD /ready HTTP/1.0", "HTTP/1.0 200"),
        ("PUT /kv/a HTTP/1.0", "HTTP/1.0 401"),
        ("GET /live HTTP/1.0\r\nHost: other.example", "HTTP/1.0 421"),
        ("GET /live HTTP/1.1\r\nConnection: close", "HTTP/1.1 400"),
    ] {
        let response = raw(&site, format!("{request}\r\n\r\n").as_bytes());
        assert!(response.starts_with(status), "{request}: {response}");
    }
}
