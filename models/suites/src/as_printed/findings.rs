//! Model-checking suites for the literal transcriptions of the algorithms in "The Art of
//! Programming Gossip-based Systems", one file per algorithm. Some of their properties are expected
//! to fail.
//!
//! The saved traces in `docs/evidence/as-printed` repeat the descriptions of these suites and of
//! their properties.

mod broadcast;
mod neighbors;
mod search;
mod shuffle;
mod walk;

use rumormill_contract::{Effect, Neighborhood, Node, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::world::{Application, Snapshot};

use crate::Suite;

/// Returns the suites for the algorithms as printed, in the paper's order.
#[must_use]
pub fn catalogue() -> Vec<Suite> {
    let mut findings = neighbors::findings();
    findings.extend(broadcast::findings());
    findings.extend(walk::findings());
    findings.extend(search::findings());
    findings.extend(shuffle::findings());
    findings
}

/// An application that records whether it has received a notice.
struct Listener;

impl<X: Protocol<ModelPeer>> Application<X> for Listener {
    type State = bool;

    fn on_effect(
        &self,
        _: ModelPeer,
        was_notified: &mut bool,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        *was_notified |= matches!(effect, Effect::Notify(_));
        Vec::new()
    }
}

/// The capacity of a *view*, a node's list of neighbours. The paper's listings do not limit views,
/// so this is large enough never to be reached.
const VIEW_CAPACITY: u32 = 16;

/// A peer that is in views, but does not exist.
const MISSING: u8 = 9;

/// Creates one node for each view. `protocol` gets the node's index.
fn group<X: Protocol<ModelPeer>>(
    views: &[&[u8]],
    protocol: impl Fn(u8) -> X,
) -> Vec<Node<ModelPeer, X>> {
    let machine = |(me, view): (usize, &&[u8])| {
        let me = me as u8;
        let mut neighborhood = Neighborhood::new(ModelPeer(me), VIEW_CAPACITY);
        for &peer in *view {
            let _fits = neighborhood.add(ModelPeer(peer));
        }
        Node::new(neighborhood, protocol(me))
    };
    views.iter().enumerate().map(machine).collect()
}

/// The view of the node with this index.
fn view<'a, X: Protocol<ModelPeer>, A: Application<X>>(
    at: &'a Snapshot<'_, X, A>,
    index: u8,
) -> &'a [ModelPeer] {
    at.locals().nth(index.into()).map_or(&[], |local| local.node.neighborhood.peers())
}
