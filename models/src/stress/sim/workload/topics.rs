//! An application that publishes bursts of messages, and reads its subscriptions at their own pace.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::cluster::ServiceError;
use rumormill_core::cluster::topics::{Overflow, SubscriptionId};

use super::{TIMEOUT, requirement};
use crate::stress::coverage::Counter;
use crate::stress::oracles::topics::{TopicOracle, check_overflow};
use crate::stress::scenario::{Burst, Reader, TOPICS, Topic};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, State};
use crate::stress::violation::{Failure, Verdict};

/// The state of one process's use of topics.
#[derive(Default)]
pub(crate) struct TopicUser {
    /// The open subscriptions, oldest first.
    subscriptions: VecDeque<Subscription>,
    /// The messages that the application still wants to publish.
    bursts: VecDeque<(Topic, Burst)>,
    /// Since when the node has refused the next message.
    since: Option<Duration>,
    /// When the next message may be published, in a scenario that spreads bursts over time.
    resumes_at: Duration,
}

#[derive(Clone, Copy)]
struct Subscription {
    id: SubscriptionId,
    /// The index by which the oracle knows the subscription.
    index: usize,
    reader: Reader,
    /// When the application can read the next message.
    reads_at: Duration,
}

impl TopicUser {
    pub(crate) fn is_publishing(&self) -> bool {
        !self.bursts.is_empty()
    }

    /// Lets slow and stopped readers read without delay from now on.
    pub(crate) fn resume(&mut self, now: Duration) {
        for subscription in &mut self.subscriptions {
            subscription.reader = Reader::Prompt;
            subscription.reads_at = now;
        }
    }
}

pub(crate) fn subscribe(
    cluster: &mut Cluster<'_>,
    oracle: &mut TopicOracle,
    pid: Pid,
    pattern: &str,
    reader: Reader,
) {
    let process = &mut cluster.processes[pid];
    let index = oracle.next_subscription();
    let drops =
        cluster.scenario.prefers_gaps && reader != Reader::Prompt && index.is_multiple_of(2);
    let (node, now) = (&mut process.endpoint, process.clock.read(cluster.now));
    let id = node.subscribe_with(now, pattern, overflow(drops)).expect("it runs");
    let reads_at = if reader == Reader::Stopped { Duration::MAX } else { cluster.now };
    process.topics.subscriptions.push_back(Subscription { id, index, reader, reads_at });
    oracle.on_subscribe(cluster, pid, id, pattern, reader);
    cluster.wake(pid, cluster.now);
}

/// Ends the oldest subscription.
pub(crate) fn unsubscribe(cluster: &mut Cluster<'_>, oracle: &mut TopicOracle, pid: Pid) {
    let process = &mut cluster.processes[pid];
    let Some(subscription) = process.topics.subscriptions.pop_front() else { return };
    oracle.on_unsubscribe(subscription.index);
    cluster.driver(pid).unsubscribe(subscription.id);
    cluster.coverage.count(Counter::Unsubscribed);
    cluster.wake(pid, cluster.now);
}

pub(crate) fn enqueue(cluster: &mut Cluster<'_>, pid: Pid, topic: Topic, burst: Burst) {
    cluster.processes[pid].topics.bursts.push_back((topic, burst));
    cluster.wake(pid, cluster.now);
}

pub(crate) fn turn(cluster: &mut Cluster<'_>, oracle: &mut TopicOracle, pid: Pid) -> Verdict {
    // Reading can unblock a publisher on the same node, and publishing can give it more to read.
    read(cluster, oracle, pid)?;
    publish(cluster, oracle, pid)?;
    read(cluster, oracle, pid)
}

fn read(cluster: &mut Cluster<'_>, oracle: &mut TopicOracle, pid: Pid) -> Verdict {
    for slot in 0..cluster.processes[pid].topics.subscriptions.len() {
        loop {
            let Subscription { id, index, reader, reads_at } =
                cluster.processes[pid].topics.subscriptions[slot];
            // Polling delivers the due batches that the node has published to itself, which may
            // make a subscription pause its publisher. If the read below delivered them, that pause
            // could begin and end within one call, and the oracle would miss it.
            cluster.driver(pid).deliver_own_publications();
            oracle.on_poll(cluster, index);
            if reads_at > cluster.now {
                oracle.on_unread(cluster, index);
                cluster.wake(pid, reads_at);
                break;
            }
            let is_behind = cluster.processes[pid].endpoint.is_behind(id);
            cluster.coverage.add(Counter::PublishersPaused, is_behind.into());
            let Some(delivery) = cluster.driver(pid).next_delivery(id) else { break };
            if let Reader::Slow(time) = reader {
                cluster.processes[pid].topics.subscriptions[slot].reads_at = cluster.now + time;
            }
            oracle.check_delivery(cluster, index, delivery)?;
        }
    }
    Ok(())
}

/// Publishes until the node refuses.
fn publish(cluster: &mut Cluster<'_>, oracle: &mut TopicOracle, pid: Pid) -> Verdict {
    while cluster.processes[pid].state == State::Running
        && let Some(&(topic, burst)) = cluster.processes[pid].topics.bursts.front()
    {
        let resumes_at = cluster.processes[pid].topics.resumes_at;
        if resumes_at > cluster.now {
            cluster.wake(pid, resumes_at);
            break;
        }
        let result = try_publish(cluster, oracle, pid, topic, burst)?;
        let TopicUser { bursts, since, resumes_at, .. } = &mut cluster.processes[pid].topics;
        let waited = cluster.now - *since.get_or_insert(cluster.now);
        match result {
            Err(ServiceError::Blocked | ServiceError::UnknownSubscriptions(_))
                if burst.confirmation.is_none() =>
            {
                cluster.coverage.add(Counter::PublicationBlocked, waited.is_zero().into());
                return oracle.check_blocked(cluster, pid, topic, waited);
            }
            Err(error) if error.is_transient() && burst.confirmation.is_none() => {
                *since = None;
                break;
            }
            Err(error) if error.is_transient() && waited < TIMEOUT => break,
            _ => *since = None,
        }
        bursts[0].1.count -= 1;
        if cluster.scenario.mixes_topics && !burst.count.is_multiple_of(4) {
            let mut following = TOPICS.into_iter().skip_while(|it| *it != topic);
            bursts[0].0 = following.nth(1).unwrap_or(TOPICS[0]);
        }
        if cluster.scenario.trickles && burst.count.is_multiple_of(2) {
            *resumes_at = cluster.now + Duration::from_millis(1);
        }
        bursts.pop_front_if(|(_, burst)| burst.count == 0 || result.is_err());
    }
    Ok(())
}

/// Publishes one message. The outer error is a violation, and the inner one is the node's refusal.
fn try_publish(
    cluster: &mut Cluster<'_>,
    oracle: &mut TopicOracle,
    pid: Pid,
    topic: Topic,
    burst: Burst,
) -> Result<Result<(), ServiceError>, Failure> {
    let (index, payload) = oracle.next_message(pid, topic, burst.bytes);
    let process = &mut cluster.processes[pid];
    let (node, now) = (&mut process.endpoint, process.clock.read(cluster.now));
    let overflow = overflow(cluster.scenario.prefers_gaps && index % 16 < 15);
    let result = match burst.confirmation {
        Some(it) => node
            .publish_confirmed_with(now, topic, payload.clone(), &requirement(it), overflow)
            .map(Some),
        None => node.publish_with(now, topic, payload.clone(), overflow).map(|_| None),
    };
    if result == Err(ServiceError::Blocked) && burst.confirmation.is_none() {
        check_overflow(cluster, pid, topic, overflow)?;
    }
    if result == Err(ServiceError::NoSubscribers) {
        oracle.check_no_subscribers(cluster, (pid, topic), burst.confirmation)?;
    }
    Ok(result
        .map(|id| oracle.on_publish(cluster, (pid, topic), payload, id.zip(burst.confirmation))))
}

fn overflow(drops: bool) -> Overflow {
    if drops { Overflow::Drop } else { Overflow::Wait }
}
