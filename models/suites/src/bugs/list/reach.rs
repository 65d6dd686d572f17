//! Deliberate bugs for mutation testing of delivery confirmation.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const REACH: &str = "protocols/reach.rs";
const POLL: &str = "protocols/reach/poll.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "takes_the_question_for_the_message",
        thought: "an acknowledgement request shows that its message exists",
        file: REACH,
        right: "origin.remember(key, number);",
        wrong: "origin.remember(key, number);\n        origin.next = origin.next.max(number + 1);",
    },
    Bug {
        name: "believes_any_key",
        thought: "only members send acknowledgements",
        file: REACH,
        right: "if key != self.key {",
        wrong: "if false {",
    },
    Bug {
        name: "claims_what_it_skipped",
        thought: "a node that has a message has all earlier ones",
        file: REACH,
        right: "Message::Have { key, first: self.first, next: self.next }",
        wrong: "Message::Have { key, first: 0, next: self.next }",
    },
    Bug {
        name: "asks_the_nearest",
        thought: "any members will do as a sample, random or not",
        file: REACH,
        right: "context.random((list.len() - index) as u32)",
        wrong: "0_u32",
    },
    Bug {
        name: "counts_each_answer",
        thought: "a member acknowledges only once",
        file: POLL,
        right: "        member.next = known.max(next);\n",
        wrong: "",
    },
    Bug {
        name: "ends_with_each_answer",
        thought: "no acknowledgement arrives after the outcome",
        file: POLL,
        right: "message.stage == Stage::Pending && message.answers >= message.enough",
        wrong: "message.answers >= message.enough",
    },
    Bug {
        name: "waits_for_answers",
        thought: "all members eventually acknowledge",
        file: POLL,
        right: "            message.left = Ticks(message.left.0.saturating_sub(tick.0));\n",
        wrong: "",
    },
    Bug {
        name: "is_content_with_the_rest",
        thought: "a member that cannot have the message does not count",
        file: POLL,
        right: "if is_missed { Outcome::Missed(reach) }",
        wrong: "if is_missed { Outcome::Met(reach) }",
    },
    Bug {
        name: "takes_a_restart_for_the_member",
        thought: "the address alone identifies a peer",
        file: POLL,
        right: "*asked == from || asked.is_contact() && from.supersedes(asked)",
        wrong: "from.answers_for(asked)",
    },
    Bug {
        name: "asks_once",
        thought: "every acknowledgement request is answered",
        file: POLL,
        right: "Ticks(settings.period.0.saturating_mul(gap(tries.into())))",
        wrong: "Ticks(u32::MAX)",
    },
];
