//! Deliberate bugs for mutation testing of SWIM membership.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const MEMBERSHIP: &str = "protocols/membership.rs";
const MEMBER_LIST: &str = "protocols/membership/members.rs";
const MEMBER_NEWS: &str = "protocols/membership/learning.rs";
const MEMBER_RECORD: &str = "protocols/membership/record.rs";
const PROBING: &str = "protocols/membership/probing.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "forgets_the_answer",
        thought: "an ack counts only for the probes before the one that it answers",
        file: PROBING,
        right: "self.probes.iter_mut().take(index + 1) {",
        wrong: "self.probes.iter_mut().take(index) {",
    },
    Bug {
        name: "probes_at_random",
        thought: "random probe targets are as good as round-robin",
        file: PROBING,
        right: "Some(self.waiting.swap_remove(index))",
        wrong: "Some(self.waiting[index])",
    },
    Bug {
        name: "waits_one_period_more",
        thought: "the probe of this period is not complete",
        file: PROBING,
        right: "if self.probes.len() < usize::from(lifetime.max(1)) {",
        wrong: "if self.probes.len() <= usize::from(lifetime.max(1)) {",
    },
    Bug {
        name: "hopes_for_ever",
        thought: "a suspected member eventually refutes the suspicion",
        file: MEMBER_LIST,
        right: "failed.push(Record::new(member.peer, member.incarnation, State::Failed));",
        wrong: "",
    },
    Bug {
        name: "believes_the_last_incarnation",
        thought: "a different incarnation is a newer one",
        file: MEMBER_RECORD,
        right: "            self.incarnation > incarnation\n",
        wrong: "            true\n",
    },
    Bug {
        name: "believes_signs_of_life",
        thought: "a member that sends a message has not failed",
        file: MEMBER_RECORD,
        right: "            self.state > state\n",
        wrong: "            self.state != state\n",
    },
    Bug {
        name: "refutes_in_vain",
        thought: "a refutation needs no higher incarnation",
        file: MEMBER_NEWS,
        right: "self.claim(context, record.incarnation.saturating_add(1));",
        wrong: "self.claim(context, record.incarnation);",
    },
    Bug {
        name: "forgets_its_contacts",
        thought: "a node with a complete member list needs no seed",
        file: MEMBERSHIP,
        right: "let most = if self.exchange.is_complete { 1 } else { MAX_FANOUT };",
        wrong: "let most = if self.exchange.is_complete { 0 } else { MAX_FANOUT };",
    },
    Bug {
        name: "lists_one_too_many",
        thought: "the member list is full only above its limit",
        file: MEMBER_LIST,
        right: "!was_live && self.live >= most {",
        wrong: "!was_live && self.live > most {",
    },
    Bug {
        name: "describes_in_the_same_version",
        thought: "a member is believed about itself in any version",
        file: MEMBERSHIP,
        right: "version: version.saturating_add(1)",
        wrong: "version",
    },
    Bug {
        name: "leaves_the_list_silently",
        thought: "a departure is only the failure of a member that knows of it",
        file: MEMBERSHIP,
        right: "let message = self.message(Kind::News, Vec::from([record]));",
        wrong: "let message = self.message(Kind::News, Vec::from([Record { state: State::Failed, ..record }]));",
    },
    Bug {
        name: "believes_every_failure",
        thought: "only a copied list has failures from a partition",
        file: MEMBERSHIP,
        right: "(page.is_some() || !self.is_about_to_fail(&record.peer))",
        wrong: "page.is_some()",
    },
];
