//! Algorithm 4 (automatic neighbour management) of "The Art of Programming Gossip-based Systems",
//! transcribed with its errors.
//!
//! A process pings its neighbours every `∆`, and replaces those that have been silent for longer
//! than `TIMEOUT`. `last[n]` is the time of the latest ping from `n`. The *view* is the list of
//! neighbours.
//!
//! ```text
//!  1: addTimer(∆, Heartbeat)
//!  2: addMsgHandler(PING, PingHandler)
//!
//!  3: function HeartBeat()
//!  4:   for all n ∈ GetNeighbors() do
//!  5:     if last[n] + TIMEOUT < Now() then     ▷ Ping not received
//!  6:       Failure(n)                          ▷ Remove neighbor
//!  7:     else
//!  8:       send(PING) to n                     ▷ Send new ping
//!  9:     end if
//! 10:   end for
//! 11:   addTimer(∆, Heartbeat)
//! 12: end function
//!
//! 13: function PingHandler(n, msg)              ▷ Receive ping from n
//! 14:   if n ∈ GetNeighbors() then
//! 15:     last[n] ← Now()
//! 16:   end if
//! 17: end function
//!
//! 18: function Failure(n)                       ▷ Did not receive ping from n
//! 19:   removeNeighbor(n)
//! 20:   repeat                                  ▷ Find replacement neighbor
//! 21:     n ← RandomNode()                      ▷ Use random walk
//! 22:   until n ∉ GetNeighbors()
//! 23:   addNeighbor(n)
//! 24: end function
//! ```
//!
//! Where the listing has several readings:
//! - `Now()` counts the heartbeats of the process, and starts at [`Settings::started_at`]. An
//!   unbounded clock would make every model infinite, so the state stores `Now() − last[n]`
//!   instead, capped at `TIMEOUT + 1`. Line 5 treats all larger values alike.
//! - If `n` has never pinged, line 5 reads `last[n]` before it has been assigned. [`Unassigned`]
//!   selects the value that is read.
//! - `HeartBeat` in line 3 and `Heartbeat` in line 1 are taken to be the same function.
//! - Line 4 iterates over a copy of the view, since lines 19 and 23 change the view meanwhile.
//! - `RandomNode()` immediately returns a uniformly random node of [`Settings::nodes`]. The paper
//!   suggests a random walk (Algorithm 6) here. But a walk must wait for messages, so it cannot
//!   return its result within one call.
//! - Lines 20 to 22 draw nodes until one is not a neighbour. This code instead draws once among the
//!   non-neighbours, which gives the same distribution. If all nodes are neighbours, the process
//!   hangs for ever, as the loop would.
//! - A view never contains the process itself (the paper's Interface 2), so line 23 does nothing if
//!   `n` is the process itself.

use rumormill_contract::{Context, Peer, Protocol, Ticks, as_set};
use serde::{Deserialize, Serialize};

/// The heartbeat period, ∆ in the listing. The driver decides how long a tick is.
const PERIOD: Ticks = Ticks(1);

/// Automatic neighbour management, as printed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct NeighborManagement<P: Peer> {
    settings: Settings<P>,
    /// `Now()`, capped at `TIMEOUT + 1`, since line 5 treats all larger values alike.
    now: u8,
    /// `Now() − last[n]` for each neighbour that has pinged, capped at `TIMEOUT + 1`.
    #[serde(serialize_with = "as_set")]
    last: Vec<(P, u8)>,
    /// Whether the process is in the loop of lines 20 to 22 for ever.
    loops: bool,
}

/// The parameters that the paper leaves open.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Settings<P: Peer> {
    /// `TIMEOUT`, in heartbeats.
    pub timeout: u8,
    /// `Now()` when the process starts, in heartbeats.
    pub started_at: u8,
    /// `last[n]` before it is assigned.
    pub unassigned: Unassigned,
    /// The nodes that `RandomNode()` draws from.
    #[serde(serialize_with = "as_set")]
    pub nodes: Vec<P>,
}

/// The value that line 5 reads before line 15 has assigned one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Unassigned {
    /// 0, the start of the clock.
    Zero,
    /// `last[n]` has no value, and the condition in line 5 is false. The neighbour does not time
    /// out.
    Nothing,
}

/// A heartbeat.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Ping;

/// The next heartbeat is due.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct HeartBeat;

impl<P: Peer> Protocol<P> for NeighborManagement<P> {
    type Message = Ping;
    type Timer = HeartBeat;
    type Request = rumormill_contract::Never;
    type Notice = rumormill_contract::Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(PERIOD, HeartBeat);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, HeartBeat: HeartBeat) {
        self.advance_clock();
        self.heart_beat(context);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, Ping: Ping) {
        if !self.loops {
            self.ping_handler(context, from);
        }
    }
}

impl<P: Peer> NeighborManagement<P> {
    /// A process that has received no ping.
    #[must_use]
    pub fn new(settings: Settings<P>) -> Self {
        let now = settings.started_at.min(settings.timeout.saturating_add(1));
        Self { settings, now, last: Vec::new(), loops: false }
    }

    /// Whether the process is in a loop that does not end.
    #[must_use]
    pub fn loops(&self) -> bool {
        self.loops
    }

    fn heart_beat(&mut self, context: &mut Context<'_, P, Self>) {
        for n in context.neighborhood().peers().to_vec() {
            if self.ping_not_received(&n) {
                self.failure(context, n);
                if self.loops {
                    return;
                }
            } else {
                context.send(Ping, &[n]);
            }
        }
        context.set_timer(PERIOD, HeartBeat);
    }

    fn ping_handler(&mut self, context: &mut Context<'_, P, Self>, n: P) {
        if context.neighborhood().contains(&n) {
            self.last.retain(|&(other, _)| other != n);
            self.last.push((n, 0));
        }
    }

    fn failure(&mut self, context: &mut Context<'_, P, Self>, n: P) {
        context.remove_neighbor(n);
        let view = context.neighborhood();
        let nodes = self.settings.nodes.iter().copied();
        let fitting: Vec<P> = nodes.filter(|node| !view.contains(node)).collect();
        match context.choose(&fitting, 1).first() {
            Some(&n) => {
                let _the_process_itself_is_not_added = context.add_neighbor(n);
            }
            None => self.loops = true,
        }
    }

    /// `last[n] + TIMEOUT < Now()`.
    fn ping_not_received(&self, n: &P) -> bool {
        let assigned = self.last.iter().find(|(other, _)| other == n);
        match (assigned, self.settings.unassigned) {
            (Some(&(_, since)), _) => since > self.settings.timeout,
            (None, Unassigned::Zero) => self.now > self.settings.timeout,
            (None, Unassigned::Nothing) => false,
        }
    }

    fn advance_clock(&mut self) {
        let most = self.settings.timeout.saturating_add(1);
        let advance = |time: u8| time.saturating_add(1).min(most);
        self.now = advance(self.now);
        self.last.iter_mut().for_each(|(_, since)| *since = advance(*since));
    }
}
