//! Runs one random protocol through each engine, and returns what that engine has seen.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_contract::{Bias, Peer, Randomness, SocketPeer, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_engine::explore::PropertyKind::Always;
use rumormill_engine::simulate::seeded;
use rumormill_engine::stateright::NodeActor;
use rumormill_engine::watch::Watch;
use rumormill_engine::world::group;
use stateright::actor::{ActorModel, Network};
use stateright::{Checker, Expectation, Model};

use super::protocol::{Observed, Random, Style};
use crate::check::calls::Calls;
use crate::check::start::Start;
use crate::stress::Scenario;
use crate::stress::hosted::{StressCheck, Typed};
use crate::stress::scenario::{Action, Step};
use crate::{ClusterCheck, ClusterProperty, ClusterState};

/// The states of the running nodes.
pub(super) type Observation = Vec<Observed>;
pub(super) type Check<P> = ClusterCheck<P, Random<P>>;

/// No run has this many messages in flight.
pub(super) const NETWORK: usize = 40;
/// The limit of a search with faults.
pub(super) const MAX_STATES: usize = 100_000;
/// Each run has come to rest after this many rounds.
pub(super) const ROUNDS: u32 = 30;
pub(super) const ROUND: Ticks = Ticks(100);

pub(super) fn observe<P: Peer>(cluster: &ClusterState<'_, P, Random<P>>) -> Observation {
    cluster.states().map(|it| it.observed.clone()).collect()
}

/// Collects the observations of an engine.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<(BTreeSet<Observation>, Observation)>>);

impl Log {
    fn add(&self, observation: Observation) {
        let (all, latest) = &mut *self.0.lock().expect("no panic");
        all.insert(observation.clone());
        *latest = observation;
    }

    /// A property that has this value, and logs each state.
    fn property<P: Peer>(
        &self,
        value: bool,
    ) -> impl Fn(&ClusterState<'_, P, Random<P>>) -> bool + use<P> {
        let log = self.clone();
        move |cluster| {
            log.add(observe(cluster));
            value
        }
    }

    fn all(&self) -> BTreeSet<Observation> {
        self.0.lock().expect("no panic").0.clone()
    }

    fn latest(&self) -> Observation {
        self.0.lock().expect("no panic").1.clone()
    }
}

/// The observations of some runs.
#[derive(Default)]
pub(super) struct Runs {
    pub(super) visited: BTreeSet<Observation>,
    /// The last observation of each run.
    pub(super) ends: Vec<Observation>,
}

/// `None` if the search is too large for this test, or if its result says that it may miss states.
pub(super) fn explored_without_reservation(
    check: Check<ModelPeer>,
) -> Option<BTreeSet<Observation>> {
    let log = Log::default();
    let limits = Limits { states: MAX_STATES, ..Limits::default() };
    let summary = match check.limits(limits).always("logs", log.property(true)).explore() {
        Err(error) if error.is_at_limit() => return None,
        result => result.expect("the invariant holds"),
    };
    (summary.covers_unbounded_network() && summary.covers_all_orders()).then(|| log.all())
}

/// A random protocol, with its cluster and its requests.
#[derive(Clone, Debug)]
pub(super) struct Case {
    pub(super) seed: u32,
    pub(super) style: Style,
    /// Whether timers have random durations.
    has_ranges: bool,
    pub(super) nodes: u8,
    requests: Vec<(u8, u8)>,
    ordered_links: bool,
    /// The rate of loss in `exact` and `simulate`.
    pub(super) loss_rate: Bias,
}

impl Case {
    pub(super) fn new(seed: u32) -> Self {
        let style = Style::ALL[seed as usize % Style::ALL.len()];
        let dice = &mut seeded(seed.into());
        let (nodes, requests) = match style {
            Style::Races => (2, vec![(1, 0), (dice.below(2) as u8, 1)]),
            Style::Bursts => (3, vec![(0, 0), (1, 1)]),
            Style::Token => (3, vec![(dice.below(3) as u8, 0)]),
            Style::Alarms => (2, vec![(0, 0)]),
        };
        let ordered_links = dice.below(2) == 0;
        let half = Bias::new(1, 2).expect("a probability");
        let loss_rate =
            if style.ignores_latency() || dice.below(3) == 0 { Bias::NEVER } else { half };
        Self { seed, style, has_ranges: false, nodes, requests, ordered_links, loss_rate }
    }

    pub(super) fn with_ranges(seed: u32) -> Self {
        Self { has_ranges: true, ..Self::new(seed) }
    }

    fn protocol<P: Peer>(&self) -> Random<P> {
        Random::new(self.seed, self.style, self.has_ranges)
    }

    /// The check with the default faults.
    pub(super) fn with_faults<P: Peer>(&self) -> Check<P> {
        let check = ClusterCheck::new(self.protocol());
        check.nodes(self.nodes).requests(self.requests.clone()).requests_in_order(true)
    }

    /// The check without faults, which all engines but `stress` can run.
    pub(super) fn faultless<P: Peer>(&self) -> Check<P> {
        self.ignoring_durations().round_length(ROUND)
    }

    /// The check without faults, in whose lockstep each timer fires in the next round.
    pub(super) fn ignoring_durations<P: Peer>(&self) -> Check<P> {
        let check = self.with_faults().cold_start(false).false_suspicions(false).loss(false);
        let check = check.restarts(0).duplicates(0).ordered_links(self.ordered_links);
        check.max_rounds(ROUNDS)
    }

    pub(super) fn explored(&self) -> BTreeSet<Observation> {
        let log = Log::default();
        let check = self.faultless().in_flight(NETWORK).always("logs", log.property(true));
        let summary = check.explore().expect("the invariant holds");
        assert!(summary.covers_unbounded_network() && summary.covers_all_orders(), "{summary}");
        log.all()
    }

    /// What `explore` reaches with its default faults, but without a restart.
    pub(super) fn explored_with_faults(&self) -> Option<BTreeSet<Observation>> {
        explored_without_reservation(self.with_faults().restarts(0))
    }

    /// What `explore` reaches with a cold start and its default restart. Only two nodes can afford that.
    pub(super) fn explored_with_restart(&self) -> Option<BTreeSet<Observation>> {
        let check = self.with_faults().false_suspicions(false).duplicates(0);
        (self.nodes == 2).then_some(check).and_then(explored_without_reservation)
    }

    pub(super) fn sampled(&self) -> BTreeSet<Observation> {
        let log = Log::default();
        let check = self.faultless().always("logs", log.property(true));
        check.sample(0..30).expect("the invariant holds");
        log.all()
    }

    /// What stateright reaches in our model.
    pub(super) fn modelled(&self) -> BTreeSet<Observation> {
        let log = Log::default();
        let check = self.faultless().in_flight(NETWORK).always("logs", log.property(true));
        let model = check.stateright_model().expect("the settings are valid");
        model.checker().spawn_bfs().join().assert_properties();
        log.all()
    }

    /// What stateright reaches with the nodes as its actors. The ends are its terminal states.
    pub(super) fn as_actors(&self) -> Runs {
        let nodes = group(self.nodes, &self.protocol::<ModelPeer>());
        let actors = (0..).zip(nodes).map(|(me, node)| {
            let requests = self.requests.iter().filter(|it| it.0 == me).map(|it| it.1);
            NodeActor::new(node).requests(requests)
        });
        let network = match self.ordered_links {
            true => Network::new_ordered([]),
            false => Network::new_unordered_nonduplicating([]),
        };
        let (visited, ends) = (Log::default(), Log::default());
        let model = ActorModel::new((visited.clone(), ends.clone()), ()).actors(actors);
        let model =
            model.init_network(network).property(Expectation::Always, "logs", |model, state| {
                let (visited, ends) = &model.cfg;
                let observation = Vec::from_iter(state.actor_states.iter().map(|actor| {
                    let mut observed = actor.node().protocol.observed.clone();
                    observed.notices = actor.notices().into();
                    observed
                }));
                if model.next_states(state).is_empty() {
                    ends.add(observation.clone());
                }
                visited.add(observation);
                true
            });
        model.checker().spawn_bfs().join().assert_properties();
        Runs { visited: visited.all(), ends: ends.all().into_iter().collect() }
    }

    /// Simulates a variant of the faultless check.
    pub(super) fn simulated(&self, check: Check<u32>, runs: u64) -> Runs {
        let log = Log::default();
        let check = check.sometimes("logs", log.property(false));
        let run = |seed| {
            check
                .simulate("logs", [self.nodes.into()], seed..seed + 1)
                .expect("the settings are valid");
            log.latest()
        };
        Runs { ends: (0..runs).map(run).collect(), visited: log.all() }
    }

    /// What real nodes reach under the faults of `stress`.
    pub(super) fn stressed(&self) -> BTreeSet<Observation> {
        let log = Log::default();
        let check = self.with_faults().restarts(0).always("logs", log.property(true));
        let seed = u64::from(self.seed);
        check.stress(seed..seed + 1).expect("the invariant holds");
        log.all()
    }

    /// Runs real nodes, which get their requests once they know each other. If `moves`, node 1 restarts at a new
    /// address after the first request.
    pub(super) fn hosted(&self, runs: u64, moves: bool) -> Runs {
        let log = Log::default();
        let protocol = self.protocol::<SocketPeer>();
        let target = Typed {
            start: Start::new(move |_| protocol.clone()),
            requests: self.requests.clone(),
            properties: vec![ClusterProperty::new("logs", Always, log.property(true))],
            watch: Watch::default(),
            calls: Calls::default(),
        };
        let run = |seed| {
            let scenario =
                Scenario { steps: self.steps(moves), ..Scenario::idle(seed, self.nodes.into()) };
            let run = StressCheck::new(self.nodes).play(&target, &scenario, None).run;
            assert_eq!(run.violation, None, "{scenario}");
            log.latest()
        };
        Runs { ends: (0..runs).map(run).collect(), visited: log.all() }
    }

    fn steps(&self, moves: bool) -> Vec<Step> {
        let step = |seconds, node, action| Step { at: Duration::from_secs(seconds), node, action };
        let mut steps = Vec::from_iter(self.requests.iter().enumerate().map(|(index, it)| {
            let request = Action::Request { index, text: it.1.to_string() };
            step(10 + 10 * index as u64, it.0.into(), request)
        }));
        if moves {
            steps.insert(1, step(12, 1, Action::Crash));
            steps.insert(2, step(13, 1, Action::Start { moves }));
        }
        steps
    }
}
