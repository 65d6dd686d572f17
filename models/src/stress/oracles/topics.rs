//! Records every publication and subscription, and checks what each subscription yields.
//!
//! A subscription is *established* once its node reports that the other members know of it. From
//! then on, it must yield each message in order, or a *gap report* that counts the missed messages.
//! The report may lack the count if the subscription is older than its node's contact with the
//! publisher.

mod publishing;

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::subject::{Pattern, Subject};
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_core::cluster::topics::{Delivery, PublicationId, SubscriptionId};
use rumormill_core::cluster::{Member, MemberState};

pub(crate) use self::publishing::check_overflow;
use crate::stress::Invariant;
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Action, Reader, TOPICS, Topic};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, Process, State};
use crate::stress::violation::{Failure, Verdict, ensure};

/// The first bytes of every payload. The topic and the index of the message follow.
const MARK: &[u8] = b"\xf1topic\xf2";

#[derive(Default)]
pub(crate) struct TopicOracle {
    /// The messages of each publisher on each topic.
    published: BTreeMap<(Pid, Topic), Vec<Published>>,
    /// The members that each publisher had to know at its first publication.
    first_audiences: BTreeMap<Pid, Pids>,
    /// All subscriptions, including the ones that have ended.
    subscriptions: Vec<Subscription>,
    /// The publications that still wait for their confirmation. Each value holds the topic, the
    /// message's index, and the subscribers that the confirmation must cover.
    confirming: BTreeMap<(Pid, PublicationId), (Topic, usize, Pids)>,
    /// The processes that an operator has removed with `forget`. Gaps in the messages from or to
    /// them may be of unknown size.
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
    /// The members that the node has listed as live when the subscription began. If the node is not
    /// ready yet, the subscription begins only once it is established.
    acquainted: Pids,
    /// The members that were unaware of the subscription when it became established, or silent before that.
    unaware: Pids,
    /// The members that the node has listed as failed while the reader was away. They may have returned
    /// by the time that it reads their gaps.
    failed: Pids,
    /// Whether the cluster has lacked a majority without a fault, which is an outage, too.
    was_in_minority: bool,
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
    /// The index of the first message that the subscription must get or report; `None` while no
    /// message is guaranteed to reach it.
    first_owed: Option<usize>,
    /// Whether the publisher has certainly known of the subscription.
    is_known: bool,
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

    /// Records a gap of unknown size. It may stand for any of the messages published so far.
    fn on_unknown_gap(&mut self, published: usize) {
        self.earliest += mem::take(&mut self.accounted);
        self.first_owed = self.first_owed.map(|_| published);
        self.next = None;
    }
}

fn topic_of(subject: &Subject) -> Result<Topic, Failure> {
    let topic = TOPICS.into_iter().find(|topic| subject == topic);
    topic.ok_or_else(|| (Invariant::Topics, format!("no node has published to {subject}")))
}

/// Whether no member has ever been unreachable, locked out, or in another cluster.
fn is_sound(cluster: &Cluster<'_>) -> bool {
    cluster.unreachable_until.is_zero() && !cluster.may_lock_out && !cluster.audiences.is_split
}

/// Whether a node can have taken itself for cut off.
fn has_had_fault(cluster: &Cluster<'_>) -> bool {
    let is_fault = |it: &Action| {
        matches!(
            it,
            Action::Crash
                | Action::WriteAndExit { .. }
                | Action::Network(..)
                | Action::Pause(_)
                | Action::SetClock(_)
        )
    };
    let mut steps = cluster.scenario.steps.iter();
    !is_sound(cluster) || steps.any(|it| it.at <= cluster.now && is_fault(&it.action))
}

/// Whether the expected nodes that have never started are at least as many as the running ones.
fn is_minority(cluster: &Cluster<'_>) -> bool {
    let started = cluster.nodes.iter().filter(|it| !it.incarnations.is_empty()).count();
    let expected = cluster.scenario.config.expected_size.unwrap_or(0) as usize;
    cluster.members().count() <= expected.saturating_sub(started)
}

/// The processes that a process lists as live.
fn acquaintances(cluster: &Cluster<'_>, pid: Pid) -> impl Iterator<Item = Pid> {
    (0..cluster.processes.len()).filter(move |other| cluster.lists(pid, *other))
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

    /// Whether a process has unsent publications, or waits for an outcome.
    pub(crate) fn is_publishing(&self, cluster: &Cluster<'_>, pid: Pid) -> bool {
        cluster.processes[pid].topics.is_publishing()
            || self.confirming.keys().any(|(publisher, _)| *publisher == pid)
    }

    /// Whether an operator has told the cluster to forget neither of two processes.
    fn are_linked(&self, pids: [Pid; 2]) -> bool {
        !pids.iter().any(|pid| self.forgotten.contains(pid))
    }

    /// The index that the next subscription gets.
    pub(crate) fn next_subscription(&self) -> usize {
        self.subscriptions.len()
    }

    pub(crate) fn on_subscribe(
        &mut self,
        cluster: &Cluster<'_>,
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
            acquainted: acquaintances(cluster, pid).collect(),
            unaware: Pids::new(),
            failed: Pids::new(),
            was_in_minority: false,
            has_ended: false,
            has_paused: false,
        });
    }

    /// Records whether a subscription has become established, or has paused a publisher. Called
    /// each time that the application polls it.
    pub(crate) fn on_poll(&mut self, cluster: &Cluster<'_>, index: usize) {
        let it = &mut self.subscriptions[index];
        let Process { endpoint, was_ready, .. } = &cluster.processes[it.pid];
        it.has_paused |= endpoint.is_behind(it.id);
        it.was_in_minority |= is_minority(cluster);
        if !was_ready && !it.is_established {
            it.acquainted.extend(acquaintances(cluster, it.pid));
        }
        if !it.is_established {
            it.is_established = endpoint.is_established(it.id);
            // Within one batch of datagrams, the node may establish the subscription without a silent member,
            // and then wait for that member again because it has returned.
            let counts =
                |member: &Member| it.is_established || member.state() != MemberState::Alive;
            let unaware = endpoint.unaware_of(it.id).into_iter().filter(counts);
            let unaware =
                Vec::from_iter(unaware.filter_map(|member| cluster.pid(member.id()).ok()));
            it.unaware.extend(unaware);
        }
    }

    /// Records the failed members. Called each time that the application polls a subscription without reading it.
    pub(crate) fn on_unread(&mut self, cluster: &Cluster<'_>, index: usize) {
        let it = &mut self.subscriptions[index];
        let endpoint = &cluster.processes[it.pid].endpoint;
        let has_failed = |pid: &Pid| {
            let member = endpoint.member(cluster.processes[*pid].id());
            member.is_some_and(|it| it.state() == MemberState::Failed)
        };
        it.failed.extend((0..cluster.processes.len()).filter(has_failed));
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
            Delivery::Missed { from, .. } => {
                self.check_unknown_gap(cluster, index, cluster.pid(from.id())?)?;
            }
            _ => unreachable!("there is no other kind of delivery"),
        }
        Ok(())
    }

    /// Checks a gap without a topic. It needs a publisher that has published before, and that the
    /// subscriber has met late, or has forgotten. Without an outage, a publisher must wait for the
    /// subscriptions of the members that it knows. Any member may cause such a gap if it was unaware of
    /// the subscription, or has gone after a fault or in a minority.
    fn check_unknown_gap(&mut self, cluster: &Cluster<'_>, index: usize, from: Pid) -> Verdict {
        let it = &self.subscriptions[index];
        let may_have_missed = |audience: &Pids| !audience.contains(&it.pid) || !is_sound(cluster);
        let audience = self.first_audiences.get(&from);
        let has_met_late = !it.acquainted.contains(&from) && audience.is_some_and(may_have_missed);
        let was_forgotten = audience.is_some() && !self.are_linked([it.pid, from]);
        let was_unaware = it.unaware.contains(&from);
        let has_gone =
            cluster.processes[from].state != State::Running || !cluster.lists(it.pid, from);
        let may_be_cut_off = has_had_fault(cluster) || it.was_in_minority;
        let is_lost = (has_gone || it.failed.contains(&from)) && may_be_cut_off;
        let [name, publisher] = [it.pid, from].map(|pid| &cluster.processes[pid].name);
        ensure!(
            has_met_late || was_forgotten || was_unaware || is_lost,
            Topics,
            "{name} reports a gap of {publisher} without its topic"
        );
        for (key, stream) in &mut self.subscriptions[index].streams {
            if key.0 == from {
                stream.on_unknown_gap(self.published.get(key).map_or(0, Vec::len));
            }
        }
        cluster.coverage.count(Counter::UnknownGaps);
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
        let first = stream.earliest + stream.accounted;
        let allowed = match stream.next {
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
                let has_flushed = stream.is_known
                    && cluster.unreachable_until.is_zero()
                    && !cluster.may_lock_out
                    && cluster.processes[key.0].endpoint.poll_timeout().is_none()
                    && !self.warned.contains(&key.0);
                (is_running(key.0) || has_flushed)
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
