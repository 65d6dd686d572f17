//! `ClusterCheck::explore` without a bound on the network, beside the bounded world with two messages in flight.
//!
//! It needs Linux, for the processor time, and about 2 GB of memory.

// The example refers to the facade crate, which this stands in for.
extern crate self as rumormill;

#[path = "../../models/tests/models/check/paxos.rs"]
mod paxos;
#[path = "../../examples/register/register.rs"]
mod register;
#[path = "../../examples/register/specification.rs"]
mod specification;

use std::error::Error;
use std::fs;

use rumormill_contract::{
    CallId, Callable, Context, Durable, Peer, Protocol, Ticks, wire_by_serde,
};
use rumormill_engine::ModelPeer;
use rumormill_models as models;
use rumormill_models::ClusterCheck;

use self::register::Operation::{Read, Write};
use self::register::Register;
use self::specification::Variable;

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

/// The user and system time of this process, which the kernel counts in hundredths of a second.
fn processor_seconds() -> Result<f64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    stat.split(' ').skip(13).take(2).map(|ticks| Ok(ticks.parse::<f64>()? / 100.0)).sum()
}

fn compare<X: Protocol<ModelPeer>>(name: &str, check: ClusterCheck<ModelPeer, X>) -> Result {
    for check in [check.clone(), check.in_flight(2)] {
        let (start, mut result) = (processor_seconds()?, None);
        let heap = allocation_counter::measure(|| result = Some(check.explore())).bytes_max;
        let seconds = processor_seconds()? - start;
        let summary = result.expect("the closure has run")?;
        let in_flight = if summary.covers_unbounded_network() { "any" } else { "2" };
        let states = summary.states().unwrap_or_default();
        println!("| {name} | {in_flight} | {states} | {seconds:.1} | {} |", heap >> 20);
    }
    Ok(())
}

fn main() -> Result {
    println!("| protocol | messages in flight | states | processor seconds | peak heap, MB |");
    println!("|---|---|---|---|---|");
    let register = ClusterCheck::from_fn(|node| Register::new(Some(node)))
        .durable()
        .calls([(0, Write(7)), (0, Read), (1, Read)])
        .linearizable(Variable(0));
    compare("register, 3 calls", register)?;
    compare("Paxos, 3 proposals", paxos::paxos(3, None))
}
