//! A node that gets its address, its seeds and everything else from a section of a service's configuration file.

use std::time::Duration;

use proptest::prelude::*;
use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, JoinError, MemoryNetwork, Preset, Settings, SettingsError,
};
use rumormill_tokio::{KeyRing, write_key_file};
use serde::Deserialize;
use serde_json::{Value, json};

use super::address;
use crate::support::*;

#[derive(Debug, Deserialize)]
struct Service {
    cluster: Settings,
}

fn read(section: Value) -> serde_json::Result<Settings> {
    let service: Service = serde_json::from_value(json!({ "port": 80, "cluster": section }))?;
    Ok(service.cluster)
}

fn builder(section: Value) -> ClusterBuilder {
    Cluster::builder().settings(read(section).expect("well-formed settings"))
}

#[tokio::test(start_paused = true)]
async fn a_section_gives_the_address_the_seeds_the_key_and_the_data_directory() -> Result {
    let network = MemoryNetwork::new(1);
    let folder = tempfile::tempdir()?;
    let keys: KeyRing = "ab".repeat(32).parse()?;
    let key_file = folder.path().join("group.key");
    std::fs::write(&key_file, "")?;
    #[cfg(unix)]
    std::fs::set_permissions(&key_file, std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
    write_key_file(&key_file, &keys)?;
    let first = node(&network).bind(address(1)).label("shop").keys(keys).join().await?;

    let data_dir = folder.path().join("data");
    let section = json!({
        "bind": "10.0.0.2:7101",
        "join": ["10.0.0.1"],
        "label": "shop",
        "name": "web-2",
        "tag": ["role=web"],
        "key_file": key_file,
        "data_dir": data_dir,
    });
    let second = builder(section).network(&network).join().await?;
    let member = first.member(second.id()).ok_or("the first node lists the second")?;
    assert_eq!((member.name(), member.tag("role")), ("web-2", Some("web")));
    assert_eq!(second.address(), address(2));
    assert!(data_dir.join("map.redb").exists());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn each_key_of_a_config_reaches_the_node() -> Result {
    let same_in_config = json!({
        "label": "shop",
        "expected_size": 3,
        "scheduler": "partial-seeds",
        "member_retention": "10m",
        "replace_crashed": true,
        "name": "web-1",
        "zone": "a",
        "value": -2.5,
        "map_capacity": 1 << 20,
        "lag_allowance": 0,
        "subscription_capacity": 2 << 20,
        "pacing_interval": "5ms",
        "linger": "20ms",
        "skip_history": true,
        "skip_lagging": true,
        "encryption": "prefer",
        "forward_secrecy": "off",
        "preset": "wide",
        "probe_interval": "3s",
        "gossip_interval": "100ms",
        "stall_timeout": "7s",
        "fanout_margin": 2.5,
        "max_datagram": 1000,
    });
    let keys: KeyRing = "ab".repeat(32).parse()?;
    let network = MemoryNetwork::new(1);
    let node = builder(same_in_config.clone()).keys(keys).network(&network).start().await?;
    let config = serde_json::to_value(node.config())?;
    for (key, value) in same_in_config.as_object().ok_or("an object")? {
        assert_eq!(&config[key], value, "{key}");
    }

    let others = json!({ "overlay": true, "view": 7, "size": 90, "no_mtu_discovery": true });
    let config = builder(others).network(&network).start().await?.config();
    let overlay = config.overlay.ok_or("an overlay")?;
    assert_eq!((overlay.view, overlay.initial_size, config.mtu_discovery), (7, 90, Some(false)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_defaults_that_depend_on_other_keys_are_those_of_the_agent() -> Result {
    let network = MemoryNetwork::new(1);
    for (section, key, value) in [
        (json!({ "gossip_interval": "2s" }), "stall_timeout", json!("20s")),
        (json!({ "transport": "tcp" }), "max_datagram", json!(16_000)),
        (json!({ "transport": "tcp", "max_datagram": 1200 }), "max_datagram", json!(1200)),
    ] {
        let node = builder(section).network(&network).start().await?;
        assert_eq!(serde_json::to_value(node.config())?[key], value, "{key}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_method_overrides_a_key_and_a_key_overrides_the_config_in_any_order() -> Result {
    let base = config(|it| {
        it.preset = Preset::Wide;
        it.name = "config".into();
        it.zone = "config".into();
        it.stall_timeout = secs(9);
    });
    let settings = read(json!({
        "bind": "10.0.0.1:7101",
        "name": "key",
        "zone": "key",
        "tag": ["a=key", "b=key"],
        "gossip_interval": "100ms",
    }))?;
    let methods = |it: ClusterBuilder| it.bind(address(2)).name("method").tag("b", "method");
    for builder in [
        methods(Cluster::builder().config(base.clone()).settings(settings.clone())),
        methods(Cluster::builder()).settings(settings).config(base),
    ] {
        let node = builder.network(&MemoryNetwork::new(1)).start().await?;
        let config = node.config();
        assert_eq!((node.address(), &*config.name, &*config.zone), (address(2), "method", "key"));
        assert_eq!(json!(config.tags), json!({ "a": "key", "b": "method" }));
        assert_eq!((config.preset, config.stall_timeout), (Preset::Wide, secs(9)));
    }
    Ok(())
}

#[test]
fn a_node_that_other_hosts_can_reach_needs_both_choices() {
    let reachable = |mut section: Value| {
        section["bind"] = "0.0.0.0:7101".into();
        builder(section)
    };
    let keyless = reachable(json!({ "data_dir": "data" })).validate();
    assert!(matches!(keyless, Err(JoinError::NoKey(_))), "{keyless:?}");
    let diskless = reachable(json!({ "key_file": "group.key" })).validate();
    assert!(matches!(diskless, Err(JoinError::Settings(SettingsError::NoDataDir))), "{diskless:?}");

    for chosen in [
        reachable(json!({ "key_file": "group.key", "data_dir": "data" })),
        reachable(json!({ "insecure": true, "in_memory": true })),
        reachable(json!({ "insecure": true, "scheduler": "partial-seeds" })),
        reachable(json!({ "insecure": true, "overlay": true })),
        reachable(json!({})).key_file("group.key").data_dir("data"),
        builder(json!({ "bind": "127.0.0.1:7101" })),
        // A builder without settings is not asked about its storage.
        Cluster::builder().bind("0.0.0.0:7101").insecure(),
    ] {
        assert!(chosen.validate().is_ok(), "{chosen:?}");
    }
}

#[tokio::test]
async fn a_start_and_a_join_refuse_what_the_check_refuses() {
    let diskless =
        builder(json!({ "bind": "0.0.0.0:0", "advertise": "127.0.0.1", "insecure": true }));
    for started in [diskless.clone().start().await, diskless.join().await] {
        assert!(
            matches!(started, Err(JoinError::Settings(SettingsError::NoDataDir))),
            "{started:?}"
        );
    }
}

#[test]
fn a_misspelt_key_or_a_malformed_value_is_refused_when_it_is_read() {
    for (section, complaint) in [
        (json!({ "keyfile": "group.key" }), "unknown field `keyfile`"),
        (json!({ "seeds": ["10.0.0.1:7101"] }), "`join`"),
        (json!({ "http": "127.0.0.1:80" }), "unknown field `http`"),
        (json!({ "join": "10.0.0.1:7101" }), "a list in square brackets"),
        (json!({ "join": ["http://a:1"] }), "leave out `http://`"),
        (json!({ "bind": "10.0.0.1" }), "add the port"),
        (json!({ "probe_interval": 500 }), "such as 500ms"),
        (json!({ "map_capacity": "5 apples" }), "such as 512MiB"),
        (json!({ "expected_size": 0 }), "from 1 to 5000"),
    ] {
        let error = read(section).expect_err(complaint).to_string();
        assert!(error.contains(complaint), "{error}");
    }
}

#[test]
fn settings_that_conflict_are_refused_with_their_keys() {
    let tls = |complaint| if cfg!(feature = "tls") { complaint } else { "the feature `tls`" };
    for (section, complaint) in [
        (json!({ "name": "" }), "leave `name` out"),
        (json!({ "tag": ["web"] }), "such as role=web"),
        (json!({ "tag": ["a=1", "a=2"] }), "the same key, `a`"),
        (json!({ "stall_timeout": "1h" }), "at most 127.5s, or a longer `gossip_interval`"),
        (json!({ "linger": "1s" }), "`linger` exceeds the gossip interval"),
        (json!({ "adopt_data_from": "shop" }), "give it with `data_dir`"),
        (json!({ "encryption": "require" }), "`encryption` needs a key"),
        (json!({ "forward_secrecy": "require" }), "require needs a key"),
        (json!({ "tls_cert": "a.crt", "tls_key": "a.key" }), tls("`tls_ca` and `tls_name`")),
        (json!({ "tls_name": ["a"], "transport": "udp" }), tls("TLS needs TCP")),
    ] {
        let error = builder(section).validate().expect_err(complaint).to_string();
        assert!(error.contains(complaint), "{error}");
    }
}

#[test]
fn debug_hides_a_secret_that_stands_in_place_of_its_file() -> Result {
    let section =
        json!({ "name": "web-1", "key_file": "sesame", "tls_key": "sesame", "tls_cert": "sesame" });
    for shown in [format!("{:?}", read(section.clone())?), format!("{:#?}", builder(section))] {
        assert!(shown.contains("web-1") && shown.contains("key_file"), "{shown}");
        assert!(!shown.contains("sesame"), "{shown}");
    }
    Ok(())
}

proptest! {
    #[test]
    fn written_settings_read_back_exactly(nanoseconds in 1_000_000..4_000_000_000_000_000_u64) {
        let mut settings = Settings::default();
        settings.probe_interval = Some(Duration::from_nanos(nanoseconds));
        settings.linger = Some(Duration::ZERO);
        settings.member_retention = Some(secs(600));
        prop_assert_eq!(read(serde_json::to_value(&settings)?)?, settings);
    }
}
