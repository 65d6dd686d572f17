//! Nodes that get stuck: delta-interval anti-entropy for a grow-only set (Almeida, Shoker and Baquero,
//! 2015), whose sequence counter must be durable.

use std::collections::BTreeMap;

use rumormill_contract::{Context, Durable, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Replica {
    stores_counter: bool,
    set: u8,
    counter: u8,
    deltas: BTreeMap<u8, u8>,
    acknowledged: BTreeMap<ModelPeer, u8>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Delta { set: u8, counter: u8 },
    Ack(u8),
}

impl Protocol<ModelPeer> for Replica {
    type Message = Message;
    type Timer = ();
    type Request = u8;
    type Notice = Never;

    const IS_DURABLE: bool = true;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(100), ());
    }

    fn on_request(&mut self, _: &mut Context<'_, ModelPeer, Self>, delta: u8) {
        if delta & !self.set != 0 {
            self.set |= delta;
            self.deltas.insert(self.counter, delta);
            self.counter += 1;
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        self.on_start(context);
        for to in context.neighbors(1) {
            let acknowledged = self.acknowledged.get(&to).copied().unwrap_or(0);
            let set = match self.deltas.contains_key(&acknowledged) {
                true => self.deltas.range(acknowledged..).fold(0, |all, it| all | it.1),
                false => self.set,
            };
            if acknowledged < self.counter {
                context.send(Message::Delta { set, counter: self.counter }, &[to]);
            }
        }
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        message: Message,
    ) {
        match message {
            Message::Delta { set, counter } => {
                self.on_request(context, set);
                context.send(Message::Ack(counter), &[from]);
            }
            Message::Ack(counter) => {
                let known = self.acknowledged.entry(from).or_default();
                *known = counter.max(*known);
            }
        }
    }
}

impl Durable<ModelPeer> for Replica {
    type Stored = (u8, u8);

    fn stored(&self) -> (u8, u8) {
        (self.set, if self.stores_counter { self.counter } else { 0 })
    }

    fn recover(&mut self, stored: (u8, u8)) {
        (self.set, self.counter) = stored;
    }
}

fn delta(stores_counter: bool) -> ClusterCheck<ModelPeer, Replica> {
    ClusterCheck::new(Replica { stores_counter, ..Replica::default() })
        .durable()
        .requests([(0, 1), (0, 2)])
        .requests_in_order(true)
        .eventually_always("all agree", |all| all.agree_on(|it| it.set))
        .limits(Limits { states: 100_000, first_refutation: true, ..Limits::default() })
}

#[test]
fn stuck_nodes_are_found_although_the_graph_is_too_large() -> Result<(), CheckError> {
    refuted(delta(false), &["crashes; loses state.counter", "for ever"]);
    delta(true).nodes(2).explore().map(drop)
}

#[test]
fn an_error_at_a_limit_speaks_only_of_the_stated_properties() {
    let check = delta(true).limits(Limits { states: 1000, ..Limits::default() });
    let text = has_parts(check.explore().expect_err("a limit").to_string(), &["for liveness"]);
    assert!(!text.contains("invariant") && !text.contains("`sample`"));

    let error =
        check.eventually_always_if_random("by chance", |_| true).explore().expect_err("a limit");
    has_parts(error.to_string(), &["`by chance` is undecided", "limit of 1000 states"]);
}
