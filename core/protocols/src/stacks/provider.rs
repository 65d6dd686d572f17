//! Membership providers. A *provider* is the layer that maintains the set of peers known to a node
//! (its *neighbourhood* or *view*), either as the full member list or as a random sample. This is
//! Interface 2 of Eugster et al., 2007.
//!
//! | provider | the neighbourhood | for |
//! |---|---|---|
//! | [`Provider::List`] | all members ([`membership`]) | up to a few thousand nodes |
//! | [`Provider::Overlay`] | a random sample ([`partial_view`]) | larger clusters |
//! | [`Provider::Guest`] | a copy of the list ([`Guest`]) | a client, which does not join |
//!
//! The layers above work with any provider, and learn the cluster size from [`Notice::Size`]. All
//! members of a cluster need the same provider. If a node receives a message from a different
//! provider, it tells the sender. Both nodes then report the mismatch to their applications.

use alloc::boxed::Box;
use alloc::vec::Vec;

use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{Change, Context, Never, Peer, Pending, Protocol, Route, Wiring};
use serde::{Deserialize, Serialize};

use crate::protocols::membership::guest::{self, Guest};
use crate::protocols::membership::{self, Membership};
use crate::stacks::partial_view::{self, PartialView};

/// The membership protocol that maintains the view.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[expect(clippy::large_enum_variant, reason = "a process has one of them")]
pub enum Provider<P: Peer> {
    /// The full member list (SWIM).
    List(Membership<P>),
    /// A partial view (CYCLON), for a cluster that is too large for a list.
    Overlay(PartialView<P>),
    /// A client: it copies the member list, and is not a member.
    #[doc(alias = "Client")]
    Guest(Guest<P>),
}

/// The messages between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// A message of the member list.
    List(membership::Message<P>),
    /// A message of the overlay. Without the box, a shuffle's entries would make every message of
    /// a node four times as large, and each broadcast segment is moved many times.
    Overlay(Box<partial_view::Message<P>>),
    /// Tells the receiver that its message was ignored, because the sender runs another provider.
    OtherProvider,
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Timer<P: Peer> {
    /// A timer of the member list.
    List(membership::Timer),
    /// A timer of the overlay.
    Overlay(partial_view::Timer<P>),
    /// A timer of a client.
    Guest(guest::Period),
}

/// The requests. A request for a provider that this node does not run has no effect.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// A request to the member list.
    List(membership::Request<P>),
    /// A request to the overlay.
    Overlay(partial_view::Request<P>),
    /// Leaves the cluster, and announces it. Stop the node afterwards.
    Leave,
    /// Replaces the seeds.
    Contacts(Vec<P>),
}

/// What the provider reports.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// For other layers: an upper bound on the cluster size.
    Size(u32),
    /// Membership updates.
    List(membership::Notice<P>),
    /// A notice of the overlay.
    Overlay(partial_view::Notice<P>),
    /// This peer runs another provider, so the two nodes ignore each other.
    OtherProvider(P),
}

/// The first byte of each kind of message. The values start at 4, because smaller values in this
/// byte mark the messages of other stacks.
const LIST: u8 = 4;
const OVERLAY: u8 = 5;
const OTHER_PROVIDER: u8 = 6;

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::List(message) => {
                frame.byte(LIST);
                message.encode(frame);
            }
            Self::Overlay(message) => {
                frame.byte(OVERLAY);
                message.encode(frame);
            }
            Self::OtherProvider => frame.byte(OTHER_PROVIDER),
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match frame.byte()? {
            LIST => Ok(Self::List(Wire::decode(frame)?)),
            OVERLAY => Ok(Self::Overlay(Box::new(Wire::decode(frame)?))),
            OTHER_PROVIDER => Ok(Self::OtherProvider),
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}

fn list<P: Peer>(
    context: &mut Context<'_, P, Provider<P>>,
    act: impl FnOnce(&mut Context<'_, P, Membership<P>>),
) {
    let route = |notice| Route::Application(Notice::List(notice));
    let wiring = Wiring { message: Message::List, timer: Timer::List, route };
    context.layer(&mut Pending::new(), wiring, act);
}

fn overlay<P: Peer>(
    context: &mut Context<'_, P, Provider<P>>,
    act: impl FnOnce(&mut Context<'_, P, PartialView<P>>),
) {
    let route = |notice| match notice {
        partial_view::Notice::AtMost(size) => Route::Application(Notice::Size(size)),
        other => Route::Application(Notice::Overlay(other)),
    };
    let message = |message| Message::Overlay(Box::new(message));
    let wiring = Wiring { message, timer: Timer::Overlay, route };
    context.layer(&mut Pending::new(), wiring, act);
}

fn client<P: Peer>(
    context: &mut Context<'_, P, Provider<P>>,
    act: impl FnOnce(&mut Context<'_, P, Guest<P>>),
) {
    let route = |notice: Never| match notice {};
    let wiring = Wiring { message: Message::List, timer: Timer::Guest, route };
    context.layer(&mut Pending::new(), wiring, act);
}

impl<P: Peer> Provider<P> {
    /// Removes `from` from the view, because it runs a different provider. This can happen if a
    /// neighbour restarts at the same address with another provider. `from` is told about the
    /// mismatch, unless `knows_it` is set.
    fn drop_other_provider(&mut self, context: &mut Context<'_, P, Self>, from: P, knows_it: bool) {
        if !knows_it {
            context.send(Message::OtherProvider, &[from]);
        }
        if let Self::List(it) = self {
            list(context, |context| it.replaced(context, &from));
        }
        context.remove_neighbor(from);
        context.notify(Notice::OtherProvider(from));
    }
}

impl<P: Peer> Protocol<P> for Provider<P> {
    type Message = Message<P>;
    type Timer = Timer<P>;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        match self {
            Self::List(it) => list(context, |context| it.on_start(context)),
            Self::Overlay(it) => overlay(context, |context| it.on_start(context)),
            Self::Guest(it) => client(context, |context| it.on_start(context)),
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        match (self, message) {
            (Self::List(it), Message::List(message)) => {
                list(context, |context| it.on_message(context, from, message));
            }
            (Self::Overlay(it), Message::Overlay(message)) => {
                overlay(context, |context| it.on_message(context, from, *message));
            }
            (Self::Guest(it), Message::List(message)) => {
                client(context, |context| it.on_message(context, from, message));
            }
            (this, message) => {
                this.drop_other_provider(context, from, message == Message::OtherProvider)
            }
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer<P>) {
        match (self, timer) {
            (Self::List(it), Timer::List(timer)) => {
                list(context, |context| it.on_timer(context, timer));
            }
            (Self::Overlay(it), Timer::Overlay(timer)) => {
                overlay(context, |context| it.on_timer(context, timer));
            }
            (Self::Guest(it), Timer::Guest(timer)) => {
                client(context, |context| it.on_timer(context, timer));
            }
            _ => {}
        }
    }

    fn has_room(&self, request: &Request<P>) -> bool {
        match (self, request) {
            (Self::List(it), Request::List(request)) => it.has_room(request),
            (Self::Overlay(it), Request::Overlay(request)) => it.has_room(request),
            _ => true,
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match (self, request) {
            (Self::List(it), Request::List(request)) => {
                list(context, |context| it.on_request(context, request));
            }
            (Self::List(it), Request::Leave) => {
                list(context, |context| it.on_request(context, membership::Request::Leave));
            }
            (Self::List(it), Request::Contacts(peers)) => {
                list(context, |context| {
                    it.on_request(context, membership::Request::Contacts(peers))
                });
            }
            (Self::Overlay(it), Request::Contacts(peers)) => {
                overlay(context, |context| {
                    it.on_request(context, partial_view::Request::contacts(peers))
                });
            }
            (Self::Overlay(it), Request::Overlay(request)) => {
                overlay(context, |context| it.on_request(context, request));
            }
            (Self::Overlay(it), Request::Leave) => {
                overlay(context, |context| it.on_request(context, partial_view::Request::leave()));
            }
            _ => {}
        }
    }

    fn on_neighbor(&mut self, context: &mut Context<'_, P, Self>, change: Change<P>) {
        match self {
            Self::List(it) => list(context, |context| it.on_neighbor(context, change)),
            Self::Overlay(it) => {
                return overlay(context, |context| it.on_neighbor(context, change));
            }
            Self::Guest(it) => client(context, |context| it.on_neighbor(context, change)),
        }
        let size = context.neighborhood().peers().len() as u32 + 1;
        context.notify(Notice::Size(size));
    }
}
