//! [`ClusterCheck::stress`]: checks the protocol in random runs of real nodes on a simulated
//! network.

use std::ops::Range;
use std::time::Duration;

use rumormill_contract::wire::Wire;
use rumormill_contract::{Protocol, SocketPeer};
use rumormill_engine::property::PropertyKind::Sometimes;

use super::settings::Engine;
use super::summary::Covered;
use super::{CheckError, ClusterCheck, Summary};
use crate::stress::hosted::{self, Failure, NODES, StressCheck, Typed};

impl<X: Protocol<SocketPeer>> ClusterCheck<SocketPeer, X> {
    /// For `stress`: the time limit for liveness properties, in simulated time since the cluster
    /// recovered from its faults. The default is a minute.
    pub fn settle_within(self, settle_within: Duration) -> Self {
        Self { settle_within, ..self }
    }

    /// For `stress`: how long a run continues once all liveness properties hold, in simulated time.
    /// The default is a minute. Make it longer than the protocol's longest timer.
    pub fn observe_for(self, observe_for: Duration) -> Self {
        Self { observe_for, ..self }
    }

    /// Runs the protocol on real nodes in a simulated network, once per seed, with [random
    /// faults](hosted). Pass `seed..seed + 1` to repeat a failure.
    ///
    /// # Errors
    /// - A run fails. The error holds a shrunk version of that run.
    /// - There are several runs, and none of them has a fault.
    /// - There are several runs with calls, and no call is answered.
    /// - The check has neither a request nor a `sometimes` property.
    /// - A setting is invalid, or the check has a [`topology`](Self::topology).
    /// - The check assumes [`ordered_links`](Self::ordered_links), or [`delays`](Self::delays) that are always short.
    pub fn stress(&self, seeds: Range<u64>) -> Result<Summary, CheckError>
    where
        // This bound is on the method for the sake of the compiler's error message. On the `impl`,
        // a missing `Wire` implementation would not produce the hint to use `wire_by_serde!`.
        X::Message: Wire,
    {
        self.validate(*NODES.end())?;
        let ignored = self.admit(Engine::Stress)?;
        let mut check = StressCheck::new(self.hosting.nodes)
            .fixed_size(true)
            .seeds(seeds)
            .restarts(self.hosting.restarts > 0)
            .requests_in_order(self.hosting.requests_in_order)
            .settle_within(self.settle_within)
            .observe_for(self.observe_for);
        check.new_addresses = self.hosting.new_addresses;
        check.allows_contacts = false;
        check.has_disks = self.start.codec.is_some();
        let runs = accept(check.run_target(&Typed {
            start: self.start.clone(),
            requests: self.requests.clone(),
            properties: self.guarded_properties().collect(),
            watch: self.watch.clone(),
            calls: self.calls.clone(),
        }))?;
        if self.requests.is_empty() && self.properties.iter().all(|it| it.kind != Sometimes) {
            return Err(CheckError::NoRequests);
        } else if runs.runs > 1 && runs.activity.answers == 0 && !self.calls.operations.is_empty() {
            return Err(CheckError::NoAnswers);
        }
        let covered = Covered::Runs { runs: runs.into(), observed: self.observe_for };
        Ok(Summary { ignored, ..self.summary(covered) })
    }
}

/// Rejects a series of runs in which no fault occurred. A single run may lack faults, since it
/// serves to repeat one seed.
fn accept(result: Result<hosted::Summary, Failure>) -> Result<hosted::Summary, CheckError> {
    match result {
        Ok(summary) if summary.runs > 1 && !summary.coverage.has_fault() => {
            Err(CheckError::NoFaults)
        }
        Err(Failure::NeverHeld(name)) => Err(CheckError::NeverHeld(name)),
        result => Ok(result?),
    }
}

#[test]
fn several_runs_without_a_fault_are_an_error() {
    let faultless = |runs| accept(Ok(hosted::Summary { runs, ..Default::default() })).err();
    assert_eq!([1, 2].map(faultless), [None, Some(CheckError::NoFaults)]);
}
