//! The catalogue entries for the experiments on delivery confirmation.
//!
//! Each entry declares the parameters that `rumormill simulate` accepts, and builds the experiment
//! from their values.

use rumormill_contract::Bias;
use rumormill_engine::experiments::Parameter;

use super::{BuiltinExperiment, LOSS, Settings, below_one, in_millionths, latency, nodes};
use crate::{Calibration, Delivery, OVERLAY_PERIOD};

pub(super) fn all() -> Vec<BuiltinExperiment> {
    vec![calibration(), delivery()]
}

const CRASHED: Parameter =
    below_one("crashed", "the share of the nodes that has crashed unnoticed, from 0 to 1", 0.0);
const SHARE: Parameter =
    Parameter::probability("share", "the share of the nodes that must have the message", 0.5);
const DOUBT: Parameter = below_one(
    "doubt",
    "the error probability: how often a confirmation may overstate delivery",
    0.05,
);

fn crashed(settings: &Settings<'_>) -> u32 {
    (settings.number("crashed") * settings.number("nodes")) as u32
}

fn requirement(settings: &Settings<'_>) -> (Bias, Bias) {
    (in_millionths(settings.number("share")), in_millionths(settings.number("doubt")))
}

fn calibration() -> BuiltinExperiment {
    let parameters = vec![nodes(1_000_000), LOSS, CRASHED, SHARE, DOUBT];
    let about = "how often a confirmation by a random sample overstates delivery";
    BuiltinExperiment::new("calibration", about, parameters, |settings| {
        let (nodes, loss) = (settings.whole("nodes"), settings.loss());
        Ok(Box::new(Calibration::new(nodes, crashed(settings), loss, requirement(settings))))
    })
}

fn delivery() -> BuiltinExperiment {
    let latency = latency(OVERLAY_PERIOD as u32);
    let share = Parameter { default: 1.0, ..SHARE };
    let doubt = Parameter { default: 0.0, ..DOUBT };
    let parameters = vec![nodes(1_000_000), LOSS, latency, CRASHED, share, doubt];
    let about = "a node broadcasts a message and confirms its delivery; planned and measured cost";
    BuiltinExperiment::new("delivery", about, parameters, |settings| {
        let time = (settings.number("latency") * OVERLAY_PERIOD as f64).round() as u64;
        let network = (settings.loss(), time);
        let (nodes, crashed) = (settings.whole("nodes"), crashed(settings));
        Ok(Box::new(Delivery::new(nodes, crashed, network, requirement(settings))?))
    })
}
