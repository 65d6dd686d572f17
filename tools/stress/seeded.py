#!/usr/bin/env python3
"""Checks that `rumormill stress` finds faults that the node once had, or could easily have.

    tools/stress/seeded.py [BUG...]
    tools/stress/seeded.py --match-only

Builds a copy of the sources in which an environment variable switches each bug on. Exits with 1
unless the command finds each of them, with a counterexample of at most 60 lines. Some bugs
must instead fail a given test of the models.
With --match-only, it builds nothing, and only checks that each bug still matches the source.

The copy also has a leak, which the soak must find:

    SEEDED_BUG=leak tools/soak/soak.py --minutes 30 --command target/seeded/debug/rumormill
"""

import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parents[2]
COPY = ROOT / "target/seeded/source"
LINES = 60
# In seconds. All default seeds take a few minutes; a bug may also make the node loop.
TIMEOUT = 1800


class Bug(NamedTuple):
    """An expression of the core, and the wrong one in its place."""

    file: str
    right: str
    wrong: str
    # A later safeguard that would mask the bug.
    also: "Bug | None" = None
    # Where the search begins, if the first seeds miss the bug. If the given seed no longer shows
    # the bug, the search goes on with the next 999 seeds.
    search: str = "--seed=0"


def known(seed: int) -> str:
    """A search from a seed that shows a rare bug. Another style of driver would change its run."""
    return f"--seed={seed} --driver=plain"


# Without this safeguard, any copy of a returning member's list makes a node stale.
STEADY = Bug("cluster/lifecycle/completeness.rs", "is_steady && has_same_known", "false")

BUGS = {
    "a-publisher-waits-for-the-slowest": Bug(
        "cluster/config/layers.rs", "self.lag_allowance >> self.limits.shrink_services", "0"
    ),
    "a-writer-waits-for-the-slowest": Bug(
        "cluster/services/map/writing/pacing.rs",
        "2 * late <= recipients",
        "false",
        search=known(479),
    ),
    "a-replica-ignores-that-it-was-skipped": Bug(
        "cluster/services.rs", "self.map.on_skipped(cx, from)", "()"
    ),
    "most-of-the-list-is-a-quorum": Bug(
        "protocols/pruning.rs", "members.min((2 * whole).saturating_sub(1))", "0"
    ),
    "a-minority-lets-members-expire": Bug(
        "cluster/lifecycle/expiry.rs", "2 * live <= self.peak", "false", search="--seed=126"
    ),
    "no-member-expires": Bug(
        "cluster/lifecycle/expiry.rs", "2 * live <= self.peak", "true", search="--seed=126"
    ),
    "a-moved-founder-confirms-alone": Bug(
        "cluster/lifecycle/view.rs", "self.may_have_moved()", "false", search="--seed=76"
    ),
    "a-lone-founder-waits-for-ever": Bug(
        "cluster/lifecycle/view.rs",
        "view.running_time < view.config.probe_interval() * LOOKUP_INTERVALS",
        "true",
        search="--seed=176",
    ),
    "a-cut-off-holder-answers": Bug(
        "cluster/services/placement/serving.rs",
        "participants.failed > participants.live().count()",
        "false",
        search="--seed=26",
    ),
    "one-failure-stops-the-holders": Bug(
        "cluster/services/placement/serving.rs",
        "participants.failed > participants.live().count()",
        "participants.failed > 0",
        search="--seed=26",
    ),
    "the-forgotten-lower-the-floor": Bug(
        "cluster/lifecycle/shortfall.rs",
        "lifecycle.view.config.scheduler == Some(Scheduler::PartialSeeds)",
        "false",
        search="--seed=1666",
    ),
    "an-unaware-publisher-leaves-no-gap": Bug(
        "cluster/services/topics/doubts.rs", "*known < established", "false"
    ),
    "a-minority-confirms": Bug(
        "cluster/lifecycle/counts.rs",
        "Counts { absent, expected, ..counts }",
        "Counts { known: counts.live, ..counts }",
    ),
    "a-lone-node-vouches": Bug(
        "cluster/lifecycle/freshness.rs", "self.check_contact()", "Ok::<(), Stale>(())"
    ),
    "a-map-is-fresh-before-it-has-caught-up": Bug(
        "cluster/lifecycle/outage.rs", "view.list().is_none()", "true"
    ),
    "a-returning-replica-stays-stale": Bug(
        "protocols/currency/outage.rs", "self.outage = None", "()"
    ),
    "a-recovered-node-stays-stale": Bug(
        "cluster/lifecycle/readiness.rs", "self.outage.is_unanswered = false", "()"
    ),
    "a-resumed-node-offers-its-list": Bug(
        "cluster/lifecycle/wire.rs", "message.digest = 0", "()", STEADY, search="--seed=46"
    ),
    "a-shrinking-minority-confirms": Bug("cluster/confirm/audience.rs", "*share > 0.5", "false"),
    "an-address-replaces-a-member": Bug(
        "protocols/lifecycle/absentees.rs", "is_known(id, name)", "false"
    ),
    "a-rotation-reads-only-the-list": Bug(
        "cluster/lifecycle/absent.rs", "self.unlisted(&members)", "Vec::new()"
    ),
    "the-source-is-the-sender": Bug(
        "driver/session/envelope.rs", "self.envelope.and_then(|it| it.sender)", "None"
    ),
    "all-means-live": Bug("cluster/requirement.rs", "!self.only_live", "false"),
    "a-restarted-seed-confirms": Bug(
        "cluster/lifecycle/view.rs",
        "self.machine.may_be_restarting()",
        "false",
        also=Bug("cluster/lifecycle/view.rs", "self.may_have_moved()", "false"),
        # This seed passes if only the later safeguard is off.
        search=known(3028),
    ),
    "restarted-seeds-found-at-once": Bug(
        "protocols/lifecycle.rs",
        "self.settings.expected_size.is_some_and(|expected| live >= expected)",
        "true",
        search="--faults=1",
    ),
    "a-virtual-seed-shortens-the-startup": Bug(
        "protocols/lifecycle/seeds.rs",
        "self.lost(view).next().is_none()",
        "self.lost(view).all(|it| self.backend(&it).is_some())",
    ),
    "survivors-blame-themselves": Bug(
        "protocols/roll_call.rs", "list.lacks_relays()", "false", search=known(3078)
    ),
    "a-member-recovers-without-joining": Bug(
        "cluster/view.rs", "if is_new { Event::Joined } else { event }", "event"
    ),
    "a-late-name-goes-unreported": Bug(
        "cluster/view.rs",
        "member.is_live() && is_described",
        "matches!(notice, Notice::Joined(_)) && is_described",
    ),
    "a-stranded-node-confirms": Bug(
        "protocols/lifecycle/seeds.rs", "self.others.is_empty() && !self.is_incomplete", "true"
    ),
    "any-seed-is-a-cluster": Bug(
        "protocols/lifecycle/joining.rs",
        "status.stage >= Stage::Founding",
        "true",
        also=Bug(
            "protocols/lifecycle/joining.rs",
            "self.best_stage() >= Some(Stage::Founding)",
            "self.best_stage().is_some()",
        ),
    ),
    "ready-before-it-is-known": Bug(
        "protocols/lifecycle/joining.rs",
        "self.step = Step::Announcing;\n                self.is_due = true",
        "self.finish()",
    ),
    "a-flush-asks-no-member": Bug(
        "protocols/lifecycle/leaving.rs", "self.flush.is_offered", "false"
    ),
    "unread-nodes-block-their-source": Bug(
        "protocols/streams/flow_control.rs",
        "self.accepts && *quiet < self.settings.patience",
        "true",
        search=known(5202),
    ),
    "a-message-is-released-early": Bug(
        "protocols/streams/stability.rs",
        "self.silent <= u16::from(patience)",
        "false",
        search=known(888),
    ),
    "streams-never-age": Bug(
        "protocols/streams.rs",
        "stream.silence = silence",
        "stream.silence = 0",
        search=known(3830),
    ),
    "a-dead-subscriber-stays": Bug(
        "protocols/streams.rs",
        "it.stalled / 2",
        "it.stalled.min(255) / 2",
        also=Bug(
            "protocols/streams/reporting.rs",
            "stream.subscribers.iter().any(|it| it.peer == member)",
            "false",
        ),
        search=known(7486),
    ),
    "a-restarted-seed-is-synchronised": Bug(
        "cluster/services/map/currency/starting.rs",
        "has_majority && is_answered && !lifecycle.machine.may_be_restarting()",
        "true",
        search=known(3606),
    ),
    "writes-ignore-the-floor": Bug("protocols/map.rs", "self.replica.floor() + 1", "0"),
    "dead-versions-return": Bug("protocols/map/replica.rs", "self.seen.insert(dots)", "()"),
    "stored-before-the-commit": Bug(
        "cluster/services/map/receiving/acknowledging.rs", "it.prefix(writer)", "have"
    ),
    "a-plain-write-returns-before-it-has-spread": Bug(
        "cluster/services/map.rs",
        "self.is_only_holder(cx.view) && cx.lifecycle.is_rightly_alone()",
        "true",
    ),
    "a-plain-write-asks-nobody": Bug(
        "cluster/services/map/writing/securing.rs", "self.witnesses.clone()", "Vec::new()"
    ),
    "a-failed-commit-is-forgotten": Bug(
        "cluster/services/map/storage.rs", "changed.append(&mut keys)", "()"
    ),
    "a-repair-compares-all-keys": Bug(
        "protocols/map/pass.rs", "tree.fingerprint_of(range) == theirs", "false"
    ),
    "a-gap-goes-unreported": Bug(
        "protocols/topics/publishing.rs",
        "link.outbox.skip(gap)",
        "()",
    ),
    "a-publisher-does-not-learn": Bug(
        "protocols/topics/publishing.rs",
        "self.awaited_table().is_none()",
        "true",
        also=Bug("protocols/topics.rs", "self.links[&peer].confirmed < self.version", "false"),
    ),
    "a-new-publisher-leaves-a-silent-gap": Bug(
        "protocols/topics/publishing.rs", "link.known == 0 && self.published > 0", "false"
    ),
    "a-joiner-reports-a-gap": Bug(
        "cluster/services/topics.rs", "is_up && !self.has_joined", "false"
    ),
    "a-dropping-publisher-waits": Bug(
        "cluster/services/topics.rs",
        "self.machine().admits(topic, overflow)",
        "self.machine().admits(topic, Overflow::Wait)",
    ),
    "a-gap-is-confirmed": Bug(
        "protocols/topics/publishing.rs", "intact.contains(&number)", "true", search=known(3488)
    ),
    "a-slow-subscription-pauses-no-publisher": Bug(
        "protocols/topics/subscribing.rs", "inbox.must_pause(pool, settings)", "false"
    ),
    "a-pause-holds-all-topics": Bug(
        "protocols/topics/publishing.rs",
        "!is_paused && !is_full || self.may_run_ahead(topic)",
        "self.links.values().all(|it| it.paused.is_empty())"
        " && (!is_full || self.may_run_ahead(topic))",
        search=known(7629),
    ),
    "a-message-overtakes-a-batch": Bug(
        "cluster/services/topics/batching.rs", "self.holders.get(it).copied()", "None"
    ),
    "a-message-overtakes-a-write": Bug(
        "cluster/endpoint/messages.rs", "services.collecting.expedite(cx)", "()"
    ),
    "a-write-overtakes-a-draft": Bug(
        "cluster/endpoint/collecting.rs", "self.view.streams().has_draft()", "false"
    ),
    "an-update-lingers-twice": Bug(
        "protocols/collecting.rs", "self.settings.linger", "Ticks(2 * self.settings.linger.0)"
    ),
    "the-last-write-stands-for-all": Bug(
        "cluster/services/map/receiving/acknowledging.rs",
        "replica.seen().prefix(writer)",
        "replica.seen().intervals().filter(|it| it.first().writer == writer)"
        ".last().map_or(0, |it| it.end())",
    ),
    "a-handler-runs-twice": Bug(
        "protocols/queries/responding.rs", "!it.queries.contains_key(&id)", "true"
    ),
    "a-branch-is-lost": Bug("protocols/gauges.rs", "branch.members.split_off(1)", "Vec::new()"),
    "a-search-asks-its-origin": Bug(
        "protocols/search.rs", "context.neighborhood().is_oneself(&id.origin)", "false"
    ),
    "samples-never-collide": Bug(
        "protocols/sample_and_collide.rs", "estimate.seen.contains(&peer)", "false"
    ),
    "a-suspicion-moves-shards": Bug(
        "cluster/services/placement/directory.rs",
        "counts(member, *tag)",
        "counts(member, *tag) && member.state() != MemberState::Suspected",
    ),
    "a-holder-denies-its-shard": Bug(
        "protocols/handover.rs", "self.view.owner(*shard) == Some(asker)", "false"
    ),
    "a-silent-call-is-repeated": Bug(
        "cluster/services/placement/calling.rs",
        "error.may_have_run()",
        "false",
        search=known(3615),
    ),
    "a-second-state-is-dropped": Bug(
        "protocols/handover.rs", "context.notify(Notice::Merge(shard, state))", "()"
    ),
    "a-cut-link-drops-shards": Bug(
        "cluster/services/placement/silence.rs",
        "relays(cx.view, to)",
        "Vec::new()",
        search=known(3175),
    ),
    "a-run-includes-the-headers": Bug(
        "transport/run.rs",
        "self.chunks.extend_from_slice(chunk)",
        "self.chunks.extend_from_slice(frame)",
    ),
    "poll-forgets-the-replies": Bug(
        "cluster/endpoint/output.rs", "services.queries.readable.pop_first()", "None"
    ),
    "the-last-replica-leaves": Bug(
        "protocols/currency/survey.rs",
        "self.members_with(Some(ReplicaState::Complete)).next()",
        "self.replicas.iter().find(|(_, it)| it.is_some()).map(|(id, _)| *id)",
    ),
    "a-leaving-replica-is-a-successor": Bug(
        "cluster/services/map/currency.rs", "cx.lifecycle.is_leaving()", "false"
    ),
    "a-skipped-replica-is-told-late": Bug(
        "cluster/services/map/writing/polling.rs",
        "Some(cx.now + interval)",
        "Some(cx.now + 2 * interval)",
    ),
    "a-joiner-replaces-no-member": Bug(
        "cluster/turnover/replacement.rs", "!config.replaces_crashed()", "true"
    ),
    "a-minority-forgets-unlisted-members": Bug(
        "protocols/pruning.rs", "2 * (others + 1) > self.electorate", "true"
    ),
    "no-node-looks-up-the-seeds": Bug(
        "protocols/pruning.rs", "self.is_older(it, self.settings.lag)", "false"
    ),
    "a-retention-always-needs-a-majority": Bug(
        "cluster/lifecycle/forgetting.rs", "is_connected || may_be_last", "false"
    ),
    "a-departure-is-left-to-gossip": Bug(
        "cluster/turnover.rs", "cx.view.list().is_some()", "false"
    ),
    "a-burst-is-a-black-hole": Bug(
        "protocols/path.rs", "sent.serial >= self.next_round", "true", search=known(57970)
    ),
}

# The node departs from the model of hosting, which the conformance tests must notice.
HOST_BUGS = {
    "a-down-goes-unreported": Bug(
        "cluster/services/hosting/runner.rs", "self.step(cx, Cause::Change(Change::Down(id)))", "()"
    ),
    "a-failed-neighbour-stays": Bug(
        "cluster/services/hosting/runner.rs", "self.view.remove(&id)", "false"
    ),
    "a-request-does-not-wait": Bug(
        "cluster/services/hosting/runner.rs", "it.instance.has_room(request)", "true"
    ),
    "output-precedes-its-commit": Bug(
        "cluster/services/hosting/runner/storing.rs",
        "self.mailbox.quota.charge_bytes(cx.now, charged)",
        "self.on_stored(cx)",
    ),
    "an-earlier-commit-releases-an-answer": Bug(
        "cluster/services/hosting/runner/storing.rs",
        "self.instance.release(notices, &mut self.calls)",
        "self.instance.release(usize::MAX, &mut self.calls)",
    ),
    "an-earlier-commit-releases-a-message": Bug(
        "cluster/services/hosting/barrier.rs",
        "mem::take(&mut self.covered)",
        "Covered { messages: usize::MAX, ..mem::take(&mut self.covered) }",
    ),
}

# Each bug follows a part of the name of the test in stress/regressions.rs that must catch it.
REGRESSIONS = {
    "a-departure-counts-at-once": (
        "a_node_that_lacks_the_live_members",
        Bug("cluster/lifecycle/counts.rs", "self.fading(members)", "0"),
    ),
    "any-decision-to-forget-counts-at-once": (
        "a_node_that_lacks_the_live_members",
        Bug("cluster/lifecycle/wire.rs", "list.digest() == digest", "true"),
    ),
    "a-first-change-reports-no-gap": (
        "a_delayed_first_subscription_learns_of_its_gap",
        Bug("protocols/topics/publishing.rs", "version == 1", "false"),
    ),
    "a-last-acknowledgement-reports-a-gap": (
        "a_subscription_that_crosses_a_departure",
        Bug(
            "cluster/services/topics.rs",
            "is_last_acknowledgement(cx.view, from, &message)",
            "false",
        ),
    ),
    "an-ended-probe-is-a-silence": (
        "a_restart_during_a_probe",
        Bug("cluster/lifecycle.rs", "self.connectivity.on_departure(view)", "()"),
    ),
    "a-new-suspect-is-a-source": (
        "that_the_other_side_suspects",
        Bug("cluster/lifecycle/outage.rs", "self.may_refute(it)", "false"),
    ),
    "a-marked-replica-ignores-a-start": (
        "a_restarted_node_finds_a_source",
        Bug(
            "protocols/map.rs",
            "self.is_synchronized() && self.mark().is_some()",
            "false",
        ),
    ),
    "owners-wait-for-a-notice": (
        "owners_follow_a_change",
        Bug(
            "cluster/view.rs",
            "it.unannounced() != self.unannounced",
            "false",
        ),
    ),
    "a-returning-member-offers-its-list": (
        "nobody_copies_the_list",
        Bug("cluster/lifecycle/wire.rs", "self.is_returning()", "false", STEADY),
    ),
    "an-acknowledgement-waits-its-turn": (
        "a_subscriber_with_a_busy_uplink",
        Bug(
            "cluster/context.rs",
            "bulk.is_urgent()",
            "false",
        ),
    ),
    "children-excuse-their-relay": (
        "the_children_of_a_slow_relay",
        Bug(
            "protocols/topics/hops.rs",
            "self.links[it].bypass.is_suspect",
            "self.links[it].bypass.length > 0",
        ),
    ),
    "a-slow-source-is-kept": (
        "leaves_a_slow_source",
        Bug("cluster/services/map/repair/slices.rs", "self.used >= self.length", "false"),
    ),
    "the-second-waits-for-its-turn": (
        "the_turn_of_a_slow_member",
        Bug("cluster/services/map/repair/sources.rs", "position == 1", "false"),
    ),
    "a-source-is-found-by-chance": (
        "looks_for_a_source_in_its_zone",
        Bug("cluster/services/map/repair.rs", "map.is_synchronized() && is_missing", "false"),
    ),
    "a-poll-prompts-no-repair": (
        "as_soon_as_a_due_write_is_missing",
        Bug("cluster/services/map/receiving.rs", "self.seek_source(cx, from, watermark)", "()"),
    ),
    "no-pass-has-a-slice": (
        "a_zone_catches_up",
        Bug(
            "cluster/services/map/repair.rs",
            "self.slice.is_over() || !self.admits(cx, source)",
            "false",
        ),
    ),
    "only-an-ignored-pass-yields": (
        "answers_that_it_ignores",
        Bug("cluster/services/map/repair.rs", "self.slice.is_over()", "false"),
    ),
    "the-latest-writer-stands-for-all": (
        "to_a_second_cluster",
        Bug(
            "protocols/currency/writers.rs",
            "busy.iter().chain(latest).chain(first).copied().collect()",
            "busy.iter().chain(latest.front()).copied().collect()",
        ),
    ),
    "only-busy-writers-are-surveyed": (
        "the_last_write_of_a_crashed_writer",
        Bug(
            "protocols/currency.rs",
            "self.writers.on_arrived(id, self.settings.recent_writers)",
            "()",
        ),
    ),
    "a-full-replica-leaves-at-once": (
        "a_full_replica_hands_on",
        Bug(
            "protocols/currency/survey.rs",
            "members.into_iter().map(|id| (id, None)).collect()",
            "members.into_iter().filter(|_| !self.replica.is_full).map(|id| (id, None)).collect()",
        ),
    ),
    "a-new-replica-leaves-at-once": (
        "a_new_replica_hands_on",
        Bug(
            "protocols/currency/survey.rs",
            "members.into_iter().map(|id| (id, None)).collect()",
            "members.into_iter().filter(|_| self.is_synchronized).map(|id| (id, None)).collect()",
        ),
    ),
    "a-leaving-witness-counts": (
        "does_not_rely_on_a_leaving_member",
        Bug("cluster/services/map/writing/securing.rs", "self.is_last_to_stay(view)", "true"),
    ),
    "no-leaving-witness-counts": (
        "writes_while_the_other_one_leaves",
        Bug("cluster/services/map/writing/securing.rs", "self.is_last_to_stay(view)", "false"),
    ),
    "a-leaving-witness-replaces-the-disk": (
        "prefers_its_disk",
        Bug("cluster/services/map/receiving.rs", "self.storage.is_some()", "false"),
    ),
    "only-polls-show-a-lag": (
        "lags_behind_a_crashed_writer",
        Bug(
            "protocols/currency/debts.rs",
            "self.replica.count(counter) < due && !is_known",
            "false",
        ),
    ),
    "a-return-reveals-no-outage": (
        "returns_during_a_repair",
        Bug(
            "cluster/services/map.rs",
            "cx.lifecycle.reveals_outage(change)",
            "false",
        ),
    ),
}

# The bugs that a test of the models must catch, each with the filter for that test.
TESTED = {name: ("conformance", bug) for name, bug in HOST_BUGS.items()} | REGRESSIONS

# For the soak, since `stress` does not measure the heap: 200 bytes with each delivered message.
LEAK = Bug(
    "cluster/services/broadcast.rs",
    "cx.events.push_messages(messages)",
    "core::hint::black_box(alloc::vec![1_u8; 200 * messages.len()]).leak(); "
    "cx.events.push_messages(messages)",
)

SWITCH = """
extern crate self as rumormill_contract;
extern crate std;
pub fn is_seeded(bug: &str) -> bool {
    static BUG: std::sync::OnceLock<alloc::string::String> = std::sync::OnceLock::new();
    BUG.get_or_init(|| std::env::var("SEEDED_BUG").unwrap_or_default()) == bug
}
"""


def source(file: str) -> Path:
    """The path of a file in the crate of the core that has it."""
    paths = [Path(crate, "src", file) for crate in ["core/contract", "core/protocols", "core"]]
    return next((path for path in paths if (ROOT / path).exists()), paths[-1])


def patched_files() -> dict[str, str]:
    """The text of each file of the core that gets a bug. Exits if a bug no longer matches."""
    bugs = [*BUGS.items(), *((name, bug) for name, (_, bug) in TESTED.items())]
    safeguards = [(name, bug.also) for name, bug in bugs if bug.also]
    texts: dict[str, str] = {}
    outdated = []
    for name, bug in [*bugs, *safeguards, ("leak", LEAK)]:
        path = ROOT / source(bug.file)
        text = texts.get(bug.file, path.read_text() if path.exists() else "")
        if text.count(bug.right) != 1:
            outdated.append(f"error: {name}: `{bug.right}` must occur once in {bug.file}")
            continue
        is_seeded = f'rumormill_contract::is_seeded("{name}")'
        choice = f"(if {is_seeded} {{ {bug.wrong} }} else {{ {bug.right} }})"
        texts[bug.file] = text.replace(bug.right, choice)
    if outdated:
        sys.exit("\n".join(outdated))
    return texts


def seed() -> None:
    """Copies the sources, and puts the bugs in."""
    shutil.rmtree(COPY, ignore_errors=True)
    shutil.copytree(ROOT, COPY, symlinks=True, ignore=shutil.ignore_patterns("target", ".git"))
    for name, text in patched_files().items():
        (COPY / source(name)).write_text(text)
    with (COPY / "core/contract/src/lib.rs").open("a") as file:
        file.write(SWITCH)


def is_found(name: str) -> bool:
    """Runs the command with one bug, and prints what it finds."""
    command = [str(COPY.parent / "debug/rumormill"), "stress", "--json"]
    command += BUGS[name].search.split()
    start = time.monotonic()
    environment = os.environ | {"SEEDED_BUG": name}
    done = subprocess.run(command, env=environment, capture_output=True, timeout=TIMEOUT)
    report = json.loads(done.stdout)
    failure = report["failures"] or "not found"
    print(f"\n== {name}: {failure} after {time.monotonic() - start:.1f} s")
    print("\n".join(report["counterexample"]))
    return 0 < len(report["counterexample"]) <= LINES


def breaks_test(name: str) -> bool:
    """Runs the tests that must catch a bug, with that bug."""
    test, _ = TESTED[name]
    command = ["cargo", "test", "--locked", "--target-dir", str(COPY.parent)]
    command += ["--package=rumormill-models", "--features=stress", "--lib", test]
    environment = os.environ | {"RUSTFLAGS": "-Awarnings", "SEEDED_BUG": name}
    done = subprocess.run(command, cwd=COPY, env=environment, capture_output=True, timeout=TIMEOUT)
    has_failed = b"test result: FAILED" in done.stdout
    print(f"\n== {name}: {'found' if has_failed else 'not found'} by `{test}`")
    return has_failed


def main() -> int:
    """Tries the given bugs, or all."""
    if sys.argv[1:] == ["--match-only"]:
        patched_files()
        return 0
    seed()
    names = sys.argv[1:] or [*BUGS, *TESTED]
    if any(name in BUGS for name in names):
        build = ["cargo", "build", "--locked", "--quiet", "--target-dir", str(COPY.parent)]
        build += ["--package=rumormill-cli", "--no-default-features", "--features=agent,stress"]
        subprocess.run(build, cwd=COPY, env=os.environ | {"RUSTFLAGS": "-Awarnings"}, check=True)
    found = [breaks_test(name) if name in TESTED else is_found(name) for name in names]
    return int(not all(found))


if __name__ == "__main__":
    sys.exit(main())
