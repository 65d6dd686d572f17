//! Maps the name in a recorded trace to the state machine that can replay it. Names that begin with
//! `socket/` belong to machines that ran on real sockets.

use rumormill_contract::SocketPeer;
use rumormill_contract::trace::{ReplayError, Replayed, Title, replay};
use rumormill_protocols::protocols::periodic_gossip::PeriodicGossip;
use rumormill_protocols::stacks::former::broadcast::Broadcast;
use rumormill_protocols::stacks::former::member::Member;
use rumormill_protocols::stacks::standard::Standard;
use rumormill_tokio::cluster::MACHINE;

/// Periodic gossip alone, on sockets.
pub(crate) const PERIODIC_GOSSIP: &str = "socket/periodic-gossip";

/// Two stacks that occur only in stored traces.
const BROADCAST: &str = "socket/broadcast";
const MEMBER: &str = "socket/member";

/// Replays a trace that was recorded on sockets or by a model-checking suite. Returns `None` if
/// this program does not know the trace's state machine.
pub(crate) fn replay_any(title: &Title, entries: &[u8]) -> Option<Result<Replayed, ReplayError>> {
    match &title.machine[..] {
        PERIODIC_GOSSIP => Some(replay::<SocketPeer, PeriodicGossip<SocketPeer>>(entries)),
        BROADCAST => Some(replay::<SocketPeer, Broadcast<SocketPeer>>(entries)),
        MEMBER => Some(replay::<SocketPeer, Member<SocketPeer>>(entries)),
        MACHINE => Some(replay::<SocketPeer, Standard<SocketPeer>>(entries)),
        #[cfg(feature = "demo")]
        _ => rumormill_suites::replay(title, entries),
        #[cfg(not(feature = "demo"))]
        _ => None,
    }
}
