//! Listens for the events that trigger a handler program: queries, topic messages, changed keys or
//! membership changes. Turns each event into a *job*, which describes one run of the program.

use std::iter;
use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use rumormill_tokio::cluster::map::{Change, Watch};
use rumormill_tokio::cluster::queries::{HandlerError, Query};
use rumormill_tokio::cluster::topics::{Delivery, Subscription};
use rumormill_tokio::cluster::{Cluster, Event, Events, Member, ServiceError};
use tokio::sync::{mpsc, oneshot};

use super::job::Job;
use super::{MemberChange, Trigger};
use crate::protocol::events::Encoder;
use crate::protocol::topics::{Loss, describe_gap};
use crate::service::count_handler_failure;

/// The error that the sender of a query receives if the job is dropped without a result.
const STOPPING: &str = "the member is shutting down";

pub(super) struct Source {
    cluster: Cluster,
    trigger: Trigger,
    stream: Stream,
}

enum Stream {
    Queries(mpsc::Receiver<Job>),
    Subscribing(Pin<Box<dyn Future<Output = Result<Subscription, ServiceError>> + Send>>),
    Messages(Subscription),
    Keys(Watch),
    Members(Events, Successors),
}

/// Keeps a handler from taking a restarted member for down.
///
/// If a member has restarted at a new address, the old process fails after the new one has joined. The
/// node then reports the new process as `Updated`, which a handler need not listen to.
#[derive(Default)]
struct Successors {
    /// The member of the previous event, if that event was its failure or departure.
    gone: Option<Member>,
}

impl Successors {
    /// Turns the update about a successor into an event that the handler gets.
    fn translate(&mut self, event: Event, trigger: &Trigger) -> Event {
        let gone = self.gone.take();
        let wants =
            |change| matches!(trigger, Trigger::Members(wanted) if wanted.contains(&change));
        let succeeds = |new: &Member| {
            gone.as_ref().is_some_and(|it| it.name() == new.name() && it.id() != new.id())
        };
        match event {
            Event::Failed(ref member) | Event::Left(ref member) => {
                self.gone = Some(member.clone());
                event
            }
            Event::Updated(new) if !wants(MemberChange::Described) && succeeds(&new) => {
                if wants(MemberChange::Recovered) {
                    Event::Recovered(new)
                } else {
                    Event::Joined(new)
                }
            }
            _ => event,
        }
    }
}

impl Source {
    pub(super) fn open(cluster: &Cluster, trigger: &Trigger) -> Result<Self, ServiceError> {
        let stream = match trigger {
            Trigger::Query(name) => {
                let (jobs, queries) = mpsc::channel(1);
                cluster.respond(name.as_str(), move |query| answer(query, jobs.clone()))?;
                Stream::Queries(queries)
            }
            Trigger::Topic(pattern) => {
                let cluster = cluster.weak_clone();
                let pattern = pattern.clone();
                Stream::Subscribing(Box::pin(
                    async move { cluster.subscribe(pattern.as_str()).await },
                ))
            }
            Trigger::Prefix(prefix) => Stream::Keys(cluster.map().watch(prefix)),
            Trigger::Members(_) => {
                Stream::Members(cluster.observe_members(), Successors::default())
            }
        };
        Ok(Self { cluster: cluster.weak_clone(), trigger: trigger.clone(), stream })
    }

    pub(super) fn node(&self) -> SocketAddr {
        self.cluster.address()
    }

    pub(super) fn gossip_interval(&self) -> Duration {
        self.cluster.config().gossip_interval
    }

    /// Reports that the subscription is making progress, so that publishers keep waiting for a
    /// program that runs longer than their stall timeout.
    pub(super) fn report_progress(&self) {
        if let Stream::Messages(messages) = &self.stream {
            messages.report_progress();
        }
    }

    /// Waits for the next job. `None` when there will be no more. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Job> {
        let Self { cluster, trigger, stream } = self;
        loop {
            let job = match stream {
                Stream::Queries(jobs) => return jobs.recv().await,
                Stream::Subscribing(subscribing) => {
                    let failed = |error: &_| tracing::error!("{trigger} cannot subscribe: {error}");
                    *stream = Stream::Messages(subscribing.await.inspect_err(failed).ok()?);
                    tracing::info!("{trigger} has subscribed");
                    continue;
                }
                Stream::Messages(messages) => of_delivery(messages.next().await?, trigger),
                Stream::Keys(changes) => of_change(changes.next().await?)
                    .map(|job| job.freshness(cluster.map().freshness())),
                Stream::Members(events, successors) => {
                    let event = successors.translate(events.next().await?, trigger);
                    of_event(&event, cluster, trigger)
                }
            };
            if job.is_some() {
                return job;
            }
        }
    }

    /// Closes the source, and returns the number of queued jobs that are lost. Queries and keys are
    /// not counted: a query gets an error, and a key is handled again at the next start.
    pub(super) fn close(self) -> usize {
        let Self { cluster, trigger, stream } = self;
        match stream {
            Stream::Messages(mut messages) => {
                let waiting = iter::from_fn(|| messages.try_next());
                waiting.filter_map(|delivery| of_delivery(delivery, &trigger)).count()
            }
            Stream::Members(mut events, mut successors) => {
                let waiting =
                    iter::from_fn(|| Some(successors.translate(events.try_next()?, &trigger)));
                waiting.filter_map(|event| of_event(&event, &cluster, &trigger)).count()
            }
            Stream::Queries(_) | Stream::Subscribing(_) | Stream::Keys(_) => 0,
        }
    }
}

/// Queues a query as a job, and waits for the program's result.
async fn answer(query: Query, jobs: mpsc::Sender<Job>) -> Result<Bytes, HandlerError> {
    let (asker, result) = oneshot::channel();
    let job = Job::new("query", query.payload).subject("RUMORMILL_QUERY", query.name.as_str());
    jobs.send(job.member(&query.from).answering(asker)).await.or(Err(STOPPING))?;
    Ok(result.await.or(Err(STOPPING))??)
}

fn of_delivery(delivery: Delivery, trigger: &Trigger) -> Option<Job> {
    match delivery {
        Delivery::Message { from, topic, payload, .. } => Some(
            Job::new("message", payload).subject("RUMORMILL_TOPIC", topic.as_str()).member(&from),
        ),
        Delivery::Missed { from, topic, count, lagged, .. } => {
            let cause = if lagged { Loss::Unread } else { Loss::Lost };
            let topic = topic.as_ref().map(|topic| topic.as_str());
            report_gap(trigger, &describe_gap(topic, &(&from).into(), count, cause))
        }
        _ => None,
    }
}

/// The job for a changed map key. The key is passed in `RUMORMILL_MAP_KEY`, because the name
/// `RUMORMILL_KEY` is already used for the cluster's secret.
fn of_change(change: Change) -> Option<Job> {
    const KEY: &str = "RUMORMILL_MAP_KEY";
    match change {
        Change::Put(item) => Some(Job::new("put", item.value()).subject(KEY, item.key())),
        Change::Delete(key) => Some(Job::new("delete", "").subject(KEY, &key)),
        _ => None,
    }
}

fn of_event(event: &Event, cluster: &Cluster, trigger: &Trigger) -> Option<Job> {
    let (change, name, member) = match event {
        Event::Joined(member) => (MemberChange::Joined, "joined", member),
        Event::Updated(member) => (MemberChange::Described, "described", member),
        Event::Suspected(member) => (MemberChange::Suspected, "suspected", member),
        Event::Recovered(member) => (MemberChange::Recovered, "recovered", member),
        Event::Failed(member) => (MemberChange::Failed, "failed", member),
        Event::Left(member) => (MemberChange::Left, "left", member),
        Event::Lagged(lost) => return report_gap(trigger, &format!("missed up to {lost} events")),
        _ => return None,
    };
    if !matches!(trigger, Trigger::Members(wanted) if wanted.contains(&change)) {
        return None;
    }
    Some(
        Job::new(name, Encoder::new(cluster).record(event)?.line())
            .member(member)
            .freshness(cluster.freshness()),
    )
}

fn report_gap(trigger: &Trigger, gap: &str) -> Option<Job> {
    count_handler_failure();
    tracing::warn!("{trigger} has {gap}");
    None
}
