//! The part of a model's configuration (`Setting`) that does not depend on the protocol's types:
//! the peers, the scheduler, the faults and the receivers of requests.

use std::sync::Arc;

use super::engine::Test;
use super::hosted::Hosting;
use super::symmetry::Symmetry;
use super::{Fault, Faults, MAX_BUDGET, MAX_FORGERIES, MAX_MACHINES, Scheduler, WorldError};
use crate::ModelPeer;
use crate::peer::LAST_INDEX;
use crate::world::nodes::orders::Orders;
use crate::world::nodes::steps::NodeInput;
use crate::world::transitions::assumptions::Assumptions;
use crate::world::transitions::lockstep::RoundLimit;
use crate::world::transitions::state::{ANONYMOUS, Flight};

/// The rules of a world. Fields without a comment are explained at [`Setting`](super::Setting).
#[derive(Clone)]
pub struct Rules {
    /// The first incarnation of each node.
    pub(crate) group: Vec<ModelPeer>,
    pub(crate) latecomers: Vec<ModelPeer>,
    pub(crate) later_lives: Vec<ModelPeer>,
    pub(crate) restarts: u8,
    /// Whether a restarted node recovers state from its previous incarnation.
    pub(crate) is_durable: bool,
    /// The maximum number of partitions.
    pub(crate) partitions: u8,
    pub(crate) scheduler: Scheduler,
    /// The limit on a round in lockstep, if there is one.
    pub(crate) round_limit: Option<RoundLimit>,
    /// How the model treats the orders that a real cluster leaves open.
    pub(crate) orders: Orders,
    /// Only hosted worlds and the lockstep scheduler honour these.
    pub(crate) assumptions: Assumptions,
    /// Whether fairness rules out starvation.
    pub(crate) is_fair: bool,
    /// The extra settings of a model that `ClusterCheck` has built. If they are present, the module
    /// `hosted` provides the transitions.
    pub(crate) hosting: Option<Hosting>,
    /// The states of a hosted world in which the failure detector makes no new mistakes.
    pub(crate) ends_mistakes: Option<Arc<Test>>,
    pub(crate) faults: Faults,
    /// The node that gets each of `Setting::first_requests`.
    pub(crate) first_requests: Vec<ModelPeer>,
    /// The node that gets each of `Setting::requests`.
    pub(crate) requests: Vec<ModelPeer>,
    pub(crate) forgeries: Vec<Flight>,
    pub(crate) anonymous_senders: bool,
    /// Present if symmetry reduction is on.
    pub(crate) symmetry: Option<Symmetry>,
    pub(crate) unordered: bool,
}

impl Rules {
    /// The number of nodes.
    pub(crate) fn size(&self) -> u8 {
        self.group.len() as u8
    }

    /// All incarnations of all nodes, beginning with the first incarnation of each.
    pub(crate) fn lives(&self) -> impl Iterator<Item = ModelPeer> {
        self.group.iter().chain(&self.later_lives).copied()
    }

    /// All incarnations of all nodes other than `me`.
    pub(crate) fn others(&self, me: ModelPeer) -> impl Iterator<Item = ModelPeer> {
        self.lives().filter(move |peer| peer.place() != me.place())
    }

    /// Fills in the sender of a message, if the model has omitted it (`anonymous_senders`). A
    /// handler needs a sender as an argument. Any other node will do, since the handler must then
    /// ignore the sender.
    pub(crate) fn with_sender(&self, me: ModelPeer, input: NodeInput) -> NodeInput {
        match input {
            NodeInput::Message { from: ANONYMOUS, message } => {
                NodeInput::Message { from: self.others(me).next().unwrap_or(me), message }
            }
            _ => input,
        }
    }

    /// Refuses rules that contradict each other or exceed a limit.
    pub(crate) fn check(&self, symmetric: bool) -> Result<(), WorldError> {
        let size = self.group.len();
        if size == 0 || size > MAX_MACHINES {
            return Err(WorldError::Size(size));
        }
        let is_first = |index: usize| self.group[index] == ModelPeer(index as u8);
        if let Some(index) = (0..size).find(|&index| !is_first(index)) {
            return Err(WorldError::Identity(index));
        }
        for receivers in [&self.requests, &self.first_requests] {
            if receivers.len() > 32 {
                return Err(WorldError::Requests(receivers.len()));
            }
            if let Some(node) = receivers.iter().find(|&&node| !self.is_in_group(node)) {
                return Err(WorldError::Stranger(node.0));
            }
        }
        self.check_starts()?;
        let is_received =
            |forged: &Flight| forged.from.place() != LAST_INDEX && self.is_in_group(forged.to);
        if let Some(index) = self.forgeries.iter().position(|forged| !is_received(forged)) {
            return Err(WorldError::Forgery(index));
        }
        if self.forgeries.len() > MAX_FORGERIES {
            return Err(WorldError::Forgery(MAX_FORGERIES));
        }
        if self.partitions > MAX_BUDGET {
            return Err(WorldError::Budget(self.partitions));
        }
        let is_prompt = matches!(self.scheduler, Scheduler::Prompt { .. });
        if self.anonymous_senders && (is_prompt || self.partitions > 0) {
            return Err(WorldError::SendersForgotten);
        }
        self.faults.check(self.scheduler)?;
        self.check_lockstep(symmetric)
    }

    fn is_in_group(&self, peer: ModelPeer) -> bool {
        usize::from(peer.0) < self.group.len()
    }

    fn check_starts(&self) -> Result<(), WorldError> {
        let starts_late = |late| self.is_in_group(late) && !self.first_requests.contains(&late);
        if let Some(late) = self.latecomers.iter().find(|&&late| !starts_late(late)) {
            return Err(WorldError::Latecomer(late.0));
        }
        for &me in &self.later_lives {
            let is_next = self.lives().any(|earlier| earlier.next_life() == Some(me));
            if !is_next || self.later_lives.iter().filter(|&&other| other == me).count() > 1 {
                return Err(WorldError::LaterLife(me));
            }
        }
        if self.restarts > MAX_BUDGET {
            return Err(WorldError::Budget(self.restarts));
        }
        let restarts = self.restarts > 0;
        let can_crash = self.faults.crash != Fault::Never;
        if restarts == self.later_lives.is_empty() || restarts && !can_crash {
            return Err(WorldError::Restarts);
        }
        Ok(())
    }

    fn check_lockstep(&self, symmetric: bool) -> Result<(), WorldError> {
        if self.scheduler != Scheduler::Lockstep {
            return Ok(());
        }
        let choices = [self.requests.len(), self.latecomers.len(), self.forgeries.len()];
        if choices != [0; 3] || self.partitions > 0 {
            return Err(WorldError::NotInLockstep);
        }
        if symmetric || self.unordered { Err(WorldError::OrderedWaves) } else { Ok(()) }
    }
}
