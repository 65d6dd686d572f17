//! Wraps a user's protocol and the state of its *host*, the cluster node that runs it, in a single
//! `Protocol`. The model checker can then memoise, trace and replay its steps like those of any
//! other protocol.
//!
//! The host keeps the *view* (the peers believed to be running), and a record of the *calls* (the
//! requests that expect an answer). In an *overlay*, the protocol keeps the view itself, and the
//! enclosing `Node` stores it.

use std::cell::Cell;
use std::convert::identity;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use rumormill_contract::{
    CallId, Change, Context, Effect, MAX_MEMBERS, Neighborhood, Node, Overstep, Pending, Protocol,
    Route, Wiring, run_hosted,
};
use serde::{Deserialize, Serialize};

use super::Call;
use super::detector::apply;
use crate::lists::shuffle;
use crate::world::nodes::orders::{reorder, reorder_view};
use crate::world::nodes::typed::HostAccess;
use crate::{ModelPeer, panic_message};

thread_local! {
    /// Whether the current handler has called `to_contact`. A contact is an address without an
    /// epoch, which `ModelPeer` cannot represent.
    static USES_CONTACT: Cell<bool> = const { Cell::new(false) };
    static READS_VIEW: Cell<bool> = const { Cell::new(false) };
}

/// Whether a handler of the user's protocol has read its view on this thread. Calling this function
/// resets the flag.
pub fn take_reads_view() -> bool {
    READS_VIEW.take()
}

/// Records that a handler on this thread has turned a peer into a contact.
pub fn note_contact() {
    USES_CONTACT.set(true);
}

const CONTACT: &str = "has called `to_contact`, but a node drops messages to contacts, and the model has \
    none; send to the peer itself, and compare addresses with `shares_place_with`";

const KEEP_VIEWS: &str =
    "to check a protocol that keeps its own neighbours, give the check a `topology`";

/// A protocol with the state that its host keeps for it. `Debug` prints only the protocol.
///
/// The view is kept here, because the enclosing `Node` would update it too early. A `Node` switches
/// to a neighbour's new incarnation as soon as that incarnation sends a message. A real host waits
/// for the failure detector to report the change.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct HostedNode<X: Protocol<ModelPeer>> {
    node: u8,
    /// The user's protocol.
    pub protocol: X,
    /// The calls made to this node, including those to its earlier incarnations, sorted by index.
    pub calls: Vec<Call<X::Notice>>,
    /// A description of the protocol's panic or forbidden operation; `None` if there was none.
    pub misbehavior: Option<String>,
    view: Vec<ModelPeer>,
    keeper: Keeper,
}

/// Who keeps the view. Stored traces encode the first two variants as `false` and `true`.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Keeper {
    /// The host appends each new neighbour.
    Host,
    /// The view is cleared after each step. The checker supplies a view before every step, so views do
    /// not multiply the stored states.
    Checker,
    Protocol {
        first_view: FirstView,
        /// The number of first neighbours whose addition the `Node` has yet to report.
        unreported: usize,
    },
    /// The node draws the order of its first view when it starts. This keeper then takes over.
    AfterShuffle(Box<Self>),
    /// The host draws the position of each new neighbour, as a real one does.
    ShufflingHost,
}

impl Keeper {
    fn first_view(&self) -> Option<&FirstView> {
        match self {
            Self::Host | Self::ShufflingHost | Self::Checker => None,
            Self::Protocol { first_view, .. } => Some(first_view),
            Self::AfterShuffle(keeper) => keeper.first_view(),
        }
    }

    /// Whether the first view must be shuffled. Only the first call can return true.
    fn take_shuffle(&mut self) -> bool {
        let Self::AfterShuffle(keeper) = self else { return false };
        *self = Self::clone(keeper);
        true
    }
}

/// The view with which a node of an overlay starts: a random subset of the candidates.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FirstView {
    /// The peers among which the first neighbours are drawn.
    pub candidates: Vec<ModelPeer>,
    /// How many of them are drawn.
    pub size: usize,
    /// The capacity of the view.
    pub capacity: u32,
}

/// What the world can ask of a hosted node, besides starts, messages and timers.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Input<X: Protocol<ModelPeer>> {
    /// A request of the application.
    Request(X::Request),
    /// A request whose answer the application awaits.
    Call(X::Request, Call<X::Notice>),
    /// The answer to a call.
    Answer(CallId, X::Notice),
    /// A request that was lost, because the node crashed before committing the result to disk. It
    /// has no effect, but shows in counterexamples.
    Lost(Box<Self>),
    /// Replaces the view without a step of the protocol.
    View(Vec<ModelPeer>),
    /// A change that the failure detector reports.
    Change(Change<ModelPeer>),
}

type Cx<'a, X> = Context<'a, ModelPeer, X>;

impl<X: Protocol<ModelPeer>> HostedNode<X> {
    /// A node whose view the host or the checker keeps.
    pub fn node(
        me: ModelPeer,
        protocol: X,
        view: Vec<ModelPeer>,
        keeper: Keeper,
    ) -> Node<ModelPeer, Self> {
        let host =
            Self { node: me.0, protocol, calls: Vec::new(), misbehavior: None, view, keeper };
        Node::new(Neighborhood::new(me, 0), host)
    }

    /// A node whose protocol keeps the view.
    pub fn in_overlay(me: ModelPeer, protocol: X, first_view: FirstView) -> Node<ModelPeer, Self> {
        let neighborhood = Neighborhood::new(me, first_view.capacity);
        let keeper = Keeper::Protocol { first_view, unreported: 0 };
        Node { neighborhood, ..Self::node(me, protocol, Vec::new(), keeper) }
    }

    /// Whether the protocol keeps its own view.
    pub fn is_in_overlay(&self) -> bool {
        self.keeper.first_view().is_some()
    }

    /// Makes a node that has not started draw the order of its first view.
    pub fn shuffle_first_view(&mut self) {
        self.keeper = Keeper::AfterShuffle(self.keeper.clone().into());
    }

    /// The view, or the candidates for it if a node of an overlay has no neighbour yet.
    fn ordered_peers(node: &Node<ModelPeer, Self>) -> &[ModelPeer] {
        match (node.protocol.keeper.first_view(), node.neighborhood.peers()) {
            (None, _) => &node.protocol.view,
            (Some(first_view), []) => &first_view.candidates,
            (Some(_), peers) => peers,
        }
    }

    fn reorder(node: &mut Node<ModelPeer, Self>, order: &[ModelPeer]) {
        if !node.protocol.is_in_overlay() && !order.is_empty() {
            node.protocol.view = order.into();
        }
        reorder(&mut node.protocol.view, order);
        reorder_view(&mut node.neighborhood, order);
        if let Keeper::Protocol { first_view, .. } = &mut node.protocol.keeper {
            reorder(&mut first_view.candidates, order);
        }
    }

    /// The node's next incarnation, before it starts.
    pub fn restarted(&self, start: &impl Fn(u8, Option<&X>) -> X) -> Self {
        let mut next = Self { view: Vec::new(), ..self.clone() };
        next.calls.iter_mut().for_each(|call| call.is_waiting = false);
        match catch_unwind(AssertUnwindSafe(|| start(self.node, Some(&self.protocol)))) {
            Ok(protocol) => next.protocol = protocol,
            Err(cause) => {
                let message = panic_message(&*cause).unwrap_or_default();
                next.misbehavior = Some(format!("has not recovered: {message}"));
            }
        }
        next
    }

    /// The functions through which a world reads this type of node.
    pub fn access() -> HostAccess<Self> {
        HostAccess {
            view: |host| (!host.is_in_overlay()).then_some(&host.view),
            set_view: Input::View,
            change: Input::Change,
            answered: |host| {
                host.calls.iter().map(|it| u32::from(it.answer.is_some()) << it.index).sum()
            },
            call: |input, after| match input {
                Input::Call(request, call) => Input::Call(request, Call { after, ..call }),
                other => other,
            },
            lost: |input| Input::Lost(input.into()),
            ordered_peers: Self::ordered_peers,
            reorder: Self::reorder,
        }
    }

    fn change_view(&mut self, context: &mut Cx<'_, Self>, change: Change<ModelPeer>) {
        // To try another position of a new neighbour, the checker puts it into the view beforehand.
        if matches!(change, Change::Up(peer) if self.view.contains(&peer)) {
            return;
        }
        let position = |view: &[ModelPeer]| match self.keeper {
            Keeper::ShufflingHost => view.len() - context.random(view.len() as u32 + 1) as usize,
            _ => view.len(),
        };
        apply(&mut self.view, change, position);
    }

    /// Runs a handler of the user's protocol. The handler must not panic or call `to_contact`. Outside an
    /// overlay, it must not change its neighbours. A violation is recorded in `misbehavior`, where a
    /// built-in invariant finds it.
    fn step(&mut self, context: &mut Cx<'_, Self>, handler: impl FnOnce(&mut X, &mut Cx<'_, X>)) {
        USES_CONTACT.set(false);
        let run = || match self.is_in_overlay() {
            true => self.run_in_overlay(context, handler),
            false => self.run_with_view(context, handler),
        };
        match catch_unwind(AssertUnwindSafe(run)) {
            Ok(()) if USES_CONTACT.get() => self.misbehavior = Some(CONTACT.into()),
            Ok(()) => {}
            Err(cause) => match panic_message(&*cause) {
                Some(message) => self.misbehavior = Some(format!("has panicked: {message}")),
                // A panic without a message comes from the checker, so pass it on. The checker uses
                // it to abort a handler that draws random numbers for ever.
                None => resume_unwind(cause),
            },
        }
    }

    fn run_in_overlay(
        &mut self,
        context: &mut Cx<'_, Self>,
        handler: impl FnOnce(&mut X, &mut Cx<'_, X>),
    ) {
        // A view that the protocol may change does not report its readers.
        READS_VIEW.set(true);
        let wiring = Wiring { message: identity, timer: identity, route: Route::Application };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.protocol, context));
    }

    fn run_with_view(
        &mut self,
        context: &mut Cx<'_, Self>,
        handler: impl FnOnce(&mut X, &mut Cx<'_, X>),
    ) {
        let mut view = Neighborhood::new(context.me(), MAX_MEMBERS);
        for &peer in &self.view {
            let _the_detector_gives_valid_views = view.add(peer);
        }
        if self.keeper == Keeper::Checker {
            self.view.clear();
        }
        let mut effects = READS_VIEW.with(|flag| {
            run_hosted(context, &view, flag, |context| handler(&mut self.protocol, context))
        });
        if effects.overflow() > 0 {
            self.misbehavior = Some(format!("{Overstep}; {KEEP_VIEWS}"));
        } else if !USES_CONTACT.get() {
            effects.drain().for_each(|effect| match effect {
                Effect::Send { to, message } => context.send(message, &to),
                Effect::Arm { timer, after } => context.set_timer(after, timer),
                Effect::Disarm { timer } => context.cancel_timer(timer),
                Effect::Notify(notice) => context.notify(notice),
            });
        }
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for HostedNode<X> {
    type Message = X::Message;
    type Timer = X::Timer;
    type Request = Input<X>;
    type Notice = X::Notice;

    fn on_start(&mut self, context: &mut Cx<'_, Self>) {
        let is_shuffled = self.keeper.take_shuffle();
        if let Keeper::Protocol { first_view, unreported } = &mut self.keeper {
            let mut peers = context.choose(&first_view.candidates, first_view.size);
            if is_shuffled {
                shuffle(&mut peers, |outcomes| context.random(outcomes));
            }
            for peer in peers {
                *unreported += usize::from(context.add_neighbor(peer).is_ok());
            }
        } else if is_shuffled {
            shuffle(&mut self.view, |outcomes| context.random(outcomes));
        }
        self.step(context, X::on_start);
    }

    /// Only the view of an overlay changes here. A `Driver` does not report the first neighbours.
    fn on_neighbor(&mut self, context: &mut Cx<'_, Self>, change: Change<ModelPeer>) {
        match &mut self.keeper {
            Keeper::Protocol { unreported: unreported @ 1.., .. } => *unreported -= 1,
            _ => self.step(context, |it, context| it.on_neighbor(context, change)),
        }
    }

    fn on_message(&mut self, context: &mut Cx<'_, Self>, from: ModelPeer, message: X::Message) {
        self.step(context, |it, context| it.on_message(context, from, message));
    }

    fn on_timer(&mut self, context: &mut Cx<'_, Self>, timer: X::Timer) {
        self.step(context, |it, context| it.on_timer(context, timer));
    }

    /// If the protocol's `has_room` panics, the request is admitted. `on_request` then calls
    /// `has_room` again inside `step`, which records the panic.
    fn has_room(&self, input: &Self::Request) -> bool {
        let (Input::Request(request) | Input::Call(request, _)) = input else { return true };
        catch_unwind(AssertUnwindSafe(|| self.protocol.has_room(request))).unwrap_or(true)
    }

    fn on_request(&mut self, context: &mut Cx<'_, Self>, input: Self::Request) {
        match input {
            Input::Request(request) => self.step(context, |it, context| {
                if it.has_room(&request) {
                    it.on_request(context, request);
                }
            }),
            Input::Call(request, call) => {
                self.calls.insert(self.calls.partition_point(|it| it.index < call.index), call);
                self.on_request(context, Input::Request(request));
            }
            Input::Answer(CallId(id), notice) => {
                let mut waiting = self.calls.iter_mut().filter(|it| it.is_waiting);
                if let Some(call) = waiting.find(|it| u64::from(it.index) == id) {
                    call.is_waiting = false;
                    call.answer = Some(notice);
                }
            }
            Input::Lost(_) => {}
            Input::View(view) => self.view = view,
            Input::Change(change) if self.is_in_overlay() => {
                _ = context.remove_failed(change.peer())
            }
            Input::Change(change) => {
                self.change_view(context, change);
                self.step(context, |it, context| it.on_neighbor(context, change));
            }
        }
    }
}

impl<X: Protocol<ModelPeer>> fmt::Debug for HostedNode<X> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.protocol.fmt(f)
    }
}

impl<X: Protocol<ModelPeer>> fmt::Debug for Input<X> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request(request) | Self::Call(request, _) => request.fmt(f),
            Self::Answer(_, notice) => notice.fmt(f),
            Self::Lost(request) => write!(f, "{request:?}, whose commit never ends"),
            Self::View(view) => view.fmt(f),
            Self::Change(change) => change.fmt(f),
        }
    }
}
