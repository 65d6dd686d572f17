//! Drives the protocol that fetches the [ages](rumormill_protocols::protocols::ages) of copied entries, and answers
//! the questions of other members from this node's list.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::protocols::ages::{Age, Ages, Entry, Message, Request, Settings};
use rumormill_protocols::protocols::membership::{self, Kind, Membership, Record, State};

use crate::cluster::Config;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::config::ticks;
use crate::cluster::context::Cx;
use crate::cluster::services::machine::ServiceMachine;
use crate::cluster::view::NodeView;
use crate::transport::frame::{Extension, Frame, MAX_AGES};

/// The maximum size of an [`Age`] in bytes: member (30), incarnation (5), state (1) and age (10).
const AGE: usize = 30 + 5 + 1 + 10;

/// The number of attempts, one in each probe interval. With 5 % loss, all fail once in 100,000 times.
const ATTEMPTS: u8 = 5;

pub(crate) struct AgeFetcher {
    pub(super) protocol: ServiceMachine<Ages<SocketPeer>>,
}

impl AgeFetcher {
    pub(super) fn new(config: &Config) -> Self {
        let entries = (config.membership().room() / AGE).clamp(1, MAX_AGES) as u8;
        let retry = ticks(config.probe_interval());
        let machine = Ages::new(Settings { retry, attempts: ATTEMPTS, entries });
        Self { protocol: ServiceMachine::new(machine, send, 0) }
    }

    /// Asks for the ages of the entries that a page is about to add to the list.
    pub(crate) fn on_list_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        message: &membership::Message<SocketPeer>,
    ) {
        let (Kind::Piece { .. }, Some(list)) = (message.kind, cx.view.list()) else { return };
        let added = message.records.iter().filter(|it| starts_at_age_zero(list, it));
        let entries = Vec::from_iter(added.filter(|it| it.peer != cx.view.id()).map(entry_of));
        if !entries.is_empty() {
            self.protocol.step(cx, Event::Request(Request::Copied(from, entries)));
        }
    }

    pub(crate) fn on_ask(&self, cx: &mut Cx<'_>, from: SocketPeer, entries: &[Entry<SocketPeer>]) {
        let Some(list) = cx.view.list() else { return };
        let age_of = |&entry: &Entry<_>| {
            let milliseconds = match list.at_place_of(&entry.member) {
                Some(it) if it.record(false) == record_of(entry) => {
                    (cx.view.config.probe_interval() * it.age.into()).as_millis() as u64
                }
                Some(_) => 0,
                None => u64::MAX,
            };
            Age { entry, milliseconds }
        };
        let ages = entries.iter().map(age_of).collect();
        send(cx, &[from], Message::Answer(ages));
    }

    pub(crate) fn on_answer(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        ages: &[Age<SocketPeer>],
    ) {
        self.protocol.step(cx, Event::Message { from, message: Message::Answer(ages.into()) });
    }

    /// The next age that has arrived, as a message that the node passes to its own member list.
    pub(crate) fn poll_age(&mut self, view: &NodeView) -> Option<membership::Message<SocketPeer>> {
        let Age { entry, milliseconds } = self.protocol.host.poll_notice()?;
        let periods = u128::from(milliseconds) / view.config.probe_interval().as_millis().max(1);
        Some(membership::backdating(record_of(entry), periods.try_into().unwrap_or(u16::MAX)))
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.protocol.host.deadline()
    }

    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.protocol.fire_timers(cx);
    }
}

/// Whether a copied record becomes a new entry of a failed or departed member. A copied failure of a
/// live member only raises a suspicion.
fn starts_at_age_zero(list: &Membership<SocketPeer>, record: &Record<SocketPeer>) -> bool {
    let changes = |held: &membership::Member<_>| {
        let is_newer = record.is_newer_than(&held.peer, held.incarnation, held.state);
        let has_new_profile = record.profile.as_ref().is_some_and(|it| it.version > held.version);
        let is_suspicion = held.state.is_live() && record.state == State::Failed;
        (is_newer || has_new_profile) && !is_suspicion
    };
    !record.state.is_live() && list.member(&record.peer).is_none_or(changes)
}

fn entry_of(record: &Record<SocketPeer>) -> Entry<SocketPeer> {
    let has_left = record.state == State::Left;
    Entry { member: record.peer, incarnation: record.incarnation, has_left }
}

fn record_of(entry: Entry<SocketPeer>) -> Record<SocketPeer> {
    let state = if entry.has_left { State::Left } else { State::Failed };
    Record::new(entry.member, entry.incarnation, state)
}

fn send(cx: &mut Cx<'_>, to: &[SocketPeer], message: Message<SocketPeer>) {
    let extension = match message {
        Message::Ask(entries) => Extension::AgesAsk(Box::new(entries.into_iter().collect())),
        Message::Answer(ages) => Extension::Ages(Box::new(ages.into_iter().collect())),
    };
    cx.send(to, Frame::Extension(extension));
}
