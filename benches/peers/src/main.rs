//! The cost for a node to handle a new broadcast and a duplicate of it, in several implementations
//! that are measured in one process.
//!
//! Only the ratios are comparable between machines. The contestants do not do the same work: see
//! `README.md`.

mod budget;
mod contestants;
mod cost;
mod report;

use std::net::{Ipv4Addr, SocketAddr};
use std::process::ExitCode;

use bytes::Bytes;
use rumormill_benches::{BATCH, bare};

use contestants::proto::Proto;
use contestants::topic::Topic;
use contestants::{Contestant, IrohGossip, Node, PAYLOAD, Plumtree, Rumormill};
use report::Row;

#[global_allocator]
static ALLOCATOR: cost::Counting = cost::Counting;

/// The number of measured rounds. It is large, because a round of [`BATCH`] operations is short.
const ROUNDS: usize = 301;

/// In the first rounds tables grow to their size, and caches and branch predictors get warm.
const WARM_UP: usize = 3;

fn main() -> ExitCode {
    let socket = |number| SocketAddr::from((Ipv4Addr::LOCALHOST, number));
    let mut contestants: [Box<dyn Contestant>; _] = [
        Box::new(Node::new(1)),
        Box::new(Node::new(30)),
        Box::new(Node::new(100)),
        Box::new(Node::new(1000)),
        Box::new(Rumormill::new("rumormill, bare, u32", bare::<u32>(PAYLOAD))),
        Box::new(IrohGossip::<Proto<_>>::new("iroh-gossip, sockets", socket)),
        Box::new(IrohGossip::<Proto<_>>::new("iroh-gossip, u64", u64::from)),
        Box::new(IrohGossip::<Topic<_>>::new("iroh-gossip, one topic, sockets", socket)),
        Box::new(IrohGossip::<Topic<_>>::new("iroh-gossip, one topic, u64", u64::from)),
        Box::new(Plumtree::<Vec<u8>>::new("plumtree, u64, Vec")),
        Box::new(Plumtree::<Bytes>::new("plumtree, u64, Bytes")),
    ];
    let rows = measure(&mut contestants);
    println!("medians of {ROUNDS} rounds of {BATCH} operations; {PAYLOAD} B payload\n");
    report::print_costs(&rows);
    let (nodes, [bare, theirs @ ..]) = rows.split_at(4) else { unreachable!("see above") };
    report::print_ratios(theirs, &[&nodes[0], &nodes[3], bare]);
    match std::env::args().any(|argument| argument == "--budget") {
        true => budget::judge(nodes, bare, &theirs[0]),
        false => ExitCode::SUCCESS,
    }
}

fn measure<const N: usize>(contestants: &mut [Box<dyn Contestant>; N]) -> [Row; N] {
    let mut rows = contestants.each_ref().map(|contestant| Row::new(contestant.name(), ROUNDS));
    for round in 0..WARM_UP + ROUNDS {
        for (contestant, row) in contestants.iter_mut().zip(&mut rows) {
            let first_seen = contestant.first_seen(BATCH);
            let duplicate = contestant.duplicate(BATCH);
            if round >= WARM_UP {
                row.first_seen.push(first_seen);
                row.duplicate.push(duplicate);
            }
        }
    }
    rows
}
