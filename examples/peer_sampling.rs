//! Checks a peer-sampling protocol for bounded degree, mends it, measures it, and runs it on sockets.
//!
//! Run it with `cargo run --release --example peer_sampling`. It writes one file into the current directory.
//! `docs/check/overlays.md` explains it.

use std::{error::Error, fs, time::Duration};

use rumormill::models::{ClusterCheck, check::Topology};
use rumormill::node::driver::{Bound, Config};
use rumormill::{Bias, Context, Neighborhood, Never, Node, Peer, Protocol, Ticks, wire_by_serde};
use serde::{Deserialize, Serialize};

/// In each period, a node offers one neighbour to another, which takes it in place of one of its own.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Sampler {
    /// Whether the two nodes swap their pointers. Otherwise the receiver gets a copy.
    swaps: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
enum Message<P: Peer> {
    Offer(P),
    Reply(P),
}

wire_by_serde!(<P> Message<P>);

const PERIOD: Ticks = Ticks(100);

impl<P: Peer> Protocol<P> for Sampler {
    type Message = Message<P>;
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(PERIOD, ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        context.set_timer(PERIOD, ());
        let [partner] = context.neighbors(1)[..] else { return };
        let [offered] = context.neighbors_except(1, partner)[..] else { return };
        context.send(Message::Offer(offered), &[partner]);
        if self.swaps {
            context.remove_neighbor(offered);
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        match message {
            Message::Offer(offered) => {
                let spare = take(context, offered, from);
                if self.swaps {
                    context.send(Message::Reply(spare), &[from]);
                }
            }
            Message::Reply(peer) => _ = context.add_neighbor(peer),
        }
    }
}

/// Tries to replace a neighbour other than `from` by `offered`. Returns the pointer that is left over.
fn take<P: Peer>(context: &mut Context<'_, P, Sampler>, offered: P, from: P) -> P {
    match context.neighbors_except(1, from)[..] {
        [old] if !context.neighborhood().contains(&offered) => {
            context.remove_neighbor(old);
            _ = context.add_neighbor(offered);
            old
        }
        _ => offered,
    }
}

/// Nodes on a ring that each know `degree` successors.
fn check<P: Peer>(swaps: bool, degree: u32) -> ClusterCheck<P, Sampler> {
    ClusterCheck::new(Sampler { swaps })
        .topology(Topology::ring(degree), degree)
        .nodes(4)
        .cold_start(false)
        .restarts(0)
        .duplicates(0)
        .always("bounded in-degree", move |cluster| {
            cluster.in_degrees().all(|it| it <= degree as usize)
        })
        .sometimes("split", |cluster| !cluster.is_strongly_connected())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    // Every state of four nodes, with copies and with swaps.
    let violation = check(false, 2).explore().expect_err("a copy raises an in-degree");
    fs::write("in-degree.html", violation.html())?;
    println!("{violation}\n{}", check(true, 2).explore()?);

    // The risk of a split under loss, and the in-degrees of 10,000 nodes.
    println!("{}", check(true, 2).loss_rate(Bias::new(1, 10)?).exact("split", 2)?);
    for swaps in [false, true] {
        println!("{}", check(swaps, 8).max_rounds(50).simulate("split", [10_000], 0..3)?);
    }

    // Five real nodes on a ring.
    let mut sockets = Vec::new();
    for _ in 0..5 {
        sockets.push(Bound::bind(Config::new("127.0.0.1:0".parse()?)).await?);
    }
    let peers = Vec::from_iter(sockets.iter().map(Bound::peer));
    let mut nodes = Vec::new();
    for (index, socket) in sockets.into_iter().enumerate() {
        let view = Neighborhood::of(socket.peer(), [1, 2].map(|step| peers[(index + step) % 5]));
        nodes.push(socket.spawn(Node::new(view, Sampler { swaps: true }))?);
    }
    tokio::time::sleep(Duration::from_secs(2)).await;
    for node in &nodes {
        let view = node.look(|node| node.neighborhood.peers().to_vec()).await?;
        println!("{} knows {view:?}", node.peer());
    }
    Ok(())
}
