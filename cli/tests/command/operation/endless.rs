//! Subcommands whose input never ends.

use std::fs::File;

use super::Nodes;
use crate::process::Running;

fn reading_zeros(nodes: &Nodes, line: &str) -> Running {
    let mut command = nodes.command(&line.split(' ').collect::<Vec<_>>());
    command.stdin(File::open("/dev/zero").expect("a source of zeros"));
    Running::of(command)
}

#[test]
fn an_endless_input_is_refused_with_its_cause() {
    let nodes = Nodes::of("endless-input");
    let (_node, _) = nodes.node(&[]);
    for (line, reason) in [
        ("send", "line 1 is longer than 1048576 bytes"),
        ("publish a --lines", "line 1 is longer than 1048576 bytes"),
        ("publish a", "more than 1048576 bytes"),
        ("kv put a", "more than 1048576 bytes"),
        ("kv import", "nothing was imported: line 1 is not valid text"),
        ("replay /dev/zero", "this is not a trace"),
    ] {
        let refused = reading_zeros(&nodes, line).finish();
        assert!(refused.error().contains(reason), "{line}: {refused:?}");
    }
}

#[test]
fn a_node_warns_of_a_line_before_its_end() {
    let nodes = Nodes::of("endless-line");
    let mut node = reading_zeros(&nodes, "run --bind 127.0.0.1:0");
    node.wait_for_stderr("the line is too long; it has at least");
    node.end("TERM");
}
