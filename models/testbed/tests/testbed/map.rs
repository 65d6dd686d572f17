//! What the map costs in bytes. `--nocapture` prints the figures.

use std::time::Duration;

use rumormill_core::cluster::Config;
use rumormill_core::cluster::map::Write;
use rumormill_testbed::Testbed;

const VALUE: usize = 100;

/// What encryption adds to a datagram. The testbed has no key.
const TAG: u64 = 32;

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// The keys are spread evenly, and differ only after a common prefix.
fn key(number: u64) -> String {
    format!("services/{:016x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

fn put(number: u64) -> Write {
    Write::put(key(number), vec![0; VALUE])
}

/// A converged cluster. Its failure detection is so slow that an outage can make the transport give
/// up without any member being declared failed.
fn cluster(size: usize, keys: u64) -> Testbed {
    let mut config = Config::default();
    config.probe_interval = Some(secs(5));
    let mut testbed = Testbed::new(size, &config, Duration::from_micros(100), 1);
    testbed.write(0, (0..keys).map(put));
    converge(&mut testbed);
    testbed
}

fn converge(testbed: &mut Testbed) {
    assert!(testbed.run_until(secs(60), Testbed::has_converged));
}

fn bytes(testbed: &Testbed) -> u64 {
    testbed.network.traffic.bytes + TAG * testbed.network.traffic.datagrams
}

/// All traffic of both nodes from the end of an outage until they agree, without the values.
fn repair(testbed: &mut Testbed, writes: [Vec<Write>; 2]) -> u64 {
    let values = writes.iter().flatten().filter(|write| write.validate() != Ok(0)).count();
    testbed.network.conditions.loss = 1.0;
    writes.into_iter().enumerate().for_each(|(node, writes)| testbed.write(node, writes));
    testbed.run_for(secs(6));
    assert!(!testbed.has_converged());
    testbed.network.conditions.loss = 0.0;
    testbed.reset();
    let repairs = |it: &Testbed| [0, 1].map(|node| it.endpoint(node).map_status().repairs);
    let before = repairs(testbed);
    converge(testbed);
    assert_ne!(repairs(testbed), before, "the writes were retransmitted");
    bytes(testbed) - (values * VALUE) as u64
}

#[test]
fn a_repair_costs_in_proportion_to_the_difference() {
    let testbed = &mut cluster(2, 100_000);
    let puts = |numbers: std::ops::Range<u64>| numbers.map(put).collect();
    let deletes = (1000..1100).map(|number| Write::delete(key(number))).collect();
    for (what, writes, most) in [
        ("1 changed key", [puts(0..1), Vec::new()], 5000),
        ("1 new key", [Vec::new(), puts(200_000..200_001)], 5000),
        ("100 changed keys", [puts(100..200), Vec::new()], 100_000),
        ("100 deleted keys", [deletes, Vec::new()], 100_000),
        ("50 changed keys on each side", [puts(300..350), puts(400..450)], 100_000),
    ] {
        let cost = repair(testbed, writes);
        println!("{what} among 100,000: {cost} bytes");
        assert!(cost <= most, "{what}: {cost}");
    }
}

#[test]
fn idle_traffic_does_not_depend_on_the_number_of_keys() {
    let [few, many] = [200, 10_000].map(|keys| {
        let mut testbed = cluster(3, keys);
        testbed.reset();
        testbed.run_for(secs(100));
        bytes(&testbed)
    });
    assert!(few.abs_diff(many) < few / 100, "{few} and {many}");
}

/// Checks the memory bound that the manual states.
#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn a_million_deleted_keys_do_not_fill_the_memory() {
    let mut testbed = cluster(2, 0);
    let memory = allocation_counter::measure(|| {
        testbed.write(0, (0..1_000_000).flat_map(|it| [put(it), Write::delete(key(it))]));
        converge(&mut testbed);
    });
    println!("two nodes take up to {} bytes", memory.bytes_max);
    assert_eq!(testbed.endpoint(1).map_status().keys, 0);
    assert!(memory.bytes_max < 2 * (16 << 20));
}
