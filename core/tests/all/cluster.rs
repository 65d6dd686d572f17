//! `Config` and `Endpoint`, driven by hand. The tests of `Cluster` cover the rest on the in-memory network.

mod bottlenecks;
mod clocks;
mod damage;
mod failures;
mod history;
mod hosted_order;
mod mail;
mod memory;
mod misuse;
mod mtu;
mod network;
mod order;
mod output;
mod pauses;
mod pools;
mod runs;
mod subscriptions;
mod translation;
mod virtual_seeds;

use std::net::SocketAddr;
use std::time::Duration;

use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::network::Network;
use rumormill_core::cluster::{
    Config, Endpoint, EndpointBuilder, Event, MAX_MESSAGE, OverlayConfig, Preset, Warning,
};

use crate::counting::allocations;

const MS: Duration = Duration::from_millis(1);

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn config(change: impl FnOnce(&mut Config)) -> Config {
    let mut config = Config::default();
    change(&mut config);
    config
}

fn address(index: usize) -> SocketAddr {
    ([192, 0, 2, 1], index as u16 + 1).into()
}

/// Nodes that have joined the first one, on a network without delay.
fn joined(count: usize, config: &Config) -> Network {
    let mut nodes = Network::new(0);
    for index in 0..count {
        let builder = Endpoint::builder().config(config.clone()).seeds([address(0)]);
        let id = SocketPeer::new(address(index), Epoch(1));
        let endpoint = builder.start(id, &[index as u8; 32], Duration::ZERO);
        nodes.endpoints.push(endpoint.expect("valid settings"));
    }
    nodes.wait(3000 * MS);
    nodes
}

/// What the tests do with a network. Time passes in steps of 10 ms.
trait Nodes {
    /// Starts a further node, and returns its index.
    fn add(&mut self, builder: EndpointBuilder) -> usize;

    fn wait(&mut self, time: Duration);

    fn until(&mut self, is_done: impl FnMut(&mut Self) -> bool);

    /// Waits for the first event of a node from which `pick` takes something.
    fn event<T>(&mut self, index: usize, pick: impl Fn(Event) -> Option<T>) -> T;

    /// Takes the events of a node, and returns the warnings.
    fn warnings(&mut self, index: usize) -> Vec<Warning>;

    /// Takes the events of a node, and counts the messages.
    fn read(&mut self, index: usize) -> u64;
}

impl Nodes for Network {
    fn add(&mut self, builder: EndpointBuilder) -> usize {
        let index = self.endpoints.len();
        let id = SocketPeer::new(address(index), Epoch(self.now.as_millis() as u64));
        let builder = builder.seeds((index > 0).then(|| address(0)));
        self.endpoints
            .push(builder.start(id, &[index as u8; 32], self.now).expect("valid settings"));
        index
    }

    fn wait(&mut self, time: Duration) {
        (0..time.as_millis() / 10).for_each(|_| self.step(10 * MS));
    }

    #[track_caller]
    fn until(&mut self, mut is_done: impl FnMut(&mut Self) -> bool) {
        let deadline = self.now + 60_000 * MS;
        while !is_done(self) {
            assert!(self.now < deadline, "it has not happened within a minute");
            self.step(10 * MS);
        }
    }

    fn event<T>(&mut self, index: usize, pick: impl Fn(Event) -> Option<T>) -> T {
        let mut found = None;
        self.until(|nodes| {
            found = std::iter::from_fn(|| nodes.endpoints[index].poll_event()).find_map(&pick);
            found.is_some()
        });
        found.expect("it has happened")
    }

    fn warnings(&mut self, index: usize) -> Vec<Warning> {
        let events = std::iter::from_fn(|| self.endpoints[index].poll_event());
        events.filter_map(|it| if let Event::Warning(it) = it { Some(it) } else { None }).collect()
    }

    fn read(&mut self, index: usize) -> u64 {
        let events = std::iter::from_fn(|| self.endpoints[index].poll_event());
        events.filter(|event| matches!(event, Event::Message { .. })).count() as u64
    }
}

/// Empty messages cost far more as events than in a segment, so the credit in flight exceeds the limit of the backlog.
#[test]
fn segments_beyond_the_backlog_limit_are_discarded_and_fetched_again() {
    const MESSAGES: u64 = 160_000;
    let mut config = Config::default();
    config.max_datagram = 30_000;
    let mut nodes = joined(2, &config);
    for _ in 0..MESSAGES {
        nodes.endpoints[0].broadcast(nodes.now, "").expect("the store has capacity");
    }
    (0..30).for_each(|_| nodes.step(10 * MS));
    let metrics = nodes.endpoints[1].metrics();
    assert!(metrics.discarded_segments > 0 && metrics.delivered < MESSAGES, "{metrics:?}");
    assert!(nodes.endpoints[0].metrics().unconfirmed >= MESSAGES - metrics.delivered);

    let mut read = nodes.read(1);
    assert_eq!(nodes.endpoints[1].poll_timeout(), Some(nodes.now), "it resumes at once");
    for _ in 0..300 {
        nodes.step(10 * MS);
        read += nodes.read(1);
    }
    assert_eq!(read, MESSAGES);
}

#[test]
fn a_burst_of_short_messages_is_delivered_in_short_turns() {
    let mut nodes = joined(2, &Config::default());
    for _ in 0..50_000 {
        nodes.endpoints[0].broadcast(nodes.now, "y").expect("the store has capacity");
    }
    let turns: Vec<_> = (0..100).map(|_| (nodes.step(10 * MS), nodes.read(1)).1).collect();
    assert!(turns.iter().all(|&read| read < 3000), "{turns:?}");
    assert_eq!(turns.iter().sum::<u64>(), 50_000);
}

/// Each stored segment allocates a buffer, but the messages within it do not. The first 64 messages
/// of a burst leave at once, each in a segment of its own.
#[test]
fn a_message_allocates_nothing() {
    let mut nodes = joined(2, &Config::default());
    let mut burst = || {
        for _ in 0..1000 {
            nodes.endpoints[0]
                .broadcast(nodes.now, Bytes::from_static(b"12345678"))
                .expect("capacity");
        }
        (0..5).for_each(|_| nodes.step(10 * MS));
        nodes.read(1)
    };
    burst();
    let (calls, _, read) = allocations(burst);
    assert!(read == 1000 && calls < 100 + 2 * 64, "{calls} allocations for {read} messages");
}

#[test]
fn a_file_needs_only_the_settings_that_differ() {
    let text = r#"{"preset": "wide", "gossip_interval": "250ms", "overlay": {"view": 8}}"#;
    let read: Config = serde_json::from_str(text).expect("valid");
    assert_eq!((read.preset, read.probe_interval()), (Preset::Wide, 2000 * MS));
    assert_eq!((read.gossip_interval, read.streams().patience), (250 * MS, 20));
    assert_eq!(read.overlay.map(|it| (it.view, it.initial_size)), Some((8, 1000)));
    for (text, advice) in [(r#"{"lable": ""}"#, "`label`"), (r#"{"stall_timeout": "5"}"#, "500ms")]
    {
        let error = serde_json::from_str::<Config>(text).expect_err(text).to_string();
        assert!(error.contains(advice), "{error}");
    }
}

#[test]
fn a_setting_out_of_range_is_named() {
    let refused = |setting: &str, change: fn(&mut Config)| {
        let mut config = Config::default();
        change(&mut config);
        assert!(config.validate().expect_err(setting).to_string().contains(setting));
    };
    refused("value", |it| it.value = f64::NAN);
    refused("fanout_margin", |it| it.fanout_margin = f64::NAN);
    refused("probe_interval", |it| it.probe_interval = Some(Duration::MAX));
    refused("gossip_interval", |it| it.gossip_interval = Duration::ZERO);
    refused("stall_timeout", |it| it.stall_timeout = Duration::ZERO);
    refused("max_datagram", |it| it.max_datagram = 232);
    refused("overlay.view", |it| it.overlay.get_or_insert_default().view = 0);
    refused("memory_limit", |it| it.memory_limit = Some(127_999));
    refused("memory_limit", |it| (it.memory_limit, it.max_datagram) = (Some(128_000), 9000));
    refused("label", |it| it.label = "x".repeat(33));
}

fn duration() -> impl Strategy<Value = Duration> {
    let extreme = prop::sample::select(vec![Duration::ZERO, MS, MS * u32::MAX, Duration::MAX]);
    prop_oneof![
        extreme,
        (0..5000_u32).prop_map(|it| it * MS),
        any::<u32>().prop_map(|it| it * MS / 7)
    ]
}

proptest! {
    #[test]
    fn any_config_reads_back_and_is_refused_or_runs(
        times in (prop::option::of(duration()), duration(), duration()),
        max_datagram in prop_oneof![200..300_usize, 0..70_000_usize],
        is_overlay: bool,
    ) {
        let mut config = Config::default();
        (config.probe_interval, config.gossip_interval, config.stall_timeout) = times;
        (config.max_datagram, config.overlay) = (max_datagram, is_overlay.then(OverlayConfig::default));
        prop_assert_eq!(&serde_json::from_str::<Config>(&serde_json::to_string(&config)?)?, &config);
        if config.validate().is_ok() {
            let mut nodes = joined(2, &config);
            prop_assert_eq!(nodes.endpoints[0].broadcast(nodes.now, vec![0; MAX_MESSAGE]), Ok(0));
        }
    }

    #[test]
    fn any_duration_is_refused_or_reads_back(text in "[0-9]{0,41}[ .-]?(ms|s|m|h|ns|é|)") {
        if let Ok(config) = serde_json::from_value::<Config>(serde_json::json!({"stall_timeout": text})) {
            prop_assert_eq!(serde_json::from_value::<Config>(serde_json::to_value(&config)?)?, config);
        }
    }
}
