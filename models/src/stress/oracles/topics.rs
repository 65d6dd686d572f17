//! Records every publication and subscription, and checks what each subscription yields.
//!
//! A subscription is *established* once its node reports that the other members know of it. From
//! then on, it must yield each message in order, or a *gap report* that counts the missed messages.

mod publishing;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::topics::{Delivery, PublicationId, SubscriptionId};
use rumormill_core::subject::{Pattern, Subject};

use crate::stress::Invariant;
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Reader, TOPICS, Topic};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, Process, State};
use crate::stress::violation::{Failure, Verdict, ensure};

/// The first bytes of every payload. The topic and the index of the message follow.
const MARK: &[u8] = b"\xf1topic\xf2";

#[derive(Default)]
pub(crate) struct TopicOracle {
    /// The messages of each publisher on each topic.
    published: BTreeMap<(Pid, Topic), Vec<Published>>,
    /// All subscriptions, including the ones that have ended.
    subscriptions: Vec<Subscription>,
    /// The publications that still wait for their confirmation. Each value holds the topic, the
    /// message's index, and the subscribers that the confirmation must cover.
    confirming: BTreeMap<(Pid, PublicationId), (Topic, usize, Pids)>,
    /// The processes that an operator has removed with `forget`. Messages from or to them may be
    /// lost without a gap report.
    forgotten: Pids,
    /// The processes that have warned that their publications may be lost.
    warned: Pids,
}

struct Published {
    at: Duration,
    /// The number of earlier messages, of all publishers and topics.
    sequence: usize,
    payload: Bytes,
    /// The processes that have read the message.
    readers: Pids,
}

struct Subscription {
    pid: Pid,
    id: SubscriptionId,
    topics: Vec<Topic>,
    reader: Reader,
    is_established: bool,
    has_ended: bool,
    /// Whether the subscription has ever paused a publisher.
    has_paused: bool,
    streams: BTreeMap<(Pid, Topic), Stream>,
}

/// How far a subscription has read the messages of one publisher on one topic. These messages are
/// indexed from 0, in order of publication.
#[derive(Default)]
struct Stream {
    /// The lowest index that may be delivered next. It starts at the first message published after
    /// the subscription began, and advances with each delivery.
    earliest: usize,
    /// The index of the first message that the subscription must get; `None` while no message is
    /// guaranteed to reach it.
    first_owed: Option<usize>,
    /// The number of messages reported as missed since the last delivery.
    accounted: usize,
    /// The index of the next message; `None` until the first delivery.
    next: Option<usize>,
    /// The `sequence` of the last delivered message.
    latest: Option<usize>,
}

impl Stream {
    fn is_complete(&self, published: usize) -> bool {
        let has_all = |first| self.accounted >= published - first;
        self.next.map_or(self.first_owed.is_none_or(has_all), |next| next == published)
    }
}

fn topic_of(subject: &Subject) -> Result<Topic, Failure> {
    let topic = TOPICS.into_iter().find(|topic| subject == topic);
    topic.ok_or_else(|| (Invariant::Topics, format!("no node has published to {subject}")))
}

fn mark(topic: Topic) -> Vec<u8> {
    [MARK, topic.as_bytes()].concat()
}

/// Whether a datagram contains a batch of messages on several topics. Where the topic changes
/// within a batch, the topic's name is followed by a two-byte length and a payload. This byte
/// pattern occurs nowhere else.
fn changes_topic(datagram: &[u8]) -> bool {
    let mut payloads = (2..datagram.len()).filter(|at| datagram[*at..].starts_with(MARK));
    payloads.any(|at| TOPICS.iter().any(|it| datagram[..at - 2].ends_with(it.as_bytes())))
}

impl TopicOracle {
    pub(crate) fn has_read(&self, reader: Pid, stream: (Pid, Topic), index: usize) -> bool {
        let message = self.published.get(&stream).and_then(|all| all.get(index));
        message.is_some_and(|it| it.readers.contains(&reader))
    }

    fn subscribers(&self, topic: Topic) -> impl Iterator<Item = &Subscription> {
        self.subscriptions.iter().filter(move |it| it.topics.contains(&topic))
    }

    /// Whether the delivery guarantees apply between two processes. They end once an operator has
    /// told the cluster to forget either process.
    fn are_linked(&self, pids: [Pid; 2]) -> bool {
        !pids.iter().any(|pid| self.forgotten.contains(pid))
    }

    /// The index that the next subscription gets.
    pub(crate) fn next_subscription(&self) -> usize {
        self.subscriptions.len()
    }

    pub(crate) fn on_subscribe(
        &mut self,
        pid: Pid,
        id: SubscriptionId,
        pattern: &str,
        reader: Reader,
    ) {
        let pattern = Pattern::new(pattern).expect("it is valid");
        let matches = |topic: &Topic| Subject::new(topic).is_ok_and(|it| pattern.matches(&it));
        let topics = Vec::from_iter(TOPICS.into_iter().filter(matches));
        let earlier = self.published.iter().filter(|((_, topic), _)| topics.contains(topic));
        let streams =
            earlier.map(|(key, all)| (*key, Stream { earliest: all.len(), ..Stream::default() }));
        self.subscriptions.push(Subscription {
            pid,
            id,
            streams: streams.collect(),
            topics,
            reader,
            is_established: false,
            has_ended: false,
            has_paused: false,
        });
    }

    /// Records whether a subscription has become established, or has paused a publisher. Called
    /// each time that the application polls it.
    pub(crate) fn on_poll(&mut self, cluster: &Cluster<'_>, index: usize) {
        let Subscription { pid, id, is_established, has_paused, .. } =
            &mut self.subscriptions[index];
        *has_paused |= cluster.processes[*pid].endpoint.is_behind(*id);
        *is_established = *is_established || cluster.processes[*pid].endpoint.is_established(*id);
    }

    pub(crate) fn on_unsubscribe(&mut self, index: usize) {
        self.subscriptions[index].has_ended = true;
    }

    pub(crate) fn on_forgotten(&mut self, pid: Pid) {
        self.forgotten.insert(pid);
    }

    pub(crate) fn on_warning(&mut self, pid: Pid) {
        self.warned.insert(pid);
    }

    /// Checks a message or a gap report that the subscription with this index yields.
    pub(crate) fn check_delivery(
        &mut self,
        cluster: &Cluster<'_>,
        index: usize,
        delivery: Delivery,
    ) -> Verdict {
        match delivery {
            Delivery::Message { from, topic, payload, .. } => {
                self.check_publication(
                    cluster,
                    index,
                    (cluster.pid(from.id())?, topic_of(&topic)?),
                    &payload,
                )?;
            }
            Delivery::Missed { from, topic: Some(topic), count, lagged, .. } => {
                self.check_gap(
                    cluster,
                    index,
                    (cluster.pid(from.id())?, topic_of(&topic)?),
                    count as usize,
                    lagged,
                )?;
            }
            _ => {
                let name = &cluster.processes[self.subscriptions[index].pid].name;
                ensure!(
                    !self.forgotten.is_empty(),
                    Topics,
                    "{name} reports a gap without its topic"
                );
            }
        }
        Ok(())
    }

    fn check_publication(
        &mut self,
        cluster: &Cluster<'_>,
        subscription: usize,
        key: (Pid, Topic),
        payload: &Bytes,
    ) -> Verdict {
        let (pid, (from, topic)) = (self.subscriptions[subscription].pid, key);
        let is_linked = self.are_linked([pid, from]);
        let Self { subscriptions, published, .. } = self;
        let (it, name, from) = (
            &mut subscriptions[subscription],
            &cluster.processes[pid].name,
            &cluster.processes[from].name,
        );
        let index = payload.get(mark(topic).len()..).and_then(<[u8]>::first_chunk);
        let index = index.map_or(usize::MAX, |bytes| usize::from_le_bytes(*bytes));
        let message = published.get_mut(&key).and_then(|all| all.get_mut(index));
        let message =
            message.filter(|message| message.payload == payload && it.topics.contains(&topic));
        ensure!(
            message.is_some(),
            Topics,
            "{name} gets a message on {topic} that {from} has not published for it"
        );
        message.into_iter().for_each(|message| _ = message.readers.insert(pid));

        let stream = it.streams.entry(key).or_default();
        let first = stream.earliest + if is_linked { stream.accounted } else { 0 };
        let allowed = match stream.next {
            _ if !is_linked => first..=usize::MAX,
            Some(next) => next..=next,
            None => first..=stream.first_owed.map_or(usize::MAX, |owed| owed + stream.accounted),
        };
        ensure!(
            allowed.contains(&index),
            Topics,
            "{name} gets message {index} of {from} on {topic}, and not one of {allowed:?}"
        );
        stream.earliest = index + 1;
        stream.accounted = 0;
        stream.next = Some(index + 1);
        cluster.coverage.count(Counter::Publications);
        stream.latest = Some(published[&key][index].sequence);
        self.check_order(cluster, &self.subscriptions[subscription], key)
    }

    /// Checks that no message on another topic has overtaken the message just delivered.
    ///
    /// The manual allows overtaking in one case: another subscription of the same node has paused
    /// the earlier message's topic, but not the later message's topic.
    fn check_order(
        &self,
        cluster: &Cluster<'_>,
        it: &Subscription,
        (from, topic): (Pid, Topic),
    ) -> Verdict {
        let process = &cluster.processes[it.pid];
        let latest = |topic| it.streams.get(&(from, topic)).and_then(|stream| stream.latest);
        for other in TOPICS.into_iter().filter(|other| *other != topic && latest(*other).is_some())
        {
            let mut narrower = self
                .subscribers(topic)
                .filter(|second| second.pid == it.pid && !second.topics.contains(&other));
            ensure!(
                latest(other) < latest(topic)
                    || narrower.any(|it| it.has_paused || process.endpoint.is_behind(it.id)),
                Topics,
                "{} gets a message of {} on {topic} after a later one on {other}",
                process.name,
                cluster.processes[from].name
            );
            cluster.coverage.count(Counter::OrderedAcrossTopics);
        }
        Ok(())
    }

    fn check_gap(
        &mut self,
        cluster: &Cluster<'_>,
        subscription: usize,
        key: (Pid, Topic),
        count: usize,
        lagged: bool,
    ) -> Verdict {
        let (pid, (from, topic)) = (self.subscriptions[subscription].pid, key);
        if !self.are_linked([pid, from]) {
            return Ok(());
        }
        let Self { subscriptions, published, .. } = self;
        let (it, name, from) = (
            &mut subscriptions[subscription],
            &cluster.processes[pid].name,
            &cluster.processes[from].name,
        );
        let stream = it.streams.entry(key).or_default();
        let first = stream.earliest + stream.accounted;
        let missed = published.get(&key).and_then(|all| all.get(first..first + count));
        ensure!(
            missed.is_some(),
            Topics,
            "{name} misses {count} messages on {topic} that {from} has not published"
        );
        stream.accounted += count;
        stream.next = stream.next.map(|next| next + count);
        cluster.coverage.add(
            if lagged { Counter::PublicationsDropped } else { Counter::PublicationsMissed },
            count as u64,
        );

        let settings = cluster.scenario.config.topics();
        let longest = published.values().flatten().map(|it| it.payload.len() as u64).max();
        let in_flight =
            cluster.processes.len() as u64 * (settings.window + longest.unwrap_or(0) + 256);
        let may_overflow =
            it.reader == Reader::Stopped || settings.backlog + in_flight > settings.capacity;
        let first_missed = missed.and_then(<[_]>::first).map(|it| it.at);
        let was_unreachable = first_missed.is_some_and(|at| cluster.had_outage_since(at));
        ensure!(
            was_unreachable
                || cluster.may_lock_out
                || lagged && may_overflow
                || cluster.scenario.prefers_gaps,
            Stability,
            "{name} misses {count} messages of {from} on {topic}, although it is reachable and reads"
        );
        Ok(())
    }

    /// Checks that a datagram carries only topics to which the receiving node has subscribed.
    /// Subscriptions from before a restart count too, since the datagram may have been sent before
    /// that restart.
    pub(crate) fn check_datagram(
        &self,
        cluster: &Cluster<'_>,
        pid: Pid,
        datagram: &[u8],
    ) -> Verdict {
        if self.published.is_empty() || cluster.scenario.is_encrypted {
            return Ok(());
        }
        let is_mixed = cluster.scenario.mixes_topics && changes_topic(datagram);
        cluster.coverage.add(Counter::MixedBatches, is_mixed.into());
        let node = cluster.processes[pid].node;
        let is_unwanted = |topic: &Topic| {
            self.subscribers(topic).all(|it| cluster.processes[it.pid].node != node)
        };
        for topic in TOPICS.into_iter().filter(is_unwanted) {
            let mark = mark(topic);
            ensure!(
                !datagram.windows(mark.len()).any(|bytes| bytes[0] == MARK[0] && *bytes == mark),
                Topics,
                "{} is sent a message on {topic}, to which it has never subscribed",
                cluster.processes[pid].name
            );
        }
        Ok(())
    }

    /// Describes what the run still has to wait for, or returns `None` if the topics are idle. The
    /// possible reasons are:
    ///
    /// - A publisher has unsent messages.
    /// - Some member does not know of a subscription yet.
    /// - A subscription still lacks messages.
    pub(crate) fn obstacle(&self, cluster: &Cluster<'_>) -> Option<String> {
        let is_running = |pid: Pid| cluster.processes[pid].state == State::Running;
        let is_publishing = |it: &&Process| it.state == State::Running && it.topics.is_publishing();
        if let Some(process) = cluster.processes.iter().find(is_publishing) {
            return Some(format!("{} is still publishing", process.name));
        }
        let mut running =
            self.subscriptions.iter().filter(|it| !it.has_ended && is_running(it.pid));
        running.find_map(|it| {
            let (name, node) =
                (&cluster.processes[it.pid].name, &cluster.processes[it.pid].endpoint);
            if !it.is_established || node.unaware_of(it.id).iter().any(|member| member.is_live()) {
                return Some(format!("a subscription of {name} is not known to all"));
            }
            let is_lacking = |(key, stream): &(&(Pid, Topic), &Stream)| {
                let has_flushed = cluster.unreachable_until.is_zero()
                    && !cluster.may_lock_out
                    && cluster.processes[key.0].endpoint.poll_timeout().is_none()
                    && !self.warned.contains(&key.0);
                (is_running(key.0) || has_flushed)
                    && self.are_linked([it.pid, key.0])
                    && !stream.is_complete(self.published.get(key).map_or(0, Vec::len))
            };
            let ((from, topic), _) = it.streams.iter().find(is_lacking)?;
            Some(format!(
                "{name} has neither had nor missed all messages of {} on {topic}",
                cluster.processes[*from].name
            ))
        })
    }
}
