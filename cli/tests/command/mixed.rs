//! Clusters of different programs: the command, an application, a program without tokio, and a released command.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;
use std::{env, fs, thread};

use rumormill::cluster::hosting::Exclusion;
use rumormill::cluster::{Cluster, Event, Events, MAX_MESSAGE};
use rumormill_tokio::read_key_file;
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::counter::{Add, Counter};
use crate::ledger::{Ledger, Op};
use crate::process::{LIMIT, Running, finish, folder, piped};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const THIS_COMMAND: &str = env!("CARGO_BIN_EXE_rumormill");

/// If this variable is set, a test runs its example instead. The examples are compiled into this
/// executable, so they cannot be stale or missing.
const AS_EXAMPLE: &str = "RUMORMILL_TEST_EXAMPLE";

#[path = "../../../examples/run.rs"]
mod application;
#[path = "../../../examples/endpoint.rs"]
mod without_tokio;

/// Starts the example of the current test.
fn example(home: &Path, seed: &str) -> Result<Running> {
    let mut command = piped(Command::new(env::current_exe()?));
    command.args(["--exact", "--nocapture", thread::current().name().ok_or("a test has a name")?]);
    command.current_dir(home).env(AS_EXAMPLE, "1").env("SEED", seed);
    Ok(Running::of(command))
}

/// The released command, which `.ci/full` names in `RUMORMILL_RELEASED`. Without that variable, the
/// current command stands in.
fn released() -> PathBuf {
    let path = env::var_os("RUMORMILL_RELEASED").unwrap_or(THIS_COMMAND.into());
    fs::canonicalize(path).expect("the released command")
}

/// Folders with copies of one key.
fn homes<const N: usize>(test: &str) -> [PathBuf; N] {
    let key = folder(test).join("key");
    assert_eq!(finish(&["keygen", &key.to_string_lossy()]).code, Some(0));
    std::array::from_fn(|number| {
        let home = folder(&format!("{test}/{number}"));
        fs::copy(&key, home.join("group.key")).expect("a copy");
        home
    })
}

/// `rumormill run`, of this tree or of the latest release.
struct Agent {
    program: PathBuf,
    home: PathBuf,
    node: Running,
    address: String,
}

impl Agent {
    fn start(program: PathBuf, home: &Path, flags: &[&str]) -> Self {
        let arguments = [&["run", "--key-file", "group.key"], flags].concat();
        let mut node = Self::launch(&program, home, &arguments);
        let line = node.wait_for_stderr("listening on ");
        let address = line.split([' ', ';']).nth(2).expect("an address").into();
        Self { program, home: home.into(), node, address }
    }

    fn launch(program: &Path, home: &Path, arguments: &[&str]) -> Running {
        let mut command = piped(Command::new(program));
        command.args(arguments).current_dir(home).env("RUMORMILL_SOCKETS", "sockets");
        Running::of(command)
    }

    /// Starts a subcommand that talks to this node.
    fn begin(&self, arguments: &[&str]) -> Running {
        Self::launch(&self.program, &self.home, arguments)
    }

    /// Runs a subcommand against this node, asserts that it succeeds, and returns its output.
    fn call(&self, arguments: &[&str], input: &str) -> String {
        let mut client = self.begin(arguments);
        client.write_stdin(input.as_bytes());
        client.close_input();
        let finished = client.finish();
        assert_eq!(finished.code, Some(0), "{finished:?}");
        finished.out
    }

    fn assert_decoded_all(&self) -> Result {
        let status: Value = serde_json::from_str(&self.call(&["status", "--json"], ""))?;
        let refused = &status["counters"]["incoming"]["refused"];
        assert!(
            ["unknown_kind", "garbled", "trailing"].iter().all(|it| refused[it] == 0),
            "{refused}"
        );
        Ok(())
    }
}

#[test]
fn the_application_of_the_manual_joins_the_command() -> Result {
    if env::var_os(AS_EXAMPLE).is_some() {
        return application::main();
    }
    let source = include_str!("../../../examples/run.rs").replace("pub(crate) ", "");
    let (_title, source) = source.split_once('\n').ok_or("it has lines")?;
    let (program, _stop_signal) = source.split_once("\n///").ok_or("it has a helper")?;
    assert!(program.lines().count() <= 20);
    assert!(include_str!("../../../docs/agent/README.md").contains("cargo run --example run"));

    let [home] = homes("readme");
    for signal in ["INT", "TERM"] {
        let mut seed = Agent::start(THIS_COMMAND.into(), &home, &["--name", "seed"]);
        let mut application = example(&home, &seed.address.replace("127.0.0.1", "localhost"))?;
        application.wait_for_stdout("2 of 2 members have it");
        seed.node.wait_for_stdout("invalidate cache v42");
        assert!(seed.call(&["members"], "").contains("role=web"));
        seed.node.write_stdin(b"hello\n");
        application.wait_for_stdout("(seed): b\"hello\"");
        application.signal(signal);
        assert_eq!(application.finish().code, Some(0), "{signal}");
        assert!(seed.node.wait_for_stderr("left: ").contains("(web-2)"));
    }
    Ok(())
}

struct Mixed {
    agents: [Agent; 2],
    embedded: Running,
    cluster: Cluster,
    events: Events,
    runtime: Runtime,
}

impl Mixed {
    /// Each member sends a message of this length. All confirm it, and the three others deliver it.
    fn exchange(&mut self, length: usize) -> Result {
        for sender in 0..4 {
            let numbers = (sender..).flat_map(|number: usize| number.to_string().into_bytes());
            let message = String::from_utf8(numbers.take(length).collect())?;
            let reach = match sender {
                0 | 1 => self.agents[sender].call(&["send", "--within", "1m"], &message),
                2 => {
                    self.embedded.write_stdin(format!("{message}\n").as_bytes());
                    self.embedded.wait_for_stdout("members have it")
                }
                _ => {
                    let send = self.cluster.send(message.clone()).timeout(LIMIT);
                    self.runtime.block_on(send.into_future())?.reach().to_string()
                }
            };
            assert!(reach.contains("4 of 4 members have it"), "sender {sender}: {reach}");
            for receiver in (0..4).filter(|&receiver| receiver != sender) {
                let output = match receiver {
                    0 | 1 => self.agents[receiver].node.wait_for_stdout(&message[..20]),
                    2 => self.embedded.wait_for_stdout(&message[..20]),
                    _ => self.next_message()?,
                };
                assert!(output.contains(&message), "from {sender} to {receiver}");
            }
        }
        Ok(())
    }

    fn next_message(&mut self) -> Result<String> {
        loop {
            let event = self.runtime.block_on(async { timeout(LIMIT, self.events.next()).await });
            if let Event::Message { payload, .. } = event?.ok_or("the node has stopped")? {
                return Ok(String::from_utf8(payload.into())?);
            }
        }
    }
}

#[test]
fn four_kinds_of_nodes_exchange_the_longest_messages_and_rotate_their_key() -> Result {
    if env::var_os(AS_EXAMPLE).is_some() {
        return without_tokio::main();
    }
    assert!(include_str!("../../../examples/endpoint.rs").lines().count() <= 60);

    let homes = homes::<4>("mixed");
    let new = Agent::start(THIS_COMMAND.into(), &homes[0], &[]);
    let mut old = Agent::start(released(), &homes[1], &["--join", &new.address]);
    old.node.wait_for_stderr("joined: ");
    let runtime = Runtime::new()?;
    let builder = Cluster::builder().key_file(homes[3].join("group.key")).seed(&old.address);
    let cluster = runtime.block_on(builder.join_timeout(LIMIT).join())?;
    let embedded = example(&homes[2], &cluster.address().to_string())?;
    let events = cluster.events();
    let mut mixed = Mixed { agents: [new, old], embedded, cluster, events, runtime };
    for agent in &mut mixed.agents {
        agent.node.wait_for_stderr("has 4 nodes");
    }
    mixed.exchange(MAX_MESSAGE)?;

    let stored = |home: &PathBuf| read_key_file(&home.join("group.key")).expect("keys").ids();
    for coordinator in 0..3 {
        let before = stored(&homes[0]);
        match mixed.agents.get(coordinator) {
            Some(agent) => drop(agent.call(&["keys", "rotate", "--within", "2m"], "")),
            None => drop(mixed.runtime.block_on(mixed.cluster.rotate_key().into_future())?),
        }
        let after = stored(&homes[0]);
        assert!(after.len() == 1 && after != before);
        assert!(homes.iter().all(|home| stored(home) == after));
        mixed.exchange(1030)?;
    }
    mixed.embedded.close_input();
    assert_eq!(mixed.embedded.finish().code, Some(0));
    Ok(mixed.runtime.block_on(mixed.cluster.leave())?)
}

/// Each release joins through the other, copies its map, and uses each service while the other serves it.
#[test]
fn the_map_topics_queries_and_statistics_work_across_releases() -> Result {
    let (old, new) = (released(), PathBuf::from(THIS_COMMAND));
    let long = "0123456789".repeat(10_000);
    for programs in [[&old, &new], [&new, &old]] {
        let homes = homes::<2>("mixed-releases");
        let start = |node: usize, flag: &str| -> Result<Agent> {
            let settings =
                format!("name = 'n{node}'\n[[handler]]\nquery = 'echo'\ncommand = ['cat']");
            fs::write(homes[node].join("node.toml"), settings)?;
            let flags = ["--config=node.toml", "--data-dir=data", flag];
            Ok(Agent::start(programs[node].clone(), &homes[node], &flags))
        };
        let seed = start(0, "--expected-size=1")?;
        seed.call(&["kv", "put", "early"], &long);
        let mut agents = [start(1, &format!("--join={}", seed.address))?, seed];
        agents.iter_mut().for_each(|agent| drop(agent.node.wait_for_stderr("has 2 nodes")));
        agents[0].begin(&["kv", "watch"]).wait_for_stdout("put\tearly\t");
        assert!(agents[0].call(&["kv", "get", "early"], "") == long);

        for [asker, other] in [[&agents[0], &agents[1]], [&agents[1], &agents[0]]] {
            use_services(asker, other, &format!("{} {long}", asker.address))?;
            let version = other.call(&["--version"], "").replace("rumormill ", "v");
            let members = asker.call(&["members"], "");
            let line = members.lines().find(|it| it.starts_with(&format!("{} ", other.address)));
            assert!(line.is_some_and(|it| it.contains(version.trim())), "{members}");
        }
        let [one, other] = agents.each_ref().map(|agent| agent.call(&["--version"], ""));
        assert_eq!(one == other, old == fs::canonicalize(&new)?, "each release has its version");
        agents.iter().try_for_each(Agent::assert_decoded_all)?;
    }
    Ok(())
}

fn use_services(asker: &Agent, other: &Agent, payload: &str) -> Result {
    let confirmed = |arguments: &[&str], input| {
        asker.call(&[arguments, &["--within=1m", "--all"]].concat(), input)
    };
    assert!(confirmed(&["kv", "put", "a", "--stored"], payload).contains("2 of 2"));
    assert!(other.call(&["kv", "get", "a"], "") == payload);
    confirmed(&["kv", "delete", "a"], "");
    assert_eq!(other.begin(&["kv", "get", "a"]).finish().code, Some(1));

    let mut subscriber = other.begin(&["subscribe", &format!("{}.*", other.address)]);
    subscriber.wait_for_stderr("subscribed to");
    assert!(confirmed(&["publish", &format!("{}.a", other.address)], payload).contains("1 of 1"));
    assert!(subscriber.wait_for_stdout("\t").contains(payload));
    // These lines form batches.
    let lines = String::from_iter((0..300).map(|number| format!("<{number}>\n")));
    asker.call(&["publish", &format!("{}.a", other.address), "--lines"], &lines);
    lines
        .lines()
        .for_each(|line| assert!(subscriber.wait_for_stdout("\t").contains(line), "{line}"));

    let query = ["query", "echo", "-", "--raw", "--within=1m", "--member", &other.address];
    assert!(asker.call(&query, payload) == payload);

    asker.call(&["gauge", "set", "a", "1"], "");
    other.call(&["gauge", "set", "a", "2"], "");
    let stats: Value = serde_json::from_str(&confirmed(&["stats", "a", "--json"], ""))?;
    assert_eq!(stats["total"]["sum"], 3.0, "{stats}");
    assert!(confirmed(&["send", "hello", "--processed"], "").contains("2 of 2"));
    Ok(())
}

/// The two released members share a relay tree. The third subscriber runs the current command.
#[test]
fn released_nodes_get_a_stream_on_many_topics_in_order() -> Result {
    let homes = homes::<3>("mixed-topics");
    let seed = Agent::start(THIS_COMMAND.into(), &homes[0], &["--zone=far"]);
    let flags = ["--zone=far", "--join", &seed.address];
    let [one, other] = [1, 2].map(|home| Agent::start(released(), &homes[home], &flags));
    let node = Cluster::builder().key_file(homes[0].join("group.key")).seed(&seed.address);
    let (runtime, mut agents) = (Runtime::new()?, [seed, one, other]);
    let node = runtime.block_on(node.join())?;
    let mut subscribers = agents.each_mut().map(|agent| {
        agent.node.wait_for_stderr("has 4 nodes");
        let mut subscriber = agent.begin(&["subscribe", "orders.*"]);
        subscriber.wait_for_stderr("subscribed to");
        subscriber
    });
    let messages = (0..600).map(|it| (format!("orders.{}", it * 2 / 3), format!("{it:0200}")));
    runtime.block_on(async {
        for (topic, payload) in messages.clone() {
            assert_eq!(node.publish(topic, payload).await?, 3);
        }
        Result::Ok(())
    })?;
    for line in messages.map(|(topic, payload)| format!("{topic}\t{payload}")) {
        subscribers
            .iter_mut()
            .for_each(|it| assert!(it.wait_for_stdout("\t").contains(&line), "{line}"));
    }
    agents.iter().try_for_each(Agent::assert_decoded_all)
}

#[test]
fn a_node_skips_the_history_of_a_released_one() -> Result {
    skip_history("mixed-history", released(), THIS_COMMAND.into())
}

#[test]
fn a_hosted_protocol_runs_beside_a_released_node_and_sends_it_nothing_new() -> Result {
    let [home] = homes("mixed-hosting");
    let old = Agent::start(released(), &home, &[]);
    let node = Cluster::builder().key_file(home.join("group.key")).seed(&old.address);
    let node = node.protocol("counter", 1, Counter::new());
    Runtime::new()?.block_on(async {
        let a = node.clone().join().await?.protocol::<Counter<_>>("counter")?;
        let b = node.join().await?.protocol::<Counter<_>>("counter")?;
        a.request(Add(2)).await?;
        assert_eq!(timeout(LIMIT, b.notices().next()).await?, Some(Ok(2)));
        assert_eq!(Vec::from_iter(a.status().others.iter().map(|it| it.1)), [Exclusion::NotHosted]);
        Result::Ok(())
    })?;
    let status: Value = serde_json::from_str(&old.call(&["status", "--json"], ""))?;
    assert_eq!(status["refused"], json!({}));
    old.assert_decoded_all()
}

#[test]
fn a_released_node_opens_the_directory_of_a_durable_protocol_and_keeps_its_state() -> Result {
    let ([home], runtime) = (homes("mixed-durable"), Runtime::new()?);
    let add = async |amount| {
        let node = Cluster::builder().name("a").data_dir(home.join("data"));
        let node = node.durable_protocol("ledger", 1, Ledger::<1>::default()).join().await?;
        let total = node.protocol::<Ledger>("ledger")?.call(Op::Add(amount)).timeout(LIMIT).await?;
        node.map().put("total", total.to_string()).await?;
        node.leave().await?;
        Result::Ok(total)
    };
    runtime.block_on(add(7))?;
    let old = Agent::start(released(), &home, &["--name", "a", "--data-dir", "data"]);
    old.call(&["kv", "put", "other", "1"], "");
    assert_eq!(old.call(&["kv", "get", "total"], "").trim(), "7");
    old.node.signal("INT");
    assert_eq!(old.node.finish().code, Some(0));
    assert_eq!(runtime.block_on(add(1))?, 8);
    Ok(())
}

#[test]
fn a_released_node_skips_the_history() -> Result {
    skip_history("mixed-history-released", THIS_COMMAND.into(), released())
}

fn skip_history(test: &str, seed: PathBuf, late: PathBuf) -> Result {
    let homes = homes::<2>(test);
    let seed = Agent::start(seed, &homes[0], &[]);
    seed.call(&["send", "before"], "");
    let mut late = Agent::start(late, &homes[1], &["--join", &seed.address, "--skip-history"]);
    let since = Instant::now();
    while late.begin(&["status"]).finish().code != Some(0) {
        assert!(since.elapsed() < LIMIT, "it does not become ready");
    }
    seed.call(&["send", "after"], "");
    late.node.wait_for_stdout(": after");
    assert!(!late.node.stdout_contains("before"));
    seed.assert_decoded_all()
}

#[test]
fn a_member_without_forward_secrecy_is_named_or_refused() -> Result {
    let homes = homes::<4>("mixed-secrecy");
    let old = Agent::start(released(), &homes[0], &["--forward-secrecy=off"]);
    let join = |home: &Path, mode| {
        Agent::start(
            THIS_COMMAND.into(),
            home,
            &["--join", &old.address, "--forward-secrecy", mode],
        )
    };
    let (new, begun) = (join(&homes[1], "prefer"), Instant::now());
    let line = format!("without forward secrecy: {};", old.address);
    let await_line = |agent: &Agent| {
        while !agent.begin(&["status"]).finish().out.contains(&line) {
            assert!(begun.elapsed() < LIMIT, "the status never says `{line}`");
        }
    };
    await_line(&new);
    let refusal = format!("requires forward secrecy, and {} does not offer it", old.address);
    join(&homes[2], "require").node.wait_for_stderr(&refusal);
    old.assert_decoded_all()?;
    let flags = ["--join", &new.address, "--forward-secrecy=require"];
    await_line(&Agent::start(THIS_COMMAND.into(), &homes[3], &flags));
    old.assert_decoded_all()
}
