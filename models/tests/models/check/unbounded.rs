//! Verdicts without a bound on the network, the fallback to a bound, and the user's own bounds.

use std::collections::BTreeSet;

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

/// The mutual exclusion of Ricart and Agrawala. Without the tie-break, two requests with equal clocks both succeed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Lock {
    breaks_ties: bool,
    clock: u8,
    wants: Option<u8>,
    permits: BTreeSet<ModelPeer>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Want(u8),
    Permit,
}

impl Lock {
    fn is_held(&self) -> bool {
        self.permits.len() == 2
    }
}

impl Protocol<ModelPeer> for Lock {
    type Message = Message;
    type Timer = Never;
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        self.clock += 1;
        self.wants = Some(self.clock);
        context.send_to_all(Message::Want(self.clock));
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        message: Message,
    ) {
        let Message::Want(time) = message else {
            self.permits.insert(from);
            return;
        };
        self.clock = self.clock.max(time);
        let wins_tie = !self.breaks_ties || from < context.me();
        if !self.is_held() && self.wants.is_none_or(|mine| time < mine || time == mine && wins_tie)
        {
            context.send(Message::Permit, &[from]);
        }
    }
}

fn lock(breaks_ties: bool) -> ClusterCheck<ModelPeer, Lock> {
    ClusterCheck::new(Lock { breaks_ties, ..Lock::default() })
        .restarts(0)
        .requests([(0, ()), (1, ())])
        .always("exclusive", |all| all.states().filter(|it| it.is_held()).count() < 2)
        .sometimes("held", |all| all.states().any(Lock::is_held))
}

/// Counts the messages that it receives, and sends messages to itself as it is told.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Counter {
    received: u32,
    is_deaf: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Order {
    Send(u8),
    SendPeriodically,
    Deaf(bool),
}

impl Protocol<ModelPeer> for Counter {
    type Message = ();
    type Timer = ();
    type Request = Order;
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, order: Order) {
        match order {
            Order::Send(copies) => (0..copies).for_each(|_| context.send((), &[context.me()])),
            Order::SendPeriodically => context.set_timer(Ticks(1), ()),
            Order::Deaf(is_deaf) => self.is_deaf = is_deaf,
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        context.send((), &[context.me()]);
        context.set_timer(Ticks(1), ());
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, (): ()) {
        self.received += u32::from(!self.is_deaf);
    }
}

fn counts_at_most(most: u32, orders: &[Order]) -> ClusterCheck<ModelPeer, Counter> {
    ClusterCheck::new(Counter::default())
        .nodes(2)
        .restarts(0)
        .requests(orders.iter().map(|it| (0, *it)))
        .requests_in_order(true)
        .always("few", move |all| all.states().all(|it| it.received <= most))
}

#[test]
fn a_bug_that_needs_three_messages_in_flight_is_found() -> Result<(), CheckError> {
    refuted(lock(false), &["✗ always: exclusive"]);
    refuted(lock(false).loss(false), &["✗ always: exclusive"]);
    assert!(lock(true).explore()?.covers_unbounded_network());
    Ok(())
}

#[test]
fn a_summary_names_the_properties_for_which_the_bound_has_dropped_messages()
-> Result<(), CheckError> {
    let summary = lock(false).in_flight(2).explore()?;
    has_parts(summary.to_string(), &["has dropped messages; `exclusive` may fail"]);
    assert!(!summary.covers_unbounded_network());
    let summary = lock(true).in_flight(20).explore()?;
    assert!(summary.covers_unbounded_network() && !summary.to_string().contains("dropped"));

    // The node counts nothing until all four messages are in flight.
    let orders = [Order::Deaf(true), Order::Send(2), Order::Send(2), Order::Deaf(false)];
    let mixed = counts_at_most(9, &orders)
        .sometimes("four", |all| all.states().any(|it| it.received == 4))
        .eventually_always("live", |_| true);
    let parts = ["for `few`, `four`, any number", "scope of `live`", "`four` never holds within"];
    has_parts(mixed.explore()?.to_string(), &parts);
    Ok(())
}

#[test]
fn copies_and_duplicates_are_counted_exactly() -> Result<(), CheckError> {
    for (copies, duplicates) in [(1, 0), (1, 1), (2, 0), (3, 1), (7, 2)] {
        let check = |most| counts_at_most(most, &[Order::Send(copies)]).duplicates(duplicates);
        let total = u32::from(copies + duplicates);
        refuted(check(total - 1), &["✗ always: few"]);
        // No invariant stops the second search from counting for ever.
        for most in [total, u32::MAX] {
            has_parts(check(most).explore()?.to_string(), &["any number of messages"]);
        }
        let impossible = check(u32::MAX)
            .bound("finite", move |it| it.received <= total + 1)
            .sometimes("more", move |all| all.states().any(|it| it.received > total));
        assert_eq!(impossible.explore(), Err(CheckError::NeverHeld("more")));
    }
    Ok(())
}

#[test]
fn a_counterexample_repeats_a_timer_as_often_as_it_needs() {
    let text = refuted(counts_at_most(19, &[Order::SendPeriodically]), &["received: 20"]);
    assert_eq!(text.matches("fires").count(), 20);
}

#[test]
fn a_message_that_is_ignored_now_can_arrive_later() {
    let orders = [Order::Deaf(true), Order::Send(1), Order::Deaf(true), Order::Deaf(false)];
    refuted(counts_at_most(0, &orders), &["received: 1"]);
}

#[test]
fn a_search_that_gives_up_falls_back_to_the_bound_and_says_so() -> Result<(), CheckError> {
    let summary = counts_at_most(30, &[Order::Send(2); 10]).explore()?;
    has_parts(summary.to_string(), &["gave up, because the verdict depends", "`few` may fail"]);
    assert!(!summary.covers_unbounded_network());

    let limits = Limits { bytes: 1, ..Limits::default() };
    let summary = lock(true).limits(limits).explore()?;
    has_parts(
        summary.to_string(),
        &["gave up, because it has reached the limit", "2 messages in flight"],
    );
    Ok(())
}

#[test]
fn random_walks_follow_a_search_that_gives_up() {
    // The search gives up on `few` before it tries a crash.
    let check = counts_at_most(30, &[Order::Send(2); 10])
        .cold_start(false)
        .restarts(1)
        .always("fewer alone", |all| {
            all.states().count() == 2 || all.states().all(|it| it.received < 4)
        });
    assert_eq!(check.explore().map_err(|it| it.property()), Err(Some("fewer alone")));
}

#[test]
fn a_sometimes_that_needs_more_messages_in_flight_mentions_the_bounded_network() {
    let check = counts_at_most(9, &[Order::Send(4)])
        .in_flight(2)
        .sometimes("four", |all| all.states().any(|it| it.received == 4));
    has_parts(check.explore().expect_err("too few arrive").to_string(), &["a bounded network"]);
}

#[test]
fn a_bound_that_panics_fails_the_check() {
    let check = counts_at_most(9, &[Order::Send(2)]).bound("fragile", |it| {
        assert_eq!(it.received, 0);
        true
    });
    for result in [check.explore(), check.sample(0..50), check.in_flight(1).explore()] {
        has_parts(result.expect_err("a panic").to_string(), &["`fragile` has panicked"]);
    }
}

#[test]
fn an_error_at_a_limit_gives_the_depth_and_advice() {
    let check = |most, states| {
        counts_at_most(most, &[Order::SendPeriodically])
            .limits(Limits { states, ..Limits::default() })
    };
    let error = check(u32::MAX, 100).explore().expect_err("the states are endless");
    assert!(matches!(error, CheckError::Incomplete(_)));
    has_parts(error.to_string(), &["limit of 100 states", "with `bound`", "with `sample`"]);
    // The initial state has two successors: either node starts.
    let error = check(u32::MAX, 2).explore().expect_err("a limit");
    has_parts(error.to_string(), &["in runs of up to 1 step,"]);
}

#[test]
fn a_bound_on_states_ends_an_endless_protocol() -> Result<(), CheckError> {
    let check = |most| {
        counts_at_most(most, &[Order::SendPeriodically]).bound("up to 3", |it| it.received <= 3)
    };
    for summary in [
        check(3).explore(),
        check(3).in_flight(1).cross_check(true).explore(),
        check(3).sample(0..5),
    ] {
        has_parts(summary?.to_string(), &["only while: up to 3"]);
    }
    for result in [check(2).explore(), check(2).in_flight(1).explore(), check(2).sample(0..5)] {
        assert_eq!(result.map_err(|it| it.property()), Err(Some("few")));
    }
    Ok(())
}

#[test]
fn bounds_and_walks_that_would_show_nothing_are_errors() {
    let empty = counts_at_most(0, &[Order::Send(1)]).bound("nothing", |_| false);
    for result in [empty.explore(), empty.sample(0..1), empty.clone().in_flight(1).explore()] {
        assert_eq!(result, Err(CheckError::NeverHeld("nothing")));
    }
    assert_eq!(empty.sample(0..0), Err(CheckError::NoSeeds));
    let live = ClusterCheck::new(Counter::default()).eventually_always("live", |_| true);
    let random =
        ClusterCheck::new(Counter::default()).eventually_always_if_random("live", |_| true);
    for result in [live.sample(0..1), random.bound("all", |_| true).explore()] {
        assert_eq!(result, Err(CheckError::UndecidableLiveness("live")));
    }
}

#[test]
fn a_search_for_liveness_that_gives_up_falls_back_and_says_so() -> Result<(), CheckError> {
    let check = counts_at_most(30, &[Order::Send(2); 10]).eventually_always("live", |_| true);
    let parts = ["liveness beyond the bound gave up", "`few`, `live` may fail with more"];
    has_parts(check.explore()?.to_string(), &parts);
    Ok(())
}

#[test]
fn without_loss_the_default_bound_refutes_nothing() -> Result<(), CheckError> {
    let check = |copies: u8| {
        counts_at_most(u32::MAX, &[Order::Send(copies)])
            .loss(false)
            .eventually_always("all arrive", move |all| {
                all.states().any(|it| it.received >= copies.into())
            })
    };
    check(20).explore()?;
    for check in [check(200), check(20).limits(Limits { states: 70, ..Limits::default() })] {
        let error = check.explore().expect_err("too many messages");
        assert_eq!(error.property(), None);
        has_parts(error.to_string(), &["`all arrive` is undecided"]);
    }
    Ok(())
}

#[test]
fn without_loss_the_fallback_delays_the_messages_that_it_has_dropped() {
    // The search without a bound gives up on `few` before it tries a crash. The violation needs the last order, and
    // so all 20 messages.
    let orders = [[Order::Send(2); 10].as_slice(), &[Order::Deaf(true)]].concat();
    let check = counts_at_most(30, &orders)
        .loss(false)
        .cold_start(false)
        .restarts(1)
        .always("none alone", |all| {
            all.states().count() == 2 || all.states().all(|it| it.received == 0 || !it.is_deaf)
        });
    let text = refuted(check, &["✗ always: none alone"]);
    assert_eq!(text.matches("still in flight").count(), 19);
    assert!(!text.contains("dropped"));
}

#[test]
fn the_default_bound_holds_what_one_step_sends() -> Result<(), CheckError> {
    let check = counts_at_most(30, &[Order::Send(3)]).loss(false);
    let text = check.eventually_always("live", |_| true).explore()?.to_string();
    assert!(!has_parts(text, &["3 messages"]).contains("may fail with more"));
    Ok(())
}

#[test]
fn the_summary_says_if_a_limit_has_kept_the_default_bound_low() -> Result<(), CheckError> {
    let note = "a higher bound has too many states";
    let check =
        counts_at_most(30, &[Order::Send(3)]).loss(false).eventually_always("live", |_| true);
    assert!(!check.explore()?.to_string().contains(note));

    let states = check.clone().in_flight(2).explore()?.states().expect("an exploration") as usize;
    let tight = check.limits(Limits { states, ..Limits::default() });
    has_parts(tight.explore()?.to_string(), &["live (up to 2 messages in flight)", note]);
    Ok(())
}
