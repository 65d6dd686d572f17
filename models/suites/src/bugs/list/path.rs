//! Deliberate bugs for mutation testing of transport paths, the reliable channels between two
//! nodes.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const PATH: &str = "protocols/path.rs";
const FRAGMENT: &str = "protocols/path/fragment.rs";
const MTU: &str = "protocols/path/mtu.rs";
const PACKET: &str = "protocols/path/packet.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "retransmits_only_in_probes",
        thought: "a lost chunk is sent again at the next probe timeout",
        file: PATH,
        right: "self.lost > 0 || ",
        wrong: "",
    },
    Bug {
        name: "gives_up_a_probe_early",
        thought: "the first transmission counts as a probe",
        file: PATH,
        right: "self.timeouts > most",
        wrong: "self.timeouts >= most",
    },
    Bug {
        name: "waits_for_ever_after_a_probe",
        thought: "a probe is always answered",
        file: PATH,
        right: "(self.in_flight > 0)",
        wrong: "(self.in_flight > 0 && self.timeouts == 0)",
    },
    Bug {
        name: "acknowledges_across_a_gap",
        thought: "the chunks that wait are consecutive",
        file: PATH,
        right: "*end == number",
        wrong: "*end <= number",
    },
    Bug {
        name: "believes_any_acknowledgement",
        thought: "what is below the receiver's next number has been delivered",
        file: PATH,
        right: "ack.next > self.next_number()",
        wrong: "false",
    },
    Bug {
        name: "delivers_old_chunks",
        thought: "a chunk is retransmitted only if it has not arrived",
        file: PATH,
        right: "number == self.next && ",
        wrong: "number <= self.next && ",
    },
    Bug {
        name: "waits_below_the_floor",
        thought: "every missing chunk is retransmitted",
        file: PATH,
        right: "self.floor = self.floor.max(floor);",
        wrong: "",
    },
    Bug {
        name: "joins_chunks_across_a_gap",
        thought: "the chunk after a gap begins a message",
        file: PATH,
        right: "self.next = first.min(self.floor);\n            self.message.discard();",
        wrong: "self.next = first.min(self.floor);",
    },
    Bug {
        name: "gives_up_silently",
        thought: "the layer above finds out what is lost",
        file: PATH,
        right: "self.dropped += ",
        wrong: "_ = ",
    },
    Bug {
        name: "counts_only_unacknowledged_chunks",
        thought: "an acknowledged chunk has been delivered",
        file: PATH,
        right: "self.dropped += self.flight.len()",
        wrong: "self.dropped += self.flight.iter().filter(|it| it.state != State::Acknowledged).count()",
    },
    Bug {
        name: "numbers_begin_at_zero",
        thought: "both ends forget a path at the same time",
        file: PATH,
        right: "floor: first,",
        wrong: "floor: 0,",
    },
    Bug {
        name: "ignores_positions",
        thought: "chunks arrive in order, so fragments have no gaps",
        file: FRAGMENT,
        right: "position != self.next",
        wrong: "false",
    },
    Bug {
        name: "clears_the_position",
        thought: "after giving up, the next fragment to arrive begins a frame",
        file: FRAGMENT,
        right: "Self { position: self.position, ..Self::default() }",
        wrong: "Self::default()",
    },
    Bug {
        name: "positions_begin_at_zero",
        thought: "positions belong to one path",
        file: FRAGMENT,
        right: "position: first << 16",
        wrong: "position: 0",
    },
    Bug {
        name: "begins_with_any_fragment",
        thought: "the first fragment to arrive is the first of its frame",
        file: FRAGMENT,
        right: "!is_first && self.bytes.is_empty()",
        wrong: "false",
    },
    Bug {
        name: "discards_silently",
        thought: "the sender counts what is lost",
        file: FRAGMENT,
        right: "self.dropped += ",
        wrong: "_ = ",
    },
    Bug {
        name: "retransmits_whole_bundles",
        thought: "a size that the path has carried once always fits",
        file: PATH,
        right: "div_ceil(limit)",
        wrong: "div_ceil(capacity)",
    },
    Bug {
        name: "each_chunk_ends_its_bundle",
        thought: "the chunks of a bundle hold whole messages",
        file: PACKET,
        right: "rest.is_last && left == 1",
        wrong: "rest.is_last",
    },
    Bug {
        name: "takes_a_late_mtu_answer",
        thought: "any answer shows that the path carries its size",
        file: MTU,
        right: "message.search == self.search && ",
        wrong: "",
    },
    Bug {
        name: "keeps_a_suspect_size",
        thought: "a loss is always caused by congestion",
        file: MTU,
        right: "size: None,",
        wrong: "size: self.size,",
    },
    Bug {
        name: "interrupts_a_partly_sent_frame",
        thought: "an urgent frame goes before all ordinary frames",
        file: FRAGMENT,
        right: "self.ahead.max(partly_sent)",
        wrong: "self.ahead",
    },
    Bug {
        name: "overtakes_urgent_frames",
        thought: "an urgent frame is sent as early as possible",
        file: FRAGMENT,
        right: "self.ahead.max(partly_sent)",
        wrong: "partly_sent",
    },
];
