//! Deliberate bugs for mutation testing of periodic gossip and rumor mongering.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const PERIODIC_GOSSIP: &str = "protocols/periodic_gossip.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "starts_what_it_hears",
        thought: "a received rumor is published again",
        file: PERIODIC_GOSSIP,
        right: "&& self.learn(context, rumor)",
        wrong: "&& self.start(context, rumor.payload) == ()",
    },
    Bug {
        name: "delivers_every_copy",
        thought: "the duplicate filter only protects the buffer",
        file: PERIODIC_GOSSIP,
        right: "Err(Refusal::Repeated) => {}",
        wrong: "Err(Refusal::Repeated) => context.notify(Notice::Delivered(rumor)),",
    },
    Bug {
        name: "keeps_one_too_many",
        thought: "the buffer is full only above its limit",
        file: PERIODIC_GOSSIP,
        right: "if self.buffer.len() >= usize::from(self.settings.buffer.max(1))",
        wrong: "if self.buffer.len() > usize::from(self.settings.buffer.max(1))",
    },
    Bug {
        name: "buffers_every_copy",
        thought: "a rumor that arrives again is hot again",
        file: PERIODIC_GOSSIP,
        right: "Err(Refusal::Repeated) => {}",
        wrong: "Err(Refusal::Repeated) => _ = self.keep(rumor),",
    },
    Bug {
        name: "stays_hot_once_more",
        thought: "hot for n periods includes the period after the n-th",
        file: PERIODIC_GOSSIP,
        right: "hot.periods < limit.get()",
        wrong: "hot.periods <= limit.get()",
    },
    Bug {
        name: "stays_hot_for_ever",
        thought: "removing old rumors is only an optimisation",
        file: PERIODIC_GOSSIP,
        right: "        self.cool();\n",
        wrong: "",
    },
    Bug {
        name: "gossips_to_one",
        thought: "one peer per period is enough, whatever the fanout",
        file: PERIODIC_GOSSIP,
        right: "let to = context.neighbors(self.settings.fanout.into());",
        wrong: "let to = context.neighbors(1);",
    },
    Bug {
        name: "gossips_once",
        thought: "a timer repeats by itself",
        file: PERIODIC_GOSSIP,
        right: "Period: Period) {\n        context.set_timer(self.settings.period, Period);\n",
        wrong: "Period: Period) {\n",
    },
    Bug {
        name: "answers_nobody",
        thought: "the partner wants the rumors that it lists",
        file: PERIODIC_GOSSIP,
        right: "!have.contains(&rumor.id)",
        wrong: "have.contains(&rumor.id)",
    },
    Bug {
        name: "publishes_without_numbers",
        thought: "the origin alone identifies a rumor",
        file: PERIODIC_GOSSIP,
        right: "        self.started += 1;\n",
        wrong: "",
    },
    Bug {
        name: "gives_no_feedback",
        thought: "a push needs no feedback",
        file: PERIODIC_GOSSIP,
        right: "            context.send(Message::Feedback { verdicts }, &[from]);\n",
        wrong: "",
    },
    Bug {
        name: "waits_for_an_answer",
        thought: "without feedback no push was useless",
        file: PERIODIC_GOSSIP,
        right: "Outcome::Unheard if mongering.response == Response::Feedback => return true,",
        wrong: "Outcome::Unheard => return true,",
    },
    Bug {
        name: "never_forgives",
        thought: "the k useless periods need not be consecutive",
        file: PERIODIC_GOSSIP,
        right: "(Removal::Counter, true) => self.periods = 0,",
        wrong: "(Removal::Counter, true) => {}",
    },
    Bug {
        name: "judges_at_once",
        thought: "a rumor that is already known is not needed",
        file: PERIODIC_GOSSIP,
        right: "needed: is_new || self.is_fresh(&id)",
        wrong: "needed: is_new",
    },
    Bug {
        name: "counts_answers",
        thought: "every negative feedback counts as a useless period",
        file: PERIODIC_GOSSIP,
        right: "hot.outcome = hot.outcome.max(reported);",
        wrong: "hot.outcome = hot.outcome.max(reported);\n hot.periods += u16::from(!needed);",
    },
    Bug {
        name: "mongers_once_more",
        thought: "k useless periods are allowed",
        file: PERIODIC_GOSSIP,
        right: "self.periods < mongering.k.get()",
        wrong: "self.periods <= mongering.k.get()",
    },
];
