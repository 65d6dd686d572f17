//! Topics, queries, gauges and tags, through their subcommands and the control socket.

mod gauges;
mod handlers;
mod process;
mod queries;
mod reachability;
mod topics;

use std::fs;
use std::path::PathBuf;

use super::{Nodes, members};
use crate::process::{Finished, Running};
use crate::run::address;

/// Settings with long timeouts: failure detection is not under test, and the host may be busy.
const SETTINGS: &str = "\
gossip_interval = '50ms'
stall_timeout = '12750ms'
probe_interval = '500ms'
expected_size = 1
log_level = 'info'
";

/// A node with a settings file.
struct Agent<'a> {
    nodes: &'a Nodes,
    process: Running,
    at: String,
}

impl Nodes {
    /// A path beside the settings files.
    fn path(&self, name: &str) -> PathBuf {
        self.sockets.with_file_name(name)
    }

    /// Writes the settings of the node with this name, and returns their path.
    fn configure(&self, name: &str, settings: &str) -> String {
        let path = self.path(&format!("{name}.toml"));
        fs::write(&path, format!("name = '{name}'\n{SETTINGS}{settings}"))
            .expect("a file of the test");
        path.display().to_string()
    }

    fn agent(&self, name: &str, settings: &str, flags: &[&str]) -> Agent<'_> {
        let run = ["run", "--insecure", "--config", &self.configure(name, settings)];
        let mut process = self.start(&[&run, flags].concat());
        Agent { nodes: self, at: address(&mut process), process }
    }

    /// Starts nodes named `a`, `b` and so on, and waits until they know each other.
    fn agents<const N: usize>(&self, settings: [&str; N]) -> [Agent<'_>; N] {
        let (mut names, mut seed) = ('a'.., None::<String>);
        let agents = settings.map(|settings| {
            let join = Vec::from_iter(seed.iter().flat_map(|seed| ["--join", seed]));
            let agent = self.agent(&names.next().expect("a letter").to_string(), settings, &join);
            seed.get_or_insert_with(|| agent.at.clone());
            agent
        });
        for agent in &agents {
            self.wait_for(&agent.at, "the others", |status| {
                let named = |member: &serde_json::Value| member["name"].is_string();
                members(status, "alive") == N
                    && status["members"].as_array().is_some_and(|all| all.iter().all(named))
            });
        }
        agents
    }
}

impl Agent<'_> {
    /// Starts a subcommand whose arguments are separated by spaces.
    fn start(&self, line: &str) -> Running {
        self.nodes.start(&line.split(' ').chain(["--node", &self.at]).collect::<Vec<_>>())
    }

    fn feed(&self, line: &str, input: &[u8]) -> Finished {
        let mut running = self.start(line);
        running.write_stdin(input);
        running.close_input();
        running.finish()
    }

    fn ask(&self, line: &str) -> Finished {
        self.feed(line, b"")
    }

    /// The output of a subcommand that must exit with this code.
    #[track_caller]
    fn output(&self, line: &str, code: i32) -> String {
        let finished = self.ask(line);
        assert_eq!(finished.code, Some(code), "{finished:?}");
        finished.out
    }

    /// Checks that a subcommand is refused with this cause.
    #[track_caller]
    fn refuses(&self, line: &str, cause: &str) {
        let finished = self.ask(line);
        assert!(finished.error().contains(cause), "{finished:?}");
    }
}

#[test]
fn an_overlay_has_gauges_and_refuses_the_rest_with_the_cause() {
    let nodes = Nodes::of("overlay-services");
    let node = nodes.agent("a", "", &["--overlay"]);
    for line in
        ["publish a b", "publish a b --all", "subscribe a", "query a", "stats a", "tag set a=b"]
    {
        node.refuses(line, "member list, which an overlay does not have");
    }
    node.refuses("reachability", "member list, which an overlay does not have");
    node.output("gauge set a 1", 0);
    assert_eq!(node.output("gauge", 0), "a\t1\n");
}
