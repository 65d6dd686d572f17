//! A test protocol that sends messages to every known peer, and logs each event that it observes.
//!
//! The conformance tests run it on real nodes, and check its log with `rules.rs`.

use std::cell::RefCell;
use std::collections::BTreeSet;

use rumormill_contract::{
    Change, Context, Never, Peer, Protocol, SocketPeer, Ticks, wire_by_serde,
};
use serde::{Deserialize, Serialize};

thread_local!(pub(super) static LOG: RefCell<Vec<Entry>> = RefCell::default());

#[derive(Clone, Debug)]
pub(super) enum Entry {
    /// The protocol of this peer has observed or done something. The list holds the peer's
    /// neighbours at that time.
    Step(SocketPeer, Vec<SocketPeer>, Input),
    Running(BTreeSet<SocketPeer>),
    NoRoom,
}

/// What the protocol has observed or done. A sender and a serial number identify a message.
#[derive(Clone, Debug)]
pub(super) enum Input {
    Start,
    Change(Change<SocketPeer>),
    Sent(u32, Vec<SocketPeer>),
    Received(SocketPeer, u32),
    Request { has_room: bool },
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Spy {
    pub(super) view: Vec<SocketPeer>,
    /// The peers from which a message has arrived since they last went up or down.
    pub(super) heard: BTreeSet<SocketPeer>,
    known: BTreeSet<SocketPeer>,
    serial: u32,
    is_busy: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Message {
    serial: u32,
    view: Vec<SocketPeer>,
}

wire_by_serde!(Message);

type Cx<'a> = Context<'a, SocketPeer, Spy>;

impl Spy {
    fn log(&mut self, context: &Cx<'_>, input: Input) {
        self.view = context.neighborhood().peers().into();
        self.known.extend(self.view.iter().chain([&context.me()]));
        LOG.with_borrow_mut(|log| log.push(Entry::Step(context.me(), self.view.clone(), input)));
    }

    fn send(&mut self, context: &mut Cx<'_>, to: Vec<SocketPeer>) {
        self.serial += 1;
        context.send(Message { serial: self.serial, view: self.view.clone() }, &to);
        self.log(context, Input::Sent(self.serial, to));
    }
}

impl Protocol<SocketPeer> for Spy {
    type Message = Message;
    type Timer = ();
    type Request = ();
    type Notice = Never;

    fn on_start(&mut self, context: &mut Cx<'_>) {
        self.log(context, Input::Start);
        self.on_timer(context, ());
    }

    fn on_timer(&mut self, context: &mut Cx<'_>, (): ()) {
        self.is_busy = false;
        context.set_timer(Ticks(700), ());
        self.send(context, self.known.iter().copied().collect());
        self.send(context, self.view.iter().map(Peer::to_contact).collect());
    }

    fn on_neighbor(&mut self, context: &mut Cx<'_>, change: Change<SocketPeer>) {
        self.heard.remove(&change.peer());
        self.log(context, Input::Change(change));
        self.send(context, vec![change.peer()]);
    }

    fn on_message(&mut self, context: &mut Cx<'_>, from: SocketPeer, message: Message) {
        self.heard.insert(from);
        self.known.extend(message.view.into_iter().chain([from]));
        self.log(context, Input::Received(from, message.serial));
    }

    fn has_room(&self, (): &()) -> bool {
        if self.is_busy {
            LOG.with_borrow_mut(|log| log.push(Entry::NoRoom));
        }
        !self.is_busy
    }

    fn on_request(&mut self, context: &mut Cx<'_>, (): ()) {
        self.log(context, Input::Request { has_room: !self.is_busy });
        self.is_busy = true;
    }
}
