//! Deliberate bugs for mutation testing of key rotation.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const KEY_ROTATION: &str = "protocols/key_rotation.rs";
const KEY_COORDINATOR: &str = "protocols/key_rotation/coordinator.rs";
const KEY_SURVEY: &str = "protocols/key_rotation/survey.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "stores_only_active_keys",
        thought: "a key that is not in use yet need not be stored",
        file: KEY_ROTATION,
        right: "if change.is_some() &&",
        wrong: "if matches!(change, Some(Change::Activate(_) | Change::Retire(_))) &&",
    },
    Bug {
        name: "sends_commands_once",
        thought: "a running member replies to the first command",
        file: KEY_COORDINATOR,
        right: "operation.retransmissions == TIMEOUTS.len()",
        wrong: "operation.retransmissions == 1",
    },
    Bug {
        name: "retires_before_all_have_stored",
        thought: "a member with any stored key can restart",
        file: KEY_SURVEY,
        right: "self.stored.first() != Some(&next)",
        wrong: "self.stored.is_empty()",
    },
    Bug {
        name: "takes_one_reply_for_all",
        thought: "members that get the same command give the same reply",
        file: KEY_SURVEY,
        right: ".filter(|(member, _)| *member == from)",
        wrong: "",
    },
    Bug {
        name: "takes_a_timeout_for_success",
        thought: "after a second, the application has surely stored the keys",
        file: KEY_ROTATION,
        right: "Timer::Store => self.stop_waiting(context)",
        wrong: "Timer::Store => self.on_stored(context, self.keys.accepted.clone())",
    },
    Bug {
        name: "waits_for_the_store_for_ever",
        thought: "every application answers",
        file: KEY_ROTATION,
        right: "context.set_timer(STORE_TIMEOUT, Timer::Store);",
        wrong: "",
    },
    Bug {
        name: "stores_only_fresh_changes",
        thought: "a repeated command changes nothing, so there is nothing to store",
        file: KEY_ROTATION,
        right: "(Change::Retire(_), None) => return true",
        wrong: "(Change::Retire(_), None) => return false",
    },
    Bug {
        name: "shares_only_active_keys",
        thought: "other members need not learn of an inactive key",
        file: KEY_SURVEY,
        right: "self.latest == Some(id) && self.accepted.contains(&id)",
        wrong: "self.accepted.first() == Some(&id)",
    },
    Bug {
        name: "skips_silent_members",
        thought: "a member that does not reply is gone",
        file: KEY_SURVEY,
        right: "keys.map_or(Progress::Silent,",
        wrong: "keys.map_or(Progress::Done,",
    },
    Bug {
        name: "replaces_only_stored_keys",
        thought: "the sessions have the new keys, so only the stored ones are news",
        file: KEY_ROTATION,
        right: "self.keys = MemberKeys::at_start(keys)",
        wrong: "self.keys.stored = keys",
    },
    Bug {
        name: "keeps_its_first_storage",
        thought: "the storage is set when the node is created",
        file: KEY_ROTATION,
        right: "self.storage = storage;",
        wrong: "",
    },
];
