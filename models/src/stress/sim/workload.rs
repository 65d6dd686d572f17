//! The simulated application of a process, with one module for each service that it uses.
//!
//! The steps of the scenario queue work for the application. Whenever its process runs, the
//! application submits as much work as the node accepts. It reports each call and result to the
//! service's *oracle*, which checks them.

pub(super) mod broadcast;
pub(crate) mod load;
pub(super) mod map;
pub(super) mod placement;
pub(super) mod queries;
pub(super) mod searches;
pub(super) mod topics;

use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::rand::RngExt;
use rumormill_core::cluster::{MAX_MESSAGE, Recipients, Requirement};
use rumormill_engine::simulate::seeded;

use crate::stress::scenario::{Confirmation, Quorum};

/// The timeout of confirmed operations, equal to the library's default. It applies first to the
/// wait until the node accepts an operation, and again to the wait for acknowledgements.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

/// Random bytes, from which all payloads are cut.
pub(crate) static NOISE: LazyLock<Bytes> = LazyLock::new(|| {
    let mut source = seeded(0);
    (0..MAX_MESSAGE + 1024).map(|_| source.0.random::<u8>()).collect()
});

fn requirement(Confirmation { by, processed }: Confirmation) -> Requirement {
    let (recipients, percent, at_least) = match by {
        Quorum::All { percent } => (Recipients::all(), percent, None),
        Quorum::Live { percent } => (Recipients::live(), percent, None),
        Quorum::AtLeast(members) => (Recipients::all(), 100, Some(members)),
    };
    let mut requirement = Requirement::from(recipients);
    requirement.share = f64::from(percent) / 100.0;
    requirement.at_least = at_least;
    requirement.processed = processed;
    requirement.timeout = TIMEOUT;
    requirement
}
