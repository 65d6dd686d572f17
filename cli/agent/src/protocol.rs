//! The protocol of the control socket, through which the `rumormill` command talks to a running
//! node. The JSON format is stable; these Rust types are not.
//!
//! Each request is one line, which holds a JSON object with one key. The table shows requests on
//! the left, and their responses on the right.
//!
//! ```text
//! {"members":{}}              {"members":[…]}
//! {"status":{}}               {"status":{…}}
//! {"send":{"text":"hello"}}   {"sent":{"origin":"127.0.0.1:7101#1797617858900","sequence":0,"neighbors":2}}
//! {"send":{"text":"hello","wanted":{"share":1,"within_ms":10000}}}
//!                             {"proven":{"outcome":"met","have":3,"of":3,…}}
//! {"keys":{}}                 {"keys":{"members":3,"keys":[{"key":"5e6f7a8b","active":3,…}],"silent":[],…}}
//! {"rotate":{}}               {"rotation":{"key":"5e6f7a8b","members":3,"progress":"accepts",…}}
//! {"forget":{"member":"web-1"}}   {"forgotten":[…]}
//! {"forget_failed":{}}            {"forgotten":[…]}
//! {"events":{}}               {"event":"message",…}, and a line for each further event
//! {"get":{"key":"a"}}         {"value":{"item":{"key":"a","text":"on",…},"synchronized":true}}
//! {"put":{"key":"a","text":"on"}}, {"delete":{"key":"a"}}, {"delete_prefix":{"prefix":"a/"}}, {"import":{"entries":[…]}}
//!                             {"written":{"writes":1,"neighbors":2}}
//! {"list":{"prefix":"a"}}     {"event":"put",…} for each key, and {"event":"end_of_snapshot",…}
//! {"watch":{"prefix":"a"}}    the same, and a line for each change
//! {"publish":{"topic":"a","messages":[{"text":"hi"}]}}   {"published":{"messages":1,"subscribers":2,…}}
//! {"subscribe":{"pattern":"a.*"}}   {"event":"subscribed",…}, and a line for each message and gap
//! {"query":{"name":"a"}}      {"event":"reply",…} for each member, and {"event":"end_of_replies",…}
//! {"stats":{"name":"a"}}      {"stats":{"total":{…},…}}
//! {"tags":{"set":{"a":"b"}}}  {"tags":{"a":"b"}}
//! {"gauges":{"delete":["a"]}}   {"gauges":{}}
//! {"owners":{"key":"a"}}      {"owners":{"placement":"b","shard":17,"owners":[…]}}
//! {"reachability":{}}         {"reachability":{"healthy":true,"conclusion":[…],…}}
//! anything else               {"error":"…"}
//! ```
//!
//! An unknown field is an error. A node thus never silently ignores an option that it does not
//! support.

pub(crate) mod advice;
pub mod confirmation;
pub mod data;
pub mod events;
pub mod freshness;
pub mod gauges;
pub mod keys;
pub mod map;
pub mod placement;
pub mod queries;
pub mod reachability;
mod remedy;
pub mod request;
pub mod seeds;
pub mod selection;
pub mod status;
pub mod text;
pub mod topics;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use confirmation::Proof;
use gauges::Stats;
use keys::{Keys, Rotation};
use map::{Lookup, Written};
use placement::Owners;
use reachability::Reachability;
use status::Member;
use topics::Published;

/// A one-line response to a [request]. The requests `events`, `list`, `watch`, `subscribe` and
/// `query` get a stream of lines instead. `S` is the type of the status document.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Answer<S> {
    Members(Vec<Member>),
    Status(S),
    Sent(Sent),
    Proven(Proof),
    Keys(Keys),
    Rotation(Rotation),
    Forgotten(Vec<Member>),
    Value(Lookup),
    Written(Written),
    Published(Published),
    Stats(Box<Stats>),
    Tags(BTreeMap<String, String>),
    Gauges(BTreeMap<String, f64>),
    Owners(Owners),
    Reachability(Box<Reachability>),
    Error(String),
}

/// Encodes a response or an event as one line of JSON. Characters that a terminal would interpret
/// are escaped.
pub fn line(record: &impl Serialize) -> String {
    let json = serde_json::to_string(record).expect("a record is an object with text keys");
    text::escape_line(json) + "\n"
}

/// The response to an unconfirmed `send`. The node has accepted the message, but other nodes may
/// not have it yet.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Sent {
    /// The sending node, as `ADDRESS#EPOCH`. The epoch tells apart the runs of a node.
    pub origin: String,
    /// The sequence number of the message.
    pub sequence: u64,
    /// The node's number of neighbours. If it is 0, the node keeps the message until it has a
    /// neighbour.
    pub neighbors: usize,
}
