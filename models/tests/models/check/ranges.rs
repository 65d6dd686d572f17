//! Timers with a random duration.

use std::error::Error;

use rumormill_contract::{Context, Never, Peer, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, Property, PropertyKind, explore};
use rumormill_engine::world::{Scheduler, Setting, World, group};
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::{assert_frequency, has_parts, refuted};

type Outcome = Result<(), Box<dyn Error>>;

/// Sets its timers in their order, at its start or on request. Each timer is its own index.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Race {
    ranges: Vec<(u32, u32)>,
    at_start: bool,
    winner: Option<usize>,
}

impl<P: Peer> Protocol<P> for Race {
    type Message = Never;
    type Timer = usize;
    type Request = ();
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        if self.at_start {
            self.on_request(context, ());
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        for (timer, &(min, max)) in self.ranges.iter().enumerate() {
            context.set_timer_between(Ticks(min), Ticks(max), timer);
        }
    }

    fn on_timer(&mut self, _: &mut Context<'_, P, Self>, timer: usize) {
        self.winner.get_or_insert(timer);
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, _: Never) {}
}

/// Node 0 has the timers. The goal is that its first timer fires first.
fn race<P: Peer>(ranges: &[(u32, u32)], at_start: bool) -> ClusterCheck<P, Race> {
    let ranges = ranges.to_vec();
    let node = move |number| {
        let ranges = if number == 0 { ranges.clone() } else { Vec::new() };
        Race { ranges, at_start, winner: None }
    };
    let check = ClusterCheck::from_fn(node).nodes(2).requests((!at_start).then_some((0, ())));
    check.sometimes("goal", |cluster| cluster.states().any(|it| it.winner == Some(0)))
}

#[test]
fn explore_takes_no_branch_for_a_duration() -> Outcome {
    let states =
        |range| race(&[range, (7, 7)], false).cross_check(true).explore().map(|it| it.states());
    assert_eq!(states((0, u32::MAX))?, states((5, 5))?);
    Ok(())
}

/// The fixed timer has the shortest duration of the other, and must not be taken for it.
#[test]
fn a_counterexample_shows_the_range_and_replays() {
    let check = race(&[(50, 50), (50, 99), (9, 3)], false);
    let check =
        check.always("none fires", |cluster| cluster.states().all(|it| it.winner.is_none()));
    let text = refuted(check, &["sets 0 in 50 ticks; sets 1 in 50 to 99 ticks; sets 2 in 9 ticks"]);
    assert!(!text.contains("draws"));
}

#[test]
fn exact_weighs_each_round_by_the_durations_that_end_in_it() -> Outcome {
    let within = |range, at_start, round| -> Result<Vec<String>, Box<dyn Error>> {
        let exact = race(&[range], at_start).round_length(Ticks(round)).exact("goal", 5)?;
        assert!(exact.covers_all_orders());
        Ok((1..=5).filter_map(|it| exact.within(it)).map(ToString::to_string).collect())
    };
    assert_eq!(within((150, 849), false, 200)?, ["51/700", "251/700", "451/700", "93/100", "1"]);
    assert_eq!(within((0, 5), false, 2)?, ["1/2", "5/6", "1", "1", "1"]);
    // The jitter puts the durations 1 to 4 into the first round with the probabilities 1, 1, 2/3 and 1/2.
    assert_eq!(within((1, 4), true, 2)?, ["19/24", "1", "1", "1", "1"]);
    Ok(())
}

/// Of two timers that are due at the same tick, the one that was set first fires first.
#[test]
fn exact_and_simulate_agree_on_who_wins_a_race() -> Outcome {
    for (ranges, at_start, numerator, denominator) in [
        (&[(1, 4), (2, 2)][..], false, 1, 2),
        (&[(2, 2), (1, 4)], false, 3, 4),
        (&[(1, 4), (1, 4)], false, 5, 8),
        (&[(3, 4), (1, 3), (4, 9)], false, 1, 6),
        (&[(0, 2), (2, 2)], true, 3, 4),
    ] {
        for round in [2, 100] {
            let exact = race(ranges, at_start).round_length(Ticks(round)).exact("goal", 0)?;
            assert_eq!(
                exact.ever().to_string(),
                format!("{numerator}/{denominator}"),
                "{ranges:?}"
            );
        }
        let probability = f64::from(numerator) / f64::from(denominator);
        assert_frequency(&race(ranges, at_start), 2, probability)?;
    }
    Ok(())
}

#[test]
fn wide_ranges_that_cannot_race_cost_nothing() -> Outcome {
    let ranges = [(1 << 30, 1 << 30), (1 << 29, (1 << 30) - 1)];
    let exact = race(&ranges, false).exact("goal", 0)?;
    assert!(exact.covers_all_orders());
    assert_eq!(exact.ever().to_string(), "0");
    Ok(())
}

#[test]
fn exact_refuses_a_race_of_wide_ranges_and_says_if_it_leaves_out_the_jitter() -> Outcome {
    for (ranges, at_start) in [([(1, 1000), (1, 1000)], false), ([(100, 300), (150, 150)], true)] {
        assert_eq!(race(&ranges, at_start).exact("goal", 0), Err(CheckError::WideRanges));
    }
    let jittered = race(&[(1, 300)], true).round_length(Ticks(100)).exact("goal", 1)?;
    has_parts(jittered.to_string(), &["leaves out the jitter"]);
    Ok(())
}

#[test]
fn a_timed_world_lets_a_timer_fire_anywhere_in_its_range() -> Outcome {
    let winners = |ranges: [(u32, u32); 2]| -> Result<Vec<bool>, Box<dyn Error>> {
        let nodes = group(2, &Race { ranges: ranges.into(), at_start: false, winner: None });
        let mut setting = Setting::new(nodes, (), Scheduler::Timed { delay: 1 });
        setting.first_requests = vec![(ModelPeer(0), ())];
        let wins = |timer| {
            Property::<Race, ()>::new("wins", PropertyKind::Sometimes, move |at| {
                at.locals().any(|it| it.node.protocol.winner == Some(timer))
            })
        };
        let explored = explore(&World::new(setting)?, &[wins(0), wins(1)], Limits::default())?;
        Ok(explored.verdicts.iter().map(|it| it.holds).collect())
    };
    assert_eq!(winners([(2, 6), (5, 5)])?, [true, true]);
    assert_eq!(winners([(2, 4), (5, 5)])?, [true, false]);
    assert_eq!(winners([(6, 9), (5, 5)])?, [false, true]);
    Ok(())
}
