//! Replays stored traces of the suites that checked the former stacks `Broadcast` and `Member`.

use rumormill_contract::trace::{self, ReplayError, Replayed};
use rumormill_engine::ModelPeer;
use rumormill_protocols::stacks::former::broadcast::Broadcast;
use rumormill_protocols::stacks::former::member::Member;

use crate::BUGS;
use crate::bugs::{self, former as seeded};

type Replay = fn(&[u8]) -> Result<Replayed, ReplayError>;

/// Returns `None` if there was no such suite, or if there is no such bug.
pub(crate) fn replay(
    suite: &str,
    bug: Option<&str>,
    entries: &[u8],
) -> Option<Result<Replayed, ReplayError>> {
    let (without_bug, with_bug): (Replay, Replay) = match suite {
        "stack-3" | "stack-4" | "stack-racing-3" | "stack-racing-4" | "stack-sized-3" => (
            trace::replay::<ModelPeer, Broadcast<_>>,
            trace::replay::<ModelPeer, seeded::broadcast::Broadcast<_>>,
        ),
        "member-3" | "member-join-3" | "member-prompt-2" => (
            trace::replay::<ModelPeer, Member<_>>,
            trace::replay::<ModelPeer, seeded::member::Member<_>>,
        ),
        _ => return None,
    };
    let Some(name) = bug else { return Some(without_bug(entries)) };
    let bug = BUGS.iter().find(|bug| bug.name == name)?;
    Some(bugs::with(bug, || with_bug(entries)))
}
