//! What one degraded member costs itself, and the others. `--nocapture` prints the figures.

use std::time::Duration;

use rumormill_core::cluster::MemberState;
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::Bottleneck;
use rumormill_testbed::Testbed;
use rumormill_testbed::workloads::{finish, local, send};

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[test]
fn an_import_fills_a_link_with_a_deep_queue_and_its_member_stays_live() {
    for rate in [8e6, 2e6, 256e3] {
        let mut testbed = local(5, 1);
        testbed.set_bottleneck(Bottleneck::new(rate, ms(60_000)));
        let (begun, slow) = (testbed.now(), testbed.endpoint(0).id());
        // The values take the link for ten seconds.
        let keys = (10.0 * rate / 8.0 / 10_000.0) as u32;
        let is_done = |it: &Testbed| {
            for node in 1..5 {
                let state = it.endpoint(node).member(slow).expect("it is listed").state();
                // On the slowest link, the initial windows alone delay a probe beyond its timeout.
                let is_excused = state == MemberState::Suspected && rate < 1e6;
                assert!(state == MemberState::Alive || is_excused, "{state:?} at {rate} bit/s");
            }
            it.has_converged()
        };
        for key in 0..keys {
            testbed.write(1, [Write::put(key.to_string(), vec![0; 10_000])]);
            is_done(&testbed);
        }
        assert!(testbed.run_until(ms(60_000), is_done));
        let time = testbed.now() - begun;
        println!("{rate} bit/s: {time:.1?}");
        // Anti-entropy fetches again what still waits at the writer.
        assert!((ms(10_000)..ms(30_000)).contains(&time) && testbed.network.traffic.dropped == 0);
    }
}

#[test]
fn a_longer_route_is_not_taken_for_a_queue_for_long() {
    let time = |first_delay| {
        let mut testbed = Testbed::new(2, &Default::default(), first_delay, 1);
        send(&mut testbed, 0..1, 10, 1000, ms(10));
        let begun = testbed.now();
        testbed.network.conditions.delay = ms(200);
        send(&mut testbed, 0..1, 30, 100_000, ms(0));
        finish(&mut testbed);
        testbed.now() - begun
    };
    let (changed, constant) = (time(ms(80)), time(ms(200)));
    assert!(changed < constant + 10 * ms(400), "{changed:?}, not {constant:?}");
}

/// 100 kB a second to twelve members, for a minute. Node 0 is degraded, and forwards to others at first.
#[test]
fn a_broadcast_waits_for_a_degraded_member_but_the_others_miss_nothing() {
    let slow_link = Bottleneck::new(128e3, ms(200));
    for fault in ["no fault", "a crash", "a stopped reader", "128 kbit/s"] {
        let mut testbed = local(12, 1);
        send(&mut testbed, 1..12, 1, 10, ms(1000));
        let degraded = testbed.endpoint(0).id();
        let is_parent = |node: &usize| {
            testbed.endpoint(*node).diagnostics().links().get(&degraded).is_some_and(|it| it.child)
        };
        let origin = (1..12).find(is_parent).expect("it has a parent");
        match fault {
            "a crash" => testbed.crash(0),
            "a stopped reader" => testbed.read_slowly(0, ms(1_000_000)),
            "128 kbit/s" => testbed.set_bottleneck(slow_link),
            _ => {}
        }
        let mut behind = 0;
        for offered in 2..=601 {
            testbed.send(origin, vec![0; 10_000].into());
            testbed.run_for(ms(100));
            for node in (1..12).filter(|node| *node != origin) {
                let (delivered, missed) = testbed.received(node, origin);
                assert_eq!(missed, 0, "{fault}");
                behind = behind.max(offered - delivered);
            }
        }
        println!("{fault}: healthy members were up to {:?} behind", ms(100 * behind as u64));
    }
}
