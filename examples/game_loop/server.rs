//! The driver: it connects an `Endpoint` to a socket, a directory and the shards.

use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use rumormill::cluster::map::Write;
use rumormill::cluster::placement::Options;
use rumormill::cluster::{Config, Endpoint, Event, Output};
use rumormill::{CallId, Epoch, SocketPeer};

use crate::Result;
use crate::scores::Shards;
use crate::store::{Store, replace_file};

const PLACEMENT: &str = "scores";
const TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of datagrams received in a frame, so that a flood cannot stall the game.
const BATCH: usize = 1024;

pub(crate) struct Server {
    pub(crate) node: Endpoint,
    socket: UdpSocket,
    buffer: Vec<u8>,
    key_file: PathBuf,
    store: Store,
    shards: Shards,
    /// The players whose points the node has not accepted yet.
    points: VecDeque<String>,
    /// The player of each open call.
    calls: BTreeMap<CallId, String>,
    /// The writes that the node has not accepted yet.
    writes: VecDeque<Write>,
}

impl Server {
    pub(crate) fn start(
        name: &str,
        directory: &Path,
        socket: UdpSocket,
        seeds: Vec<SocketAddr>,
        now: Duration,
    ) -> Result<Self> {
        socket.set_nonblocking(true)?;
        let key_file = directory.join("group.key");
        let keys = fs::read_to_string(&key_file)
            .map_err(|error| format!("{}: {error}", key_file.display()))?;
        let store = Store::open(directory.join("map"))?;
        let mut config = Config::default();
        config.name = name.into();
        let builder = Endpoint::builder()
            .config(config)
            .seeds(seeds)
            .keys(keys.parse()?)
            .storage(store.snapshot()?);

        let epoch = Epoch(UNIX_EPOCH.elapsed()?.as_millis() as u64);
        let mut entropy = [0; 32];
        getrandom::fill(&mut entropy)?;
        let mut node =
            builder.start(SocketPeer::new(socket.local_addr()?, epoch), &entropy, now)?;
        getrandom::fill(&mut entropy)?; // This erases it; the compiler could omit `fill(0)`.
        node.serve_shards(now, PLACEMENT, Options::default().shards(16).min_members(1))?;
        Ok(Self {
            node,
            socket,
            buffer: vec![0; 1 << 16],
            key_file,
            store,
            shards: Shards::new(directory.into()),
            points: VecDeque::new(),
            calls: BTreeMap::new(),
            writes: VecDeque::new(),
        })
    }

    pub(crate) fn frame(&mut self, now: Duration) -> Result {
        for _ in 0..BATCH {
            let Ok((length, source)) = self.socket.recv_from(&mut self.buffer) else { break };
            self.node.handle_datagram(now, source, &mut self.buffer[..length]);
        }
        self.node.handle_timeout(now);
        self.submit(now);
        while let Some(output) = self.node.poll(now) {
            self.handle(now, output)?;
        }
        while let Some(transmit) = self.node.poll_transmit(1) {
            let _may_be_lost = self.socket.send_to(transmit.contents, transmit.destination);
        }
        Ok(())
    }

    /// Adds a point to the player's score, and then writes that score to the map.
    pub(crate) fn score(&mut self, player: String) {
        self.points.push_back(player);
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.points.is_empty() && self.calls.is_empty() && self.writes.is_empty()
    }

    /// Begins to leave. Repeating the call is harmless.
    pub(crate) fn leave(&mut self, now: Duration) {
        self.node.leave(now, TIMEOUT);
    }

    /// Checks that the closed node has lost nothing.
    pub(crate) fn check_departure(&self) -> Result {
        let lost = self.node.unflushed().unwrap_or_default().unstored_shards;
        if !lost.is_empty() {
            return Err(format!("these shards may be lost: {lost:?}").into());
        } else if self.node.map_status().unstored > 0 {
            return Err("the store lacks changes of the map".into());
        }
        Ok(self.node.flushed()?)
    }

    /// Makes the waiting requests. After a transient error, a request waits for the next frame.
    fn submit(&mut self, now: Duration) {
        while let Some(player) = self.points.front() {
            match self.node.call_shard(now, PLACEMENT, player.as_bytes(), b"", TIMEOUT) {
                Ok(call) => _ = self.calls.insert(call, player.clone()),
                Err(error) if error.is_transient() => break,
                Err(error) => eprintln!("cannot count the point of {player}: {error}"),
            }
            self.points.pop_front();
        }
        while let Some(write) = self.writes.front() {
            match self.node.map_write(now, write) {
                Ok(()) => {}
                Err(error) if error.is_transient() => break,
                Err(error) => eprintln!("cannot write a score: {error}"),
            }
            self.writes.pop_front();
        }
    }

    fn handle(&mut self, now: Duration, output: Output) -> Result {
        match output {
            Output::Commit(commit) => match self.store.commit(&commit) {
                Ok(()) => self.node.commit_finished(now, Ok(())),
                Err(error) => self.node.commit_finished(now, Err(&error)),
            },
            Output::Job(job) => {
                let result = self.shards.run(&job).map_err(|error| error.to_string());
                self.node.finish_job(now, job.id, result);
            }
            Output::Called(call, result) => {
                let player = self.calls.remove(&call).expect("each call ends once");
                match result {
                    Ok(score) => {
                        println!("{player}: {}", score.escape_ascii());
                        self.writes.push_back(Write::put(format!("score/{player}"), score));
                    }
                    Err(error) => eprintln!("the point of {player} may not count: {error}"),
                }
            }
            Output::Event(Event::StoreKeys { .. }) => {
                let keys = self.node.key_ring().expect("it has keys");
                replace_file(&self.key_file, keys.to_text().as_bytes())?;
                self.node.keys_stored(now, keys.ids());
            }
            Output::Event(Event::Warning(warning)) => eprintln!("{warning}"),
            Output::Event(Event::Joined(member)) => eprintln!("{member} has joined"),
            _ => {}
        }
        Ok(())
    }
}
