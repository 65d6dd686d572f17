//! Which messages complete nodes can carry.

use std::time::Duration;

use rumormill_contract::{Context, Never, Protocol, SocketPeer, wire_by_serde};
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::has_parts;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Skipping(Skipping),
    Flat(Flat),
    Tagged(Tagged),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
struct Skipping {
    #[serde(skip_serializing_if = "Option::is_none", default)]
    vote: Option<u8>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
struct Flat {
    #[serde(flatten)]
    inner: Skipping,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Vote,
}

wire_by_serde!(Message);

/// Sends the message with the requested index.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Sender;

impl Protocol<SocketPeer> for Sender {
    type Message = Message;
    type Timer = Never;
    type Request = usize;
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, SocketPeer, Self>, index: usize) {
        let messages = [
            Message::Skipping(Skipping::default()),
            Message::Flat(Flat::default()),
            Message::Tagged(Tagged::Vote),
        ];
        context.send(messages[index].clone(), &[context.me()]);
    }

    fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, _: Message) {}
}

/// Keeps the latest number that it has received.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Latest(u32);

impl Protocol<SocketPeer> for Latest {
    type Message = u32;
    type Timer = Never;
    type Request = u32;
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, SocketPeer, Self>, number: u32) {
        context.send_to_all(number);
    }

    fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, number: u32) {
        self.0 = number;
    }
}

#[test]
fn an_attribute_that_postcard_cannot_carry_is_named() {
    let failures = [
        ["cannot decode", "`skip_serializing_if`"],
        ["cannot encode", "`flatten`"],
        ["cannot decode", "`tag`"],
    ];
    for (index, parts) in failures.iter().enumerate() {
        let check =
            ClusterCheck::new(Sender).nodes(2).requests([(0, index)]).always("any", |_| true);
        let result = check.observe_for(Duration::from_secs(1)).stress(0..10);
        has_parts(result.expect_err("a failure").to_string(), parts);
    }
}

#[test]
fn an_integer_is_a_message() -> Result<(), CheckError> {
    let check = ClusterCheck::new(Latest(0)).nodes(2).requests([(0, 70_000)]);
    let check = check.sometimes("it arrives", |all| all.states().any(|it| it.0 == 70_000));
    check.observe_for(Duration::from_secs(1)).stress(0..10).map(drop)
}
