//! The protocols of applications. They have written stored traces and states, so their behaviour
//! and their serialised forms must not change.

use rumormill::models::{ClusterCheck, ModelPeer};
use rumormill::protocol::Encoded;
use rumormill::{CallId, Callable, Context, Durable, Never, Peer, Protocol, Ticks};
use rumormill_contract::wire_by_serde;
use serde::{Deserialize, Serialize};

/// Spreads the highest number.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Highest(pub(crate) u8);

wire_by_serde!(Highest);

impl<P: Peer> Protocol<P> for Highest {
    type Message = Self;
    type Timer = ();
    type Request = u8;
    type Notice = u8;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(Ticks(100), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        context.send_to_neighbors(self.clone(), 1);
        self.on_start(context);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, number: u8) {
        if number > self.0 {
            self.0 = number;
            context.notify(number);
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, theirs: Self) {
        self.on_request(context, theirs.0);
    }
}

/// Adds up the numbers of the calls to this node, and answers each call with the sum.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Total<const FORMAT: u32 = 1>(pub(crate) u64);

impl<P: Peer, const FORMAT: u32> Protocol<P> for Total<FORMAT> {
    type Message = Never;
    type Timer = Never;
    type Request = (CallId, u64);
    type Notice = (CallId, u64);
    const IS_DURABLE: bool = true;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (call, number): (CallId, u64)) {
        self.0 += number;
        context.notify((call, self.0));
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, _: Never) {}
}

impl<P: Peer, const FORMAT: u32> Callable<P> for Total<FORMAT> {
    type Operation = u64;
    type Answer = u64;

    fn request(call: CallId, number: u64) -> (CallId, u64) {
        (call, number)
    }

    fn answer(notice: &(CallId, u64)) -> Option<(CallId, u64)> {
        Some(*notice)
    }
}

impl<P: Peer, const FORMAT: u32> Durable<P> for Total<FORMAT> {
    type Stored = u64;
    const FORMAT: u32 = FORMAT;

    fn stored(&self) -> u64 {
        self.0
    }

    fn recover(&mut self, stored: u64) {
        self.0 = stored;
    }

    /// Format 2 counts in tenths.
    fn migrate(earlier: Encoded<'_>) -> Option<u64> {
        earlier.decode::<u64>(1).map(|total| total * 10)
    }
}

/// Passes a token to the last neighbour in the view, once. A replay therefore differs if it
/// restores a view in another order.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Relay {
    pub(crate) has_seen: bool,
}

impl<P: Peer> Protocol<P> for Relay {
    type Message = ();
    type Timer = Never;
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        if self.has_seen {
            return;
        }
        self.has_seen = true;
        if let Some(&last) = context.neighborhood().peers().last() {
            context.send((), &[last]);
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, (): ()) {
        self.on_request(context, ());
    }
}

/// A check in which node 0 sends the token, and no message is lost.
pub(crate) fn relay_check() -> ClusterCheck<ModelPeer, Relay> {
    let check = ClusterCheck::new(Relay::default());
    check.cold_start(false).restarts(0).duplicates(0).loss(false).request(0, ())
}
