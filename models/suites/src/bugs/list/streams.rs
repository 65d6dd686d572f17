//! Deliberate bugs for mutation testing of reliable broadcast (streams) and its message stability.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const STREAMS: &str = "protocols/streams.rs";
const STABILITY: &str = "protocols/streams/stability.rs";
const SKIPPING: &str = "protocols/streams/skipping.rs";
const REPORTING: &str = "protocols/streams/reporting.rs";
const DELIVERING: &str = "protocols/streams/delivering.rs";
const CATCHING_UP: &str = "protocols/streams/catching_up.rs";
const ASSIGNMENT: &str = "protocols/streams/assignment.rs";
const COLLECTED: &str = "protocols/streams/collected.rs";
const FLOW_CONTROL: &str = "protocols/streams/flow_control.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "relies_on_its_source",
        thought: "the parent sends all segments that it has",
        file: CATCHING_UP,
        right: "supply.offer = Some(Offer { from, oldest });",
        wrong: "",
    },
    Bug {
        name: "delivers_only_to_others",
        thought: "the origin has its own messages already",
        file: STREAMS,
        right: "self.deliver(context, slot, &segment);",
        wrong: "if slot != OWN { self.deliver(context, slot, &segment); }",
    },
    Bug {
        name: "believes_the_first_answer",
        thought: "if one node has dropped a segment, no node has it",
        file: CATCHING_UP,
        right: "supply.failures >= self.max_failures()",
        wrong: "supply.failures > 0",
    },
    Bug {
        name: "trusts_the_numbers_of_messages",
        thought: "new segments contain new messages",
        file: DELIVERING,
        right: "if stream.sequence == Some(sequence) {",
        wrong: "if stream.sequence.is_some() {",
    },
    Bug {
        name: "stores_one_too_many",
        thought: "the store is full only above its limit",
        file: STREAMS,
        right: "stored < self.settings.store.into()",
        wrong: "stored <= self.settings.store.into()",
    },
    Bug {
        name: "waits_for_the_dead",
        thought: "a slow child eventually acknowledges",
        file: STREAMS,
        right: "stream.subscribers.retain(|it| it.stalled / 2 <= u16::from(patience));",
        // The bug never removes a stalled child. It also caps `stalled` at 2, because that counter
        // would otherwise keep growing, and multiply the model's states by 32,768.
        wrong: "stream.subscribers.iter_mut().for_each(|it| it.stalled = it.stalled.min(2));",
    },
    Bug {
        name: "asks_for_patience_for_ever",
        thought: "the parent removes a child that makes no progress",
        file: FLOW_CONTROL,
        right: "let expects_capacity = self.accepts && *quiet < self.settings.patience;",
        wrong: "let expects_capacity = *quiet <= self.settings.patience;",
    },
    Bug {
        name: "follows_the_fastest",
        thought: "one member's report shows that the segments are stable",
        file: STABILITY,
        right: ".fold(own.next, u64::min)",
        wrong: ".fold(0, u64::max)",
    },
    Bug {
        name: "keeps_its_reading_to_itself",
        thought: "an application that accepts no messages has stopped reading",
        file: STREAMS,
        right: "if accepts || self.accepts { 0 } else { 2 }",
        wrong: "0",
    },
    Bug {
        name: "reports_although_unread",
        thought: "a poll only asks for the number of the next segment",
        file: REPORTING,
        right: "poll.stable < poll.next && self.keeps_up(slot)",
        wrong: "poll.stable < poll.next",
    },
    Bug {
        name: "skips_only_the_skipped",
        thought: "a lagging member lacks stable segments",
        file: SKIPPING,
        right: "(unstable.start + unstable.end).div_ceil(2)",
        wrong: "unstable.start",
    },
    Bug {
        name: "skips_all_but_the_fastest",
        thought: "one member that keeps up shows that the others are degraded",
        file: SKIPPING,
        right: "members.get(members.len() / 2)",
        wrong: "members.last()",
    },
    Bug {
        name: "relies_on_the_assignment",
        thought: "the origin assigns no parent that fails",
        file: CATCHING_UP,
        right: "self.note_lead(context.neighborhood(), slot, from, head);",
        wrong: "if self.streams[slot].supply.source.is_some_and(|it| it != from) { return; }",
    },
    Bug {
        name: "waits_only_for_its_children",
        thought: "the new parent of a member keeps all that the member lacks",
        file: STABILITY,
        right: "it.positions(view.peers().iter(), self.settings.patience)",
        wrong: "it.positions(own.subscribers.iter().map(|it| &it.peer), self.settings.patience)",
    },
    Bug {
        name: "expects_a_last_acknowledgement",
        thought: "a child acknowledges all segments before it moves",
        file: ASSIGNMENT,
        right: "self.streams[OWN].copied = next;",
        wrong: "",
    },
    Bug {
        name: "waits_for_the_next_batch",
        thought: "a later batch or a digest reveals each gap in time",
        file: COLLECTED,
        right: "self.move_to(context, slot, stream.origin);",
        wrong: "",
    },
];
