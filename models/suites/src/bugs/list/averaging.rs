//! Deliberate bugs for mutation testing of push-pull averaging.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const AVERAGING: &str = "protocols/averaging.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "loses_the_odd_one",
        thought: "the two halves of a sum are equal",
        file: AVERAGING,
        right: "part.held = update(&part.held, theirs, Half::Upper, counts);",
        wrong: "part.held = update(&part.held, theirs, Half::Lower, counts);",
    },
    Bug {
        name: "averages_while_it_waits",
        thought: "a request can be served while the node's own exchange is pending",
        file: AVERAGING,
        right: "let answer = self.exchange.is_none().then(|| {",
        wrong: "let answer = (self.met.len() < 250).then(|| {",
    },
    Bug {
        name: "does_every_copy",
        thought: "each push is a new exchange",
        file: AVERAGING,
        right: "        self.met.push(met);\n        self.kept.push(Kept { met, periods: 0, answer: answer.clone() });\n",
        wrong: "",
    },
    Bug {
        name: "forgets_that_it_declined",
        thought: "a declined exchange need not be remembered",
        file: AVERAGING,
        right: "        self.met.push(met);\n        self.kept.push(Kept { met, periods: 0, answer: answer.clone() });\n",
        wrong: "        if answer.is_some() {\n            self.met.push(met);\n            self.kept.push(Kept { met, periods: 0, answer: answer.clone() });\n        }\n",
    },
    Bug {
        name: "takes_any_answer",
        thought: "a reply always belongs to the pending exchange",
        file: AVERAGING,
        right: "(part.time.epoch, exchange.number) == (epoch, number)",
        wrong: "(part.time.epoch, number) == (epoch, number)",
    },
    Bug {
        name: "joins_at_any_time",
        thought: "an epoch can be joined in any round",
        file: AVERAGING,
        right: "if is_later && time.round <= self.settings.young {",
        wrong: "if is_later && time.round <= u16::MAX {",
    },
    Bug {
        name: "stays_behind",
        thought: "there is no need to move to a later epoch",
        file: AVERAGING,
        right: "            Stage::TakesPart(part) => self.settings.is_later(time.epoch, part.time.epoch),",
        wrong: "            Stage::TakesPart(_) => false,",
    },
    Bug {
        name: "waits_for_its_answer",
        thought: "the partner eventually replies",
        file: AVERAGING,
        right: "        exchange.tries += 1;\n",
        wrong: "        exchange.tries = exchange.tries.min(1);\n",
    },
    Bug {
        name: "begins_without_a_maximum",
        thought: "the first exchange sets the maximum",
        file: AVERAGING,
        right: "greatest: value,",
        wrong: "greatest: i64::MIN,",
    },
    Bug {
        name: "remembers_every_exchange",
        thought: "an epoch has few exchanges, so they need no limit",
        file: AVERAGING,
        right: "if self.met.len() >= usize::from(settings.met) {",
        wrong: "if self.met.len() >= usize::from(u16::MAX) {",
    },
    Bug {
        name: "believes_what_it_hears",
        thought: "no message is forged",
        file: AVERAGING,
        right: "        check_held(theirs, &self.settings)?;\n",
        wrong: "        let _honest = check_held(theirs, &self.settings);\n",
    },
    Bug {
        name: "forgets_what_it_cut",
        thought: "a discarded count does not come back",
        file: AVERAGING,
        right: "        cut,\n        counts,\n    }\n",
        wrong: "        cut: u32::MAX,\n        counts,\n    }\n",
    },
    Bug {
        name: "begins_with_what_it_holds",
        thought: "an epoch starts with the mean of the last one",
        file: AVERAGING,
        right: "        let Self { value, .. } = *self;\n",
        wrong: "        let value = self.held().map_or(self.value, |held| held.value);\n",
    },
    Bug {
        name: "tells_a_round_later",
        thought: "the result is ready after the last whole round",
        file: AVERAGING,
        right: "if part.time.round == self.settings.told_in() {",
        wrong: "if part.time.round == self.settings.told_in() + 1 {",
    },
];
