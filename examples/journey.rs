//! The tutorial's protocol: checked, computed exactly, simulated, and run on sockets.
//!
//! Run it with `cargo run --release --example journey`. It writes three files into the current directory.

use std::{env, error::Error, fs};

use rumormill::models::ClusterCheck;
use rumormill::{Bias, Cluster, Context, Peer, Protocol, Ticks, wire_by_serde};
use serde::{Deserialize, Serialize};

/// The state of a node: the greatest version that it knows.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Newest {
    version: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Have(u64);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Period;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Version(u64);

// `Have` can travel over a network.
wire_by_serde!(Have);

const PERIOD: Ticks = Ticks(100);

impl<P: Peer> Protocol<P> for Newest {
    type Message = Have;
    type Timer = Period;
    type Request = Version;
    type Notice = Version;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(PERIOD, Period);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        context.set_timer(PERIOD, Period);
        let to = context.neighbors(1);
        context.send(Have(self.version), &to);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, Have(theirs): Have) {
        if theirs < self.version {
            context.send(Have(self.version), &[from]);
        }
        self.on_request(context, Version(theirs));
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, Version(new): Version) {
        if new > self.version {
            self.version = new;
            context.notify(Version(new));
        }
    }
}

/// The one description that all tools use.
fn check<P: Peer>() -> ClusterCheck<P, Newest> {
    ClusterCheck::new(Newest::default())
        .request(0, Version(1))
        .eventually_always("all know", |cluster| cluster.states().all(|node| node.version == 1))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    // Every state of three nodes, with and without a crash.
    let violation = check().explore().expect_err("node 0 can crash too early");
    fs::write("counterexample.html", violation.html())?;
    println!("{violation}\n{}", check().restarts(0).explore()?);

    // Exact probabilities for four nodes, and a simulation of up to 10,000.
    let loss = Bias::new(1, 10)?;
    println!("{}", check().nodes(4).loss_rate(loss).exact("all know", 3)?);
    let timings = check().loss_rate(loss).simulate("all know", [4, 100, 1000, 10_000], 0..50)?;
    fs::write("rounds.csv", timings.csv())?;
    fs::write("rounds.svg", timings.plot().svg())?;
    println!("{timings}");

    // Two real nodes.
    let node = Cluster::builder().bind("127.0.0.1:0").protocol("newest", 1, Newest::default());
    let first = node.clone().join().await?;
    let second = node.seed(first.address()).join().await?;
    first.protocol::<Newest>("newest")?.request(Version(7)).await?;
    println!("{:?}", second.protocol::<Newest>("newest")?.notices().next().await);

    if env::args().any(|argument| argument == "browse") {
        check().browse(3000)?;
    }
    Ok(())
}
