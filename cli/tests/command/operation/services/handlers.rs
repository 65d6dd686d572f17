//! The programs that a node runs for its events.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use super::{Agent, Nodes};
use crate::process::{Lines, Running};
use crate::run::address;

/// A handler whose program is a shell script.
fn handler(settings: &str, script: &str) -> String {
    format!("[[handler]]\n{settings}\ncommand = ['sh', '-c', '''{script}''']\n")
}

impl Nodes {
    /// Creates a named pipe in the working directory of the handlers.
    fn pipe(&self, name: &str) {
        assert!(Command::new("mkfifo").arg(self.path(name)).status().expect("mkfifo").success());
    }

    /// Creates the pipe `log`, which stays open between its writers.
    fn log(&self) -> Lines {
        self.pipe("log");
        Lines::of(File::options().read(true).write(true).open(self.path("log")).expect("the pipe"))
    }
}

#[test]
fn messages_keys_and_members_are_handled_in_order() {
    let nodes = Nodes::of("handled-events");
    let mut log = nodes.log();
    let print = |variable| format!(r#"echo "$RUMORMILL_EVENT|${variable}|$(cat)" > log"#);
    let handlers = [
        handler("topic = 'jobs.>'", &print("RUMORMILL_TOPIC|$RUMORMILL_MEMBER_NAME")),
        handler("topic = 'bad'", "echo no such job >&2; exit 1"),
        handler("prefix = 'app/'", &print("RUMORMILL_MAP_KEY")),
        handler("members = ['left']", &print("RUMORMILL_MEMBER_NAME")),
    ];
    let [mut a, b] = nodes.agents([&handlers.concat(), ""]);
    nodes.wait_for(&a.at, "the subscriptions", |status| status["services"]["subscriptions"] == 2);

    let lines: String = (0..10).map(|number| format!("{number}; $(exit)\n")).collect();
    assert_eq!(b.feed("publish jobs.$(id) --lines", lines.as_bytes()).code, Some(0));
    for line in lines.lines() {
        assert_eq!(log.wait_for(""), format!("message|jobs.$(id)|b|{line}\n"));
    }
    b.output("publish bad x", 0);
    a.process.wait_for_stderr(
        "the handler of the topic `bad` has failed (message `bad`, b): exit status: 1: no such job",
    );
    assert_eq!(a.ask("status --json").json()["services"]["handler_failures"], 1);

    b.output("kv put other 1", 0);
    b.output("kv put app/mode on", 0);
    assert_eq!(log.wait_for(""), "put|app/mode|on\n");
    b.output("kv delete app/mode", 0);
    assert_eq!(log.wait_for(""), "delete|app/mode|\n");

    b.process.end("TERM");
    assert!(log.wait_for("").starts_with(r#"left|b|{"event":"member","change":"left""#));
}

#[test]
fn the_last_event_about_a_member_that_returns_at_a_new_address_says_that_it_is_up() {
    let nodes = Nodes::of("handled-successor");
    let mut log = nodes.log();
    let print = r#"echo "$RUMORMILL_EVENT|$RUMORMILL_MEMBER_ADDRESS" > log"#;
    let [a, b] = nodes.agents([&handler("members = ['recovered', 'failed']", print), ""]);
    let new = nodes.agent("b", "", &["--join", &a.at]);
    nodes.wait_for(&new.at, "its join", |status| status["ready"] == true);

    let old = b.at.clone();
    drop(b);
    log.wait_for(&format!("failed|{old}"));
    assert_eq!(log.wait_for(""), format!("recovered|{}\n", new.at));
}

#[test]
fn handlers_learn_that_the_node_is_cut_off() {
    let nodes = Nodes::of("stale-handlers");
    let mut log = nodes.log();
    let print = r#"echo "$RUMORMILL_EVENT|$RUMORMILL_STALE" > log"#;
    let handlers = [handler("prefix = 'app/'", print), handler("members = ['failed']", print)];
    let [a, b] = nodes.agents([&handlers.concat(), ""]);
    nodes.wait_for(&a.at, "a fresh map", |status| status["map_stale"].is_null());
    a.output("kv put app/mode on", 0);
    assert_eq!(log.wait_for(""), "put|\n");

    drop(b);
    let failed = log.wait_for("");
    assert!(failed.starts_with("failed|") && failed != "failed|\n", "{failed}");
    nodes.wait_for(&a.at, "the isolation", |status| status["map_stale"]["cause"] == "isolated");
    a.output("kv put app/mode off", 0);
    assert_eq!(log.wait_for(""), "put|isolated\n");
}

#[test]
fn a_program_is_relative_to_the_settings_and_inherits_no_secret() {
    let nodes = Nodes::of("handler-environment");
    std::os::unix::fs::symlink("/bin/sh", nodes.path("sh")).expect("a link");
    let settings =
        "[[handler]]\nquery = 'env'\ncommand = ['./sh', '-c', 'env']\nenv = { MODE = 'a b' }";
    let mut run = nodes.command(&["run", "--config", &nodes.configure("a", settings)]);
    run.env("RUMORMILL_KEY", "ab".repeat(32)).env("PASSWORD", "secret");
    let mut process = Running::of(run);
    let mut a = Agent { nodes: &nodes, at: address(&mut process), process };
    let variables = a.output("query env --member a --raw", 0);
    for variable in ["MODE=a b\n", "RUMORMILL_QUERY=env\n", &format!("RUMORMILL_NODE={}\n", a.at)] {
        assert!(variables.contains(variable), "{variables}");
    }
    assert!(!variables.contains("RUMORMILL_KEY") && !variables.contains("PASSWORD"), "{variables}");

    nodes.configure("a", "");
    a.process.signal("HUP");
    a.process.wait_for_stderr("changed only by a restart: handler");
}

#[test]
fn limits_are_errors_and_no_program_makes_a_query_hang() {
    let nodes = Nodes::of("handler-limits");
    let handlers = [
        handler("query = 'slow'\ntimeout = '50ms'", "sleep 300"),
        handler("query = 'endless'", "yes"),
        handler("query = 'short'\nmax_output = 3", "cat"),
        handler("query = 'deaf'", "sleep 300 & head -c 200000 /dev/zero >&2; echo done"),
        handler("query = 'single'\nconcurrency = 1", "mkdir lock && sleep 0.05 && rmdir lock"),
    ];
    let [a] = nodes.agents([&handlers.concat()]);
    assert!(a.output("query slow", 1).contains("killed after 50ms"));
    assert!(a.output("query endless", 1).contains("more than 1048576 bytes"));
    assert!(a.output("query short abc", 0).starts_with("abc   a\n"));
    assert!(a.output("query short abcd", 1).contains("more than 3 bytes"));
    assert!(a.feed("query deaf -", &vec![b'x'; 200_000]).out.starts_with("done   a\n"));
    for query in [(); 4].map(|()| a.start("query single")) {
        assert_eq!(query.finish().code, Some(0));
    }
}

#[test]
fn a_handler_at_its_concurrency_limit_delays_no_other() {
    let nodes = Nodes::of("busy-handler");
    let mut log = nodes.log();
    nodes.pipe("gate");
    let handlers = [
        handler("query = 'hold'\nconcurrency = 1\ntimeout = '1h'", "echo held > log; cat gate"),
        handler("query = 'echo'\nconcurrency = 1", "cat"),
    ];
    let [a] = nodes.agents([&handlers.concat()]);
    let held = a.start("query hold --within 1h");
    log.wait_for("held");
    assert!(a.output("query echo abc", 0).starts_with("abc   a\n"));
    fs::write(nodes.path("gate"), "open").expect("the pipe");
    assert_eq!(held.finish().code, Some(0));
}

#[test]
fn the_process_group_is_killed_when_the_asker_gives_up_or_the_node_stops() {
    let nodes = Nodes::of("killed-handlers");
    nodes.pipe("held");
    let [a] = nodes.agents([&handler(
        "query = 'hold'\ntimeout = '1h'",
        "(echo held; sleep 300) > held & wait",
    )]);
    // The pipe ends when the child of the program is dead.
    let held = || {
        let mut pipe = Lines::of(File::open(nodes.path("held")).expect("the pipe"));
        pipe.wait_for("held");
        pipe
    };
    let query = a.start("query hold --within 2s");
    assert_eq!((held().rest(), query.finish().code), (String::new(), Some(4)));

    let (_query, pipe) = (a.start("query hold --within 1h"), held());
    assert!(a.process.end("TERM").err.contains("runs killed: 1"));
    assert_eq!(pipe.rest(), "");
}

#[test]
fn invalid_handlers_are_refused_with_their_cause() {
    let nodes = Nodes::of("invalid-handlers");
    fs::write(nodes.path("plain"), "").expect("a file of the test");
    fs::set_permissions(nodes.path("plain"), fs::Permissions::from_mode(0o644)).expect("our file");
    let (valid, program) =
        (handler("query = 'a'", ""), |it| format!("[[handler]]\nquery = 'a'\ncommand = {it}"));
    let script = |name, text| {
        fs::write(nodes.path(name), text).expect("a file of the test");
        fs::set_permissions(nodes.path(name), fs::Permissions::from_mode(0o755)).expect("our file");
        format!("[[handler]]\nquery = 'a'\ncommand = ['./{name}']")
    };
    for (settings, cause) in [
        (program("[]"), "handler 1: `command` is empty"),
        (program("'uname -r'"), "a list in square brackets"),
        (program("['uname -r']"), "no program `uname -r` in PATH"),
        (program("['./missing']"), "invalid-handlers/missing; give its path"),
        (program("['./plain']"), "is not executable"),
        (handler("query = 'a.*'", ""), "`query`: the name has a wildcard"),
        (handler("query = 'a'\ntopic = 'a'", ""), "exactly one of"),
        (handler("members = ['died']", ""), "expected one of `joined`"),
        (handler("query = 'a'\ntimeout = 5", ""), "give a time"),
        (handler("query = 'a'\nmax_output = '2MiB'", ""), "at most 1MiB"),
        (valid.replace("[[handler]]", "[handler]"), "[[handler]], in double brackets"),
        (script("crlf", "#!/bin/sh\r\necho\r\n"), "ends with CRLF"),
        (script("bom", "\u{feff}#!/bin/sh\necho\n"), "without a first line such as"),
        (valid.repeat(2), "handler 2: the query `a` has a handler already"),
        (format!("overlay = true\n{valid}"), "which an overlay does not have"),
    ] {
        let refused = nodes.ask(
            &["run", "--check-config", "--insecure", "--config", &nodes.configure("a", &settings)],
            "",
        );
        assert!(refused.error().contains(cause), "{refused:?}");
    }
}

#[test]
fn handlers_need_a_key_even_on_the_loopback() {
    let nodes = Nodes::of("exposed-handlers");
    let settings = nodes.configure("a", &handler("prefix = ''", ""));
    let run = ["run", "--config", &settings];
    assert!(nodes.ask(&run, "").error().contains("accepts unencrypted traffic"));
    let insecure = nodes.ask(&[&run[..], &["--check-config", "--insecure"]].concat(), "");
    assert_eq!(insecure.code, Some(0), "{insecure:?}");
    for (stage, code) in [("--encryption=require", 0), ("--encryption=prefer", 2)] {
        let mut check = nodes.command(&run);
        check.args(["--check-config", stage]).env("RUMORMILL_KEY", "ab".repeat(32));
        let checked = Running::of(check).finish();
        assert!(checked.code == Some(code) && !checked.err.contains("keygen"), "{checked:?}");
    }
}
