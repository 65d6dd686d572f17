//! Tests congestion control and pacing on a simulated link. The seed is fixed, so each test has the
//! same result in every run.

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
    let mut link = Bottleneck::new(20.0, 20 * MS, 10_000 * MS);
    let mut paths = [(); 2].map(|()| Path::new());
    for _ in 0..60 {
        link.run(1, &mut paths.each_mut().map(|it| it as &mut dyn Flow));
        assert!(link.idle_at < link.now + 250 * MS, "at {:?}", link.now);
    }
    assert!(link.drop_rate() == 0.0);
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
