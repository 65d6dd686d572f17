//! Deliberate bugs for mutation testing of the protocol that decides whether a replica is current.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const CURRENCY: &str = "protocols/currency.rs";
const DEBTS: &str = "protocols/currency/debts.rs";
const INTERFACE: &str = "protocols/currency/interface.rs";
const OUTAGE: &str = "protocols/currency/outage.rs";
const SURVEY: &str = "protocols/currency/survey.rs";
const SYNCHRONIZATION: &str = "protocols/currency/synchronization.rs";
const WRITERS: &str = "protocols/currency/writers.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "trusts_any_copy",
        thought: "a replica that was synchronised once has the whole map",
        file: CURRENCY,
        right: "if comparison.is_source_complete {",
        wrong: "if true {",
    },
    Bug {
        name: "trusts_a_leaving_replica",
        thought: "a member that is complete now will stay",
        file: CURRENCY,
        right: "self.replica.is_full || self.replica.is_leaving",
        wrong: "self.replica.is_full",
    },
    Bug {
        name: "learns_only_from_polls",
        thought: "the writer tells each replica that lacks a write",
        file: DEBTS,
        right: "self.replica.count(counter) < due && !is_known",
        wrong: "false",
    },
    Bug {
        name: "learns_only_from_the_total",
        thought: "a replica that has seen as many writes has the same ones",
        file: CURRENCY,
        right: "self.note_debt(context, comparison.source, counter, due);",
        wrong: "",
    },
    Bug {
        name: "marks_writes_in_flight",
        thought: "a write that another replica has should have arrived",
        file: DEBTS,
        right: "Debt::new(witness, counter, due, self.settings.grace)",
        wrong: "Debt::new(witness, counter, due, 0)",
    },
    Bug {
        name: "waits_for_a_skipped_write",
        thought: "a due write may still be on its way",
        file: DEBTS,
        right: "is_marked || self.was_skipped()",
        wrong: "is_marked",
    },
    Bug {
        name: "blames_itself_for_a_slow_writer",
        thought: "a replica that lacks a write is the slow one",
        file: DEBTS,
        right: "debt.witness != from || !is_superseded(debt)",
        wrong: "!debt.is_polled() || debt.witness != from || !is_superseded(debt)",
    },
    Bug {
        name: "waits_for_lost_writes",
        thought: "some replica has every write that is due",
        file: DEBTS,
        right: "debt.witness == source || is_orphaned && is_complete",
        wrong: "debt.witness == source",
    },
    Bug {
        name: "forgives_after_any_comparison",
        thought: "all other replicas have the same writes",
        file: DEBTS,
        right: "debt.witness == source || is_orphaned && is_complete",
        wrong: "true",
    },
    Bug {
        name: "seeks_a_complete_replica_for_ever",
        thought: "some replica is complete",
        file: DEBTS,
        right: "self.searched += 1;",
        wrong: "",
    },
    Bug {
        name: "searches_by_chance",
        thought: "random digests find a complete replica in time",
        file: DEBTS,
        right: "context.notify(Notice::Digest(member));",
        wrong: "",
    },
    Bug {
        name: "trusts_its_own_side",
        thought: "any member has the writes of the outage",
        file: OUTAGE,
        right: "if is_futile {",
        wrong: "if true {",
    },
    Bug {
        name: "trusts_a_comparison_from_the_outage",
        thought: "a comparison covers all writes until it finishes",
        file: OUTAGE,
        right: "it.is_outdated = true",
        wrong: "it.is_outdated = false",
    },
    Bug {
        name: "trusts_an_incomplete_source",
        thought: "every member of the other side has caught up",
        file: OUTAGE,
        right: "recovery.incomplete.len() >= INCOMPLETE_SOURCES",
        wrong: "true",
    },
    Bug {
        name: "waits_for_a_complete_source",
        thought: "only one side of a partition recovers",
        file: OUTAGE,
        right: " || self.has_asked_enough(members)",
        wrong: "",
    },
    Bug {
        name: "waits_for_an_unreachable_side",
        thought: "a member that is live can be reached directly",
        file: OUTAGE,
        right: " || it.reviews > self.settings.reviews",
        wrong: "",
    },
    Bug {
        name: "vouches_while_returning",
        thought: "only the node's own reads depend on its outage",
        file: INTERFACE,
        right: "matches!(self, Self::CutOff | Self::Current)",
        wrong: "matches!(self, Self::Outdated | Self::Recovering | Self::CutOff | Self::Current)",
    },
    Bug {
        name: "leaves_while_lagging",
        thought: "an incomplete replica has nothing that the others lack",
        file: SURVEY,
        right: "self.send_survey(context);",
        wrong: "if self.status(context.neighborhood()).is_complete() { self.send_survey(context) } \
                else { self.survey = None }",
    },
    Bug {
        name: "leaves_before_its_first_copy",
        thought: "a new replica has only what it has copied from the others",
        file: SURVEY,
        right: "self.send_survey(context);",
        wrong: "if self.is_synchronized { self.send_survey(context) } else { self.survey = None }",
    },
    Bug {
        name: "awaits_what_it_never_had",
        thought: "only a complete replica can take over from a new one",
        file: SURVEY,
        right: "has_needed && !self.is_synchronized",
        wrong: "false",
    },
    Bug {
        name: "ignores_a_silent_member",
        thought: "a member that does not answer has crashed",
        file: SURVEY,
        right: "follows_busy_writer,\n            next: 0,",
        wrong: "follows_busy_writer: false, next: 0,",
    },
    Bug {
        name: "trusts_an_unaware_replica",
        thought: "a replica knows when it lags",
        file: SURVEY,
        right: "ReplicaState::Complete if !has_needed",
        wrong: "ReplicaState::Complete if false",
    },
    Bug {
        name: "surveys_one_writer",
        thought: "a replica that has the latest writes has the earlier ones",
        file: SURVEY,
        right: "survey.needed.keys().all(",
        wrong: "survey.needed.keys().any(",
    },
    Bug {
        name: "surveys_only_busy_writers",
        thought: "a replica that calls itself complete has the writes of every calm writer",
        file: WRITERS,
        right: "self.first.get_or_insert(writer);",
        wrong: "if true { return; }",
    },
    Bug {
        name: "surveys_only_the_latest_writer",
        thought: "a second cluster lacks the writes of the latest writer",
        file: WRITERS,
        right: ".chain(first)",
        wrong: "",
    },
    Bug {
        name: "surveys_only_the_first_writer",
        thought: "only a second cluster lacks the writes of a calm writer",
        file: WRITERS,
        right: ".chain(latest)",
        wrong: "",
    },
    Bug {
        name: "forgets_a_failed_dependent",
        thought: "a member that has failed needs no replica",
        file: SURVEY,
        right: "survey.failed.insert(member);",
        wrong: "",
    },
    Bug {
        name: "surveys_once",
        thought: "every member answers the first survey",
        file: SURVEY,
        right: "context.set_timer(self.settings.retry, Timer::Survey);",
        wrong: "",
    },
    Bug {
        name: "stays_for_ever",
        thought: "a member that is catching up will fetch",
        file: SURVEY,
        right: "it.stalled > self.settings.stalled_surveys",
        wrong: "false",
    },
    Bug {
        name: "trusts_the_first_agreement",
        thought: "any neighbour has all entries",
        file: SYNCHRONIZATION,
        right: "if others.is_empty() && replica",
        wrong: "if !self.agreeing.is_empty() && replica",
    },
    Bug {
        name: "stalls_during_a_pull",
        thought: "a pull takes less than the stall timeout",
        file: SYNCHRONIZATION,
        right: "is_first || is_pulling || replica.is_full",
        wrong: "is_first || replica.is_full",
    },
    Bug {
        name: "synchronizes_alone",
        thought: "a node without neighbours is the whole cluster",
        file: SYNCHRONIZATION,
        right: "others.is_empty() && replica.sees_the_cluster ||",
        wrong: "others.is_empty() ||",
    },
    Bug {
        name: "waits_for_every_neighbor",
        thought: "every neighbour has a map",
        file: SYNCHRONIZATION,
        right: " || !self.armed.contains(&Timer::Quiet)",
        wrong: "",
    },
    Bug {
        name: "asks_only_its_zone",
        thought: "a neighbour in the same zone will answer",
        file: SYNCHRONIZATION,
        right: "self.prefers_zone() && others",
        wrong: "others",
    },
    Bug {
        name: "stalls_despite_digests",
        thought: "a synchronised neighbour serves a pull at once",
        file: SYNCHRONIZATION,
        right: "self.arm(context, Timer::Quiet);\n                self.arm(context, Timer::Behind);",
        wrong: "self.arm(context, Timer::Behind);",
    },
];
