//! A stress test of the whole node, in the manner of TigerBeetle's VOPR and FoundationDB's simulation.
//!
//! A seed [generates](Scenario::draw) settings, a workload and faults. The run drives real
//! [`Endpoint`](rumormill_core::cluster::Endpoint)s, with bytes, handshakes and keys, in simulated
//! time, and checks what they report against the ground truth. A failure is
//! [shrunk](Scenario::shrink) to a few steps. [`hosted`] puts a protocol of your own under the same faults.
//!
//! ```
//! # mod rumormill { pub use rumormill_models as models; }
//! use rumormill::models::stress::Scenario;
//!
//! let scenario = Scenario::draw(7);
//! let run = scenario.run();
//! assert!(run.violation.is_none(), "{}", scenario.shrink());
//! ```

mod application;
mod audience;
mod convergence;
mod coverage;
mod disk;
mod draw;
mod enumeration;
mod history;
pub mod hosted;
mod isolation;
mod knowledge;
mod ledger;
mod membership;
mod network;
mod overlay;
mod owners;
mod placement;
mod process;
mod queries;
mod recovery;
mod scenario;
mod scripts;
mod searches;
mod shrink;
mod steps;
mod topics;
mod violation;
mod world;
mod writing;

use std::panic::{self, AssertUnwindSafe};

pub use coverage::Coverage;
pub use scenario::Scenario;
pub use violation::{Invariant, Violation};

/// What only the command needs. It may change in any release.
#[doc(hidden)]
pub mod unstable {
    pub use super::enumeration::Bound;
}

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
        world::World::new(self).run_to_end()
    }
}

impl world::World<'_> {
    /// A panic is a violation, too.
    fn run_to_end(&mut self) -> Run {
        let result = panic::catch_unwind(AssertUnwindSafe(|| self.run())).unwrap_or_else(|cause| {
            Err((Invariant::NoPanic, crate::panic_message(&*cause).unwrap_or_default().into()))
        });
        let violation =
            result.err().map(|(invariant, detail)| Violation { invariant, at: self.now, detail });
        Run { violation, coverage: self.coverage.clone() }
    }
}
