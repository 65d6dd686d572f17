//! Confirmed sends: [`Handle::send`] returns a [`Sent`] for each message.
//!
//! Each send has a *ticket*, a number that the state machine repeats in its notices about the
//! message. These notices bypass the application's queue: the driver hands them directly to the
//! [`Sent`], so none is lost. The application reads its other [`Notices`] as usual.
//!
//! [`Notices`]: crate::Notices

use std::collections::HashMap;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use bytes::Bytes;
use rumormill_core::protocols::reach::{Notice, RecipientSet, Refusal, Request};
use rumormill_core::reach::{DeliveryRequirement, OutOfRange, Uncertainty};
use rumormill_core::stacks::delivery::{self, Delivery};
use rumormill_core::stacks::standard::{self, Standard};
use rumormill_core::{Node, Protocol, SocketPeer, Ticks};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::{Handle, Stopped};
use crate::sent::{self, Guard, Reporter, Sent};
use crate::system::lock;

/// A protocol with [delivery confirmation](rumormill_core::protocols::reach). Implement it for a stack that contains
/// [`Delivery`], to use [`Handle::send`].
pub trait ConfirmDelivery: Protocol<SocketPeer> {
    /// Wraps a request to the confirmation layer.
    fn to_prover(request: Request<SocketPeer>) -> Self::Request;

    /// Returns the notice if it comes from the confirmation layer.
    fn of_prover(notice: &Self::Notice) -> Option<&Notice<SocketPeer>>;
}

impl ConfirmDelivery for Delivery<SocketPeer> {
    fn to_prover(request: Request<SocketPeer>) -> Self::Request {
        delivery::Request::Reach(request)
    }

    fn of_prover(notice: &Self::Notice) -> Option<&Notice<SocketPeer>> {
        match notice {
            delivery::Notice::Reach(notice) => Some(notice),
            delivery::Notice::Broadcast(_) => None,
        }
    }
}

impl ConfirmDelivery for Standard<SocketPeer> {
    fn to_prover(request: Request<SocketPeer>) -> Self::Request {
        standard::Request::Delivery(Delivery::to_prover(request))
    }

    fn of_prover(notice: &Self::Notice) -> Option<&Notice<SocketPeer>> {
        match notice {
            standard::Notice::Delivery(notice) => Delivery::of_prover(notice),
            _ => None,
        }
    }
}

/// Why a low-level handle did not send a message. A cluster returns [`cluster::SendError`](crate::cluster::SendError).
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
pub enum SendError {
    /// Invalid delivery requirement.
    #[error(transparent)]
    OutOfRange(#[from] OutOfRange),
    /// The requirement cannot be confirmed, because too few members can be asked.
    #[error(
        "the delivery requirement cannot be confirmed with the members that can be asked; the nearest feasible one is \
         a share of {} with an error probability of {}",
        nearest.share, nearest.doubt
    )]
    Infeasible {
        /// The nearest requirement that can be confirmed.
        nearest: DeliveryRequirement,
    },
    /// The protocol rejected the message.
    #[error(transparent)]
    Refused(Refusal),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// Whether the node's member list (its view) is complete enough to define "all members".
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum ViewStatus {
    Joining,
    Uncertain(Uncertainty),
    Trusted,
}

impl ViewStatus {
    pub(super) fn of<X: Protocol<SocketPeer>>(node: &Node<SocketPeer, X>, uptime: Ticks) -> Self {
        if node.protocol.is_joining(&node.neighborhood) {
            return Self::Joining;
        }
        node.protocol.uncertainty(uptime).map_or(Self::Trusted, Self::Uncertain)
    }
}

impl<X: ConfirmDelivery> Handle<X> {
    /// Why the member list may be incomplete although the node has joined. [`send`](Self::send)
    /// waits while this is `Some`.
    #[must_use]
    pub fn uncertainty(&self) -> Option<Uncertainty> {
        if let ViewStatus::Uncertain(why) = *self.view.borrow() { Some(why) } else { None }
    }

    /// Broadcasts a message with delivery confirmation. First waits until the node has joined and
    /// its member list is not [uncertain](Self::uncertainty). That wait counts towards the timeout,
    /// and is skipped for [`RecipientSet::These`]. Then waits until the protocol has capacity.
    ///
    /// The future does not borrow the handle, so it can run as a task of its own. If it is dropped, the message may be
    /// sent nevertheless.
    ///
    /// # Errors
    /// - The requirement cannot be confirmed. The error contains the nearest feasible one.
    /// - The message is too long.
    /// - The wait for the member list timed out ([`Refusal::NoAudience`]).
    /// - The node has stopped.
    pub fn send(
        &self,
        message: Bytes,
        recipients: RecipientSet<SocketPeer>,
        requirement: DeliveryRequirement,
    ) -> impl Future<Output = Result<Sent, SendError>> + Send + use<X> {
        let requests = self.requests.clone();
        let confirmations = self.confirmations.clone();
        let tick = self.tick;
        let mut view = self.view.clone();
        async move {
            let mut goal = requirement.in_ticks(tick)?;
            if !matches!(recipients, RecipientSet::These(_))
                && *view.borrow() != ViewStatus::Trusted
            {
                let start = Instant::now();
                timeout(requirement.within, view.wait_for(|it| *it == ViewStatus::Trusted))
                    .await
                    .map_err(|_| SendError::Refused(Refusal::NoAudience))?
                    .map_err(|_| Stopped)?;
                let within = requirement.within.saturating_sub(start.elapsed()).max(tick);
                goal = DeliveryRequirement { within, ..requirement }.in_ticks(tick)?;
            }
            let (ticket, answer) = Confirmations::follow(&confirmations).ok_or(Stopped)?;
            let request =
                Request::Send { ticket: ticket.number, payload: message, among: recipients, goal };
            requests.send(X::to_prover(request)).await.map_err(|_| Stopped)?;
            match answer.await.map_err(|_| Stopped)? {
                Ok(progress) => {
                    Ok(Sent::new(progress, goal.wanted(tick).within, Some(Box::new(ticket))))
                }
                Err(Refusal::Infeasible { nearest }) => {
                    Err(SendError::Infeasible { nearest: nearest.wanted(tick) })
                }
                Err(why) => Err(SendError::Refused(why)),
            }
        }
    }
}

/// Routes the notices about confirmed sends to their [`Sent`]. Only the node's task holds a strong
/// reference, so every `Sent` ends when that task does.
pub(super) struct Confirmations<X: Protocol<SocketPeer>> {
    /// A pointer to [`ConfirmDelivery::of_prover`], set by the first send. The node's task cannot
    /// call that function directly, since it does not require `X: ConfirmDelivery`.
    filter: OnceLock<Filter<X>>,
    table: Arc<Mutex<Table>>,
}

type Filter<X> =
    for<'a> fn(&'a <X as Protocol<SocketPeer>>::Notice) -> Option<&'a Notice<SocketPeer>>;

/// The confirmed sends in progress, by their tickets.
#[derive(Default, Debug)]
struct Table {
    /// The number of tickets so far.
    tickets: u64,
    /// The sends that the state machine has not yet accepted or refused.
    requested: HashMap<u64, oneshot::Sender<Taken>>,
    sent: HashMap<u64, Reporter>,
}

/// What the state machine answers to a request.
type Taken = Result<sent::Receiver, Refusal>;

/// Identifies a confirmed send. Dropping it removes the send from the table.
#[derive(Debug)]
struct Ticket {
    number: u64,
    table: Weak<Mutex<Table>>,
}

/// The first ticket of [`Handle::send`]. Lower tickets belong to requests that the application
/// makes itself.
const FIRST: u64 = 1 << 63;

impl<X: Protocol<SocketPeer>> Confirmations<X> {
    pub(super) fn new() -> Self {
        Self { filter: OnceLock::new(), table: Arc::default() }
    }

    /// If the notice is about a message of [`Handle::send`], consumes it and returns `true`.
    pub(super) fn take(&self, notice: &X::Notice) -> bool {
        let notice = self.filter.get().and_then(|filter| filter(notice));
        notice.is_some_and(|notice| lock(&self.table).take(notice))
    }
}

impl<X: ConfirmDelivery> Confirmations<X> {
    /// Registers a new send. Returns its ticket and a receiver for the state machine's answer, or `None` if the driver
    /// has stopped.
    fn follow(this: &Weak<Self>) -> Option<(Ticket, oneshot::Receiver<Taken>)> {
        let this = this.upgrade()?;
        this.filter.get_or_init(|| X::of_prover);
        let (answer, answered) = oneshot::channel();
        let mut table = lock(&this.table);
        let number = FIRST + table.tickets;
        table.tickets += 1;
        table.requested.insert(number, answer);
        Some((Ticket { number, table: Arc::downgrade(&this.table) }, answered))
    }
}

impl Table {
    fn take(&mut self, notice: &Notice<SocketPeer>) -> bool {
        let ticket = match notice {
            Notice::Refused { ticket, why } => {
                self.answer(ticket, Err(*why));
                ticket
            }
            Notice::Sent { ticket, number, reach } => {
                let (reporter, progress) = Reporter::new(*number, reach.clone());
                if self.answer(ticket, Ok(progress)) {
                    self.sent.insert(*ticket, reporter);
                }
                ticket
            }
            Notice::Has { ticket, member } => {
                self.sent.entry(*ticket).and_modify(|reporter| reporter.acknowledge(member));
                ticket
            }
            Notice::Ended { ticket, outcome } => {
                self.sent.entry(*ticket).and_modify(|reporter| reporter.end(outcome));
                ticket
            }
            Notice::Broadcast { .. } | Notice::NotSent(_) => return false,
        };
        *ticket >= FIRST
    }

    /// Returns whether the caller still waits.
    fn answer(&mut self, ticket: &u64, taken: Taken) -> bool {
        self.requested.remove(ticket).is_some_and(|caller| caller.send(taken).is_ok())
    }
}

impl Guard for Ticket {}

impl Drop for Ticket {
    fn drop(&mut self) {
        if let Some(table) = self.table.upgrade() {
            let mut table = lock(&table);
            table.requested.remove(&self.number);
            table.sent.remove(&self.number);
        }
    }
}
