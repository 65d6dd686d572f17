//! A new node copies the map of a source. Each has a process of its own, so that its memory can be measured.

pub mod node;

use std::env;
use std::io::{BufRead, BufReader, Lines};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde::de::DeserializeOwned;

use node::{New, Source};

/// Copies a tenth of the keys and all of them, in memory and with a data directory.
pub fn print(keys: usize) -> Result<()> {
    println!(
        "| keys | store | time | ratio | peak RSS: source | new node | suspected | writes at the source | longest delay |"
    );
    println!("|{}", "---|".repeat(9));
    for (store, is_durable) in [("memory", false), ("disk", true)] {
        let mut first = None;
        for keys in [keys.div_ceil(10), keys] {
            let (source, new) = measure(keys, is_durable)?;
            println!(
                "| {keys} | {store} | {:.2} s | {:.1} | {} MB | {} MB | {} | {} | {:.1} ms |",
                new.time.as_secs_f64(),
                new.time.div_duration_f64(*first.get_or_insert(new.time)),
                source.memory / 1_000_000,
                new.memory / 1_000_000,
                source.suspected + new.suspected,
                source.writes,
                1e3 * source.longest_delay.as_secs_f64(),
            );
        }
    }
    Ok(())
}

fn measure(keys: usize, is_durable: bool) -> Result<(Source, New)> {
    let (keys, directory) = (keys.to_string(), tempfile::tempdir()?);
    let data_dir = |name| is_durable.then(|| directory.path().join(name));
    let mut source = Process::start(&["source", &keys], data_dir("source").as_deref())?;
    let seed = source.read::<SocketAddr>()?.to_string();
    let mut new = Process::start(&["new", &keys, &seed], data_dir("new").as_deref())?;
    let copied = new.read()?;
    // The end of its input stops the source.
    source.child.stdin.take();
    let served = source.read()?;
    ensure!(new.child.wait()?.success(), "the copy is not verified");
    Ok((served, copied))
}

/// A node that prints lines of JSON.
struct Process {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Process {
    fn start(arguments: &[&str], data_dir: Option<&Path>) -> Result<Self> {
        let mut child = Command::new(env::current_exe()?)
            .args(arguments)
            .args(data_dir)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let lines = BufReader::new(child.stdout.take().context("a node has no output")?).lines();
        Ok(Self { child, lines })
    }

    fn read<T: DeserializeOwned>(&mut self) -> Result<T> {
        Ok(serde_json::from_str(&self.lines.next().context("a node has ended early")??)?)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _has_ended = self.child.kill();
        let _status = self.child.wait();
    }
}
