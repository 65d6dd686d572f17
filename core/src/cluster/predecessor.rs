//! Keeps two clusters apart when a node of one gets the address of a former member of the other.
//!
//! A node keeps trying to reach failed members, and [remembered](super::remembered) ones. Whatever process has that
//! address now gets the message. It may be the same node after a restart, which has to find its cluster. Or it belongs
//! to another cluster, and its answer would merge the two. So it answers only on evidence:
//!
//! ```text
//! a stranger q looks for an earlier process at this address:
//!   if q is a seed then answer
//!   else if this node has no seeds then answer, unless it has members or another name
//!     ▷ Members do not count while it awaits others from before its restart, and q remembers its name
//!   else if q remembers it from before a restart of its own, or this node has not joined, then
//!     send(INQUIRY, seed) to q for each seed
//! function Inquiry(p, seed)
//!   if the seed is on the list, or is a seed of this node, too, then send(VOUCH, seed) to p
//! function Vouch(q, seed)
//!   join through q
//! ```
//!
//! Clusters are often named alike, so the same name never suffices. It only adds to what a data directory remembers.
//!
//! A message to a configured seed is always answered, so that is how two clusters are merged on purpose.

use alloc::vec::Vec;

use super::readiness::Subject;
use super::{Endpoint, Warning};
use crate::protocols::membership::{Kind, Message, Profile, Record, State, Versioned};
use crate::transport::frame::Extension;
use crate::{Epoch, Peer, SocketPeer};

/// The most seeds in an inquiry. Our choice: a cluster that knows none of these knows no other.
const SEEDS: usize = 8;

/// For the claim that this node is the member that another one looks for.
enum Evidence {
    Enough,
    Against,
    Open,
}

/// Whether this message of the machine may be an attempt to reach a failed or a remembered member.
pub(super) fn may_be_recall(message: &Message<SocketPeer>) -> bool {
    match (message.kind, &message.records[..]) {
        (Kind::News, [record]) => record.state == State::Failed,
        (kind, _) => kind == Kind::Ask { at: 0 },
    }
}

/// The record of the member that a message looks for.
fn sought(message: &Message<SocketPeer>) -> Option<&Record<SocketPeer>> {
    match (message.kind, &message.records[..]) {
        (Kind::News, [it]) if it.state == State::Failed => Some(it),
        (Kind::Ask { .. }, [_, it]) if (it.incarnation, it.state) == (0, State::Alive) => Some(it),
        _ => None,
    }
}

/// The machine ignores the profile in a record of the receiver.
fn named(name: &str) -> Option<Versioned> {
    Some(Versioned { version: 1, profile: Profile::new(name, []).unwrap_or_default() })
}

impl Endpoint {
    /// Adds to such an attempt whom it looks for.
    pub(super) fn name_sought(&self, to: SocketPeer, message: &mut Message<SocketPeer>) {
        let Some(list) = self.list().filter(|_| to.is_contact()) else { return };
        if let (Kind::News, [record]) = (message.kind, &mut message.records[..]) {
            record.profile = named(self.describe(record.peer).name());
        } else if let Some((id, name)) = self.remembered.at(to)
            && !self.connectivity.is_seed(to)
            && let Some(own) = list.member(&self.id())
        {
            // One that had left has no epoch.
            let id = SocketPeer::new(id.address(), id.epoch().max(Epoch(1)));
            let member = Record { profile: named(name), ..Record::new(id, 0, State::Alive) };
            message.records = [own.record(false), member].into();
        }
    }

    /// Whether the machine gets a message, which may look for an earlier process at this address.
    pub(super) fn may_answer(&mut self, from: SocketPeer, message: &Message<SocketPeer>) -> bool {
        let me = self.id();
        let is_predecessor = |it: &&Record<_>| me.shares_place_with(&it.peer) && it.peer != me;
        let Some(record) = sought(message).filter(is_predecessor) else { return true };
        let name = record.profile.as_ref().map(|it| it.profile.name());
        match self.weigh(from, name, message.kind != Kind::News) {
            Evidence::Enough => return true,
            Evidence::Against if self.connectivity.may_warn(self.now, Subject::OtherCluster) => {
                self.warn(Warning::OtherCluster(from.address()));
            }
            // Release f6fc386 sends no name, and answers no inquiry.
            Evidence::Open if name.is_none() => return !self.has_just_started(),
            Evidence::Open => {
                for seed in Vec::from_iter(self.connectivity.seeds().take(SEEDS)) {
                    self.send_extension(&[from], Extension::Inquiry { seed });
                }
            }
            Evidence::Against => {}
        }
        false
    }

    /// `from` looks for a member with this name, which it lists as failed or only remembers.
    fn weigh(&self, from: SocketPeer, name: Option<&str>, is_remembered: bool) -> Evidence {
        let is_other = name.is_some_and(|it| it != self.config.name);
        let (is_founder, has_joined) = (self.connectivity.is_founder(), self.joining.is_done());
        let is_known = self.roster.get(from).is_some() || self.connectivity.is_seed(from);
        // Both have restarted from their disks, and the other one may have a new address.
        let is_awaited =
            is_remembered && !self.config.name.is_empty() && !self.remembered.is_empty();
        match () {
            () if is_known || self.list().is_none() => Evidence::Enough,
            () if is_other && (is_founder || has_joined) => Evidence::Against,
            () if !is_other && self.remembered.at(from).is_some() => Evidence::Enough,
            () if is_founder && (!has_joined || is_awaited) => Evidence::Enough,
            () if has_joined && (is_founder || !is_remembered) => Evidence::Against,
            () => Evidence::Open,
        }
    }

    pub(super) fn on_inquiry(&mut self, from: SocketPeer, seed: SocketPeer) {
        let is_known = self.roster.ids().any(|member| member.shares_place_with(&seed))
            || self.connectivity.is_seed(seed)
            || self.remembered.at(seed).is_some();
        if is_known {
            self.send_extension(&[from], Extension::Vouch { seed });
        }
    }

    pub(super) fn on_vouch(&mut self, from: SocketPeer, seed: SocketPeer) {
        if self.connectivity.is_seed(seed) && !self.is_leaving() {
            self.ask_for_list(from);
        }
    }
}
