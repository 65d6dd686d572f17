//! Two layers that manage the same view against each other are detected. `common::scheduler` and
//! `overlay::group` check after each step that the layers of the built-in stacks do not.

use rumormill_contract::{
    Change, Context, MAX_CHANGES, Never, Peer, Protocol, Route, SocketPeer, stack, wire_by_serde,
};
use serde::{Deserialize, Serialize};

use crate::common::{Machine, peer_at};

/// How a layer reacts to changes of the view.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
enum Layer<P: Peer> {
    /// Accepts every change.
    Accepts,
    /// Removes every new neighbour.
    RemovesNew,
    /// Adds every removed neighbour again.
    RestoresOld,
    /// Adds this peer in place of a removed neighbour.
    Replaces(P),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Hello;

wire_by_serde!(Hello);

impl<P: Peer> Protocol<P> for Layer<P> {
    type Message = Hello;
    type Timer = Never;
    type Request = Change<P>;
    type Notice = Never;

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, Hello: Hello) {}

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, wanted: Change<P>) {
        match wanted {
            Change::Up(peer) => assert_eq!(context.add_neighbor(peer), Ok(())),
            Change::Down(peer) => assert!(context.remove_neighbor(peer)),
        }
    }

    fn on_neighbor(&mut self, context: &mut Context<'_, P, Self>, change: Change<P>) {
        match (self.clone(), change) {
            (Self::RemovesNew, Change::Up(peer)) => {
                let _beyond_the_limit = context.remove_neighbor(peer);
            }
            (Self::RestoresOld, Change::Down(peer)) | (Self::Replaces(peer), Change::Down(_)) => {
                let _beyond_the_limit = context.add_neighbor(peer);
            }
            _ => {}
        }
    }
}

stack! {
    /// Two layers over one view.
    struct Both<P> notifies Never {
        one: One(Layer<P>) => route,
        other: Other(Layer<P>) => route,
    }
}

fn route<P: Peer>(notice: Never) -> Route<Request<P>, Never> {
    match notice {}
}

/// A node with the neighbour 7, and capacity for one more.
fn both(one: Layer<SocketPeer>, other: Layer<SocketPeer>) -> Machine<SocketPeer, Both<SocketPeer>> {
    Machine::with_capacity(peer_at(1, 1), [peer_at(7, 1)], 2, Both { one, other })
}

#[test]
fn changes_that_a_reaction_undoes_are_counted() {
    use Layer::{Accepts, RemovesNew, Replaces, RestoresOld};
    let (add, remove) = (Change::Up(peer_at(8, 1)), Change::Down(peer_at(7, 1)));
    let endless = MAX_CHANGES as u32 - 1;
    for (one, other, request, undone) in [
        (Accepts, Accepts, add, 0),
        (Accepts, RemovesNew, add, 1),
        (RestoresOld, Accepts, remove, 1),
        (RestoresOld, RemovesNew, add, endless),
        (Accepts, Replaces(peer_at(9, 1)), remove, 0),
    ] {
        let mut machine = both(one, other);
        machine.ask(Request::One(request));
        assert_eq!(machine.effects.undone_changes(), undone, "{:?}", machine.node.protocol);
    }
}

/// The node itself replaces the earlier incarnation. So a layer that removes the later one undoes
/// no other layer's change.
#[test]
fn a_restarted_neighbour_may_be_removed() {
    let mut machine = both(Layer::Accepts, Layer::RemovesNew);
    machine.receive(peer_at(7, 2), Message::One(Hello));
    assert_eq!((machine.neighbors(), machine.effects.undone_changes()), (vec![], 0));
}
