//! Three endpoints join, use every service and leave, while a script damages their datagrams. The
//! fuzz target `traffic` shares this module.
//!
//! Datagrams travel in *batches*, as between sockets with offload, so the endpoints also join runs of
//! damaged datagrams. A `Network` has no batches, so this module carries them itself.
//!
//! The endpoints have no key, since encryption would stop all damage before it reaches a decoder.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;
use std::{iter, mem};

use rumormill_contract::bytes::Bytes;
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::mechanisms;
use rumormill_core::cluster::map::{Snapshot, Write};
use rumormill_core::cluster::placement::Options;
use rumormill_core::cluster::queries::Answer;
use rumormill_core::cluster::{Config, Endpoint, Event, Outcome, Output, Recipients, Requirement};
use rumormill_protocols::protocols::search::Mode;

use super::mail::Mail;

const NODES: usize = 3;
const STEP: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(2);

/// The step at which the first node leaves. The others follow at intervals of `STAGGER`.
const DEPARTURE: usize = 500;

/// The nodes also begin to serve shards at this interval, so that shards move.
const STAGGER: usize = 100;

/// The length of a run. The last node has twice its timeout to leave.
const STEPS: usize = DEPARTURE + (NODES + 1) * STAGGER;

/// A node that has more outputs or datagrams in one step is taken to loop for ever.
const BURST: usize = 100_000;

/// The most datagrams in a batch.
const BATCH: usize = 64;

type Batch = Vec<Vec<u8>>;

#[derive(Default)]
pub(crate) struct Report {
    /// The number of datagrams whose bytes were damaged.
    pub(crate) damaged: u64,
    /// The number of datagrams that were removed, repeated or moved within a batch of several.
    pub(crate) displaced: u64,
    /// The number of runs that the receivers have joined.
    pub(crate) joined_runs: u64,
    /// The number of datagrams that their receivers have dropped.
    pub(crate) dropped: u64,
    /// The services that have yielded a result.
    pub(crate) services: BTreeSet<&'static str>,
}

/// Each four bytes of a script damage one datagram. They give the number of datagrams to spare first,
/// the kind of damage, its position and a value.
struct Script<'a> {
    entries: &'a [[u8; 4]],
    /// The number of datagrams that have passed since the latest damage.
    spared: u8,
}

impl Script<'_> {
    /// Returns what arrives of a batch.
    fn apply(&mut self, batch: Batch, report: &mut Report) -> Batch {
        let is_single = batch.len() == 1;
        let mut arriving = Batch::new();
        for mut datagram in batch {
            match self.next_damage() {
                None => arriving.push(datagram),
                Some([kind, position, value]) if is_single || kind < 128 => {
                    damage(&mut datagram, kind, position, value);
                    arriving.push(datagram);
                    report.damaged += 1;
                }
                Some([kind, position, _]) => {
                    displace(&mut arriving, datagram, kind, position);
                    report.displaced += 1;
                }
            }
        }
        arriving
    }

    /// The damage to the next datagram, unless that datagram is spared.
    fn next_damage(&mut self) -> Option<[u8; 3]> {
        let (&[to_spare, kind, position, value], rest) = self.entries.split_first()?;
        if self.spared < to_spare % 64 {
            self.spared += 1;
            return None;
        }
        *self = Self { entries: rest, spared: 0 };
        Some([kind, position, value])
    }
}

/// Runs the endpoints under a [`Script`].
///
/// # Panics
/// If an endpoint panics, has endless output, or does not leave by its deadline.
pub(crate) fn run(script: &[u8]) -> Report {
    let mut script = Script { entries: script.as_chunks().0, spared: 0 };
    let mut report = Report::default();
    let mut nodes = Vec::from_iter((0..NODES).map(start));
    let mut in_flight = Vec::<(SocketAddr, SocketAddr, Batch)>::new();
    for step in 0..STEPS {
        let now = STEP * step as u32;
        for (from, to, batch) in mem::take(&mut in_flight) {
            let is_receiver = |it: &&mut Endpoint| it.id().address() == to && !it.is_closed();
            let Some(node) = nodes.iter_mut().find(is_receiver) else { continue };
            let mut batch = script.apply(batch, &mut report);
            let datagrams = &mut batch.iter_mut().map(Vec::as_mut_slice);
            node.handle_datagrams(now, from, datagrams, &mut |_| report.dropped += 1);
        }
        for (index, node) in nodes.iter_mut().enumerate() {
            node.handle_timeout(now);
            if step == index * STAGGER {
                let _may_be_refused =
                    node.serve_shards(now, "shards", Options::default().shards(8));
            } else if step == DEPARTURE + index * STAGGER {
                node.leave_within(now, TIMEOUT);
            } else if step % NODES == index {
                request(node, now, step / NODES);
            }
            drain(|| node.poll(now).map(|it| report.services.extend(handle(node, now, it))));
            drain(|| {
                let transmit = node.poll_transmit(BATCH)?;
                let batch = transmit.datagrams().map(<[u8]>::to_vec).collect();
                in_flight.push((address(index), transmit.destination, batch));
                Some(())
            });
        }
    }
    assert!(nodes.iter().all(Endpoint::is_closed), "a node has not left by its deadline");
    report.joined_runs = nodes.iter().map(|it| mechanisms::used_by(it).joined_runs).sum();
    report
}

fn drain(poll: impl FnMut() -> Option<()>) {
    assert!(iter::from_fn(poll).nth(BURST).is_none(), "a node has endless output");
}

fn address(index: usize) -> SocketAddr {
    ([192, 0, 2, 1], index as u16 + 1).into()
}

fn start(index: usize) -> Endpoint {
    let mut config = Config::default();
    config.name = format!("n{index}");
    config.expected_size = Some(NODES as u32);
    let builder = Endpoint::builder()
        .config(config)
        .seeds([address(0)])
        .storage(Snapshot::default())
        .protocol("mail", 1, Mail);
    let id = SocketPeer::new(address(index), Epoch(1_800_000_000_000));
    let mut node = builder.start(id, &[index as u8; 32], Duration::ZERO).expect("valid settings");
    node.subscribe(Duration::ZERO, "topic").expect("a valid pattern");
    node.add_handler("echo").expect("a valid name");
    node.set_gauge("load", 1.5).expect("a valid gauge");
    node.map_watch("");
    node
}

/// Damages one of the first 256 bytes, which hold the headers, or truncates the datagram there.
fn damage(datagram: &mut Vec<u8>, kind: u8, position: u8, value: u8) {
    let at = usize::from(position) % datagram.len();
    match kind % 6 {
        0 => datagram[at] ^= 1 << (value % 8),
        1 => datagram[at] = value,
        2 => datagram[at] = [0, 1, 127, 255][usize::from(value % 4)],
        3 => datagram.truncate(at),
        // The varints of `u32::MAX` and `u64::MAX`.
        4 => drop(datagram.splice(at..=at, iter::repeat_n(0xff, 4).chain([0x0f]))),
        _ => drop(datagram.splice(at..=at, iter::repeat_n(0xff, 9).chain([0x01]))),
    }
}

/// Drops a datagram, repeats it, or lets it overtake some of those that are `arriving` before it.
fn displace(arriving: &mut Batch, datagram: Vec<u8>, kind: u8, position: u8) {
    match kind % 3 {
        0 => {}
        1 => arriving.extend([datagram.clone(), datagram]),
        _ => arriving.insert(usize::from(position) % arriving.len().max(1), datagram),
    }
}

/// Makes one request, which the node may refuse. Every third payload fills a batch of several datagrams.
fn request(node: &mut Endpoint, now: Duration, turn: usize) {
    let payload = Bytes::from(vec![1; [3, 30, 6000][turn % 3]]);
    let key = format!("key/{}", turn % 7);
    let all = Requirement::default();
    let _is_accepted = match turn % 11 {
        0 => node.broadcast(now, payload).is_ok(),
        1 => node.send(now, payload, &all).is_ok(),
        2 => node.publish_confirmed(now, "topic", payload, &all).is_ok(),
        3 => node.map_write_confirmed(now, &Write::put(key, payload).stored(), &all).is_ok(),
        4 => node.map_write(now, &Write::put(key, payload).ephemeral()).is_ok(),
        5 => node.map_write(now, &Write::delete(key)).is_ok(),
        6 => node.query(now, "echo", payload, &Recipients::all(), TIMEOUT).is_ok(),
        7 => node.call_shard(now, "shards", key.as_bytes(), &payload, TIMEOUT).is_ok(),
        8 => node.collect_stats(now, "load", &Recipients::all(), None, TIMEOUT).is_ok(),
        9 => node.search(now, key, Mode::Flood { ttl: 2, degree: 2 }).is_ok(),
        _ => node.protocol_request::<Mail>(now, "mail", &payload).is_ok(),
    };
}

/// Answers an output. If the output is a result of a service, returns the name of that service.
fn handle(node: &mut Endpoint, now: Duration, output: Output) -> Option<&'static str> {
    match output {
        Output::Commit(_) => node.commit_finished(now, Ok(())),
        Output::Job(job) => node.finish_job(now, job.id, Ok("state".into())),
        Output::Query(query) => node.answer(now, query.id, Ok(query.payload)),
        Output::Event(Event::SearchRequest { id, query, .. }) => {
            node.answer_search(now, id, vec![query]);
        }
        Output::Notices(_) => {
            while let Ok(Some(_)) = node.poll_notice::<Mail>("mail") {}
            return Some("hosting");
        }
        Output::Event(Event::Outcome { outcome: Outcome::Met(_), .. }) => return Some("broadcast"),
        Output::Event(Event::WriteOutcome { outcome: Outcome::Met(_), .. }) => return Some("map"),
        Output::Event(Event::Stats { .. }) => return Some("gauges"),
        Output::Event(Event::SearchHit(..)) => return Some("search"),
        Output::Reply(_, reply) if matches!(reply.answer, Answer::Value(_)) => {
            return Some("queries");
        }
        Output::Delivery(..) => return Some("topics"),
        Output::Called(_, Ok(_)) => return Some("placement"),
        _ => {}
    }
    None
}
