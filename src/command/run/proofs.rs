//! Proves how far messages of the node have spread: lines that a person types, and messages of clients that want it.

use std::future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rumormill::node::{Handle, SendError, Sent};
use rumormill::protocols::membership::{Member, State};
use rumormill::protocols::reach::Among;
use rumormill::reach::{Outcome, Wanted};
use rumormill::{Node, SocketPeer};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::lines::beginning;
use crate::command::member::{Machine, has_copied, list};
use crate::command::monitor::{Prover, Unsent};
use crate::command::wish::Wish;

/// The messages whose reach is followed.
#[derive(Default)]
pub(super) struct Proofs {
    /// The one that the node has not taken yet. Further messages wait, so that all leave in order.
    next: Option<Next>,
    sent: JoinSet<Ended>,
}

struct Next {
    message: Message,
    /// Whether all members should have it.
    is_whole: bool,
    taken: Pin<Box<dyn Future<Output = Result<Sent, SendError>> + Send>>,
}

/// The members that should have a message.
pub(super) struct Audience {
    among: Among<SocketPeer>,
    /// Whether it has all members.
    is_whole: bool,
    /// The number of failed members, which do not belong to it.
    failed: u32,
}

/// A message, and what waits for its outcome.
pub(super) struct Message {
    /// Its beginning, for people.
    pub(super) text: String,
    /// The client that waits, if it does not come from the terminal.
    pub(super) client: Option<Prover>,
    /// The number of failed members when it was sent.
    pub(super) failed: u32,
    begun: Instant,
}

/// A message with an outcome.
pub(super) struct Ended {
    pub(super) message: Message,
    pub(super) sequence: u64,
    pub(super) outcome: Outcome<SocketPeer>,
    pub(super) time: Duration,
}

/// What has happened to a message.
pub(super) enum Event {
    /// The node has taken it. If all members should have it, with its reach.
    Taken(Option<Arc<Sent>>),
    /// The node does not take it.
    Refused(Message, SendError),
    Ended(Ended),
}

/// The list of all members, if the node has it. A node that joins others is no group of its own.
pub(super) fn complete_list(
    node: &Node<SocketPeer, Machine>,
    joins_others: bool,
) -> Result<&[Member<SocketPeer>], Unsent> {
    let Some(list) = list(node) else {
        let why = "the node runs with --overlay, so it cannot count the members";
        return Err(Unsent::Refused(why.into()));
    };
    let is_alone = list.iter().filter(|member| member.state.is_live()).count() == 1;
    if !has_copied(node) || joins_others && is_alone {
        return Err(Unsent::Joining);
    }
    Ok(list)
}

impl Audience {
    /// The audience of a wish, if the node knows all members.
    pub(super) fn of(
        node: &Node<SocketPeer, Machine>,
        wish: &Wish,
        joins_others: bool,
    ) -> Result<Self, Unsent> {
        let list = complete_list(node, joins_others)?;
        let members = || list.iter().filter(|member| wish.includes(&member.profile));
        let failed = members().filter(|member| member.state == State::Failed).count() as u32;
        let live = members().filter(|member| member.state.is_live()).map(|member| member.peer);
        let live: Vec<_> = live.collect();
        if live.is_empty() {
            return Err(Unsent::Refused(wish.no_audience()));
        }
        // The neighbourhood follows the list in several steps.
        let (me, view) = (node.me(), &node.neighborhood);
        let is_view = live.len() == view.peers().len() + 1
            && live.iter().all(|peer| *peer == me || view.contains(peer));
        let among = if is_view { Among::Members } else { Among::These(live) };
        Ok(Self { among, is_whole: wish.tags.is_empty(), failed })
    }
}

impl Proofs {
    /// Sends a message as soon as the node has room for it. Until then, [`is_waiting`](Self::is_waiting).
    pub(super) fn begin(
        &mut self,
        node: &Handle<Machine>,
        message: Bytes,
        Audience { among, is_whole, failed }: Audience,
        wanted: Wanted,
        client: Option<Prover>,
    ) {
        let text = beginning(&message);
        let taken = Box::pin(node.send(message, among, wanted));
        let message = Message { text, client, failed, begun: Instant::now() };
        self.next = Some(Next { message, is_whole, taken });
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.next.is_some()
    }

    /// Waits for the next event. It can be cancelled without a loss.
    pub(super) async fn next(&mut self) -> Event {
        tokio::select! {
            taken = taken(&mut self.next) => match (taken, self.next.take()) {
                (Ok(sent), Some(Next { message, is_whole, .. })) => {
                    let sent = Arc::new(sent);
                    self.sent.spawn(follow(Arc::clone(&sent), message));
                    Event::Taken(is_whole.then_some(sent))
                }
                (Err(why), Some(Next { message, .. })) => Event::Refused(message, why),
                (_, None) => future::pending().await,
            },
            Some(Ok(ended)) = self.sent.join_next() => Event::Ended(ended),
        }
    }
}

async fn taken(next: &mut Option<Next>) -> Result<Sent, SendError> {
    match next {
        Some(next) => next.taken.as_mut().await,
        None => future::pending().await,
    }
}

async fn follow(sent: Arc<Sent>, message: Message) -> Ended {
    let outcome = sent.outcome().await;
    Ended { sequence: sent.number(), outcome, time: message.begun.elapsed(), message }
}
