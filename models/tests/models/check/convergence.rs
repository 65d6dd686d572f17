//! Liveness: ways to spread a value, which converge or do not.

pub(super) mod advice;

use rumormill_contract::{Change, Context, Never, Peer, Protocol, Ticks, wire_by_serde};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, Property, PropertyKind, explore};
use rumormill_engine::world::{Scheduler, Setting, World, group};
use rumormill_models::check::CheckError;
use rumormill_models::{ClusterCheck, ClusterProperty};
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};
use advice::without_advice;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Way {
    /// Sends to a random neighbour in each period.
    Gossip,
    /// Sends to all neighbours, and to each neighbour that comes up.
    Greet,
    Both,
    /// Sends to the first neighbour in each period.
    First,
    /// Like `Gossip`, but a copy is dropped after this many ticks.
    Expire(u32),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Replica {
    way: Way,
    has: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Value;

wire_by_serde!(Value);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer {
    Period,
    Expiry,
}

impl<P: Peer> Protocol<P> for Replica {
    type Message = Value;
    type Timer = Timer;
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        self.has = true;
        match self.way {
            Way::Greet => context.send_to_all(Value),
            _ => context.set_timer(Ticks(1000), Timer::Period),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match (timer, self.way, context.neighborhood().peers().first().copied()) {
            (Timer::Expiry, ..) => return self.has = false,
            (_, Way::First, Some(first)) => context.send(Value, &[first]),
            _ => context.send_to_neighbors(Value, 1),
        }
        context.set_timer(Ticks(1000), Timer::Period);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, Value: Value) {
        match (std::mem::replace(&mut self.has, true), self.way) {
            (true, _) => {}
            (_, Way::Expire(ticks)) => context.set_timer(Ticks(ticks), Timer::Expiry),
            _ => self.on_request(context, ()),
        }
    }

    fn on_neighbor(&mut self, context: &mut Context<'_, P, Self>, change: Change<P>) {
        if let (Change::Up(peer), true, Way::Greet | Way::Both) = (change, self.has, self.way) {
            context.send(Value, &[peer]);
        }
    }
}

fn spread<P: Peer>(way: Way) -> ClusterCheck<P, Replica> {
    ClusterCheck::new(Replica { way, has: false }).request(0, ())
}

fn stays<P: Peer>() -> ClusterProperty<P, Replica> {
    ClusterProperty::<P, Replica>::eventually_always("all agree", |all| all.agree_on(|it| it.has))
}

fn recurs<P: Peer>() -> ClusterProperty<P, Replica> {
    let kind = PropertyKind::AgainIfFair;
    ClusterProperty::<P, Replica>::new("all agree", kind, |all| all.agree_on(|it| it.has))
}

#[test]
fn gossip_converges_and_its_views_cost_no_states() -> Result<(), CheckError> {
    let check = |way| spread(way).properties([stays(), recurs()]);
    check(Way::Gossip).new_addresses(true).explore()?;
    let states = |way| check(way).nodes(2).explore().map(|it| it.states().unwrap_or_default());
    assert!(2 * states(Way::Gossip)? < states(Way::Both)?);
    Ok(())
}

#[test]
fn a_restart_can_erase_the_only_copy() -> Result<(), CheckError> {
    let check =
        spread(Way::Gossip).eventually_always("all have it", |all| all.states().all(|it| it.has));
    refuted(check.clone(), &["node 0 crashes", "the run can end here"]);
    check.restarts(0).explore().map(drop)
}

#[test]
fn a_greeting_survives_suspicions_but_no_loss() -> Result<(), CheckError> {
    for property in [stays(), recurs()] {
        let check = spread(Way::Greet).nodes(2).properties([property]).limits(without_advice());
        refuted(check.clone(), &["is lost", "the run can end here"]);
        refuted(check.clone().cold_start(false), &["the run can end here"]);
        check.loss(false).restarts(0).explore()?;
    }
    Ok(())
}

#[test]
fn the_order_of_a_view_is_explored_if_it_matters() {
    let check = spread(Way::First).restarts(0).duplicates(0).properties([stays()]);
    refuted(check, &["node 0 starts, with the view [n", "for ever"]);
}

#[test]
fn agreement_that_only_recurs_is_no_convergence() -> Result<(), Box<dyn std::error::Error>> {
    let (way, parts) =
        (Way::Expire(10), ["✗ eventually always: all agree", "Expiry fires", "for ever"]);
    spread(way).nodes(2).properties([recurs()]).explore()?;
    let text = refuted(spread(way).properties([stays()]), &parts);
    assert!(!text.contains("crashes") && !text.contains("a copy"), "a needless fault");

    let nodes = group(2, &Replica { way, has: false });
    let mut setting = Setting::new(nodes, (), Scheduler::Asynchronous { in_flight: 2 });
    setting.requests = vec![(ModelPeer(0), ())];
    let world = World::builder(setting).fair().build()?;
    let explored = explore(&world, &[stays(), recurs()].map(Property::from), Limits::default())?;
    has_parts(explored.report(&world, &explored.verdicts[0])?.to_string(), &parts);
    assert!(explored.verdicts[1].holds);
    Ok(())
}

#[test]
fn complete_nodes_are_observed_after_they_agree() -> Result<(), CheckError> {
    let seconds = std::time::Duration::from_secs;
    let check = |way, property| {
        spread(way).nodes(2).restarts(0).settle_within(seconds(5)).properties([property])
    };
    check(Way::Both, stays()).restarts(1).stress(0..5)?;
    check(Way::Expire(10), recurs()).stress(0..5)?;
    let late = check(Way::Expire(200_000), stays());
    late.stress(0..1)?;
    for check in [check(Way::Expire(10), stays()), late.observe_for(seconds(300))] {
        let error = check.stress(0..1).expect_err("a copy expires");
        has_parts(error.to_string(), &["✗ eventually always: all agree", "has: false"]);
    }
    Ok(())
}
