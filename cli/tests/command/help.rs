//! The grouped list of subcommands, the short help, and shell completions.

use std::process::Command;

use crate::process::{Running, finish, piped};

/// The headings and the subcommands of this build.
fn expected() -> Vec<(&'static str, &'static str)> {
    let mut groups = vec![(
        "Run and operate a cluster",
        "run status reachability members events send kv publish subscribe query stats owner tag gauge search keygen keys replay",
    )];
    if cfg!(feature = "checker") {
        groups.push(("Check protocols", "check exact explore"));
        groups.push(("Simulate", "simulate stress"));
        groups.push(("Try it on this host", "demo cluster"));
    } else if cfg!(feature = "stress") {
        groups.push(("Simulate", "stress"));
    }
    groups.push(("Other", "completions help"));
    groups
}

/// The words that bash offers for the last one of a command line.
fn completed_by_bash(line: &str) -> Vec<String> {
    let script = finish(&["completions", "bash"]).out;
    let driver = r#"
        COMP_WORDS=($LINE) && COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
        _rumormill rumormill "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}"
        echo "${COMPREPLY[@]}"
    "#;
    let mut bash = piped(Command::new("bash"));
    bash.env("LINE", line);
    let mut bash = Running::of(bash);
    bash.write_stdin((script + driver).as_bytes());
    bash.close_input();
    let finished = bash.finish();
    assert_eq!((finished.code, &finished.err[..]), (Some(0), ""), "{finished:?}");
    finished.out.split_whitespace().map(String::from).collect()
}

#[test]
fn the_help_lists_every_subcommand_once_under_its_use() {
    let texts = [finish(&["--help"]).out, finish(&["-h"]).out, finish(&["help"]).out];
    for text in texts.into_iter().chain([finish(&[]).err]) {
        let blocks = text.split("\n\n").skip_while(|block| !block.starts_with("Usage:")).skip(1);
        let groups = blocks.take_while(|block| !block.starts_with("Options:")).map(|block| {
            let (heading, rows) = block.split_once(":\n").expect("a heading and its rows");
            let rows = rows.lines().map(|row| row.trim().split_once("  ").expect("a summary").0);
            (heading, rows.collect::<Vec<_>>())
        });
        let expected = expected().into_iter().map(|(it, names)| (it, names.split(' ').collect()));
        assert_eq!(groups.collect::<Vec<_>>(), expected.collect::<Vec<_>>(), "{text}");
        assert!(text.contains("Options:\n") && text.contains("--version"), "{text}");
    }
}

#[test]
fn the_short_help_of_run_has_a_line_for_each_everyday_flag() {
    let help = finish(&["run", "-h"]).out;
    for line in help.lines() {
        let is_continued = line.starts_with(' ') && !line.trim().starts_with('-');
        assert!(line.len() <= 100 && !is_continued, "shorten it, or set `hide_short_help`: {line}");
    }
    assert!(help.lines().count() <= 45 && help.contains("\nEncryption:\n"), "{help}");
}

#[test]
fn every_shell_gets_a_script_with_the_subcommands_of_this_build() {
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        let script = finish(&["completions", shell]);
        assert_eq!((script.code, &script.err[..]), (Some(0), ""), "{shell}");
        for name in expected().into_iter().flat_map(|(_, names)| names.split(' ')) {
            assert!(script.out.contains(name), "{shell} lacks {name}");
        }
        assert_eq!(script.out.contains("max-states"), cfg!(feature = "checker"), "{shell}");
    }
    let unknown = finish(&["completions", "csh"]);
    assert!(unknown.error().contains("bash, elvish, fish, powershell, zsh"), "{unknown:?}");
}

#[test]
fn bash_completes_subcommands_flags_and_values() {
    assert_eq!(completed_by_bash("rumormill mem"), ["members"]);
    assert_eq!(completed_by_bash("rumormill keys rotate --without-"), ["--without-failed"]);
    assert_eq!(completed_by_bash("rumormill run --preset w"), ["wide"]);
}
