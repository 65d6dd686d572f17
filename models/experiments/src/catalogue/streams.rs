//! The catalogue entry for the experiment on broadcasting a stream of messages. The entry declares
//! the parameters that `rumormill simulate` accepts, and builds the experiment from their values.

use rumormill_engine::experiments::Parameter;

use super::overlays::{network, with_network};
use super::{BuiltinExperiment, nodes};
use crate::Streams;

pub(super) fn all() -> Vec<BuiltinExperiment> {
    let parameters = with_network([
        nodes(1000),
        Parameter::whole("messages", "the number of messages", 10_000, (1, 1_000_000)),
        Parameter::whole("length", "the length of a message, in bytes", 20, (1, 1 << 20)),
        Parameter::whole(
            "pause",
            "the number of periods for which one node is cut off from the start",
            0,
            (0, 1000),
        ),
        Parameter::whole("periods", "the maximum number of periods of a run", 1000, (1, 100_000)),
    ]);
    let about = "one node broadcasts a burst of messages with the stream protocol";
    vec![BuiltinExperiment::new("streams", about, parameters, |settings| {
        Ok(Box::new(Streams {
            nodes: settings.whole("nodes"),
            messages: settings.whole("messages"),
            length: settings.whole("length"),
            network: network(settings)?,
            pause: settings.whole("pause"),
            limit: settings.whole("periods"),
        }))
    })]
}
