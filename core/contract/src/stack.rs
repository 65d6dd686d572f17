//! Stacks of protocols that share one neighbourhood (Figure 1 in Eugster et al., 2007).
//!
//! Each protocol in a stack is a *layer*, and its local outputs are called *notices*. The stack
//! routes each notice either to another layer, as a request, or to the application. Layers
//! therefore never refer to each other. [`stack!`](crate::stack!) generates the enums and the
//! dispatch. The result is a [`Protocol`] like any other.

use alloc::vec::Vec;
use core::cell::Cell;

use arrayvec::ArrayVec;

use crate::{Context, Outbox, Peer, Protocol, Ticks};

/// The maximum number of requests between layers in one step. A further one is dropped and counted
/// ([`Effects::overflow`](crate::Effects::overflow)), so layers that keep asking each other cannot
/// block the node.
///
/// The value equals the maximum number of rumors in one message
/// (`MAX_RUMORS`), because each rumor may cause a
/// request.
pub const MAX_REQUESTS: usize = 64;

/// The destination of a layer's notice.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Route<R, N> {
    /// To a layer of the same stack, as a request.
    Layer(R),
    /// To the application, or to the stack above.
    Application(N),
    /// To no destination: the notice is dropped.
    Nowhere,
}

/// The queue of requests between layers, handled when the current handler returns.
#[derive(Clone, Debug)]
pub struct Pending<R> {
    waiting: ArrayVec<R, MAX_REQUESTS>,
}

impl<R> Pending<R> {
    /// An empty queue.
    #[must_use]
    #[expect(clippy::new_without_default, reason = "only the stack macro makes one")]
    pub fn new() -> Self {
        Self { waiting: ArrayVec::new() }
    }
}

/// Yields the requests, oldest first. More requests may be queued between calls of `next`.
impl<R> Iterator for Pending<R> {
    type Item = R;

    fn next(&mut self) -> Option<R> {
        if self.waiting.len() > 1 { self.waiting.pop_at(0) } else { self.waiting.pop() }
    }
}

/// The destination of a notice of a layer in the stack `S`.
pub type RouteIn<P, S> = Route<<S as Protocol<P>>::Request, <S as Protocol<P>>::Notice>;

/// Three functions that connect a layer to its stack. Each has its own type, so that the compiler
/// can inline it; otherwise every message would be copied once more.
pub struct Wiring<M, T, R> {
    /// Wraps a message of the layer into a message of the stack.
    pub message: M,
    /// Wraps a timer of the layer into a timer of the stack.
    pub timer: T,
    /// Returns the destination of a notice of the layer.
    pub route: R,
}

struct Layer<'a, P: Peer, S: Protocol<P>, M, T, R> {
    out: &'a mut dyn Outbox<P, S>,
    pending: &'a mut Pending<S::Request>,
    requests: &'a Cell<usize>,
    wiring: Wiring<M, T, R>,
}

impl<P: Peer, S: Protocol<P>, M, T, R> Layer<'_, P, S, M, T, R> {
    /// Queues a request to another layer, unless the step has already made [`MAX_REQUESTS`].
    fn ask(&mut self, request: S::Request) {
        if self.requests.get() < MAX_REQUESTS {
            self.requests.set(self.requests.get() + 1);
            self.pending.waiting.push(request);
        } else {
            self.out.overflowed();
        }
    }
}

impl<P, S, L, M, T, R> Outbox<P, L> for Layer<'_, P, S, M, T, R>
where
    P: Peer,
    S: Protocol<P>,
    L: Protocol<P>,
    M: Fn(L::Message) -> S::Message,
    T: Fn(L::Timer) -> S::Timer,
    R: Fn(L::Notice) -> RouteIn<P, S>,
{
    fn destinations(&mut self) -> &mut Vec<P> {
        self.out.destinations()
    }

    fn send(&mut self, message: L::Message) {
        self.out.send((self.wiring.message)(message));
    }

    fn arm(&mut self, timer: L::Timer, after: Ticks) {
        self.out.arm((self.wiring.timer)(timer), after);
    }

    fn disarm(&mut self, timer: L::Timer) {
        self.out.disarm((self.wiring.timer)(timer));
    }

    fn notify(&mut self, notice: L::Notice) {
        match (self.wiring.route)(notice) {
            Route::Layer(request) => self.ask(request),
            Route::Application(notice) => self.out.notify(notice),
            Route::Nowhere => {}
        }
    }

    fn overflowed(&mut self) {
        self.out.overflowed();
    }
}

impl<P: Peer, S: Protocol<P>> Context<'_, P, S> {
    /// Runs a handler of a layer. The layer's messages and timers become those of the stack, and
    /// `wiring.route` decides where each of its notices goes.
    pub fn layer<L: Protocol<P>>(
        &mut self,
        pending: &mut Pending<S::Request>,
        wiring: Wiring<
            impl Fn(L::Message) -> S::Message,
            impl Fn(L::Timer) -> S::Timer,
            impl Fn(L::Notice) -> RouteIn<P, S>,
        >,
        act: impl FnOnce(&mut Context<'_, P, L>),
    ) {
        let requests = self.requests;
        let out = &mut Layer { out: &mut *self.out, pending, requests, wiring };
        act(&mut Context {
            neighborhood: self.neighborhood.reborrow(),
            changes: &mut *self.changes,
            requests,
            random: &mut *self.random,
            out,
        });
    }
}

/// Stacks protocols over one neighbourhood. The crate that uses it must depend on `serde`, and at
/// least one layer must be generic over the peers.
///
/// Each line is `field: Variant(Protocol) => route`:
/// - the field that holds the layer,
/// - the layer's variant in the enums `Message`, `Timer` and `Request` (the macro defines these
///   enums, so a module can hold only one stack),
/// - the layer's type,
/// - the function that returns the destination of each of its notices.
///
/// ```
/// # mod rumormill { pub use {rumormill_contract::*, rumormill_protocols::protocols}; }
/// use rumormill::protocols::fixed_size::{self, FixedSize};
/// use rumormill::protocols::renyi_erdos::{self, RenyiErdos};
/// use rumormill::rumor::Notice;
/// use rumormill::{Peer, Route, stack};
///
/// stack! {
///     /// Broadcast that gets the size of the cluster from another layer.
///     pub struct Broadcast<P> notifies Notice<P> {
///         size: Size(FixedSize) => route_size,
///         broadcast: Broadcast(RenyiErdos<P>) => route_broadcast,
///     }
/// }
///
/// fn route_size<P: Peer>(size: fixed_size::Notice) -> Route<Request<P>, Notice<P>> {
///     Route::Layer(Request::Broadcast(renyi_erdos::Request::Size(size.0)))
/// }
///
/// fn route_broadcast<P: Peer>(notice: Notice<P>) -> Route<Request<P>, Notice<P>> {
///     Route::Application(notice)
/// }
/// ```
///
/// # Rules for layers
///
/// - Layers start in the order in which you list them. Their positions also identify them on the
///   wire, so add new layers at the end.
/// - Requests between layers run in order, within the same step. A step runs at most 64 such
///   requests, and drops the rest. [`Effects::overflow`](crate::Effects::overflow) counts the dropped
///   requests.
/// - Let only one layer create rumors (broadcast messages), since two layers would assign the same
///   sequence numbers.
///
/// # Only one layer decides on the view
///
/// All layers share one view, and any of them may change it. The others learn of each change
/// through [`on_neighbor`](crate::Protocol::on_neighbor). If two layers each enforce a view of
/// their own, they undo each other's changes for ever: one adds a neighbour, the other removes it
/// again.
///
/// So let one layer decide which peers are neighbours. If another layer finds a peer, it should
/// emit a notice. Route that notice to the deciding layer as a request. A layer that needs a
/// smaller set of peers should keep its own list.
///
/// In `stacks::overlay`, several layers do change the view. That is safe
/// because none of them reacts to a change by making another change.
///
/// [`Effects::undone_changes`](crate::Effects::undone_changes) detects the conflict: it counts the
/// changes that a layer undid in `on_neighbor`, within the same step. It is 0 for all built-in
/// stacks. It does not detect changes that are undone in a later step, for example by a timer.
/// Suspect such a conflict if the view keeps changing while no node joins or fails.
#[macro_export]
macro_rules! stack {
    (
        $(#[$about:meta])*
        $visible:vis struct $Stack:ident<$P:ident> notifies $Notice:ty {
            $($field:ident: $Variant:ident($Layer:ty) => $route:path,)+
        }
    ) => {
        $(#[$about])*
        #[derive(
            Clone, PartialEq, Eq, Hash, Debug, ::serde::Serialize, ::serde::Deserialize,
        )]
        #[serde(bound = "")]
        $visible struct $Stack<$P: $crate::Peer> {
            $(
                #[doc = concat!("The layer `", stringify!($Variant), "`.")]
                pub $field: $Layer,
            )+
        }

        $crate::stack!(@enum $visible Message, "A message of one of the layers.", $P,
            [Clone, PartialEq, Eq, PartialOrd, Ord, Hash], $($Variant($Layer)),+);
        $crate::stack!(@enum $visible Timer, "A timer of one of the layers.", $P,
            [Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash], $($Variant($Layer)),+);
        $crate::stack!(@enum $visible Request, "A request to one of the layers.", $P,
            [Clone, PartialEq, Eq, Hash], $($Variant($Layer)),+);

        impl<$P: $crate::Peer> $Stack<$P> {
            /// Carries out the requests between layers until none is left.
            fn settle(
                &mut self,
                context: &mut $crate::Context<'_, $P, Self>,
                pending: &mut $crate::Pending<Request<$P>>,
            ) {
                while let Some(request) = pending.next() {
                    match request {
                        $(Request::$Variant(request) => $crate::stack!(
                            @act self, context, pending, $field, $Variant, $route,
                            on_request(request)
                        ),)+
                    }
                }
            }
        }

        impl<$P: $crate::Peer> $crate::Protocol<$P> for $Stack<$P> {
            type Message = Message<$P>;
            type Timer = Timer<$P>;
            type Request = Request<$P>;
            type Notice = $Notice;

            const IS_DURABLE: bool = $(<$Layer as $crate::Protocol<$P>>::IS_DURABLE)||+;

            fn on_start(&mut self, context: &mut $crate::Context<'_, $P, Self>) {
                let pending = &mut $crate::Pending::new();
                $($crate::stack!(
                    @act self, context, pending, $field, $Variant, $route, on_start()
                );)+
                self.settle(context, pending);
            }

            fn on_message(
                &mut self,
                context: &mut $crate::Context<'_, $P, Self>,
                from: $P,
                message: Message<$P>,
            ) {
                let pending = &mut $crate::Pending::new();
                match message {
                    $(Message::$Variant(message) => $crate::stack!(
                        @act self, context, pending, $field, $Variant, $route,
                        on_message(from, message)
                    ),)+
                }
                self.settle(context, pending);
            }

            fn on_timer(
                &mut self,
                context: &mut $crate::Context<'_, $P, Self>,
                timer: Timer<$P>,
            ) {
                let pending = &mut $crate::Pending::new();
                match timer {
                    $(Timer::$Variant(timer) => $crate::stack!(
                        @act self, context, pending, $field, $Variant, $route, on_timer(timer)
                    ),)+
                }
                self.settle(context, pending);
            }

            /// Asks the layer to which the request goes.
            fn has_room(&self, request: &Request<$P>) -> bool {
                match request {
                    $(Request::$Variant(request) => {
                        <$Layer as $crate::Protocol<$P>>::has_room(&self.$field, request)
                    })+
                }
            }

            fn is_flushed(&self, view: &$crate::Neighborhood<$P>) -> bool {
                $(<$Layer as $crate::Protocol<$P>>::is_flushed(&self.$field, view))&&+
            }

            fn is_reliable(message: &Message<$P>) -> bool {
                match message {
                    $(Message::$Variant(it) => <$Layer as $crate::Protocol<$P>>::is_reliable(it),)+
                }
            }

            fn exceeded_limit(&self, message: &Message<$P>) -> Option<&'static str> {
                match message {
                    $(Message::$Variant(message) => {
                        <$Layer as $crate::Protocol<$P>>::exceeded_limit(&self.$field, message)
                    })+
                }
            }

            fn on_request(
                &mut self,
                context: &mut $crate::Context<'_, $P, Self>,
                request: Request<$P>,
            ) {
                let pending = &mut $crate::Pending::new();
                match request {
                    $(Request::$Variant(request) => $crate::stack!(
                        @act self, context, pending, $field, $Variant, $route,
                        on_request(request)
                    ),)+
                }
                self.settle(context, pending);
            }

            fn on_neighbor(
                &mut self,
                context: &mut $crate::Context<'_, $P, Self>,
                change: $crate::Change<$P>,
            ) {
                let pending = &mut $crate::Pending::new();
                $($crate::stack!(
                    @act self, context, pending, $field, $Variant, $route, on_neighbor(change)
                );)+
                self.settle(context, pending);
            }
        }

        const _: () = {
            /// The layers in the order of their tags on the wire.
            enum Tag { $($Variant),+ }

            impl<$P: $crate::Peer> $crate::wire::Wire for Message<$P> {
                fn encode(&self, frame: &mut $crate::wire::Writer<'_>) {
                    match self {
                        $(Self::$Variant(message) => {
                            frame.byte(Tag::$Variant as u8);
                            $crate::wire::Wire::encode(message, frame);
                        })+
                    }
                }

                fn decode(
                    frame: &mut $crate::wire::Reader<'_>,
                ) -> ::core::result::Result<Self, $crate::wire::Malformed> {
                    match frame.byte()? {
                        $(tag if tag == Tag::$Variant as u8 => {
                            Ok(Self::$Variant($crate::wire::Wire::decode(frame)?))
                        })+
                        tag => Err($crate::wire::Malformed::UnknownKind { tag }),
                    }
                }
            }
        };
    };

    (@enum $visible:vis $Name:ident, $about:literal, $P:ident, [$($derive:ident),+],
        $($Variant:ident($Layer:ty)),+
    ) => {
        #[doc = $about]
        #[derive($($derive,)+ Debug, ::serde::Serialize, ::serde::Deserialize)]
        #[serde(bound = "")]
        $visible enum $Name<$P: $crate::Peer> {
            $(
                #[doc = concat!("Of the layer `", stringify!($Variant), "`.")]
                $Variant(<$Layer as $crate::Protocol<$P>>::$Name),
            )+
        }
    };

    (@act $self:ident, $context:ident, $pending:ident, $field:ident, $Variant:ident, $route:path,
        $handler:ident($($argument:ident),*)
    ) => {
        $context.layer(
            $pending,
            $crate::Wiring {
                message: Message::$Variant,
                timer: Timer::$Variant,
                route: $route,
            },
            |context| $crate::Protocol::$handler(&mut $self.$field, context $(, $argument)*),
        )
    };
}
