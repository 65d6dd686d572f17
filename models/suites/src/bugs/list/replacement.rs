//! Deliberate bugs for mutation testing of the replacement of crashed members.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const REPLACEMENT: &str = "protocols/replacement.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "replaces_every_failed_member",
        thought: "all failed members have crashed",
        file: REPLACEMENT,
        right: "self.replaced = Some((member, self.settings.collision));",
        wrong: "",
    },
    Bug {
        name: "replaces_only_at_once",
        thought: "a scheduler is slower than the failure detector",
        file: REPLACEMENT,
        right: "self.periods_left > 0",
        wrong: "false",
    },
    Bug {
        name: "shares_a_replaced_member",
        thought: "two joiners never choose at the same time",
        file: REPLACEMENT,
        right: "by_older && self.replaced.is_some_and(|(own, _)| own == member)",
        wrong: "false",
    },
    Bug {
        name: "counts_members_that_look_alive",
        thought: "a live member is reachable",
        file: REPLACEMENT,
        right: "answered.len() as u32",
        wrong: "context.neighborhood().peers().len() as u32",
    },
    Bug {
        name: "counts_answers_from_before_the_failure",
        thought: "a member that has answered since the join is on the joiner's side",
        file: REPLACEMENT,
        right: "self.round = Round::new(self.round.number.wrapping_add(1), candidates);",
        wrong: "self.round.candidates = candidates;",
    },
    Bug {
        name: "counts_a_late_answer",
        thought: "an answer belongs to the latest question",
        file: REPLACEMENT,
        right: "round == self.round.number && ",
        wrong: "",
    },
    Bug {
        name: "replaces_a_member_that_was_heard",
        thought: "each member answers the questions of a joiner",
        file: REPLACEMENT,
        right: "Request::Heard(member) => self.rule_out(&member),",
        wrong: "Request::Heard(_) => {}",
    },
    Bug {
        name: "takes_a_restart_for_a_join",
        thought: "the list shows the earlier process with the same name",
        file: REPLACEMENT,
        right: "self.arrivals.get(&from).copied()",
        wrong: "Some(Arrival::Newcomer)",
    },
    Bug {
        name: "needs_no_witness_of_its_arrival",
        thought: "any majority has a member that has seen the predecessor",
        file: REPLACEMENT,
        right: "!self.is_newcomer || ",
        wrong: "",
    },
];
