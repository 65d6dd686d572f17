//! [`ClusterCheck::simulate`]: measures the rounds until a predicate holds, and the load on the nodes, in large clusters.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::ops::Range;
use std::sync::OnceLock;
use std::thread::available_parallelism;

use rumormill_contract::{Bias, CallId, Node, Protocol};
use rumormill_engine::durations::Durations;
use rumormill_engine::experiments::in_parallel;
use rumormill_engine::progress::ProgressPrinter;
use rumormill_engine::simulate::{
    Clock, Distribution, Graph, Latency, Loss, Moment, Observer, PER_TICK, Pace, Setting,
    Simulation, Tally, Ties,
};
use rumormill_engine::world::transitions::assumptions::Assumptions;

use super::rounds::{Stretch, Timing, catching};
use super::settings::Engine;
use super::timings::meter::{Meter, Traffic};
use super::topology::complete_views;
use super::{CheckError, ClusterCheck, Delays, Timings, within};
use crate::{ClusterProperty, ClusterState};

const MAX_NODES: usize = 10_000_000;
/// The limit on the number of rounds, and on the ticks of a period. It keeps the clock within 64 bits.
const MAX_SPAN: usize = 100_000_000;
/// A round in lockstep, or a tick of unsynchronised clocks, counts as endless if it has this many
/// events for each node, and [`EVENTS_PER_PAIR`] more for each pair of nodes.
const EVENTS_PER_NODE: u64 = 10_000;
const EVENTS_PER_PAIR: u64 = 8;
/// An estimate of the bytes that the simulator needs to queue a message, besides the message itself.
const MESSAGE_OVERHEAD: usize = 32;

impl<X: Protocol<u32>> ClusterCheck<u32, X> {
    /// Measures the rounds until the named property's predicate first holds, and the [load](Timings::load) on the
    /// nodes. Makes one run for each number of nodes and each seed, on all processors. A confidence interval needs
    /// 30 seeds.
    ///
    /// The conditions are those of [`exact`](Self::exact), unless you ask for
    /// [`unsynchronised`](Self::unsynchronised) clocks. The predicate is evaluated after the requests,
    /// and after each round, up to [`max_rounds`](Self::max_rounds). No other property is checked.
    ///
    /// With a [`topology`](Self::topology), the nodes start from its views, and the result also has the final
    /// in-degrees. Without one, the nodes know each other at the start, and may change their neighbours.
    /// Each such view has a random order among up to 100 nodes. Among more, the views are rotations of one
    /// list, and the printed result says so.
    ///
    /// To ask how far a message gets despite failures, see [`crashes`](Self::crashes) and
    /// [`final_share`](Self::final_share). The other faults are a [`loss_rate`](Self::loss_rate), a
    /// [`duplicate_rate`](Self::duplicate_rate) and a [`latency_spread`](Self::latency_spread).
    ///
    /// For large simulations, compile the calling crate with `opt-level` 2 or more.
    ///
    /// # Errors
    /// - No property has this name, there are no sizes or no seeds, or a setting is invalid.
    /// - The protocol panics, or has no room for a request.
    /// - The property is an invariant.
    /// - A round does not end, or its messages exceed the bytes of the [`limits`](Self::limits).
    #[doc(alias("sweep", "scale"))]
    pub fn simulate(
        &self,
        property: &str,
        sizes: impl IntoIterator<Item = u32>,
        seeds: Range<u64>,
    ) -> Result<Timings, CheckError> {
        let goal = self.property_named(property)?;
        let sizes = BTreeSet::from_iter(sizes);
        let ignored = self.admit(match self.rounds.timing {
            Timing::Lockstep => Engine::Lockstep,
            Timing::Unsynchronised { .. } => Engine::Unsynchronised,
        })?;
        self.validate_simulation(&sizes)?;
        if seeds.is_empty() {
            return Err(CheckError::NoSeeds);
        }
        let mut progress = ProgressPrinter::on_terminal();
        let counted = self.counted.as_ref().map(|it| it.name);
        let mut timings =
            Timings::new(goal.name, self.rounds, self.simulated_assumptions(), counted, ignored);
        for nodes in sizes {
            let total = seeds.end - seeds.start;
            let mut watch =
                |done| progress.print(&format_args!("{done} of {total} runs of {nodes} nodes"));
            for (seed, run) in self.run_seeds(&goal, nodes, &seeds, &mut watch)? {
                timings.add(nodes, seed, run);
            }
        }
        Ok(timings)
    }

    fn simulated_assumptions(&self) -> Assumptions {
        match self.rounds.timing {
            Timing::Lockstep => self.hosting.assumptions.for_lockstep(),
            Timing::Unsynchronised { .. } => self.hosting.assumptions.for_safety(),
        }
    }

    fn validate_simulation(&self, sizes: &BTreeSet<u32>) -> Result<(), CheckError> {
        if sizes.is_empty() {
            return Err(CheckError::NoSizes);
        }
        within("`max_rounds`", self.rounds.limit as usize, 0..=MAX_SPAN)?;
        if let Timing::Unsynchronised { period, latency } = self.rounds.timing {
            within("the period", period.0 as usize, 1..=MAX_SPAN)?;
            within("the latency", latency.0 as usize, 1..=MAX_SPAN)?;
            within("`latency_spread`", self.rounds.spread.0 as usize, 0..=MAX_SPAN)?;
        }
        if let Some(Stretch { first, last }) = self.rounds.measured {
            let [first, last, limit] = [first, last, self.rounds.limit].map(|it| it as usize);
            within("the last round of `load_during`, which `max_rounds` limits,", last, 1..=limit)?;
            within("the first round of `load_during`", first, 1..=last)?;
        }
        for &nodes in sizes {
            within("the number of nodes", nodes as usize, 2..=MAX_NODES)?;
            for (node, _) in &self.requests {
                within("the node of a request", usize::from(*node), 0..=nodes as usize - 1)?;
            }
            if nodes - 1 > self.start.last_node {
                return Err(CheckError::TooManyNodes);
            }
            self.validate_crashes(nodes)?;
            self.validate_detection(nodes)?;
        }
        Ok(())
    }

    /// The result of each seed. `watch` gets the number of finished runs.
    fn run_seeds(
        &self,
        goal: &ClusterProperty<u32, X>,
        nodes: u32,
        seeds: &Range<u64>,
        watch: &mut dyn FnMut(usize),
    ) -> Result<BTreeMap<u64, Run>, CheckError> {
        let failure = OnceLock::new();
        let work = |index| {
            if failure.get().is_some() {
                return None;
            }
            let seed = seeds.start + index;
            let mut result = catching(|| self.run(goal, nodes, seed));
            if let Err(CheckError::Panicked(message)) = &mut result {
                *message += &format!(" (with {nodes} nodes and seed {seed})");
            }
            result.map_err(|error| failure.set(error)).ok()
        };
        let threads = available_parallelism().unwrap_or(NonZeroUsize::MIN);
        let mut runs = BTreeMap::new();
        in_parallel(seeds.end - seeds.start, threads, work, &mut |finished| {
            runs.extend(finished.map(|(index, run)| (seeds.start + index, run)));
            watch(runs.len());
        });
        failure.into_inner().map_or(Ok(runs), Err)
    }

    fn run(
        &self,
        goal: &ClusterProperty<u32, X>,
        nodes: u32,
        seed: u64,
    ) -> Result<Run, CheckError> {
        let mut recorder = Recorder::<X> {
            answered: self.calls.answered,
            waiting: BTreeSet::new(),
            answers: Vec::new(),
            meter: Meter::new(nodes, self.rounds.measured),
        };
        let setting = self.setting(nodes, seed)?;
        let durations = (setting.clock == Clock::Lockstep).then(Durations::default);
        let Assumptions { delays, ordered_links } = self.simulated_assumptions();
        let pace = Pace {
            round: self.rounds.length()?,
            durations,
            ties: Ties::Drawn { ordered_links },
            timers_wait: delays == Delays::Short,
        };
        let watch = self.watch.observers_only();
        let mut simulation = Simulation::paced(setting, pace, watch, seed, &mut recorder)
            .expect("the setting is validated");
        let rounds = self.count_rounds(goal, seed, &mut simulation, &mut recorder)?;
        let in_degrees = self.overlay.as_ref().map(|_| Graph::of(simulation.group()).in_degree());
        let mut timers = Durations::default();
        if let Some(durations) = simulation.durations() {
            durations.add_to(&mut timers, |timer| format!("{timer:?}"));
        }
        let live = simulation.group().alive();
        let share = self.counted.as_ref().map(|counted| {
            let nodes = simulation.group().nodes().filter(|it| (counted.holds)(&it.protocol));
            Bias::new(nodes.count() as u32, live).expect("some node is spared")
        });
        Ok(Run {
            rounds,
            traffic: recorder.meter.finish(live),
            share,
            in_degrees,
            timers,
            has_early_timers: simulation.has_early_timers(),
        })
    }

    /// Plays a run to its end. Returns the first round after which the predicate held, if there is one.
    fn count_rounds(
        &self,
        goal: &ClusterProperty<u32, X>,
        seed: u64,
        simulation: &mut Simulation<X>,
        recorder: &mut Recorder<X>,
    ) -> Result<Option<u32>, CheckError> {
        let crash = |round, simulation: &mut Simulation<X>, recorder: &mut Recorder<X>| {
            for node in self.victims(round, simulation.group().born(), seed) {
                simulation.stop(node, recorder);
            }
        };
        self.handle_until(0, simulation, recorder)?;
        crash(0, simulation, recorder);
        self.report_crashes(0, simulation, recorder)?;
        let requests = self.make_requests(simulation, recorder)?;
        let last_measured = self.rounds.measured.map_or(0, |it| it.last);
        let mut reached = None;
        let mut evaluated_at = None;
        for round in 0..=self.rounds.limit {
            if round > 0 {
                crash(round, simulation, recorder);
                recorder.meter.begin_round(round, simulation.group().alive());
                self.run_round(round, simulation, recorder)?;
            }
            if self.rounds.crashes.is_some_and(|crashes| round < crashes.round) {
                continue;
            }
            // A round without steps costs no evaluation, which would visit every node.
            let steps = simulation.tally().steps();
            let has_changed = evaluated_at.replace(steps) != Some(steps);
            if reached.is_none() && has_changed && self.holds(goal, &requests, simulation, recorder)
            {
                reached = Some(round);
            }
            if round >= last_measured && (reached.is_some() || self.is_at_rest(simulation)) {
                break;
            }
        }
        Ok(reached)
    }

    /// Makes all requests and calls. Returns the requests that are no calls.
    fn make_requests(
        &self,
        simulation: &mut Simulation<X>,
        recorder: &mut Recorder<X>,
    ) -> Result<Vec<&X::Request>, CheckError> {
        let mut requests = Vec::new();
        for (index, (node, request)) in self.requests.iter().enumerate() {
            let node = u32::from(*node);
            if self.calls.operations.contains_key(&index) {
                recorder.waiting.insert((node, index as u64));
            } else {
                requests.push(request);
            }
            let has_room = simulation.group().node(node).is_some_and(|it| it.has_room(request));
            if !has_room || !simulation.request(node, request.clone(), recorder) {
                return Err(CheckError::NoRoomAtStart(index));
            }
        }
        Ok(requests)
    }

    /// Whether the predicate holds now.
    fn holds(
        &self,
        goal: &ClusterProperty<u32, X>,
        requests: &[&X::Request],
        simulation: &Simulation<X>,
        recorder: &Recorder<X>,
    ) -> bool {
        let nodes = || simulation.group().nodes();
        let cluster = ClusterState {
            nodes: nodes().map(|it| (it.me(), &it.protocol)).collect(),
            views: self
                .overlay
                .as_ref()
                .map(|_| nodes().map(|it| it.neighborhood.peers()).collect()),
            requests: requests.to_vec(),
            answers: recorder.answers.iter().collect(),
            waiting_calls: recorder.waiting.len(),
            memories: nodes().map_while(|it| simulation.memory(it.me())).collect(),
            findings: Vec::new(),
        };
        (goal.holds)(&cluster)
    }

    /// Whether no node will take another step.
    fn is_at_rest(&self, simulation: &Simulation<X>) -> bool {
        let awaits_reports =
            || self.rounds.detection_delay.is_some() && simulation.has_unreported_crashes();
        simulation.is_at_rest() && !awaits_reports()
    }

    fn setting(&self, nodes: u32, seed: u64) -> Result<Setting<X>, CheckError> {
        let node = |(view, me)| Node::new(view, (self.start.initial)(me));
        let views = match &self.overlay {
            Some(overlay) => overlay.draw(nodes, seed)?,
            None => complete_views(nodes, seed),
        };
        let nodes = views.into_iter().zip(0..).map(node).collect();
        let mut setting = match self.rounds.timing {
            Timing::Lockstep => Setting::new(nodes, Clock::Lockstep, PER_TICK, 0),
            Timing::Unsynchronised { period, latency } => {
                let [period, least, spread] =
                    [period, latency, self.rounds.spread].map(|it| u64::from(it.0) * PER_TICK);
                let mut setting = Setting::new(nodes, Clock::Unsynchronised, period, least);
                if spread > 0 {
                    setting.network.latency = Latency::Uniform { least, most: least + spread };
                }
                setting
            }
        };
        setting.duplicates = self.rounds.duplicates;
        setting.network.loss = Loss::Independent(self.rounds.loss);
        Ok(setting)
    }

    fn run_round(
        &self,
        round: u32,
        simulation: &mut Simulation<X>,
        recorder: &mut Recorder<X>,
    ) -> Result<(), CheckError> {
        if let Timing::Unsynchronised { period, .. } = self.rounds.timing {
            let end = u64::from(round) * u64::from(period.0) * PER_TICK;
            self.report_crashes(round, simulation, recorder)?;
            self.handle_until(end, simulation, recorder)?;
            // No event is left, but the clock must reach the moment of the next round's reports.
            simulation.run_until(end, recorder);
            return Ok(());
        }
        let limit = max_events(simulation.group().born()).min(self.max_in_flight());
        let mut messages = 0;
        // Losing all further messages ends the round.
        let mut is_lost = || {
            messages += 1;
            messages > limit
        };
        simulation.cycle_with(
            |simulation, observer| self.report_crashes(round, simulation, observer),
            &mut is_lost,
            recorder,
        )?;
        if messages > limit { Err(CheckError::RoundTooLarge) } else { Ok(()) }
    }

    /// Tells each node of its crashed neighbours, if they are detected by this round.
    fn report_crashes(
        &self,
        round: u32,
        simulation: &mut Simulation<X>,
        observer: &mut dyn Observer<X>,
    ) -> Result<(), CheckError> {
        if !self.detects_in(round) {
            return Ok(());
        }
        for node in 0..simulation.group().born() {
            simulation.report_crashes(node, observer);
            if in_flight(simulation.tally()) > self.max_in_flight() {
                return Err(CheckError::TooManyEvents);
            }
        }
        Ok(())
    }

    /// Handles the queued events up to the time `end`. The limit on events applies to each tick,
    /// because a long round can have any number of events in a correct protocol.
    fn handle_until(
        &self,
        end: u64,
        simulation: &mut Simulation<X>,
        recorder: &mut Recorder<X>,
    ) -> Result<(), CheckError> {
        let limit = max_events(simulation.group().born());
        let max_in_flight = self.max_in_flight();
        let mut tick = 0;
        let mut events = 0_u64;
        let is_within_limits = |simulation: &Simulation<X>| {
            let now = simulation.now() / PER_TICK;
            events = if now == tick { events + 1 } else { 1 };
            tick = now;
            events <= limit && in_flight(simulation.tally()) <= max_in_flight
        };
        let has_ended = simulation.handle_while(end, recorder, is_within_limits);
        if has_ended { Ok(()) } else { Err(CheckError::TooManyEvents) }
    }

    /// The number of messages that fit into the limit on memory.
    fn max_in_flight(&self) -> u64 {
        (self.limits.bytes / (size_of::<X::Message>() + MESSAGE_OVERHEAD)) as u64
    }
}

/// The result of one run.
pub(super) struct Run {
    /// The first round after which the predicate held, if there is one.
    pub(super) rounds: Option<u32>,
    pub(super) traffic: Traffic,
    /// The share of the live nodes that satisfy the counted predicate at the end, if the check has one.
    pub(super) share: Option<Bias>,
    /// The in-degrees at the end, if the check has a topology.
    pub(super) in_degrees: Option<Distribution>,
    pub(super) timers: Durations<String>,
    /// Whether a timer has fired in lockstep before the messages of the start or of a request arrived.
    pub(super) has_early_timers: bool,
}

fn max_events(nodes: u32) -> u64 {
    let nodes = u64::from(nodes);
    nodes * (EVENTS_PER_NODE + nodes * EVENTS_PER_PAIR)
}

fn in_flight(tally: &Tally) -> u64 {
    tally.sent + tally.duplicated - (tally.messages + tally.lost + tally.fell_flat)
}

/// Collects the answers to the check's calls, and counts what the nodes send.
struct Recorder<X: Protocol<u32>> {
    answered: fn(&X::Notice) -> Option<CallId>,
    /// The node and the id of each call without an answer.
    waiting: BTreeSet<(u32, u64)>,
    answers: Vec<X::Notice>,
    meter: Meter,
}

impl<X: Protocol<u32>> Observer<X> for Recorder<X> {
    fn on_multicast(&mut self, _: &Moment<'_, X>, from: u32, to: &[u32], message: &X::Message) {
        self.meter.count(from, to.len(), message);
    }

    fn on_notice(&mut self, _: &Moment<'_, X>, node: u32, notice: &X::Notice) {
        if (self.answered)(notice).is_some_and(|CallId(id)| self.waiting.remove(&(node, id))) {
            self.answers.push(notice.clone());
        }
    }
}
