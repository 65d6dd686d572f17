//! Duplicates, a spread of latencies, and the detection of crashes in `simulate`.

use std::collections::BTreeSet;

use rumormill_contract::{Bias, Change, Context, Never, Protocol, Ticks};
use rumormill_models::ClusterCheck;
use rumormill_models::check::Topology;
use serde::{Deserialize, Serialize};

use super::{Result, first_columns};
use crate::check::push::PERIOD;
use crate::check::{assert_frequency, has_parts};

type Cx<'a, X> = Context<'a, u32, X>;

/// Each node with a request votes for node 0, which needs two votes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Election {
    voters: BTreeSet<u32>,
    votes: u8,
    /// A mistake: the candidate counts messages instead of voters.
    counts_messages: bool,
}

impl Protocol<u32> for Election {
    type Message = ();
    type Timer = Never;
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Cx<'_, Self>, (): ()) {
        context.send((), &[0]);
    }

    fn on_message(&mut self, _: &mut Cx<'_, Self>, from: u32, (): ()) {
        self.votes += u8::from(self.voters.insert(from) || self.counts_messages);
    }
}

#[test]
fn duplicates_show_that_a_protocol_counts_a_vote_twice() -> Result {
    let elected_by_one = |counts_messages| {
        let check = ClusterCheck::new(Election { counts_messages, ..Election::default() });
        check.request(1, ()).sometimes("goal", |all| all.states().any(|it| it.votes >= 2))
    };
    let quarter = Bias::new(1, 4)?;
    assert_frequency(&elected_by_one(true), 3, 0.0)?;
    assert_frequency(&elected_by_one(false).duplicate_rate(quarter), 3, 0.0)?;
    let faulty = elected_by_one(true).duplicate_rate(quarter);
    assert_frequency(&faulty, 3, 0.25)?;
    assert_frequency(&faulty.clone().unsynchronised(PERIOD, Ticks(1)), 3, 0.25)?;
    assert_frequency(&faulty.clone().loss_rate(Bias::new(1, 2)?), 3, 0.125)?;

    let timings = faulty.simulate("goal", [3], 0..30)?;
    assert_eq!(timings.load(3).map(|it| it.total_messages.summary.greatest), Some(1.0));
    has_parts(timings.to_string(), &["duplication of 1/4", "false suspicions, restarts"]);
    Ok(())
}

/// Sends 1 to all others, and 2 ten ticks later. Each node keeps the latest number that has arrived.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Latest {
    number: u8,
    has_fallen: bool,
}

impl Protocol<u32> for Latest {
    type Message = u8;
    type Timer = ();
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Cx<'_, Self>, (): ()) {
        context.send_to_all(1);
        context.set_timer(Ticks(10), ());
    }

    fn on_timer(&mut self, context: &mut Cx<'_, Self>, (): ()) {
        context.send_to_all(2);
    }

    fn on_message(&mut self, _: &mut Cx<'_, Self>, _: u32, number: u8) {
        self.has_fallen |= number < self.number;
        self.number = number;
    }
}

/// Of two uniform delays of up to 20 ticks, the first exceeds the second by 10 ticks with a probability of 1/8.
#[test]
fn a_spread_lets_messages_overtake_unless_links_are_ordered() -> Result {
    let check =
        ClusterCheck::new(Latest::default()).request(0, ()).unsynchronised(PERIOD, Ticks(5));
    let check = check.sometimes("goal", |all| all.states().any(|it| it.has_fallen));
    assert_frequency(&check, 2, 0.0)?;
    let spread = check.latency_spread(Ticks(20));
    assert_frequency(&spread, 2, 0.125)?;
    has_parts(spread.simulate("goal", [2], 0..1)?.to_string(), &["a latency of 5 to 25 ticks"]);
    assert_frequency(&spread.ordered_links(true).duplicate_rate(Bias::new(1, 2)?), 20, 0.0)
}

/// Notes each `Down`, and sets a timer for one and a half periods. That timer can add the last of these peers again.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Mourner {
    downs: Vec<u32>,
    has_waited: bool,
    adds_again: bool,
}

impl Protocol<u32> for Mourner {
    type Message = Never;
    type Timer = u32;
    type Request = ();
    type Notice = Never;

    fn on_neighbor(&mut self, context: &mut Cx<'_, Self>, change: Change<u32>) {
        if let Change::Down(peer) = change {
            assert!(!context.neighborhood().contains(&peer));
            self.downs.push(peer);
            context.set_timer(Ticks(PERIOD.0 * 3 / 2), peer);
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, Self>, peer: u32) {
        self.has_waited = true;
        if self.adds_again {
            context.add_neighbor(peer).expect("an empty view takes any peer");
        }
    }

    fn on_request(&mut self, _: &mut Cx<'_, Self>, (): ()) {}

    fn on_message(&mut self, _: &mut Cx<'_, Self>, _: u32, _: Never) {}
}

/// The cluster is at rest before the crash, and again before the reports.
#[test]
fn each_live_node_learns_of_each_crash_after_the_delay() -> Result {
    let check = ClusterCheck::new(Mourner::default())
        .observe(|downs: &mut u8, step| *downs += u8::from(step.change().is_some()))
        .sometimes("know", |all| all.states().all(|it| it.downs.len() == 2))
        .sometimes("observed", |all| all.observed::<u8>().all(|downs| *downs == 2))
        .sometimes("waited", |all| all.states().all(|it| it.has_waited));
    let third = Bias::new(1, 3)?;
    assert_eq!(check.clone().crashes(third, 2).simulate("know", [6], 0..1)?.never(6), Some(1));
    for check in [check.clone(), check.unsynchronised(PERIOD, Ticks(1))] {
        let late = check.clone().crashes(third, 2).detection_delay(3);
        for (goal, row) in [("know", "6,0,5"), ("observed", "6,0,5"), ("waited", "6,0,6")] {
            let timings = late.simulate(goal, [6], 0..1)?;
            assert_eq!(first_columns(&timings)[1..], [row], "{goal}");
            has_parts(timings.to_string(), &["in round 2, detected after 3 rounds"]);
        }
        let at_once = check.crashes(third, 0).detection_delay(0).simulate("know", [6], 0..1)?;
        assert_eq!(first_columns(&at_once)[1..], ["6,0,0"]);
    }
    Ok(())
}

#[test]
fn crashes_are_reported_in_a_random_order() -> Result {
    let check = ClusterCheck::new(Mourner::default()).topology(Topology::ring(2), 2).request(0, ());
    let check = check.sometimes("goal", |all| all.states().all(|it| it.downs == [1, 2]));
    assert_frequency(&check.crashes(Bias::new(2, 3)?, 1).detection_delay(0), 3, 0.5)
}

#[test]
fn a_crashed_peer_that_returns_to_a_view_is_reported_again() -> Result {
    let check = ClusterCheck::new(Mourner { adds_again: true, ..Mourner::default() })
        .sometimes("twice", |all| all.states().all(|it| it.downs.len() == 2));
    let timings =
        check.crashes(Bias::new(1, 2)?, 1).detection_delay(0).simulate("twice", [2], 0..1)?;
    assert_eq!(first_columns(&timings)[1..], ["2,0,3"]);
    Ok(())
}
