//! Joins a cluster: copies its member list, and makes this node known to every member.
//!
//! A *seed* is a configured address through which a node joins. If no reachable node belongs to a
//! cluster yet, the nodes found one together, as *cofounders*. A *client* copies the member list
//! without appearing on it.
//!
//! ```text
//! copy the list of a seed
//! repeat at most twice
//!   announce this node to each live member, until it replies with its status
//!   wait until some member reports that it has joined,
//!     or until all members have the same list and agree to found a cluster
//!   copy the list of the oldest joined member
//!   leave the loop if that list adds no new member
//! announce this node to the new members
//! ```
//!
//! A node announces itself to all known members before it copies the list for the last time. So if
//! two nodes join concurrently, the later of their two copies already contains the other node.
//! Members that stay silent are skipped, since they may have crashed; they learn of the node by
//! gossip.
//!
//! A client checks a seed's status before accepting that seed's member list.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rumormill_contract::{Context, Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::{
    Lifecycle, Message, Notice, Role, Seeds, Settings, Stage, Status, Timer, Trust,
};

/// The maximum number of announcements per attempt, so that the replies fit into a socket's receive
/// buffer.
const BURST: usize = 512;

/// The progress of joining.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Joining<P: Peer> {
    step: Step<P>,
    /// The members to which this node has announced itself.
    asked: BTreeMap<P, Asked>,
    is_due: bool,
    /// How many times this node has copied the member list of a joined node.
    copies: u8,
    /// Whether no new member has appeared since the latest copy.
    is_current: bool,
    is_cofounder: bool,
    /// The probe intervals for which the node has waited to become a cofounder.
    waited: u8,
    /// For a client: the most advanced status that any seed has reported.
    seed: Option<Status>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Asked {
    /// The attempts that are left for a silent member.
    attempts: u8,
    reply: Option<Status>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
enum Step<P: Peer> {
    Seeking,
    Announcing,
    Copying { from: P, attempts: u8 },
    Done,
}

/// What a node does if none of the nodes that it has reached belongs to a cluster yet.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fallback {
    /// Waits to reach a seed.
    Wait,
    /// Waits in case members of an earlier cluster find this node. Meanwhile, the node keeps asking
    /// the other nodes for their status. If they are all waiting too, it asks only its seeds.
    WatchSeeds,
    /// Founds a cluster together with the other nodes, if they all agree and their member lists
    /// have this hash.
    Cofound { digest: u32 },
    /// Founds a cluster without the members' agreement, because the wait for it has timed out.
    CofoundNow,
    /// Founds a cluster alone.
    Found,
    /// Keeps its own list, once all members have replied. This applies when a suspended process
    /// resumes and refreshes its list. If no member offers a current list, they were all suspended,
    /// and there is nothing newer to copy.
    Keep,
}

impl<P: Peer> Default for Joining<P> {
    fn default() -> Self {
        let (asked, is_due, copies, is_current, is_cofounder, waited, seed) = Default::default();
        Self { step: Step::Seeking, asked, is_due, copies, is_current, is_cofounder, waited, seed }
    }
}

impl<P: Peer> Joining<P> {
    /// Whether the node has found no other member yet.
    #[must_use]
    pub fn is_seeking(&self) -> bool {
        self.step == Step::Seeking
    }

    /// Whether joining has finished.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.step == Step::Done
    }

    /// For a client: the most advanced status that any seed has reported.
    #[must_use]
    pub fn seed(&self) -> Option<Status> {
        self.seed
    }

    /// The most advanced stage among the replies, or `None` if there are no replies.
    #[must_use]
    pub fn best_stage(&self) -> Option<Stage> {
        self.replies().map(|(_, status)| status.stage).max()
    }

    /// Whether an attempt is due.
    pub(super) fn is_due(&self) -> bool {
        self.is_due && !self.is_seeking() && !self.is_done()
    }

    /// Whether the node founds a cluster together with its seeds.
    pub(super) fn is_cofounder(&self) -> bool {
        self.is_cofounder
    }

    /// Whether any node that replied has joined or is founding a cluster, so that its list can be
    /// copied.
    pub(super) fn has_source(&self) -> bool {
        self.best_stage() >= Some(Stage::Founding)
    }

    /// Whether there are replies, and all are from nodes that have reached a seed but no cluster.
    pub(super) fn all_wait(&self) -> bool {
        self.best_stage().is_some() && self.replies().all(|(_, it)| it.stage == Stage::Waiting)
    }

    pub(super) fn has_waited(&self, intervals: u8) -> bool {
        self.waited >= intervals
    }

    pub(super) fn count_interval(&mut self, settings: &Settings) {
        self.waited += u8::from(settings.founding.is_some_and(|limit| self.waited < limit));
    }

    /// Begins joining, once another node has been found. Clients and overlay nodes appear on no
    /// member list, so they finish at once without announcing themselves.
    pub(super) fn begin(&mut self, role: Role) {
        match role {
            _ if !self.is_seeking() => {}
            Role::Member => {
                self.step = Step::Announcing;
                self.is_due = true;
            }
            Role::Client(_) | Role::Overlay => self.finish(),
        }
    }

    /// Takes the step that is due.
    pub(super) fn attempt(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        settings: &Settings,
        seeds: &Seeds<P>,
        fallback: Fallback,
    ) {
        self.is_due = false;
        context.set_timer(settings.retry, Timer::Attempt);
        if let Step::Copying { from, attempts } = self.step {
            if attempts > 0 {
                return context.send(Message::Fetch, &[from]);
            }
            // The source has gone silent. Discard its reply, so that another source is chosen.
            self.asked.insert(from, Asked { attempts: 0, reply: None });
            self.step = Step::Announcing;
        }
        let view = context.neighborhood();
        self.asked.retain(|member, _| view.contains(member));
        let is_pending = |it: &Asked| it.reply.is_none() && it.attempts > 0;
        let pending = view.peers().iter().filter(|it| self.asked.get(it).is_none_or(is_pending));
        let pending = Vec::from_iter(pending.copied().take(BURST));
        if !pending.is_empty() {
            // Announce before copying, so that of two concurrent joiners at least one finds the
            // other.
            self.is_current = false;
            return self.announce(context, settings, &pending);
        }

        self.is_cofounder |= match fallback {
            Fallback::Cofound { digest } => self.all_wait_with(digest),
            Fallback::CofoundNow => self.all_wait(),
            _ => false,
        };
        let needs_no_copy = match fallback {
            Fallback::Found => true,
            Fallback::Keep => self.replies().count() == self.asked.len(),
            _ => self.is_cofounder,
        };
        if self.is_current || self.copies >= 2 || needs_no_copy && !self.has_source() {
            context.cancel_timer(Timer::Attempt);
            self.finish();
        } else if let Some(from) = self.source(context) {
            self.step = Step::Copying { from, attempts: settings.attempts };
            context.send(Message::Fetch, &[from]);
        } else {
            // No member has a cluster's list yet. Ask again, since one may join meanwhile.
            context.set_timer(Ticks(settings.retry.0.saturating_mul(3)), Timer::Attempt);
            let asks_all = fallback != Fallback::WatchSeeds || !self.all_wait();
            let members = context.neighborhood().peers().iter().copied();
            let members =
                Vec::from_iter(members.filter(|it| asks_all || seeds.lead_to(it)).take(BURST));
            self.announce(context, settings, &members);
        }
    }

    pub(super) fn on_timer(&mut self) {
        self.is_due = true;
        self.asked.values_mut().for_each(|it| it.attempts = it.attempts.saturating_sub(1));
        if let Step::Copying { attempts, .. } = &mut self.step {
            *attempts = attempts.saturating_sub(1);
        }
    }

    pub(super) fn on_status(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        role: Role,
        from: P,
        status: Status,
    ) {
        let Some(Asked { reply, attempts }) = self.asked.get_mut(&from) else { return };
        let is_progress = reply.is_none_or(|known| known.stage < status.stage);
        if is_progress || reply.is_some_and(|known| known.stage < Stage::Founding) {
            *reply = Some(status);
            *attempts = 0;
        }
        if role == Role::Member {
            self.is_due |= is_progress && self.asked.values().all(|it| it.reply.is_some());
            return;
        }
        self.seed = self.seed.filter(|known| known.stage > status.stage).or(Some(status));
        if is_progress && status.stage == Stage::Joined {
            context.send(Message::Fetch, &[from]);
        }
    }

    pub(super) fn on_page(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        settings: &Settings,
        sender: P,
        is_last: bool,
        is_complete: bool,
    ) {
        if let Role::Client(trust) = settings.role
            && !self.trusts(trust, sender, is_complete)
        {
            if self.asked.len() < BURST {
                self.announce(context, settings, &[sender]);
            }
            return;
        }
        context.notify(Notice::Accepted { as_complete: settings.role == Role::Client(Trust::Any) });
        if !matches!(self.step, Step::Copying { from, .. } if from == sender) {
            return;
        }
        if is_last {
            self.step = Step::Announcing;
            self.is_due = true;
            self.is_current = true;
            self.copies += 1;
        } else {
            self.step = Step::Copying { from: sender, attempts: settings.attempts };
            context.set_timer(settings.retry, Timer::Attempt);
        }
    }

    fn finish(&mut self) {
        *self = Self { step: Step::Done, seed: self.seed, ..Self::default() };
    }

    fn announce(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        settings: &Settings,
        to: &[P],
    ) {
        for member in to {
            self.asked.entry(*member).or_insert(Asked { attempts: settings.attempts, reply: None });
        }
        context.send(Message::Announce, to);
    }

    fn replies(&self) -> impl Iterator<Item = (P, Status)> {
        self.asked.iter().filter_map(|(member, asked)| Some((*member, asked.reply?)))
    }

    /// Picks the node to copy the list from: the oldest one that has joined or is founding a
    /// cluster.
    fn source(&self, context: &mut Context<'_, P, Lifecycle<P>>) -> Option<P> {
        let joined = || self.replies().filter(|(_, status)| status.stage >= Stage::Founding);
        let first = joined().map(|(_, status)| status.started).min()?;
        let oldest =
            joined().filter(|(_, status)| status.started == first).map(|(member, _)| member);
        context.choose(&Vec::from_iter(oldest), 1).pop()
    }

    /// Whether every asked member is waiting, and has a list with this digest. Normally the node
    /// without seeds founds the cluster. If all nodes have seeds, they instead found it together
    /// once their lists agree.
    fn all_wait_with(&self, digest: u32) -> bool {
        let agrees = |it: Status| (it.stage, it.digest) == (Stage::Waiting, digest);
        !self.asked.is_empty() && self.asked.values().all(|it| it.reply.is_some_and(agrees))
    }

    fn trusts(&self, trust: Trust, seed: P, is_complete: bool) -> bool {
        let stage = self.asked.get(&seed).and_then(|it| it.reply).map(|status| status.stage);
        let is_trusted = trust == Trust::Any || trust == Trust::Complete && is_complete;
        is_trusted || self.is_done() || stage == Some(Stage::Joined)
    }
}
