//! `rumormill gauge`, `stats` and `tag`.

use serde_json::{Value, json};

use super::Nodes;
use crate::operation::http::{get, server};

#[test]
fn gauges_are_aggregated_by_tag_and_silent_members_are_named() {
    let nodes = Nodes::of("stats");
    let [a, b, c] = nodes.agents(["tag = ['zone=x']", "tag = ['zone=x']", ""]);
    assert!(a.output("stats depth", 1).contains("3 of 3 members answered, 3 without the gauge"));
    for (agent, value) in [(&a, "-2.5"), (&b, "61"), (&c, "3")] {
        agent.output(&format!("gauge set depth {value}"), 0);
    }
    let expected = "zone    members   sum  mean   min  max\n\
                    (none)   1 of 1     3  3.00     3    3 (c)\n\
                    x        2 of 2  58.5  29.2  -2.5   61 (b)\n\
                    (all)    3 of 3  61.5  20.5  -2.5   61 (b)\n\
                    3 of 3 members answered; the values are ";
    let table = a.output("stats depth --by zone", 0);
    assert!(table.starts_with(expected), "{table}");

    let mut watch = c.start("stats depth --tag zone=x --json --watch 20ms");
    let first: Value = serde_json::from_str(&watch.wait_for_stdout("")).expect("a line of JSON");
    assert_eq!(
        (&first["total"]["sum"], &first["total"]["min"]["name"]),
        (&json!(58.5), &json!("a"))
    );
    b.output("gauge delete depth", 0);
    watch.wait_for_stdout(r#""sum":-2.5"#);

    drop(c);
    let partial = a.output("stats depth --all --within 1s", 4);
    assert!(partial.contains(" of 3 members answered") && partial.ends_with("c\n"), "{partial}");
}

#[test]
fn gauges_are_in_the_status_and_the_metrics_unless_they_are_refused() {
    let nodes = Nodes::of("gauges");
    let (_node, _, site) = server(&nodes, &[]);
    let set = |name, value| nodes.ask(&["gauge", "set", name, value, "--json"], "");
    assert_eq!(set("a\"b\\", "-1e-3").json(), json!({"a\"b\\": -0.001}));
    for value in ["NaN", "inf", "-inf", "1e21"] {
        assert!(set("a", value).error().contains("give a finite number"), "{value}");
    }
    assert!(set("a b", "1").error().contains("remove white space"));
    assert!(nodes.ask(&["status"], "").out.ends_with("gauges: a\"b\\=-0.001\n"));
    assert!(get(&site, "/metrics").2.contains("\nrumormill_gauge{name=\"a\\\"b\\\\\"} -0.001\n"));
}

#[test]
fn tags_spread_and_a_reload_changes_only_those_that_changed_in_the_file() {
    let nodes = Nodes::of("set-tags");
    let [mut a, b] = nodes.agents(["tag = ['kept=1', 'deleted=1', 'changed=1', 'gone=1']", ""]);
    a.output("tag set kept=2 changed=2 new=2", 0);
    a.output("tag delete deleted unknown", 0);
    a.refuses(&format!("tag set fits=1 long={}", "x".repeat(2000)), "bytes");
    let tags = json!({"kept": "2", "changed": "2", "new": "2", "gone": "1"});
    assert_eq!(a.ask("tag list --json").json(), tags);
    nodes.wait_for(&b.at, "the tags", |status| {
        status["members"]
            .as_array()
            .is_some_and(|all| all.iter().any(|member| member["tags"] == tags))
    });

    nodes.configure("a", "tag = ['kept=1', 'deleted=1', 'changed=3']");
    a.process.signal("HUP");
    a.process.wait_for_stderr("reloaded: tag");
    assert_eq!(a.output("tag", 0), "changed=3\nkept=2\nnew=2\n");
}
