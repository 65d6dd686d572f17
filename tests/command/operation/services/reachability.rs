//! `rumormill reachability`.

use serde_json::Value;

use super::Nodes;

#[test]
fn the_conclusion_comes_first_and_a_silent_member_fails_the_test() {
    let nodes = Nodes::of("reachability");
    let [a, _b, c] = nodes.agents(["", "", ""]);
    let text = a.output("reachability", 0);
    assert!(text.starts_with("all 3 members reach each other\n\nfrom \\ to  a "), "{text}");

    drop(c);
    let result: Value =
        serde_json::from_str(&a.output("reachability --json", 1)).expect("it is JSON");
    assert_eq!(
        (&result["untested"][0]["name"], &result["links"][0][1]["sent"]),
        (&"c".into(), &36.into())
    );
}
