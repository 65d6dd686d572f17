//! Snowball, which decides only by chance. The checker must tell it from a version that never decides.

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_models::check::CheckError;
use rumormill_models::{ClusterCheck, ClusterState};
use serde::{Deserialize, Serialize};

use crate::check::{has_parts, refuted};

/// The number of equal answers in a row after which a node decides.
const BETA: u8 = 2;
/// The most answers by which one colour can lead. Saturating there keeps the states finite.
const MAX_LEAD: i8 = 1;

/// Asks one random neighbour for its colour in each period, and prefers the colour that it has heard more often.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Snowball {
    has_bug: bool,
    prefers_red: bool,
    /// The red answers minus the blue ones.
    lead: i8,
    last_was_red: bool,
    /// The number of equal answers in a row.
    streak: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Query,
    Answer { is_red: bool },
}

impl Snowball {
    fn has_decided(&self) -> bool {
        self.streak == BETA
    }

    fn count(&mut self, is_red: bool) {
        self.lead = (self.lead + if is_red { 1 } else { -1 }).clamp(-MAX_LEAD, MAX_LEAD);
        if self.lead != 0 {
            self.prefers_red = self.lead > 0;
        }
        self.streak = if is_red == self.last_was_red { self.streak + 1 } else { 1 };
        self.last_was_red = is_red;
        if self.has_bug {
            // The seeded bug: the streak starts over just when it would decide.
            self.streak %= BETA;
        }
    }
}

impl Protocol<ModelPeer> for Snowball {
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(100), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        if !self.has_decided() {
            context.set_timer(Ticks(100), ());
            context.send_to_neighbors(Message::Query, 1);
        }
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        message: Message,
    ) {
        match message {
            Message::Query => context.send(Message::Answer { is_red: self.prefers_red }, &[from]),
            Message::Answer { .. } if self.has_decided() => {}
            Message::Answer { is_red } => self.count(is_red),
        }
    }
}

/// Node 0 prefers red, and the others prefer blue.
fn snowball(has_bug: bool) -> ClusterCheck<ModelPeer, Snowball> {
    let node = move |me| Snowball {
        has_bug,
        prefers_red: me == 0,
        lead: 0,
        last_was_red: false,
        streak: 0,
    };
    ClusterCheck::from_fn(node)
}

fn all_decide(all: &ClusterState<'_, ModelPeer, Snowball>) -> bool {
    all.states().all(Snowball::has_decided)
}

#[test]
fn scratch() {
    for (n, r) in [(2, 0), (2, 1), (3, 0)] {
        for bug in [false, true] {
            for random in [false, true] {
                let t = std::time::Instant::now();
                let c =
                    snowball(bug).nodes(n).restarts(r).limits(rumormill_engine::explore::Limits {
                        states: 300_000,
                        ..Default::default()
                    });
                let c = if random {
                    c.eventually_always_if_random("d", all_decide)
                } else {
                    c.eventually_always("d", all_decide)
                };
                let text = c.explore().map_or_else(|e| e.to_string(), |s| s.to_string());
                println!("== {n} {r} {bug} {random} {:?}\n{text}", t.elapsed());
            }
        }
    }
}
