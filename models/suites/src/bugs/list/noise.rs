//! Deliberate bugs for mutation testing of the Noise key exchange.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const NOISE: &str = "driver/session/noise.rs";
const HANDSHAKE: &str = "driver/session/handshake.rs";
const LIFETIME: &str = "driver/session/handshake/lifetime.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "trusts_initiations_by_their_cookie",
        thought: "a valid cookie proves the address, whatever follows it",
        file: NOISE,
        right: "let (cipher, second) = handshake.crypto.respond(initiation)?;",
        wrong: "handshake.on_packet(from, &handshake.crypto.sign(key, Message::Answer(handshake.crypto.token(0, None), cookie)))?; \
                let (cipher, second) = handshake.crypto.respond(initiation)?;",
    },
    Bug {
        name: "validates_source_of_response",
        thought: "a Response comes from the address that got the Initiation",
        file: NOISE,
        right: "begin_as_initiator(dialed,",
        wrong: "begin_as_initiator(from,",
    },
    Bug {
        name: "falls_back_after_timeout",
        thought: "a peer that does not respond may be too old for Noise",
        file: HANDSHAKE,
        right: "return true;",
        wrong: "self.extensions = Extensions::default(); return true;",
    },
    Bug {
        name: "answers_second_cookie",
        thought: "the handshake ignores a repeated Challenge by itself",
        file: NOISE,
        right: "return step(None, None);",
        wrong: "",
    },
    Bug {
        name: "only_responder_requires_noise",
        thought: "a peer without Noise rejects a Hello that requires it",
        file: NOISE,
        right: "if ours.requires_noise() {",
        wrong: "if false {",
    },
    Bug {
        name: "accepts_cookies_of_earlier_process",
        thought: "an authentic first message needs no check of its cookie",
        file: NOISE,
        right: "if cookie != Self::cookie(&handshake.crypto, number, from) {",
        wrong: "if false {",
    },
    Bug {
        name: "accepts_replayed_initiation",
        thought: "Noise refuses a replayed first message",
        file: NOISE,
        right: "if handshake.is_spent(from, number) {",
        wrong: "if false {",
    },
    Bug {
        name: "abandons_crossed_exchange",
        thought: "one key exchange is enough for two nodes",
        file: NOISE,
        right: "let response = Response { id, second };",
        wrong: "self.initiated.remove(&from); let response = Response { id, second };",
    },
    Bug {
        name: "never_retransmits_initiation",
        thought: "the handshake retransmits for the key exchange",
        file: NOISE,
        right: "send(to, &it.initiation);",
        wrong: "",
    },
    Bug {
        name: "never_repeats_response",
        thought: "a repeated Initiation is a replay",
        file: NOISE,
        right: "return Ok(*response);",
        wrong: "",
    },
    Bug {
        name: "responder_switches_at_once",
        thought: "the Response arrives before the frames that follow it",
        file: LIFETIME,
        right: "peer.next = Some(id);",
        wrong: "peer.switch_to(id);",
    },
    Bug {
        name: "renewal_keeps_two_sessions",
        thought: "only the old session and the new one are in use",
        file: LIFETIME,
        right: "peer.others.truncate(MAX_OTHERS - 1);",
        wrong: "peer.others.clear();",
    },
];
