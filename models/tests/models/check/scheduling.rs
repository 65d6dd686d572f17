//! What a liveness verdict assumes about the scheduler: postponed timers, and random scheduling.

mod snowball;

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_models::check::CheckError;
use rumormill_models::{ClusterCheck, ClusterState};
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

/// What a node does with a value that it receives.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Rule {
    /// Keeps the maximum, and restarts this timer if the values differ.
    RestartsIfDifferent(Timer),
    /// Keeps the maximum, and restarts the period if its own value was lower.
    RestartsIfBehind,
    /// Adopts the value, as in the voter model.
    Adopts,
    /// Replies with a greater value, and keeps its own.
    Outbids,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer {
    Period,
    Silence,
}

/// Sends its value to a random neighbour in each period.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Gossip {
    rule: Rule,
    value: u32,
}

impl Protocol<ModelPeer> for Gossip {
    type Message = u32;
    type Timer = Timer;
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(100), Timer::Period);
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, timer: Timer) {
        if timer == Timer::Period {
            self.on_start(context);
            context.send_to_neighbors(self.value, 1);
        }
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        value: u32,
    ) {
        match self.rule {
            Rule::RestartsIfDifferent(timer) if value != self.value => {
                context.set_timer(Ticks(100), timer)
            }
            Rule::RestartsIfBehind if value > self.value => self.on_start(context),
            Rule::Adopts => self.value = value,
            Rule::Outbids => return context.send(value + 1, &[from]),
            _ => {}
        }
        self.value = self.value.max(value);
    }
}

fn gossip(rule: Rule) -> ClusterCheck<ModelPeer, Gossip> {
    ClusterCheck::from_fn(move |me| Gossip { rule, value: (me == 0).into() }).restarts(0)
}

fn agree(all: &ClusterState<'_, ModelPeer, Gossip>) -> bool {
    all.agree_on(|it| it.value)
}

#[test]
fn a_summary_names_a_postponed_timer_only_if_the_verdict_relies_on_it() -> Result<(), CheckError> {
    let summary = |rule| gossip(rule).eventually_always("all agree", agree).explore();
    let starves = Rule::RestartsIfDifferent(Timer::Period);
    has_parts(
        summary(starves)?.to_string(),
        &["`all agree` relies on the timer `Period`", "`stress`"],
    );
    for harmless in [Rule::RestartsIfDifferent(Timer::Silence), Rule::RestartsIfBehind] {
        assert!(!summary(harmless)?.to_string().contains("timer"), "{harmless:?}");
    }
    let random = gossip(starves).eventually_always_if_random("all agree", agree).explore()?;
    has_parts(random.to_string(), &["may rely on the timer `Period`"]);
    Ok(())
}

#[test]
fn voters_converge_only_under_random_scheduling() -> Result<(), CheckError> {
    refuted(gossip(Rule::Adopts).eventually_always("all agree", agree), &["for ever"]);
    let check = gossip(Rule::Adopts).eventually_always_if_random("all agree", agree);
    let parts = ["✓ eventually always, under random scheduling", "becomes empty again and again"];
    has_parts(check.clone().restarts(1).explore()?.to_string(), &parts);
    check.clone().eventually_always("trivial", |_| true).cross_check(true).explore()?;
    for refused in [check.clone().loss(false), check.in_flight(2)] {
        assert_eq!(refused.explore(), Err(CheckError::NeedsLossyNetwork("all agree")));
    }
    Ok(())
}

#[test]
fn ever_new_messages_end_the_search() {
    let check = gossip(Rule::Outbids).nodes(2).limits(Limits { states: 1000, ..Limits::default() });
    let error =
        check.eventually_always_if_random("all agree", agree).explore().expect_err("no end");
    has_parts(error.to_string(), &["undecided", "different messages"]);
}
