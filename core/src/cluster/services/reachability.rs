//! Tests which members reach each other directly.
//!
//! The *asker* chooses up to 64 *participants*. Each participant sends 40 probes to each other one, and counts
//! the probes that arrive. The asker collects these counts, and [explains](Finding) the losses.
//!
//! ```text
//! the asker
//!   send(START, participants) to each participant, until it has answered
//!   wait until all have probed; send(FETCH) to each, until its REPORT has arrived
//!   repeat each request through two participants that have answered
//! function Start(participants)
//!   if this node takes part in another test then send(BUSY)
//!   else send(STARTED); for ROUNDS rounds, send(PROBE) to each participant that this node lists
//! function Probe(q)
//!   count it; if it is short then send(ECHO) to q
//! ```
//!
//! The receiver counts, so a result tells the two directions of a link apart. The failure detector never sees
//! these probes, so their loss causes no suspicion.

mod asking;
mod diagnosis;
mod incomplete;
mod probing;
mod result;

use alloc::boxed::Box;
use core::time::Duration;

use bytes::Bytes;
use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;

use self::asking::Asking;
pub use self::incomplete::Incomplete;
use self::probing::Prober;
pub use self::result::{Fault, Finding, Link, Party, Reachability, Untested};
use rumormill_contract::SocketPeer;

use super::Service;
use super::error::{ServiceError, check_usable};
use crate::cluster::Event;
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;
use crate::transport::frame::Frame;
use crate::transport::frame::reachability::{Control, Message, Route, TestId};
use crate::transport::path::Class;

pub(crate) struct ReachabilityService {
    prober: Prober,
    asking: Option<Box<Asking>>,
    random: Xoshiro256PlusPlus,
}

/// The other end of a control message, and the helper between the two ends, if any.
#[derive(Clone, Copy)]
struct Via {
    member: SocketPeer,
    helper: Option<SocketPeer>,
}

impl ReachabilityService {
    pub(super) fn new(seed: u64) -> Self {
        Self { prober: Prober::default(), asking: None, random: SeedableRng::seed_from_u64(seed) }
    }

    pub(crate) fn start(&mut self, cx: &mut Cx<'_>) -> Result<(), ServiceError> {
        check_usable(cx.lifecycle)?;
        self.asking.get_or_insert_with(|| Box::new(Asking::new(cx.view, &mut self.random)));
        Ok(())
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: Message) {
        if !cx.view.serves(from) {
            return;
        }
        match message {
            Message::Probe { test, round, padding } => {
                self.prober.on_probe(cx, from, test, round, padding > 0)
            }
            Message::Echo { test, round } => self.prober.on_echo(cx.now, from, test, round),
            Message::Control { test, route: Route::Direct, control } => {
                self.on_control(cx, Via { member: from, helper: None }, test, control);
            }
            Message::Control { test, route: Route::From(member), control } => {
                self.on_control(cx, Via { member, helper: Some(from) }, test, control);
            }
            Message::Control { test, route: Route::To(member), control }
                if cx.view.serves(member) =>
            {
                transmit(cx, member, Message::Control { test, route: Route::From(from), control });
            }
            Message::Control { .. } => {}
        }
    }

    fn on_control(&mut self, cx: &mut Cx<'_>, from: Via, test: TestId, control: Control) {
        let reply = match control {
            Control::Start(participants) => Some(self.prober.on_start(cx, test, participants)),
            Control::Fetch => self.prober.on_fetch(test),
            reply => {
                return self
                    .asking
                    .iter_mut()
                    .for_each(|it| it.on_reply(cx.now, from, test, &reply));
            }
        };
        reply.into_iter().for_each(|reply| self.send(cx, from, test, reply));
    }

    fn send(&mut self, cx: &mut Cx<'_>, to: Via, test: TestId, control: Control) {
        if to.member == cx.view.id() {
            return self.on_control(cx, to, test, control);
        }
        let route = to.helper.map_or(Route::Direct, |_| Route::To(to.member));
        transmit(cx, to.helper.unwrap_or(to.member), Message::Control { test, route, control });
    }
}

impl Service for ReachabilityService {
    fn deadline(&self, _: &NodeView) -> Option<Duration> {
        self.asking.as_ref().map(|it| it.deadline()).into_iter().chain(self.prober.deadline()).min()
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.prober.on_timeout(cx);
        let Some(asking) = self.asking.as_mut().filter(|it| it.deadline() <= cx.now) else {
            return;
        };
        let test = asking.test;
        for (to, request) in asking.requests(cx.now, &mut self.random) {
            self.send(cx, to, test, request);
        }
        if let Some(asking) = self.asking.take_if(|it| it.is_over()) {
            cx.events.push(Event::Reachability(Box::new(asking.into_result(cx.lifecycle))));
        }
    }
}

/// Control messages travel on paths, since they can be longer than a datagram.
fn transmit(cx: &mut Cx<'_>, to: SocketPeer, message: Message) {
    cx.send_bulk(&[to], Class::Plain, &Frame::Reachability(message), Bytes::new());
}
