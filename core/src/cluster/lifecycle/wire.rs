//! Converts the messages of the lifecycle protocol, which handles joining and leaving, to and from
//! the wire format. Most are encoded as membership or confirmation messages, as version 3 of
//! that format requires.
//!
//! A *record* is one member's entry in the member list. A node copies another node's list in
//! datagram-sized *pages*.
//!
//! | message or request | encoded as |
//! |---|---|
//! | `Announce` | a ping with the number 65535 that carries the sender's member record |
//! | `Status` | an extension frame |
//! | `Fetch` | a request for the first page of the member list, with the sender's record |
//! | `Answered` | the reply to a *lookup*, a handshake datagram that precedes each `Fetch` to a seed |
//! | `Page` | a page of the member list |
//! | `Recall` | a membership update with one failed record, or a page request with two records |
//! | `Inquiry`, `Vouch` | extension frames |
//! | `Flush`, `Flushed` | the acknowledgement request of a confirmation, and its acknowledgement |

use alloc::vec::Vec;
use core::mem;

use rumormill_contract::{Epoch, Event, Peer, SocketPeer};
use rumormill_protocols::protocols::lifecycle::{
    Absentee, Message, Recall, Request, Stage, Status,
};
use rumormill_protocols::protocols::membership::{self, Kind, Profile, Record, State, Versioned};
use rumormill_protocols::protocols::reach;
use rumormill_protocols::stacks::delivery::Message::Reach;
use rumormill_protocols::stacks::provider::Message::List;
use rumormill_protocols::stacks::standard::Message::{Delivery, Neighbors};

use super::{LifecycleView, Machine};
use crate::cluster::view::NodeView;
use crate::cluster::{self, Member, Metrics, reach_message};
use crate::transport::Transport;
use crate::transport::frame::{ANNOUNCEMENT, Extension, Frame};

type ListMessage = membership::Message<SocketPeer>;

/// Encodes a message as a frame. `None` for `Flushed`, which the confirmation layer sends.
pub(super) fn write(lifecycle: LifecycleView<'_>, message: Message<SocketPeer>) -> Option<Frame> {
    let view = lifecycle.view;
    // Attach this node's own member record. A client is not a member, and so attaches none.
    let introduce =
        |kind| Frame::Machine(list_message(kind, Vec::from_iter(own_record(view, true))));
    Some(match message {
        Message::Announce => introduce(Kind::Ping { number: ANNOUNCEMENT, prober: None }),
        Message::Fetch => introduce(Kind::Ask { at: 0 }),
        Message::Status(Status { stage, digest, expected_size, .. }) => {
            let expected_size = lifecycle.remembered_size().or(expected_size);
            Frame::Extension(Extension::Status { stage, digest, expected_size })
        }
        Message::Inquiry { seed } => Frame::Extension(Extension::Inquiry { seed }),
        Message::Vouch { seed } => Frame::Extension(Extension::Vouch { seed }),
        Message::Flush { next } => {
            let key = view.node.protocol.delivery.reach.key();
            Frame::Machine(reach_message(reach::Message::Ask { key, number: next }))
        }
        Message::Flushed { .. } => return None,
    })
}

pub(super) fn read_extension(
    from: SocketPeer,
    extension: Extension,
) -> Option<Message<SocketPeer>> {
    Some(match extension {
        Extension::Status { stage, digest, expected_size } => {
            status(from, stage, digest, expected_size)
        }
        Extension::Inquiry { seed } => Message::Inquiry { seed },
        Extension::Vouch { seed } => Message::Vouch { seed },
        _ => return None,
    })
}

pub(super) fn read_acknowledgement(
    view: &NodeView,
    message: &cluster::Message,
) -> Option<Message<SocketPeer>> {
    let &Delivery(Reach(reach::Message::Have { key, next, .. })) = message else { return None };
    (key == view.node.protocol.delivery.reach.key()).then_some(Message::Flushed { next })
}

/// Decodes the life cycle event that a membership message carries, if any. An announcement is
/// rewritten to a plain update, so that the member list does not treat it as a ping.
pub(super) fn read(
    view: &NodeView,
    from: SocketPeer,
    list: &mut ListMessage,
) -> Option<Event<SocketPeer, Machine>> {
    let digest = list.digest;
    let me = view.id();
    let is_member = view.list().is_some();
    let sought = match (list.kind, &list.records[..]) {
        (Kind::Ping { number: ANNOUNCEMENT, prober: None }, _) if is_member => {
            list.kind = Kind::News;
            return Some(Event::Message { from, message: Message::Announce });
        }
        (Kind::Piece { next, .. }, _) => {
            return Some(Event::Request(Request::Page {
                from,
                is_last: next == 0,
                is_complete: digest != 0,
            }));
        }
        (Kind::News, [it]) if it.state == State::Failed => it,
        (Kind::Ask { .. }, [_, it]) if (it.incarnation, it.state) == (0, State::Alive) => it,
        _ => return None,
    };
    (is_member && me.shares_place_with(&sought.peer) && sought.peer != me).then(|| {
        let name = sought.profile.as_ref().map(|it| it.profile.name().into());
        Event::Request(Request::Recall(
            from,
            Recall { name, is_remembered: list.kind != Kind::News },
        ))
    })
}

/// The departures that a message announces. Incarnation 0 marks a forgotten member, one that was
/// declared gone for good.
pub(super) fn departures(message: &ListMessage) -> impl Iterator<Item = Request<SocketPeer>> {
    let is_departure = |it: &&Record<_>| message.kind == Kind::News && it.state == State::Left;
    message.records.iter().filter(is_departure).map(|record| match record.incarnation {
        0 => Request::Forget(record.peer),
        _ => Request::Left(record.peer),
    })
}

/// Builds the announcement that these members have left. The membership protocol accepts it if the
/// sender is one of these members, or is live.
pub(crate) fn departure(members: &[Member]) -> cluster::Message {
    list_message(Kind::News, members.iter().map(left).collect())
}

/// Like [`departure`], for other nodes. If it forgets a member, it has the digest of this node's live members.
pub(super) fn announcement(view: &NodeView, members: &[Member]) -> cluster::Message {
    let records = members.iter().map(left).collect();
    let mut message = ListMessage { kind: Kind::News, digest: 0, records };
    if let Some(list) = view.list().filter(|_| forgets(&message)) {
        message.digest = list.digest();
    }
    Neighbors(List(message))
}

/// Whether a message forgets members, and its sender has the same live members as this node. Release 0.1.7 sends
/// no digest, and is taken to agree.
///
/// Removes the digest from such a message. Otherwise many members could copy the sender's list at once.
pub(super) fn take_agreement(view: &NodeView, message: &mut ListMessage) -> bool {
    if !forgets(message) {
        return false;
    }
    let digest = mem::take(&mut message.digest);
    digest == 0 || view.list().is_some_and(|list| list.digest() == digest)
}

fn forgets(message: &ListMessage) -> bool {
    departures(message).any(|it| matches!(it, Request::Forget(_)))
}

fn left(member: &Member) -> Record<SocketPeer> {
    Record::new(member.id, member.incarnation.unwrap_or_default(), State::Left)
}

impl LifecycleView<'_> {
    /// Sends a frame of the life cycle or of the protocol stack.
    ///
    /// A member that asks a seed for its list first looks up which node answers there. A virtual
    /// seed gets only the lookup, and the life cycle then asks that node directly. If that node
    /// stays silent at its advertised address, the seed gets the request, too.
    pub(crate) fn send(self, transport: &mut Transport, to: &[SocketPeer], frame: Frame) {
        let Self { view, machine, .. } = self;
        let is_fetch =
            matches!(&frame, Frame::Machine(Neighbors(List(it))) if it.kind == Kind::Ask { at: 0 });
        if !is_fetch || view.list().is_none() {
            return transport.send(view.now, to, frame);
        }
        let is_virtual = |peer: &SocketPeer| machine.seeds.backend(peer).is_some();
        for seed in to.iter().filter(|it| it.is_contact() && machine.seeds.contains(it)) {
            transport.datagrams.look_up(*seed, is_virtual(seed));
        }
        let is_asked =
            |it: &SocketPeer| !is_virtual(it) || transport.datagrams.has_silent_backend(*it);
        let direct = Vec::from_iter(to.iter().copied().filter(is_asked));
        transport.send(view.now, &direct, frame);
    }

    /// Turns an attempt to contact a lost member into a `Recall`, by adding that member's name. The
    /// member has either failed, or is remembered without being listed. A new process may run at
    /// its address by now. The name tells that process whether it is the restarted member or an
    /// unrelated node.
    pub(crate) fn add_sought_name(self, to: &[SocketPeer], message: &mut cluster::Message) {
        let (&[to], Neighbors(List(message))) = (to, message) else { return };
        // The name travels in the record's profile. This is harmless, because the membership
        // protocol ignores the profile in a record about the receiver itself.
        let named = |name: &str| {
            Some(Versioned { version: 1, profile: Profile::new(name, []).unwrap_or_default() })
        };
        match (message.kind, &mut message.records[..]) {
            _ if !to.is_contact() => {}
            (Kind::News, [record]) if record.state == State::Failed => {
                record.profile = named(self.view.describe(record.peer).name());
            }
            (Kind::Ask { at: 0 }, _) if !self.machine.seeds.contains(&to) => {
                let known = self.machine.remembered.at(&to).zip(own_record(self.view, false));
                let Some((Absentee { id, name, .. }, own)) = known else { return };
                // A member that had left is stored without an epoch, but a record needs one.
                let id = SocketPeer::new(id.address(), id.epoch().max(Epoch(1)));
                message.records =
                    [own, Record { profile: named(name), ..Record::new(id, 0, State::Alive) }]
                        .into();
            }
            _ => {}
        }
    }

    /// Keeps the members from copying the list of a node that has recently resumed. That list holds
    /// nothing new, and the node may stop again during the copy. A page keeps its digest, since a
    /// digest of 0 would mark the list as incomplete.
    pub(crate) fn withhold_digest(self, message: &mut cluster::Message) {
        if let Neighbors(List(message)) = message
            && !matches!(message.kind, Kind::Piece { .. })
            && self.is_returning()
        {
            message.digest = 0;
        }
    }
}

/// Returns the sender identity to pass to the membership protocol, or `None` to drop the message.
///
/// An epoch distinguishes successive processes at one address. Membership treats any message from a
/// later epoch at a member's address as a restart. However, the new process may advertise a
/// different address, for example in a misconfigured container. It would then be listed under both
/// addresses. This function therefore hides the new epoch until the process sends its own member
/// record:
///
/// ```text
/// let q be a new process at a member's address
/// on a message from q that lacks q's own record:
///   tell q that it counts as failed    ▷ q sends its record, or learns that its address is wrong
///   if it is a membership message then handle it as one from that address, without an epoch
///   else if the member is live then drop it
/// ```
pub(super) fn identify(
    view: &NodeView,
    transport: &mut Transport,
    metrics: &mut Metrics,
    from: SocketPeer,
    message: &cluster::Message,
) -> Option<SocketPeer> {
    let Some(earlier) = view.list().and_then(|list| list.superseded_by(&from)) else {
        return Some(from);
    };
    let sender = match message {
        Neighbors(List(it)) if it.records.iter().all(|it| it.peer != from) => {
            Some(from.to_contact())
        }
        Neighbors(_) => return Some(from),
        _ if earlier.state.is_live() => {
            metrics.refuse("a restarted member has not introduced itself yet");
            None
        }
        _ => return Some(from),
    };
    let unknown = list_message(Kind::News, [Record::new(from, 0, State::Failed)].into());
    transport.send(view.now, &[from], Frame::Machine(unknown));
    sender
}

/// Builds a status message. The sender's epoch serves as its start time.
fn status(
    from: SocketPeer,
    stage: Stage,
    digest: u32,
    expected_size: Option<u32>,
) -> Message<SocketPeer> {
    Message::Status(Status { stage, digest, expected_size, started: from.epoch().0 })
}

fn own_record(view: &NodeView, with_profile: bool) -> Option<Record<SocketPeer>> {
    Some(view.list()?.member(&view.id())?.record(with_profile))
}

/// Builds a membership message without a digest, so that it triggers no list synchronization.
fn list_message(kind: Kind<SocketPeer>, records: Vec<Record<SocketPeer>>) -> cluster::Message {
    Neighbors(List(ListMessage { kind, digest: 0, records }))
}
