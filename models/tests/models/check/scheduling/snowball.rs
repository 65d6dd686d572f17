//! Snowball, which decides only by chance. The checker must tell it from a version that never decides.

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_models::{ClusterCheck, ClusterState};
use serde::{Deserialize, Serialize};

use crate::check::convergence::advice::{FAIR, NONE_HELPS, RANDOM, assert_helps, stating};
use crate::check::{has_parts, refuted};

/// The number of equal answers in a row after which a node decides.
const BETA: u8 = 3;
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

/// Two nodes that begin with different colours. Neither crashes, since a lone node has nobody to ask.
fn snowball(has_bug: bool) -> ClusterCheck<ModelPeer, Snowball> {
    let node = move |me| Snowball {
        has_bug,
        prefers_red: me == 0,
        lead: 0,
        last_was_red: false,
        streak: 0,
    };
    ClusterCheck::from_fn(node).nodes(2).restarts(0)
}

fn all_decide(all: &ClusterState<'_, ModelPeer, Snowball>) -> bool {
    all.states().all(Snowball::has_decided)
}

#[test]
fn correct_snowball_is_told_to_assume_random_scheduling() {
    let advice = "passes under random scheduling; if you can assume that, state it with `eventually_always_if_random`";
    assert_helps(snowball(false), FAIR, all_decide, advice);
}

#[test]
fn faulty_snowball_is_told_that_no_assumption_helps() {
    for method in [FAIR, RANDOM] {
        let text = refuted(stating(snowball(true), method, all_decide), &[NONE_HELPS]);
        assert!(!text.contains("help:"));
    }
}

/// The faulty nodes are doomed from their start, but only a later state shows why.
#[test]
fn a_trap_shows_the_field_that_goes_round_in_circles() {
    let check = stating(snowball(true), RANDOM, all_decide);
    let parts =
        ["receives from node", "stuck state", "node 0, node 1: state.streak is 0 or 1 or 2"];
    let text = refuted(check.clone(), &parts);
    assert!(!text.contains("state.prefers_red is") && !text.contains("state.lead is"));
    has_parts(check.explore().expect_err("no node decides").html(), &parts);
}
