//! Model-checks a small protocol: every state of three nodes, whichever messages are lost. Prints
//! the verdict of each property, with its counterexample or witness.
//!
//! Run it with `cargo run --example check`.

use std::error::Error;

use rumormill::models::ModelPeer;
use rumormill::models::explore::{Limits, Property, PropertyKind, explore};
use rumormill::models::world::{Fault, Scheduler, Setting, Snapshot, World, group};
use rumormill::{Context, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

/// A node that receives the rumor forwards it to all neighbours: once, or again in every period.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Flood {
    informed: bool,
    repeats: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Rumor;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Period;

impl<P: Peer> Protocol<P> for Flood {
    type Message = Rumor;
    type Timer = Period;
    type Request = Rumor;
    type Notice = Rumor;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, Rumor: Rumor) {
        self.informed = true;
        context.notify(Rumor);
        self.on_timer(context, Period);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _from: P, Rumor: Rumor) {
        if !self.informed {
            self.on_request(context, Rumor);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        context.send_to_neighbors(Rumor, usize::MAX);
        if self.repeats {
            context.set_timer(Ticks(100), Period);
        }
    }
}

/// A property of a model in which `Flood` runs without an application.
type Claim = Property<Flood, ()>;

/// The indices of the informed nodes.
fn informed(at: &Snapshot<'_, Flood, ()>) -> impl Iterator<Item = u8> {
    let informed = at.locals().filter(|local| local.node.protocol.informed);
    informed.map(|local| local.node.me().place())
}

/// Explores the world, prints the verdicts, and returns them.
fn check(repeats: bool) -> Result<Vec<bool>, Box<dyn Error>> {
    // The model: three nodes that know each other. Node 0 starts the rumor, and up to two messages
    // are lost.
    let nodes = group(3, &Flood { informed: false, repeats });
    let mut setting = Setting::new(nodes, (), Scheduler::Asynchronous { in_flight: 6 });
    setting.faults.loss = Fault::AtMost(2);
    setting.first_requests = vec![(ModelPeer(0), Rumor)];
    let world = World::builder(setting).fair().build()?;

    // An invariant, a reachability property, and a liveness property.
    let claims = [
        Claim::new("node 0 is informed", PropertyKind::Always, |at| informed(at).any(|me| me == 0)),
        Claim::new("all are informed", PropertyKind::Sometimes, |at| informed(at).count() == 3),
        Claim::new("all are informed in the end", PropertyKind::AgainIfFair, |at| {
            informed(at).count() == 3
        }),
    ];

    let explored = explore(&world, &claims, Limits::default())?;
    println!("{} states", explored.graph.states());
    for verdict in &explored.verdicts {
        println!("{}", explored.report(&world, verdict)?);
    }
    Ok(explored.verdicts.iter().map(|verdict| verdict.holds).collect())
}

fn main() -> Result<(), Box<dyn Error>> {
    println!("Each node forwards the rumor once:");
    check(false)?;
    println!("\nEach node forwards the rumor in every period:");
    check(true)?;
    Ok(())
}

#[test]
fn only_repetition_survives_a_loss() -> Result<(), Box<dyn Error>> {
    assert_eq!(check(false)?, [true, true, false]);
    assert_eq!(check(true)?, [true, true, true]);
    Ok(())
}
