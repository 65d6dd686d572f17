//! The protocol of the local socket: one JSON object in each line, with one key.
//!
//! ```text
//! {"members":{}}              {"members":[…]}
//! {"status":{}}               {"status":{…}}
//! {"send":{"text":"hello"}}   {"sent":{"origin":"127.0.0.1:7101#1797617858900","sequence":0,"neighbors":2}}
//! {"send":{"text":"hello","wanted":{"share":1,"within_ms":10000}}}
//!                             {"proven":{"outcome":"met","have":3,"of":3,…}}
//! {"keys":{}}                 {"keys":{"members":3,"keys":[{"key":"5e6f7a8b","active":3,…}],"silent":[],…}}
//! {"rotate":{}}               {"rotation":{"key":"5e6f7a8b","members":3,"progress":"accepts",…}}
//! {"events":{}}               {"event":"message",…}, and a line for each further event
//! anything else               {"error":"…"}
//! ```
//!
//! A field that the node does not know is an error, so no condition of a request is ignored.

use serde::{Deserialize, Serialize};

use super::Sent;
use super::keys::{Keys, Rotation};
use super::status::Member;
use crate::command::proof::Proof;

/// The answer to a [request](super::request), except for `events`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(in crate::command) enum Answer<S> {
    Members(Vec<Member>),
    Status(S),
    Sent(Sent),
    Proven(Proof),
    Keys(Keys),
    Rotation(Rotation),
    Error(String),
}
