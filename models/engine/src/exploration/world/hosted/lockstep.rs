//! Hosted nodes in lockstep rounds. No adversary has a choice there, so the model is a Markov chain,
//! and each probability is a single number.

use rumormill_contract::{Bias, Neighborhood, Protocol, Ticks};

use super::{Caller, Cast, HostedNode, Hosting};
use crate::ModelPeer;
use crate::world::nodes::orders::Order;
use crate::world::transitions::lockstep::RoundLimit;
use crate::world::{Fault, Predicate, Scheduler, Setting, World, WorldError};

/// The maximum number of events in a round. Each event takes a few stack frames.
const MAX_EVENTS: usize = 500;

impl Hosting {
    /// Builds a world whose nodes start together with correct or first views, and get all requests at once.
    /// Its only faults are random losses. A round can have up to `max_paths` outcomes.
    pub fn in_lockstep<X: Protocol<ModelPeer>>(
        self,
        start: impl Fn(u8) -> X,
        Cast { first_views, requests, caller, orders }: Cast<'_, X>,
        loss: Bias,
        round: Ticks,
        stop: Option<Predicate<HostedNode<X>, Caller<X>>>,
        max_paths: usize,
    ) -> Result<World<HostedNode<X>, Caller<X>>, WorldError> {
        let is_shuffled = orders.is_drawn(Order::Views);
        let nodes = Neighborhood::complete((0..self.nodes).map(ModelPeer)).map(|view| {
            let me = view.me();
            self.node(me, start(me.0), first_views.as_deref(), view.peers().to_vec(), is_shuffled)
        });
        let mut setting = Setting::new(nodes.collect(), caller, Scheduler::Lockstep);
        setting.first_requests = self.inputs(requests);
        setting.stop = stop;
        if loss.numerator() > 0 {
            setting.faults.loss = Fault::Chance(loss);
        }
        let builder = World::builder(setting).wrapping(HostedNode::access(), orders);
        let world = builder.assuming(self.assumptions).round_length(round).build()?;
        let mut engine = world.engine().fork();
        engine.rules.round_limit = Some(RoundLimit { events: MAX_EVENTS, paths: max_paths });
        Ok(world.with_engine(engine))
    }
}
