//! Chooses the members that relay the bulk writes of this node.
//!
//! The writer sends to a few *relays*, which forward the writes to further members. A *route* is
//! the order of these relays. Each writer shuffles its route, so that different writers load
//! different members, and then moves the [unfit](Fitness) members to the leaves. Members of earlier
//! releases do not report their progress, so the writer also reshuffles periodically.
//!
//! Writes are *bulk writes* once the node's recent writes exceed 32 KiB. They take relays if there
//! are ten or more recipients, or if several members are in other zones. The writer waits only for
//! its direct children, so healthy relays can leave even a lagging majority behind.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::SliceRandom;
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::fanout::{Progress, Route, saves_copies};

use crate::cluster::MemberState;
use crate::cluster::services::fitness::Fitness;
use crate::cluster::view::NodeView;

/// How long a route is kept, in probe intervals. This is much longer than the slow start that
/// congestion control needs after each change of relays.
const LIFETIME: u32 = 30;

pub(crate) struct Routing {
    random: Xoshiro256PlusPlus,
    valid_until: Duration,
    route: Route<SocketPeer>,
    fitness: Fitness,
}

impl Routing {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            random: SeedableRng::seed_from_u64(seed),
            valid_until: Duration::ZERO,
            route: Route::default(),
            fitness: Fitness::default(),
        }
    }

    pub(crate) fn invalidate(&mut self) {
        self.valid_until = Duration::ZERO;
    }

    /// Returns a new route if the current one has expired. A node with a memory limit never uses
    /// relays, because sending directly lets all recipients share one buffer.
    pub(crate) fn poll(&mut self, view: &NodeView) -> Option<Route<SocketPeer>> {
        if view.now < self.valid_until || view.config.budget().is_limited() {
            return None;
        }
        self.valid_until = view.now + view.config.probe_interval() * LIFETIME;
        let is_alive = |id| view.get(id).is_some_and(|it| it.state == MemberState::Alive);
        let relays = view.neighbors().filter(|id| is_alive(*id) && view.relays(*id));
        let mut relays = Vec::from_iter(relays.map(|id| (view.zone_of(id), id)));
        let own = view.zone_of(view.id());
        let fanout = usize::from(view.config.map_fanout);
        if !saves_copies(fanout, own, relays.iter().map(|(zone, _)| *zone)) {
            relays.clear();
        }
        relays.shuffle(&mut self.random);
        self.route = Route::new(own, relays);
        Some(self.promote(fanout))
    }

    /// Judges the members by their progress, and returns a new route if a rank has changed.
    pub(crate) fn judge(
        &mut self,
        view: &NodeView,
        mut members: Vec<Progress<SocketPeer>>,
    ) -> Option<Route<SocketPeer>> {
        let fanout = view.config.map_fanout.into();
        let hops = self.route.hops(fanout).into_iter();
        let relays = BTreeMap::from_iter(hops.filter_map(|hop| Some((hop.member, hop.relay?))));
        members.iter_mut().for_each(|it| it.relay = relays.get(&it.member).copied());
        self.fitness.judge(&members).then(|| self.promote(fanout))
    }

    fn promote(&mut self, fanout: usize) -> Route<SocketPeer> {
        self.route.promote(fanout, |member| self.fitness.rank(member));
        self.route.clone()
    }
}
