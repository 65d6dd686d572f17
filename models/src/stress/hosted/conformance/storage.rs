//! Tests that a node releases a protocol's messages and answers only after the state that produced
//! them is on disk.
//!
//! The model checker relies on this. It assumes that a crash never undoes a step whose output was
//! visible.

use std::time::Duration;

use rumormill_contract::{
    CallId, Callable, Context, Durable, Never, Protocol, SocketPeer, wire_by_serde,
};
use serde::{Deserialize, Serialize};

use crate::ClusterCheck;
use crate::check::CheckError;

/// A test protocol that counts calls. It sends each new count to the caller and to all neighbours.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
struct Tally {
    count: u64,
    heard: u64,
}

wire_by_serde!(Tally);

impl Protocol<SocketPeer> for Tally {
    type Message = Self;
    type Timer = Never;
    type Request = CallId;
    type Notice = (CallId, u64);

    const IS_DURABLE: bool = true;

    fn on_request(&mut self, context: &mut Context<'_, SocketPeer, Self>, call: CallId) {
        self.count += 1;
        context.send_to_all(self.clone());
        context.notify((call, self.count));
    }

    fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, other: Self) {
        self.heard = other.count;
    }
}

impl Callable<SocketPeer> for Tally {
    type Operation = ();
    type Answer = u64;

    fn request(call: CallId, (): ()) -> CallId {
        call
    }

    fn answer(notice: &Self::Notice) -> Option<(CallId, u64)> {
        Some(*notice)
    }
}

impl Durable<SocketPeer> for Tally {
    type Stored = u64;

    fn stored(&self) -> u64 {
        self.count
    }

    fn recover(&mut self, count: u64) {
        self.count = count;
    }
}

#[test]
fn no_output_precedes_its_commit() -> Result<(), CheckError> {
    let summary = ClusterCheck::new(Tally::default())
        .nodes(2)
        .durable()
        .calls([(0, ()); 40])
        .always("no count that was told is lost", |cluster| {
            let told = cluster.states().map(|it| it.heard).chain(cluster.answers()).max();
            cluster.nodes().count() < 2 || told <= cluster.states().map(|it| it.count).max()
        })
        .observe_for(Duration::ZERO)
        .stress(0..100)?
        .to_string();
    println!("{summary}");
    assert!(summary.contains("commits lost") && !summary.contains(" 0  commits"));
    Ok(())
}
