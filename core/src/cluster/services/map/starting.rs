//! Runs the [first synchronisation](crate::protocols::lifecycle::synchronization) beside the map.

use core::time::Duration;

use crate::cluster::Config;
use crate::cluster::lifecycle::Standing;
use crate::cluster::services::hosted::Hosted;
use crate::cluster::view::View;
use crate::protocols::fanout::Zone;
use crate::protocols::lifecycle::Synchronization;
use crate::protocols::lifecycle::synchronization::{Notice, Replica, Request};
use crate::protocols::map;
use crate::{Event, SocketPeer};

type Machine = Synchronization<SocketPeer>;

pub(crate) struct Starting {
    pub(in crate::cluster::services) hosted: Hosted<Machine>,
}

impl Starting {
    pub(super) fn new(config: &Config, seed: u64) -> Self {
        Self { hosted: Hosted::new(Machine::new(config.synchronization()), |_, _, _| {}, seed) }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.hosted.host.deadline()
    }

    pub(super) fn request(&mut self, view: &View, request: Request<SocketPeer>) {
        self.hosted.observe(view, Event::Request(request));
    }

    pub(super) fn is_behind(&self) -> bool {
        self.hosted.machine.is_behind()
    }

    /// Whether the first copy should not come from this member yet, since it is in another zone.
    pub(super) fn avoids(&self, standing: Standing<'_>, member: SocketPeer) -> bool {
        (self.hosted.machine.prefers_zone() || standing.is_unjoined())
            && zone(standing.view).is_some_and(|own| standing.view.zone_of(member) != own)
    }

    /// Fires the timers, and makes an attempt if one is due.
    pub(super) fn advance(&mut self, standing: Standing<'_>, map: &super::Machine) {
        let view = standing.view;
        while let Some(timer) = self.hosted.host.pop_due(view.now) {
            self.hosted.observe(view, timer);
        }
        if map.is_synchronized() || view.config.client || standing.readiness().is_err() {
            if self.hosted.machine.is_running() {
                self.request(view, Request::Stop);
            }
        } else if self.hosted.machine.is_due() {
            let has_majority =
                view.is_overlay() || standing.uncertainty(true, &view.members()).is_none();
            let replica = Replica {
                source: map.source(),
                is_full: map.is_full(),
                sees_the_cluster: has_majority && !standing.machine.may_be_restarting(),
                may_be_found: standing.machine.awaits_former_members(),
                zone: zone(view)
                    .map(|own| view.neighbors().filter(|id| view.zone_of(*id) == own).collect()),
            };
            self.request(view, Request::Attempt(replica));
        }
    }

    /// What the map has to do.
    pub(super) fn poll_request(&mut self) -> Option<map::Request<SocketPeer>> {
        Some(match self.hosted.host.poll_notice()? {
            Notice::Compare(peer) => map::Request::Compare(peer),
            Notice::Synchronized => map::Request::Synchronized,
        })
    }
}

/// The zone of this node, if it has one.
fn zone(view: &View) -> Option<Zone> {
    (!view.config.zone.is_empty() && !view.is_overlay()).then(|| view.zone_of(view.id()))
}
