//! Tests congestion control and pacing on a simulated link. The seed is fixed, so each test has the
//! same result in every run.

use alloc::vec::Vec;
use core::mem;

use super::bottleneck::{Bottleneck, Flow, MS, Path};
use super::cubic::Cubic;

#[test]
fn a_longer_route_becomes_the_new_minimum() {
    for rtt in [80 * MS, 150 * MS, 300 * MS] {
        let mut link = Bottleneck::new(5.0, 2 * MS, 50 * MS);
        let mut path = Path::new();
        link.run(1, &mut [&mut path]);
        link.rtt = rtt;
        link.run(11, &mut [&mut path]);
        let least = path.sender.stats().min_rtt;
        assert!((Some(rtt)..Some(rtt + 10 * MS)).contains(&least), "{least:?}");
    }
}

#[test]
fn a_standing_queue_does_not_raise_its_own_limit() {
    let of_nodes = |count| Vec::from_iter((0..count).map(|_| Path::new()));
    for (rate, mut paths) in [(20.0, of_nodes(2)), (4.0, of_nodes(8)), (4.0, Path::of_one_node(10))]
    {
        let mut link = Bottleneck::new(rate, 20 * MS, 10_000 * MS);
        // The probes of the failure detector have measured the empty link.
        paths.iter_mut().for_each(|it| it.sender.rtt.update(link.now, link.rtt));
        let mut flows = Vec::from_iter(paths.iter_mut().map(|it| it as &mut dyn Flow));
        link.run(5, &mut flows);
        for _ in 0..55 {
            link.run(1, &mut flows);
            assert!(link.idle_at < link.now + 250 * MS, "{} paths at {:?}", flows.len(), link.now);
        }
        assert!(link.drop_rate() == 0.0);
    }
}

#[test]
fn random_loss_leaves_a_path_half_of_a_long_link() {
    for (rate, rtt, loss) in
        [(30.0, 80, 0.01), (30.0, 80, 0.02), (20.0, 200, 0.01), (5.0, 80, 0.01)]
    {
        let mut link = Bottleneck::new(rate, rtt * MS, 50 * MS);
        link.loss = loss;
        link.jitter = MS;
        let shares = link.run(20, &mut [&mut Path::new()]);
        assert!(shares[0] > 0.5, "{rate} Mbit/s, {rtt} ms, {loss}: {shares:?}");
    }
}

#[test]
fn heavy_loss_counts_as_congestion() {
    let mut link = Bottleneck::new(30.0, 80 * MS, 50 * MS);
    link.loss = 0.06;
    assert!(link.run(20, &mut [&mut Path::new()])[0] < 0.05);
}

#[test]
fn cubic_keeps_a_third_of_a_link_even_after_a_time_of_random_loss() {
    for (rate, rtt, queue) in
        [(10.0, 20, 3), (30.0, 80, 3), (30.0, 20, 1), (10.0, 80, 50), (10.0, 80, 300)]
    {
        for earlier_loss in [0.0, 0.01] {
            let mut link = Bottleneck::new(rate, rtt * MS, queue * MS);
            let mut path = Path::new();
            link.loss = earlier_loss;
            link.run(5, &mut [&mut path]);
            link.loss = 0.0;
            let shares = link.run(40, &mut [&mut path, &mut Cubic::new()]);
            assert!(
                shares[1] > 1.0 / 3.0,
                "{rate} Mbit/s, {rtt} ms, queue of {queue} ms: {shares:?}"
            );
        }
    }
}

/// The baselines are the drop rates of a controller that takes every loss for congestion.
#[test]
fn eight_paths_do_not_flood_a_link() {
    for (rate, rtt, queue, baseline) in
        [(10.0, 20, 20, 0.046), (10.0, 80, 3, 0.039), (50.0, 80, 3, 0.0049)]
    {
        let mut link = Bottleneck::new(rate, rtt * MS, queue * MS);
        let mut paths = [(); 8].map(|()| Path::new());
        link.run(20, &mut paths.each_mut().map(|it| it as &mut dyn Flow));
        let ratio = link.drop_rate() / baseline;
        assert!((0.1..1.5).contains(&ratio), "{rate} Mbit/s, {rtt} ms: {ratio}");
    }
}

#[test]
fn a_driver_that_runs_rarely_fills_a_link() {
    for period in [4, 16, 33] {
        let mut path = Path::new();
        path.period = period * MS;
        let shares = Bottleneck::new(50.0, 32 * MS, 50 * MS).run(10, &mut [&mut path]);
        assert!(shares[0] > 0.7, "every {period} ms: {shares:?}");
    }
}

#[test]
fn mtu_discovery_backs_off_while_only_some_large_packets_pass() {
    for large_loss in [0.5, 0.25, 0.06] {
        let mut link = Bottleneck::new(100.0, 20 * MS, 100 * MS);
        link.large_loss = large_loss;
        let mut path = Path::new();
        path.discovers_mtu = true;
        let shares = link.run(5, &mut [&mut path]);
        assert!(shares[0] > 0.75, "{large_loss}: {shares:?}");
        assert!(path.sender.stats().retransmissions > 0);

        link.large_loss = 0.0;
        link.run(30, &mut [&mut path]);
        assert!(path.sender.bundle_size().is_some(), "{large_loss}");
    }
}

#[test]
fn a_path_recovers_when_its_route_becomes_long_and_lossy() {
    for rtt in [100 * MS, 202 * MS] {
        let mut link = Bottleneck::new(10.0, 2 * MS, 50 * MS);
        let mut path = Path::new();
        link.run(1, &mut [&mut path]);
        link.rtt = rtt;
        link.loss = 0.01;
        link.run(15, &mut [&mut path]);
        let shares = link.run(10, &mut [&mut path]);
        assert!(shares[0] > 0.5, "{rtt:?}: {shares:?}");
    }
}

#[test]
fn reordering_is_no_congestion() {
    for (scatter, late) in [(20, 0.0), (40, 0.0), (0, 0.05)] {
        let mut link = Bottleneck::new(20.0, 40 * MS, 50 * MS);
        link.scatter = scatter * MS;
        link.late = (late, 15 * MS);
        let shares = link.run(10, &mut [&mut Path::new()]);
        assert!(shares[0] > 0.8, "{scatter} ms, {late}: {shares:?}");
    }
}

/// The queue never overflows, so each reduction is needless.
#[test]
fn a_false_loss_is_undone() {
    let mut link = Bottleneck::new(100.0, 80 * MS, 1000 * MS);
    link.late = (0.01, 30 * MS);
    let mut path = Path::new();
    let shares = link.run(3, &mut [&mut path]);
    assert!(path.sender.stats().congestion_events > 0);
    assert!(link.drop_rate() == 0.0);
    assert!(shares[0] > 0.5, "{shares:?}");
}

#[test]
fn late_packets_do_not_make_the_losses_of_a_short_queue_look_random() {
    for rtt in [20, 40, 80] {
        let mut link = Bottleneck::new(20.0, rtt * MS, 3 * MS);
        link.late = (0.01, 10 * MS);
        let shares = link.run(20, &mut [&mut Path::new(), &mut Cubic::new()]);
        assert!(shares[1] > 1.0 / 3.0, "{rtt} ms: {shares:?}");
    }
}

#[test]
fn a_path_fills_a_route_that_has_become_longer() {
    let mut link = Bottleneck::new(30.0, 20 * MS, 50 * MS);
    let mut path = Path::new();
    link.run(2, &mut [&mut path]);
    link.rtt = 300 * MS;
    link.run(10, &mut [&mut path]);
    let shares = link.run(20, &mut [&mut path]);
    assert!(shares[0] > 0.6, "{shares:?}");
}

#[test]
fn only_an_idle_minute_lets_a_path_start_anew() {
    for (idle, starts_anew) in [(50, false), (70, true)] {
        let mut link = Bottleneck::new(5.0, 80 * MS, 50 * MS);
        let mut path = Path::new();
        link.run(5, &mut [&mut path]);
        link.rate = 100.0;
        path.is_idle = true;
        link.run(idle, &mut [&mut path]);
        path.is_idle = false;
        let shares = link.run(4, &mut [&mut path]);
        assert_eq!(shares[0] > 0.5, starts_anew, "after {idle} s: {shares:?}");
    }
}

/// With Reno's growth, a path gets 2 % of this link.
#[test]
fn a_path_does_not_yield_for_ever_to_the_queue_of_another_flow() {
    let mut link = Bottleneck::new(20.0, 80 * MS, 500 * MS);
    let flows: &mut [&mut dyn Flow] = &mut [&mut Path::new(), &mut Cubic::new()];
    link.run(25, flows);
    let shares = link.run(40, flows);
    assert!(shares[0] > 0.08 && shares[1] > 1.0 / 3.0, "{shares:?}");
}

/// The baselines are CUBIC's shares beside ten paths with Reno's growth.
#[test]
fn the_paths_of_a_node_share_their_growth() {
    for (rate, queue, baseline) in [(100.0, 50, 0.2), (20.0, 500, 0.8)] {
        let mut link = Bottleneck::new(rate, 80 * MS, queue * MS);
        let mut paths = Path::of_one_node(10);
        let mut cubic = Cubic::new();
        let mut flows = Vec::from_iter(paths.iter_mut().map(|it| it as &mut dyn Flow));
        flows.push(&mut cubic);
        link.run(25, &mut flows);
        let shares = link.run(20, &mut flows);
        assert!(shares[10] > 0.9 * baseline, "{rate} Mbit/s: {shares:?}");
    }
}

#[test]
fn cubic_keeps_a_third_of_a_route_that_has_become_longer() {
    for queue in [20, 50, 150] {
        let mut link = Bottleneck::new(30.0, 20 * MS, queue * MS);
        let mut path = Path::new();
        link.run(3, &mut [&mut path]);
        link.rtt = 300 * MS;
        link.run(5, &mut [&mut path]);
        let flows: &mut [&mut dyn Flow] = &mut [&mut path, &mut Cubic::new()];
        link.run(20, flows);
        let shares = link.run(60, flows);
        assert!(shares[1] > 1.0 / 3.0, "queue of {queue} ms: {shares:?}");
    }
}

/// Drops all packets for some seconds.
fn interrupt(link: &mut Bottleneck, path: &mut Path, seconds: u32) {
    let loss = mem::replace(&mut link.loss, 1.0);
    link.run(seconds, &mut [path]);
    link.loss = loss;
}

/// The next probe takes up to a second, and slow start about ten round trips.
#[test]
fn a_path_regains_its_rate_after_an_outage() {
    for (rate, rtt, loss, recovery) in
        [(100.0, 80, 0.0, 2), (5.0, 80, 0.0, 2), (20.0, 300, 0.0, 4), (30.0, 80, 0.01, 2)]
    {
        for outages in [&[1][..], &[3], &[8], &[20], &[2, 2, 2]] {
            let mut link = Bottleneck::new(rate, rtt * MS, 50 * MS);
            link.loss = loss;
            let mut path = Path::new();
            link.run(5, &mut [&mut path]);
            let before = link.run(2, &mut [&mut path])[0];
            for &seconds in outages {
                link.run(1, &mut [&mut path]);
                interrupt(&mut link, &mut path, seconds);
            }
            link.run(recovery, &mut [&mut path]);
            let after = link.run(1, &mut [&mut path])[0];
            assert!(after > before / 2.0, "{rate} Mbit/s, {rtt} ms, {outages:?}: {after}");
        }
    }
}

#[test]
fn an_outage_before_the_window_has_grown_does_not_end_slow_start() {
    let mut link = Bottleneck::new(100.0, 80 * MS, 50 * MS);
    let mut path = Path::new();
    path.sender.rtt.update(link.now, link.rtt);
    interrupt(&mut link, &mut path, 3);
    link.run(2, &mut [&mut path]);
    let shares = link.run(2, &mut [&mut path]);
    assert!(shares[0] > 0.5, "{shares:?}");
}

#[test]
fn a_path_does_not_flood_a_link_that_returns_slower() {
    let mut link = Bottleneck::new(100.0, 80 * MS, 50 * MS);
    let mut path = Path::new();
    link.run(3, &mut [&mut path]);
    interrupt(&mut link, &mut path, 3);
    link.rate = 2.0;
    let before = path.sender.stats().sent_packets;
    link.run(10, &mut [&mut path]);
    let sent = path.sender.stats().sent_packets - before;
    // The link carries 2,100 packets in this time.
    assert!((1500..2300).contains(&sent), "{sent}");
}

#[test]
fn jitter_is_no_queue() {
    for (rate, rtt, scatter) in
        [(5.0, 600, 300), (5.0, 100, 300), (5.0, 100, 450), (0.5, 600, 300), (0.5, 100, 600)]
    {
        let mut link = Bottleneck::new(rate, rtt * MS, 200 * MS);
        link.scatter = scatter * MS;
        let mut path = Path::new();
        link.run(10, &mut [&mut path]);
        let shares = link.run(30, &mut [&mut path]);
        assert!(shares[0] > 0.5, "{rate} Mbit/s, {rtt} ms, {scatter} ms: {shares:?}");
    }
}

#[test]
fn jitter_hides_no_queue() {
    for (rate, count, scatter) in [(5.0, 1, 100), (5.0, 1, 300), (1.0, 1, 300), (10.0, 4, 300)] {
        let mut link = Bottleneck::new(rate, 100 * MS, 10_000 * MS);
        link.scatter = scatter * MS;
        let mut paths = Path::of_one_node(count);
        let mut flows = Vec::from_iter(paths.iter_mut().map(|it| it as &mut dyn Flow));
        for _ in 0..60 {
            link.run(1, &mut flows);
            let queue = link.idle_at.saturating_sub(link.now);
            assert!(queue < 400 * MS, "{rate} Mbit/s, {count} paths, {scatter} ms: {queue:?}");
        }
    }
}
