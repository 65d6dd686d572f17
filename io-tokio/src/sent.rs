//! Confirmed sends: [`Handle::send`] returns a [`Sent`] for each message.
//!
//! The notices about such a message do not pass through the queue of the application. The driver hands them to the
//! [`Sent`] within the step of the state machine, so none is lost, and the application reads its other [`Notices`] as
//! usual.
//!
//! [`Notices`]: crate::Notices

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::protocols::reach::{Among, Notice, Refusal, Request};
use rumormill_core::reach::{
    DeliveryRequirement, Millionths, OutOfRange, Outcome, Reach, Uncertainty,
};
use rumormill_core::stacks::delivery::{self, Delivery};
use rumormill_core::stacks::standard::{self, Standard};
use rumormill_core::{Node, Protocol, SocketPeer, Ticks};
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout};

use crate::{Handle, Stopped};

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

/// Why a message was not sent.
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

/// The progress of a confirmed send. If this is dropped, the message still spreads, but nothing is reported about it.
#[derive(Debug)]
pub struct Sent {
    progress: watch::Receiver<Progress>,
    /// When it was sent.
    since: Instant,
    /// For how long acknowledgements are counted.
    counted_for: Duration,
    _ticket: Option<Ticket>,
}

/// What is known about a message.
#[derive(Debug)]
struct Progress {
    number: u64,
    /// The members that were counted one by one.
    counted: Reach<SocketPeer>,
    /// How many members have it according to a sample, and the error probability.
    shown: Option<(u32, Millionths)>,
    outcome: Option<Outcome<SocketPeer>>,
}

/// Whether the view is complete enough to define "all members".
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum ViewStatus {
    Joining,
    Uncertain(Uncertainty),
    Trusted,
}

impl ViewStatus {
    pub(crate) fn of<X: Protocol<SocketPeer>>(node: &Node<SocketPeer, X>, uptime: Ticks) -> Self {
        if node.protocol.is_joining(&node.neighborhood) {
            return Self::Joining;
        }
        node.protocol.uncertainty(uptime).map_or(Self::Trusted, Self::Uncertain)
    }
}

impl<X: ConfirmDelivery> Handle<X> {
    /// Why [`send`](Self::send) waits although the node has joined, if it does.
    #[must_use]
    pub fn uncertainty(&self) -> Option<Uncertainty> {
        if let ViewStatus::Uncertain(why) = *self.view.borrow() { Some(why) } else { None }
    }

    /// Broadcasts a message with delivery confirmation. Waits until the protocol has capacity for it. It first waits
    /// until the node has joined and its member list is not [uncertain](Self::uncertainty); this counts towards the
    /// timeout. [`Among::These`] needs no list.
    ///
    /// The future does not borrow the handle, so it can run as a task of its own. If it is dropped, the message may be
    /// sent nevertheless.
    ///
    /// # Errors
    /// When the requirement cannot be confirmed, with the nearest one that can; when the message is too long; when that
    /// wait outlasts the timeout ([`Refusal::NoAudience`]); and when the node has stopped.
    pub fn send(
        &self,
        message: Bytes,
        among: Among<SocketPeer>,
        wanted: DeliveryRequirement,
    ) -> impl Future<Output = Result<Sent, SendError>> + Send + use<X> {
        let (requests, confirmations, tick) =
            (self.requests.clone(), self.confirmations.clone(), self.tick);
        let mut view = self.view.clone();
        async move {
            let mut goal = wanted.in_ticks(tick)?;
            if !matches!(among, Among::These(_)) && *view.borrow() != ViewStatus::Trusted {
                let start = Instant::now();
                timeout(wanted.within, view.wait_for(|it| *it == ViewStatus::Trusted))
                    .await
                    .map_err(|_| SendError::Refused(Refusal::NoAudience))?
                    .map_err(|_| Stopped)?;
                let within = wanted.within.saturating_sub(start.elapsed()).max(tick);
                goal = DeliveryRequirement { within, ..wanted }.in_ticks(tick)?;
            }
            let (ticket, answer) = Confirmations::follow(&confirmations).ok_or(Stopped)?;
            let request = Request::Send { ticket: ticket.number, payload: message, among, goal };
            requests.send(X::to_prover(request)).await.map_err(|_| Stopped)?;
            match answer.await.map_err(|_| Stopped)? {
                Ok(progress) => Ok(Sent {
                    progress,
                    since: Instant::now(),
                    // The protocol counts late acknowledgements for one more timeout.
                    counted_for: goal.wanted(tick).within.saturating_mul(2),
                    _ticket: Some(ticket),
                }),
                Err(Refusal::Infeasible { nearest }) => {
                    Err(SendError::Infeasible { nearest: nearest.wanted(tick) })
                }
                Err(why) => Err(SendError::Refused(why)),
            }
        }
    }
}

impl Sent {
    /// A message that has just left, and whose outcome comes within `timeout`.
    pub(crate) fn new(
        number: u64,
        reach: Reach<SocketPeer>,
        timeout: Duration,
    ) -> (Self, Reporter) {
        let (reporter, progress) = Reporter::new(number, reach);
        let counted_for = timeout.saturating_mul(2);
        (Self { progress, since: Instant::now(), counted_for, _ticket: None }, reporter)
    }

    /// The sequence number of the message.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.progress.borrow().number
    }

    /// The current lower bound on the recipients that have the message.
    #[must_use]
    pub fn reach(&self) -> Reach<SocketPeer> {
        self.progress.borrow().reach()
    }

    /// Waits until this share of the recipients has the message. Returns `false` if no further acknowledgement will be
    /// counted: twice the timeout has passed, or the node has stopped.
    pub async fn at(&self, share: f64) -> bool {
        let mut progress = self.progress.clone();
        let reached = async {
            progress.wait_for(|progress| progress.reach().is_at_least(share)).await.is_ok()
        };
        let left = self.counted_for.saturating_sub(self.since.elapsed());
        timeout(left, reached).await.unwrap_or(false)
    }

    /// Waits for the outcome, which comes within the timeout. If the node stops first, it is [`Outcome::Open`].
    pub async fn outcome(&self) -> Outcome<SocketPeer> {
        let mut progress = self.progress.clone();
        let ended = progress.wait_for(|progress| progress.outcome.is_some()).await;
        let outcome = ended.ok().and_then(|progress| progress.outcome.clone());
        outcome.unwrap_or_else(|| Outcome::Open(self.reach()))
    }
}

impl Progress {
    /// The greater of two lower bounds: what was counted, and what a sample has shown. They must not be added.
    fn reach(&self) -> Reach<SocketPeer> {
        let counted = self.counted.clone();
        match self.shown {
            Some((have, doubt)) if have > counted.have => Reach { have, doubt, ..counted },
            _ => counted,
        }
    }
}

/// The node's end of a [`Sent`].
#[derive(Debug)]
pub(crate) struct Reporter(watch::Sender<Progress>);

impl Reporter {
    fn new(number: u64, counted: Reach<SocketPeer>) -> (Self, watch::Receiver<Progress>) {
        let (write, read) =
            watch::channel(Progress { number, counted, shown: None, outcome: None });
        (Self(write), read)
    }

    pub(crate) fn is_wanted(&self) -> bool {
        !self.0.is_closed()
    }

    pub(crate) fn acknowledge(&self, member: &SocketPeer) {
        self.0.send_if_modified(|progress| progress.counted.add(member));
    }

    pub(crate) fn end(&self, outcome: &Outcome<SocketPeer>) {
        self.0.send_modify(|progress| {
            progress.shown = Some((outcome.reach().have, outcome.reach().doubt));
            progress.outcome = Some(outcome.clone());
        });
    }
}

/// Routes the notices about confirmed sends to their [`Sent`]. Only the driver owns it, so all of them end with the
/// driver.
pub(crate) struct Confirmations<X: Protocol<SocketPeer>> {
    /// [`ConfirmDelivery::of_prover`], from the first message on.
    of_prover: OnceLock<OfProver<X>>,
    messages: Arc<Messages>,
}

type OfProver<X> =
    for<'a> fn(&'a <X as Protocol<SocketPeer>>::Notice) -> Option<&'a Notice<SocketPeer>>;

/// The confirmed sends in progress.
#[derive(Default, Debug)]
struct Messages(Mutex<Table>);

/// The messages by their tickets.
#[derive(Default, Debug)]
struct Table {
    /// The number of tickets so far.
    tickets: u64,
    /// Those that the state machine has not taken yet.
    requested: HashMap<u64, oneshot::Sender<Taken>>,
    sent: HashMap<u64, Reporter>,
}

/// What the state machine answers to a request.
type Taken = Result<watch::Receiver<Progress>, Refusal>;

/// The slot of a message, released on drop.
#[derive(Debug)]
struct Ticket {
    number: u64,
    messages: Weak<Messages>,
}

/// The first ticket of [`Handle::send`]. Smaller ones are those of requests that the application makes itself.
const FIRST: u64 = 1 << 63;

impl<X: Protocol<SocketPeer>> Confirmations<X> {
    pub(crate) fn new() -> Self {
        Self { of_prover: OnceLock::new(), messages: Arc::default() }
    }

    /// Takes the notice if it is about a message of [`Handle::send`].
    pub(crate) fn take(&self, notice: &X::Notice) -> bool {
        let of_prover = self.of_prover.get().and_then(|of_prover| of_prover(notice));
        of_prover.is_some_and(|notice| self.messages.take(notice))
    }
}

impl<X: ConfirmDelivery> Confirmations<X> {
    /// Allocates a slot for another message; `None` if the driver has stopped.
    fn follow(this: &Weak<Self>) -> Option<(Ticket, oneshot::Receiver<Taken>)> {
        let this = this.upgrade()?;
        this.of_prover.get_or_init(|| X::of_prover);
        let (answer, answered) = oneshot::channel();
        let mut table = this.messages.lock();
        let number = FIRST + table.tickets;
        table.tickets += 1;
        table.requested.insert(number, answer);
        Some((Ticket { number, messages: Arc::downgrade(&this.messages) }, answered))
    }
}

impl Messages {
    fn lock(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn take(&self, notice: &Notice<SocketPeer>) -> bool {
        let mut table = self.lock();
        let ticket = match notice {
            Notice::Refused { ticket, why } => {
                table.answer(ticket, Err(*why));
                ticket
            }
            Notice::Sent { ticket, number, reach } => {
                let (progress, read) = Reporter::new(*number, reach.clone());
                if table.answer(ticket, Ok(read)) {
                    table.sent.insert(*ticket, progress);
                }
                ticket
            }
            Notice::Has { ticket, member } => {
                if let Some(progress) = table.sent.get(ticket) {
                    progress.acknowledge(member);
                }
                ticket
            }
            Notice::Ended { ticket, outcome } => {
                if let Some(progress) = table.sent.get(ticket) {
                    progress.end(outcome);
                }
                ticket
            }
            Notice::Broadcast { .. } | Notice::NotSent(_) => return false,
        };
        *ticket >= FIRST
    }
}

impl Table {
    /// Returns whether the caller still waits.
    fn answer(&mut self, ticket: &u64, taken: Taken) -> bool {
        self.requested.remove(ticket).is_some_and(|caller| caller.send(taken).is_ok())
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if let Some(messages) = self.messages.upgrade() {
            let mut table = messages.lock();
            table.requested.remove(&self.number);
            table.sent.remove(&self.number);
        }
    }
}
