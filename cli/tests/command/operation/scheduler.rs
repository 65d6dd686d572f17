//! The setting `scheduler`, and seeds from a file.

use std::fs;

use serde_json::{Value, json};

use super::{Nodes, http, members};
use crate::process::{Finished, Running, command, folder};

fn check_config(variables: &[(&str, &str)], flags: &[&str]) -> Finished {
    let mut check = command(&[&["run", "--check-config", "--json"], flags].concat());
    check.envs(variables.iter().copied());
    Running::of(check).finish()
}

#[test]
fn a_scheduler_implies_two_settings_unless_they_are_set() {
    let implied = |variables: &[_], flags: &[&str]| -> Value {
        let all = check_config(variables, &[&["--scheduler=partial-seeds"], flags].concat()).json();
        json!([all["replace_crashed"], all["member_retention"]])
    };
    assert_eq!(implied(&[], &[]), json!([true, "120s"]));
    assert_eq!(implied(&[], &["--probe-interval=5s"]), json!([true, "300s"]));
    let off = [("RUMORMILL_REPLACE_CRASHED", "false")];
    assert_eq!(implied(&off, &["--member-retention=10m"]), json!([false, "600s"]));
}

#[test]
fn a_check_warns_of_a_data_directory_beside_a_scheduler() {
    let directory = format!("--data-dir={}", folder("scheduler-data").display());
    let checked = check_config(&[("RUMORMILL_SCHEDULER", "complete-seeds")], &[&directory]);
    assert!(checked.err.contains("never return with their disks"), "{checked:?}");
}

#[test]
fn the_arguments_of_the_deployment_are_valid() {
    let manifest = include_str!("../../../../deploy/kubernetes-deployment.yaml");
    let flags = manifest.lines().filter_map(|line| line.trim().strip_prefix("- "));
    let flags = flags.filter(|flag| flag.starts_with("--") && !flag.contains("-file="));
    let expand = |flag: &str| flag.replace("$(ADDRESS)", "10.0.0.5").replace(['$', '(', ')'], "");
    let flags = Vec::from_iter(flags.map(expand));
    let flags = Vec::from_iter(flags.iter().map(String::as_str));
    let key = "ab".repeat(32);
    let secrets = [("RUMORMILL_HTTP_TOKEN", http::TOKEN), ("RUMORMILL_KEY", &key)];
    let checked = check_config(&secrets, &flags);
    assert_eq!(checked.json()["scheduler"], "complete-seeds");
}

#[test]
fn the_log_names_the_rule_and_says_when_the_majority_is_lost_and_back() {
    let nodes = Nodes::of("scheduler-log");
    let flags = ["--scheduler=partial-seeds", "--member-retention=3s", "--expected-size=1"];
    let (mut survivor, at) = nodes.node(&flags);
    let (mut lost, at_lost) = nodes.node(&["--name=lost", "--join", &at]);
    survivor.wait_for_stderr("joined: ");
    nodes.wait_for(&at, "readiness", |status| status["ready"] == true);
    lost.kill();
    survivor.wait_for_stderr("the majority is lost");
    survivor.wait_for_stderr(&format!("forgot {at_lost} (lost): its retention has ended"));
    survivor.wait_for_stderr("the majority is back");
}

#[test]
fn a_sole_survivor_logs_its_lost_majority_and_reads_a_file_with_a_byte_order_mark() {
    let nodes = Nodes::of("sole-survivor");
    let (mut lost, at_lost) = nodes.node(&["--expected-size=1"]);
    let file = folder("sole-survivor-seeds").join("seeds");
    fs::write(&file, format!("\u{feff}{at_lost}\r\n")).expect("a writable folder");
    let seed = format!("--join=file:{}", file.display());
    let (mut survivor, at) =
        nodes.node(&["--scheduler=complete-seeds", "--expected-size=1", &seed]);
    survivor.wait_for_stderr("joined");
    nodes.wait_for(&at, "readiness", |status| status["ready"] == true);
    lost.kill();
    survivor.wait_for_stderr("the majority is lost");
}

#[test]
fn a_node_names_what_is_wrong_with_its_file_of_seeds_and_joins_once_it_is_mended() {
    let nodes = Nodes::of("seed-file");
    let (_seed, at_seed) = nodes.node(&[]);
    let [file, next] = ["seeds", "next"].map(|name| nodes.sockets.with_file_name(name));
    let replace = |text: &str| {
        fs::write(&next, text).and_then(|()| fs::rename(&next, &file)).expect("a writable folder");
    };
    let (mut node, at) = nodes.node(&["--join", &format!("file:{}", file.display())]);
    node.ensure_stderr_has("No such file");
    replace("# none yet\n");
    node.wait_for_stderr("it is empty");
    replace(&format!("{at_seed}\n10.0.0.1\n"));
    node.wait_for_stderr("line 2 is not a seed; add the port");
    replace(&format!("{at_seed}\n"));
    nodes.wait_for(&at, "the join", |status| members(status, "alive") == 2);
}

#[test]
fn a_seed_without_an_address_is_reported_and_no_firewall_is_blamed() {
    let nodes = Nodes::of("no-seed-address");
    let seed = format!("file:{}", nodes.sockets.with_file_name("missing").display());
    let (_node, at, site) = http::server(&nodes, &["--join", &seed]);
    let status = nodes.wait_for(&at, "the problem", |it| it["seed_problems"] != json!([]));
    assert_eq!(status["seed_problems"][0]["cause"], "file");
    let (_, _, metrics) = http::get(&site, "/metrics");
    assert!(metrics.contains("rumormill_seed_problems{cause=\"file\"} 1\n"), "{metrics}");
    for subcommand in ["status", "reachability"] {
        let out = nodes.ask(&[subcommand, "--node", &at], "").out;
        assert!(out.contains(&format!("the seed {seed}: No such file")), "{out}");
        assert!(
            out.contains("no seed has an address") && !out.contains("check firewalls"),
            "{out}"
        );
    }
}

#[test]
fn a_node_whose_seeds_have_no_address_drops_no_publication() {
    let nodes = Nodes::of("no-seed-publication");
    let seed = format!("file:{}", nodes.sockets.with_file_name("missing").display());
    let (_node, at) = nodes.node(&["--join", &seed]);
    let refused = nodes.ask(&["publish", "news", "--node", &at], "hello");
    assert!(refused.error().contains("does not reach its cluster"), "{refused:?}");
}

#[test]
fn a_seed_without_a_port_takes_that_of_bind() {
    let checked = check_config(&[("RUMORMILL_BIND", "127.0.0.1:7201")], &["--join=home"]);
    assert_eq!(checked.json()["join"], json!(["home:7201"]));
}
