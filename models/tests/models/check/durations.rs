//! Protocols whose timers have different durations.

use std::error::Error;

use rumormill_contract::{Bias, Context, Never, Peer, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::has_parts;

type Outcome = Result<(), Box<dyn Error>>;

const GOSSIP: Ticks = Ticks(200);

/// Pushes a rumour once, and asks for it at long intervals.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Rumour {
    repair: Ticks,
    knows: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer {
    Gossip,
    Repair,
}

impl<P: Peer> Protocol<P> for Rumour {
    /// Whether the sender knows the rumour.
    type Message = bool;
    type Timer = Timer;
    type Request = ();
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(self.repair, Timer::Repair);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        if timer == Timer::Gossip || !self.knows {
            context.send_to_neighbors(self.knows, 1);
        }
        if !self.knows {
            context.set_timer(self.repair, Timer::Repair);
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        if !self.knows {
            self.knows = true;
            context.set_timer(GOSSIP, Timer::Gossip);
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, knows: bool) {
        if knows {
            self.on_request(context, ());
        } else if self.knows {
            context.send(true, &[from]);
        }
    }
}

fn rumour<P: Peer>(repair: u32) -> ClusterCheck<P, Rumour> {
    let check =
        ClusterCheck::new(Rumour { repair: Ticks(repair), knows: false }).nodes(2).request(0, ());
    let check = check.eventually_always("all know", |cluster| cluster.states().all(|it| it.knows));
    check.loss_rate(Bias::new(1, 2).expect("a probability"))
}

#[test]
fn a_result_that_ignores_durations_begins_with_a_warning() -> Outcome {
    fn results(repair: u32) -> Result<[String; 2], CheckError> {
        let simulated = rumour(repair).simulate("all know", [10], 0..3)?;
        Ok([rumour(repair).exact("all know", 1)?.to_string(), simulated.to_string()])
    }
    for text in results(30_000)? {
        let parts =
            ["`Gossip` of 200 ticks, `Repair` of 30000 ticks", "`round_length(Ticks(200))`"];
        assert!(has_parts(text, &parts).starts_with("warning: "));
    }
    assert!(results(GOSSIP.0)?.iter().all(|text| text.starts_with("rounds until")));
    Ok(())
}

/// The push arrives in round 1 with a probability of 1/2. Otherwise each repair, every tenth round, succeeds
/// with a probability of 1/4. The jitter puts the first repair into round 9010/1801 on average. So the
/// mean is 1/2 + (9010/1801 + 30)/2 rounds.
#[test]
fn timers_wait_for_their_round() -> Outcome {
    let exact = rumour(1801).round_length(GOSSIP).exact("all know", 10)?;
    assert_eq!(exact.expected_rounds().to_string(), "64841/3602");
    assert_eq!(
        [9, 10].map(|it| exact.within(it).map(ToString::to_string)),
        ["2251/3602", "5/8"].map(|it| Some(it.into()))
    );
    assert!(
        has_parts(exact.to_string(), &["lockstep rounds of 200 ticks"]).starts_with("rounds until")
    );

    // One run has a deviation of about 30 rounds. This allows four deviations of the mean, so a false alarm has a
    // probability of about 1e-4.
    let timings = rumour(1801).round_length(GOSSIP).simulate("all know", [2], 0..2500)?;
    let mean = timings.rounds(2).ok_or("runs have succeeded")?.summary.mean;
    assert!((mean - 18.0).abs() < 2.5, "{mean}");
    Ok(())
}

#[test]
fn exact_names_a_timer_that_it_cannot_afford() {
    let few_states = Limits { states: 100, ..Limits::default() };
    for (check, rounds) in
        [(rumour(u32::MAX), 21_474_837), (rumour(30_000).limits(few_states), 150)]
    {
        let error =
            check.round_length(GOSSIP).exact("all know", 1).expect_err("the wait is too long");
        has_parts(error.to_string(), &[&format!("`Repair`, which waits for {rounds} rounds")]);
    }
    let error =
        rumour(1).round_length(Ticks(0)).exact("all know", 1).expect_err("a round is empty");
    has_parts(error.to_string(), &["`round_length` must be 1 to"]);
}

/// Trickle (RFC 6206) has one timer for its transmission, and one for the end of its interval.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Trickle {
    version: u8,
    is_doubled: bool,
    is_suppressed: bool,
    /// A known mistake, which restarts even the shortest interval at each inconsistency.
    always_restarts: bool,
    /// A mistake that lets the interval end before the transmission.
    speaks_late: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Moment {
    Speak,
    End,
}

type Cx<'a> = Context<'a, ModelPeer, Trickle>;

impl Trickle {
    fn begin(&mut self, context: &mut Cx<'_>, is_doubled: bool) {
        self.is_doubled = is_doubled;
        self.is_suppressed = false;
        let length = if is_doubled { 256 } else { 128 };
        let quarters = 2 + context.random(2) + 2 * u32::from(self.speaks_late);
        context.set_timer(Ticks(quarters * length / 4), Moment::Speak);
        context.set_timer(Ticks(length), Moment::End);
    }
}

impl Protocol<ModelPeer> for Trickle {
    type Message = u8;
    type Timer = Moment;
    type Request = u8;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Cx<'_>) {
        self.begin(context, false);
    }

    fn on_timer(&mut self, context: &mut Cx<'_>, moment: Moment) {
        match moment {
            Moment::Speak if self.is_suppressed => {}
            Moment::Speak => context.send_to_all(self.version),
            Moment::End => self.begin(context, true),
        }
    }

    fn on_request(&mut self, context: &mut Cx<'_>, version: u8) {
        self.version = self.version.max(version);
        if self.is_doubled || self.always_restarts {
            self.begin(context, false);
        }
    }

    fn on_message(&mut self, context: &mut Cx<'_>, _: ModelPeer, version: u8) {
        if version == self.version {
            self.is_suppressed = true;
        } else {
            self.on_request(context, version);
        }
    }
}

#[test]
fn only_a_timer_that_can_really_starve_is_named() -> Outcome {
    let correct = Trickle::default();
    let faulty =
        [Trickle { always_restarts: true, ..correct }, Trickle { speaks_late: true, ..correct }];
    for (trickle, is_named) in faulty.map(|it| (it, true)).into_iter().chain([(correct, false)]) {
        let check = ClusterCheck::new(trickle).nodes(2).restarts(0).request(0, 1);
        let summary =
            check.eventually_always("both agree", |it| it.agree_on(|it| it.version)).explore()?;
        assert_eq!(summary.to_string().contains("the timer `Speak`"), is_named, "{summary}");
    }
    Ok(())
}
