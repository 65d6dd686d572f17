//! A minimal broadcast layer for the suites of delivery confirmation: one node sends messages, and
//! the others get the latest ones.
//!
//! A message may carry an *acknowledgement key*, a number that receivers must quote to acknowledge
//! it. This layer only passes the key on.

use rumormill_contract::{Context, Peer, Protocol, Ticks, wire_by_serde};
use serde::{Deserialize, Serialize};

/// The range of sequence numbers that a node has received from the sender.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct News<P> {
    /// The node that broadcast the messages.
    pub origin: P,
    /// The sequence number of the oldest message that is still forwarded.
    pub first: u64,
    /// One more than the sequence number of the latest message.
    pub next: u64,
    /// The acknowledgement key that came with the latest message.
    pub key: Option<u64>,
}

/// How messages spread.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Way {
    /// In each period, each node except the origin fetches the messages from all neighbours.
    Fetch,
    /// In each period, each node that has messages sends them to a random neighbour.
    Push,
}

/// A node that broadcasts.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Post<P: Peer> {
    way: Way,
    /// How many of the latest messages are forwarded.
    kept: u64,
    news: Option<News<P>>,
}

impl<P: Peer> Post<P> {
    pub(super) fn new(way: Way, kept: u64) -> Self {
        Self { way, kept, news: None }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) enum Message<P: Peer> {
    Fetch,
    News(News<P>),
}

wire_by_serde!(<P> Message<P>);

/// The end of a period.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Period;

/// Broadcasts another message. Its content does not matter.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Broadcast {
    /// The acknowledgement key to send with the message.
    pub key: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) enum Notice<P: Peer> {
    /// Tells the application that the message with this sequence number has arrived.
    Delivered(u64),
    /// Tells the confirmation layer which messages this node has.
    Has(News<P>),
}

impl<P: Peer> Protocol<P> for Post<P> {
    type Message = Message<P>;
    type Timer = Period;
    type Request = Broadcast;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(Ticks(1), Period);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        context.set_timer(Ticks(1), Period);
        let is_origin = self.news.is_some_and(|news| news.origin == context.me());
        match (self.way, self.news) {
            (Way::Fetch, _) if !is_origin => {
                context.send_to_neighbors(Message::Fetch, usize::MAX);
            }
            (Way::Push, Some(news)) => context.send_to_neighbors(Message::News(news), 1),
            (Way::Fetch | Way::Push, _) => {}
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let known = self.news.map_or(0, |news| news.next);
        match (message, self.news) {
            (Message::Fetch, Some(news)) => context.send(Message::News(news), &[from]),
            (Message::News(news), _) if news.next > known => {
                let new = news.first.max(known)..news.next;
                new.for_each(|number| context.notify(Notice::Delivered(number)));
                context.notify(Notice::Has(news));
                self.news = Some(news);
            }
            (Message::Fetch | Message::News(_), _) => {}
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, Broadcast { key }: Broadcast) {
        let next = self.news.map_or(0, |news| news.next) + 1;
        let news = News { origin: context.me(), first: next.saturating_sub(self.kept), next, key };
        self.news = Some(news);
        context.notify(Notice::Has(news));
    }
}
