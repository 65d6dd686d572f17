//! Drives the [departure](rumormill_protocols::protocols::departure) protocol. Its messages are encoded as membership
//! messages, so every release takes part.
//!
//! | message | encoded as |
//! |---|---|
//! | `Leaving` | a ping with the recent departures, of which the sender's own is the last |
//! | `Ack` | an ack that lists the receiver as having left |

use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::protocols::departure::{Departure, Message, Request, Settings};
use rumormill_protocols::protocols::membership::record::RECORD;
use rumormill_protocols::protocols::membership::{self, Kind, MAX_RECORDS, Record, State};
use rumormill_protocols::stacks::provider::Message::List;
use rumormill_protocols::stacks::standard::Message::Neighbors;

use super::WINDOW;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::config::ticks;
use crate::cluster::context::Cx;
use crate::cluster::services::machine::ServiceMachine;
use crate::cluster::view::NodeView;
use crate::transport::frame::Frame;

/// The length of a round.
const RETRY: Duration = Duration::from_millis(100);

/// The rounds take 1.6 s. The life cycle may then wait 0.4 s for handshakes.
const ROUNDS: u8 = 16;

/// With 5 % loss, a member misses this many announcements once in three million times.
const ATTEMPTS: u8 = 5;

/// A departure is *recent* for this many probe intervals. Gossip has passed it on by then.
const RECENT: u16 = 2;

pub(crate) struct Announcement {
    pub(super) protocol: ServiceMachine<Departure<SocketPeer>>,
}

impl Announcement {
    pub(super) fn new() -> Self {
        let settings =
            Settings { retry: ticks(RETRY), rounds: ROUNDS, attempts: ATTEMPTS, window: WINDOW };
        Self { protocol: ServiceMachine::new(Departure::new(settings), send, 0) }
    }

    /// Looks for an acknowledgement in a message for the member list.
    pub(crate) fn on_list_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        message: &membership::Message<SocketPeer>,
    ) {
        let is_own_departure = |it: &Record<_>| it.peer == cx.view.id() && it.state == State::Left;
        if self.protocol.machine.is_announcing()
            && matches!(message.kind, Kind::Ack { .. })
            && message.records.iter().any(is_own_departure)
        {
            self.protocol.step(cx, Event::Message { from, message: Message::Ack });
        }
    }

    pub(super) fn deadline(&self, view: &NodeView) -> Option<Duration> {
        let firm = self.protocol.machine.is_announcing().then_some(view.leave_by);
        self.protocol.host.deadline().into_iter().chain(firm).min()
    }

    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        if self.protocol.machine.is_announcing() && cx.view.leave_by <= cx.now {
            self.protocol.step(cx, Event::Request(Request::Stop));
        }
        self.protocol.fire_timers(cx);
    }
}

/// Sends an announcement. The node's own record comes last, because a member ignores what a node that
/// has left says about others.
fn send(cx: &mut Cx<'_>, to: &[SocketPeer], _: Message) {
    let Some(list) = cx.view.list() else { return };
    let me = cx.view.id();
    let capacity = MAX_RECORDS.min(cx.view.config.membership().room() / RECORD);
    let departed = list.members().iter().filter(|it| it.state == State::Left && it.peer != me);
    let mut recent = Vec::from_iter(departed.filter(|it| it.age <= RECENT));
    recent.sort_by_key(|it| it.age);
    recent.truncate(capacity - 1);
    recent.extend(list.member(&me));
    let records = recent.iter().map(|it| Record::new(it.peer, it.incarnation, State::Left));
    let kind = Kind::Ping { number: 0, prober: None };
    let message = membership::Message { kind, digest: 0, records: records.collect() };
    cx.send(to, Frame::Machine(Neighbors(List(message))));
}
