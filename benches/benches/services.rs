//! Each call of `Endpoint` that sends messages, on a simulated network without delay. A time is the
//! work of all nodes for one call of each caller.

#[path = "../../io-tokio/tests/cluster/round_trips/ping.rs"]
mod ping;
#[path = "../fixtures/timing.rs"]
mod timing;

use std::error::Error;
use std::time::Duration;

use criterion::{Criterion, criterion_group, criterion_main};
use rumormill_benches::{SIZES, Size};
use rumormill_contract::SocketPeer;
use rumormill_contract::bytes::Bytes;
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::Network;
use rumormill_core::cluster::placement::Options;
use rumormill_core::cluster::{Config, Endpoint, Event, Output, Recipients, Requirement};

use self::ping::Ping;
use self::timing::time;

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const CALLERS: [u64; 3] = [1, 64, 640];
const NAME: &str = "echo";
const PAYLOAD: Bytes = Bytes::from_static(&[0; 64]);
const TIMEOUT: Duration = Duration::from_secs(10);
const STEP: Duration = Duration::from_millis(1);

/// The node that makes the calls, and the one that it asks.
const CALLER: usize = 0;
const CALLEE: usize = 1;

#[derive(Clone, Copy, Debug)]
enum Call {
    Broadcast,
    Send,
    SendProcessed,
    PutWatched,
    PutConfirmed,
    Publish,
    PublishConfirmed,
    Request,
    Query,
    Stats,
    Shard,
    Hosted,
}

impl Call {
    const ALL: [Self; 12] = [
        Self::Broadcast,
        Self::Send,
        Self::SendProcessed,
        Self::PutWatched,
        Self::PutConfirmed,
        Self::Publish,
        Self::PublishConfirmed,
        Self::Request,
        Self::Query,
        Self::Stats,
        Self::Shard,
        Self::Hosted,
    ];

    fn begin(self, node: &mut Endpoint, now: Duration, callee: SocketPeer, caller: u64) -> Result {
        let mut all = Requirement::default();
        all.processed = matches!(self, Self::SendProcessed);
        let write = |prefix| Write::put(format!("{prefix}/{caller}"), PAYLOAD);
        match self {
            Self::Broadcast => _ = node.broadcast(now, PAYLOAD)?,
            Self::Send | Self::SendProcessed => _ = node.send(now, PAYLOAD, &all)?,
            Self::PutWatched => node.map_write(now, &write("watched"))?,
            Self::PutConfirmed => _ = node.map_write_confirmed(now, &write("other"), &all)?,
            Self::Publish => _ = node.publish(now, NAME, PAYLOAD)?,
            Self::PublishConfirmed => _ = node.publish_confirmed(now, NAME, PAYLOAD, &all)?,
            Self::Request => _ = node.call(now, &callee.into(), NAME, PAYLOAD, TIMEOUT)?,
            Self::Query => _ = node.query(now, NAME, PAYLOAD, &Recipients::all(), TIMEOUT)?,
            Self::Stats => _ = node.collect_stats(now, NAME, &Recipients::all(), None, TIMEOUT)?,
            Self::Shard => {
                _ = node.call_shard(now, NAME, &caller.to_le_bytes(), &PAYLOAD, TIMEOUT)?
            }
            Self::Hosted => _ = node.protocol_call::<Ping>(now, NAME, &callee, TIMEOUT)?,
        }
        Ok(())
    }

    /// Whether this output of a node ends one call.
    fn is_end(self, node: usize, endpoint: &Endpoint, output: &Output) -> bool {
        match (self, output) {
            (Self::Broadcast, Output::Event(Event::Message { .. }))
            | (Self::PutWatched, Output::Change(..))
            | (Self::Publish, Output::Delivery(..)) => node == CALLEE,
            (Self::Request | Self::Query, Output::Reply(id, _)) => !endpoint.is_query_open(*id),
            (Self::Send | Self::SendProcessed, Output::Event(Event::Outcome { .. }))
            | (Self::PutConfirmed, Output::Event(Event::WriteOutcome { .. }))
            | (Self::PublishConfirmed, Output::Event(Event::PublicationOutcome { .. }))
            | (Self::Stats, Output::Event(Event::Stats { .. }))
            | (Self::Shard, Output::Called(..))
            | (Self::Hosted, Output::Answer(..)) => true,
            _ => false,
        }
    }

    /// Makes one call for each caller, and runs the network until all have ended. A call that meets
    /// backpressure is repeated.
    fn run(self, network: &mut Network, callers: u64) {
        let callee = network.endpoints[CALLEE].id();
        let deadline = network.now + TIMEOUT;
        let mut begun = 0;
        let mut ended = 0;
        while ended < callers {
            assert!(
                network.now < deadline,
                "{self:?}: {begun} calls have begun, and {ended} ended"
            );
            let node = &mut network.endpoints[CALLER];
            while begun < callers && self.begin(node, network.now, callee, begun).is_ok() {
                begun += 1;
            }
            network.run_for(STEP, |node, endpoint, now, output| {
                ended += u64::from(self.is_end(node, endpoint, &output));
                serve(node, endpoint, now, output);
            });
        }
    }
}

/// The application of every node.
fn serve(_: usize, node: &mut Endpoint, now: Duration, output: Output) {
    match output {
        Output::Event(Event::Message { from, sequence, .. }) => {
            node.acknowledge(now, from.id(), sequence..=sequence);
        }
        Output::Query(query) => node.answer(now, query.id, Ok(query.payload)),
        Output::Job(job) => node.finish_job(now, job.id, Ok(PAYLOAD)),
        Output::Answer(_, call) => drop(node.take_answer::<Ping>(NAME, call)),
        _ => {}
    }
}

fn start(size: Size) -> Result<Network> {
    let mut network = Network::new(1);
    for number in 0..size.members {
        let mut config = Config::default();
        config.name = format!("n{number}");
        let builder = Endpoint::builder().config(config).protocol(NAME, 1, Ping);
        network.start(builder.seeds([Network::address(CALLER)]))?;
    }
    network.run_for(TIMEOUT, serve);
    let now = network.now;
    for (number, node) in network.endpoints.iter_mut().enumerate() {
        node.add_handler(NAME)?;
        node.set_gauge(NAME, 1.0)?;
        if number != CALLER {
            node.subscribe(now, NAME)?;
            node.serve_shards(now, NAME, Options::default().shards(size.shards))?;
        }
    }
    for node in &mut network.endpoints[CALLER..=CALLEE] {
        for number in 0..size.watches {
            node.map_watch(&format!("unrelated/{number}/"));
        }
        for number in 0..size.subscriptions {
            node.subscribe(now, &format!("unrelated.{number}"))?;
        }
    }
    network.endpoints[CALLEE].map_watch("watched/");
    for number in 0..size.keys {
        let write = Write::put(format!("keys/{number}"), PAYLOAD);
        network.endpoints[CALLER].map_write(network.now, &write)?;
        network.run_for(STEP, serve);
    }
    network.run_for(3 * TIMEOUT, serve);
    Ok(network)
}

fn services(criterion: &mut Criterion) {
    for size in SIZES {
        let name = format!("services/{}", size.name);
        let mut network = None;
        for call in Call::ALL {
            for callers in CALLERS {
                time(criterion, &name, &format!("{call:?}"), callers, |times| {
                    let network = network.get_or_insert_with(|| start(size).expect("it is valid"));
                    (0..times).for_each(|_| call.run(network, callers));
                });
            }
        }
    }
}

criterion_group!(name = benches; config = timing::settings(); targets = services);
criterion_main!(benches);
