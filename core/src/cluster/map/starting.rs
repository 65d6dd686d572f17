//! Runs the [first synchronisation](crate::protocols::lifecycle::synchronization) beside the map.

use core::time::Duration;

use crate::cluster::config::TICK;
use crate::cluster::view::View;
use crate::cluster::{Config, Endpoint};
use crate::driver::{Host, Input};
use crate::protocols::lifecycle::Synchronization;
use crate::protocols::lifecycle::synchronization::{Notice, Replica, Request};
use crate::protocols::map;
use crate::{Event, SocketPeer};

type Machine = Synchronization<SocketPeer>;

pub(super) struct Starting {
    pub(super) machine: Machine,
    host: Host<Machine>,
}

impl Starting {
    pub(super) fn new(config: &Config, seed: u64) -> Self {
        Self { machine: Machine::new(config.synchronization()), host: Host::new(TICK, seed) }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.host.deadline()
    }

    pub(super) fn request(&mut self, view: &View, request: Request<SocketPeer>) {
        self.step(view, Event::Request(request));
    }

    fn step(&mut self, view: &View, event: Event<SocketPeer, Machine>) {
        self.host
            .step_beside(view.now, &mut self.machine, view.neighborhood(), Input::Event(event))
            .for_each(drop);
    }
}

impl Endpoint {
    pub(in crate::cluster) fn continue_first_synchronization(&mut self) {
        let (view, map, starting) = (&self.view, &self.map.machine, &mut self.map.starting);
        let standing = self.lifecycle.standing(view);
        while let Some(timer) = starting.host.pop_due(view.now) {
            starting.step(view, timer);
        }
        if map.is_synchronized() || view.config.client || standing.readiness().is_err() {
            if starting.machine.is_running() {
                starting.request(view, Request::Stop);
            }
        } else if starting.machine.is_due() {
            let has_majority =
                view.is_overlay() || standing.uncertainty(true, &view.members()).is_none();
            let replica = Replica {
                source: map.source(),
                is_full: map.is_full(),
                sees_the_cluster: has_majority && !standing.machine.may_be_restarting(),
                may_be_found: standing.machine.awaits_former_members(),
            };
            starting.request(view, Request::Attempt(replica));
        }
        while let Some(notice) = self.map.starting.host.poll_notice() {
            self.request_map(match notice {
                Notice::Compare(peer) => map::Request::Compare(peer),
                Notice::Synchronized => map::Request::Synchronized,
            });
        }
    }
}
