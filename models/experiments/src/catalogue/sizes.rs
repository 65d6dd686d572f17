//! The catalogue entries for the experiments on estimating the size of a cluster.
//!
//! Each entry declares the parameters that `rumormill simulate` accepts, and builds the experiment
//! from their values.

use rumormill_engine::experiments::Parameter;

use super::overlays::{network, with_network};
use super::{BuiltinExperiment, VIEW, nodes};
use crate::{Averaging, Counting, Order, Sampler, Sampling, Tours};

pub(super) fn all() -> Vec<BuiltinExperiment> {
    vec![averaging(), counting(), sampling(), sampling_walks(), tours()]
}

fn averaging() -> BuiltinExperiment {
    let parameters = vec![
        nodes(1_000_000),
        Parameter::whole(
            "order",
            "the nodes that begin exchanges: each one (0), random pairs (1) or two matchings (2)",
            0,
            (0, 2),
        ),
        Parameter::whole("cycles", "the number of cycles", 8, (1, 20)),
    ];
    let about = "nodes average values in sequential exchanges";
    BuiltinExperiment::new("averaging", about, parameters, |settings| {
        Ok(Box::new(Averaging {
            nodes: settings.whole("nodes"),
            order: match settings.whole("order") {
                0 => Order::Turns,
                1 => Order::Pairs,
                _ => Order::Matchings,
            },
            cycles: settings.whole("cycles"),
        }))
    })
}

fn counting() -> BuiltinExperiment {
    let parameters = with_network([
        nodes(1_000_000),
        VIEW,
        Parameter::whole(
            "tries",
            "the maximum number of times that an unanswered request is sent",
            8,
            (1, 100),
        ),
    ]);
    let about =
        "a cluster estimates its size by averaging; each node gets an interval for the size";
    BuiltinExperiment::new("counting", about, parameters, |settings| {
        Ok(Box::new(Counting {
            nodes: settings.whole("nodes"),
            view: settings.whole("view"),
            network: network(settings)?,
            tries: settings.whole("tries") as u8,
        }))
    })
}

const COLLISIONS: Parameter = Parameter::whole(
    "collisions",
    "the number of collisions that end the sampling",
    100,
    (1, 1000),
);

const CONFIDENCE: Parameter = Parameter {
    least: 0.01,
    greatest: 0.9999,
    ..Parameter::probability("confidence", "the confidence of the interval, from 0 to 1", 0.95)
};

fn sampling() -> BuiltinExperiment {
    let parameters = vec![nodes(1_000_000), COLLISIONS, CONFIDENCE];
    let about = "an interval for the size from the collisions among uniform samples";
    BuiltinExperiment::new("sampling", about, parameters, |settings| {
        Ok(Box::new(Sampling {
            nodes: settings.whole("nodes"),
            collisions: settings.whole("collisions") as u16,
            confidence: settings.number("confidence"),
            sampler: Sampler::Ideal,
        }))
    })
}

fn sampling_walks() -> BuiltinExperiment {
    let parameters = with_network([nodes(100_000), VIEW, COLLISIONS, CONFIDENCE]);
    let about = "an interval for the size from the collisions among the ends of random walks, while views are shuffled";
    BuiltinExperiment::new("sampling-walks", about, parameters, |settings| {
        let (view, network) = (settings.whole("view"), network(settings)?);
        Ok(Box::new(Sampling {
            nodes: settings.whole("nodes"),
            collisions: settings.whole("collisions") as u16,
            confidence: settings.number("confidence"),
            sampler: Sampler::Walks { view, network },
        }))
    })
}

fn tours() -> BuiltinExperiment {
    let parameters = vec![
        nodes(1_000_000),
        Parameter::whole("mean-degree", "the number of links of a node on average", 10, (2, 16)),
    ];
    let about = "an estimate of the size from the inverse degrees on a walk back to its origin";
    BuiltinExperiment::new("tours", about, parameters, |settings| {
        let (nodes, links) = (settings.whole("nodes"), settings.whole("mean-degree"));
        Ok(Box::new(Tours { nodes, links }))
    })
}
