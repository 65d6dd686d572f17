//! `rumormill query`, answered by handlers.

use std::fs::{self, File};

use serde_json::json;

use super::Nodes;
use crate::operation::raw;
use crate::process::Running;

fn version(script: &str) -> String {
    format!(
        "tag = ['role=web']\n[[handler]]\nquery = 'version'\ncommand = ['sh', '-c', '{script}']"
    )
}

#[test]
fn replies_errors_missing_handlers_and_silence_are_distinguished() {
    let nodes = Nodes::of("queries");
    let (good, bad) = (version("echo 1.4.2"), version("echo broken >&2; exit 3"));
    let [a, _b, _c, d] = nodes.agents(["", &good, &good, &bad]);
    let expected = "1.4.2                            b c\n\
                    (error) exit status: 3: broken   d\n\
                    (no handler)                     a\n\
                    4 of 4 members answered, 1 with an error, 1 without a handler\n";
    assert_eq!(a.output("query version", 1), expected);
    assert_eq!(a.output("query version --member b", 0), "1.4.2   b\n1 of 1 member answered\n");
    a.refuses("query version --tag role=db", "no live member has the tag role=db");
    a.refuses("query version --member e", "no live or failed member has the name or address e");

    let document = a.ask(&format!("query version --json --member {}", d.at)).json();
    assert_eq!(
        (&document["replies"][0]["answer"], &document["answered"]),
        (&json!("error"), &json!(1))
    );
    let longest =
        format!(r#"{{"query":{{"name":"version","member":"b","within_ms":{}}}}}"#, u64::MAX);
    let lines = raw(&nodes.socket(&a.at), longest.as_bytes());
    assert!(lines[0].ends_with(r#""name":"b","answer":"value","text":"1.4.2\n"}"#), "{lines:?}");
    assert_eq!(lines[1..], [r#"{"event":"end_of_replies","failed":0}"#]);

    drop(d);
    let partial = a.output("query version --tag role=web --all --within 2s", 4);
    assert_eq!(partial, "1.4.2   b c\n2 of 3 members answered; silent: d\n");
}

#[test]
fn a_reply_has_its_exact_bytes_up_to_a_mebibyte() {
    let nodes = Nodes::of("long-replies");
    let [a, _b] = nodes.agents(["", "[[handler]]\nquery = 'echo'\ncommand = ['cat']"]);
    let bytes: Vec<u8> = (0..1 << 20).map(|at| (at % 251) as u8).collect();
    let (payload, reply) = (nodes.path("payload"), nodes.path("reply"));
    fs::write(&payload, &bytes).expect("a file of the test");
    let mut query =
        nodes.command(&["query", "echo", "--node", &a.at, "--member=b", "--raw", "--within=100s"]);
    query.arg("--file").arg(payload).stdout(File::create(&reply).expect("a file of the test"));
    assert_eq!(Running::of(query).finish().code, Some(0));
    assert!(fs::read(reply).expect("the reply") == bytes);

    assert!(
        a.feed("query echo - --member b", b"\xff\0")
            .out
            .starts_with("(2 bytes of binary data)   b\n")
    );
    let none = a.ask("query echo --member a --raw");
    assert_eq!((none.code, &none.out[..], &none.err[..]), (Some(1), "", "a: (no handler)\n"));
}

#[test]
fn a_handler_that_runs_at_the_shutdown_still_answers() {
    let nodes = Nodes::of("leaving-queries");
    let [a, b] = nodes.agents(["", &version("kill -TERM $PPID; sleep 0.2; echo 1.4.2")]);
    assert_eq!(a.output("query version --member b", 0), "1.4.2   b\n1 of 1 member answered\n");
    assert_eq!(b.process.finish().code, Some(0));
}
