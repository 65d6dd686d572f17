//! Crashes in [`ClusterCheck::simulate`], their detection, and the share of the live nodes that a run reaches.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use rumormill_contract::{Bias, MAX_MEMBERS, Peer, Protocol};
use rumormill_engine::simulate::{part, seeded, some_of};

use super::{CheckError, ClusterCheck, NodePredicate, within};

/// An arbitrary constant that makes the victims independent of a simulation's other draws.
const STREAM: u64 = 0x6372_6173 << 32;

/// The simultaneous crash of a share of the nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Crashes {
    share: Bias,
    pub(super) round: u32,
}

impl<P: Peer, X: Protocol<P>> ClusterCheck<P, X> {
    /// For `simulate`: crashes a share of the nodes when this round begins. Round 0 is after `on_start`, and
    /// before the requests. The victims are drawn from the nodes that get no request, and their number is rounded down.
    /// `simulate` refuses a size at which a share above 0 would crash no node.
    ///
    /// Crashed nodes stay in the others' views, unless the check has a [`detection_delay`](Self::detection_delay).
    /// The predicate sees only the live nodes, and is not evaluated before that round. `exact` refuses this
    /// setting. The other tools have [`restarts`](Self::restarts) instead.
    #[doc(alias("failures", "reliability"))]
    pub fn crashes(mut self, share: Bias, round: u32) -> Self {
        self.rounds.crashes = Some(Crashes { share, round });
        self
    }

    /// For `simulate`: reports the [`crashes`](Self::crashes) this many rounds after they happen. When that round
    /// begins, each live node loses its crashed neighbours, and gets a [`Down`](rumormill_contract::Change::Down) for each, in
    /// a random order. If a node adds a crashed peer later, the next round reports that peer again.
    ///
    /// Without a [`topology`](Self::topology), each node then needs a member list of its own, which limits a
    /// simulation to 5,001 nodes. Each report takes time in proportion to the size of the view.
    #[doc(alias("failure_detector", "down"))]
    pub fn detection_delay(mut self, rounds: u32) -> Self {
        self.rounds.detection_delay = Some(rounds);
        self
    }

    /// For `simulate`: also [reports](super::Timings::final_share) the share of the live nodes that satisfy this
    /// predicate at the end of a run. A run ends when it reaches its goal, comes to rest, or has had
    /// [`max_rounds`](Self::max_rounds). Only [`load_during`](Self::load_during) prolongs it. A later call replaces the predicate.
    #[doc(alias("reach", "coverage"))]
    pub fn final_share(
        mut self,
        name: &'static str,
        holds: impl Fn(&X) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.counted = Some(NodePredicate { name, holds: Arc::new(holds) });
        self
    }

    /// Fails if the crashes come too late, or would hit no node, all nodes, or one with a request.
    pub(super) fn validate_crashes(&self, nodes: u32) -> Result<(), CheckError> {
        let Some(Crashes { share, round }) = self.rounds.crashes else { return Ok(()) };
        within("the round of the `crashes`", round as usize, 0..=self.rounds.limit as usize)?;
        let most = nodes as usize - self.spared().len().max(1);
        let least = usize::from(share != Bias::NEVER);
        within(
            "the number of nodes that `crashes` stops",
            part(share, nodes) as usize,
            least..=most,
        )
    }

    /// Fails if there are no crashes to detect, if their reports come too late, or if the views are too large.
    pub(super) fn validate_detection(&self, nodes: u32) -> Result<(), CheckError> {
        let Some(delay) = self.rounds.detection_delay else { return Ok(()) };
        let Some(Crashes { round, .. }) = self.rounds.crashes else {
            let reason = "the check has no `crashes` to detect";
            return Err(CheckError::Unsupported { setting: "detection_delay", reason });
        };
        let rounds_left = self.rounds.limit.saturating_sub(round);
        within("`detection_delay`", delay as usize, 0..=rounds_left as usize)?;
        if self.overlay.is_none() {
            let setting = "with a `detection_delay` and no `topology`, the number of nodes";
            within(setting, nodes as usize, 2..=MAX_MEMBERS as usize + 1)?;
        }
        Ok(())
    }

    /// Whether crashed neighbours are reported when this round begins.
    pub(super) fn detects_in(&self, round: u32) -> bool {
        let detection = self.rounds.crashes.zip(self.rounds.detection_delay);
        detection.is_some_and(|(crashes, delay)| round >= crashes.round + delay)
    }

    /// The nodes that crash when this round begins.
    pub(super) fn victims(&self, round: u32, nodes: u32, seed: u64) -> Vec<u32> {
        let Some(crashes) = self.rounds.crashes.filter(|it| it.round == round) else {
            return Vec::new();
        };
        let spared = self.spared();
        let candidates = (0..nodes).filter(|node| !spared.contains(node)).collect();
        some_of(candidates, part(crashes.share, nodes), &mut seeded(seed ^ STREAM))
    }

    fn spared(&self) -> BTreeSet<u32> {
        self.requests.iter().map(|(node, _)| u32::from(*node)).collect()
    }
}

impl fmt::Display for Crashes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a crash of {:?} of the nodes in round {}", self.share, self.round)
    }
}
