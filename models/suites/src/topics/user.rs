//! An application of topics. The payload and the ticket of a message are its index.

use rumormill_core::Change;
use rumormill_core::protocols::topics::{Delivery, Notice, Request, SubscriptionId, Topics};
use rumormill_core::subject::{Pattern, Subject};
use rumormill_models::ModelPeer;
use serde::{Deserialize, Serialize};

use super::SUBSCRIBER;
use crate::scripted::Script;

pub(super) type Machine = Topics<ModelPeer>;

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
    Learn,
    Publish(Subject),
    Flush,
    /// The subscriber goes down in the eyes of the publisher, which then publishes; or it comes up again.
    Flap {
        forgets: bool,
        topic: Subject,
    },
    Report(Report),
}

/// What a node tells its machine in every period.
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
    /// Whether it asks for confirmations.
    pub(super) confirms: bool,
    /// The topic of each message, and whether a subscriber was known.
    pub(super) published: Vec<(Subject, bool)>,
    /// The messages that the subscriber is said to have.
    pub(super) confirmed: Vec<usize>,
    /// Whether it has flushed since its latest message.
    pub(super) has_flushed: bool,
    /// Whether it takes the subscriber for down, and the messages of that time.
    pub(super) is_down: bool,
    pub(super) while_down: Vec<usize>,
    pub(super) subscriptions: Vec<Subscription>,
    pub(super) reports: Report,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Subscription {
    pub(super) id: Option<SubscriptionId>,
    pub(super) pattern: Pattern,
    pub(super) reads: bool,
    /// One for each message: its topic, and its index unless it was missed. A gap of unknown length
    /// counts as one.
    pub(super) yielded: Vec<(Option<Subject>, Option<usize>)>,
}

impl User {
    fn subscribe(&mut self, pattern: Pattern, reads: bool) -> Request<ModelPeer> {
        self.subscriptions.push(Subscription {
            id: None,
            pattern: pattern.clone(),
            reads,
            yielded: Vec::new(),
        });
        Request::Subscribe(pattern)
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
            Step::Learn => vec![Request::Learn],
            Step::Publish(topic) => {
                let index = self.published.len() as u8;
                self.published.push((topic.clone(), false));
                self.while_down.extend(self.is_down.then_some(usize::from(index)));
                self.has_flushed = false;
                vec![Request::Publish {
                    topic,
                    payload: vec![index].into(),
                    ticket: self.confirms.then_some(index.into()),
                }]
            }
            Step::Flush => {
                self.has_flushed = true;
                vec![Request::Flush]
            }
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
        let change = if self.is_down { Change::Up } else { Change::Down };
        matches!(step, Step::Flap { .. }).then(|| change(SUBSCRIBER))
    }

    fn before_timer(&self) -> Option<Request<ModelPeer>> {
        match self.reports {
            Report::Nothing => None,
            Report::Progress => Some(Request::Progress(SUBSCRIBER)),
            Report::Working => self.subscriptions[0].id.map(Request::Working),
        }
    }

    fn on_notice(&mut self, notice: Notice<ModelPeer>) -> Option<Request<ModelPeer>> {
        match notice {
            Notice::Refused => _ = self.published.pop(),
            Notice::Published { members } => self.published.last_mut()?.1 = members > 0,
            Notice::Acknowledged { ticket, has: true, .. } => self.confirmed.push(ticket as usize),
            Notice::Subscribed(id) => self.subscriptions.last_mut()?.id = Some(id),
            Notice::Readable(id) => {
                return self.subscription(id)?.reads.then_some(Request::Read(id));
            }
            Notice::Read(id, delivery) => {
                self.subscription(id)?.yielded.extend(match delivery {
                    Delivery::Message { topic, payload, .. } => {
                        vec![(Some(topic), Some(payload[0].into()))]
                    }
                    Delivery::Missed { topic, count, .. } => {
                        vec![(topic, None); count.max(1) as usize]
                    }
                    _ => Vec::new(),
                });
                return Some(Request::Read(id));
            }
            _ => {}
        }
        None
    }
}
