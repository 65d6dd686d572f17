//! The catalogue entries for the experiments on overlays, in which each node knows only a few
//! peers: joins, churn, partitions and random walks.
//!
//! Each entry declares the parameters that `rumormill simulate` accepts, and builds the experiment
//! from their values.

use rumormill_contract::Bias;
use rumormill_engine::experiments::Parameter;
use rumormill_engine::simulate::{Bursts, Latency, Loss, Network};
use rumormill_protocols::protocols::random_walk::Mode;

use super::{
    BuiltinExperiment, CRASH, LOSS, Refused, Settings, VIEW, below_one, in_millionths, latency,
    nodes, switch,
};
use crate::{OVERLAY_PERIOD, OverlayChurn, OverlayJoin, OverlayPartition, Walks};

pub(super) fn all() -> Vec<BuiltinExperiment> {
    vec![join(), churn(), partition(), walks()]
}

/// Appends the parameters of the network to an experiment's own parameters.
pub(super) fn with_network(parameters: impl IntoIterator<Item = Parameter>) -> Vec<Parameter> {
    let burst =
        "the mean number of messages of a sender that are lost in a row; 1: losses are independent";
    let network = [
        LOSS,
        Parameter { parts: None, ..Parameter::whole("burst", burst, 1, (1, 1000)) },
        latency(OVERLAY_PERIOD as u32),
        switch("jitter", "whether all latencies are equal (0) or exponentially distributed (1)", 0),
    ];
    parameters.into_iter().chain(network).collect()
}

pub(super) fn network(settings: &Settings<'_>) -> Result<Network, Refused> {
    let mean = (settings.number("latency") * OVERLAY_PERIOD as f64).round() as u64;
    let latency = match settings.whole("jitter") {
        0 => Latency::Constant(mean),
        _ => Latency::Exponential { least: 0, mean_excess: mean },
    };
    Ok(Network { latency, loss: losses(settings)? })
}

/// The loss model for the parameters `loss`, the share of lost messages, and `burst`, the mean
/// length of a burst. A length of 1 stands for independent losses.
fn losses(settings: &Settings<'_>) -> Result<Loss, Refused> {
    let (loss, burst) = (settings.number("loss"), settings.number("burst"));
    if burst == 1.0 {
        return Ok(Loss::Independent(settings.loss()));
    }
    // A two-state Markov chain loses all messages in its bad state, and leaves that state with the
    // probability `1 / burst`. Choose the probability of entering it so that the chain is bad for
    // the share `loss` of the messages.
    let turns_bad = loss / (burst * (1.0 - loss));
    if !(0.0..=1.0).contains(&turns_bad) {
        return Err(Refused::Burst { loss, burst });
    }
    Ok(Loss::Bursty(Bursts {
        turns_bad: in_millionths(turns_bad),
        turns_good: in_millionths(1.0 / burst),
        loss_when_good: Bias::NEVER,
        loss_when_bad: Bias::ALWAYS,
    }))
}

fn periods(about: &'static str, default: u32) -> Parameter {
    Parameter::whole("periods", about, default, (1, 10_000))
}

fn join() -> BuiltinExperiment {
    let parameters = with_network([
        nodes(1_000_000),
        VIEW,
        Parameter::whole(
            "spread",
            "the number of periods within which nodes start",
            10,
            (1, 10_000),
        ),
        periods("the number of periods after the last possible start", 50),
    ]);
    let about = "an overlay forms: the first node is the only seed of all others";
    BuiltinExperiment::new("overlay-join", about, parameters, |settings| {
        Ok(Box::new(OverlayJoin {
            nodes: settings.whole("nodes"),
            view: settings.whole("view"),
            spread: settings.whole("spread"),
            network: network(settings)?,
            periods: settings.whole("periods"),
        }))
    })
}

fn churn() -> BuiltinExperiment {
    let parameters = with_network([
        nodes(1_000_000),
        VIEW,
        below_one(
            "churn",
            "the share of the nodes that stops in a period, and that starts, from 0 to 1",
            0.01,
        ),
        Parameter::probability(
            "graceful",
            "the share of the stopping nodes that sends leave messages, from 0 to 1",
            0.0,
        ),
        periods("the number of periods with churn", 100),
        CRASH,
    ]);
    let about = "an overlay under churn, and then a crash of many nodes at once";
    BuiltinExperiment::new("overlay-churn", about, parameters, |settings| {
        let share = |name| in_millionths(settings.number(name));
        Ok(Box::new(OverlayChurn {
            nodes: settings.whole("nodes"),
            view: settings.whole("view"),
            network: network(settings)?,
            churn: share("churn"),
            graceful: share("graceful"),
            periods: settings.whole("periods"),
            crash: share("crash"),
        }))
    })
}

fn partition() -> BuiltinExperiment {
    let parameters = with_network([
        nodes(1_000_000),
        VIEW,
        Parameter::whole(
            "split",
            "the number of periods in which the network is partitioned",
            4,
            (1, 10_000),
        ),
        Parameter::share("side", "the share of the nodes on the first side, from 0 to 1", 0.5),
        periods("the number of periods after the partition", 50),
    ]);
    let about = "an overlay on a network that is partitioned for a while";
    BuiltinExperiment::new("overlay-partition", about, parameters, |settings| {
        Ok(Box::new(OverlayPartition {
            nodes: settings.whole("nodes"),
            side: side(settings),
            view: settings.whole("view"),
            network: network(settings)?,
            split: settings.whole("split"),
            periods: settings.whole("periods"),
        }))
    })
}

/// The number of nodes on the first side of the partition. Each side gets at least one node.
fn side(settings: &Settings<'_>) -> u32 {
    let nodes = settings.whole("nodes");
    let side = (settings.number("side") * f64::from(nodes)).round() as u32;
    side.clamp(1, nodes - 1)
}

fn walks() -> BuiltinExperiment {
    let parameters = with_network([
        nodes(100_000),
        VIEW,
        Parameter::whole("distance", "the length of a walk in hops", 8, (1, 64)),
        switch(
            "metropolis",
            "whether walks are plain (0) or follow Metropolis and Hastings (1)",
            0,
        ),
        periods("the number of periods in which views are shuffled before", 50),
        Parameter::whole(
            "walks",
            "the number of walks that each node begins in a period",
            8,
            (1, 16),
        ),
    ]);
    let about = "the distribution of the ends of random walks on an overlay";
    BuiltinExperiment::new("walks", about, parameters, |settings| {
        let mode = if settings.whole("metropolis") == 1 { Mode::Metropolis } else { Mode::Plain };
        Ok(Box::new(Walks {
            nodes: settings.whole("nodes"),
            view: settings.whole("view"),
            network: network(settings)?,
            distance: settings.whole("distance") as u8,
            mode,
            periods: settings.whole("periods"),
            walks: settings.whole("walks"),
        }))
    })
}

#[cfg(test)]
mod tests {
    use rumormill_engine::experiments::Point;

    use super::super::find;
    use super::*;

    fn network_at(values: &[(&str, f64)]) -> Result<Network, Refused> {
        let named = find("overlay-join")?;
        let point =
            values.iter().fold(Point::default(), |point, &(name, value)| point.with(name, value));
        network(&Settings { named: &named, point: &point })
    }

    #[test]
    fn losses_have_the_share_and_the_length_of_the_parameters() -> Result<(), Refused> {
        assert_eq!(network_at(&[])?, Network::sound(OVERLAY_PERIOD / 10));
        let independent = network_at(&[("loss", 0.2)])?.loss;
        assert_eq!(independent, Loss::Independent(in_millionths(0.2)));
        let Loss::Bursty(bursts) = network_at(&[("loss", 0.2), ("burst", 5.0)])?.loss else {
            panic!("no bursts");
        };
        let turns = [bursts.turns_bad, bursts.turns_good];
        assert_eq!(turns, [0.05, 0.2].map(in_millionths));
        let refused = network_at(&[("loss", 0.9), ("burst", 2.0)]);
        assert_eq!(refused, Err(Refused::Burst { loss: 0.9, burst: 2.0 }));
        Ok(())
    }

    #[test]
    fn latencies_have_the_mean_of_the_parameter() -> Result<(), Refused> {
        let jittery = network_at(&[("latency", 0.2), ("jitter", 1.0)])?.latency;
        let mean_excess = OVERLAY_PERIOD / 5;
        assert_eq!(jittery, Latency::Exponential { least: 0, mean_excess });
        Ok(())
    }
}
