//! A counter that reveals its total in messages, notices and answers.

use rumormill_contract::{
    CallId, Callable, Context, Durable, Encoded, Protocol, SocketPeer, Ticks,
};
use serde::{Deserialize, Serialize};

/// Format 0 is not durable, and format 2 counts in hundredths.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Ledger<const FORMAT: u32 = 1> {
    pub(crate) total: u64,
    /// The greatest total that another node has sent.
    pub(crate) heard: u64,
    padding: Padding,
    is_busy: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Padding(String, #[serde(skip)] bool);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Total(u64);

rumormill_contract::wire_by_serde!(Total);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum Op {
    Add(u64),
    /// Answers with this number after as many milliseconds.
    Echo(u32),
    /// As `Echo`, but the protocol accepts no other request meanwhile.
    Occupy(u32),
    Pad(usize),
    /// Sets a field that serde skips.
    Skip,
    Panic,
}

impl<const FORMAT: u32> Protocol<SocketPeer> for Ledger<FORMAT> {
    type Message = Total;
    type Timer = (Option<CallId>, u64);
    type Request = (Option<CallId>, Op);
    type Notice = (Option<CallId>, u64);
    const IS_DURABLE: bool = FORMAT > 0;

    fn has_room(&self, _: &Self::Request) -> bool {
        !self.is_busy
    }

    fn on_request(
        &mut self,
        context: &mut Context<'_, SocketPeer, Self>,
        (call, op): Self::Request,
    ) {
        match op {
            Op::Add(amount) => self.total += amount,
            Op::Echo(delay) | Op::Occupy(delay) => {
                self.is_busy = op == Op::Occupy(delay);
                return context.set_timer(Ticks(delay), (call, delay.into()));
            }
            Op::Pad(length) => self.padding.0 = "x".repeat(length),
            Op::Skip => self.padding.1 = true,
            Op::Panic => {
                self.total = u64::MAX;
                panic!("in the middle of a step");
            }
        }
        context.send_to_all(Total(self.total));
        context.notify((call, self.total));
    }

    fn on_timer(&mut self, context: &mut Context<'_, SocketPeer, Self>, echo: Self::Timer) {
        self.is_busy = false;
        context.notify(echo);
    }

    fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, total: Total) {
        self.heard = self.heard.max(total.0);
    }
}

impl<const FORMAT: u32> Callable<SocketPeer> for Ledger<FORMAT> {
    type Operation = Op;
    type Answer = u64;

    fn request(call: CallId, op: Op) -> Self::Request {
        (Some(call), op)
    }

    fn answer(&(call, total): &Self::Notice) -> Option<(CallId, u64)> {
        Some((call?, total))
    }
}

impl<const FORMAT: u32> Durable<SocketPeer> for Ledger<FORMAT> {
    type Stored = (u64, Padding);
    const FORMAT: u32 = FORMAT;
    const HAS_EXACT_EQ: bool = true;

    fn stored(&self) -> Self::Stored {
        (self.total, self.padding.clone())
    }

    fn recover(&mut self, stored: Self::Stored) {
        (self.total, self.padding) = stored;
    }

    fn migrate(earlier: Encoded<'_>) -> Option<Self::Stored> {
        let (total, padding): Self::Stored = earlier.decode(1)?;
        Some((total.checked_mul(100)?, padding))
    }
}
