//! Agents with mutual TLS and HTTPS.

mod files;
mod openssl;
mod pki;
mod renewal;

use rcgen::ExtendedKeyUsagePurpose::ClientAuth;
use rumormill::cluster::Cluster;

use super::{Nodes, http, members, settings};
use crate::process::{Finished, Running};
use crate::run::address;
use pki::{NAME, Pki, Profile, SPIFFE};

/// Agents that run in the directory of their certificates.
struct Site {
    nodes: Nodes,
    pki: Pki,
}

impl Site {
    fn new(test: &str) -> Self {
        Self { nodes: Nodes::of(test), pki: Pki::new(test) }
    }

    fn start(&self, line: &str) -> Running {
        let mut command = self.nodes.command(&line.split_whitespace().collect::<Vec<_>>());
        command.current_dir(&self.pki.0);
        Running::of(command)
    }

    fn finish(&self, line: &str) -> Finished {
        self.start(line).finish()
    }

    fn node(&self, holder: &str, more: &str) -> (Running, String) {
        let mut node = self.start(&format!("run --probe-interval 100ms {} {more}", flags(holder)));
        let at = address(&mut node);
        (node, at)
    }
}

fn flags(holder: &str) -> String {
    format!("--tls-cert {holder}.crt --tls-key {holder}.key --tls-ca ca.crt --tls-name {NAME}")
}

#[test]
#[ignore = "needs OpenSSL 3; `.ci/run recipes` runs it"]
fn the_commands_of_the_manual_create_and_revoke_a_certificate() {
    let blocks = include_str!("../../../../docs/agent/tls.md")
        .split("```")
        .filter_map(|it| it.strip_prefix("sh\n"));
    let [ca, issue, run, revoke, _kubernetes] = blocks.collect::<Vec<_>>()[..] else {
        panic!("five blocks")
    };
    // The second node has another CA, as in the middle of a rotation.
    let other = |commands: &str| commands.replace("node-1", "node-2").replace("ca-1", "ca-2");
    let create = format!("umask 022; {ca}{issue}");
    let site = Site::new("tls-manual");
    site.pki.run(&format!("{create}{}", other(&create)));
    let run = run.strip_prefix("rumormill").expect("a command");
    let mut first = site.start(run);
    let at = address(&mut first);
    let _second = site.start(&format!("{} --join {at}", other(run)));
    let status = site.nodes.wait_for(&at, "the other node", |it| members(it, "alive") == 2);
    assert!(status["encrypted"] == true && status["forward_secrecy"] == "require", "{status}");
    let text = site.finish(&format!("status --node {at}")).out;
    assert!(text.contains("the certificate expires in 89 days"), "{text}");
    site.pki.run(&other(revoke));
    first.ensure_stderr_has("its certificate is revoked");
    assert!(site.finish(&other(run)).error().contains("is revoked"));
    let checked = site.finish(&format!("{run} --check-config"));
    assert!(checked.code == Some(0) && !checked.err.contains("lacks"), "{checked:?}");
}

#[tokio::test]
async fn a_service_joins_with_the_certificates_that_its_settings_name() {
    let site = Site::new("tls-settings");
    site.pki.root("ca").issue("a", "ca").issue("b", "ca");
    let (_agent, at) = site.node("a", "");
    let service = |key: &str| {
        let [certificate, key, ca] = ["b.crt", key, "ca.crt"].map(|name| site.pki.0.join(name));
        let keys = format!(
            "join = ['{at}']\ntls_cert = {certificate:?}\ntls_key = {key:?}\ntls_ca = {ca:?}\ntls_name = ['{NAME}']"
        );
        Cluster::builder().settings(settings::section(&keys).expect("valid settings")).join()
    };
    let refused = service("none.key").await.expect_err("a missing key").to_string();
    assert!(refused.contains("cannot read") && refused.contains("none.key"), "{refused}");
    let cluster = service("b.key").await.expect("a node that has joined");
    assert!(cluster.tls().is_some() && cluster.members().len() == 2);
}

#[test]
fn a_missing_revocation_list_is_reported_by_a_reload_a_check_and_a_start() {
    let site = Site::new("tls-missing-list");
    site.pki.root("old").root("new").issue("a", "old").issue("b", "new");
    site.pki.run("cat old.crt new.crt > ca.crt").publish(&["old", "new"]);
    let kept = "all.crl lacks the revocation list of the CA \"new\", whose earlier list stays";
    let refused = "the CA \"new\", whose certificates are therefore refused";
    let (mut a, at) = site.node("a", "--tls-crl all.crl");
    site.pki.publish(&["old"]);
    a.wait_for_stderr(kept);
    a.signal("HUP");
    a.wait_for_stderr("reloaded: ");
    let _b = site.node("b", &format!("--join {at}"));
    site.nodes.wait_for(&at, "the other node", |it| members(it, "alive") == 2);
    assert!(site.finish(&format!("status --node {at}")).out.contains(kept));

    let checked = site.finish(&format!("run --check-config {} --tls-crl all.crl", flags("a")));
    assert!(checked.code == Some(0) && checked.err.contains(refused), "{checked:?}");
    site.node("a", "--tls-crl all.crl").0.ensure_stderr_has(refused);
}

#[test]
fn a_reload_succeeds_without_the_list_of_the_nodes_own_ca() {
    let site = Site::new("tls-own-list");
    site.pki.root("own").root("other").issue("a", "own");
    site.pki.run("cat own.crt other.crt > ca.crt").publish(&["own", "other"]);
    site.pki.run("touch a.toml");
    let (mut a, _) = site.node("a", "--tls-crl all.crl --config a.toml");
    site.pki.publish(&["other"]).run("echo 'name = \"renamed\"' > a.toml");
    a.wait_for_stderr("the CA \"own\", whose earlier list stays");
    a.signal("HUP");
    a.wait_for_stderr("reloaded: name");
}

#[test]
fn a_trusted_intermediate_ca_is_accepted_with_a_warning_if_its_root_has_no_list() {
    let site = Site::new("tls-root-list");
    site.pki.root("top").intermediate("middle", "top").issue("a", "middle");
    site.pki.run("cat top.crt middle.crt > ca.crt").publish(&["middle"]);
    let checked = site.finish(&format!("run --check-config {} --tls-crl all.crl", flags("a")));
    let warning = "the CA \"top\", whose intermediate CAs in the CA file stay trusted";
    assert!(checked.code == Some(0) && checked.err.contains(warning), "{checked:?}");
}

#[test]
fn a_node_that_alone_restarts_with_tls_names_the_transport() {
    let site = Site::new("tls-alone");
    site.pki.root("ca").issue("a", "ca");
    let mut seed = site.start("run --probe-interval 100ms");
    let common = format!("--name a --data-dir data --join {}", address(&mut seed));
    let mut plain = site.start(&format!("run --probe-interval 100ms {common}"));
    site.nodes.wait_for(&address(&mut plain), "readiness", |it| it["ready"] == true);
    plain.end("TERM");
    let (mut node, at) = site.node("a", &common);
    node.ensure_stderr_has("transport and TLS settings, or forget it");
    let status = site.finish(&format!("status --node {at}")).out;
    assert!(status.contains("--transport and TLS settings, or remove"), "{status}");
}

#[test]
#[ignore = "needs OpenSSL 3; `.ci/run recipes` runs it"]
fn openssl_is_accepted_only_with_the_right_certificate() {
    let site = Site::new("tls-openssl");
    site.pki.root("ca").root("other").issue("a", "ca").issue("right", "ca");
    site.pki.issue_as("old", "ca", Profile::member().years(2020, 2021));
    site.pki.issue("foreign", "other");
    site.pki.issue_as("misnamed", "ca", Profile::named("web.example.org"));
    let (_node, at) = site.node("a", "");
    for (options, alert) in [
        ("-cert right.crt -key right.key", None),
        ("-cert right.crt -key right.key -tls1_2", Some("protocol version")),
        ("", Some("certificate required")),
        ("-cert foreign.crt -key foreign.key", Some("unknown ca")),
        ("-cert misnamed.crt -key misnamed.key", Some("certificate unknown")),
        ("-cert old.crt -key old.key", Some("certificate expired")),
    ] {
        // The node hangs up on an accepted client that is not a node.
        let input = if alert.is_none() { "printf %0100d 0" } else { "true" };
        let verify = format!("-CAfile ca.crt -verify_hostname {NAME} -verify_return_error");
        let script = format!(
            "{input} | openssl s_client -connect {at} -ign_eof {verify} {options} | cat -v"
        );
        let Finished { out, err, .. } = site.pki.start(&script).finish();
        match alert {
            Some(alert) => assert!(err.contains(&format!("alert {alert}")), "{options}: {err}"),
            None => assert!(out.contains("New, TLSv1.3") && !err.contains("alert"), "{out}{err}"),
        }
        assert!(!out.contains("Session Ticket"), "{out}");
    }
}

#[test]
fn clients_send_and_search_with_a_certificate_of_their_own() {
    let site = Site::new("tls-clients");
    site.pki.root("ca").issue("a", "ca").run("echo blue moon > songs");
    site.pki.issue_as("tool", "ca", Profile::spiffe().only_for(ClientAuth));
    let (mut node, at) =
        site.node("a", &format!("--tls-name {SPIFFE} --share-list songs --expected-size 1"));
    let via = format!("--via {at} {} --tls-name {SPIFFE}", flags("tool"));
    let sent = site.finish(&format!("send {via} --within 100s hello"));
    assert_eq!(sent.code, Some(0), "{sent:?}");
    node.wait_for_stdout(": hello");
    site.start(&format!("search {via} --join-timeout 100s --within 100s moon"))
        .wait_for_stdout("blue moon");
    let _plain = site.start(&format!("send --via {at} --transport tcp hello"));
    node.ensure_stderr_has("it does not use TLS");
}

#[test]
fn tls_counts_as_encryption_and_needs_all_its_settings() {
    let site = Site::new("tls-settings");
    site.pki.root("ca").issue("a", "ca");
    site.pki.run(r#"printf '[[handler]]\nquery="q"\ncommand=["true"]' > node.toml"#);
    let check = |more: &str| site.finish(&format!("run --check-config {more}"));
    let (tls, open) =
        (flags("a"), "--config node.toml --in-memory --bind 0.0.0.0:7101 --advertise 127.0.0.1");
    let valid = check(&format!("{open} {tls} --forward-secrecy require --print"));
    assert!(valid.code == Some(0) && !valid.err.contains("without a key"), "{valid:?}");
    assert!(valid.out.contains("transport = \"tcp\""), "{valid:?}");
    for (settings, error) in [
        (open, "the node has no key or certificates"),
        ("--config node.toml", "the node has handlers"),
        ("--tls-cert a.crt --tls-key a.key", "also needs --tls-ca and --tls-name"),
        ("--tls-crl all.crl", "also needs --tls-cert"),
        (&format!("{tls} --transport udp"), "TLS needs TCP"),
        (&format!("{tls} --tls-name *.example.org"), "without a wildcard"),
        (&format!("{tls} --record a.key"), "would overwrite"),
        ("--http 127.0.0.1:0 --http-tls-cert a.crt", "needs both"),
    ] {
        let refused = check(settings);
        assert!(refused.code == Some(2) && refused.err.contains(error), "{refused:?}");
    }
}

#[test]
fn invalid_files_change_nothing_and_a_reload_adds_a_revocation_list() {
    let site = Site::new("tls-reload");
    site.pki.root("ca").issue("a", "ca").issue("b", "ca").run("touch node.toml");
    let (mut a, at) = site.node("a", "--config node.toml");
    site.pki.run("cp b.key a.key");
    assert!(a.wait_for_stderr("the earlier certificates stay in use").contains("a.key"));
    a.signal("HUP");
    a.wait_for_stderr("the settings are unchanged: cannot use a.key");
    let (mut b, _) = site.node("b", &format!("--join {at}"));
    let status = site.nodes.wait_for(&at, "the other node", |it| members(it, "alive") == 2);
    assert!(status["certificates"]["cluster"]["reload_error"].is_string(), "{status}");

    site.pki.issue_as("a", "ca", Profile::member().years(2020, 2999));
    let renewed = serde_json::json!({"cluster": {"expires": 32_472_144_000_000_u64}});
    site.nodes.wait_for(&at, "the renewal", |it| it["certificates"] == renewed);

    site.pki.revoke("b", "ca").publish(&["ca"]);
    site.pki.run("echo 'tls_crl = \"all.crl\"' > node.toml");
    a.signal("HUP");
    a.wait_for_stderr("reloaded: tls_crl");
    a.ensure_stderr_has("its certificate is revoked");
    b.wait_for_stderr("this node, which is revoked");
    site.nodes.wait_for(&at, "its failure", |it| members(it, "failed") == 1);
}

#[test]
#[ignore = "needs curl; `.ci/run recipes` runs it"]
fn https_serves_the_api_and_follows_a_link_as_kubernetes_swaps_it() {
    let site = Site::new("https");
    site.pki.run(&format!("echo {} > token; printf %060000d 0 > value", http::TOKEN));
    for ca in ["one", "two"] {
        site.pki.root(ca).issue_as("web", ca, Profile::named("127.0.0.1").years(2020, 2999));
        site.pki.run(&format!("mkdir {ca}; mv web.* {ca}"));
    }
    site.pki.run("ln -s one data");
    let mut node = site.start(
        "run --expected-size 1 --log-level info --http 127.0.0.1:0 --http-token-file token \
         --http-tls-cert data/web.crt --http-tls-key data/web.key",
    );
    let line = node.wait_for_stderr("serving https://");
    let (_, at) = line.trim_end().split_once("://").expect("an address");
    let curl = |ca: &str, rest: &str| {
        format!(
            "exec curl -sSfN --noproxy '*' --cacert {ca}.crt --oauth2-bearer $(cat token) https://{at}{rest}"
        )
    };
    let metric = "rumormill_certificate_expiry_time_seconds{use=\"http\"} 32472144000\n";
    let metrics = site.pki.start(&curl("one", "/metrics")).finish();
    assert!(metrics.code == Some(0) && metrics.out.contains(metric), "{metrics:?}");
    let status = site.finish("status --json").json();
    assert_eq!(status["certificates"]["http"]["expires"], 32_472_144_000_000_u64);
    assert!(site.finish("status").out.contains("HTTPS: the certificate expires in"));
    let (code, _, advice) = http::get(at, "/live");
    assert!(code == 400 && advice.contains("https://"), "{code} {advice}");
    let mut stream = site.pki.start(&curl("one", "/subscribe/news"));
    stream.wait_for_stdout("subscribed");

    site.pki.run("ln -sfn two data");
    node.wait_for_stderr("reloaded the certificates");
    site.pki.run(&curl("two", "/publish/news --data-binary @value"));
    stream.wait_for_stdout(&"0".repeat(60_000));
}
