//! The test of reachability names the right members, and accuses no others. All times are simulated, and
//! `--nocapture` prints each conclusion.

use std::ops::Range;
use std::time::Duration;

use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::index::sample;
use rand::{RngExt, SeedableRng};
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::reachability::{Reachability, Untested};
use rumormill_core::cluster::{Config, OverlayConfig, ServiceError};
use rumormill_testbed::Testbed;
use rumormill_testbed::load::zoned;
use rumormill_testbed::workloads::{LOCAL, local};

const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
enum Trouble {
    OneWay(usize, usize),
    Deaf(usize),
    /// Between the zones 1 and 2.
    Zones,
    OnlyShort(usize, usize),
}

impl Trouble {
    fn inject(self, testbed: &mut Testbed, size: usize) {
        let pairs = (0..size).flat_map(|from| (0..size).map(move |to| (from, to)));
        let conditions = &mut testbed.network.conditions;
        match self {
            Self::OneWay(from, to) => _ = conditions.blocked.insert((from, to)),
            Self::Deaf(node) => {
                conditions.lossy.extend(pairs.filter(|it| it.1 == node).map(|it| (it, 0.3)))
            }
            Self::Zones => conditions.blocked.extend(pairs.filter(|(a, b)| a % 3 * (b % 3) == 2)),
            Self::OnlyShort(from, to) => _ = conditions.narrow.insert((from, to), 1000),
        }
    }

    fn is_named_by(self, sentence: &str, size: usize) -> bool {
        let cannot_talk = |a: usize, b: usize| {
            [(a, b), (b, a)].iter().any(|(a, b)| sentence == format!("n{a} and n{b} cannot talk"))
        };
        match self {
            Self::OneWay(from, to) => {
                sentence == format!("nothing from n{from} reaches n{to}") || cannot_talk(from, to)
            }
            Self::Deaf(node) => {
                (15..45).any(|it| sentence == format!("n{node} loses {it} % of what it receives"))
            }
            // A zone with one member is named by that member.
            Self::Zones if size == 4 => cannot_talk(1, 2),
            Self::Zones if size == 5 => sentence == "n2 and zone zone-1 cannot talk",
            Self::Zones => sentence == "zones zone-1 and zone-2 cannot reach each other",
            Self::OnlyShort(from, to) => {
                sentence == format!("no long datagram from n{from} reaches n{to}")
            }
        }
    }
}

fn named(node: usize) -> Config {
    let mut config = zoned(node);
    config.name = format!("n{node}");
    config
}

fn test(testbed: &mut Testbed, asker: usize) -> Reachability {
    testbed.call(asker, |node, now| node.test_reachability(now)).expect("the node is a member");
    assert!(testbed.run_until(12 * SECOND, |it| !it.record.reachability.is_empty()));
    testbed.record.reachability.remove(0)
}

/// Tests a random cluster with 1 % of loss. With `is_troubled`, it has one more fault, which exists from the start
/// for every other seed. Returns whether the conclusion is right.
fn is_right(seed: u64, largest: usize, is_troubled: bool) -> bool {
    let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
    let size = random.random_range(4..=largest);
    // Node 0 is the seed, which all nodes must reach.
    let ends = sample(&mut random, size - 1, 2);
    let (a, b) = (ends.index(0) + 1, ends.index(1) + 1);
    let troubles =
        [Trouble::OneWay(a, b), Trouble::Deaf(a), Trouble::Zones, Trouble::OnlyShort(a, b)];
    let trouble = is_troubled.then_some(troubles[seed as usize / 2 % 4]);
    let inject =
        |testbed: &mut Testbed| trouble.into_iter().for_each(|it| it.inject(testbed, size));
    let mut testbed = Testbed::of([named(0)], LOCAL, seed);
    testbed.network.conditions.loss = 0.01;
    if seed.is_multiple_of(2) {
        inject(&mut testbed);
    }
    (1..size).for_each(|node| testbed.start(&named(node)));
    testbed.run_for(20 * SECOND);
    inject(&mut testbed);
    testbed.run_for(5 * SECOND);
    let result = test(&mut testbed, random.random_range(0..size));
    let sentences = Vec::from_iter(result.findings.iter().map(ToString::to_string));
    let is_right = result.untested.is_empty()
        && match (trouble, &sentences[..]) {
            (Some(trouble), [sentence]) => trouble.is_named_by(sentence, size),
            (trouble, sentences) => trouble.is_none() && sentences.is_empty(),
        };
    println!(
        "{is_right}: {size} nodes, {trouble:?}: {sentences:?}, {} untested",
        result.untested.len()
    );
    is_right
}

fn count_right(seeds: Range<u64>, largest: usize, is_troubled: bool) -> usize {
    seeds.filter(|seed| is_right(*seed, largest, is_troubled)).count()
}

#[test]
fn each_kind_of_fault_is_named() {
    assert_eq!([count_right(0..16, 12, true), count_right(0..4, 12, false)], [16, 4]);
}

/// The seeds are fixed. With others, the design allows a false accusation in at most 0.5 % of the healthy
/// clusters, so this would fail with a probability of at most 0.09.
#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_conclusion_is_right_in_a_hundred_clusters() {
    let right = [true, false].map(|is_troubled| count_right(0..100, 50, is_troubled));
    assert!(right[0] >= 95 && right[1] >= 99, "{right:?}");
}

#[test]
fn the_asker_learns_the_direction_of_its_own_blocked_link_and_marks_the_member() {
    for (from, to) in [(1, 2), (2, 1)] {
        let mut testbed = Testbed::of((0..4).map(named), LOCAL, 1);
        testbed.run_for(10 * SECOND);
        testbed.network.conditions.blocked.insert((from, to));
        testbed.run_for(30 * SECOND);
        let marks = |testbed: &Testbed| {
            [0, 1].map(|it| testbed.endpoint(it).metrics().indirect_members.len())
        };
        assert_eq!(marks(&testbed), [0, 1]);
        assert!(!testbed.endpoint(1).metrics().loses_probes);
        let findings = test(&mut testbed, 1).findings;
        assert_eq!(findings[0].to_string(), format!("nothing from n{from} reaches n{to}"));
        assert!(
            testbed.endpoint(0).members().iter().all(|it| it.incarnation() == Some(1)),
            "a member was suspected"
        );

        testbed.network.conditions.blocked.clear();
        testbed.run_for(10 * SECOND);
        assert_eq!(marks(&testbed), [0, 0]);
        assert!(test(&mut testbed, 1).is_healthy());
    }
}

#[test]
fn only_a_node_that_loses_its_probes_marks_itself_and_only_meanwhile() {
    let mut testbed = local(5, 1);
    let marks =
        |testbed: &Testbed| [0, 1, 2, 3, 4].map(|it| testbed.endpoint(it).metrics().loses_probes);
    Trouble::Deaf(3).inject(&mut testbed, 5);
    assert!(testbed.run_until(45 * SECOND, |it| marks(it)[3]));
    assert_eq!(marks(&testbed), [false, false, false, true, false]);
    testbed.network.conditions.lossy.clear();
    testbed.crash(1);
    testbed.crash(2);
    testbed.run_for(60 * SECOND);
    assert_eq!([0, 3, 4].map(|it| marks(&testbed)[it]), [false; 3]);
}

#[test]
fn members_without_a_result_are_listed_with_the_reason() {
    let mut configs = Vec::from_iter((0..5).map(|_| Config::default()));
    // So long a name leaves no space for the release tag. The member is tested all the same.
    configs[4].name = "x".repeat(180);
    let mut testbed = Testbed::of(configs, LOCAL, 1);
    testbed.crash(3);
    let reasons = |result: Reachability| Vec::from_iter(result.untested.iter().map(|it| it.1));
    testbed.run_for(60 * SECOND);
    testbed.crash(2);
    let first = test(&mut testbed, 0);
    assert!(!first.is_healthy() && first.findings.is_empty() && first.members.len() == 3);
    assert_eq!(reasons(first), [Untested::Silent, Untested::Failed]);

    testbed.call(0, |node, now| node.test_reachability(now)).expect("the node is a member");
    testbed.run_for(SECOND);
    assert!(reasons(test(&mut testbed, 1)).contains(&Untested::Busy));
}

#[test]
fn a_large_cluster_is_sampled_at_a_bounded_cost() {
    let mut testbed = local(80, 1);
    let result = test(&mut testbed, 5);
    assert_eq!((result.members.len(), result.unsampled, result.is_healthy()), (64, 16, true));
    assert!(testbed.network.traffic.bytes / 64 < 750_000, "{}", testbed.network.traffic.bytes);
}

#[test]
fn an_overlay_refuses_the_test() {
    let mut config = Config::default();
    config.overlay = Some(OverlayConfig::default());
    let mut testbed = Testbed::new(3, &config, LOCAL, 1);
    assert_eq!(
        testbed.call(0, |node, now| node.test_reachability(now)),
        Err(ServiceError::Overlay)
    );
}

#[test]
fn the_histograms_hold_the_delays_of_the_network_without_the_first_copy() {
    let delay = Duration::from_millis(20);
    let mut testbed = Testbed::new(2, &Config::default(), delay, 1);
    testbed.run_for(10 * SECOND);
    testbed.write(0, [Write::put("a", "1")]);
    testbed.send_confirmed(0, "hello".into());
    testbed.run_for(5 * SECOND);
    testbed.start(&Config::default());
    testbed.run_for(5 * SECOND);
    assert!(testbed.has_converged());
    let [writer, reader, joiner] = [0, 1, 2].map(|it| testbed.endpoint(it).metrics());
    assert_eq!([&writer, &reader, &joiner].map(|it| it.write_ages.count()), [0, 1, 0]);
    assert_eq!(writer.confirmation_times.count(), 1);
    assert!((2 * delay..SECOND).contains(&writer.confirmation_times.sum()));
    let up_to = |millis| {
        reader.probe_round_trips.buckets().find(|it| it.0.as_millis() == millis).map(|it| it.1)
    };
    assert!(up_to(25) == Some(0) && up_to(50) > Some(10));
}
