//! What is wrong with a node's seeds, as its status and a test of reachability report it.

use rumormill_contract::util::text::printable;
use rumormill_tokio::Cluster;
use rumormill_tokio::cluster::{self, Member, SeedFault};
use serde::{Deserialize, Serialize};

/// The values of [`SeedProblem::cause`].
pub const CAUSES: [&str; 4] = [FILE, LOOKUP, UDP_ONLY, OMITTED_MEMBER];

const FILE: &str = "file";
const LOOKUP: &str = "lookup";
const UDP_ONLY: &str = "udp_only";
const OMITTED_MEMBER: &str = "omitted_member";

/// A reason why the node may not know all its seeds.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SeedProblem {
    /// One of [`CAUSES`].
    pub cause: String,
    /// The seed or the member concerned, and what has gone wrong, as a sentence.
    pub reason: String,
}

impl SeedProblem {
    pub(crate) fn all_of(cluster: &Cluster) -> Vec<Self> {
        let of_lookups = cluster.diagnostics().seed_problems().into_iter().map(Self::of_lookup);
        of_lookups
            .chain(Self::of_omitted(&cluster.diagnostics().members_missing_from_seeds()))
            .collect()
    }

    fn of_lookup(problem: cluster::SeedProblem) -> Self {
        let cause = match problem.fault {
            SeedFault::File => FILE,
            SeedFault::UdpOnly => UDP_ONLY,
            _ => LOOKUP,
        };
        let reason = printable(&format!("the seed {}: {}", problem.seed, problem.cause));
        Self { cause: cause.into(), reason }
    }

    fn of_omitted(members: &[Member]) -> Option<Self> {
        let (first, others) = members.split_first()?;
        let others = match others.len() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        let reason = format!(
            "the seeds lack the live member {first}{others}, so no member is forgotten by them; make them list the \
             advertised address of every process"
        );
        Some(Self { cause: OMITTED_MEMBER.into(), reason })
    }
}
