//! Divides the live members into those that take part in collecting, and the *outsiders*.
//!
//! Members that may have a memory limit are outsiders. They neither collect nor get batches, so senders
//! reach them as they do without a linger.

use alloc::vec::Vec;
use core::hash::Hasher;
use core::net::IpAddr;

use rumormill_contract::SocketPeer;
use siphasher::sip::SipHasher13;

use crate::cluster::view::NodeView;

#[derive(Default)]
pub(super) struct Participants {
    is_current: bool,
    ranked: Vec<SocketPeer>,
    outsiders: Vec<SocketPeer>,
}

impl Participants {
    pub(super) fn invalidate(&mut self) {
        self.is_current = false;
    }

    /// The participants, including this node, in an order that is the same on all nodes. The list is
    /// empty if this node is an outsider.
    pub(super) fn ranked(&mut self, view: &NodeView) -> &[SocketPeer] {
        self.refresh(view);
        &self.ranked
    }

    pub(super) fn outsiders(&mut self, view: &NodeView) -> &[SocketPeer] {
        self.refresh(view);
        &self.outsiders
    }

    fn refresh(&mut self, view: &NodeView) {
        if self.is_current {
            return;
        }
        *self = Self { is_current: true, ..Self::default() };
        if view.list().is_some() && view.relays(view.id()) {
            (self.ranked, self.outsiders) = view.neighbors().partition(|it| view.relays(*it));
            self.ranked.push(view.id());
            self.ranked.sort_by_cached_key(|member| hash(0, *member));
        }
    }
}

/// A keyed hash of a node's identity. It is the same on all platforms.
pub(crate) fn hash(key: u64, id: SocketPeer) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(key, 0);
    match id.address().ip() {
        IpAddr::V4(ip) => hasher.write(&ip.octets()),
        IpAddr::V6(ip) => hasher.write(&ip.octets()),
    }
    hasher.write(&id.address().port().to_be_bytes());
    hasher.write(&id.epoch().0.to_be_bytes());
    hasher.finish()
}
