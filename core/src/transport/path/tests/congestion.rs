//! Tests congestion control and pacing on a simulated link. The seed is fixed, so each test has the
//! same result in every run.

use super::bottleneck::{Bottleneck, Flow, MS, Path};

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
