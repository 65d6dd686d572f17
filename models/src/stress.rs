//! A stress test of the whole node, in the manner of TigerBeetle's VOPR and FoundationDB's simulation.
//!
//! A random seed [generates](Scenario::draw) a *scenario*: settings, a workload and faults. The
//! test runs the scenario on real [`Endpoint`](rumormill_core::cluster::Endpoint)s in simulated
//! time, including their encoding, handshakes and encryption. It checks what the endpoints report
//! against what really happened.
//!
//! A failing scenario is [shrunk](Scenario::shrink) to a few steps. [`hosted`] puts a protocol of
//! your own under the same faults.
//!
//! ```
//! # mod rumormill { pub use rumormill_models as models; }
//! use rumormill::models::stress::Scenario;
//!
//! let scenario = Scenario::draw(7);
//! let run = scenario.run();
//! assert!(run.violation.is_none(), "{}", scenario.shrink());
//! ```

mod coverage;
mod generate;
pub mod hosted;
mod oracles;
#[cfg(test)]
mod regressions;
mod scenario;
mod sim;
mod violation;

pub use coverage::Coverage;
pub use scenario::Scenario;
pub use violation::{Invariant, Violation};

pub use generate::driver::with_driver;
pub use generate::enumeration::Bound;
pub use scenario::Style;

/// The result of a scenario.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct Run {
    /// The first violated invariant, at which the run has ended.
    pub violation: Option<Violation>,
    /// How often each fault and each rare branch occurred.
    pub coverage: Coverage,
}

impl Scenario {
    /// Runs the steps, ends all faults, and waits for the cluster to recover.
    #[must_use]
    pub fn run(&self) -> Run {
        sim::ClusterSim::new(self).run_to_end()
    }

    /// Like [`run`](Self::run), but also returns a hash of all datagrams, events and changes of the map, with their
    /// times. Hashes are comparable only between builds with the same compiler.
    #[must_use]
    pub fn run_with_fingerprint(&self) -> (Run, u64) {
        let mut sim = sim::ClusterSim::new(self);
        sim.cluster.fingerprint.enable();
        let run = sim.run_to_end();
        (run, sim.cluster.fingerprint.finish())
    }
}
