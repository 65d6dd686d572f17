//! Tests starvation: a fair world accepts a property that fails only by starvation, and an unfair
//! world explains such a failure.

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, PropertyKind, explore};
use rumormill_engine::world::{Fault, Scheduler, Setting, World, group};
use serde::{Deserialize, Serialize};

const ASYNCHRONOUS: Scheduler = Scheduler::Asynchronous { in_flight: 2 };
const PROMPT: Scheduler = Scheduler::Prompt { in_flight: 2 };

/// Pushes a set of bits to a random neighbour in each period, and merges those of the mask.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Union {
    bits: u8,
    mask: u8,
}

impl Protocol<ModelPeer> for Union {
    type Message = u8;
    type Timer = ();
    type Request = u8;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(1), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        context.set_timer(Ticks(1), ());
        if self.bits != 0 {
            context.send_to_neighbors(self.bits, 1);
        }
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, bits: u8) {
        self.bits |= bits & self.mask;
    }

    fn on_request(&mut self, _: &mut Context<'_, ModelPeer, Self>, bits: u8) {
        self.bits |= bits;
    }
}

fn union(scheduler: Scheduler, mask: u8) -> Setting<Union, ()> {
    let mut setting = Setting::new(group(3, &Union { bits: 0, mask }), (), scheduler);
    setting.first_requests = vec![(ModelPeer(0), 1), (ModelPeer(1), 2)];
    setting
}

/// A verdict, in each of its texts.
struct Judged {
    holds: bool,
    report: String,
    lines: String,
}

/// Whether all running nodes come to the goal.
fn judge<X: Protocol<ModelPeer>>(
    setting: Setting<X, ()>,
    is_fair: bool,
    goal: fn(&X) -> bool,
) -> Judged {
    let builder = World::builder(setting);
    let world = if is_fair { builder.fair() } else { builder }.build().expect("a world");
    let property = world.property("the goal", PropertyKind::AgainIfFair, move |at| {
        at.alive().all(|local| goal(&local.node.protocol))
    });
    let explored = explore(&world, &[property], Limits::default()).expect("a small world");
    let verdict = &explored.verdicts[0];
    let once = explored.judge(0, PropertyKind::AlmostSurelyIfFair).expect("a verdict");
    assert_eq!(once.holds, verdict.holds, "the goals are stable");
    let lines = explored.execution(&world, verdict).expect("a run").map(|it| it.lines());
    let lines = lines.unwrap_or_default().join("\n");
    let report = explored.report(&world, verdict).expect("a run").to_string();
    Judged { holds: verdict.holds, report, lines }
}

fn has_all(union: &Union) -> bool {
    union.bits == 3
}

#[test]
fn starvation_is_explained_and_a_fair_world_rules_it_out() {
    for (scheduler, duplication, note) in [
        (ASYNCHRONOUS, Fault::Never, "note: the bound `in_flight` drops"),
        (PROMPT, Fault::Unlimited, "note: the cycle starves node"),
        (Scheduler::Rounds, Fault::Unlimited, "note: the cycle starves node"),
        (Scheduler::Timed { delay: 0 }, Fault::Unlimited, "note: the cycle starves node"),
    ] {
        let setting = || {
            let mut setting = union(scheduler, 3);
            setting.faults.duplication = duplication;
            setting
        };
        let Judged { holds, report, lines } = judge(setting(), false, has_all);
        assert!(!holds, "{scheduler:?}");
        assert!(lines.contains(note) && report.contains(note), "{lines}\n{report}");
        assert!(report.ends_with("it holds in `World::builder(setting).fair()`"), "{report}");

        let fair = judge(setting(), true, has_all);
        assert!(fair.holds, "{}", fair.report);
    }
}

#[test]
fn a_bug_is_reported_without_starvation_in_either_world() {
    for scheduler in [ASYNCHRONOUS, PROMPT, Scheduler::Rounds, Scheduler::Timed { delay: 0 }] {
        let fair = judge(union(scheduler, 1), true, has_all);
        assert!(!fair.holds && !fair.report.contains("help:"), "{}", fair.report);
        assert!(fair.lines.ends_with("for ever"), "{}", fair.lines);
        assert_eq!(judge(union(scheduler, 1), false, has_all).report, fair.report);
    }
}

#[test]
fn a_fair_world_makes_its_requests() {
    for is_fair in [false, true] {
        let mut setting = union(Scheduler::Rounds, 3);
        setting.requests = std::mem::take(&mut setting.first_requests);
        let Judged { holds, report, .. } = judge(setting, is_fair, has_all);
        assert_eq!((holds, report.contains("a request is starved")), (is_fair, !is_fair));
    }
}

#[test]
fn idle_timers_do_not_look_starved() {
    let setting = Setting { first_requests: Vec::new(), ..union(ASYNCHRONOUS, 3) };
    let Judged { lines, .. } = judge(setting, false, has_all);
    assert!(lines.ends_with("for ever"), "{lines}");
    assert_eq!(lines.matches("fires").count(), 3);
}

#[test]
fn a_network_without_capacity_proves_nothing() {
    let setting = union(Scheduler::Asynchronous { in_flight: 0 }, 3);
    let Judged { holds, report, .. } = judge(setting, true, has_all);
    assert!(!holds && report.ends_with("raise `in_flight`"), "{report}");
}

/// Returns each ball, and is done when its timer fires. A ball of `true` sets or cancels the timer
/// in turns.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Rally {
    is_done: bool,
    has_cancelled: bool,
}

impl Protocol<ModelPeer> for Rally {
    type Message = bool;
    type Timer = ();
    type Request = bool;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(1), ());
    }

    fn on_timer(&mut self, _: &mut Context<'_, ModelPeer, Self>, (): ()) {
        self.is_done = true;
    }

    fn on_message(&mut self, context: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, ball: bool) {
        self.has_cancelled ^= ball;
        if self.has_cancelled {
            context.cancel_timer(());
        } else if ball {
            context.set_timer(Ticks(1), ());
        }
        self.on_request(context, ball);
    }

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, ball: bool) {
        context.send_to_neighbors(ball, 1);
    }
}

fn rally(scheduler: Scheduler, ball: bool) -> Setting<Rally, ()> {
    let mut setting = Setting::new(group(2, &Rally::default()), (), scheduler);
    setting.first_requests = vec![(ModelPeer(0), ball)];
    setting
}

#[test]
fn fairness_forces_no_fault_to_let_a_timer_fire() {
    let mut setting = rally(PROMPT, false);
    (setting.faults.loss, setting.faults.crash) = (Fault::Unlimited, Fault::AtMost(1));
    let Judged { holds, report, .. } = judge(setting, true, |it| it.is_done);
    assert!(!holds && report.ends_with("use `Scheduler::Asynchronous`"), "{report}");
    assert!(judge(rally(ASYNCHRONOUS, false), true, |it| it.is_done).holds);
}

#[test]
fn a_timeout_that_is_cancelled_in_time_is_not_starved() {
    let Judged { holds, report, .. } = judge(rally(PROMPT, true), true, |it| it.is_done);
    assert!(!holds && !report.contains("help:"), "{report}");
}
