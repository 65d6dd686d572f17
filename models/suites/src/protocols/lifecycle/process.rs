//! The configuration of a node in the models of joining and leaving (the *life cycle*). This module
//! also builds clusters that have already formed in a model's initial state.
//!
//! A *process* is one run of a node. It is identified by its address and its *epoch*, which grows
//! with each restart.

use std::collections::VecDeque;

use rumormill_contract::rand::SeedableRng;
use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::{Effect, Effects, Event, FromRng, Neighborhood, Node, Peer, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::lifecycle::{self, Role, Settings};
use serde::{Deserialize, Serialize};

use super::host::{Host, Machine, NEVER, Timer};
use super::list::{Id, State};

/// A virtual seed. No process has this address.
pub(super) const BALANCER: Id = Id { address: ModelPeer(4), epoch: 0 };

/// The configuration of one incarnation of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Process {
    pub(super) id: Id,
    pub(super) role: Role,
    pub(super) name: String,
    pub(super) seeds: Vec<Id>,
    /// The addresses to which the [`BALANCER`] may lead this process.
    pub(super) backends: Vec<Id>,
    pub(super) expected_size: Option<u32>,
    pub(super) remembered: Vec<(Id, String)>,
    /// Whether some member keeps sending to the previous process at this address. The node then
    /// knows that a cluster exists, and never ends its startup phase.
    pub(super) is_sought: bool,
    /// The timeout for founding a cluster together with the seeds; `None` disables it.
    pub(super) founding: Option<u8>,
    /// The cluster that the process is meant to belong to. Only the properties read this field.
    pub(super) cluster: u8,
}

/// The identity of the first process at an address. Lower addresses get older epochs.
pub(super) fn first(address: u8) -> Id {
    Id { address: ModelPeer(address), epoch: address + 1 }
}

/// A member with seeds at these addresses.
pub(super) fn member(address: u8, seeds: &[u8]) -> Process {
    let seeds = seeds.iter().map(|seed| first(*seed).to_contact()).collect();
    let (name, remembered, is_sought, founding, cluster) = Default::default();
    Process {
        id: first(address),
        role: Role::Member,
        name,
        seeds,
        backends: Vec::new(),
        expected_size: None,
        remembered,
        is_sought,
        founding,
        cluster,
    }
}

/// A member whose only seed is virtual, and may lead to any of these addresses.
pub(super) fn balanced(address: u8, backends: &[u8]) -> Process {
    let backends = backends.iter().map(|it| first(*it).to_contact()).collect();
    Process { seeds: vec![BALANCER], backends, ..member(address, &[]) }
}

impl Process {
    /// The process that replaces this one after a restart. It has the same address, and a newer
    /// epoch than all original processes.
    pub(super) fn restarted(self) -> Self {
        Self { id: Id { epoch: self.id.epoch + 4, ..self.id }, ..self }
    }

    pub(super) fn named(self, name: &str) -> Self {
        Self { name: name.into(), ..self }
    }

    /// Makes the process remember members from before its restart: the original processes at these
    /// addresses, without names.
    pub(super) fn remembering(self, members: &[u8]) -> Self {
        Self { remembered: members.iter().map(|it| (first(*it), String::new())).collect(), ..self }
    }

    pub(super) fn of_another_cluster(self) -> Self {
        Self { cluster: 1, ..self }
    }

    /// The life cycle's settings. Each member is contacted up to twice, so that one lost message
    /// cannot cause it to be skipped.
    pub(super) fn settings(&self) -> Settings {
        Settings {
            role: self.role,
            name: self.name.clone(),
            expected_size: self.expected_size,
            started: self.id.epoch.into(),
            startup: if self.is_sought { NEVER } else { Ticks(1) },
            founding: self.founding,
            seed_retry: Ticks(1),
            search: NEVER,
            retention: NEVER,
            retry: Ticks(1),
            attempts: 2,
            flush_delay: Ticks(1),
            flush_retry: Ticks(1),
            flush_attempts: 0,
            linger: Ticks(1),
        }
    }
}

/// The members of a cluster that has formed without faults, some time ago.
pub(super) fn established<const N: usize>(processes: [Process; N]) -> [Host<Machine>; N] {
    let mut nodes =
        processes.map(|it| Node::new(Neighborhood::new(it.id.address, 0), Host::new(it)));
    let at_all = |event: Event<_, _>| nodes.iter().map(move |node| (node.me(), event.clone()));
    let mut events: VecDeque<_> =
        at_all(Event::Start).chain(at_all(Event::Timer(Timer::Period))).collect();
    let (mut random, mut effects) = (FromRng(Xoshiro256PlusPlus::seed_from_u64(0)), Effects::new());
    while let Some((from, event)) = events.pop_front() {
        let node = nodes.iter_mut().find(|node| node.me() == from).expect("a member");
        node.handle(event, &mut random, &mut effects);
        for effect in effects.drain() {
            if let Effect::Send { to, message } = effect {
                events.push_back((to[0], Event::Message { from, message }));
            }
        }
    }
    nodes.map(|mut node| {
        let startup = Event::Timer(Timer::Lifecycle(lifecycle::Timer::Startup));
        node.handle(startup, &mut random, &mut effects);
        assert!(node.protocol.has_joined, "a cluster forms without faults");
        node.protocol.is_established = true;
        node.protocol
    })
}

/// The first member of an established cluster, after it has declared all others failed.
pub(super) fn survivor<const N: usize>(processes: [Process; N]) -> Host<Machine> {
    let mut survivor = established(processes)[0].clone();
    survivor.is_probing = true;
    for member in Vec::from_iter(survivor.list.others()) {
        survivor.list.depart(member, State::Failed);
    }
    survivor
}
