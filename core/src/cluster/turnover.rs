//! Drives the three protocols that keep a cluster available while its members come and go. They run
//! next to the member list, and only on a node that has one.
//!
//! - [`departure`] tells every member that this node leaves.
//! - [`ages`] lets the entries of failed and departed members expire on time on every node.
//! - [`replacement`] lets this node take the place of a crashed member.

mod ages;
mod departure;
mod replacement;

use core::time::Duration;

use self::ages::AgeFetcher;
use self::departure::Announcement;
use self::replacement::Replacer;
use super::context::Cx;
use super::view::NodeView;
use crate::{Change, SocketPeer};

/// The most members that are asked at a time, so that their replies fit into a socket's receive buffer.
const WINDOW: u32 = 512;

pub(super) struct Turnover {
    pub(super) departure: Announcement,
    pub(super) ages: AgeFetcher,
    pub(super) replacement: Replacer,
}

impl Turnover {
    pub(super) fn new(view: &NodeView, seed: u64) -> Self {
        Self {
            departure: Announcement::new(),
            ages: AgeFetcher::new(&view.config),
            replacement: Replacer::new(seed),
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.departure.deadline().into_iter().chain(self.ages.deadline()).min()
    }

    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.departure.on_timeout(cx);
        self.ages.on_timeout(cx);
    }

    /// Reports that a member has become live, or has ceased to be.
    pub(super) fn on_neighbor(&mut self, cx: &mut Cx<'_>, change: Change<SocketPeer>) {
        self.departure.on_neighbor(cx, change);
        self.replacement.on_neighbor(cx, change);
    }
}
