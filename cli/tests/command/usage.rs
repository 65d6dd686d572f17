//! Help, and errors in the usage.

use crate::process::{Running, command, finish, folder};

/// Whether this build leaves the subcommand out.
fn is_left_out(subcommand: &str) -> bool {
    !cfg!(feature = "checker")
        && ["check", "cluster", "demo", "exact", "explore", "simulate"].contains(&subcommand)
}

#[test]
fn every_subcommand_explains_itself() {
    for subcommand in ["demo", "check", "simulate", "explore", "run", "search", "replay"] {
        let help = finish(&[subcommand, "--help"]);
        if is_left_out(subcommand) {
            assert!(help.error().contains("with its default features"), "{help:?}");
            continue;
        }
        assert_eq!((help.code, &help.err[..]), (Some(0), ""));
        assert!(help.out.contains("--json"), "{}", help.out);
        assert!(finish(&["--help"]).out.contains(&format!("  {subcommand} ")));
    }
    assert_eq!(finish(&["--version"]).code, Some(0));
}

#[test]
fn without_a_subcommand_the_help_is_shown_and_it_is_an_error() {
    let bare = finish(&[]);
    assert_eq!((bare.code, &bare.out[..]), (Some(2), ""));
    assert!(bare.err.contains("Usage:"), "{}", bare.err);
}

#[test]
fn an_error_is_one_line_that_says_what_to_do() {
    let long = "x".repeat(33);
    let wrong: &[(&[&str], &str)] = &[
        (&["kv", "set", "a", "1"], "a similar subcommand exists: 'put'"),
        (&["tag", "rm", "role"], "a similar subcommand exists: 'delete'"),
        (&["send", "hello", "--share", "half"], "such as 0.5"),
        (&["send", "hello", "--at-least", "-1"], "a whole number from 1 to"),
        (&["check", "cyclon"], "similar suites: cyclon-"),
        (&["check", "cyclon-99"], "similar suites: cyclon-"),
        (&["check", "SWIM"], "similar suites: membership-"),
        (&["dance"], "try '--help'"),
        (&["check", "--lsit"], "'--list'"),
        (&["check", "waltz"], " check --list` lists the suites"),
        (&["explore", "waltz"], " check --list` lists the suites"),
        (&["explore"], "<SUITE>"),
        (&["explore", "push-3", "--at", "192.0.2.1:80"], "--at"),
        (&["replay"], "<FILE>"),
        (&["demo", "--nodes", "1"], "choose a number from 2 to 250"),
        (&["demo", "--nodes", "-5"], "choose a number from 2 to 250"),
        (&["demo", "--loss", "91"], "choose a number from 0 to 90"),
        (&["demo", "--loss", "-1"], "choose a number from 0 to 90"),
        (&["demo", "--period-ms", "1"], "choose a number from 20 to 10000"),
        (&["demo", "--seed", "-1"], "choose a whole number, 0 or more"),
        (&["check", "--max-states", "-1"], "choose a whole number, 0 or more"),
        (&["check", "--max-memory", "-1"], "such as 500M or 4G"),
        (&["exact", "--rounds", "-1"], "choose a number from 0 to 1000"),
        (&["cluster", "--nodes", "-5"], "choose a number from 2 to 250"),
        (&["simulate", "push", "--runs", "-1"], "from 1 to 10000000"),
        (&["simulate", "push", "--nodes", "-5,3"], "from 2 to 1000000"),
        (&["demo", "--message", &"x".repeat(2000)], "at most"),
        (&["run", "--bind", "localhost"], "<IP:PORT>"),
        (
            &["run", "--insecure", "--in-memory", "--bind", "192.0.2.1:7000"],
            "choose one of its own",
        ),
        (&["run", "--label", &long], "at most 32"),
        (&["run", "--fanout-margin", "-33"], "from -32 to 32"),
        (&["run", "--fanout-margin", "NaN"], "from -32 to 32"),
        (&["run", "--max-datagram", "100"], "to 65507"),
        (&["run", "--max-datagram", "65508"], "to 65507"),
    ];
    for (arguments, advice) in wrong.iter().filter(|(arguments, _)| !is_left_out(arguments[0])) {
        let finished = finish(arguments);
        assert!(finished.error().contains(advice), "{arguments:?}: {finished:?}");
    }
}

#[test]
fn an_invalid_log_filter_is_an_error() {
    for wrong in ["((", "loud", "rumormill=loud"] {
        let mut keygen = command(&["keygen"]);
        keygen.env("RUMORMILL_LOG", wrong);
        let refused = Running::of(keygen).finish();
        assert!(refused.error().contains(&format!("not a valid filter: {wrong};")), "{refused:?}");
    }
}

#[cfg(all(target_os = "linux", feature = "checker"))]
#[test]
fn an_output_that_cannot_be_written_is_an_error() {
    let commands: [&[&str]; 4] = [
        &["check", "--list"],
        &["check", "--list", "--json"],
        &["simulate", "push", "--nodes", "8", "--runs", "3"],
        &["cluster", "--nodes", "3", "--period-ms", "50"],
    ];
    for arguments in commands {
        let full = std::fs::OpenOptions::new().write(true).open("/dev/full").expect("a device");
        let mut unwritten = command(arguments);
        unwritten.stdout(full);
        let unwritten = Running::of(unwritten).finish();
        assert_eq!(unwritten.code, Some(2), "{unwritten:?}");
        let words = "error: cannot write to the standard output: ";
        assert!(unwritten.err.contains(words), "{unwritten:?}");
    }
}

#[test]
fn an_error_in_a_file_of_settings_names_the_file_its_line_and_the_key() {
    let wrong = [
        ("peer = [\"127.0.0.1:1\"]", "line 1: unknown field `peer`"),
        (
            "seed = 1\n\nlabel = 3",
            "line 3: invalid type: integer `3`, expected a string, in `label`",
        ),
        (
            "join = [\n  \"127.0.0.1:1\",\n  \"home:0\",\n]",
            "line 3: give a port from 1 to 65535, such as home:7101, in `join`",
        ),
        ("size = 0", "in `size`"),
        ("gossip_interval = -1", "in `gossip_interval`"),
        ("seed = 1\nlabel = \"a", "line 2: "),
    ];
    let file = folder("wrong-settings").join("node.toml");
    let path = file.to_str().expect("a path of ASCII");
    for (text, complaint) in wrong {
        std::fs::write(&file, text).expect("a file of the test");
        let finished = finish(&["run", "--config", path]);
        assert!(finished.error().contains(path), "{finished:?}");
        assert!(finished.error().contains(complaint), "{finished:?}");
    }
    let missing = finish(&["run", "--config", "/nowhere/node.toml"]);
    assert!(missing.error().starts_with("cannot read /nowhere/node.toml"), "{missing:?}");
}

#[test]
fn a_tag_that_looks_like_several_gets_a_warning() {
    for (tag, is_suspect) in [("role=web,zone=a", true), ("roles=web,db", false)] {
        let checked = finish(&["run", "--check-config", "--tag", tag]);
        assert_eq!(checked.code, Some(0), "{checked:?}");
        assert_eq!(checked.err.contains("is a single tag"), is_suspect, "{checked:?}");
    }
}

#[test]
#[cfg(not(feature = "srv"))]
fn a_seed_from_srv_records_names_the_missing_feature() {
    let refused = finish(&["run", "--check-config", "--join", "dnssrv+_gossip._udp.example.org"]);
    assert!(refused.code == Some(2) && refused.err.contains("the feature `srv`"), "{refused:?}");
}
