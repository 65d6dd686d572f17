//! Signals, the log, and the check of the settings.

use std::fs;
use std::io::Write;
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;

use pty_process::blocking::open;
use serde_json::Value;

use super::Nodes;
use crate::process::{Lines, Running, folder, for_terminal, piped};

#[test]
fn a_hang_up_reloads_the_settings_that_can_change() {
    let nodes = Nodes::of("reloading");
    let file = folder("reloaded-settings").join("node.toml");
    fs::write(&file, "value = 1.0\nlabel = \"a\"\n").expect("a file of the test");
    let path = file.to_str().expect("a path of ASCII");
    let (mut node, _) = nodes.node(&["--config", path]);
    fs::write(&file, "value = 5.0\nlabel = \"b\"\nlog_level = \"info\"\n").expect("our file");
    node.signal("HUP");
    node.wait_for_stderr("reloaded: log_level, value");
    node.wait_for_stderr("changed only by a restart: label");
    node.wait_for_stderr("the values are 5 on average");
    node.signal("HUP");
    node.wait_for_stderr("changed only by a restart: label");
    fs::write(&file, "value = 5.0\nlabel = 7\n").expect("our file");
    node.signal("HUP");
    let error = node.wait_for_stderr("the settings are unchanged: cannot use ");
    assert!(error.contains("line 2"), "{error}");
    let ended = node.end("TERM");
    assert!(!ended.err.contains("no setting has changed"), "{ended:?}");
}

#[test]
fn a_reload_names_a_refused_setting_and_applies_the_others() {
    let nodes = Nodes::of("refused-reload");
    let file = folder("refused-settings").join("node.toml");
    fs::write(&file, "").expect("a file of the test");
    let (mut node, _) = nodes.node(&["--config", file.to_str().expect("a path of ASCII")]);
    // The long tag and the long name each fit into a member's metadata, but not together.
    let long = "x".repeat(120);
    assert_eq!(nodes.ask(&["tag", "set", &format!("a={long}")], "").code, Some(0));
    fs::write(&file, format!("name = \"{long}\"\nlog_level = \"info\"")).expect("our file");
    node.signal("HUP");
    node.wait_for_stderr("not reloaded: name: ");
    node.wait_for_stderr("reloaded: log_level\n");
    assert!(!node.end("TERM").err.contains("unchanged"));
}

#[test]
fn a_reload_names_a_change_that_a_flag_overrides() {
    let nodes = Nodes::of("overridden-reloading");
    let file = folder("overridden-settings").join("node.toml");
    fs::write(&file, "value = 1").expect("a file of the test");
    let path = file.to_str().expect("a path of ASCII");
    let (mut node, _) = nodes.node(&["--config", path, "--name", "a", "--value", "2"]);
    fs::write(&file, "value = 1\nname = \"b\"").expect("our file");
    node.signal("HUP");
    node.wait_for_stderr("not reloaded: name: a flag or a variable overrides the file");
    assert!(!node.end("TERM").err.contains("not reloaded: value"));
}

#[test]
fn a_node_whose_lines_wait_for_room_joins_through_new_seeds() {
    let nodes = Nodes::of("full-reloading");
    let file = folder("full-reloaded-settings").join("node.toml");
    fs::write(&file, "").expect("a file of the test");
    let (mut full, at) = nodes.node(&["--config", file.to_str().expect("a path of ASCII")]);
    nodes.fill(&mut full, &at);
    full.write_stdin(b"the last line\n");
    let (mut seed, at_seed) = nodes.node(&[]);
    fs::write(&file, format!("join = [\"{at_seed}\"]")).expect("our file");
    full.signal("HUP");
    seed.wait_for_stdout("the last line");
}

#[test]
fn no_signal_destroys_a_recording() {
    let nodes = Nodes::of("recorded-signals");
    let trace = folder("recorded-signals-trace").join("node.trace");
    let path = trace.to_str().expect("a path of ASCII");
    let (mut node, _) = nodes.node(&["--record", path]);
    for signal in ["USR1", "USR2", "ALRM", "PROF", "IO", "PIPE", "XFSZ"] {
        node.signal(signal);
    }
    node.signal("HUP");
    node.wait_for_stderr("reloaded: no setting has changed");
    node.signal("QUIT");
    let finished = node.finish();
    assert!(finished.code == Some(0) && finished.err.contains("recorded; "), "{finished:?}");
    assert_eq!(nodes.ask(&["replay", path], "").code, Some(0));
    let of_linux = [("PWR", 0), ("RTMIN", 0), ("RTMAX", 0)];
    let of_linux = if cfg!(target_os = "linux") { &of_linux[..] } else { &[] };
    // A supervisor restarts a node that exits with an error.
    for &(signal, code) in [("ABRT", 2), ("XCPU", 2)].iter().chain(of_linux) {
        let (node, _) = nodes.node(&["--record", path]);
        node.signal(signal);
        let finished = node.finish();
        let is_recorded = finished.code == Some(code) && finished.err.contains("recorded; ");
        assert!(is_recorded, "{signal}: {finished:?}");
        let is_named = finished.err.contains(&format!("error: shut down by SIG{signal}"));
        assert_eq!(is_named, code != 0, "{signal}: {finished:?}");
    }
}

#[test]
fn a_recording_above_the_limit_of_files_is_an_error() {
    let trace = folder("limited-recording").join("node.trace");
    let node = "ulimit -f 8; exec \"$0\" run --record \"$1\"";
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", node, env!("CARGO_BIN_EXE_rumormill")]).arg(&trace);
    shell.env("RUMORMILL_SOCKETS", folder("limited-sockets").join("sockets"));
    let mut node = Running::of(piped(shell));
    node.wait_for_stderr("listening on");
    node.write_stdin(&[&[b'a'; 100_000][..], b"\n"].concat());
    node.wait_for_stderr("waiting for a peer");
    node.signal("TERM");
    let finished = node.finish();
    let error = "node.trace: File too large";
    assert!(finished.code == Some(2) && finished.err.contains(error), "{finished:?}");
    assert!(!trace.exists());
}

#[test]
fn a_node_ends_with_its_terminal_and_writes_its_recording() {
    let trace = folder("closed-terminal").join("node.trace");
    let (mut keys, end) = open().expect("a pseudo-terminal");
    let node = for_terminal(env!("CARGO_BIN_EXE_rumormill"));
    // Alone by design, the node owes the line to nobody, whether or not it reads it before the hang-up.
    let node = node.args(["run", "--expected-size=1", "--record"]).arg(&trace);
    let mut node = node.spawn(end).expect("a node");
    let screen = std::os::fd::AsFd::as_fd(&keys).try_clone_to_owned().expect("another handle");
    let mut screen = Lines::of(fs::File::from(screen));
    screen.wait_for("listening on ");
    // The thread that reads the screen has the last handle, and ends with the next line.
    drop(screen);
    keys.write_all(b"a line\n").expect("the terminal is open");
    drop(keys);
    let status = node.wait().expect("a process of ours");
    assert_eq!((status.code(), status.signal()), (Some(0), None));
    assert!(trace.exists());
}

#[test]
fn a_node_under_nohup_survives_its_terminal() {
    let (keys, end) = open().expect("a pseudo-terminal");
    let node = for_terminal("nohup").args([env!("CARGO_BIN_EXE_rumormill"), "run"]);
    let mut node = node.stdout(Stdio::null()).stderr(Stdio::piped()).spawn(end).expect("a node");
    let mut log = Lines::of(node.stderr.take().expect("a pipe"));
    log.wait_for("listening on ");
    drop(keys);
    log.wait_for("reloaded: no setting has changed");
    node.kill().and_then(|()| node.wait()).expect("a process of ours");
}

#[test]
fn log_lines_have_time_and_level() {
    let nodes = Nodes::of("log-forms");
    let (node, _) = nodes.node(&["--log-format", "json"]);
    for line in node.end("TERM").err.lines() {
        let line: Value = serde_json::from_str(line).expect("a JSON object in each line");
        assert!(line["timestamp"].is_string() && line["message"].is_string(), "{line}");
        assert_eq!(line["level"], "INFO");
    }
    let (mut node, _) = nodes.node(&["--log-format", "text", "--join", "127.0.0.1:1"]);
    let warning = node.wait_for_stderr("cannot join through 127.0.0.1:1");
    assert!(warning.starts_with("20") && warning.contains(" WARN "), "{warning}");
    node.write_stdin(b"a line\n");
    node.wait_for_stderr("waiting for a peer");
    let ended = node.end_with_loss();
    assert!(ended.err.contains(" WARN rumormill: not sent: no other node"), "{ended:?}");
    let quiet = ["--log-format", "text", "--log-level", "error", "--check-config"];
    let quiet = nodes.ask(&[&["run"], &quiet[..]].concat(), "");
    assert_eq!((quiet.code, &quiet.err[..]), (Some(0), ""));
}

#[test]
fn the_reason_of_the_end_is_in_the_log() {
    let nodes = Nodes::of("logged-ends");
    let (node, at) = nodes.node(&[]);
    let fail = |flags: &[&str]| {
        let failed = nodes.ask(&[&["run", "--log-format", "json"], flags].concat(), "");
        assert_eq!(failed.code, Some(2), "{failed:?}");
        failed.err
    };
    let long = "x".repeat(33);
    for (flags, reason) in [
        (["--bind", &at], "is in use"),
        (["--share", "/none"], "/none"),
        (["--config", "/none"], "cannot read /none"),
        (["--label", &long], "at most 32"),
    ] {
        let line: Value = serde_json::from_str(&fail(&flags)).expect("one line of JSON");
        let says_it = line["message"].as_str().is_some_and(|it| it.contains(reason));
        assert!(line["level"] == "ERROR" && says_it, "{line}");
    }
    assert!(fail(&["--log-level", "off", "--bind", &at]).starts_with("error: "));
    node.end("TERM");
}

#[test]
fn settings_are_checked_without_a_start() {
    let nodes = Nodes::of("checked-settings");
    let file = folder("checked-file").join("node.toml");
    let path = file.to_str().expect("a path of ASCII");
    let check = |content: &str| {
        fs::write(&file, content).expect("a file of the test");
        nodes.ask(&["run", "--check-config", "--config", path], "")
    };
    let right = check("bind = \"127.0.0.1:7101\"\nhttp = \"127.0.0.1:8080\"\n");
    assert_eq!((right.code, &right.err[..]), (Some(0), "the settings are valid\n"));
    let open = check("bind = \"192.0.2.1:7101\"\ninsecure = true\nin_memory = true\n");
    assert!(open.code == Some(0) && open.err.contains("without a key"), "{open:?}");
    let trace = file.with_file_name("none/a.trace");
    for (wrong, reason) in [
        ("view = 0", "line 1: give a whole number from 1 to 250, in `view`"),
        ("max_datagram = 1.5", "give a whole number from 233 to 65507"),
        ("bind = \"localhost:21001\"", "give an IP address and a port, such as 127.0.0.1:7101"),
        ("http_host = [\"http://foo/\"]", "`http://foo/` in --http-host is not a host name"),
        ("advertise = \"203.0.113.0/30\"", "must advertise"),
        ("log_level = \"loud\"", "--log-level is not a valid filter: loud"),
        ("http = \"127.0.0.1:80\"\nhttp_token_file = \"/none\"", "cannot read /none"),
        ("share = \"/none\"", "/none"),
        ("colour = 1", "unknown field `colour`"),
        (&format!("record = {trace:?}\nshare = \"/none\""), "the directory /none"),
        ("join = \"127.0.0.1:7101\"", "expected a list in square brackets, in `join`"),
    ] {
        let refused = check(wrong);
        assert!(refused.error().contains(reason), "{refused:?}");
    }
    assert!(!file.with_file_name("none").exists(), "a check creates no directory");
    // Errors are reported in stages: syntax, then single settings, then conflicts between settings.
    for (wrong, reasons) in [
        ("seed = \nlabel = a\nview = \nhot 3\n", ["line 1: ", "line 2: ", "line 3: ", "line 4: "]),
        (
            "view = 0\nlabel = 7\nhot = 0\ncolour = 1\n",
            ["line 1: ", "line 2: ", "line 3: ", "unknown field `colour`"],
        ),
        (
            "name = \"\"\nlog_level = \"loud\"\nhttp = \"0.0.0.0:80\"\nshare = \"/none\"\n",
            ["the name is empty", "filter: loud", "/none", "give a token with"],
        ),
    ] {
        let refused = check(wrong);
        assert_eq!((refused.code, refused.err.lines().count()), (Some(2), 4), "{refused:?}");
        for (line, reason) in refused.err.lines().zip(reasons) {
            assert!(line.starts_with("error: ") && line.contains(reason), "{refused:?}");
        }
    }
}
