//! The catalogue entries for the experiments on spreading one rumor by gossip or broadcast.
//!
//! Each entry declares the parameters that `rumormill simulate` accepts, and builds the experiment
//! from their values.

use std::num::NonZeroU16;

use rumormill_contract::MAX_FANOUT;
use rumormill_engine::experiments::{Parameter, Views};
use rumormill_protocols::protocols::periodic_gossip::{
    Mode, Mongering as Variant, Removal, Response,
};

use super::{BuiltinExperiment, LOSS, nodes, switch};
use crate::{Broadcast, Clocks, Gossip, Mongering, Targets};

pub(super) fn all() -> Vec<BuiltinExperiment> {
    let push = "in each round, each informed node sends the rumor to others";
    let pull = "in each round, each node asks others for the rumor";
    let both = "in each round, each node exchanges the rumor with others";
    vec![
        gossip("push", push, Mode::Push),
        gossip("pull", pull, Mode::Pull),
        gossip("push-pull", both, Mode::PushPull),
        clocks("push-clocks", "as `push`, but in periods that are not synchronised", Mode::Push),
        clocks("pull-clocks", "as `pull`, but in periods that are not synchronised", Mode::Pull),
        clocks(
            "push-pull-clocks",
            "as `push-pull`, but in periods that are not synchronised",
            Mode::PushPull,
        ),
        broadcast(
            "infect-and-die",
            "each receiver forwards a message once, to a fixed number of others",
            Parameter {
                default: 4.0,
                least: 0.0,
                about: "the number of targets of a node",
                ..FANOUT
            },
            |fanout| Targets::Fixed(fanout as u8),
        ),
        broadcast(
            "infect-and-die-binomial",
            "each receiver forwards a message once, to each other node with the same probability",
            Parameter {
                parts: None,
                greatest: 16.0,
                ..Parameter::whole("fanout", "the mean number of targets of a node", 4, (0, 16))
            },
            Targets::Binomial,
        ),
        mongering(),
    ]
}

const CRASHED: Parameter = Parameter::whole(
    "crashed",
    "the number of nodes that have crashed before the start",
    0,
    (0, 999_999),
);
const PERIODS: Parameter = Parameter::whole(
    "periods",
    "the maximum number of rounds or periods of a run",
    1000,
    (1, 100_000),
);
const FANOUT: Parameter = Parameter::whole(
    "fanout",
    "the number of targets of a node in a round",
    1,
    (1, MAX_FANOUT as u32),
);

fn gossip(name: &'static str, about: &'static str, mode: Mode) -> BuiltinExperiment {
    let parameters = vec![nodes(1_000_000), FANOUT, LOSS, CRASHED, PERIODS];
    BuiltinExperiment::new(name, about, parameters, move |settings| {
        let fanout = settings.whole("fanout");
        let members = settings.members(Views::Fresh((fanout + 1).min(MAX_FANOUT as u32)))?;
        let limit = settings.whole("periods");
        Ok(Box::new(Gossip::new(mode, Clocks::Lockstep, members, fanout as u8, limit)))
    })
}

fn clocks(name: &'static str, about: &'static str, mode: Mode) -> BuiltinExperiment {
    let parameters = vec![nodes(1_000_000), FANOUT, LOSS, PERIODS];
    BuiltinExperiment::new(name, about, parameters, move |settings| {
        let members = settings.members(Views::Everybody)?;
        let (fanout, limit) = (settings.whole("fanout") as u8, settings.whole("periods"));
        Ok(Box::new(Gossip::new(mode, Clocks::Unsynchronised, members, fanout, limit)))
    })
}

fn mongering() -> BuiltinExperiment {
    let parameters = vec![
        nodes(100_000),
        Parameter::whole(
            "k",
            "the number of useless cycles after which a node stops spreading the rumor",
            1,
            (1, 1000),
        ),
        switch("pull", "whether nodes push the rumor (0) or pull it (1)", 0),
        switch("blind", "whether receivers send feedback (0) or not (1)", 0),
        switch("coin", "whether a counter (0) or a coin (1) ends the spreading", 0),
        switch("reset", "whether a useful cycle resets the counter (1) or not (0)", 1),
        LOSS,
        PERIODS,
    ];
    let about = "nodes spread a rumor until their partners turn out to know it";
    BuiltinExperiment::new("mongering", about, parameters, |settings| {
        let is = |name: &str| settings.whole(name) == 1;
        let k = NonZeroU16::new(settings.whole("k") as u16).unwrap_or(NonZeroU16::MIN);
        let response = if is("blind") { Response::Blind } else { Response::Feedback };
        let removal = match (is("coin"), is("reset")) {
            (true, _) => Removal::Coin,
            (false, true) => Removal::Counter,
            (false, false) => Removal::CounterWithoutReset,
        };
        let variant = Variant { k, response, removal };
        let mode = if is("pull") { Mode::Pull } else { Mode::Push };
        let (nodes, limit) = (settings.whole("nodes"), settings.whole("periods"));
        Ok(Box::new(Mongering::new(mode, variant, nodes, settings.loss(), limit)))
    })
}

fn broadcast(
    name: &'static str,
    about: &'static str,
    fanout: Parameter,
    targets: fn(f64) -> Targets,
) -> BuiltinExperiment {
    let parameters = vec![nodes(1_000_000), fanout, LOSS, CRASHED];
    BuiltinExperiment::new(name, about, parameters, move |settings| {
        let targets = targets(settings.number("fanout"));
        Ok(Box::new(Broadcast::new(settings.members(targets.into())?, targets)))
    })
}
