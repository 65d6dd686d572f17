//! The test harness of the replicated map. It records what really happened, for the properties to
//! check.
//!
//! These records must survive restarts, and the state of the model checker's usual `Application`
//! does not. The harness therefore wraps the protocol, and keeps the records itself.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::convert::identity;

use rumormill_contract::rand::SeedableRng;
use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::{
    Context, Effects, Event, FromRng, Neighborhood, Node, Pending, Protocol, Route, Ticks, Wiring,
};
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::map::{
    Comparison, Dot, Entry, Map, Notice, Replica, Request, Seen, Settings, Write,
};
use serde::{Deserialize, Serialize};

use crate::framework::recast;

pub(super) type Machine = Map<ModelPeer>;

/// Runs `X`, which is the map or its copy with seeded bugs, and observes it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Host<X> {
    map: X,
    /// The ids of the writes that this replica has dropped or seen overwritten. The set is treated
    /// as part of the disk, so restoring a backup also restores it.
    pub(super) dead: BTreeSet<Dot>,
    /// The writes that the node has made, across restarts.
    pub(super) writes: Vec<Version>,
    /// The number of anti-entropy passes that have ended, across restarts.
    pub(super) passes: u8,
    /// Whether anti-entropy is off. Tests of how writes are sent set this, because anti-entropy
    /// would repair a missing write and so hide the bug.
    pub(super) is_passive: bool,
}

/// A write that was made.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Version {
    pub(super) key: String,
    pub(super) is_delete: bool,
    /// The write's timestamp. It is 0 if the write never took effect, because its own node had an
    /// entry of higher rank.
    stamp: u64,
    pub(super) dot: Dot,
    /// The write's causal past: the writes that its node had seen, and the key's previous version.
    after: (Seen, Option<Dot>),
}

impl Version {
    /// The order of conflicting writes: the higher rank wins.
    pub(super) fn rank(&self) -> (u64, Dot) {
        (self.stamp, self.dot)
    }

    /// Whether this write causally follows `other`, on the same key.
    pub(super) fn follows(&self, other: &Self) -> bool {
        let (seen, held) = &self.after;
        self.key == other.key && (seen.contains(other.dot) || *held == Some(other.dot))
    }
}

impl Host<Machine> {
    /// A node with an empty replica. The suites use a `Host` that is not running to represent a
    /// disk.
    pub(super) fn blank() -> Self {
        let map = Map::new(Settings::every(Ticks(1)), 0, Replica::default());
        Self { map, dead: BTreeSet::new(), writes: Vec::new(), passes: 0, is_passive: false }
    }

    /// Returns a copy of this disk with `writes` applied under the id `writer`. The writes are sent
    /// to no other node.
    pub(super) fn written(&self, writer: u128, writes: &[Write]) -> Self {
        let host: Self = self.run(&Settings::every(Ticks(1)), writer);
        let mut node = Node::new(Neighborhood::new(ModelPeer(0), 0), host);
        let random = &mut FromRng(Xoshiro256PlusPlus::seed_from_u64(0));
        for write in writes {
            node.handle(Event::Request(Request::Write(write.clone())), random, &mut Effects::new());
        }
        node.protocol
    }
}

impl<X: Protocol<ModelPeer>> Host<X> {
    pub(super) fn map(&self) -> Machine {
        recast(&self.map)
    }

    /// Starts a new incarnation from this node's stored replica.
    pub(super) fn run<Y: Protocol<ModelPeer>>(&self, settings: &Settings, writer: u128) -> Host<Y> {
        let map = recast(&Machine::new(settings.clone(), writer, self.map().replica().clone()));
        Host {
            map,
            dead: self.dead.clone(),
            writes: self.writes.clone(),
            passes: self.passes,
            is_passive: false,
        }
    }

    /// The node's next incarnation, started from `backup` if given, or else from its own disk.
    pub(super) fn restarted(&self, settings: &Settings, backup: Option<&Host<Machine>>) -> Self {
        let writer = self.map().next_dot().writer + 0x10;
        let Some(backup) = backup else { return self.run(settings, writer) };
        Self { writes: self.writes.clone(), passes: self.passes, ..backup.run(settings, writer) }
    }

    /// Runs a handler of the map, and returns its notices.
    fn step(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) -> Vec<Notice<ModelPeer>> {
        let notices = RefCell::new(Vec::new());
        let route = |notice| {
            notices.borrow_mut().push(recast(&notice));
            Route::Application(notice)
        };
        let wiring = Wiring { message: identity, timer: identity, route };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.map, context));
        let notices = notices.into_inner();
        for notice in &notices {
            match notice {
                Notice::Changed { old, new } => {
                    self.dead.extend(old.as_ref().map(Entry::dot));
                    self.dead.extend(new.as_ref().and_then(Entry::replaces));
                }
                Notice::Compared { result, .. } if *result != Comparison::Equal => self.passes += 1,
                _ => {}
            }
        }
        notices
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = X::Message;
    type Timer = X::Timer;
    type Request = Request<ModelPeer>;
    type Notice = X::Notice;

    /// A restarted node asks each peer to compare replicas, as `Endpoint` does, so that the peers
    /// learn of the restart.
    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        if self.is_passive {
            return;
        }
        self.step(context, X::on_start);
        if context.me().life() > 0 {
            for peer in context.neighborhood().peers().to_vec() {
                self.on_request(context, Request::Compare(peer));
            }
        }
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        message: X::Message,
    ) {
        self.step(context, |map, context| map.on_message(context, from, message));
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, timer: X::Timer) {
        self.step(context, |map, context| map.on_timer(context, timer));
    }

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, request: Self::Request) {
        let before = self.map();
        let notices = self.step(context, |map, context| map.on_request(context, recast(&request)));
        let (dot, replica) = (before.next_dot(), before.replica());
        let (key, is_delete, stamp) = match request {
            Request::Write(write) | Request::WriteFor(write, _) if before.check(&write).is_ok() => {
                let stamp = match notices.first() {
                    Some(Notice::Changed { new: Some(entry), .. }) => entry.stamp(),
                    _ => 0,
                };
                (write.key, write.value.is_none(), stamp)
            }
            // A retraction withdraws the node's own last write of a key. It must not remove a newer
            // write. So record it as a delete with the timestamp of the withdrawn write. The
            // tombstone's own timestamp is ignored, since a bug could make it too high.
            Request::Retract(key) if self.map().next_dot() != dot => {
                let stamp = self.writes.iter().rfind(|it| it.key == key).map_or(0, |it| it.stamp);
                (key, true, stamp)
            }
            _ => return,
        };
        let after = (replica.seen().clone(), replica.get(key.as_bytes()).map(Entry::dot));
        self.writes.push(Version { key, is_delete, stamp, dot, after });
    }
}
