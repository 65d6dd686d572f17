//! The catalogue entries for the experiments on searching an overlay for a replicated item.
//!
//! Each entry declares the parameters that `rumormill simulate` accepts, and builds the experiment
//! from their values.

use rumormill_contract::MAX_FANOUT;
use rumormill_engine::experiments::Parameter;
use rumormill_protocols::analysis::recall::Limits;
use rumormill_protocols::protocols::search::Mode;

use super::{BuiltinExperiment, LOSS, Settings, VIEW, nodes};
use crate::{PlannedFlood, SearchSetting, Searches, Topology};

pub(super) fn all() -> Vec<BuiltinExperiment> {
    vec![flood(), rings(), walkers(), planned()]
}

const DEGREE: Parameter = Parameter::whole(
    "degree",
    "the number of neighbours to which a node forwards a query",
    7,
    (1, MAX_FANOUT as u32),
);

const RECALL: Parameter = Parameter::probability(
    "recall",
    "the target share of the nodes with the item that are found, from 0 to 1",
    0.9,
);

const PROBABILITY: Parameter = Parameter::probability(
    "probability",
    "the target probability of this recall, from 0 to 1",
    0.95,
);

fn hops(name: &'static str, about: &'static str, default: u32) -> Parameter {
    Parameter::whole(name, about, default, (1, u8::MAX.into()))
}

/// The parameters that describe the searched cluster. The arguments are their default values. For
/// `links`, the default is also the minimum.
fn cluster_parameters(view: u32, replicated: f64, links: u32) -> [Parameter; 5] {
    [
        Parameter { least: 3.0, ..nodes(1_000_000) },
        Parameter { default: view.into(), ..VIEW },
        Parameter::whole(
            "links",
            "the kind of views: a random regular graph (0), drawn with one-way links (1), shuffled by CYCLON (2)",
            links,
            (links, 2),
        ),
        Parameter::probability(
            "replicated",
            "the share of the nodes that has the item, from 0 to 1",
            replicated,
        ),
        LOSS,
    ]
}

fn search_setting(settings: &Settings<'_>) -> SearchSetting {
    SearchSetting {
        nodes: settings.whole("nodes"),
        view: settings.whole("view"),
        known: match settings.whole("links") {
            0 => Topology::Mutually,
            1 => Topology::Drawn,
            _ => Topology::Shuffled,
        },
        replicated: settings.number("replicated"),
        loss: settings.loss(),
    }
}

fn searches(
    name: &'static str,
    about: &'static str,
    further: &[Parameter],
    mode: fn(&Settings<'_>) -> Mode,
) -> BuiltinExperiment {
    let parameters = [&cluster_parameters(7, 0.01, 0)[..], further].concat();
    BuiltinExperiment::new(name, about, parameters, move |settings| {
        Ok(Box::new(Searches::new(search_setting(settings), mode(settings))?))
    })
}

fn flood() -> BuiltinExperiment {
    let further = [DEGREE, hops("ttl", "the number of hops of a query", 4)];
    searches("flood", "a search by flooding", &further, |settings| Mode::Flood {
        ttl: settings.whole("ttl") as u8,
        degree: settings.whole("degree") as u8,
    })
}

fn rings() -> BuiltinExperiment {
    let further = [
        DEGREE,
        hops("first", "the number of hops of the first ring", 1),
        hops("step", "the number of hops by which rings grow", 1),
        hops("ttl", "the number of hops of the last ring", 4),
        Parameter::whole(
            "enough",
            "the number of found servers that ends a search by rings",
            1,
            (1, u16::MAX.into()),
        ),
    ];
    searches("rings", "a search by flooding in growing rings", &further, |settings| Mode::Rings {
        first: settings.whole("first") as u8,
        step: settings.whole("step") as u8,
        last: settings.whole("ttl") as u8,
        degree: settings.whole("degree") as u8,
        wait: 1,
        enough: settings.whole("enough") as u16,
    })
}

fn walkers() -> BuiltinExperiment {
    let further = [
        hops("walkers", "the number of walkers, each with a copy of the query", 7),
        hops("hops", "the number of hops of each walker", 50),
    ];
    searches("walkers", "a search by random walkers", &further, |settings| Mode::Walk {
        walkers: settings.whole("walkers") as u8,
        hops: settings.whole("hops") as u8,
    })
}

fn planned() -> BuiltinExperiment {
    let degree =
        Parameter { default: MAX_FANOUT as f64, about: "the maximum degree of the plan", ..DEGREE };
    let further =
        [RECALL, PROBABILITY, degree, hops("ttl", "the maximum number of hops of the plan", 10)];
    let parameters = [&cluster_parameters(20, 0.1, 1)[..], &further].concat();
    let about = "a search by flooding that is planned for a target recall";
    BuiltinExperiment::new("flood-planned", about, parameters, |settings| {
        let (ttl, degree) = (settings.whole("ttl") as u8, settings.whole("degree") as u8);
        let requirement = (settings.number("recall"), settings.number("probability"));
        Ok(Box::new(PlannedFlood::new(
            search_setting(settings),
            requirement,
            Limits { ttl, degree },
        )?))
    })
}
