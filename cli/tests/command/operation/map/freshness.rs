//! The warnings and refusals of reads on a node that is cut off.

use super::{Nodes, members};

const READS: [&str; 6] =
    ["kv get a", "kv list", "members", "owner a", "stats a --member n1", "query a --member n1"];

#[test]
fn every_read_warns_or_refuses_while_the_node_is_cut_off() {
    let nodes = Nodes::of("kv-freshness");
    let (_node, at) =
        nodes.node(&["--expected-size", "1", "--name", "n1", "--tag", "placement.work=1"]);
    let words = |line: &'static str| Vec::from_iter(line.split(' ').chain(["--node", &at[..]]));
    let ask = |line, flag| nodes.ask(&[words(line), vec![flag]].concat(), "");
    nodes.wait_for(&at, "a fresh map", |status| status["map_stale"].is_null());
    ask("kv put a 1", "--json");
    let fresh = READS.map(|read| ask(read, "--refuse-stale"));
    assert!(fresh.iter().all(|it| it.code != Some(2) && !it.err.contains("stale")), "{fresh:?}");

    let (other, _) = nodes.node(&["--join", &at]);
    nodes.wait_for(&at, "the other node", |status| members(status, "alive") == 2);
    drop(other);
    nodes.wait_for(&at, "the failure", |status| status["stale"]["cause"] == "isolated");
    for (read, fresh) in READS.into_iter().zip(fresh) {
        let marked = ask(read, "--json");
        assert!(marked.code == fresh.code && marked.err.contains("may be stale"), "{marked:?}");
        assert!(read == "members" || marked.json()["stale"]["cause"] == "isolated", "{marked:?}");
    }
    for read in READS.into_iter().chain(["kv watch", "keys"]) {
        assert!(ask(read, "--refuse-stale").error().contains("may be stale"), "{read}");
    }

    let mut watch = nodes.start(&words("kv watch --freshness"));
    watch.wait_for_stdout("stale\tisolated");
    ask("members forget --failed", "--force");
    watch.wait_for_stdout("fresh");
}
