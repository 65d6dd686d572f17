//! The manual's commands that need no running node: they succeed, and print what the manual quotes.

use crate::process::finish;

/// The subcommands whose output is the same in every run, apart from durations.
const DETERMINISTIC: [&str; 3] = ["check", "exact", "simulate"];

/// The arguments of a command line, if it runs one of the deterministic subcommands.
fn arguments(line: &str) -> Option<Vec<&str>> {
    let programs = ["rumormill ", "cargo run -- ", "target/demo/rumormill "];
    let words = programs.iter().find_map(|program| line.strip_prefix(program))?;
    let words: Vec<_> = words.split(' ').collect();
    DETERMINISTIC.contains(&words[0]).then_some(words)
}

fn output(arguments: &[&str]) -> String {
    let finished = finish(arguments);
    assert_eq!(finished.code, Some(0), "{arguments:?}: {finished:?}");
    finished.out
}

/// The first quoted line that the output lacks, or has out of order. A line `…` marks an omission.
fn first_stale_line<'a>(quoted: &'a str, output: &str) -> Option<&'a str> {
    let mut printed = output.lines().map(str::trim_end);
    quoted.lines().filter(|line| line.trim() != "…").find(|line| !printed.any(|it| it == *line))
}

/// Runs the command at the top of each `console` block, and compares its output with the block.
fn assert_quotes_are_current(page: &str) {
    let mut checked = 0;
    for block in page.split("```").filter_map(|it| it.strip_prefix("console\n$ ")) {
        let (command, quoted) = block.split_once('\n').expect("a whole line");
        let Some(arguments) = arguments(command) else { continue };
        let output = output(&arguments);
        assert_eq!(first_stale_line(quoted, &output), None, "`{command}` prints:\n{output}");
        checked += 1;
    }
    assert!(checked > 0, "the page quotes no output");
}

#[test]
fn quoted_verdicts_and_probabilities_are_current() {
    assert_quotes_are_current(include_str!("../../../README.md"));
    assert_quotes_are_current(include_str!("../../../docs/check/probabilities.md"));
    assert_quotes_are_current(include_str!("../../../docs/evidence/as-printed.md"));
}

#[test]
fn quoted_statistics_are_current() {
    assert_quotes_are_current(include_str!("../../../docs/check/simulating.md"));
}

#[test]
fn changed_and_reordered_lines_are_stale() {
    assert_eq!(first_stale_line("a\n…\nc", "a\nb\nc"), None);
    assert_eq!(first_stale_line("a\nb", "a\nb, reworded"), Some("b"));
    assert_eq!(first_stale_line("b\na", "a\nb"), Some("a"));
}

#[test]
fn the_commands_that_lead_from_the_paper_to_the_code_succeed() {
    let rows =
        include_str!("../../../docs/check/paper.md").lines().filter(|line| line.starts_with('|'));
    let commands: Vec<_> = rows.flat_map(|row| row.split('`')).filter_map(arguments).collect();
    assert!(!commands.is_empty());
    for arguments in commands {
        output(&arguments);
    }
}
