//! An experiment on how an overlay forms when all nodes join through the same seed node.
//!
//! Each node knows only a few peers, its *view*. The overlay is the graph of all views.

use rumormill_contract::Randomness;
use rumormill_engine::experiments::harness::shape;
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{Load, Moment, Network, Observer};
use rumormill_protocols::protocols::random_walk::{self, Refusal};
use rumormill_protocols::stacks::overlay::{Notice, Overlay};

use super::stats::{OverlayStats, curve, until};
use super::{Conditions, OverlayGroup, SPAN};

/// Nodes start at uniformly random times, and join through the first node, the *seed*. The run ends
/// some periods after the latest possible start.
#[derive(Clone, Copy, Debug)]
pub struct OverlayJoin {
    /// The number of nodes, at least 2.
    pub nodes: u32,
    /// The capacity of a view, at least 1.
    pub view: u32,
    /// The number of periods within which the nodes start, from 1 to 100,000.
    pub spread: u32,
    /// The latency and loss of the network. On its time scale, one protocol period lasts
    /// [`OVERLAY_PERIOD`](crate::OVERLAY_PERIOD).
    pub network: Network,
    /// The number of periods that the run continues after the latest possible start.
    pub periods: u32,
}

/// The first node, the seed of all others.
const SEED: u32 = 0;

impl OverlayJoin {
    /// Chooses random start times for all nodes except the seed, sorted in descending order.
    fn starts(&self, random: &mut impl Randomness) -> Vec<u64> {
        let mut starts: Vec<u64> =
            (1..self.nodes).map(|_| random.below(self.spread * SPAN).into()).collect();
        starts.sort_unstable_by(|one, other| other.cmp(one));
        starts
    }
}

/// Counts the random-walk messages that a node rejected because it had no room for another walk.
/// New nodes use random walks to find neighbours.
#[derive(Default)]
struct RejectedWalks(u64);

impl Observer<Overlay<u32>> for RejectedWalks {
    fn on_notice(&mut self, _: &Moment<'_, Overlay<u32>>, _: u32, notice: &Notice<u32>) {
        let rejected = matches!(
            notice,
            Notice::Walk(random_walk::Notice::Refused { refusal: Refusal::NoRoom, .. })
        );
        self.0 += u64::from(rejected);
    }
}

/// Measurements of a run, with one entry for its start and one for the end of each period.
#[derive(Default)]
struct Timeline {
    history: Vec<OverlayStats>,
    /// The number of views that contain the seed.
    known: Vec<f64>,
    /// The number of messages that the seed has received so far.
    received: Vec<u64>,
    /// The number of messages that were sent so far.
    sent: Vec<u64>,
}

impl Timeline {
    fn take(&mut self, group: &OverlayGroup<(Load, RejectedWalks)>) {
        let nodes = group.group().nodes();
        let known = nodes.filter(|node| node.neighborhood.contains(&SEED)).count();
        self.history.push(group.stats());
        self.known.push(known as f64);
        self.received.push(group.observer.0.received_by(SEED).into());
        self.sent.push(group.tally().sent);
    }
}

/// Turns running totals into counts for each period. The first entry, for the start, is 0.
fn per_period(so_far: &[u64]) -> Vec<f64> {
    let within = so_far.windows(2).map(|pair| (pair[1] - pair[0]) as f64);
    std::iter::once(0.0).chain(within).collect()
}

fn most(values: &[f64]) -> f64 {
    values.iter().copied().fold(0.0, f64::max)
}

impl Experiment for OverlayJoin {
    fn measures(&self) -> Vec<Measure> {
        let mut measures = vec![
            Measure::figure("full", "periods", "from the last start until all views are full"),
            Measure::figure(
                "connected",
                "periods",
                "from the last start until all nodes are connected",
            ),
            Measure::figure("full-views", "share", "full views in the end"),
            Measure::figure("seed", "views", "that contain the seed in the end"),
            Measure::figure("seed-most", "views", "that contain the seed, at most"),
            Measure::figure("seed-load", "messages", "received by the seed in a period, at most"),
            Measure::figure("messages", "messages", "sent by each node in the last period"),
            Measure::figure(
                "crowded",
                "messages",
                "of walks rejected for lack of capacity, for each node",
            ),
        ];
        measures.extend(shape::measures());
        measures.extend([
            Measure::curve("filling", "periods", "share", "full views, of the nodes that started"),
            Measure::curve(
                "largest",
                "periods",
                "share",
                "of these nodes, those in the largest component",
            ),
            Measure::curve("uneven", "periods", "views", "the deviation of the in-degrees"),
            Measure::curve("seed-known", "periods", "views", "that contain the seed"),
            Measure::curve("seed-receives", "periods", "messages", "received by the seed"),
        ]);
        measures
    }

    fn run(&self, seed: u64) -> Outcome {
        let conditions = Conditions::whole(self.view, self.network);
        let mut group = OverlayGroup::founded(conditions, seed, <(Load, RejectedWalks)>::default());
        let mut starts = self.starts(&mut group.random);
        let mut timeline = Timeline::default();
        timeline.take(&group);
        for period in 1..=self.spread + self.periods {
            let end = u64::from(period) * u64::from(SPAN);
            while let Some(start) = starts.pop_if(|start| *start < end) {
                group.run_until(start);
                group.join(vec![SEED]);
            }
            group.run_until(end);
            timeline.take(&group);
        }
        let RejectedWalks(rejected) = group.observer.1;
        let Timeline { history, known, received, sent } = timeline;
        let (received, sent) = (per_period(&received), per_period(&sent));
        let all_started = &history[self.spread as usize..];
        shape::outcome(&group.graph(), self.view, seed)
            .figure("full", until(all_started, |stats| stats.full == Some(1.0)))
            .figure("connected", until(all_started, OverlayStats::is_connected))
            .figure("full-views", history.last().and_then(|stats| stats.full))
            .figure("seed", known.last().copied())
            .figure("seed-most", most(&known))
            .figure("seed-load", most(&received))
            .figure("messages", sent.last().map(|sent| sent / f64::from(self.nodes)))
            .figure("crowded", rejected as f64 / f64::from(self.nodes))
            .curve("filling", curve(&history, |stats| stats.full))
            .curve("largest", curve(&history, |stats| stats.outside.map(|outside| 1.0 - outside)))
            .curve("uneven", curve(&history, |stats| stats.deviation))
            .curve("seed-known", known)
            .curve("seed-receives", received)
    }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::Bias;
    use rumormill_engine::simulate::{Loss, seeded};

    use super::super::LOSSLESS;
    use super::*;

    const SETTING: OverlayJoin =
        OverlayJoin { nodes: 200, view: 10, spread: 5, network: LOSSLESS, periods: 40 };

    #[test]
    fn a_cluster_forms_and_in_the_end_the_seed_is_a_node_like_others() {
        let outcome = SETTING.run(1);
        let figure = |name| outcome.get(name).expect("a figure");
        assert_eq!((figure("full-views"), figure("parts"), figure("connected")), (1.0, 1.0, 0.0));
        assert!(figure("full") <= 10.0);
        assert!(figure("seed-most") > 50.0 && figure("seed") < 20.0);
        let filling = &outcome.curves["filling"];
        assert_eq!((filling.len(), filling.first(), filling.last()), (46, Some(&1.0), Some(&1.0)));
        assert!(filling[1] < 0.5);
    }

    /// In each period, an average node sends 22 messages: ten pings, ten answers to pings, one
    /// request to exchange view entries, and one answer to such a request.
    #[test]
    fn at_rest_a_node_sends_two_messages_for_each_neighbour_and_two_for_exchanges() {
        let outcome = SETTING.run(1);
        let messages = outcome.get("messages").expect("a figure");
        assert!((messages - 22.0).abs() < 0.5, "{messages}");
        let receives = &outcome.curves["seed-receives"];
        assert_eq!(outcome.get("seed-load"), Some(most(receives)));
        assert!(receives[0] == 0.0 && receives[5] > receives[45]);
    }

    /// Every new node begins its random walks at the seed. So if many nodes start at once, the seed
    /// runs out of room for walks.
    #[test]
    fn with_many_starts_at_once_some_walks_are_rejected() {
        let few = OverlayJoin { nodes: 5, ..SETTING };
        let [few, many] = [few, SETTING].map(|setting| setting.run(1).get("crowded"));
        assert_eq!(few, Some(0.0));
        assert!(many > few, "{many:?}");
    }

    #[test]
    fn if_all_messages_are_lost_the_seed_stays_the_only_neighbour() {
        let loss = Loss::Independent(Bias::ALWAYS);
        let outcome = OverlayJoin { network: Network { loss, ..LOSSLESS }, ..SETTING }.run(1);
        let figures = ["full", "full-views", "greatest"].map(|name| outcome.get(name));
        assert_eq!(figures[..2], [None, Some(0.0)]);
        assert!(figures[2].is_some_and(|greatest| greatest <= 199.0));
        assert_eq!(outcome.get("seed-load"), Some(0.0));
    }

    /// The mean of 10,000 uniform times within 4 periods is 2 periods with a standard error of
    /// 0.0116: a false alarm has a probability below 2e-5.
    #[test]
    fn starts_are_uniform_and_sorted() {
        let mut random = seeded(1);
        let starts = OverlayJoin { nodes: 10_001, spread: 4, ..SETTING }.starts(&mut random);
        assert!(starts.is_sorted_by(|later, earlier| later >= earlier));
        let mean = starts.iter().sum::<u64>() as f64 / 10_000.0 / f64::from(SPAN);
        assert!((mean - 2.0).abs() < 0.05, "{mean}");
    }
}
