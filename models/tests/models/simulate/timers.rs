//! Timers: each key has one deadline, and replaced or disarmed timers do not fire.

use rumormill_contract::{Context, Neighborhood, Never, Node, Peer, Protocol, Ticks};
use rumormill_engine::simulate::{Clock, Moment, Observer, PER_TICK, Setting, Simulation};
use serde::{Deserialize, Serialize};

/// Arms and disarms timers on request, and gives a notice for each one that fires.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Clockwork;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum TimerRequest {
    Arm(u8, u32),
    Disarm(u8),
}

impl<P: Peer> Protocol<P> for Clockwork {
    type Message = Never;
    type Timer = u8;
    type Request = TimerRequest;
    type Notice = u8;

    /// Timers that are armed at the start get a phase.
    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(Ticks(10), 0);
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, never: Never) {
        match never {}
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: u8) {
        context.notify(timer);
        if timer == 0 {
            context.set_timer(Ticks(10), 0);
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, timer_request: TimerRequest) {
        match timer_request {
            TimerRequest::Arm(timer, after) => context.set_timer(Ticks(after), timer),
            TimerRequest::Disarm(timer) => context.cancel_timer(timer),
        }
    }
}

/// The timers that fired, with times and nodes.
#[derive(Default)]
struct Fired(Vec<(u64, u32, u8)>);

impl Observer<Clockwork> for Fired {
    fn on_notice(&mut self, at: &Moment<'_, Clockwork>, node: u32, timer: &u8) {
        self.0.push((at.time, node, *timer));
    }
}

impl Fired {
    fn of(&self, timer: u8) -> Vec<u64> {
        self.0.iter().filter(|fired| fired.2 == timer).map(|fired| fired.0).collect()
    }
}

fn simulation(size: u32, clock: Clock) -> Simulation<Clockwork> {
    let nodes = Neighborhood::complete(0..size).map(|view| Node::new(view, Clockwork));
    let setting = Setting::new(nodes.collect(), clock, 10 * PER_TICK, 0);
    Simulation::new(setting, 1, &mut ()).expect("a sound setting")
}

#[test]
fn a_timer_fires_once_at_its_last_deadline_and_not_when_it_is_disarmed() {
    let (mut simulation, mut fired) = (simulation(1, Clock::Unsynchronised), Fired::default());
    let timer_requests = [
        TimerRequest::Arm(1, 30),
        TimerRequest::Arm(2, 30),
        TimerRequest::Arm(3, 30),
        TimerRequest::Arm(2, 50),
        TimerRequest::Arm(4, 30),
        TimerRequest::Arm(4, 20),
        TimerRequest::Disarm(3),
        TimerRequest::Arm(5, 30),
        TimerRequest::Disarm(5),
        TimerRequest::Arm(5, 40),
        TimerRequest::Disarm(6),
    ];
    for timer_request in timer_requests {
        assert!(simulation.request(0, timer_request, &mut fired));
    }
    simulation.run_until(100 * PER_TICK, &mut fired);
    let deadlines = [(1, 30), (2, 50), (4, 20), (5, 40)];
    for (timer, deadline) in deadlines {
        assert_eq!(fired.of(timer), [deadline * PER_TICK], "timer {timer}");
    }
    assert!(fired.of(3).is_empty() && fired.of(6).is_empty());
}

/// The phases of 1000 nodes are uniform: each tenth of the period has 100 of them, with a standard
/// deviation of 9.5. A difference of 43 in one of the ten has a probability below 1e-4.
#[test]
fn first_deadlines_are_spread_over_the_delay_and_later_ones_keep_the_pace() {
    let (mut simulation, mut fired) = (simulation(1000, Clock::Unsynchronised), Fired::default());
    simulation.run_until(50 * PER_TICK, &mut fired);
    assert_eq!(fired.0.len(), 5000);
    let (first, later) = fired.0.split_at(1000);
    for tenth in 0..10 {
        let within = first.iter().filter(|(time, ..)| (time - 1) / PER_TICK == tenth).count();
        assert!(within.abs_diff(100) < 43, "{within}");
    }
    for (place, (time, node, _)) in later.iter().enumerate() {
        let (before, same, _) = fired.0[place];
        assert_eq!((*time, *node), (before + 10 * PER_TICK, same));
    }
}

#[test]
fn in_lockstep_all_that_is_armed_fires_in_the_next_cycle() {
    let (mut simulation, mut fired) = (simulation(2, Clock::Lockstep), Fired::default());
    for timer_request in [
        TimerRequest::Arm(7, 1000),
        TimerRequest::Arm(3, 1),
        TimerRequest::Arm(5, 1),
        TimerRequest::Disarm(5),
    ] {
        assert!(simulation.request(1, timer_request, &mut fired));
    }
    simulation.run_periods(2, &mut fired);
    let cycle = 10 * PER_TICK;
    let first = [(cycle, 0, 0), (cycle, 1, 0), (cycle, 1, 3), (cycle, 1, 7)];
    let second = [(2 * cycle, 0, 0), (2 * cycle, 1, 0)];
    assert_eq!(fired.0, [&first[..], &second[..]].concat());
}

#[test]
fn an_unknown_machine_gets_no_request() {
    let mut simulation = simulation(1, Clock::Unsynchronised);
    assert!(!simulation.request(1, TimerRequest::Disarm(1), &mut ()));
    assert_eq!(simulation.tally().requests, 0);
}
