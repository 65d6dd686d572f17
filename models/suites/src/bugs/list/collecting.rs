//! Deliberate bugs for mutation testing of collecting.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const COLLECTING: &str = "protocols/collecting.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "holds_for_the_first_linger",
        thought: "all senders have the same linger",
        file: COLLECTING,
        right: "self.lingers.insert(linger)",
        wrong: "self.lingers.is_empty() && self.lingers.insert(linger)",
    },
    Bug {
        name: "restarts_the_linger",
        thought: "the linger counts from the latest update",
        file: COLLECTING,
        right: "self.lingers.insert(linger)",
        wrong: "{ self.lingers.insert(linger); true }",
    },
    Bug {
        name: "passes_each_update_on",
        thought: "the transport packs updates into datagrams anyway",
        file: COLLECTING,
        right: "self.held.len() >= self.settings.capacity.into()",
        wrong: "true",
    },
    Bug {
        name: "keeps_returned_updates",
        thought: "only the oldest update needs to be recognised",
        file: COLLECTING,
        right: "self.kept.retain(|it| !updates.contains(&it.update));",
        wrong: "if has_oldest { self.kept.remove(0); }",
    },
    Bug {
        name: "assumes_one_collector",
        thought: "a node that uses another collector is not the collector",
        file: COLLECTING,
        right: "Message::Collect { update, linger } => self.hold(context, update, linger),",
        wrong: "Message::Collect { update, linger } => if self.kept.is_empty() { self.hold(context, update, linger) },",
    },
    Bug {
        name: "awaits_only_the_first_update",
        thought: "a collector that has returned one update is alive",
        file: COLLECTING,
        right: "if has_oldest {\n            self.await_oldest(context);",
        wrong: "if has_oldest {\n            context.cancel_timer(Timer::Return);",
    },
    Bug {
        name: "takes_any_batch_for_its_own",
        thought: "a batch has all updates that were handed over before it",
        file: COLLECTING,
        right: "self.kept.retain(|it| !updates.contains(&it.update));",
        wrong: "self.kept.clear();",
    },
    Bug {
        name: "trusts_its_collector",
        thought: "the failure detector notices a bad collector",
        file: COLLECTING,
        right: "self.kept.len() == 1",
        wrong: "false",
    },
    Bug {
        name: "releases_only_new_updates",
        thought: "the collector sends the earlier updates soon enough",
        file: COLLECTING,
        right: "self.held.extend(self.kept.iter().map(|it| it.update.clone()));",
        wrong: "",
    },
    Bug {
        name: "expedites_through_relays",
        thought: "a batch that is sent first arrives first",
        file: COLLECTING,
        right: "Request::Expedite => self.expedite(context)",
        wrong: "Request::Expedite => self.release(context, Vec::new())",
    },
    Bug {
        name: "leaves_with_held_updates",
        thought: "the senders repeat what a collector takes with it",
        file: COLLECTING,
        right: "self.is_leaving = true;\n                self.release(context, Vec::new());",
        wrong: "self.is_leaving = true;",
    },
    Bug {
        name: "holds_while_leaving",
        thought: "no sender uses a collector that has begun to leave",
        file: COLLECTING,
        right: "self.is_leaving || ",
        wrong: "",
    },
];
