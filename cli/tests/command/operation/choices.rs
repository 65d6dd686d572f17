//! A node that other hosts can reach starts only after its user has chosen its key and its storage.
//! Its files and its log keep the users' data private.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use super::{Nodes, members};
use crate::process::{Finished, Running};

const REACHABLE: [&str; 5] = ["run", "--bind", "0.0.0.0:0", "--advertise", "127.0.0.1"];

fn run(nodes: &Nodes, flags: &[&str], variables: &[(&str, &str)]) -> Finished {
    let mut command = nodes.command(&[&REACHABLE, flags].concat());
    command.envs(variables.iter().copied());
    Running::of(command).finish()
}

#[test]
fn one_error_lists_all_missing_choices_at_the_start_and_in_the_check() {
    let nodes = Nodes::of("missing-choices");
    let misspelt = [("RUMORMILL_KEYFILE", "group.key")];
    let refused = run(&nodes, &["--http", "0.0.0.0:0"], &misspelt);
    assert_eq!(refused.code, Some(2));
    for advice in
        ["rumormill keygen", "`insecure`", "`in_memory`", "--http-token-file", "RUMORMILL_KEYFILE"]
    {
        assert!(refused.err.contains(advice), "{advice}: {refused:?}");
    }
    let checked = run(&nodes, &["--http", "0.0.0.0:0", "--check-config"], &misspelt);
    assert!(checked.code == Some(2) && checked.err.ends_with(&refused.err), "{checked:?}");
}

#[test]
fn a_refused_start_changes_nothing_on_the_disk() {
    let nodes = Nodes::of("refused-start");
    let home = nodes.sockets.parent().expect("the folder of the test");
    let data = format!("--data-dir={}/data", home.display());
    let record = format!("--record={}/trace", home.display());
    assert_eq!(run(&nodes, &[&data, &record], &[]).code, Some(2));
    assert_eq!(fs::read_dir(home).expect("the folder of the test").count(), 0);
}

#[test]
fn each_way_to_choose_is_accepted() {
    let nodes = Nodes::of("made-choices");
    let key = "ab".repeat(32);
    let data = format!("--data-dir={}", nodes.sockets.with_file_name("data").display());
    let upgrade = [("RUMORMILL_INSECURE", "true"), ("RUMORMILL_IN_MEMORY", "true")];
    for (flags, variables, code) in [
        (&[][..], &upgrade[..], 0),
        (&[], &upgrade[..1], 2),
        (&[], &upgrade[1..], 2),
        (&["--in-memory"], &[("RUMORMILL_INSECURE", "false")], 2),
        (&["--insecure", "--scheduler=partial-seeds"], &[], 0),
        (&["--insecure", "--overlay"], &[], 0),
        (&[&data], &[("RUMORMILL_KEY", &key)], 0),
    ] {
        let checked = run(&nodes, &[flags, &["--check-config"]].concat(), variables);
        assert_eq!(checked.code, Some(code), "{flags:?}, {variables:?}: {checked:?}");
    }
}

#[test]
fn a_client_that_other_hosts_can_reach_needs_a_key_or_must_be_insecure() {
    let nodes = Nodes::of("keyless-client");
    let search =
        ["search", "a", "--via", "127.0.0.1:1", "--bind", "0.0.0.0:0", "--join-timeout=10ms"];
    assert!(nodes.ask(&search, "").error().contains("the client has no key"));
    let by_flag = nodes.command(&[&search[..], &["--insecure"]].concat());
    let mut by_variable = nodes.command(&search);
    by_variable.env("RUMORMILL_INSECURE", "1");
    for client in [by_flag, by_variable] {
        let started = Running::of(client).finish();
        assert!(started.error().contains("no node of the cluster"), "{started:?}");
    }
}

#[test]
fn only_the_owner_can_read_the_files_of_a_node() -> std::io::Result<()> {
    let nodes = Nodes::of("private-files");
    let data = nodes.sockets.with_file_name("data");
    fs::create_dir(&data)?;
    fs::set_permissions(&data, Permissions::from_mode(0o755))?;
    let flags =
        [format!("--data-dir={}", data.display()), format!("--record={}/trace", data.display())];
    // The second start finds the files as an earlier release has left them.
    for _ in 0..2 {
        nodes.node(&[&flags[0], &flags[1], "--expected-size=1"]).0.end("TERM");
        for name in ["lock", "map.redb", "trace"] {
            let mode = fs::metadata(data.join(name))?.permissions().mode();
            assert_eq!(mode & 0o777, 0o600, "{name}");
            fs::set_permissions(data.join(name), Permissions::from_mode(0o644))?;
        }
    }
    Ok(())
}

#[test]
fn a_node_with_a_log_format_prints_messages_only_on_request() {
    let nodes = Nodes::of("quiet-nodes");
    let (_sender, at) = nodes.node(&[]);
    let joining = ["--join", &at, "--log-format=text"];
    let quiet = nodes.start_node(&joining);
    let mut printing = nodes.start_node(&[&joining[..], &["--print-messages"]].concat());
    nodes.wait_for(&at, "the others", |status| members(status, "alive") == 3);
    let sent = nodes.ask(&["send", "--node", &at, "--all", "--processed", "sesame"], "");
    assert_eq!(sent.code, Some(0), "{sent:?}");
    printing.wait_for_stdout("sesame");
    let quiet = quiet.end("TERM");
    assert!(!quiet.out.contains("sesame") && !quiet.err.contains("sesame"), "{quiet:?}");
}
