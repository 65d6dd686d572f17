//! The scripted application of the topic suites. It records what it publishes and reads.
//!
//! Messages are numbered in order of publication. This *index* is the message's whole payload. It
//! is also used as the *ticket*, which matches an acknowledgement to its message.

use std::mem;

use rumormill_contract::Change;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::subject::{Pattern, Subject};
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::fanout::{Rank, Zone};
use rumormill_protocols::protocols::topics::{
    Batch, BatchBuilder, Deliveries, Delivery, Notice, Overflow, Request, SubscriptionId, Topics,
};
use serde::{Deserialize, Serialize};

use super::{PUBLISHER, SUBSCRIBER};
use crate::framework::scripted::Script;

pub(super) type Machine = Topics<ModelPeer>;

/// An action of the application, or an input that the rest of a real node would provide.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Step {
    Subscribe {
        pattern: Pattern,
        reads: bool,
    },
    /// Replaces the first subscription by an equal one.
    Resubscribe,
    /// Reads the first subscription from now on.
    Read,
    /// The publisher asks the members for their subscriptions.
    Learn,
    /// The publisher learns that this member supports batches and relaying.
    Relays(ModelPeer),
    /// The publisher learns that this member supports batches of several topics.
    Multiplexes(ModelPeer),
    Publish(Subject),
    /// Publishes a batch with one message for each listed topic.
    PublishBatch(Vec<Subject>, Overflow),
    Flush,
    /// The publisher flushes just before it stops, and no longer waits for slow readers.
    Leave,
    /// Toggles whether the publisher considers the subscriber failed.
    ///
    /// - If the subscriber is up, the publisher declares it failed. With `forgets`, it then
    ///   discards its state about the subscriber. Finally it publishes on `topic`.
    /// - If the subscriber is down, the publisher marks it as up again.
    Flap {
        forgets: bool,
        topic: Subject,
    },
    Report(Report),
    /// The publisher learns that it may send the subscriber only one unacknowledged message at a
    /// time.
    Window,
    PublishOrDrop(Subject),
    /// Opens a subscription that keeps only the latest messages. It is unread until `Read`.
    SubscribeToLatest(Pattern),
    /// The reader of the first subscription becomes unreachable.
    Vanish,
    /// The publisher extends the window for the subscriber by this many bytes.
    Widen(u64),
    /// The publisher finds this member unfit to relay.
    Demote(ModelPeer),
    /// The node learns of a member that it has not known.
    Meet {
        peer: ModelPeer,
        is_joining: bool,
    },
    /// The subscriber finds that the publisher has learned late of the second subscription.
    Doubt,
}

/// A sign of progress that the node passes to the protocol before each timer. It shows that a slow
/// subscriber is not stuck, so the publisher keeps waiting.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) enum Report {
    #[default]
    Nothing,
    /// The transport is delivering to the subscriber.
    Progress,
    /// The application is working on its first subscription.
    Working,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct User {
    /// Whether the application asks for confirmations.
    pub(super) confirms: bool,
    /// The topic of each message, and whether the publisher knew a subscriber when publishing it.
    pub(super) published: Vec<(Subject, bool)>,
    /// How many of the last entries in `published` are provisional, because the protocol has not
    /// yet accepted or refused them. Nonzero only within a step.
    pub(super) offered: usize,
    /// The reported acknowledgements, each as the subscriber and the message's index.
    pub(super) confirmed: Vec<(ModelPeer, usize)>,
    /// Whether the application has flushed since its latest message.
    pub(super) has_flushed: bool,
    /// Whether the publisher considers the subscriber failed.
    pub(super) is_down: bool,
    /// The indices of the messages that were published while `is_down` was set.
    pub(super) while_down: Vec<usize>,
    pub(super) subscriptions: Vec<Subscription>,
    pub(super) reports: Report,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Subscription {
    pub(super) id: Option<SubscriptionId>,
    pub(super) pattern: Pattern,
    pub(super) reads: bool,
    pub(super) is_attended: bool,
    /// The topic and index of each message read so far. A missed message has no index. A gap of
    /// unknown length counts as one missed message.
    pub(super) yielded: Vec<(Option<Subject>, Option<usize>)>,
}

impl User {
    fn subscribe(&mut self, pattern: Pattern, reads: bool) -> Request<ModelPeer> {
        self.subscriptions.push(Subscription {
            id: None,
            pattern: pattern.clone(),
            reads,
            is_attended: true,
            yielded: Vec::new(),
        });
        Request::Subscribe(pattern)
    }

    /// Records a new message, and returns its payload.
    fn offer(&mut self, topic: &Subject) -> Bytes {
        let index = self.published.len();
        self.published.push((topic.clone(), false));
        self.while_down.extend(self.is_down.then_some(index));
        self.offered += 1;
        self.has_flushed = false;
        vec![index as u8].into()
    }

    fn on_read(&mut self, id: SubscriptionId, entry: Deliveries<ModelPeer>) -> Option<()> {
        let (yielded, mut rest) = (&mut self.subscription(id)?.yielded, Some(entry));
        while let Some(delivery) = Deliveries::pop(&mut rest) {
            yielded.extend(match delivery {
                Delivery::Message { topic, payload, .. } => {
                    vec![(Some(topic), Some(payload[0].into()))]
                }
                Delivery::Missed { topic, count, .. } => vec![(topic, None); count.max(1) as usize],
                _ => Vec::new(),
            });
        }
        Some(())
    }

    fn subscription(&mut self, id: SubscriptionId) -> Option<&mut Subscription> {
        self.subscriptions.iter_mut().find(|it| it.id == Some(id))
    }
}

impl Script for User {
    type Machine = Machine;
    type Step = Step;

    fn on_step(&mut self, step: Step) -> Vec<Request<ModelPeer>> {
        match step {
            Step::Subscribe { pattern, reads } => vec![self.subscribe(pattern, reads)],
            Step::Resubscribe => {
                let Subscription { id, pattern, .. } = self.subscriptions[0].clone();
                id.map(Request::Unsubscribe)
                    .into_iter()
                    .chain([self.subscribe(pattern, true)])
                    .collect()
            }
            Step::Read => {
                self.subscriptions[0].reads = true;
                self.subscriptions[0].id.map(Request::Read).into_iter().collect()
            }
            Step::Doubt => vec![Request::Doubt { member: PUBLISHER, after: 1, until: 2 }],
            Step::Learn => vec![Request::Learn],
            Step::Relays(peer) => vec![Request::Relays(peer, Zone::default())],
            Step::Demote(peer) => {
                vec![Request::Demote(vec![(peer, Rank { is_lagging: true, blamed_in: 1 })])]
            }
            Step::Meet { peer, is_joining } => {
                Vec::from_iter(is_joining.then_some(Request::MetOnJoining(peer)))
            }
            Step::Multiplexes(peer) => vec![Request::Multiplexes(peer)],
            Step::Publish(topic) => {
                let payload = self.offer(&topic);
                let ticket = self.confirms.then_some(payload[0].into());
                vec![Request::Publish { topic, payload, ticket }]
            }
            Step::PublishBatch(topics, overflow) => {
                let mut batch = BatchBuilder::new(topics[0].clone(), self.offer(&topics[0]));
                topics[1..]
                    .iter()
                    .for_each(|topic| batch.push(topic.as_bytes(), &self.offer(topic)));
                vec![match overflow {
                    Overflow::Drop => Request::PublishOrDrop(batch.finish(), None),
                    _ => Request::PublishBatch(batch.finish()),
                }]
            }
            Step::PublishOrDrop(topic) => {
                let payload = self.offer(&topic);
                let ticket = self.confirms.then_some(payload[0].into());
                vec![Request::PublishOrDrop(Batch::of(topic, payload), ticket)]
            }
            Step::SubscribeToLatest(pattern) => {
                self.subscribe(pattern.clone(), false);
                vec![Request::SubscribeToLatest(pattern)]
            }
            Step::Vanish => {
                let first = &mut self.subscriptions[0];
                first.is_attended = false;
                first.id.map(|id| Request::Attended(id, false)).into_iter().collect()
            }
            Step::Widen(bytes) => vec![Request::Widen(SUBSCRIBER, bytes)],
            Step::Window => vec![Request::Window(SUBSCRIBER, 1)],
            Step::Flush => {
                self.has_flushed = true;
                vec![Request::Flush]
            }
            Step::Leave => [vec![Request::IgnorePauses], self.on_step(Step::Flush)].concat(),
            Step::Flap { forgets, topic } => {
                self.is_down = !self.is_down;
                let forget = forgets.then_some(Request::Forget(SUBSCRIBER));
                match self.is_down {
                    true => forget.into_iter().chain(self.on_step(Step::Publish(topic))).collect(),
                    false => Vec::new(),
                }
            }
            Step::Report(report) => {
                self.reports = report;
                Vec::new()
            }
        }
    }

    fn change(&self, step: &Step) -> Option<Change<ModelPeer>> {
        match step {
            Step::Flap { .. } if self.is_down => Some(Change::Up(SUBSCRIBER)),
            Step::Flap { .. } => Some(Change::Down(SUBSCRIBER)),
            Step::Meet { peer, .. } => Some(Change::Up(*peer)),
            _ => None,
        }
    }

    fn before_timer(&self) -> Option<Request<ModelPeer>> {
        match self.reports {
            Report::Nothing => None,
            Report::Progress => Some(Request::Progress(SUBSCRIBER)),
            Report::Working => self.subscriptions[0].id.map(Request::Working),
        }
    }

    fn on_notice(&mut self, notice: Notice<ModelPeer>) -> Option<Request<ModelPeer>> {
        let mut first_offered = || self.published.len() - mem::take(&mut self.offered);
        match notice {
            Notice::Refused => {
                let first = first_offered();
                self.published.truncate(first);
            }
            Notice::Published { members } => {
                let first = first_offered();
                self.published[first..].iter_mut().for_each(|it| it.1 = members > 0);
            }
            Notice::Acknowledged { ticket, by, has: true } => {
                self.confirmed.push((by, ticket as usize))
            }
            Notice::Subscribed(id) => self.subscriptions.last_mut()?.id = Some(id),
            Notice::Readable(id) => {
                return self.subscription(id)?.reads.then_some(Request::Read(id));
            }
            // Alternate between reading a message and a batch, so that both requests are covered.
            Notice::Read(id, delivery) => {
                return self.on_read(id, delivery.into()).map(|()| Request::ReadBatch(id));
            }
            Notice::ReadBatch(id, entry) => {
                return self.on_read(id, entry).map(|()| Request::Read(id));
            }
            _ => {}
        }
        None
    }
}
