//! Both protocols as one stack, in a simulated cluster that is too large to explore.

use std::error::Error;

use rumormill::models::simulate::{Clock, Loss, Moment, Observer, Setting, Simulation};
use rumormill::rumor::Notice;
use rumormill::seen::Memory;
use rumormill::{Bias, Neighborhood, Node, Ticks};

use crate::Version;
use crate::hyparview::{self, HyParView};
use crate::plumtree::{self, Broadcast, Plumtree};
use group::{Cluster, Request};

mod group {
    use rumormill::rumor::Notice;
    use rumormill::{Never, Peer, Route, stack};

    use crate::hyparview::HyParView;
    use crate::plumtree::Plumtree;

    stack! {
        /// Plumtree over the active view that HyParView keeps.
        pub struct Cluster<P> notifies Notice<P> {
            membership: Membership(HyParView<P>) => of_membership,
            broadcast: Broadcast(Plumtree<P>) => Route::Application,
        }
    }

    fn of_membership<P: Peer>(notice: Never) -> Route<Request<P>, Notice<P>> {
        match notice {}
    }
}

pub(crate) const NODES: u32 = 50;
pub(crate) const BROADCASTS: u32 = 40;

const PERIOD: Ticks = Ticks(100);
/// A message takes a twentieth of a period. Simulated time counts thousandths of a tick.
const LATENCY: u64 = 5_000;

/// Counts deliveries.
struct Deliveries(u32);

impl Observer<Cluster<u32>> for Deliveries {
    fn on_notice(&mut self, _: &Moment<'_, Cluster<u32>>, _: u32, notice: &Notice<u32>) {
        self.0 += u32::from(matches!(notice, Notice::Delivered(_)));
    }
}

/// Nodes join one by one through node 0, then each broadcast starts at another node. One message in
/// twenty is lost. Returns the number of deliveries; `NODES * BROADCASTS` is the best.
pub(crate) fn deliveries(version: Version) -> Result<u32, Box<dyn Error>> {
    let period = u64::from(PERIOD.0) * 1000;
    let mut setting = Setting::new(vec![node(version, 0)], Clock::Unsynchronised, period, LATENCY);
    setting.network.loss = Loss::Independent(Bias::new(1, 20)?);
    let mut delivered = Deliveries(0);
    let mut simulation = Simulation::new(setting, 1, &mut delivered)?;
    for me in 1..NODES {
        simulation.admit(node(version, me), &mut delivered);
        simulation.run_periods(1, &mut delivered);
    }
    simulation.run_periods(10, &mut delivered);
    for from in 0..BROADCASTS {
        let request = Request::Broadcast(Broadcast("news".into()));
        assert!(simulation.request(from, request, &mut delivered), "no node stops");
        simulation.run_periods(1, &mut delivered);
    }
    simulation.run_periods(20, &mut delivered);
    Ok(delivered.0)
}

fn node(version: Version, me: u32) -> Node<u32, Cluster<u32>> {
    let membership = hyparview::Settings {
        version,
        passive: 30,
        active_walk: 6,
        passive_walk: 3,
        shuffle: Some((3, 4)),
        period: PERIOD,
        timeout: 3,
    };
    let broadcast = plumtree::Settings {
        version,
        timeout: Ticks(50),
        answer: Ticks(20),
        period: PERIOD,
        memory: Memory { origins: NODES, forget_after: None },
        max_payload: 1000,
    };
    let contact = (me > 0).then_some(0);
    let group = Cluster {
        membership: HyParView::new(membership, contact),
        broadcast: Plumtree::new(broadcast),
    };
    Node::new(Neighborhood::new(me, 5), group)
}
