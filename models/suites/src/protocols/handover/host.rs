//! The test harness of the handover protocol. That protocol moves a *shard*, a piece of application
//! state, to its new owner when the member list changes. The harness models the member list, and an
//! application that holds shards.
//!
//! The application keeps its own record of its shards. Properties check that record, not the
//! protocol's state.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_contract::{Context, Never, Pending, Protocol, Route, Ticks, Wiring, as_set};
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::handover::{
    self, Envelope, Notice, Origin, Request, Shard, View,
};
use serde::{Deserialize, Serialize};

use crate::framework::recast;

/// The status of a participant, as one node sees it. A `Draining` participant is handing over its
/// shards in order to leave. The status normally advances in the order of the variants; only
/// `Input::Toggle` can revert it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Stage {
    Unknown,
    Active,
    Draining,
    Gone,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Input {
    /// The node learns a participant's stage. Learning `Gone` about itself makes the node crash.
    Learn(ModelPeer, Stage),
    /// Switches a participant between `Active` and `Unknown`. This models a false failure
    /// detection, and its correction.
    Toggle(ModelPeer),
    /// The application truncates each shard's state to one byte, and retries a handover that was
    /// too large.
    Shrink,
    Notice(Notice<ModelPeer>),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Message {
    Handover(Envelope<ModelPeer>),
    Gone,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Timer {
    Handover(handover::Timer),
    Release(Shard),
    /// Tells the protocol that its current route to the given peer has failed. The timer can fire
    /// at any time, even if the route works.
    Reroute(ModelPeer),
    Gone,
}

/// One node of the model. `X` is the handover protocol, or its copy with seeded bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Host<X> {
    /// `None` once the node is gone.
    pub(super) machine: Option<X>,
    /// The stage and rank of each node. The active node with the highest rank owns all shards.
    #[serde(serialize_with = "as_set")]
    pub(super) list: Vec<(ModelPeer, Stage, u8)>,
    pub(super) shards: usize,
    /// The peer that this node cannot reach directly, if any.
    pub(super) unreachable: Option<ModelPeer>,
    /// Whether the application releases a shard with a delay, instead of at once.
    pub(super) is_slow: bool,
    /// The application state of each shard that this node holds. Merging two states takes the union
    /// of their bytes.
    pub(super) states: BTreeMap<Shard, Vec<u8>>,
    /// Whether a shard has started empty, or from a state that may be outdated.
    pub(super) has_restarted: bool,
    pub(super) has_merged: bool,
}

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

impl<X: Protocol<ModelPeer>> Host<X> {
    fn stage(&mut self, peer: ModelPeer) -> &mut Stage {
        &mut self.list.iter_mut().find(|it| it.0 == peer).expect("all nodes are listed").1
    }

    fn step(
        &mut self,
        context: &mut Cx<'_, X>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let Some(machine) = &mut self.machine else { return };
        let mut pending = Pending::new();
        let wiring = Wiring {
            message: |it| Message::Handover(recast(&it)),
            timer: |it| Timer::Handover(recast(&it)),
            route: |it| Route::Layer(Input::Notice(recast(&it))),
        };
        context.layer(&mut pending, wiring, |context| handler(machine, context));
        pending.for_each(|it| self.on_request(context, it));
    }

    fn request(&mut self, context: &mut Cx<'_, X>, request: Request<ModelPeer>) {
        self.step(context, |machine, context| machine.on_request(context, recast(&request)));
    }

    /// Passes the current member list, and the owners that follow from it, to the protocol.
    fn follow_list(&mut self, context: &mut Cx<'_, X>) {
        let (me, own) = (context.me(), *self.stage(context.me()));
        if own == Stage::Gone {
            return self.exit(context);
        }
        let is_listed = |stage| matches!(stage, Stage::Active | Stage::Draining);
        let digit = |stage| if is_listed(stage) { stage as u64 } else { 0 };
        let owner = self.list.iter().filter(|it| it.1 == Stage::Active).max_by_key(|it| it.2);
        let others = self.list.iter().filter(|it| is_listed(it.1) && it.0 != me);
        let view = View {
            others: others.map(|it| it.0).collect(),
            owners: owner.map_or(Vec::new(), |it| vec![it.0; self.shards]),
            fingerprint: self.list.iter().map(|it| digit(it.1) * 10_u64.pow(it.2.into())).sum(),
            is_draining: own == Stage::Draining,
            may_create: true,
        };
        self.request(context, Request::View(view));
    }

    /// Stops the node. The model has no failure detector, so the stopped node keeps sending `Gone`
    /// messages to tell the others.
    fn exit(&mut self, context: &mut Cx<'_, X>) {
        (self.machine, self.states) = Default::default();
        self.list.iter_mut().for_each(|it| it.1 = Stage::Gone);
        context.cancel_timer(Timer::Handover(handover::Timer::Repeat));
        context.set_timer(Ticks(1), Timer::Gone);
    }

    fn on_notice(&mut self, context: &mut Cx<'_, X>, notice: Notice<ModelPeer>) {
        self.has_restarted |= matches!(notice, Notice::Start(_, Origin::Returned(_)));
        match notice {
            Notice::Start(shard, Origin::Empty) => {
                self.has_restarted |= !self.states.contains_key(&shard);
                self.states.entry(shard).or_default();
            }
            Notice::Start(
                shard,
                Origin::Received(it) | Origin::Kept(it) | Origin::Returned(it),
            ) => {
                self.states.insert(shard, it.into());
            }
            Notice::Merge(shard, other) => {
                let own = self.states.entry(shard).or_default();
                *own = BTreeSet::from_iter(own.drain(..).chain(other)).into_iter().collect();
                self.has_merged = true;
            }
            Notice::Release(it) if self.is_slow => context.set_timer(Ticks(1), Timer::Release(it)),
            Notice::Release(shard) => self.on_timer(context, Timer::Release(shard)),
            // Cancel the automatic retry. The handover can then succeed only through
            // `Request::Retry`, which is what the suite tests.
            Notice::TooLarge { .. } => {
                context.cancel_timer(Timer::Handover(handover::Timer::Retry))
            }
            Notice::Drained => self.exit(context),
            Notice::Sent { .. } | Notice::HeldBy(..) => {}
        }
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = Message;
    type Timer = Timer;
    type Request = Input;
    type Notice = Never;

    /// Creates the initial shards as if the node were alone, and then applies its member list.
    fn on_start(&mut self, context: &mut Cx<'_, X>) {
        let owners = vec![context.me(); self.states.len()];
        self.request(context, Request::View(View { owners, may_create: true, ..View::default() }));
        self.unreachable.inspect(|it| context.set_timer(Ticks(1), Timer::Reroute(*it)));
        self.follow_list(context);
    }

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, message: Message) {
        match message {
            Message::Handover(_) if self.unreachable == Some(from) => {}
            Message::Handover(it) => {
                self.step(context, |machine, context| {
                    machine.on_message(context, from, recast(&it))
                });
            }
            Message::Gone => self.on_request(context, Input::Learn(from, Stage::Gone)),
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: Timer) {
        match timer {
            Timer::Handover(it) => {
                self.step(context, |machine, context| machine.on_timer(context, recast(&it)));
            }
            Timer::Release(shard) => {
                let state = self.states.remove(&shard).unwrap_or_default();
                self.request(context, Request::Released(shard, state.into()));
            }
            Timer::Reroute(to) => {
                let relays = context.neighborhood().peers().iter().copied().filter(|it| *it != to);
                let reroute = Request::Reroute { to, relays: relays.collect() };
                self.request(context, reroute);
                context.set_timer(Ticks(1), timer);
            }
            Timer::Gone => {
                context.send_to_all(Message::Gone);
                context.set_timer(Ticks(1), Timer::Gone);
            }
        }
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, input: Input) {
        match input {
            Input::Learn(peer, stage) => *self.stage(peer) = stage.max(*self.stage(peer)),
            Input::Toggle(peer) => {
                let stage = self.stage(peer);
                *stage = if *stage == Stage::Active { Stage::Unknown } else { Stage::Active };
            }
            Input::Shrink => {
                self.states.values_mut().for_each(|it| it.truncate(1));
                return self.request(context, Request::Retry);
            }
            Input::Notice(notice) => return self.on_notice(context, notice),
        }
        self.follow_list(context);
    }
}
