//! The subscriptions of applications, and the judgement of what they yield.

mod publishing;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::cluster::topics::{Delivery, Overflow, PublicationId, SubscriptionId};
use rumormill_core::subject::{Pattern, Subject};

use self::publishing::Outbox;
use super::Invariant;
use super::audience::Pids;
use super::coverage::Counter;
use super::process::{Pid, State};
use super::scenario::{Reader, TOPICS, Topic};
use super::violation::{Failure, Verdict, ensure};
use super::world::World;

/// Begins each payload. Its topic and its index follow.
const MARK: &[u8] = b"\xf1topic\xf2";

/// The ground truth about all topics.
#[derive(Default)]
pub(super) struct Topics {
    /// The messages of each publisher on each topic.
    published: BTreeMap<(Pid, Topic), Vec<Published>>,
    /// Also those that have ended.
    subscriptions: Vec<Subscription>,
    /// The confirmed publications without an outcome, each with the processes that it is owed to.
    confirming: BTreeMap<(Pid, PublicationId), (Topic, usize, Pids)>,
    outboxes: BTreeMap<Pid, Outbox>,
    /// The processes that an operator has forgotten. They lose messages without a report.
    pub(super) forgotten: Pids,
    /// Those that have warned that their publications may be lost.
    pub(super) warned: Pids,
}

struct Published {
    at: Duration,
    payload: Bytes,
    /// The processes that have read it.
    readers: Pids,
}

struct Subscription {
    pid: Pid,
    id: SubscriptionId,
    topics: Vec<Topic>,
    reader: Reader,
    reads_at: Duration,
    is_established: bool,
    has_ended: bool,
    streams: BTreeMap<(Pid, Topic), Stream>,
}

/// What one subscription has had of one publisher and topic.
#[derive(Default)]
struct Stream {
    /// The first message that it can get, and the first that it has to.
    earliest: usize,
    first_owed: Option<usize>,
    /// The messages that it has had or missed, and the next one. That is unknown before the first arrives.
    accounted: usize,
    next: Option<usize>,
}

impl Stream {
    fn is_complete(&self, published: usize) -> bool {
        let has_all = |first| self.accounted >= published - first;
        self.next.map_or(self.first_owed.is_none_or(has_all), |next| next == published)
    }
}

impl Topics {
    pub(super) fn has_read(&self, reader: Pid, stream: (Pid, Topic), index: usize) -> bool {
        let message = self.published.get(&stream).and_then(|all| all.get(index));
        message.is_some_and(|it| it.readers.contains(&reader))
    }

    fn subscribers(&self, topic: Topic) -> impl Iterator<Item = &Subscription> {
        self.subscriptions.iter().filter(move |it| it.topics.contains(&topic))
    }

    fn are_linked(&self, pids: [Pid; 2]) -> bool {
        !pids.iter().any(|pid| self.forgotten.contains(pid))
    }
}

fn topic_of(subject: &Subject) -> Result<Topic, Failure> {
    let topic = TOPICS.into_iter().find(|topic| subject == topic);
    topic.ok_or_else(|| (Invariant::Topics, format!("no node has published to {subject}")))
}

fn overflow(drops: bool) -> Overflow {
    if drops { Overflow::Drop } else { Overflow::Wait }
}

fn mark(topic: Topic) -> Vec<u8> {
    [MARK, topic.as_bytes()].concat()
}

/// Only within a batch do just the two bytes of a length stand between a topic and a payload.
fn changes_topic(datagram: &[u8]) -> bool {
    let mut payloads = (2..datagram.len()).filter(|at| datagram[*at..].starts_with(MARK));
    payloads.any(|at| TOPICS.iter().any(|it| datagram[..at - 2].ends_with(it.as_bytes())))
}

impl World<'_> {
    pub(super) fn subscribe(&mut self, pid: Pid, pattern: &str, reader: Reader) {
        let process = &mut self.processes[pid];
        let drops = self.scenario.prefers_gaps
            && reader != Reader::Prompt
            && self.topics.subscriptions.len().is_multiple_of(2);
        let (node, now) = (&mut process.endpoint, process.clock.read(self.now));
        let id = node.subscribe_with(now, pattern, overflow(drops)).expect("it runs");
        let pattern = Pattern::new(pattern).expect("it is valid");
        let matches = |topic: &Topic| Subject::new(topic).is_ok_and(|it| pattern.matches(&it));
        let topics = Vec::from_iter(TOPICS.into_iter().filter(matches));
        let earlier = self.topics.published.iter().filter(|((_, topic), _)| topics.contains(topic));
        let streams =
            earlier.map(|(key, all)| (*key, Stream { earliest: all.len(), ..Stream::default() }));
        self.topics.subscriptions.push(Subscription {
            pid,
            id,
            streams: streams.collect(),
            topics,
            reader,
            reads_at: if reader == Reader::Stopped { Duration::MAX } else { self.now },
            is_established: false,
            has_ended: false,
        });
        self.wake(pid, self.now);
    }

    /// Ends the oldest subscription.
    pub(super) fn unsubscribe(&mut self, pid: Pid) {
        let own = self.topics.subscriptions.iter_mut().find(|it| it.pid == pid && !it.has_ended);
        let (Some(subscription), process) = (own, &mut self.processes[pid]) else { return };
        subscription.has_ended = true;
        process.endpoint.unsubscribe(process.clock.read(self.now), subscription.id);
        self.coverage.count(Counter::Unsubscribed);
        self.wake(pid, self.now);
    }

    /// The share of topics in a turn. A reader can unblock a publisher on its own node.
    pub(super) fn use_topics(&mut self, pid: Pid) -> Verdict {
        self.read_subscriptions(pid)?;
        self.publish(pid)?;
        self.read_subscriptions(pid)
    }

    fn read_subscriptions(&mut self, pid: Pid) -> Verdict {
        for index in 0..self.topics.subscriptions.len() {
            while let (it, process) =
                (&mut self.topics.subscriptions[index], &mut self.processes[pid])
                && it.pid == pid
                && !it.has_ended
            {
                it.is_established = it.is_established || process.endpoint.is_established(it.id);
                if it.reads_at > self.now {
                    let reads_at = it.reads_at;
                    self.wake(pid, reads_at);
                    break;
                }
                let now = process.clock.read(self.now);
                self.coverage
                    .add(Counter::PublishersPaused, process.endpoint.is_behind(it.id).into());
                let Some(delivery) = process.endpoint.poll_subscription(now, it.id) else { break };
                if let Reader::Slow(time) = it.reader {
                    it.reads_at = self.now + time;
                }
                match delivery {
                    Delivery::Message { from, topic, payload, .. } => {
                        self.judge_publication(
                            index,
                            (self.pid(from.id())?, topic_of(&topic)?),
                            &payload,
                        )?;
                    }
                    Delivery::Missed { from, topic: Some(topic), count, lagged, .. } => {
                        self.judge_gap(
                            index,
                            (self.pid(from.id())?, topic_of(&topic)?),
                            count as usize,
                            lagged,
                        )?;
                    }
                    _ => {
                        let name = &self.processes[pid].name;
                        ensure!(
                            !self.topics.forgotten.is_empty(),
                            Topics,
                            "{name} reports a gap without its topic"
                        );
                    }
                }
            }
        }
        Ok(())
    }

    fn judge_publication(
        &mut self,
        subscription: usize,
        key: (Pid, Topic),
        payload: &Bytes,
    ) -> Verdict {
        let (pid, (from, topic)) = (self.topics.subscriptions[subscription].pid, key);
        let is_linked = self.topics.are_linked([pid, from]);
        let Topics { subscriptions, published, .. } = &mut self.topics;
        let (it, name, from) = (
            &mut subscriptions[subscription],
            &self.processes[pid].name,
            &self.processes[from].name,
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
        (stream.earliest, stream.accounted, stream.next) = (index + 1, 0, Some(index + 1));
        self.coverage.count(Counter::Publications);
        Ok(())
    }

    fn judge_gap(
        &mut self,
        subscription: usize,
        key: (Pid, Topic),
        count: usize,
        lagged: bool,
    ) -> Verdict {
        let (pid, (from, topic)) = (self.topics.subscriptions[subscription].pid, key);
        if !self.topics.are_linked([pid, from]) {
            return Ok(());
        }
        let Topics { subscriptions, published, .. } = &mut self.topics;
        let (it, name, from) = (
            &mut subscriptions[subscription],
            &self.processes[pid].name,
            &self.processes[from].name,
        );
        let stream = it.streams.entry(key).or_default();
        let first = stream.earliest + stream.accounted;
        let missed = published.get(&key).and_then(|all| all.get(first..first + count));
        ensure!(
            missed.is_some(),
            Topics,
            "{name} misses {count} messages on {topic} that {from} has not published"
        );
        (stream.accounted, stream.next) =
            (stream.accounted + count, stream.next.map(|next| next + count));
        self.coverage.add(
            if lagged { Counter::PublicationsDropped } else { Counter::PublicationsMissed },
            count as u64,
        );

        let settings = self.scenario.config.topics();
        let longest = published.values().flatten().map(|it| it.payload.len() as u64).max();
        let in_flight =
            self.processes.len() as u64 * (settings.window + longest.unwrap_or(0) + 256);
        let may_overflow =
            it.reader == Reader::Stopped || settings.backlog + in_flight > settings.capacity;
        let first_missed = missed.and_then(<[_]>::first).map(|it| it.at);
        let was_unreachable = first_missed.is_some_and(|at| self.had_outage_since(at));
        ensure!(
            was_unreachable
                || self.may_lock_out
                || lagged && may_overflow
                || self.scenario.prefers_gaps,
            Stability,
            "{name} misses {count} messages of {from} on {topic}, although it is reachable and reads"
        );
        Ok(())
    }

    /// Only a member that has subscribed to a topic is sent its payloads. They may reach its successor.
    pub(super) fn judge_carrier(&mut self, pid: Pid, datagram: &[u8]) -> Verdict {
        if self.topics.published.is_empty() || self.scenario.is_encrypted {
            return Ok(());
        }
        let is_mixed = self.scenario.mixes_topics && changes_topic(datagram);
        self.coverage.add(Counter::MixedBatches, is_mixed.into());
        let node = self.processes[pid].node;
        let is_unwanted = |topic: &Topic| {
            self.topics.subscribers(topic).all(|it| self.processes[it.pid].node != node)
        };
        for topic in TOPICS.into_iter().filter(is_unwanted) {
            let mark = mark(topic);
            ensure!(
                !datagram.windows(mark.len()).any(|bytes| bytes[0] == MARK[0] && *bytes == mark),
                Topics,
                "{} is sent a message on {topic}, to which it has never subscribed",
                self.processes[pid].name
            );
        }
        Ok(())
    }

    /// The faults have ended, so all subscriptions are read at once.
    pub(super) fn resume_subscriptions(&mut self) {
        for it in self.topics.subscriptions.iter_mut() {
            it.reads_at = self.now;
            if let Reader::Slow(time) = &mut it.reader {
                *time = Duration::ZERO;
            }
        }
    }

    /// What shows that the topics have not come to rest.
    pub(super) fn obstacle_of_topics(&self) -> Option<String> {
        let is_running = |pid: Pid| self.processes[pid].state == State::Running;
        let mut outboxes = self.topics.outboxes.iter().filter(|(pid, _)| is_running(**pid));
        if let Some((pid, _)) = outboxes.find(|(_, outbox)| !outbox.bursts.is_empty()) {
            return Some(format!("{} is still publishing", self.processes[*pid].name));
        }
        let mut running =
            self.topics.subscriptions.iter().filter(|it| !it.has_ended && is_running(it.pid));
        running.find_map(|it| {
            let (name, node) = (&self.processes[it.pid].name, &self.processes[it.pid].endpoint);
            if !it.is_established || node.unaware_of(it.id).iter().any(|member| member.is_live()) {
                return Some(format!("a subscription of {name} is not known to all"));
            }
            let is_lacking = |(key, stream): &(&(Pid, Topic), &Stream)| {
                let has_flushed = self.unreachable_until.is_zero()
                    && !self.may_lock_out
                    && self.processes[key.0].endpoint.poll_timeout().is_none()
                    && !self.topics.warned.contains(&key.0);
                (is_running(key.0) || has_flushed)
                    && self.topics.are_linked([it.pid, key.0])
                    && !stream.is_complete(self.topics.published.get(key).map_or(0, Vec::len))
            };
            let ((from, topic), _) = it.streams.iter().find(is_lacking)?;
            Some(format!(
                "{name} has neither had nor missed all messages of {} on {topic}",
                self.processes[*from].name
            ))
        })
    }
}
