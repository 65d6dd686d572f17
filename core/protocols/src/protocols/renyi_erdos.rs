//! Infect-and-die gossip: Algorithm 5, Rényi-Erdős broadcast, of the paper "The Art of Programming
//! Gossip-based Systems".
//!
//! A node that receives a new message forwards it once, with a fanout that is logarithmic in the
//! cluster size. This algorithm is for study and reuse. A cluster node broadcasts with
//! [`streams`](crate::protocols::streams) instead.
//!
//! ```text
//! 2: Received ← ∅
//! 3: N ← ApproximateSystemSize()
//! 4: function Renyi-Erdos(n, msg)            ▷ Receive msg from n
//! 5:   if msg ∉ Received then
//! 6:     send(RENYI-ERDOS, msg) to GetNeighbors(log(N))
//! 7:     Received ← Received ∪ {msg}
//! ```
//!
//! Differences from the paper:
//! - The fanout is `ln N + c` instead of `log(N)`, where `c` is a safety margin. For large N, the
//!   message then reaches all nodes with probability `exp(-exp(-c))` (Kermarrec, Massoulié, Ganesh
//!   2003). With `c = 0` that probability would be only 37 %. The fanout is rounded at random: 4.25
//!   becomes 5 in a quarter of the cases, and 4 otherwise.
//! - N may change: another layer reports it by a [`Request::Size`]. Until then, N is the number of
//!   neighbours at the start, plus one.
//! - The origin does not forward its own message when it comes back.
//! - `Received` has a bounded size, so it cannot remember every message. [`rumormill_contract::util::seen`] explains
//!   how this affects duplicate detection.
//!
//! These probabilities assume that targets are uniform among all nodes and drawn anew for each
//! message, and that losses are independent. Losses act like a smaller fanout.

use bytes::Bytes;
use rumormill_contract::rumor::{Id, Notice, PayloadTooLong, Rumor};
use rumormill_contract::util::seen::{Memory, Refusal, Seen};
use rumormill_contract::{Bias, Context, MAX_FANOUT, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

/// Rényi-Erdős broadcast: infect-and-die gossip with a logarithmic fanout.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias = "infect-and-die")]
pub struct RenyiErdos<P: Peer> {
    settings: Settings,
    fanout: Fanout,
    /// The number of broadcasts that this node has started, and so its next sequence number.
    started: u64,
    received: Seen<P>,
}

/// The settings of a broadcasting node. [`Settings::every`] returns the defaults.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The `c` in `ln N + c`, in 64ths of a peer. It may be negative.
    pub margin: i16,
    /// The limits of the duplicate filter.
    pub memory: Memory,
    /// The length of a period, which is the unit of `memory.forget_after`.
    pub period: Ticks,
    /// The longest payload that may be broadcast, in bytes.
    pub max_payload: u32,
}

impl Settings {
    /// The default settings, with a duplicate filter that ages in each `period`. A period must be
    /// several round trips long.
    ///
    /// The paper has no margin and no limits, so all of these are our choice:
    ///
    /// | setting | value | reason |
    /// |---|---|---|
    /// | `margin` | 4 peers | A message reaches all nodes with a probability of 98 %, under the [assumptions](self) of the formula `exp(-exp(-c))`. |
    /// | `memory.origins` | 10,000 | Each node of a cluster of that size can broadcast. |
    /// | `memory.forget_after` | 60 | A restarted node is a new origin, so a full filter must forget old ones. A broadcast ends long before 60 periods have passed. |
    /// | `max_payload` | 1,024 | The payload and its headers fit into a datagram of the default size. |
    #[must_use]
    pub fn every(period: Ticks) -> Self {
        let margin = 4 * Fanout::ONE as i16;
        let memory = Memory { origins: 10_000, forget_after: Some(60) };
        Self { margin, memory, period, max_payload: 1024 }
    }
}

/// The requests of the application, or of another layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Sends a message to the whole cluster.
    Broadcast(Bytes),
    /// Sets the number of nodes in the cluster, including this one.
    Size(u32),
}

/// The periodic timer that ages the duplicate filter. Armed only if `memory.forget_after` is set.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

impl<P: Peer> RenyiErdos<P> {
    /// Creates the protocol in its initial state.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let received = Seen::new(settings.memory);
        Self { settings, fanout: Fanout(0), started: 0, received }
    }

    /// The number of neighbours to which the next message is forwarded.
    #[must_use]
    pub fn fanout(&self) -> Fanout {
        self.fanout
    }

    /// How many origins the duplicate filter remembers.
    #[must_use]
    pub fn origins(&self) -> usize {
        self.received.origins()
    }

    fn start(&mut self, context: &mut Context<'_, P, Self>, payload: Bytes) {
        if let Err(too_long) = PayloadTooLong::check(&payload, self.settings.max_payload) {
            return context.notify(Notice::NotStarted(too_long));
        }
        let id = Id { origin: context.me(), sequence: self.started };
        self.started += 1;
        self.forward(context, Rumor { id, payload });
    }

    fn forward(&mut self, context: &mut Context<'_, P, Self>, rumor: Rumor<P>) {
        let extra = context.flip(self.fanout.fraction());
        let fanout = self.fanout.whole() + usize::from(extra);
        context.send_to_neighbors(rumor.clone(), fanout);
        context.notify(Notice::Delivered(rumor));
    }

    fn await_period(&self, context: &mut Context<'_, P, Self>) {
        if self.settings.memory.forget_after.is_some() {
            context.set_timer(self.settings.period, Period);
        }
    }
}

impl<P: Peer> Protocol<P> for RenyiErdos<P> {
    type Message = Rumor<P>;
    type Timer = Period;
    type Request = Request;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        let known = context.neighborhood().peers().len() as u32 + 1;
        self.fanout = Fanout::reaching(known, self.settings.margin);
        self.await_period(context);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, rumor: Rumor<P>) {
        if rumor.id.origin == context.me() {
            return;
        }
        match self.received.insert(rumor.id) {
            Ok(()) => self.forward(context, rumor),
            Err(Refusal::Repeated) => {}
            Err(refusal) => context.notify(Notice::TurnedAway { id: rumor.id, refusal }),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        self.received.period_passed();
        self.await_period(context);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request) {
        match request {
            Request::Broadcast(payload) => self.start(context, payload),
            Request::Size(size) => self.fanout = Fanout::reaching(size, self.settings.margin),
        }
    }
}

/// A mean fanout, in 64ths of a peer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Fanout(u16);

impl Fanout {
    const ONE: u16 = 64;

    /// The fanout `ln(size) + margin / 64`. The result is rounded up to the next 64th, and then
    /// clamped between 0 and [`MAX_FANOUT`].
    #[must_use]
    pub fn reaching(size: u32, margin: i16) -> Self {
        let logarithm = libm::log(f64::from(size.max(1))) * f64::from(Self::ONE);
        let fanout = libm::ceil(logarithm) as i32 + i32::from(margin);
        Self(fanout.clamp(0, i32::from(Self::ONE) * MAX_FANOUT as i32) as u16)
    }

    /// The whole number of targets.
    #[must_use]
    pub fn whole(self) -> usize {
        usize::from(self.0 / Self::ONE)
    }

    /// The probability of one more target.
    #[must_use]
    pub fn fraction(self) -> Bias {
        let fraction = u32::from(self.0 % Self::ONE);
        Bias::new(fraction, u32::from(Self::ONE)).unwrap_or(Bias::NEVER)
    }
}
