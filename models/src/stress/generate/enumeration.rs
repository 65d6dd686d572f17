//! Systematic fault injection. It starts from a short, fault-free [script](super::scripts) of
//! steps. For each fault and each possible time, it derives a scenario: the script with that fault
//! added at that time.
//!
//! Most failures of distributed systems need at most three nodes and three events (Yuan et al.,
//! OSDI 2014). A run is deterministic, so adding a fault changes nothing before that fault. The
//! candidate times can therefore be recorded in a run without the fault.

use std::fmt;
use std::time::Duration;

use super::scripts::scripts;
use crate::stress::Scenario;
use crate::stress::scenario::{Action, Fate, Fault, Step};
use crate::stress::sim::ClusterSim;

/// The resolution of simulated time.
const INSTANT: Duration = Duration::from_micros(1);

/// How long a service manager takes to restart a process.
const RESTART: Duration = Duration::from_millis(10);

/// The length of a partition, in probe intervals. It is long enough for the two sides to declare
/// each other failed.
const PARTITION: u32 = 20;

/// The steps that inject one fault at one particular time, such as a crash and its restart.
type Placement = Vec<Step>;

/// The faults that an enumeration covers. `Display` describes them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bound {
    /// Each single fault.
    OneFault = 1,
    /// Two faults of the same category: either two lost datagrams, or two node faults such as
    /// crashes. A node fault is placed only just before a step of the script.
    TwoFaults = 2,
}

impl Bound {
    /// One scenario for each script and each placement of the faults.
    pub fn scenarios(self) -> impl Iterator<Item = Scenario> + Send {
        scripts().into_iter().flat_map(move |(_, script)| -> Box<dyn Iterator<Item = _> + Send> {
            match self {
                Self::OneFault => Box::new(with_one_fault(&script)),
                Self::TwoFaults => Box::new(with_two_faults(&script)),
            }
        })
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::OneFault => {
                "each datagram is lost, repeated or delayed; and between any two datagrams or steps,\n\
                 each set of nodes crashes, restarts, moves, leaves or is cut off"
            }
            Self::TwoFaults => {
                "each pair of datagrams is lost; and before any two steps,\n\
                 each pair of sets of nodes crashes, restarts, moves, leaves or is cut off"
            }
        })?;
        let scripts = scripts().into_iter().map(|(name, it)| format!("{name} ({})", it.nodes));
        write!(f, ",\nin these scripts (nodes): {}", Vec::from_iter(scripts).join(", "))
    }
}

fn with_one_fault(script: &Scenario) -> impl Iterator<Item = Scenario> + Send + use<> {
    let (script, sent) = (script.clone(), datagrams(script));
    let mut times = Vec::from_iter(sent.iter().map(|(at, _)| *at).chain(before_steps(&script)));
    times.sort_unstable();
    times.dedup();
    let mut faults = of_nodes(&script, times);
    for fate in [Fate::Lost, Fate::Repeated, Fate::Delayed] {
        faults.extend(of_datagrams(&script, &sent, fate));
    }
    faults.into_iter().map(move |fault| script.with(&fault))
}

fn with_two_faults(script: &Scenario) -> impl Iterator<Item = Scenario> + Send + use<> {
    let original = script.clone();
    let before_steps = move |_: &Scenario| of_nodes(&original, before_steps(&original));
    let losses = |it: &Scenario| of_datagrams(it, &datagrams(it), Fate::Lost);
    pairs(script.clone(), before_steps).chain(pairs(script.clone(), losses))
}

/// Enumerates pairs of faults. The first fault changes the run, so the candidates for the second
/// are taken from the changed run. The second fault never precedes the first.
fn pairs(
    script: Scenario,
    faults: impl Fn(&Scenario) -> Vec<Placement> + Send,
) -> impl Iterator<Item = Scenario> + Send {
    faults(&script).into_iter().flat_map(move |first| {
        let (scenario, since) = (script.with(&first), first[0].at);
        let later =
            faults(&scenario).into_iter().filter(move |it| it[0].at >= since && *it != first);
        later.map(move |second| scenario.with(&second))
    })
}

/// Runs the scenario, and returns the time and the sender of each datagram. The list ends one probe
/// interval after the scenario's last step. Network faults do not count as steps here.
///
/// Most of the idle time before the first step is skipped, since seed nodes only repeat the same
/// exchange while they wait to form a cluster.
fn datagrams(scenario: &Scenario) -> Vec<(Duration, usize)> {
    let of_users = scenario.steps.iter().filter(|it| !matches!(it.action, Action::Network(..)));
    let end = of_users.clone().map(|it| it.at).max().unwrap_or_default()
        + scenario.config.probe_interval();
    let margin = scenario.config.probe_interval() * 3 / 2;
    let wait = margin..of_users.map(|it| it.at).min().unwrap_or_default().saturating_sub(margin);
    let mut sim = ClusterSim::new(scenario);
    sim.network.record();
    let _reported_by_its_own_run = sim.play();
    let mut sent = sim.network.take_record();
    sent.retain(|(at, _)| *at <= end && !wait.contains(at));
    sent
}

fn before_steps(script: &Scenario) -> Vec<Duration> {
    let mut times = Vec::from_iter(script.steps.iter().map(|step| step.at - INSTANT));
    times.dedup();
    times
}

fn of_datagrams(scenario: &Scenario, sent: &[(Duration, usize)], fate: Fate) -> Vec<Placement> {
    let place = |(index, &(at, node)): (usize, &(Duration, usize))| {
        // Begin the fault just before the datagram is sent. At equal times, the simulator would
        // send first, and the fault would miss the datagram.
        let at = at.saturating_sub(INSTANT);
        let skip = sent[..index].iter().filter(|it| it.1 == node && (it.0 > at || at.is_zero()));
        let fault = Fault::Datagram { skip: skip.count() as u32, fate };
        let action = Action::Network(fault, 2 * scenario.config.probe_interval());
        vec![Step { at, node, action }]
    };
    sent.iter().enumerate().map(place).collect()
}

fn of_nodes(script: &Scenario, times: Vec<Duration>) -> Vec<Placement> {
    let mut faults = Vec::new();
    for (at, set) in times.into_iter().flat_map(|at| (1..1 << script.nodes).map(move |it| (at, it)))
    {
        let nodes = Vec::from_iter((0..script.nodes).filter(|node| set >> node & 1 == 1));
        let all = |at, action: Action| {
            Vec::from_iter(nodes.iter().map(|&node| Step { at, node, action: action.clone() }))
        };
        let restart =
            |moves| [all(at, Action::Crash), all(at + RESTART, Action::Start { moves })].concat();
        faults.extend([all(at, Action::Crash), all(at, Action::Leave), restart(false)]);
        // Also restart the nodes at new addresses. Seed nodes never change their address, so skip
        // this fault if the set contains only seed nodes.
        faults.extend(nodes.iter().any(|node| *node >= script.seeds).then(|| restart(true)));
        // Skip sets that contain node 0, since their complements give the same partitions.
        if let [node @ (1..), ref others @ ..] = nodes[..] {
            let cut = Fault::Partition { others: others.to_vec(), is_one_way: false };
            let action = Action::Network(cut, script.config.probe_interval() * PARTITION);
            faults.push(vec![Step { at, node, action }]);
        }
    }
    faults
}

impl Scenario {
    fn with(&self, fault: &[Step]) -> Self {
        let mut scenario = self.clone();
        scenario.steps.extend_from_slice(fault);
        scenario.steps.sort_by_key(|step| step.at);
        scenario
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stress::Coverage;

    /// Runs one script with each single fault. `.ci/full stress` covers all scripts.
    fn survives_each_fault(name: &str, success: &str) {
        let (_, script) = scripts().into_iter().find(|it| it.0 == name).expect("a script");
        let mut coverage = Coverage::default();
        for scenario in with_one_fault(&script) {
            let run = scenario.run();
            assert_eq!(run.violation, None, "{}", scenario.shrink());
            coverage += &run.coverage;
        }
        for kind in ["datagrams lost", "datagrams dropped by a partition", "crashes", success] {
            assert!(coverage.counts().any(|it| it.0 == kind && it.1 > 0), "no {kind}");
        }
    }

    #[test]
    #[ignore = "slow; `.ci/run stress` runs it"]
    fn a_write_survives_each_fault() {
        survives_each_fault("write", "writes confirmed as stored");
    }

    #[test]
    #[ignore = "slow; `.ci/run stress` runs it"]
    fn a_publication_survives_each_fault() {
        survives_each_fault("publish", "publications confirmed");
    }

    #[test]
    fn a_fault_of_a_datagram_strikes_once_and_changes_nothing_before_it() {
        let (_, script) = &scripts()[0];
        let sent = datagrams(script);
        let struck = |scenario: &Scenario| {
            let coverage = scenario.run().coverage;
            coverage.counts().filter(|it| it.0.starts_with("datagrams")).map(|it| it.1).sum::<u64>()
        };
        assert!(sent.len() > 20 && struck(script) == 0);
        for fate in [Fate::Lost, Fate::Repeated, Fate::Delayed] {
            for (index, fault) in of_datagrams(script, &sent, fate).iter().enumerate() {
                let scenario = script.with(fault);
                assert_eq!(datagrams(&scenario)[..=index], sent[..=index], "{scenario}");
                assert_eq!(struck(&scenario), 1, "{scenario}");
            }
        }
    }
}
