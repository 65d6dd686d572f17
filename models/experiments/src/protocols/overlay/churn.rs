//! An experiment on an overlay under churn, followed by a crash of many nodes at once. A *view* is
//! a node's list of neighbours, and a *dead link* is a view entry for a stopped node.

use rumormill_contract::Bias;
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::Network;

use super::leaves::LeaveCounter;
use super::stats::{OverlayStats, curve, until};
use super::{Conditions, MIXING, OverlayGroup, SPAN};

/// Nodes leave and join for some periods. Then a share of the nodes crashes at once. The survivors
/// run until all views are full again and no link is dead.
#[derive(Clone, Copy, Debug)]
pub struct OverlayChurn {
    /// The number of nodes at the start, at least 2.
    pub nodes: u32,
    /// The capacity of a view, at least 1.
    pub view: u32,
    /// The latency and loss of the network. On its time scale, one protocol period lasts
    /// [`OVERLAY_PERIOD`](crate::OVERLAY_PERIOD).
    pub network: Network,
    /// The churn rate. In each period, each node stops with this probability. New nodes start at
    /// the same average rate.
    pub churn: Bias,
    /// The probability that a node sends leave messages before it stops.
    pub graceful: Bias,
    /// The number of periods with churn.
    pub periods: u32,
    /// The share that crashes after the churn.
    pub crash: Bias,
}

/// The maximum number of periods after the crash. If the overlay has not healed by then, the run
/// ends.
const LIMIT: usize = 100;

/// A membership change.
enum ChurnEvent {
    /// This node stops.
    Stop(u32),
    /// A new node starts.
    Start,
}

impl OverlayChurn {
    /// Chooses the random stops and starts of the period that begins now. A node never stops in the
    /// period in which it starts.
    fn events(&self, group: &mut OverlayGroup<LeaveCounter>) -> Vec<(u64, ChurnEvent)> {
        let alive: Vec<u32> = group.group().nodes().map(|node| node.me()).collect();
        let mut events = Vec::new();
        for peer in alive {
            for event in [ChurnEvent::Stop(peer), ChurnEvent::Start] {
                if self.churn.happens(&mut group.random) {
                    events.push((group.some_time(), event));
                }
            }
        }
        events.sort_by_key(|&(time, _)| time);
        events
    }

    /// A period with churn.
    fn period(&self, group: &mut OverlayGroup<LeaveCounter>) {
        let end = group.now() + u64::from(SPAN);
        for (time, event) in self.events(group) {
            group.run_until(time);
            match event {
                ChurnEvent::Stop(peer) => self.stop(peer, group),
                ChurnEvent::Start => {
                    let seeds = group.seeds();
                    group.join(seeds);
                }
            }
        }
        group.run_until(end);
    }

    fn stop(&self, peer: u32, group: &mut OverlayGroup<LeaveCounter>) {
        if self.graceful.happens(&mut group.random) {
            group.leave(peer);
        } else {
            group.crash(peer);
        }
    }

    /// Runs until the overlay has healed after the crash.
    fn heal(group: &mut OverlayGroup<LeaveCounter>) -> Vec<OverlayStats> {
        let mut history = vec![group.stats()];
        while !history.last().is_some_and(OverlayStats::is_sound) && history.len() <= LIMIT {
            group.periods(1);
            history.push(group.stats());
        }
        history
    }
}

impl Experiment for OverlayChurn {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("dead-links", "share", "dead links, in the second half of the churn"),
            Measure::figure("empty-places", "share", "empty slots in views, in that time"),
            Measure::figure(
                "outside-most",
                "share",
                "nodes outside the largest component, at most",
            ),
            Measure::figure(
                "told",
                "share",
                "of the nodes with a leaving node in view, those that get its leave message",
            ),
            Measure::figure("unremembered", "share", "pings whose senders are not remembered"),
            Measure::figure("alive", "nodes", "alive before the crash"),
            Measure::figure("forgotten", "periods", "from the crash until no link is dead"),
            Measure::figure("sound", "periods", "until all views are full again as well"),
            Measure::figure(
                "outside-end",
                "share",
                "nodes outside the largest component in the end",
            ),
            Measure::event("whole", "all nodes are connected in the end"),
            Measure::curve("dead", "periods", "share", "dead links during the churn"),
            Measure::curve("missing", "periods", "share", "empty slots in views during the churn"),
            Measure::curve("outside", "periods", "share", "nodes outside the largest component"),
            Measure::curve("uneven", "periods", "views", "the deviation of the in-degrees"),
            Measure::curve("dead-after", "periods", "share", "dead links after the crash"),
            Measure::curve("missing-after", "periods", "share", "empty slots after the crash"),
            Measure::curve(
                "outside-after",
                "periods",
                "share",
                "nodes outside the largest component after the crash",
            ),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let conditions = Conditions::whole(self.view, self.network);
        let mut group = OverlayGroup::random(self.nodes, conditions, seed, LeaveCounter::default());
        group.periods(MIXING);
        let mut during = vec![group.stats()];
        for _ in 0..self.periods {
            self.period(&mut group);
            during.push(group.stats());
        }
        let alive = group.group().alive();
        group.crash_share(self.crash);
        let after = Self::heal(&mut group);
        let later = &during[during.len() / 2..];
        let mean = |of: fn(&OverlayStats) -> Option<f64>| {
            let sum: Option<f64> = later.iter().map(of).sum();
            sum.map(|sum| sum / later.len() as f64)
        };
        let worst = during.iter().filter_map(|stats| stats.outside).reduce(f64::max);
        Outcome::default()
            .figure("dead-links", mean(|stats| stats.dead))
            .figure("empty-places", mean(|stats| stats.missing))
            .figure("outside-most", worst)
            .figure("told", group.observer.informed())
            .figure("unremembered", group.observer.forgotten())
            .figure("alive", f64::from(alive))
            .figure("forgotten", until(&after, |stats| stats.dead_links == 0))
            .figure("sound", until(&after, OverlayStats::is_sound))
            .figure("outside-end", after.last().and_then(|stats| stats.outside))
            .event("whole", after.last().is_some_and(OverlayStats::is_connected))
            .curve("dead", curve(&during, |stats| stats.dead))
            .curve("missing", curve(&during, |stats| stats.missing))
            .curve("outside", curve(&during, |stats| stats.outside))
            .curve("uneven", curve(&during, |stats| stats.deviation))
            .curve("dead-after", curve(&after, |stats| stats.dead))
            .curve("missing-after", curve(&after, |stats| stats.missing))
            .curve("outside-after", curve(&after, |stats| stats.outside))
    }
}

#[cfg(test)]
mod tests {
    use super::super::LOSSLESS;
    use super::*;

    fn share(numerator: u32, denominator: u32) -> Bias {
        Bias::new(numerator, denominator).expect("a share")
    }

    fn setting() -> OverlayChurn {
        let (network, graceful) = (LOSSLESS, Bias::NEVER);
        let (churn, crash) = (Bias::NEVER, Bias::NEVER);
        OverlayChurn { nodes: 200, view: 10, network, churn, graceful, periods: 20, crash }
    }

    #[test]
    fn without_churn_nothing_changes() {
        let outcome = setting().run(1);
        let figures = ["dead-links", "empty-places", "outside-most", "forgotten", "sound"];
        assert_eq!(figures.map(|name| outcome.get(name)), [Some(0.0); 5]);
        assert_eq!(outcome.get("told"), None, "no node has left");
        assert_eq!((outcome.get("alive"), outcome.get("whole")), (Some(200.0), Some(1.0)));
        assert_eq!(outcome.curves["dead"].len(), 21);
    }

    #[test]
    fn links_to_a_crashed_half_are_replaced() {
        let outcome = OverlayChurn { crash: share(1, 2), ..setting() }.run(1);
        let figure = |name| outcome.get(name).expect("a figure");
        let dead = &outcome.curves["dead-after"];
        assert!((0.4..0.6).contains(&dead[0]) && dead.last() == Some(&0.0), "{dead:?}");
        assert!(figure("forgotten") > 4.0 && figure("sound") >= figure("forgotten"));
        assert_eq!((figure("alive"), figure("outside-end"), figure("whole")), (200.0, 0.0, 1.0));
    }

    /// In a cluster this small, a view of 20 never fills up. So nodes keep asking for more
    /// neighbours, and the answers may name dead peers. The dead links still vanish, because a node
    /// does not re-add a neighbour after finding it dead.
    #[test]
    fn a_cluster_smaller_than_its_views_removes_all_dead_links() {
        let small = OverlayChurn { nodes: 15, crash: share(1, 5), periods: 1, ..setting() };
        for view in [20, 10] {
            let outcome = OverlayChurn { view, ..small }.run(1);
            assert!(outcome.get("forgotten").is_some_and(|periods| periods < 40.0), "{view}");
        }
    }

    /// In each of 20 periods, a tenth of the 200 nodes stops, and as many new nodes start. A
    /// leaving node tells only the nodes that have pinged it. Other nodes keep a dead link to it
    /// for a while.
    #[test]
    fn leave_messages_avoid_some_dead_links() {
        let churn = share(1, 10);
        let [silent, polite] = [Bias::NEVER, Bias::ALWAYS]
            .map(|graceful| OverlayChurn { churn, graceful, ..setting() }.run(1));
        let dead = |outcome: &Outcome| outcome.get("dead-links").expect("a figure");
        assert!(dead(&silent) > 0.2 && dead(&polite) < 0.85 * dead(&silent), "{}", dead(&polite));
        assert_eq!(silent.get("told"), None);
        assert!(polite.get("told").is_some_and(|told| (0.2..0.9).contains(&told)));
        let alive = silent.get("alive").expect("a figure");
        assert!(alive != 200.0 && (100.0..400.0).contains(&alive), "{alive}");
    }
}
