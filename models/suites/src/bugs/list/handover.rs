//! Deliberate bugs for mutation testing of the handover of shards between nodes.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const HANDOVER: &str = "protocols/handover.rs";
const CHECK: &str = "protocols/handover/check.rs";
const TRANSFER: &str = "protocols/handover/transfer.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "checks_only_once",
        thought: "a shard that each has denied is nowhere",
        file: CHECK,
        right: "before(peer) == Some(it.version)",
        wrong: "true",
    },
    Bug {
        name: "answers_any_list",
        thought: "what a node holds does not depend on its list",
        file: HANDOVER,
        right: "fingerprint == self.view.fingerprint",
        wrong: "true",
    },
    Bug {
        name: "leaves_when_empty",
        thought: "a node without a shard has drained",
        file: HANDOVER,
        right: "self.view.others.iter().all(|it| self.check.is_clear(it))",
        wrong: "true",
    },
    Bug {
        name: "takes_a_transfer_twice",
        thought: "a first chunk begins a new transfer",
        file: TRANSFER,
        right: "if number > it.number {",
        wrong: "if offset == 0 {",
    },
    Bug {
        name: "appends_any_chunk",
        thought: "the path keeps chunks in order, and loses none",
        file: TRANSFER,
        right: "offset != it.received",
        wrong: "offset < it.received",
    },
    Bug {
        name: "never_polls_a_transfer",
        thought: "the path delivers every chunk",
        file: HANDOVER,
        right: "self.routes.send(context, Message::Poll(end), to)",
        wrong: "()",
    },
    Bug {
        name: "trusts_acknowledged_chunks",
        thought: "a receiver keeps what it has acknowledged",
        file: TRANSFER,
        right: "end.offset < it.sent",
        wrong: "(it.acknowledged..it.sent).contains(&end.offset)",
    },
    Bug {
        name: "denies_what_it_sends",
        thought: "a shard that was sent has arrived",
        file: HANDOVER,
        right: "*to == asker || is_owner(shard)",
        wrong: "false",
    },
    Bug {
        name: "sends_to_a_former_owner",
        thought: "the list does not change during a release",
        file: HANDOVER,
        right: "self.view.owner(shard) != Some(to)",
        wrong: "false",
    },
    Bug {
        name: "sends_any_state",
        thought: "the receiver enforces the limit",
        file: HANDOVER,
        right: "state.len() > self.settings.max_state as usize",
        wrong: "false",
    },
    Bug {
        name: "answers_only_when_clear",
        thought: "every shard reaches its owner soon",
        file: CHECK,
        right: "if pass == self.pass {",
        wrong: "if pass == self.pass && answer.shards.is_empty() {",
    },
    Bug {
        name: "gives_up_on_a_large_state",
        thought: "states only grow",
        file: HANDOVER,
        right: "self.offered.append(&mut self.oversized);",
        wrong: "",
    },
    Bug {
        name: "overwrites_a_held_shard",
        thought: "a shard that arrives is not here yet",
        file: HANDOVER,
        right: "if self.held.contains(&shard) {",
        wrong: "if false {",
    },
    Bug {
        name: "waits_for_a_failed_receiver",
        thought: "every transfer is acknowledged in the end",
        file: HANDOVER,
        right: "!self.view.others.contains(to)",
        wrong: "false",
    },
    Bug {
        name: "replies_directly",
        thought: "a request that has arrived shows that the link works",
        file: HANDOVER,
        right: "(origin, Some(sender))",
        wrong: "(origin, None)",
    },
    Bug {
        name: "takes_the_relay_for_the_origin",
        thought: "a message comes from its sender",
        file: HANDOVER,
        right: "(origin, Some(sender))",
        wrong: "(sender, None)",
    },
    Bug {
        name: "skips_an_unreachable_participant",
        thought: "a participant that does not answer holds nothing",
        file: HANDOVER,
        right: "self.view.others.len()",
        wrong: "self.view.others.iter().filter(|it| self.relay(**it).is_none()).count()",
    },
    Bug {
        name: "relays_no_state",
        thought: "an owner that has asked for a shard is reachable",
        file: HANDOVER,
        right: "self.routes.send(context, Message::Give(chunk), to)",
        wrong: "send_through(context, None, Message::Give(chunk), to)",
    },
    Bug {
        name: "denies_a_relayed_transfer",
        thought: "the relay answers for the shards that pass through it",
        file: HANDOVER,
        right: "*to == asker || is_owner(shard)",
        wrong: "*to == asker || is_owner(shard) && self.relay(*to).is_none()",
    },
];
