//! Starts and ends the survey by which a leaving node looks for another replica with every write.

use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::currency::Request;

use super::CurrencyDriver;
use crate::cluster::context::Cx;
use crate::cluster::services::map::Machine;
use crate::cluster::view::NodeView;
use crate::cluster::{Member, Warning};

/// The longest wait. A replica may never catch up if others keep writing faster than it fetches.
const LONGEST: Duration = Duration::from_secs(3600);

#[derive(Default)]
pub(crate) struct Leaving {
    /// When this node last learned of a busy writer, which may be the node itself.
    busy_at: Option<Duration>,
    /// When the node stops waiting regardless of progress.
    deadline: Option<Duration>,
    /// The members that lacked writes when this node left with the last replica that had them all.
    pub(crate) incomplete: Vec<Member>,
}

impl Leaving {
    pub(crate) fn on_busy_writer(&mut self, now: Duration) {
        self.busy_at = Some(now);
    }

    /// Begins the survey. `is_polling` says whether this node's own writes may have skipped a member.
    pub(crate) fn begin(
        &mut self,
        cx: &mut Cx<'_>,
        currency: &mut CurrencyDriver,
        map: &Machine,
        is_polling: bool,
    ) {
        let view = cx.view;
        if view.config.client || map.replica().is_blank() || view.list().is_none() {
            return;
        }
        let members = view.neighbors().collect();
        let mut writers = Vec::from_iter(currency.machine().surveyed_writers());
        writers.push(map.next_dot().writer);
        let follows_busy_writer = self.busy_at.is_some_and(|at| view.now < at + LONGEST);
        currency.observe(cx, map, &writers);
        currency.request(cx, Request::Leave { members, is_busy: is_polling, follows_busy_writer });
        self.deadline.get_or_insert(view.now + LONGEST);
    }

    /// The members for which the node stays even beyond the timeout of its flush.
    pub(crate) fn awaited(&self, view: &NodeView, currency: &CurrencyDriver) -> Vec<SocketPeer> {
        let machine = currency.machine();
        let has_given_up =
            machine.is_stalled() || self.deadline <= Some(view.now) || view.drain_until <= view.now;
        if has_given_up { Vec::new() } else { machine.dependents() }
    }

    /// Ends the survey. After a flush, warns of each member that can fetch its missing writes nowhere.
    pub(crate) fn close(
        &mut self,
        cx: &mut Cx<'_>,
        currency: &mut CurrencyDriver,
        after_flush: bool,
    ) {
        if after_flush {
            for id in currency.machine().left_behind() {
                self.incomplete.push(cx.view.describe(id));
                cx.events.warn(Warning::IncompleteReplica(cx.view.describe(id)));
            }
        }
        currency.request(cx, Request::Close);
    }
}
