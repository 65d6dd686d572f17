//! Seeds a bug for each safety property. Two of the bugs lead to no new state of the protocol, so no invariant of that
//! state can see them.

use std::collections::HashSet;
use std::convert::identity;
use std::error::Error;
use std::sync::{Arc, Mutex};

use rumormill::models::{ClusterCheck, ModelPeer};
use rumormill::{Context, Pending, Protocol, Route, Wiring};
use serde::{Deserialize, Serialize};

use super::{Timer, Trickle, check, main};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Bug {
    /// A request replaces a newer version.
    TrustsRequests,
    /// The longest interval follows the shortest at once.
    SkipsDoublings,
    /// A message with the node's own version is reported, too.
    ReportsAgain,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Seeded(Trickle, Option<Bug>);

type Cx<'a, X> = Context<'a, ModelPeer, X>;

impl Protocol<ModelPeer> for Seeded {
    type Message = u8;
    type Timer = Timer;
    type Request = u8;
    type Notice = u8;

    fn on_start(&mut self, context: &mut Cx<'_, Self>) {
        delegate(context, |context| self.0.on_start(context));
    }

    fn on_timer(&mut self, context: &mut Cx<'_, Self>, timer: Timer) {
        if self.1 == Some(Bug::SkipsDoublings) && timer == Timer::IntervalEnds {
            self.0.interval = self.0.longest;
        }
        delegate(context, |context| self.0.on_timer(context, timer));
    }

    fn on_message(&mut self, context: &mut Cx<'_, Self>, from: ModelPeer, version: u8) {
        if self.1 == Some(Bug::ReportsAgain) && version == self.0.version && version > 0 {
            context.notify(version);
        }
        delegate(context, |context| self.0.on_message(context, from, version));
    }

    fn on_request(&mut self, context: &mut Cx<'_, Self>, version: u8) {
        if self.1 == Some(Bug::TrustsRequests) {
            self.0.version = self.0.version.min(version);
        }
        delegate(context, |context| self.0.on_request(context, version));
    }
}

/// Runs a handler of the correct protocol.
fn delegate(context: &mut Cx<'_, Seeded>, handler: impl FnOnce(&mut Cx<'_, Trickle>)) {
    let wiring = Wiring { message: identity, timer: identity, route: Route::Application };
    context.layer(&mut Pending::new(), wiring, handler);
}

/// The property that the bug violates, if node 0 gets the versions up to `newest`.
fn refuted(bug: Bug, newest: u8) -> Option<&'static str> {
    let seeded = check(Seeded(Trickle::new(2), Some(bug)), |it| &it.0).nodes(2);
    seeded.requests((1..=newest).map(|version| (0, version))).explore().err()?.property()
}

/// The protocol's states on all running nodes, in each state that the cluster reaches with one version.
fn reachable(bug: Option<Bug>) -> Result<HashSet<Vec<Trickle>>, Box<dyn Error>> {
    let reached = Arc::new(Mutex::new(HashSet::new()));
    let log = reached.clone();
    let check = ClusterCheck::new(Seeded(Trickle::new(2), bug)).nodes(2).restarts(0).request(0, 1);
    let check = check.always("is logged", move |cluster| {
        let states = cluster.states().map(|node| node.0.clone()).collect();
        log.lock().expect("no thread has panicked").insert(states);
        true
    });
    assert!(check.explore()?.covers_unbounded_network());
    Ok(reached.lock().expect("no thread has panicked").clone())
}

#[test]
fn trickle_passes() -> Result<(), Box<dyn Error>> {
    main()
}

#[test]
fn a_late_request_must_not_lower_the_version() {
    assert_eq!(refuted(Bug::TrustsRequests, 2), Some("no version falls"));
}

#[test]
fn a_step_property_and_an_observer_refute_what_no_invariant_sees() -> Result<(), Box<dyn Error>> {
    let correct = reachable(None)?;
    for (bug, property) in [
        (Bug::SkipsDoublings, "an interval at most doubles"),
        (Bug::ReportsAgain, "no version is reported twice"),
    ] {
        assert_eq!(refuted(bug, 1), Some(property));
        assert!(reachable(Some(bug))?.is_subset(&correct), "{bug:?}");
    }
    Ok(())
}
