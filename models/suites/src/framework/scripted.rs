//! Combines a protocol with a scripted application into one node for the model checker.
//!
//! The model checker's usual `Application` observes only what the protocol outputs. A [`Script`]
//! also makes every request to the protocol, so it can record both inputs and outputs. Properties
//! then check that the two fit together.

use std::cell::RefCell;
use std::convert::identity;
use std::fmt::Debug;
use std::hash::Hash;

use rumormill_contract::{Change, Context, Pending, Protocol, Route, Wiring};
use rumormill_engine::ModelPeer;
use rumormill_engine::world::Snapshot;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::recast;

/// The trait bounds that the model checker requires of states and inputs.
pub(crate) trait Value:
    Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

impl<T: Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync + 'static> Value
    for T
{
}

/// A scripted application. Its state records what really happened, and properties compare the
/// protocol with that record.
pub(crate) trait Script: Value {
    /// The protocol under test.
    type Machine: Protocol<ModelPeer>;
    /// An action of the application, which the model schedules as a request.
    type Step: Value;

    /// Records a step, and returns the requests that the step makes of the protocol.
    fn on_step(&mut self, step: Self::Step) -> Vec<Request<Self>>;

    /// Records a notice of the protocol, and may reply with a request.
    fn on_notice(&mut self, notice: Notice<Self>) -> Option<Request<Self>>;

    /// The membership change that a step causes, if any. The protocol gets this change first, and
    /// then the step's requests.
    fn change(&self, _: &Self::Step) -> Option<Change<ModelPeer>> {
        None
    }

    /// A request that the protocol gets just before each of its timers fires.
    fn before_timer(&self) -> Option<Request<Self>> {
        None
    }
}

type Request<S> = <<S as Script>::Machine as Protocol<ModelPeer>>::Request;
type Notice<S> = <<S as Script>::Machine as Protocol<ModelPeer>>::Notice;

pub(crate) type At<'a, X, S> = Snapshot<'a, Scripted<X, S>, ()>;

/// A protocol with its script.
///
/// `X` is normally `S::Machine`. To show that the properties can fail, `X` can also be a copy of
/// that type with deliberate (*seeded*) bugs. `recast` converts values between the two types.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Scripted<X, S> {
    machine: X,
    pub(crate) script: S,
}

/// Returns the state of the node with this index.
pub(crate) fn node<'a, X: Protocol<ModelPeer>, S: Script>(
    at: &'a At<'_, X, S>,
    index: usize,
) -> &'a Scripted<X, S> {
    &at.locals().nth(index).expect("the world has this node").node.protocol
}

impl<X: Protocol<ModelPeer>, S: Script> Scripted<X, S> {
    pub(crate) fn new(machine: &S::Machine, script: S) -> Self {
        Self { machine: recast(machine), script }
    }

    pub(crate) fn machine(&self) -> S::Machine {
        recast(&self.machine)
    }

    /// Whether the protocol has capacity for `request`. This calls `X` directly, since converting
    /// it to `S::Machine` first would bypass the seeded bugs.
    pub(crate) fn would_take(&self, request: &Request<S>) -> bool {
        self.machine.has_room(&recast(request))
    }

    /// Runs a protocol handler, passes its notices to the script, and runs any requests that the
    /// script makes in reply.
    fn step(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let notices = RefCell::new(Vec::new());
        let route = |notice| {
            notices.borrow_mut().push(recast(&notice));
            Route::Application(notice)
        };
        let wiring = Wiring { message: identity, timer: identity, route };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.machine, context));
        for notice in notices.into_inner() {
            self.script.on_notice(notice).inspect(|request| self.request(context, recast(request)));
        }
    }

    fn request(&mut self, context: &mut Context<'_, ModelPeer, Self>, request: X::Request) {
        self.step(context, |machine, context| machine.on_request(context, request));
    }
}

impl<X: Protocol<ModelPeer>, S: Script> Protocol<ModelPeer> for Scripted<X, S> {
    type Message = X::Message;
    type Timer = X::Timer;
    type Request = S::Step;
    type Notice = X::Notice;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        self.step(context, X::on_start);
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        message: X::Message,
    ) {
        self.step(context, |machine, context| machine.on_message(context, from, message));
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, timer: X::Timer) {
        self.script.before_timer().inspect(|request| self.request(context, recast(request)));
        self.step(context, |machine, context| machine.on_timer(context, timer));
    }

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, step: S::Step) {
        self.script.change(&step).inspect(|change| self.on_neighbor(context, *change));
        for request in self.script.on_step(step) {
            self.request(context, recast(&request));
        }
    }

    fn on_neighbor(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        change: Change<ModelPeer>,
    ) {
        self.step(context, |machine, context| machine.on_neighbor(context, change));
    }
}
