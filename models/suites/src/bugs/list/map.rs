//! Deliberate bugs for mutation testing of the replicated map.
//!
//! Each bug replaces the text `right` with `wrong` in a copy of `file`, and a model-checking suite
//! must detect it. `thought` is the false assumption that would lead an author to write the bug.

use super::Bug;

const FANOUT: &str = "protocols/fanout.rs";
const COMPLETENESS: &str = "protocols/map/completeness.rs";
const MAP: &str = "protocols/map.rs";
const PASS: &str = "protocols/map/pass.rs";
const REPLICA: &str = "protocols/map/replica.rs";
const SEEN: &str = "protocols/map/seen.rs";
const SPREADING: &str = "protocols/map/spreading.rs";

pub(super) const BUGS: &[Bug] = &[
    Bug {
        name: "stamps_by_the_clock_alone",
        thought: "a later write has a later time",
        file: MAP,
        right: "write.time.max(held + 1).max(self.replica.floor() + 1)",
        wrong: "write.time",
    },
    Bug {
        name: "stamps_below_the_floor",
        thought: "a write need only outrank the entry that is held",
        file: MAP,
        right: ".max(self.replica.floor() + 1)",
        wrong: "",
    },
    Bug {
        name: "retracts_by_a_delete",
        thought: "a value that expires can simply be deleted",
        file: MAP,
        right: "self.issue(context, &Write::new(key, None, stamp), stamp);",
        wrong: "{ let write = Write::new(key, None, stamp); self.issue(context, &write, self.stamp(&write)) };",
    },
    Bug {
        name: "keeps_its_entry_in_a_tie",
        thought: "an entry is replaced only by one with a greater stamp",
        file: MAP,
        right: "rank(held) > rank(entry)",
        wrong: "held.stamp() >= entry.stamp()",
    },
    Bug {
        name: "sees_refused_entries",
        thought: "a write that has arrived is seen, whether it fits or not",
        file: MAP,
        right: "self.replica.see(entry.dot().into());\n        }",
        wrong: "}\n        self.replica.see(entry.dot().into());",
    },
    Bug {
        name: "pulls_only_if_strictly_behind",
        thought: "a node that has seen as many writes has seen the same",
        file: MAP,
        right: "(theirs.seen, theirs.floor, theirs.fingerprint) > ours",
        wrong: "(theirs.seen, theirs.floor) > (ours.0, ours.1)",
    },
    Bug {
        name: "never_pulls_from_a_full_replica",
        thought: "the node that is ahead need not pull, since the other one will catch up",
        file: MAP,
        right: "if self.is_full { u64::MAX } else { self.replica.seen().dots() }",
        wrong: "self.replica.seen().dots()",
    },
    Bug {
        name: "keeps_tombstones_at_the_floor",
        thought: "only what is below the floor can be purged",
        file: REPLICA,
        right: "*stamp <= self.floor",
        wrong: "*stamp < self.floor",
    },
    Bug {
        name: "forgets_purged_tombstones",
        thought: "when a tombstone expires, every node has it",
        file: REPLICA,
        right: "self.tombstones.remove(&(old.stamp(), old.clone()));",
        wrong: "self.tombstones.remove(&(old.stamp(), old.clone())); return;",
    },
    Bug {
        name: "forgets_replaced_dots",
        thought: "a node has held every version that its entry has replaced",
        file: REPLICA,
        right: "entry.replaces().into_iter().for_each(|dot| self.see(dot.into()));",
        wrong: "",
    },
    Bug {
        name: "keeps_a_high_water_mark",
        thought: "the writes of one node arrive in order",
        file: SEEN,
        right: "first: dot.to_bytes()",
        wrong: "first: Dot { counter: 0, ..dot }.to_bytes()",
    },
    Bug {
        name: "stages_after_the_entries",
        thought: "the two tables can be compared in any order",
        file: PASS,
        right: "if pass.pipeline.table == Table::Entries {
                return self.finish(context, pass);
            }
            pass.pipeline = Pipeline::new(Table::Entries);
        }",
        wrong: "if pass.pipeline.table == Table::Seen {
                return self.finish(context, pass);
            }
            pass.pipeline = Pipeline::new(Table::Seen);
        } else if pass.pipeline.todo == [Range::default()] {
            pass.pipeline.table = Table::Entries;
        }",
    },
    Bug {
        name: "finishes_with_queries_in_flight",
        thought: "a pass is over when no range is left to ask about",
        file: "protocols/map/pipeline.rs",
        right: "self.todo.is_empty() && self.asked.is_empty()",
        wrong: "self.todo.is_empty()",
    },
    Bug {
        name: "forgets_the_last_part",
        thought: "each bound ends a part of the range",
        file: "protocols/map/tree.rs",
        right: "parts.push(self);",
        wrong: "",
    },
    Bug {
        name: "resumes_a_pass_after_a_restart",
        thought: "a node that has restarted has all that it had before",
        file: PASS,
        right: "context.notify(Notice::Compared { with: pass.peer, result: Comparison::Incomplete });",
        wrong: "let mut pass = Pass { peer: context.neighbors(1)[0], ..pass };
            pass.pipeline.todo = pass.pipeline.asked.drain(..).flatten().collect();
            self.ask(context, pass);",
    },
    Bug {
        name: "resumes_a_pass_with_another_source",
        thought: "the new source can continue where the former one has stopped",
        file: PASS,
        right: "context.notify(Notice::Compared { with: former.peer, result: Comparison::Incomplete });",
        wrong: "let mut pass = Pass { peer, ..former };
            pass.pipeline.todo = pass.pipeline.asked.drain(..).flatten().collect();
            self.ask(context, pass);",
    },
    Bug {
        name: "ignores_the_query_number",
        thought: "with one query in flight, any answer is the answer to it",
        file: PASS,
        right: "self.queries.checked_sub(answer.number)?",
        wrong: "0",
    },
    Bug {
        name: "drops_before_the_replacement_fits",
        thought: "a dead entry can be dropped in any case",
        file: PASS,
        right: "is_complete = false;",
        wrong: "is_complete = false; if is_replacement { self.discard(context, entry.key()); }",
    },
    Bug {
        name: "drops_beyond_a_truncated_answer",
        thought: "a dead entry can be dropped before its replacement arrives",
        file: PASS,
        right: "rest.clone().or(range.end.clone())",
        wrong: "range.end.clone()",
    },
    Bug {
        name: "never_asks_a_stale_peer_to_pull",
        thought: "one pass repairs both directions",
        file: PASS,
        right: "if pass.is_peer_stale {",
        wrong: "if false {",
    },
    Bug {
        name: "merges_an_incomplete_pass",
        thought: "a pass is complete when all ranges are compared",
        file: PASS,
        right: "let result = if pass.is_complete {",
        wrong: "let result = if true {",
    },
    Bug {
        name: "routes_nothing_into_its_own_zone",
        thought: "there are fewer other zones than children",
        file: FANOUT,
        right: "fanout - usize::from(!local.is_empty())",
        wrong: "fanout",
    },
    Bug {
        name: "ends_a_route_at_the_first_zone",
        thought: "each other zone has a child of its own",
        file: FANOUT,
        right: "|(local, remote)| Self { local, remote }",
        wrong: "|(local, _)| Self { local, remote: Vec::new() }",
    },
    Bug {
        name: "forwards_only_batches_in_sequence",
        thought: "a batch out of sequence is a duplicate",
        file: SPREADING,
        right: "self.forward(context, &entries, route, true);",
        wrong: "if entries[0].dot().counter == self.replica.seen().prefix(entries[0].dot().writer) { self.forward(context, &entries, route, true); }",
    },
    Bug {
        name: "forgets_the_members_off_the_route",
        thought: "every member can relay",
        file: SPREADING,
        right: "members.retain(|member| !routed.contains(member));",
        wrong: "members.clear();",
    },
    Bug {
        name: "vouches_while_lagging",
        thought: "a replica that was synchronised once has the whole map",
        file: COMPLETENESS,
        right: " && self.mark().is_none()",
        wrong: "",
    },
    Bug {
        name: "answers_with_an_ordinary_digest",
        thought: "a replica that has seen more writes lacks none",
        file: MAP,
        right: "Message::Compare => context.send(Message::Digest(self.summons())",
        wrong: "Message::Compare => context.send(Message::Digest(self.digest(true))",
    },
    Bug {
        name: "withholds_from_all_members",
        thought: "every member gets the collector's batches",
        file: SPREADING,
        right: "self.mail(context, Vec::from([entry.clone()]), members);",
        wrong: "",
    },
];
