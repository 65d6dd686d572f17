//! `rumormill publish` and `subscribe`.

use serde_json::{Value, json};

use super::{Agent, Nodes};
use crate::operation::raw;
use crate::process::Running;

impl Agent<'_> {
    fn subscribe(&self, arguments: &str) -> Running {
        let mut subscriber = self.start(&format!("subscribe {arguments}"));
        subscriber.wait_for_stderr("subscribed to");
        subscriber
    }
}

#[test]
fn a_message_reaches_the_subscribers_of_its_topic() {
    let nodes = Nodes::of("topics");
    let [a, b] = nodes.agents(["", ""]);
    let (mut text, mut exact) = (b.subscribe("orders.*"), b.subscribe("orders.> --json"));

    let dropped = a.ask("publish invoices.eu one");
    assert_eq!(
        (dropped.code, &dropped.err[..]),
        (Some(0), "1 message dropped: no member subscribes to invoices.eu\n")
    );
    let refused = a.output("publish invoices.eu one --all", 1);
    assert_eq!(refused, "no member subscribes to invoices.eu, so nothing was sent\n");

    assert_eq!(
        a.ask("publish orders.eu a\u{1b}[2J").err,
        "1 message published; 1 member subscribes\n"
    );
    assert_eq!(text.wait_for_stdout("orders"), "orders.eu\ta\u{fffd}[2J\n");
    let confirmed = a.feed("publish orders.us - --all --json", b"\xff\xfe").json();
    assert_eq!(
        (&confirmed["subscribers"], &confirmed["confirmations"][0]["outcome"]),
        (&json!(1), &json!("met"))
    );
    assert_eq!(text.wait_for_stdout("orders"), "orders.us\t(base64) //4=\n");
    let message: Value =
        serde_json::from_str(&exact.wait_for_stdout("orders.us")).expect("a line of JSON");
    assert_eq!((&message["name"], &message["base64"]), (&json!("a"), &json!("//4=")));
    assert!(b.output("status", 0).contains("topics: 2 subscriptions, 4 received\n"));

    drop(exact);
    nodes.wait_for(&b.at, "the end of a subscription", |status| {
        status["services"]["subscriptions"] == 1
    });
    b.process.end("TERM");
    let last = text.finish();
    assert!(last.code == Some(0) && last.err.contains("has shut down"), "{last:?}");
}

#[test]
fn lines_arrive_once_and_in_order() {
    let nodes = Nodes::of("published-lines");
    let [a, b] = nodes.agents(["", ""]);
    let mut subscriber = b.subscribe("n");
    let lines: String = (0..10_000).map(|number| format!("{number}\n")).collect();
    let published = a.feed("publish n --lines", lines.as_bytes());
    assert_eq!(published.err, "10,000 messages published; 1 member subscribes\n");
    for line in lines.lines() {
        assert_eq!(subscriber.wait_for_stdout(""), format!("n\t{line}\n"));
    }
    let confirmed = a.feed("publish n --lines --all", b"x\ny\n");
    assert_eq!(confirmed.out.matches("1 of 1 member").count(), 2, "{confirmed:?}");

    drop(b);
    let last = subscriber.finish();
    assert!(last.code == Some(2) && last.err.contains("messages may be missing"), "{last:?}");
}

#[test]
fn a_member_that_does_not_know_the_subscription_is_named() {
    let nodes = Nodes::of("unaware-members");
    let a = nodes.agent("a", "", &["--stall-timeout", "100ms"]);
    let b = nodes.agent("b", "", &["--join", &a.at]);
    nodes.wait_for(&a.at, "the other node", |status| status.to_string().contains(r#""name":"b""#));
    drop(b);
    assert!(
        a.start("subscribe n").wait_for_stderr("do not know the subscription").ends_with(": b\n")
    );
}

#[test]
fn invalid_topics_and_messages_are_refused_with_their_cause() {
    let nodes = Nodes::of("invalid-topics");
    let [a] = nodes.agents([""]);
    a.refuses("publish a.* x", "only a subscription can have");
    a.refuses("subscribe a.>.b", "must be the last token");
    assert!(
        a.feed("publish a", &vec![0; (1 << 20) + 1]).error().contains("more than 1048576 bytes")
    );
    for (request, cause) in [
        (r#"{"subscribe":{"pattern":"a b"}}"#, "remove white space"),
        (r#"{"publish":{"topic":"","messages":[]}}"#, "the name is empty"),
        (r#"{"publish":{"topic":"a","messages":[{"text":"b"},{}]}}"#, "either"),
        (
            r#"{"publish":{"topic":"a","messages":[{"text":"b","wanted":{"share":1,"within_ms":9,"processed":true}}]}}"#,
            "use a query",
        ),
    ] {
        let response = raw(&nodes.socket(&a.at), request.as_bytes());
        assert!(response[0].contains(cause), "{response:?}");
    }
    assert_eq!(a.ask("status --json").json()["services"]["published"], 0);
}

/// The probes are too rare to find the subscriber failed, and the stall timeout is minutes.
#[test]
fn a_publisher_waits_for_a_lagging_subscriber_until_a_second_signal_and_names_it() {
    let nodes = Nodes::of("lagging-subscriber");
    let timing = ["--gossip-interval=500ms", "--stall-timeout=127500ms", "--probe-interval=60s"];
    let mut a = nodes.agent("a", "", &timing);
    let b = nodes.agent("b", "", &["--join", &a.at]);
    let _subscriber = b.subscribe("n");
    a.output("publish n first --all", 0);
    b.process.signal("STOP");
    a.output("publish n last", 0);
    a.output("kv put key value --local", 0);
    nodes.wait_for(&a.at, "the lag", |status| status.to_string().contains(r#""lagging":true"#));
    let name = format!("{} (b)", b.at);
    assert!(a.output("status", 0).contains(&format!("\nlagging subscribers: {name};")));
    a.process.signal("TERM");
    assert!(a.process.wait_for_stderr("waiting for subscribers").contains(&name));
    let log = a.process.end_with_loss().err;
    for what in ["publications", "writes to the map"] {
        assert!(log.contains(&format!("{what} may be lost: not confirmed by {name}")), "{log}");
    }
}

#[test]
fn either_side_can_prefer_a_gap_to_waiting() {
    let nodes = Nodes::of("dropping");
    let [a] = nodes.agents(["lag_allowance = '1MB'\npacing_interval = 0"]);
    let lines = ("x".repeat(100_000) + "\n").repeat(60);
    for (subscribe, publish, cause) in
        [("a --drop-oldest", "a", "unread"), ("b", "b --skip-lagging", "lost")]
    {
        let mut subscriber = a.subscribe(&format!("{subscribe} --json"));
        subscriber.signal("STOP");
        assert_eq!(a.feed(&format!("publish {publish} --lines"), lines.as_bytes()).code, Some(0));
        subscriber.signal("CONT");
        assert!(subscriber.wait_for_stdout("missed").contains(cause));
    }
}

#[test]
fn the_log_names_a_stalled_subscription_at_the_capacity() {
    let nodes = Nodes::of("subscription-capacity");
    let mut a = nodes.agent("a", "subscription_capacity = '2MiB'", &["--stall-timeout", "100ms"]);
    let mut subscriber = a.subscribe("feed.* --json");
    subscriber.signal("STOP");
    let lines = ("x".repeat(100_000) + "\n").repeat(60);
    assert_eq!(a.feed("publish feed.a --lines", lines.as_bytes()).code, Some(0));
    assert!(a.process.wait_for_stderr("--subscription-capacity").contains("feed.*"));
    subscriber.signal("CONT");
    assert!(subscriber.wait_for_stdout("missed").contains("unread"));
}
