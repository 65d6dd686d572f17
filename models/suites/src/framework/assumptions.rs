//! What a suite assumes beyond its description.

use rumormill_engine::world::Scheduler;

/// The assumptions of a model with this scheduler, in plain words.
pub(crate) fn assumptions(scheduler: Scheduler) -> Vec<String> {
    let Scheduler::Prompt { in_flight } = scheduler else { return Vec::new() };
    let timers_wait = match in_flight {
        1 => "no timer fires while any message is in flight, so messages of two timers never cross"
            .into(),
        _ => format!(
            "no timer of a node fires while a message from or to that node is in flight, and no \
             timer at all while {in_flight} or more messages are in flight"
        ),
    };
    vec![timers_wait]
}
