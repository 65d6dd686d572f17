//! What the host does to a protocol, what it forbids, and which checks are refused.

use std::collections::BTreeSet;

use rumormill_contract::{Change, Context, Never, Peer, Protocol, Ticks, wire_by_serde};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, PropertyKind};
use rumormill_models::check::CheckError;
use rumormill_models::{ClusterCheck, ClusterProperty};
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

/// A protocol that executes each `Order`, and records its inputs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Probe<P: Peer> {
    view: Vec<P>,
    /// The sender of each message, with the view at that time.
    received: Vec<(P, Vec<P>)>,
    done: Vec<Order>,
    is_busy: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Order {
    Send,
    SendToItself,
    SendToContact,
    /// Applies backpressure for ten minutes.
    Work,
    Refuse,
    AddNeighbor,
    Panic,
    PanicEarly,
    DrawForEver,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Hello;

wire_by_serde!(Hello);

impl<P: Peer> Protocol<P> for Probe<P> {
    type Message = Hello;
    type Timer = ();
    type Request = Order;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        self.view = context.neighborhood().peers().into();
    }

    fn on_neighbor(&mut self, _: &mut Context<'_, P, Self>, change: Change<P>) {
        match change {
            Change::Up(peer) => self.view.push(peer),
            Change::Down(peer) => self.view.retain(|it| *it != peer),
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, Hello: Hello) {
        let neighbors = BTreeSet::from_iter(context.neighborhood().peers());
        assert_eq!(BTreeSet::from_iter(&self.view), neighbors);
        self.received.push((from, self.view.clone()));
    }

    fn on_timer(&mut self, _: &mut Context<'_, P, Self>, (): ()) {
        self.is_busy = false;
    }

    fn has_room(&self, order: &Order) -> bool {
        assert!(*order != Order::PanicEarly, "as ordered");
        !self.is_busy && *order != Order::Refuse
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, order: Order) {
        assert!(!self.is_busy);
        self.done.push(order);
        match order {
            Order::Send => context.send_to_all(Hello),
            Order::SendToItself => context.send(Hello, &[context.me()]),
            Order::SendToContact => context.send(Hello, &[context.me().to_contact()]),
            Order::Work => {
                self.is_busy = true;
                context.set_timer(Ticks(600_000), ());
            }
            Order::AddNeighbor => _ = context.add_neighbor(context.me()),
            Order::DrawForEver => while context.random(2) == 0 {},
            Order::Panic | Order::PanicEarly | Order::Refuse => panic!("as ordered"),
        }
    }
}

fn probe<P: Peer>(orders: &[Order]) -> ClusterCheck<P, Probe<P>> {
    let probe = Probe { view: Vec::new(), received: Vec::new(), done: Vec::new(), is_busy: false };
    ClusterCheck::new(probe).nodes(2).requests(orders.iter().map(|order| (0, *order)))
}

fn never<P: Peer>(orders: &[Order], is_bad: fn(P, &Probe<P>) -> bool) -> ClusterCheck<P, Probe<P>> {
    probe(orders).always("never", move |all| !all.nodes().any(|(me, it)| is_bad(me, it)))
}

fn trivial<P: Peer>(order: Order) -> ClusterCheck<P, Probe<P>> {
    never(&[order], |_, _| false)
}

fn out_of_order<P: Peer>() -> ClusterCheck<P, Probe<P>> {
    let orders = [Order::Send, Order::SendToItself];
    never(&orders, |_, it| it.done == [Order::SendToItself]).restarts(0)
}

#[test]
fn messages_arrive_whatever_the_view() {
    let never = |is_bad| never::<ModelPeer>(&[Order::Send], is_bad);
    let stranger = never(|_, it| it.received.iter().any(|(_, view)| view.is_empty()));
    refuted(stranger.clone(), &["node 1 starts, with the view []"]);
    refuted(stranger.cold_start(false), &["node 1 sees Down(n0)", "view: [n0] → []"]);
    let later = never(|_, it| {
        it.received.iter().any(|(from, view)| from.life() > 0 && view == &[ModelPeer(0)])
    });
    refuted(later, &["receives from node 0' Hello"]);
    let earlier = never(|_, it| {
        it.received.iter().any(|(from, view)| view.iter().any(|it| it.supersedes(from)))
    });
    refuted(earlier, &["node 0 crashes", "receives from node 0 Hello"]);
}

#[test]
fn a_message_is_duplicated_within_the_budget() -> Result<(), CheckError> {
    let check = never(&[Order::SendToItself], |_, it| it.received.len() > 2);
    refuted(check.clone().duplicates(2), &["a copy of the message stays in flight"]);
    check.explore().map(drop)
}

#[test]
fn views_are_wrong_but_not_for_ever() -> Result<(), CheckError> {
    let check = probe(&[]).new_addresses(true).eventually_always("views are right", |all| {
        all.nodes()
            .all(|(me, it)| all.nodes().map(|it| it.0).filter(|it| *it != me).eq(it.view.clone()))
    });
    has_parts(check.explore()?.to_string(), &["without: loss, duplicates", "no node ever sends"]);
    let ghost = never::<ModelPeer>(&[], |me, it| {
        me.life() == 0 && it.view.len() == 2 && it.view[1].life() == 0
    });
    refuted(ghost.new_addresses(true).cold_start(false), &["crashes", "sees Up(n"]);
    Ok(())
}

#[test]
fn requests_wait_for_room_and_can_keep_their_order() -> Result<(), CheckError> {
    let check = probe(&[Order::Work; 2]).restarts(0);
    check.eventually_always("done", |all| all.states().any(|it| it.done.len() == 2)).explore()?;
    refuted(out_of_order(), &["gets request SendToItself"]);
    out_of_order().requests_in_order(true).explore().map(drop)
}

#[test]
fn a_breach_of_the_rules_yields_its_steps() {
    for (order, cause) in [
        (Order::Panic, "node 0 has panicked: as ordered"),
        (Order::PanicEarly, "node 0 has panicked: as ordered"),
        (Order::AddNeighbor, "node 0 has tried to change its neighbours"),
        (Order::SendToContact, "node 0 has called `to_contact`"),
    ] {
        refuted(trivial(order), &[&format!("2. node 0 gets request {order:?}"), cause]);
    }
}

#[test]
fn a_check_that_shows_nothing_is_an_error() {
    let valid = || trivial(Order::Send);
    let surely = ClusterProperty::new("it", PropertyKind::Surely, |_| true);
    for (check, message) in [
        (probe(&[]), "needs a property"),
        (trivial(Order::Refuse), "`has_room` stays false"),
        (trivial(Order::DrawForEver), "draws more than 100 times"),
        (valid().sometimes("it", |all| all.states().all(|it| it.done.len() == 1)), "never held"),
        (valid().properties([surely]), "does not carry over"),
        (valid().limits(Limits { states: 10, ..Limits::default() }), "limit of 10 states"),
        (valid().in_flight(0), "`in_flight` must be 1 to 255, not 0"),
        (valid().nodes(0), "`nodes` must be 2 to 5, not 0"),
        (valid().restarts(3), "`restarts` must be 0 to 2, not 3"),
        (valid().restarts(0).new_addresses(true), "needs `restarts`"),
        (valid().request(2, Order::Send), "the node of a request must be 0 to 1, not 2"),
    ] {
        has_parts(check.explore().expect_err(message).to_string(), &[message]);
    }
}

mod complete_nodes {
    use std::time::Duration;

    use rumormill_contract::SocketPeer;

    use super::*;

    fn failure(check: ClusterCheck<SocketPeer, Probe<SocketPeer>>, parts: &[&str]) -> String {
        let result = check.observe_for(Duration::ZERO).stress(0..1000);
        has_parts(result.expect_err("a failure").to_string(), parts)
    }

    #[test]
    fn requests_keep_their_order_also_in_shrinking() -> Result<(), CheckError> {
        failure(out_of_order(), &["gets request SendToItself"]);
        let ordered = out_of_order().requests_in_order(true);
        let late = never(&[Order::Send, Order::Panic], |_, _| false).requests_in_order(true);
        failure(late, &["gets request Send\n", "gets request Panic\n"]);
        ordered.observe_for(Duration::ZERO).stress(0..20).map(drop)
    }

    #[test]
    fn a_message_to_a_contact_fails() {
        failure(trivial(Order::SendToContact), &["has sent a message to the contact"]);
    }

    #[test]
    fn a_request_is_listed_when_it_was_accepted() {
        let check = never(&[Order::Work; 2], |_, it| it.done.len() == 2).restarts(0);
        let text = failure(check.settle_within(Duration::from_secs(700)), &[]);
        let times = Vec::from_iter(text.lines().filter_map(|it| Some(it.split_once(" s  ")?.0)));
        assert!(times.len() == 3 && times[1] == times[2], "{text}");
    }
}
