//! Deliberate bugs for mutation testing of the handshake and its sessions.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const HANDSHAKE: &str = "driver/session/handshake.rs";
const SESSION: &str = "driver/session/handshake/session.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "authenticates_only_hellos",
        thought: "the rest of a handshake follows from its Hello",
        file: HANDSHAKE,
        right: "self.crypto.verify(packet)?;",
        wrong: "if let Message::Hello(..) = packet.message { self.crypto.verify(packet)?; }",
    },
    Bug {
        name: "trusts_answers_by_their_token",
        thought: "only this process can make the token in an Answer",
        file: HANDSHAKE,
        right: "self.crypto.verify(packet)?;",
        wrong: "if !matches!(packet.message, Message::Answer(..)) { self.crypto.verify(packet)?; }",
    },
    Bug {
        name: "token_without_address",
        thought: "a token that cannot be guessed is enough",
        file: HANDSHAKE,
        right: "token(number, Some((a, from)))",
        wrong: "token(number, None)",
    },
    Bug {
        name: "validates_source_of_challenge",
        thought: "a Challenge comes from the address that got the Hello",
        file: HANDSHAKE,
        right: "let dialed = self.destination_of(a)?;",
        wrong: "let dialed = from;",
    },
    Bug {
        name: "repeated_answer_restarts_session",
        thought: "starting the same session again does no harm",
        file: HANDSHAKE,
        right: "if number == last {",
        wrong: "if number == last { self.begin_session(from, key, [a, b], Side::Responder);",
    },
    Bug {
        name: "accepts_tokens_of_earlier_process",
        thought: "an authentic Answer needs no check of its token",
        file: HANDSHAKE,
        right: "if b != self.responder_token(number, a, from) {",
        wrong: "if false {",
    },
    Bug {
        name: "repeated_challenge_restarts_session",
        thought: "every Challenge must get a new Answer",
        file: HANDSHAKE,
        right: "if attempt.session.is_some() {",
        wrong: "if false {",
    },
    Bug {
        name: "evicts_without_replay_floor",
        thought: "an evicted peer needs no state",
        file: HANDSHAKE,
        right: "self.floor = self.floor.max(evicted.answered);",
        wrong: "",
    },
    Bug {
        name: "keeps_one_session",
        thought: "a new session replaces the old one on both sides",
        file: HANDSHAKE,
        right: "Vec::from_iter(peer.latest.take())",
        wrong: "Vec::new()",
    },
    Bug {
        name: "never_retransmits_answer",
        thought: "the handshake is complete when the Challenge arrives",
        file: HANDSHAKE,
        right: "attempt.retransmit = Some(answer);",
        wrong: "attempt.retransmit = None;",
    },
    Bug {
        name: "handshake_never_times_out",
        thought: "retransmission eventually succeeds",
        file: HANDSHAKE,
        right: "if attempt.age == self.limits.timeout {",
        wrong: "if false {",
    },
    Bug {
        name: "ignores_unknown_session",
        thought: "an unauthenticated datagram must always be ignored",
        file: HANDSHAKE,
        right: "Ok(self.connect(from))",
        wrong: "Ok(None)",
    },
    Bug {
        name: "only_warns_of_parameters",
        thought: "it is enough to report mismatched parameters",
        file: HANDSHAKE,
        right: "(Some(reject), Some((from, theirs)))",
        wrong: "(Some(self.on_hello(from, key, a)?), Some((from, theirs)))",
    },
    Bug {
        name: "both_sides_share_nonces",
        thought: "a counter is enough for a nonce",
        file: SESSION,
        right: "Nonce { side: self.side, number: self.sent }",
        wrong: "Nonce { side: Side::Initiator, number: self.sent }",
    },
    Bug {
        name: "no_replay_window",
        thought: "an authentic frame is not a replay",
        file: SESSION,
        right: "self.received.insert(number);",
        wrong: "",
    },
];
