//! What the Kubernetes manifest relies on.

use serde_json::Value;

use super::http::{ask, server};
use super::{Nodes, members};
use crate::process::{Running, command, folder};

const MANIFEST: &str = include_str!("../../../../deploy/kubernetes.yaml");

/// The flags of the pod `rumormill-0` in the namespace `shop`.
fn flags(ip: &str) -> impl Iterator<Item = String> {
    let flags = MANIFEST.lines().filter_map(|line| line.trim().strip_prefix("- "));
    let flags = flags.filter(|flag| flag.starts_with("--") && !flag.contains("-file="));
    flags.map(move |flag| {
        let variables = [("ADDRESS", ip), ("NAME", "rumormill-0"), ("NAMESPACE", "shop")];
        variables.iter().fold(flag.to_owned(), |flag, (name, value)| {
            assert!(MANIFEST.contains(&format!("- name: {name}\n")));
            flag.replace(&format!("$({name})"), value)
        })
    })
}

#[test]
fn the_names_of_the_service_and_of_the_pod_are_served() {
    let hosts = Vec::from_iter(flags("10.0.0.5").filter(|flag| flag.starts_with("--http-host")));
    let hosts = Vec::from_iter(hosts.iter().map(String::as_str));
    let (_node, _, site) = server(&Nodes::of("service-names"), &hosts);
    let code = |host: &str| ask(&site, "GET /live", &format!("Host: {host}:8080\r\n"), "").0;
    for name in ["rumormill", "rumormill-api", "rumormill-0.rumormill"] {
        for domain in
            ["", ".shop", ".shop.svc", ".shop.svc.cluster.local", ".shop.svc.cluster.local."]
        {
            assert_eq!(code(&format!("{name}{domain}")), 200, "{name}{domain}");
        }
    }
    assert_eq!(code("rumormill.other.example"), 421);
}

#[test]
fn the_arguments_are_valid_with_both_address_families() {
    for (ip, bind) in [("10.0.0.5", "10.0.0.5:7101"), ("fd00::5", "[fd00::5]:7101")] {
        let mut check = command(&["run", "--check-config", "--json"]);
        check.args(flags(ip));
        check.env("RUMORMILL_HTTP_TOKEN", super::http::TOKEN).env("RUMORMILL_KEY", "ab".repeat(32));
        assert_eq!(Running::of(check).finish().json()["bind"], bind);
    }
}

/// A pod that is alone is not ready, so the others must be recreated regardless.
#[test]
fn pods_that_return_at_other_addresses_become_ready() {
    assert!(MANIFEST.contains("podManagementPolicy: Parallel"));
    let (nodes, data) = (Nodes::of("pods"), folder("pods-data"));
    let pod = |name: &str, seeds: &[&str]| {
        let directory = format!("--data-dir={}", data.join(name).display());
        nodes.node(&[&["--name", name, &directory], seeds].concat())
    };
    let is_whole = |status: &Value| {
        let is_ready = status["ready"] == true && status["map"]["synchronized"] == true;
        is_ready && members(status, "alive") == 3
    };
    let others = |seed: &str| {
        let others = ["b", "c"].map(|name| pod(name, &["--join", seed]));
        for at in [seed, &others[0].1, &others[1].1] {
            nodes.wait_for(at, "a whole cluster", is_whole);
        }
        others
    };

    let (first, at) = pod("a", &[]);
    drop(others(&at));
    nodes.wait_for(&at, "isolation", |status| status["obstacle"] == "deserted");
    let recreated = others(&at);
    let put = nodes.ask(&["kv", "put", "a", "1", "--stored", "--node", &at], "");
    assert_eq!(put.code, Some(0), "{put:?}");

    drop((first, recreated));
    let (_first, at) = pod("a", &[]);
    let recreated = others(&at);
    assert_eq!(nodes.ask(&["kv", "get", "a", "--node", &at], "").out.trim_end(), "1");

    // The StatefulSet is scaled down to one.
    for (pod, _) in recreated {
        pod.end("TERM");
    }
    nodes.wait_for(&at, "readiness alone", |it| it["ready"] == true && members(it, "alive") == 1);
}
