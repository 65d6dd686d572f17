//! An experiment on the Sample & Collide size estimator, with either ideal samples or random walks.
//! It measures the bias of the estimate, and how often the confidence interval contains the true
//! size.

use rumormill_contract::{Effect, Effects, Event, Neighborhood, Node, Randomness, Ticks};
use rumormill_core::cluster::Config;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{Moment, Network, Observer, seeded};
use rumormill_protocols::analysis::size::sampled;
use rumormill_protocols::protocols::random_walk;
use rumormill_protocols::protocols::sample_and_collide::{
    Notice, Request, SampleAndCollide as Machine, Settings,
};
use rumormill_protocols::stacks::overlay;

use super::overlay::{Conditions, MIXING, OverlayGroup};

/// A node samples random members until it has seen enough *collisions*: samples of a member that
/// was sampled before.
#[derive(Clone, Copy, Debug)]
pub struct Sampling {
    /// The number of nodes, at least 1.
    pub nodes: u32,
    /// The number of collisions that end the sampling, at least 1.
    pub collisions: u16,
    /// The confidence of the interval, between 0 and 1.
    pub confidence: f64,
    /// The source of the samples.
    pub sampler: Sampler,
}

/// The source of the samples.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Sampler {
    /// Uniform draws among all nodes.
    Ideal,
    /// Each sample is the node at which a random walk ends. One node starts a few walks in each
    /// period, while the overlay keeps shuffling its links. This needs at least two nodes. If too
    /// many walks fail, there is no estimate.
    Walks {
        /// The capacity of a view, at least 1.
        view: u32,
        /// The latency and loss of the network. On its time scale, one protocol period lasts
        /// [`OVERLAY_PERIOD`](crate::OVERLAY_PERIOD).
        network: Network,
    },
}

impl Sampling {
    /// Returns the number of samples and of collisions among them, or `None` if the estimator gives
    /// up.
    fn sample(&self, seed: u64) -> Option<(u32, u16)> {
        let mut random = seeded(seed);
        match self.sampler {
            Sampler::Ideal if self.nodes == 1 => self.until_enough(|| Some(0)),
            Sampler::Ideal => self.until_enough(|| Some(random.below(self.nodes))),
            Sampler::Walks { view, network } => {
                let conditions = Conditions::whole(view, network);
                let mut walks = Walks::begin(self.nodes, conditions, seed);
                self.until_enough(|| walks.next())
            }
        }
    }

    /// Calls `sample` until enough samples collide. `sample` returns `None` for a failed walk.
    fn until_enough(&self, mut sample: impl FnMut() -> Option<u32>) -> Option<(u32, u16)> {
        let settings = Settings {
            period: Ticks(1),
            collisions: self.collisions,
            walks: 1,
            seen: u16::MAX,
            failures: defaults().failures,
        };
        let mut node = Node::new(Neighborhood::of(0, []), Machine::new(settings));
        // The seed is irrelevant, because the estimator uses no random numbers of its own.
        let mut random = seeded(0);
        let mut effects = Effects::new();
        node.handle(Event::Request(Request::Estimate), &mut random, &mut effects);
        while node.protocol.drawn().is_some() {
            let request = sample().map_or(Request::Lost, Request::Sampled);
            node.handle(Event::Request(request), &mut random, &mut effects);
        }
        effects.iter().find_map(|effect| match effect {
            Effect::Notify(Notice::Collided { samples, collisions }) => Some((samples, collisions)),
            _ => None,
        })
    }
}

/// The default sampling settings of a real node: how many walks begin in each period, and how many
/// may fail.
fn defaults() -> Settings {
    Config::default().census().sampling
}

/// An overlay in which node 0 starts random walks to draw samples.
struct Walks(OverlayGroup<Ends>);

/// The endpoints of finished walks, waiting to be used as samples. `None` stands for a failed walk.
#[derive(Default)]
struct Ends(Vec<Option<u32>>);

impl Observer<overlay::Overlay<u32>> for Ends {
    fn on_notice(
        &mut self,
        _: &Moment<'_, overlay::Overlay<u32>>,
        node: u32,
        notice: &overlay::Notice<u32>,
    ) {
        match notice {
            overlay::Notice::Walk(random_walk::Notice::Ended { at, .. }) if node == 0 => {
                self.0.push(Some(*at));
            }
            overlay::Notice::Walk(random_walk::Notice::Failed { .. }) if node == 0 => {
                self.0.push(None);
            }
            _ => {}
        }
    }
}

impl Walks {
    fn begin(nodes: u32, conditions: Conditions, seed: u64) -> Self {
        let mut group = OverlayGroup::random(nodes, conditions, seed, Ends::default());
        group.periods(MIXING);
        Self(group)
    }

    /// The node at which the next walk ends; `None` if that walk fails. Runs the overlay, with new
    /// walks in each period, until a result is available.
    fn next(&mut self) -> Option<u32> {
        loop {
            if let Some(end) = self.0.observer.0.pop() {
                return end;
            }
            for _ in 0..defaults().walks {
                self.0.request(0, overlay::Request::random_node(overlay::FIRST_TAG));
            }
            self.0.periods(1);
        }
    }
}

impl Experiment for Sampling {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("likely", "", "the estimate, divided by the size"),
            Measure::figure("square", "", "the square of its error, divided by that of the size"),
            Measure::figure("simple", "", "the simpler estimate C²/2l, divided by the size"),
            Measure::figure("samples", "samples", "drawn"),
            Measure::event("holds", "the interval contains the size"),
            Measure::figure("low", "", "its lower end, divided by the size"),
            Measure::figure("high", "", "its upper end, divided by the size"),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let size = f64::from(self.nodes);
        let Some((samples, collisions)) = self.sample(seed) else { return Outcome::default() };
        let simple = f64::from(samples) * f64::from(samples) / (2.0 * f64::from(collisions));
        let outcome = Outcome::default()
            .figure("samples", f64::from(samples))
            .figure("simple", simple / size);
        let Some(ours) = sampled(samples, collisions.into(), self.confidence) else {
            return outcome;
        };
        let contains_size = ours.low <= self.nodes.into()
            && ours.high.is_none_or(|high| u64::from(self.nodes) <= high);
        let likely = ours.likely / size;
        outcome
            .figure("likely", likely)
            .figure("square", (likely - 1.0) * (likely - 1.0))
            .event("holds", contains_size)
            .figure("low", ours.low as f64 / size)
            .figure("high", ours.high.map(|high| high as f64 / size))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocols::overlay::LOSSLESS;

    /// Tests small clusters, in which the samples cover much of the cluster.
    ///
    /// At a confidence of 0.9, we expect at least 270 of 300 intervals to contain the true size.
    /// The test demands 240, which is more than five standard deviations lower. Correct code fails
    /// with a probability below 1e-6. The seeds are fixed.
    #[test]
    fn intervals_contain_the_size_as_often_as_they_promise() {
        for (nodes, collisions) in [(5, 20), (50, 3), (200, 20)] {
            let sampler = Sampler::Ideal;
            let sampling = Sampling { nodes, collisions, confidence: 0.9, sampler };
            let held = (0..300).filter(|&seed| sampling.run(seed).get("holds") == Some(1.0));
            let held = held.count();
            assert!(held >= 240, "{nodes} {collisions}: {held}");
        }
    }

    /// Reproduces figure A18 of docs/evidence/validation.md on a smaller cluster.
    /// The mean of 300 estimates has a deviation below 0.02.
    #[test]
    fn the_estimate_is_unbiased_and_the_simple_one_is_not() {
        let sampler = Sampler::Ideal;
        let sampling = Sampling { nodes: 1000, collisions: 20, confidence: 0.9, sampler };
        let mean = |figure: &str| {
            let value = |seed| sampling.run(seed).get(figure).unwrap_or(f64::NAN);
            (0..300).map(value).sum::<f64>() / 300.0
        };
        assert!((mean("likely") - 1.0).abs() < 0.08, "{}", mean("likely"));
        assert!(mean("simple") > mean("likely") + 0.03);
    }

    /// With two nodes, walks of a fixed length would all end at the same node, so the lengths must
    /// vary.
    #[test]
    fn walks_find_both_of_two() {
        let sampler = Sampler::Walks { view: 10, network: LOSSLESS };
        let outcome = Sampling { nodes: 2, collisions: 20, confidence: 0.9, sampler }.run(1);
        assert_eq!((outcome.get("low"), outcome.get("high")), (Some(1.0), Some(1.0)));
    }

    /// In a small cluster, walks are far from uniform samples. The estimate must still be roughly
    /// right.
    #[test]
    fn walks_give_an_estimate_too() {
        let sampler = Sampler::Walks { view: 10, network: LOSSLESS };
        let sampling = Sampling { nodes: 100, collisions: 20, confidence: 0.9, sampler };
        let likely: Vec<f64> =
            (0..10).filter_map(|seed| sampling.run(seed).get("likely")).collect();
        let mean = likely.iter().sum::<f64>() / 10.0;
        // The mean of ten estimates has a standard deviation of 0.07. The tolerance is five times
        // that.
        assert!(likely.len() == 10 && (0.65..1.35).contains(&mean), "{likely:?}");
    }
}
