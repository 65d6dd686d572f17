//! The time of a call to a durable protocol with a state of about 1 MB, if the call changes the
//! state and if it does not. Commits take no time, but waiting for the protocol's quota counts.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Debug;
use std::hash::Hash;
use std::time::{Duration, Instant};

use rumormill_contract::{CallId, Callable, Context, Durable, Epoch, Never, Protocol, SocketPeer};
use rumormill_core::cluster::{Endpoint, Output};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const CALLS: u32 = 50;
const ROUNDS: usize = 7;

trait Data: Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync + 'static {}
impl Data for Vec<u8> {}
impl Data for BTreeMap<u32, u32> {}
impl Data for BTreeMap<String, String> {}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Counter<T, const IS_EXACT: bool> {
    total: u64,
    data: T,
}

impl<T: Data, const IS_EXACT: bool> Protocol<SocketPeer> for Counter<T, IS_EXACT> {
    type Message = Never;
    type Timer = Never;
    type Request = (CallId, u64);
    type Notice = (CallId, u64);
    const IS_DURABLE: bool = true;

    fn on_request(
        &mut self,
        context: &mut Context<'_, SocketPeer, Self>,
        (call, amount): (CallId, u64),
    ) {
        self.total += amount;
        context.notify((call, self.total));
    }

    fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, _: Never) {}
}

impl<T: Data, const IS_EXACT: bool> Callable<SocketPeer> for Counter<T, IS_EXACT> {
    type Operation = u64;
    type Answer = u64;

    fn request(call: CallId, amount: u64) -> (CallId, u64) {
        (call, amount)
    }

    fn answer(notice: &(CallId, u64)) -> Option<(CallId, u64)> {
        Some(*notice)
    }
}

impl<T: Data, const IS_EXACT: bool> Durable<SocketPeer> for Counter<T, IS_EXACT> {
    type Stored = Self;
    const HAS_EXACT_EQ: bool = IS_EXACT;

    fn stored(&self) -> Self {
        self.clone()
    }

    fn recover(&mut self, stored: Self) {
        *self = stored;
    }
}

/// The mean time of a call that adds `amount`. `start` is the origin of the node's clock.
fn time_of_call<T: Data, const IS_EXACT: bool>(
    node: &mut Endpoint,
    start: Instant,
    amount: u64,
) -> Result<Duration> {
    let (begun, mut answers, mut is_open) = (Instant::now(), 0, false);
    while answers < CALLS {
        let now = start.elapsed();
        node.handle_timeout(now);
        is_open = is_open
            || node
                .protocol_call::<Counter<T, IS_EXACT>>(now, "counter", &amount, Duration::MAX)
                .is_ok();
        match node.poll(now) {
            Some(Output::ProtocolCommit(_)) => node.protocol_commit_finished(now, Ok(())),
            Some(Output::Answer(_, call)) => {
                node.take_answer::<Counter<T, IS_EXACT>>("counter", call).transpose()?;
                (answers, is_open) = (answers + 1, false);
            }
            _ => {}
        }
    }
    Ok(begun.elapsed() / CALLS)
}

fn row<T: Data, const IS_EXACT: bool>(name: &str, data: T) -> Result<()> {
    let node = Endpoint::builder().durable_protocol(
        "counter",
        1,
        Counter::<T, IS_EXACT> { total: 0, data },
    );
    let id = SocketPeer::new("192.0.2.1:7101".parse()?, Epoch(1));
    let mut node = node.protocol_storage([]).start(id, &[1; 32], Duration::ZERO)?;
    let (start, mut times) = (Instant::now(), [Vec::new(), Vec::new()]);
    for _ in 0..ROUNDS {
        for (amount, times) in (0..).zip(&mut times) {
            times.push(time_of_call::<T, IS_EXACT>(&mut node, start, amount)?);
        }
    }
    let [unchanged, changed] = times.map(|mut it| *it.select_nth_unstable(ROUNDS / 2).1);
    println!(
        "| {name} | {IS_EXACT} | {changed:.2?} | {unchanged:.2?} | {:.1} |",
        changed.div_duration_f64(unchanged)
    );
    Ok(())
}

fn rows<T: Data>(name: &str, data: T) -> Result<()> {
    row::<T, false>(name, data.clone())?;
    row::<T, true>(name, data)
}

fn main() -> Result<()> {
    println!("| state | `HAS_EXACT_EQ` | changed | unchanged | ratio |\n|---|---|---|---|---|");
    rows("bytes", vec![7_u8; 1_000_000])?;
    rows("a map of numbers", BTreeMap::from_iter((0..170_000_u32).map(|it| (it, it))))?;
    let entry = |it| (format!("{it:016}"), format!("{it:082}"));
    rows("a map of strings", BTreeMap::from_iter((0..10_000).map(entry)))
}
