//! The callbacks through which an experiment observes the events of a simulation.

use rumormill_contract::Protocol;

use super::Group;

/// The context of an observed event: the time and the state of the cluster.
#[derive(Debug)]
pub struct Moment<'a, X: Protocol<u32>> {
    /// The time, in thousandths of a tick. With `Clock::Lockstep`, all events of a round carry the
    /// time at which the round ends.
    pub time: u64,
    /// The nodes. When an effect of a step is observed, they are in their state after that step.
    pub group: &'a Group<X>,
}

/// The fate of a message to one destination.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Fate {
    /// The message is in flight. It is handled if its destination is alive when it arrives.
    UnderWay,
    /// The network loses the message.
    Lost,
    /// Sender and destination are on different sides of a partition.
    Cut,
}

/// An observer of a simulation: its methods are called for each event. By default they do nothing.
///
/// Pairs and triples of observers are observers, too.
pub trait Observer<X: Protocol<u32>> {
    /// A message arrives. The node handles it next.
    fn on_message(&mut self, at: &Moment<'_, X>, from: u32, to: u32, message: &X::Message) {
        let _ = (at, from, to, message);
    }

    /// A timer fires. The node handles it next.
    fn on_timer(&mut self, at: &Moment<'_, X>, node: u32, timer: X::Timer) {
        let _ = (at, node, timer);
    }

    /// A request arrives. The node handles it next.
    fn on_request(&mut self, at: &Moment<'_, X>, node: u32, request: &X::Request) {
        let _ = (at, node, request);
    }

    /// A node sends a message to one or more destinations. [`on_send`](Self::on_send) follows for each of them.
    fn on_multicast(&mut self, at: &Moment<'_, X>, from: u32, to: &[u32], message: &X::Message) {
        let _ = (at, from, to, message);
    }

    /// A node sends a message. Called once for each destination.
    fn on_send(
        &mut self,
        at: &Moment<'_, X>,
        from: u32,
        to: u32,
        message: &X::Message,
        fate: Fate,
    ) {
        let _ = (at, from, to, message, fate);
    }

    /// A node gives a notice to its application.
    fn on_notice(&mut self, at: &Moment<'_, X>, node: u32, notice: &X::Notice) {
        let _ = (at, node, notice);
    }

    /// A new node starts. The effects of its start follow.
    fn on_start(&mut self, at: &Moment<'_, X>, node: u32) {
        let _ = (at, node);
    }

    /// A node has stopped.
    fn on_stop(&mut self, at: &Moment<'_, X>, node: u32) {
        let _ = (at, node);
    }

    /// A period has ended.
    fn on_period(&mut self, at: &Moment<'_, X>) {
        let _ = at;
    }
}

/// No observer.
impl<X: Protocol<u32>> Observer<X> for () {}

/// Implements `Observer` for a reference or a tuple, by forwarding each call to its elements.
macro_rules! forward {
    ($about:literal, [$($bounds:tt)*] $observer:ty, $self:ident => $($each:expr),*) => {
        #[doc = $about]
        impl<X: Protocol<u32>, $($bounds)*> Observer<X> for $observer {
            fn on_message(&mut $self, at: &Moment<'_, X>, from: u32, to: u32, message: &X::Message) {
                $($each.on_message(at, from, to, message);)*
            }

            fn on_timer(&mut $self, at: &Moment<'_, X>, node: u32, timer: X::Timer) {
                $($each.on_timer(at, node, timer);)*
            }

            fn on_request(&mut $self, at: &Moment<'_, X>, node: u32, request: &X::Request) {
                $($each.on_request(at, node, request);)*
            }

            fn on_multicast(&mut $self, at: &Moment<'_, X>, from: u32, to: &[u32], message: &X::Message) {
                $($each.on_multicast(at, from, to, message);)*
            }

            fn on_send(
                &mut $self,
                at: &Moment<'_, X>,
                from: u32,
                to: u32,
                message: &X::Message,
                fate: Fate,
            ) {
                $($each.on_send(at, from, to, message, fate);)*
            }

            fn on_notice(&mut $self, at: &Moment<'_, X>, node: u32, notice: &X::Notice) {
                $($each.on_notice(at, node, notice);)*
            }

            fn on_start(&mut $self, at: &Moment<'_, X>, node: u32) {
                $($each.on_start(at, node);)*
            }

            fn on_stop(&mut $self, at: &Moment<'_, X>, node: u32) {
                $($each.on_stop(at, node);)*
            }

            fn on_period(&mut $self, at: &Moment<'_, X>) {
                $($each.on_period(at);)*
            }
        }
    };
}

forward!("A borrowed observer, which can be read afterwards.", [O: Observer<X> + ?Sized] &mut O, self => (**self));
forward!("Two observers.", [A: Observer<X>, B: Observer<X>] (A, B), self => self.0, self.1);
forward!(
    "Three observers.",
    [A: Observer<X>, B: Observer<X>, C: Observer<X>] (A, B, C),
    self => self.0, self.1, self.2
);
