//! Crashes in `simulate`, and the share of the live nodes that a rumour reaches.

use std::error::Error;

use rumormill_contract::{Bias, Context, Never, Peer, Protocol, Ticks};
use rumormill_models::ClusterCheck;
use rumormill_models::check::{CheckError, Topology};
use serde::{Deserialize, Serialize};

use super::has_parts;
use super::push::push;

type Outcome = Result<(), Box<dyn Error>>;

/// Pushes a rumour once to this many random neighbours.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Once {
    fanout: usize,
    knows: bool,
}

impl<P: Peer> Protocol<P> for Once {
    type Message = ();
    type Timer = Never;
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        if !std::mem::replace(&mut self.knows, true) {
            context.send_to_neighbors((), self.fanout);
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, (): ()) {
        self.on_request(context, ());
    }
}

fn once<P: Peer>(fanout: usize) -> ClusterCheck<P, Once> {
    let check = ClusterCheck::new(Once { fanout, knows: false }).request(0, ());
    let check = check.sometimes("all know", |cluster| cluster.states().all(|it| it.knows));
    check.final_share("knows", |it| it.knows)
}

/// A rumour that takes off reaches the share `s = 1 - exp(-f s)` of the live nodes, where `f` is the fanout times
/// the live share. One run of 10,000 nodes deviates from that by under 0.006, and the median of 15 runs by under
/// 0.002. A rumour dies out early with a probability of at most 0.07. So a false alarm has a probability below 1e-4.
#[test]
fn push_gossip_has_its_known_reach_under_crashes() -> Outcome {
    for (fanout, crashed, of) in [(4, 0, 1), (4, 1, 3), (5, 1, 2)] {
        let useful = fanout as f64 * f64::from(of - crashed) / f64::from(of);
        let reach = (0..100).fold(1.0, |share: f64, _| 1.0 - (-useful * share).exp());
        let check = once(fanout).crashes(Bias::new(crashed, of)?, 0);
        for check in [check.clone(), check.unsynchronised(Ticks(100), Ticks(1))] {
            let timings = check.simulate("all know", [10_000], 0..15)?;
            let median = timings.final_share(10_000).ok_or("a share")?.summary.median;
            assert!((median - reach).abs() < 0.01, "{median}, not {reach}");
        }
    }
    Ok(())
}

#[test]
fn the_goal_is_judged_on_the_live_nodes_from_the_crash_on() -> Outcome {
    let third = Bias::new(1, 3)?;
    let survivors = push()
        .sometimes("20 know", |it| it.states().count() == 20 && it.states().all(|it| it.knows));
    assert_eq!(survivors.simulate("20 know", [30], 0..20)?.never(30), Some(20));
    assert_eq!(survivors.crashes(third, 2).simulate("20 know", [30], 0..20)?.never(30), Some(0));

    // The run is at rest long before the crash.
    let timings = once(2).crashes(third, 7).simulate("all know", [3], 0..1)?;
    has_parts(timings.csv(), &["nodes,seed,rounds,share,", "\n3,0,7,1,"]);
    has_parts(
        timings.to_string(),
        &["a crash of 1/3 of the nodes in round 7", "with a mean of 1.0000"],
    );
    Ok(())
}

#[test]
fn crashed_nodes_stay_in_the_views() -> Outcome {
    let check = once(0).topology(Topology::ring(3), 3).crashes(Bias::new(1, 2)?, 1);
    let check =
        check.sometimes("stale", |it| it.degrees().eq([3, 3]) && it.in_degrees().eq([1, 1]));
    has_parts(check.simulate("stale", [4], 0..1)?.csv(), &["\n4,0,1,0.5,"]);
    Ok(())
}

#[test]
fn impossible_crashes_are_refused() -> Outcome {
    let simulate =
        |share, round| once(2).crashes(share, round).simulate("all know", [10], 0..1).err();
    for (error, cause) in [
        (simulate(Bias::ALWAYS, 0), "must be 1 to 9, not 10"),
        (simulate(Bias::new(1, 11)?, 0), "must be 1 to 9, not 0"),
        (simulate(Bias::new(1, 2)?, 1001), "the round of the `crashes` must be 0 to 1000"),
        (
            once(2).crashes(Bias::new(1, 3)?, 0).exact("all know", 1).err(),
            "`crashes` is not supported",
        ),
    ] {
        has_parts(error.as_ref().map(CheckError::to_string).unwrap_or_default(), &[cause]);
    }
    Ok(())
}
