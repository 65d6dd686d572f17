//! Builds a *world* (a model of a cluster) with optional fairness, partitions or durable state.

use std::marker::PhantomData;
use std::sync::{Arc, Mutex};

use rumormill_contract::{Protocol, Ticks};

use super::hosted::Hosting;
use super::rules::Rules;
use super::symmetry::Symmetry;
use super::{Application, Engine, Setting, World, WorldError, later_life};
use crate::ModelPeer;
use crate::intern::Interner;
use crate::lists::mapped;
use crate::world::nodes::orders::{Order, Orders};
use crate::world::nodes::run::Clock;
use crate::world::nodes::steps::Steps;
use crate::world::nodes::typed::{HostAccess, Recover, TypedMachines};
use crate::world::transitions::assumptions::Assumptions;

/// A builder for worlds with options that [`Setting`] has no fields for. Created by
/// [`World::builder`].
#[must_use]
pub struct WorldBuilder<X: Protocol<ModelPeer>, A: Application<X>> {
    setting: Setting<X, A>,
    /// Whether the rules against starvation apply.
    is_fair: bool,
    partitions: u8,
    recover: Option<Recover<X>>,
    hosting: Option<Hosting>,
    host: Option<HostAccess<X>>,
    orders: Orders,
    assumptions: Assumptions,
    round: Option<Ticks>,
}

impl<X: Protocol<ModelPeer>, A: Application<X>> WorldBuilder<X, A> {
    pub(crate) fn new(setting: Setting<X, A>) -> Self {
        Self {
            setting,
            is_fair: false,
            partitions: 0,
            recover: None,
            hosting: None,
            host: None,
            orders: Orders::default(),
            assumptions: Assumptions::default(),
            round: None,
        }
    }

    /// Says that the nodes wrap a user's protocol.
    pub fn wrapping(self, host: HostAccess<X>, orders: Orders) -> Self {
        Self { host: Some(host), orders, ..self }
    }

    /// Sets what the world assumes of delays and links.
    pub fn assuming(self, assumptions: Assumptions) -> Self {
        Self { assumptions, ..self }
    }

    /// Takes the transitions from the rules of hosting. The nodes must be [wrappers](Self::wrapping).
    pub fn hosted(self, hosting: Hosting, recover: Recover<X>) -> Self {
        Self { hosting: Some(hosting), recover: Some(recover), ..self.fair() }
    }

    /// Makes timers wait for their duration, rounded up to whole rounds of this length.
    pub fn round_length(self, length: Ticks) -> Self {
        Self { round: Some(length), ..self }
    }

    /// Rules out starvation, for properties of the kinds
    /// [`AlmostSurelyIfFair`](crate::explore::PropertyKind::AlmostSurelyIfFair) and
    /// [`AgainIfFair`](crate::explore::PropertyKind::AgainIfFair):
    ///
    /// - A message that is sent again and again arrives, even if the network is always full.
    /// - A timer that stays armed eventually fires. There is one exception: some schedulers hold
    ///   timers back while messages are in flight, so an endless exchange of messages can block a
    ///   timer.
    /// - Each of [`Setting::requests`] is made, if its node keeps running.
    ///
    /// Without these rules, a correct protocol can fail a liveness check just because the scheduler
    /// starves it. The rules change neither the reachable states nor the verdicts on other kinds of
    /// properties.
    #[doc(alias("fairness", "liveness", "starvation"))]
    pub fn fair(mut self) -> Self {
        self.is_fair = true;
        self
    }

    /// Allows the network to split in two up to `at_most` times, which must not exceed
    /// [`MAX_BUDGET`](super::MAX_BUDGET). All messages between the two sides are lost until the
    /// partition heals. An adversary chooses when it begins and ends. The sides are chosen at
    /// random, and every division of the nodes is possible.
    pub fn partitions(mut self, at_most: u8) -> Self {
        self.partitions = at_most;
        self
    }

    /// Crashed nodes restart at most this number of times in total. `recover` derives a node's new
    /// state from its state at the crash, as if that were read from disk.
    ///
    /// This models a write-ahead log. If a node crashes within a step, it keeps the state after the
    /// step, and its application sees the step's effects. Only the step's messages may be lost.
    ///
    /// A restarted node takes its neighbours from its entry in [`Setting::later_lives`]. If
    /// `later_lives` is empty, every node can restart, and begins with its original neighbours.
    pub fn durable_restarts(
        mut self,
        at_most: u8,
        recover: impl Fn(&X) -> X + Send + 'static,
    ) -> Self {
        let Setting { nodes, later_lives, restarts, .. } = &mut self.setting;
        if later_lives.is_empty() {
            for node in nodes {
                let lives = std::iter::successors(later_life(node), later_life);
                later_lives.extend(lives.take(at_most.into()));
            }
        }
        *restarts = at_most;
        self.recover = Some(Box::new(recover));
        self
    }

    /// Builds the world.
    ///
    /// # Errors
    /// When the setting is inconsistent or exceeds a limit.
    pub fn build(self) -> Result<World<X, A>, WorldError> {
        let Self {
            setting,
            is_fair,
            partitions,
            recover,
            hosting,
            host,
            orders,
            assumptions,
            round,
        } = self;
        let has_deadlines = orders.is_drawn(Order::Timers);
        let draws_first_rounds = orders.is_drawn(Order::Jitter);
        let mut messages = Interner::default();
        let is_durable = recover.is_some();
        let mut rules = Rules {
            is_fair,
            partitions,
            is_durable,
            hosting,
            orders,
            assumptions,
            ..setting.rules(&mut messages)
        };
        rules.check(setting.symmetric)?;
        if setting.symmetric {
            let machines = setting.nodes.len();
            rules.symmetry = Some(Symmetry::of(machines, &|names| setting.described(names))?);
        }
        let Setting { mut nodes, mut later_lives, application, scheduler, stop, .. } = setting;
        nodes.append(&mut later_lives);
        let lives: Arc<[_]> = nodes.into();
        let request = |(_, request)| request;
        let asked = [mapped(setting.first_requests, request), mapped(setting.requests, request)];
        let typed = TypedMachines::new(
            lives.clone(),
            recover,
            host,
            application,
            Clock { scheduler, round, has_deadlines, draws_first_rounds, assumptions },
            asked,
            messages,
        );
        let steps: Arc<Mutex<Steps>> = Arc::new(Mutex::new(Steps::new(typed)));
        let engine = Arc::new(Engine::new(rules, stop.map(World::test), steps));
        Ok(World { engine, lives, application: PhantomData })
    }
}
