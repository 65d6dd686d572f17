//! Complete nodes on long and lossy links. All times are simulated, and `--nocapture` prints the
//! figures.

use std::time::Duration;

use rumormill_benches::testbed::Testbed;
use rumormill_benches::workloads::{finish, message};
use rumormill_core::cluster::Config;

const MS: Duration = Duration::from_millis(1);

#[test]
fn a_path_shows_its_round_trip_and_its_losses() {
    for loss in [0.0, 0.1] {
        let mut testbed = Testbed::new(2, &Config::default(), 20 * MS, 1);
        testbed.network.loss = loss;
        testbed.send(1, message(1_000_000));
        finish(&mut testbed);
        let sender = testbed.endpoint(1);
        let path = sender.path_stats(testbed.endpoint(0).id()).expect("it has carried data");
        assert_eq!(path.min_rtt, Some(40 * MS));
        let share = path.retransmissions as f64 / path.sent_packets as f64;
        assert!((loss / 2.0..=loss * 2.0).contains(&share), "{path:?}");
        assert_eq!(path.congestion_events > 0, loss > 0.0);
        assert_eq!(sender.metrics().retransmissions, path.retransmissions);
        assert_eq!(sender.metrics().congestion_events, path.congestion_events);
    }
}
