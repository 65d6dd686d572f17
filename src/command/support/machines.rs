//! Maps the name in a recorded trace to the state machine that can replay it. Names that begin with
//! `socket/` belong to machines that ran on real sockets.

use rumormill::SocketPeer;
use rumormill::cluster::MACHINE;
use rumormill::protocols::periodic_gossip::PeriodicGossip;
use rumormill::stacks::standard::Standard;
use rumormill::trace::{ReplayError, Replayed, Title, replay};
use rumormill::unstable::former_stacks::broadcast::Broadcast;
use rumormill::unstable::former_stacks::member::Member;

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
        _ => rumormill::suites::replay(title, entries),
        #[cfg(not(feature = "demo"))]
        _ => None,
    }
}
