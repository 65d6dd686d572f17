//! Situations in which the node once had a bug. They are written out, so that a change of the generator
//! cannot replace them. `tools/stress/seeded.py` has a bug for each test, which that test must catch.
//!
//! Some bugs show only with certain random choices of the nodes. If a change of the node makes a test miss
//! its bug, give the scenario a `seed` that catches the bug again.

mod returns;

use std::time::Duration;

use rumormill_core::cluster::Scheduler;

use super::Scenario;
use super::scenario::{
    Action, Burst, Confirmation, Fault, Listing, Load, Quorum, Reader, Sharding, Step, Style,
    TOPICS, Writes,
};

const START: Action = Action::Start { moves: false };

/// Builds a scenario. Each step has its time in milliseconds, its node and its action.
fn scenario(nodes: usize, steps: impl IntoIterator<Item = (u64, usize, Action)>) -> Scenario {
    let step = |(at, node, action)| Step { at: Duration::from_millis(at), node, action };
    let mut steps = Vec::from_iter(steps.into_iter().map(step));
    steps.sort_by_key(|step| step.at);
    Scenario { steps, latency: Duration::from_millis(1), ..Scenario::idle(0, nodes) }
}

fn network(fault: Fault, milliseconds: u64) -> Action {
    Action::Network(fault, Duration::from_millis(milliseconds))
}

fn partition(others: &[usize], milliseconds: u64) -> Action {
    network(Fault::Partition { others: others.into(), is_one_way: false }, milliseconds)
}

fn write(key: u32, count: u32, bytes: usize) -> Action {
    Action::Write(Writes { key, count, bytes: Some(bytes), confirmation: None })
}

/// Runs a scenario, which must violate no invariant. Returns the count of this name in its coverage.
fn count(scenario: &Scenario, name: &str) -> u64 {
    let run = scenario.run();
    assert!(run.violation.is_none(), "{scenario}{:?}", run.violation);
    let counter = run.coverage.counts().find(|(it, _)| *it == name);
    counter.expect("the counter exists").1
}

#[test]
fn owners_follow_a_change_of_the_list_that_has_no_notice() {
    let steps = [(5000, 3, Action::Crash), (30_400, 0, Action::Forget { other: 3 })];
    let sharding = Sharding { shards: 64, waits: true, padding: 0, delay: Duration::ZERO };
    let scenario = Scenario { sharding: Some(sharding), ..scenario(4, steps) };
    assert!(count(&scenario, "lists whose owners were judged") > 1);
}

/// Three starved members run for 100 ms between their pauses, which is long enough to refresh their lists.
#[test]
fn nobody_copies_the_list_of_a_member_that_has_only_just_returned() {
    let pause =
        |round: u64, node| (20_000 + 12_100 * round, node, Action::Pause(Duration::from_secs(12)));
    let steps = (0..8).flat_map(|round| [13, 14, 15].map(|node| pause(round, node)));
    let mut scenario = Scenario { checks_starvation: true, ..scenario(16, steps) };
    // The list needs several pages, so that a pause can interrupt a copy.
    scenario.config.max_datagram = 400;
    assert!(count(&scenario, "majorities checked beside starved members") > 0);
}

/// The subscriber's acknowledgements must not wait behind its own publications for the stall timeout.
#[test]
fn a_subscriber_with_a_busy_uplink_is_not_skipped() {
    let subscribe = Action::Subscribe { pattern: ">", reader: Reader::Prompt };
    let publish = |count| {
        let burst = Burst { count, bytes: 1 << 20, confirmation: None };
        Action::Publish { topic: TOPICS[0], burst }
    };
    let steps = [
        (2000, 0, subscribe.clone()),
        (2000, 1, subscribe.clone()),
        (2000, 2, subscribe),
        (3000, 1, network(Fault::Bandwidth { kilobytes: 1000 }, 20_000)),
        (5000, 1, publish(4)),
        (5000, 0, publish(12)),
    ];
    let mut scenario = Scenario { latency: Duration::from_millis(20), ..scenario(3, steps) };
    scenario.config.gossip_interval = Duration::from_millis(100);
    scenario.config.stall_timeout = Duration::from_secs(1);
    assert!(count(&scenario, "messages of topics delivered") > 0);
}

/// Two partitions interrupt the founding of the cluster. The subscriber forgets the publisher, which
/// then publishes, and only afterwards gets the first announcement of the subscription.
#[test]
fn a_delayed_first_subscription_learns_of_its_gap() {
    let burst = Burst { count: 1, bytes: 1, confirmation: None };
    let steps = [
        (3584, 2, partition(&[], 27_539)),
        (4182, 1, partition(&[], 23_601)),
        (4426, 1, Action::Subscribe { pattern: ">", reader: Reader::Prompt }),
        (11_254, 2, Action::Publish { topic: TOPICS[0], burst }),
        (13_966, 2, Action::Subscribe { pattern: TOPICS[0], reader: Reader::Prompt }),
        (17_354, 3, Action::Forget { other: 2 }),
    ];
    let scenario = Scenario { seed: 6264, seeds: 2, latency: FAR, ..scenario(4, steps) };
    assert!(count(&scenario, "gaps of unknown size") > 0);
}

/// The member's departure arrives between the subscription and its acknowledgement.
#[test]
fn a_subscription_that_crosses_a_departure_reports_no_gap() {
    let subscribe = Action::Subscribe { pattern: ">", reader: Reader::Prompt };
    for at in 1655..1700 {
        let steps = [(1655, 0, Action::Leave), (at, 1, subscribe.clone())];
        assert_eq!(count(&scenario(2, steps), "gaps of unknown size"), 0, "{at}");
    }
}

/// A restart ends the probe of the former process, so the prober gets no reply for two probe intervals.
/// That is no outage, in which the member that has left earlier would be lost.
#[test]
fn a_restart_during_a_probe_reports_no_gap() {
    let subscribe = Action::Subscribe { pattern: ">", reader: Reader::Prompt };
    for at in (10_000..14_000).step_by(200) {
        let steps = [
            (3000, 0, subscribe.clone()),
            (8000, 2, Action::Leave),
            (at, 1, Action::Crash),
            (at + 300, 1, START),
        ];
        assert_eq!(count(&scenario(5, steps), "gaps of unknown size"), 0, "{at}");
    }
}

/// Node 2 notices the partition only at its end, when the other side spreads its suspicions of this side.
#[test]
fn a_member_that_the_other_side_suspects_is_no_source() {
    let steps = [(60_489, 0, partition(&[1, 2, 3], 6050)), (63_514, 7, write(0, 1, 4))];
    let scenario = Scenario { seed: 8898, latency: FAR, ..scenario(8, steps) };
    assert!(count(&scenario, "maps checked on turning fresh after an outage") > 0);
}

/// A cluster in three zones, in which `sender` has a steady load, and one member lags or stalls. The load
/// has messages, values and replies of these lengths.
fn degraded(
    nodes: usize,
    (sender, [message, value, reply]): (usize, [usize; 3]),
    fault: (u64, usize, Action),
) -> Scenario {
    let load = Action::Load(Load { rounds: 300, message, value, reply });
    Scenario { zones: 3, ..scenario(nodes, [(5000, sender, load), fault]) }
}

fn uplink(kilobytes: u64) -> Action {
    network(Fault::Bandwidth { kilobytes }, 15_000)
}

const NEAR: Duration = Duration::from_micros(100);
const FAR: Duration = Duration::from_millis(20);

/// A relay with a slow uplink returns from its bypass, and so do its children in the same zone.
#[test]
fn the_children_of_a_slow_relay_do_not_excuse_it() {
    let scenario = degraded(14, (9, [5000, 100, 100]), (6611, 11, uplink(100)));
    assert!(
        count(
            &Scenario { seed: 27, is_encrypted: true, ..scenario },
            "bytes of topics forwarded by a relay"
        ) > 0
    );
}

/// A replica lags behind a relay with a slow uplink, and begins to fetch from that relay.
#[test]
fn a_lagging_replica_leaves_a_slow_source() {
    let scenario = degraded(10, (6, [100, 2000, 100]), (7085, 3, uplink(16)));
    assert_lags(&Scenario { seed: 2459, latency: NEAR, ..scenario });
}

/// A replica lags behind a relay with a slow downlink, which has its zone's first turn to fetch.
#[test]
fn a_lagging_replica_does_not_wait_for_the_turn_of_a_slow_member() {
    let downlink = network(Fault::Downlink { kilobytes: 16 }, 15_000);
    let scenario = degraded(6, (0, [5000, 5000, 100]), (6792, 2, downlink));
    assert_lags(&Scenario { seed: 6539, latency: FAR, is_encrypted: true, ..scenario });
}

/// The relay of a zone crashes, and random digests do not lead to the zone's complete replicas.
#[test]
fn a_lagging_replica_looks_for_a_source_in_its_zone() {
    let scenario = degraded(17, (2, [100, 5000, 100]), (6500, 11, Action::Crash));
    assert_lags(&Scenario { seed: 42, latency: FAR, ..scenario });
}

/// The relay of a zone has a slow uplink, and keeps its place because all its children lag.
#[test]
fn a_zone_catches_up_around_its_slow_relay() {
    let scenario = degraded(20, (14, [100, 5000, 100]), (6500, 0, uplink(100)));
    assert_lags(&Scenario { seed: 33, latency: FAR, ..scenario });
}

/// A replica begins to lag while it fetches from another zone, and then turns to a lagging member.
#[test]
fn a_lagging_replica_does_not_wait_for_answers_that_it_ignores() {
    let scenario = degraded(18, (11, [5000, 5000, 5000]), (6478, 0, uplink(16)));
    assert_lags(&Scenario { seed: 7799, latency: FAR, driver: Style::Adapter, ..scenario });
}

/// The relay of a zone has a slow uplink, and its children get old and new writes equally late.
#[test]
fn a_replica_seeks_a_source_as_soon_as_a_due_write_is_missing() {
    let scenario = degraded(16, (15, [100, 5000, 100]), (6500, 3, uplink(100)));
    assert_lags(&Scenario { seed: 29, latency: FAR, ..scenario });
}

fn assert_lags(scenario: &Scenario) {
    assert!(count(scenario, "replicas that began to lag") > 0);
}

/// The founder and its joiner restart while the third member is cut off, and write. That member then
/// leaves at some moment of the reunion. The old writes are too far apart to make their writer busy.
#[test]
fn the_last_old_member_leaves_its_writes_to_a_second_cluster() {
    let leaving_at = |at| {
        let old = (0..10).map(|key| (5000 + 1000 * u64::from(key), 1, write(key, 1, 20_000)));
        let new = (0..60).map(|round| (40_000 + 100 * round, 0, write(10, 1, 10)));
        let others = [
            (20_000, 2, partition(&[], 20_000)),
            (21_000, 0, Action::Crash),
            (21_000, 1, Action::Crash),
            (22_000, 0, START),
            (22_000, 1, START),
            (39_000, 2, network(Fault::Bandwidth { kilobytes: 50 }, 30_000)),
            (at, 2, Action::Leave),
        ];
        Scenario { drains: true, ..scenario(3, old.chain(new).chain(others)) }
    };
    let times = (40_000..46_000).step_by(300);
    let waits = times.map(|at| count(&leaving_at(at), "departures that waited for a replica"));
    assert!(waits.sum::<u64>() > 0);
}

/// The writer crashes when it has reached only one member, which then leaves.
#[test]
fn a_member_hands_on_the_last_write_of_a_crashed_writer() {
    let steps = [
        (10_000, 1, network(Fault::Block { other: 0 }, 1000)),
        (10_010, 1, write(0, 1, 10)),
        (10_020, 1, Action::Crash),
        (10_030, 2, Action::Leave),
    ];
    assert!(count(&scenario(3, steps), "departures whose writes were looked for elsewhere") > 0);
}

/// The writer crashes when it has reached only one member, which lacks the capacity for one of the writes.
#[test]
fn a_full_replica_hands_on_the_writes_that_it_has() {
    let steps = [
        (10_000, 1, network(Fault::Block { other: 0 }, 1000)),
        (10_010, 1, write(0, 1, 10)),
        (10_030, 1, write(1, 1, 1000)),
        (10_060, 1, Action::Crash),
        (10_070, 2, Action::Leave),
    ];
    let scenario = Scenario { has_small_node: true, ..scenario(3, steps) };
    assert!(count(&scenario, "replicas that were full") > 0);
    assert!(count(&scenario, "departures whose writes were looked for elsewhere") > 0);
}

/// The only member that acknowledges a plain write is still making its first copy, and then leaves.
#[test]
fn a_new_replica_hands_on_the_write_that_it_has_acknowledged() {
    let steps = [
        (5000, 0, write(100, 300, 10_000)),
        (9000, 2, network(Fault::Downlink { kilobytes: 300 }, 60_000)),
        (10_000, 2, START),
        (14_000, 1, network(Fault::Block { other: 0 }, 3000)),
        (14_010, 1, Action::WriteAndExit { key: 1 }),
        (15_010, 2, Action::Leave),
    ];
    let scenario = Scenario { late: vec![2], ..scenario(3, steps) };
    assert!(count(&scenario, "exits right after a plain write") > 0);
    assert!(count(&scenario, "departures whose writes were looked for elsewhere") > 0);
}

/// A paused member keeps node 2 from finishing its departure. Meanwhile, the writer reaches only node 2.
#[test]
fn a_plain_write_does_not_rely_on_a_leaving_member() {
    let steps = [
        (13_000, 1, network(Fault::Block { other: 0 }, 4000)),
        (13_000, 1, network(Fault::Block { other: 3 }, 4000)),
        (13_990, 3, Action::Pause(Duration::from_millis(1000))),
        (13_995, 2, Action::Send(Burst { count: 1, bytes: 10, confirmation: None })),
        (14_000, 2, Action::Leave),
        (14_900, 1, Action::WriteAndExit { key: 1 }),
    ];
    assert!(count(&scenario(4, steps), "exits right after a plain write") > 0);
}

/// The only other member leaves, but waits for the writer, which reads no messages.
fn write_beside_the_last_leaving_member() -> Scenario {
    let confirmation = Some(Confirmation { by: Quorum::AtLeast(2), processed: true });
    let steps = [
        (13_000, 1, Action::StopReading(Duration::from_secs(3))),
        (13_500, 0, Action::Send(Burst { count: 1, bytes: 10, confirmation })),
        (14_000, 0, Action::Leave),
        (14_500, 1, Action::WriteAndExit { key: 1 }),
        (14_600, 1, Action::Crash),
    ];
    scenario(2, steps)
}

#[test]
fn the_last_member_writes_while_the_other_one_leaves() {
    assert!(count(&write_beside_the_last_leaving_member(), "exits right after a plain write") > 0);
}

#[test]
fn the_last_member_prefers_its_disk_to_a_leaving_member() {
    let disk = Some(Duration::from_millis(20));
    let scenario = Scenario { disk, ..write_beside_the_last_leaving_member() };
    assert!(count(&scenario, "exits right after a plain write") > 0);
}

/// No poll of the writer reaches the replica, whose link is slow.
#[test]
fn a_replica_that_lags_behind_a_crashed_writer_is_marked() {
    let steps = [
        (10_000, 1, network(Fault::Block { other: 2 }, 2000)),
        (10_000, 2, network(Fault::Downlink { kilobytes: 300 }, 30_000)),
        (10_010, 1, write(0, 600, 10_000)),
        (11_000, 1, Action::Crash),
    ];
    assert!(count(&scenario(3, steps), "marks checked after the writer has stopped") > 0);
}

/// A node of a minority first marks its answers when the partition has just healed.
#[test]
fn a_map_catches_up_after_an_outage_that_is_noticed_only_at_its_end() {
    let outages = [
        (60_168, partition(&[1], 5388), 62_862),
        (120_389, partition(&[], 12_803), 126_790),
        (180_997, Action::Pause(Duration::from_millis(5712)), 183_853),
        (240_123, partition(&[], 8464), 244_355),
        (300_154, partition(&[1, 2], 5685), 302_996),
        (360_762, partition(&[1, 2], 7999), 364_761),
    ];
    let steps = |(at, fault, written_at)| [(at, 0, fault), (written_at, 6, write(0, 3, 100))];
    let scenario = scenario(7, outages.into_iter().flat_map(steps));
    for seed in [132, 373, 3098] {
        let scenario = Scenario { seed, ..scenario.clone() };
        assert!(count(&scenario, "maps checked on turning fresh after an outage") > 0);
    }
}

/// The survivor's replica is marked after the crash, and its pass with the restarted node keeps it busy.
#[test]
fn a_restarted_node_finds_a_source_that_is_catching_up_itself() {
    assert!(count(&Scenario::draw(810_377), "first synchronizations judged") > 0);
}

/// As the partition heals, one node of the smaller side meets the larger side, and forgets the members that have
/// left it. The other node of the smaller side hears of that decision first.
#[test]
fn a_node_that_lacks_the_live_members_of_a_decision_gains_no_majority_by_it() {
    const MOVE: Action = Action::Start { moves: true };
    let steps = [
        (10_000, 0, network(Fault::Loss { percent: 5 }, 49_689)),
        (39_745, 3, partition(&[4], 41_217)),
        (39_752, 1, Action::Leave),
        (47_628, 1, MOVE),
        (47_629, 2, Action::Leave),
        (54_689, 2, MOVE),
    ];
    let mut scenario = Scenario {
        seed: 19_066,
        latency: Duration::from_millis(20),
        listing: Listing { lag: Duration::from_secs(30), keeps_crashed: false },
        is_encrypted: true,
        renames: true,
        checks_availability: true,
        driver: Style::Poll,
        ..scenario(5, steps)
    };
    scenario.config.scheduler = Some(Scheduler::CompleteSeeds);
    scenario.config.expected_size = Some(1);
    assert!(count(&scenario, "datagrams dropped by a partition") > 0);
}
