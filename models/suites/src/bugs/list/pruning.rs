//! Deliberate bugs for mutation testing of the rule that forgets members which a scheduler has dropped.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const PRUNING: &str = "protocols/pruning.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "prunes_a_listed_member",
        thought: "a scheduler lists no failed member",
        file: PRUNING,
        right: "self.failed.iter().copied().filter(is_dropped)",
        wrong: "self.failed.iter().copied().filter(|it| self.is_older(it, self.settings.lag))",
    },
    Bug {
        name: "prunes_without_its_own_answer",
        thought: "a node answers its own question",
        file: PRUNING,
        right: "2 * (others + 1)",
        wrong: "2 * others",
    },
    Bug {
        name: "prunes_in_a_minority",
        thought: "any node may forget a member that is certainly dead",
        file: PRUNING,
        right: "2 * (others + 1) > self.electorate",
        wrong: "true",
    },
    Bug {
        name: "prunes_with_half_of_the_list",
        thought: "half of the list is enough",
        file: PRUNING,
        right: "> self.electorate",
        wrong: ">= self.electorate",
    },
    Bug {
        name: "prunes_with_most_of_a_shrunken_list",
        thought: "most of the list is most of the cluster",
        file: PRUNING,
        right: "listed.max(members.min((2 * whole).saturating_sub(1)))",
        wrong: "{ let _ = (members, whole); listed }",
    },
    Bug {
        name: "prunes_only_with_a_majority",
        thought: "a node without a majority may always be cut off",
        file: PRUNING,
        right: "(2 * whole).saturating_sub(1)",
        wrong: "members + whole",
    },
    Bug {
        name: "waits_for_a_forgotten_member",
        thought: "a scheduler drops a pod before the cluster forgets it",
        file: PRUNING,
        right: ".difference(&self.excused)",
        wrong: ".iter()",
    },
    Bug {
        name: "prunes_with_unlisted_answers",
        thought: "the list has every live member",
        file: PRUNING,
        right: ".filter(is_listed)",
        wrong: "",
    },
    Bug {
        name: "prunes_without_answers",
        thought: "a live member is reachable",
        file: PRUNING,
        right: "it.is_quorum(it.answers)",
        wrong: "it.is_quorum(it.silent.len() as u32)",
    },
    Bug {
        name: "prunes_with_a_late_answer",
        thought: "an answer belongs to the latest question",
        file: PRUNING,
        right: "message == Message::Answer(self.number)",
        wrong: "matches!(message, Message::Answer(_))",
    },
    Bug {
        name: "prunes_a_new_member",
        thought: "a process is listed as soon as it runs",
        file: PRUNING,
        right: "self.young.insert(member, 0);",
        wrong: "",
    },
    Bug {
        name: "prunes_a_copied_member",
        thought: "a member that has failed before this node learned of it is old",
        file: PRUNING,
        right: "failed.difference(&self.failed)",
        wrong: "failed.difference(&failed)",
    },
    Bug {
        name: "prunes_after_a_slow_lookup",
        thought: "a lookup takes no time",
        file: PRUNING,
        right: "self.settings.lag + delay",
        wrong: "self.settings.lag",
    },
    Bug {
        name: "prunes_by_a_list_that_lacks_the_node",
        thought: "the list is complete",
        file: PRUNING,
        right: " || !is_listed(&context.me())",
        wrong: "",
    },
    Bug {
        name: "hides_an_incomplete_list",
        thought: "the node will be listed soon",
        file: PRUNING,
        right: "context.notify(Notice::Unlisted);",
        wrong: "",
    },
    Bug {
        name: "prunes_by_a_list_that_lacks_a_member",
        thought: "a list that has this node is complete",
        file: PRUNING,
        right: "live.iter().copied().filter(is_dropped)",
        wrong: "[context.me()].into_iter().filter(is_dropped)",
    },
    Bug {
        name: "hides_an_omitted_member",
        thought: "the omitted member warns",
        file: PRUNING,
        right: "context.notify(Notice::Omitted(members));",
        wrong: "",
    },
    Bug {
        name: "trusts_the_next_complete_list",
        thought: "a server that shortens its answers always drops the same members",
        file: PRUNING,
        right: "self.complete_for.is_some_and(|periods| periods > lag)",
        wrong: "{ let _ = lag; self.complete_for.is_some() }",
    },
    Bug {
        name: "distrusts_a_mended_list",
        thought: "each complete list begins the wait anew",
        file: PRUNING,
        right: "self.complete_for.unwrap_or(0)",
        wrong: "0",
    },
    Bug {
        name: "prunes_a_recovered_member",
        thought: "a process that the scheduler has dropped never answers again",
        file: PRUNING,
        right: "self.failed.remove(&member);",
        wrong: "",
    },
    Bug {
        name: "prunes_by_a_list_from_before_a_pause",
        thought: "a round ends within a few periods",
        file: PRUNING,
        right: "self.phase.end_round_if(|_| true);",
        wrong: "",
    },
    Bug {
        name: "looks_up_without_a_failure",
        thought: "lookups cost nothing",
        file: PRUNING,
        right: "is_needed && ",
        wrong: "",
    },
];
