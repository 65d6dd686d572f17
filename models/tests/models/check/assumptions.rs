//! Short delays and ordered links.

use std::error::Error;

use rumormill_contract::{Context, Never, Peer, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_models::check::{CheckError, Delays, Topology};
use rumormill_models::{ClusterCheck, ClusterState};
use serde::{Deserialize, Serialize};

use super::convergence::advice::{FAIR, assert_helps};
use super::counters::reassembly;
use super::{assert_frequency, has_parts, refuted};

type Outcome = Result<(), Box<dyn Error>>;

const PERIOD: Ticks = Ticks(100);
const STRENGTHS: [Delays; 2] = [Delays::EventuallyShort, Delays::Short];
const RULE: &str = "a timer fires only if the network has been empty since it was set";

/// Several small protocols in one type, which compiles once.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Habit {
    /// Node 1 probes node 0, as in SWIM. Node 0 may refute a suspicion with a higher incarnation.
    Swim { refutes: bool },
    /// Node 1 removes node 0 from its view at a timeout, and takes it back when it answers.
    Overlay,
    /// Node 1 probes once, with a timeout of this length, at the start or on request.
    ProbesOnce { at_start: bool, timeout: u32 },
    /// Claims the lead in its second period, unless it has heard a claim.
    Elects,
    /// Answers each message with this many, and may count the rounds. Node 1 begins, and waits for a timeout.
    Echoes { copies: u8, counts: bool, has_timeout: bool },
    /// Sends 1, 2 and 3 on request.
    Counts,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Toy<P: Peer> {
    habit: Habit,
    is_prober: bool,
    target: Option<P>,
    /// The incarnation, or another counter.
    number: u8,
    /// Whether the node suspects its peer, or leads.
    flag: bool,
    received: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Ping { suspects: Option<u8> },
    Ack(u8),
    Claim,
    Echo,
    Number(u8),
}

rumormill_contract::wire_by_serde!(Message);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer {
    Period,
    Timeout,
}

impl<P: Peer> Toy<P> {
    fn probe(&self, context: &mut Context<'_, P, Self>, timeout: u32) {
        context.set_timer(Ticks(timeout), Timer::Timeout);
        let suspects = self.flag.then_some(self.number);
        context.send(Message::Ping { suspects }, self.target.as_slice());
    }
}

impl<P: Peer> Protocol<P> for Toy<P> {
    type Message = Message;
    type Timer = Timer;
    type Request = ();
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        self.target = context.neighborhood().peers().first().copied();
        match self.habit {
            Habit::Elects => context.set_timer(PERIOD, Timer::Period),
            Habit::Swim { .. } | Habit::Overlay if self.is_prober => {
                context.set_timer(PERIOD, Timer::Period)
            }
            Habit::ProbesOnce { at_start: true, timeout } if self.is_prober => {
                self.probe(context, timeout)
            }
            _ => {}
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        match self.habit {
            Habit::ProbesOnce { timeout, .. } => self.probe(context, timeout),
            Habit::Echoes { has_timeout, .. } => {
                context.send_to_all(Message::Echo);
                if has_timeout {
                    context.set_timer(PERIOD, Timer::Timeout);
                }
            }
            _ => (1..=3).for_each(|number| context.send_to_all(Message::Number(number))),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match (self.habit, timer) {
            (Habit::Elects, Timer::Period) => context.set_timer(PERIOD, Timer::Timeout),
            (Habit::Elects, Timer::Timeout) if self.number > 0 => {}
            (Habit::Elects, Timer::Timeout) => {
                self.flag = true;
                context.send_to_all(Message::Claim);
            }
            (Habit::Overlay, Timer::Timeout) => {
                _ = self.target.map(|it| context.remove_neighbor(it))
            }
            (_, Timer::Timeout) => self.flag = true,
            (_, Timer::Period) => {
                context.set_timer(PERIOD, Timer::Period);
                self.probe(context, 50);
            }
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        match message {
            Message::Ping { suspects } => {
                let refutes = self.habit == Habit::Swim { refutes: true };
                self.number += u8::from(refutes && suspects == Some(self.number));
                context.send(Message::Ack(self.number), &[from]);
            }
            Message::Ack(incarnation) => {
                context.cancel_timer(Timer::Timeout);
                if self.habit == Habit::Overlay {
                    _ = context.add_neighbor(from);
                } else if incarnation > self.number {
                    self.number = incarnation;
                    self.flag = false;
                }
            }
            Message::Claim => self.number = 1,
            Message::Echo => {
                let Habit::Echoes { copies, counts, .. } = self.habit else { return };
                self.number = self.number.wrapping_add(counts.into());
                (0..copies).for_each(|_| context.send(Message::Echo, &[from]));
            }
            Message::Number(number) => self.received.push(number),
        }
    }
}

/// Two nodes without any fault.
fn toys<P: Peer>(habit: Habit) -> ClusterCheck<P, Toy<P>> {
    let toy = move |me| Toy {
        habit,
        is_prober: me == 1,
        target: None,
        number: 0,
        flag: false,
        received: Vec::new(),
    };
    let check = ClusterCheck::from_fn(toy).nodes(2).restarts(0).duplicates(0).loss(false);
    check
        .cold_start(false)
        .false_suspicions(false)
        .limits(Limits { states: 20_000, ..Limits::default() })
}

type Check = ClusterCheck<ModelPeer, Toy<ModelPeer>>;

fn flags<P: Peer>(cluster: &ClusterState<'_, P, Toy<P>>) -> usize {
    cluster.states().filter(|it| it.flag).count()
}

fn never_flags(check: Check) -> Check {
    check.always("no timeout", |cluster| flags(cluster) == 0)
}

fn swim(refutes: bool) -> Check {
    let check = toys(Habit::Swim { refutes }).bound("at most 2", |it| it.number <= 2);
    check.eventually_always("no suspicion", |cluster| flags(cluster) == 0)
}

fn star() -> Check {
    toys(Habit::Overlay).topology(Topology::star(), 1)
}

fn overlay() -> Check {
    star().eventually_always("connected", |cluster| cluster.is_connected())
}

#[test]
fn protocols_with_timeouts_pass_with_either_strength() -> Outcome {
    assert_eq!(swim(true).explore().map_err(|it| it.property()), Err(None));
    let advice = "add `.delays(Delays::EventuallyShort)`";
    assert_helps(star(), FAIR, |cluster| cluster.is_connected(), advice);
    let advice = "add `.delays(Delays::EventuallyShort).loss(false)`";
    assert_helps(star().loss(true), FAIR, |cluster| cluster.is_connected(), advice);
    for delays in STRENGTHS {
        for check in
            [swim(true), overlay(), swim(true).ordered_links(true), overlay().duplicates(1)]
        {
            has_parts(check.delays(delays).cross_check(true).explore()?.to_string(), &[RULE]);
        }
        refuted(overlay().delays(delays).loss(true), &["is lost", RULE]);
    }
    Ok(())
}

#[test]
fn eventually_short_delays_still_find_what_follows_a_wrong_timeout() -> Outcome {
    let parts = ["assuming for liveness", "so the protocol must recover"];
    assert!(
        !refuted(swim(false).delays(Delays::EventuallyShort), &parts).contains("Delays::Short")
    );
    refuted(swim(false).delays(Delays::EventuallyShort).loss(true), &["no suspicion"]);
    swim(false).delays(Delays::Short).explore()?;

    let invariant = |delays| never_flags(toys(Habit::Swim { refutes: false })).delays(delays);
    refuted(invariant(Delays::EventuallyShort), &["in step 4, a timer fires before"]);
    assert!(
        invariant(Delays::EventuallyShort).sample(0..50).is_err_and(|it| it.property().is_some())
    );
    assert!(invariant(Delays::Short).explore()?.covers_unbounded_network());
    has_parts(invariant(Delays::Short).sample(0..50)?.to_string(), &[RULE]);
    Ok(())
}

#[test]
fn the_messages_of_two_timers_still_cross() {
    for delays in STRENGTHS {
        let check = toys(Habit::Elects).delays(delays).ordered_links(true);
        refuted(check.always("one leader", |cluster| flags(cluster) < 2), &["sends Claim"]);
    }
}

#[test]
fn a_timeout_from_the_start_or_of_no_length_waits_for_nothing() -> Outcome {
    let check = |at_start, timeout| {
        let check = toys(Habit::ProbesOnce { at_start, timeout }).delays(Delays::Short);
        never_flags(check.requests((!at_start).then_some((1, ()))))
    };
    check(false, 50).explore()?;
    for exempt in [check(true, 50), check(false, 0)] {
        assert!(!refuted(exempt.clone(), &["Timeout fires"]).contains("rules out"));
        assert!(
            !refuted(exempt.delays(Delays::Unlimited), &["Timeout fires"]).contains("rules out")
        );
    }
    Ok(())
}

#[test]
fn a_timeout_that_a_loss_explains_gets_no_advice() {
    let check = toys(Habit::ProbesOnce { at_start: false, timeout: 50 }).request(1, ());
    assert!(!refuted(never_flags(check.loss(true)), &["Timeout fires"]).contains("rules out"));
}

#[test]
fn a_race_that_the_bug_does_not_need_gets_no_advice() {
    // Nothing cancels this timeout, so it fires with or without the messages in flight.
    let check = toys(Habit::Echoes { copies: 0, counts: false, has_timeout: true }).request(1, ());
    assert!(
        !refuted(never_flags(check), &["Timeout fires", "still in flight"]).contains("rules out")
    );
}

#[test]
fn messages_that_starve_a_timer_give_no_verdict() -> Outcome {
    let echoes = |copies, counts, has_timeout| {
        toys(Habit::Echoes { copies, counts, has_timeout }).request(1, ()).delays(Delays::Short)
    };
    let ping_pong = echoes(1, false, true);
    let has_fired = |cluster: &ClusterState<'_, ModelPeer, Toy<ModelPeer>>| flags(cluster) > 0;
    let starving = [
        ping_pong.clone(),
        ping_pong.clone().ordered_links(true),
        echoes(2, false, true),
        echoes(1, true, true).bound("at most 3", |it| it.number <= 3),
    ];
    let mut errors = Vec::new();
    for check in starving.map(never_flags) {
        errors.extend([check.explore().err(), check.sample(0..3).err()]);
    }
    errors.push(ping_pong.clone().loss(true).always("any", |_| true).sample(0..3).err());
    for delays in STRENGTHS {
        for loss in [false, true] {
            let check = ping_pong.clone().delays(delays).loss(loss);
            errors.push(check.eventually_always("it fires", has_fired).explore().err());
        }
    }
    for (index, error) in errors.into_iter().enumerate() {
        let Some(error @ CheckError::Unsettled(_)) = error else { panic!("{index}: {error:?}") };
        has_parts(error.html(), &["messages can keep a timer waiting for ever"]);
    }

    // Without a timer, nothing starves.
    never_flags(echoes(1, false, false)).explore()?;
    never_flags(echoes(1, false, false)).sample(0..1)?;
    Ok(())
}

fn counting<P: Peer>() -> ClusterCheck<P, Toy<P>> {
    toys(Habit::Counts).request(0, ())
}

#[test]
fn ordered_links_keep_the_order_through_all_faults() -> Outcome {
    let ascending = |check: Check| {
        check.always("ascending", |it| it.states().all(|it| it.received.is_sorted()))
    };
    refuted(ascending(counting()), &["`ordered_links(true)` rules out this run"]);
    refuted(ascending(counting().loss(true)), &["`ordered_links(true)` rules out this run"]);
    let faulty = ascending(counting().ordered_links(true).loss(true).duplicates(1).restarts(1));
    assert!(faulty.explore()?.covers_unbounded_network());
    has_parts(faulty.sample(0..100)?.to_string(), &["assuming: each link delivers in order"]);

    // A crash of the sender loses only its last messages, but the network can lose any.
    let gapless = |check: Check| {
        check.always("no gap", |it| it.states().all(|it| [1, 2, 3].starts_with(&it.received)))
    };
    gapless(counting().ordered_links(true).restarts(1).topology(Topology::ring(1), 1)).explore()?;
    refuted(gapless(counting().ordered_links(true).loss(true)), &["received: [2]"]);
    assert!(!refuted(gapless(counting().loss(true)), &["no gap"]).contains("rules out"));
    Ok(())
}

#[test]
fn an_assumption_hides_no_bug_that_needs_three_messages_in_flight() {
    refuted(reassembly().ordered_links(true), &["version: 2"]);
    for delays in STRENGTHS {
        refuted(reassembly().delays(delays), &["version: 2"]);
    }
}

#[test]
fn rounds_honour_ordered_links() -> Outcome {
    fn check<P: Peer>(is_ordered: bool) -> ClusterCheck<P, Toy<P>> {
        let check = counting().ordered_links(is_ordered);
        check.sometimes("goal", |cluster| cluster.states().any(|it| it.received == [1, 2, 3]))
    }
    for (is_ordered, exactly, probability) in [(false, "1/6", 1.0 / 6.0), (true, "1", 1.0)] {
        let answer = check(is_ordered).exact("goal", 0)?;
        assert_eq!(answer.ever().to_string(), exactly);
        assert_eq!(answer.to_string().contains("each link delivers in order"), is_ordered);
        assert_frequency(&check(is_ordered), 2, probability)?;
        assert_frequency(&check(is_ordered).unsynchronised(PERIOD, Ticks(1)), 2, probability)?;
    }
    Ok(())
}

#[test]
fn rounds_with_short_delays_deliver_a_request_before_its_timeout() -> Outcome {
    fn check<P: Peer>(delays: Delays) -> ClusterCheck<P, Toy<P>> {
        let check = toys(Habit::ProbesOnce { at_start: false, timeout: 50 }).request(1, ());
        check.delays(delays).sometimes("goal", |cluster| flags(cluster) > 0)
    }
    for (delays, probability) in
        [(Delays::Unlimited, 1_u8), (Delays::EventuallyShort, 0), (Delays::Short, 0)]
    {
        let answer = check(delays).exact("goal", 0)?;
        assert_eq!(answer.ever().to_string(), probability.to_string());
        for text in [answer.to_string(), check(delays).simulate("goal", [2], 0..1)?.to_string()] {
            has_parts(
                text,
                &[if probability == 1 { "the first timers fire before" } else { RULE }],
            );
        }
        assert_frequency(&check(delays), 2, probability.into())?;
    }
    Ok(())
}

#[test]
fn a_tool_refuses_what_it_cannot_honour() {
    fn check<P: Peer>() -> ClusterCheck<P, Toy<P>> {
        counting().sometimes("goal", |_| true)
    }
    let random = || check().loss(true).eventually_always_if_random("any", |_| true);
    let clocks = check().delays(Delays::Short).unsynchronised(PERIOD, Ticks(1));
    for (error, parts) in [
        (random().delays(Delays::EventuallyShort).explore().err(), ["`delays`", "any order"]),
        (random().ordered_links(true).explore().err(), ["`ordered_links`", "any order"]),
        (clocks.simulate("goal", [2], 0..1).err(), ["Delays::Short", "the latency"]),
        (check().delays(Delays::Short).stateright_model().err(), ["Delays::Short", "starve"]),
        (check().delays(Delays::Short).stress(0..1).err(), ["Delays::Short", "messages late"]),
        (check().ordered_links(true).stress(0..1).err(), ["`ordered_links`", "do not promise"]),
    ] {
        has_parts(error.map(|it| it.to_string()).unwrap_or_default(), &parts);
    }
}
