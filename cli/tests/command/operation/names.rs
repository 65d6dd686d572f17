//! Names and labels appear as they were given, except for control characters.

use super::Nodes;

#[test]
fn an_apostrophe_stays_and_a_line_break_splits_no_line() {
    let nodes = Nodes::of("names-as-given");
    let label = "--label=two\nlines";
    let (mut seed, at) = nodes.node(&[label]);
    let _member = nodes.node(&[label, "--join", &at, "--name=Bob's laptop"]);
    seed.ensure_stderr_has("(Bob's laptop); the cluster `two\u{fffd}lines` has 2 nodes");
    let status = nodes.ask(&["status", "--node", &at], "").out;
    assert!(status.starts_with(&format!("{at} in `two\u{fffd}lines`: ")), "{status}");
    assert_eq!(nodes.ask(&["status", "--json", "--node", &at], "").json()["cluster"], "two\nlines");
}
