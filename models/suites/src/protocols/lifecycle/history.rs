//! Suites for a node that skips the *history*: the broadcasts that were sent before it joined. The
//! models are timed.
//!
//! Each member's broadcasts form a *stream* of numbered segments. The joining node must learn each
//! stream's *head*, its current end. A *digest* lists only the heads of recently active streams, so
//! the node must ask for the others.
//!
//! Node 0 is the joining node. A stream is modelled by its number of segments. Nodes 1 and 2 have
//! each sent one segment, and node 1 sends a second at any time. Until then both streams are idle,
//! so digests omit them.

use rumormill_contract::{
    Context, Neighborhood, Never, Node, Pending, Protocol, Route, Ticks, Wiring,
};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::lifecycle::history::{History, Message, Request, Settings};
use serde::{Deserialize, Serialize};

use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = History<ModelPeer>;
type Seeded = bugs::lifecycle::History<ModelPeer>;

const EARLIER: &str = "no segment that is sent after the node is ready is history";
const COMPLETE: &str = "what a member that answers had sent before the node joined is history";
const READY: &str = "a node that skips the history becomes ready";

const SETTINGS: Settings = Settings { retry: Ticks(3), rounds: 2, origins: 2 };
const SENDER: ModelPeer = ModelPeer(1);

pub(super) fn suites() -> Vec<Suite> {
    let about = |others| format!("a start without history: {others}; one message is lost");
    vec![
        Suite::new("history-3", about("two members answer"), || case::<Machine>(false)).with_bugs(
            || case::<Seeded>(false),
            &[
                ("extends_the_history_when_ready", EARLIER),
                ("trusts_the_first_head", COMPLETE),
                ("takes_a_digest_for_a_head", COMPLETE),
                ("asks_for_heads_once", COMPLETE),
            ],
        ),
        Suite::new("history-silent-3", about("a member is silent"), || case::<Machine>(true))
            .with_bugs(|| case::<Seeded>(true), &[("waits_for_every_head", READY)]),
    ]
}

fn case<X: Protocol<ModelPeer>>(has_silent_member: bool) -> Case<Host<X>, ()> {
    let node = |me: u8| {
        let mut view = Neighborhood::new(ModelPeer(me), 2);
        for other in (0..3).filter(|other| *other != me) {
            view.add(ModelPeer(other)).expect("the view has room for all");
        }
        let (machine, is_silent) =
            (recast(&Machine::new(SETTINGS, me == 0)), has_silent_member && me == 2);
        Node::new(view, Host { machine, sent: (me > 0).into(), is_silent, when_ready: None })
    };
    let mut setting = Setting::new((0..3).map(node).collect(), (), Scheduler::Timed { delay: 1 });
    setting.faults.loss = Fault::AtMost(1);
    setting.first_requests = vec![(ModelPeer(0), Step::Join)];
    setting.requests = vec![(SENDER, Step::Send)];

    let always = |name, holds: fn(&[&Host<X>]) -> bool| {
        Property::new(name, PropertyKind::Always, move |at: &Snapshot<'_, Host<X>, ()>| {
            holds(&Vec::from_iter(at.locals().map(|local| &local.node.protocol)))
        })
    };
    // The recorded end of the history never exceeds the number of segments sent, and does not
    // advance after the node has become ready.
    let earlier = always(EARLIER, |hosts| {
        let end = hosts[0].history().end(&SENDER);
        end <= hosts[1].sent && hosts[0].when_ready.is_none_or(|known| end <= known)
    });
    let complete = always(COMPLETE, |hosts| {
        let history = hosts[0].history();
        let is_skipped =
            |it: u8| hosts[usize::from(it)].is_silent || history.end(&ModelPeer(it)) > 0;
        !history.is_known() || is_skipped(1) && is_skipped(2)
    });
    let ready = Property::new(READY, PropertyKind::Surely, |at: &Snapshot<'_, Host<X>, ()>| {
        at.locals().all(|local| local.node.protocol.history().is_known())
    });
    Case { setting, properties: vec![earlier, complete, ready] }
}

/// The test harness: `X` with a model of broadcast. `X` is `History`, or its copy with seeded bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host<X> {
    machine: X,
    /// The number of segments in this node's own stream.
    sent: u64,
    is_silent: bool,
    /// How many segments of `SENDER` the node regarded as history at the moment when it became
    /// ready. `None` until the node is ready.
    when_ready: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Step {
    Join,
    /// Sends a segment, and then a digest.
    Send,
}

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

impl<X: Protocol<ModelPeer>> Host<X> {
    fn history(&self) -> Machine {
        recast(&self.machine)
    }

    fn step(
        &mut self,
        context: &mut Cx<'_, X>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let wiring =
            Wiring { message: |it| recast(&it), timer: |it| it, route: |_| Route::Nowhere };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.machine, context));
        let history = self.history();
        self.when_ready = self.when_ready.or(history.is_known().then(|| history.end(&SENDER)));
    }

    fn send_heads(&self, context: &mut Cx<'_, X>, is_reply: bool) {
        let heads =
            Vec::from_iter((is_reply || self.sent > 1).then_some((context.me(), self.sent)));
        context.send(Message::Heads { heads, is_reply }, &[ModelPeer(0)]);
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = Message<ModelPeer>;
    type Timer = X::Timer;
    type Request = Step;
    type Notice = Never;

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, message: Self::Message) {
        match message {
            _ if self.is_silent => {}
            Message::DigestRequest => self.send_heads(context, false),
            Message::HeadRequest(_) => self.send_heads(context, true),
            Message::Heads { .. } => self.step(context, |machine, context| {
                machine.on_message(context, from, recast(&message))
            }),
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: X::Timer) {
        self.step(context, |machine, context| machine.on_timer(context, timer));
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, step: Step) {
        match step {
            Step::Join => self.step(context, |machine, context| {
                machine.on_request(context, recast(&Request::Joined))
            }),
            Step::Send => {
                self.sent += 1;
                self.send_heads(context, false);
            }
        }
    }
}
