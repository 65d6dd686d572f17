//! Recognises a crash behind a departure, so that the application gets `Failed` before `Left`.
//!
//! A node may forget a member before the others have declared that member failed. To the member list, the
//! announcement then looks like the departure of a live member.

use alloc::vec::Vec;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::membership::{self, Kind, Record, State};
use rumormill_protocols::stacks::provider::Message::List;

use crate::cluster::Message;
use crate::cluster::view::NodeView;

/// A member that leaves in order announces that itself. After this many probe intervals of suspicion,
/// its announcement would have arrived.
const SILENCE: u16 = 2;

/// The live members that `message` shows to have crashed, each with a verdict of failure. The caller
/// handles a verdict as if that member had sent it.
///
/// The announcement marks a forgotten member by a second record with incarnation 0. Gossip has no such mark.
/// A node that has missed the announcement therefore goes by its own suspicion.
pub(crate) fn verdicts(
    view: &NodeView,
    from: SocketPeer,
    message: &Message,
) -> Vec<(SocketPeer, Message)> {
    let (Message::Neighbors(List(message)), Some(list)) = (message, view.list()) else {
        return Vec::new();
    };
    let is_marked = |id| message.records.contains(&Record::new(id, 0, State::Left));
    let is_silent = |it: &membership::Member<_>| {
        let forgets = view.config.replaces_crashed() || view.config.shortened_retention().is_some();
        forgets && it.state != State::Alive && it.age >= SILENCE
    };
    let verdict = |departure: &Record<SocketPeer>| {
        let held = list.member(&departure.peer).filter(|it| it.state.is_live())?;
        let is_news = departure.incarnation >= held.incarnation && view.is_live(from);
        let has_crashed = is_marked(held.peer) || is_silent(held);
        (is_news && has_crashed).then(|| (held.peer, failure(held)))
    };
    let is_of_third = |it: &&Record<_>| it.peer != from && it.peer != view.id();
    let departures = message.records.iter().filter(|it| it.state == State::Left);
    departures.filter(is_of_third).filter_map(verdict).collect()
}

fn failure(member: &membership::Member<SocketPeer>) -> Message {
    let records = [Record::new(member.peer, member.incarnation, State::Failed)].into();
    Message::Neighbors(List(membership::Message { kind: Kind::News, digest: 0, records }))
}
