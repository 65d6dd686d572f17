//! The catalogue entries for the experiments on membership and failure detection.
//!
//! Each entry declares the parameters that `rumormill simulate` accepts, and builds the experiment
//! from their values.

use rumormill_engine::experiments::Parameter;
use rumormill_engine::simulate::Loss;

use super::overlays::{network, with_network};
use super::{BuiltinExperiment, LOSS, below_one, in_millionths, latency, nodes};
use crate::protocols::cluster::Cluster;
use crate::{Membership, OVERLAY_PERIOD, Probes};

pub(super) fn all() -> Vec<BuiltinExperiment> {
    vec![membership(), probes(), cluster()]
}

fn membership() -> BuiltinExperiment {
    let parameters = with_network([
        nodes(5000),
        Parameter::whole(
            "spread",
            "the number of periods within which nodes start",
            10,
            (1, 10_000),
        ),
        below_one("crash", "the share of the nodes that crashes in the end, from 0 to 1", 0.3),
        Parameter::whole(
            "periods",
            "the maximum number of periods until all lists are equal",
            200,
            (1, 10_000),
        ),
    ]);
    let about =
        "nodes join through the first one until all have the same list, and then many crash";
    BuiltinExperiment::new("membership", about, parameters, |settings| {
        Ok(Box::new(Membership {
            nodes: settings.whole("nodes"),
            spread: settings.whole("spread"),
            network: network(settings)?,
            crash: in_millionths(settings.number("crash")),
            limit: settings.whole("periods"),
        }))
    })
}

fn probes() -> BuiltinExperiment {
    let parameters = vec![
        nodes(5000),
        Parameter::whole("helpers", "the number of members that probe indirectly", 3, (0, 16)),
        LOSS,
        Parameter::whole(
            "periods",
            "the number of periods in which false alarms are counted",
            20,
            (1, 10_000),
        ),
    ];
    let about = "members probe each other by the rules of SWIM; in the end one crashes";
    BuiltinExperiment::new("probes", about, parameters, |settings| {
        Ok(Box::new(Probes {
            nodes: settings.whole("nodes"),
            helpers: settings.whole("helpers") as u8,
            loss: settings.loss(),
            periods: settings.whole("periods"),
        }))
    })
}

fn cluster() -> BuiltinExperiment {
    let nodes = Parameter { default: 100.0, ..nodes(5000) };
    let latency = Parameter { default: 0.001, ..latency(OVERLAY_PERIOD as u32) };
    let about = "nodes with the default Standard stack join, confirm a message, and detect a crash";
    BuiltinExperiment::new("cluster", about, vec![nodes, LOSS, latency], |settings| {
        Ok(Box::new(Cluster {
            nodes: settings.whole("nodes"),
            loss: Loss::Independent(settings.loss()),
            latency: settings.number("latency"),
        }))
    })
}
