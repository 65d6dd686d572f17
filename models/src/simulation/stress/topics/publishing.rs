//! What applications publish, whom they owe it to, and the judgement of their confirmations.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::SocketPeer;
use rumormill_core::cluster::topics::PublicationId;
use rumormill_core::cluster::{Outcome, ServiceError};

use super::{Published, Topics, mark, overflow};
use crate::simulation::stress::application::{TIMEOUT, requirement};
use crate::simulation::stress::audience::Pids;
use crate::simulation::stress::coverage::Counter;
use crate::simulation::stress::process::{Pid, State};
use crate::simulation::stress::scenario::{Burst, Quorum, Reader, TOPICS, Topic};
use crate::simulation::stress::violation::{Failure, Verdict, ensure};
use crate::simulation::stress::world::World;

/// What a process still wants to publish, and since when the first message has waited.
#[derive(Default)]
pub(super) struct Outbox {
    pub(super) bursts: VecDeque<(Topic, Burst)>,
    since: Option<Duration>,
    /// When a burst that trickles goes on.
    resumes_at: Duration,
}

impl World<'_> {
    pub(in crate::simulation::stress) fn enqueue_publications(
        &mut self,
        pid: Pid,
        topic: Topic,
        burst: Burst,
    ) {
        self.topics.outboxes.entry(pid).or_default().bursts.push_back((topic, burst));
        self.wake(pid, self.now);
    }

    /// Publishes until the node refuses.
    pub(super) fn publish(&mut self, pid: Pid) -> Verdict {
        while self.processes[pid].state == State::Running
            && let Some(&(topic, burst)) =
                self.topics.outboxes.get(&pid).and_then(|it| it.bursts.front())
        {
            let resumes_at = self.topics.outboxes[&pid].resumes_at;
            if resumes_at > self.now {
                self.wake(pid, resumes_at);
                break;
            }
            let result = self.try_publish(pid, topic, burst)?;
            let Outbox { bursts, since, resumes_at } =
                self.topics.outboxes.get_mut(&pid).expect("it has a message");
            let waited = self.now - *since.get_or_insert(self.now);
            match result {
                Err(ServiceError::Blocked | ServiceError::UnknownSubscriptions(_))
                    if burst.confirmation.is_none() =>
                {
                    self.coverage.add(Counter::PublicationBlocked, waited.is_zero().into());
                    return self.judge_blocked(pid, topic, waited);
                }
                Err(error) if error.is_transient() && burst.confirmation.is_none() => {
                    *since = None;
                    break;
                }
                Err(error) if error.is_transient() && waited < TIMEOUT => break,
                _ => *since = None,
            }
            bursts[0].1.count -= 1;
            if self.scenario.mixes_topics && !burst.count.is_multiple_of(4) {
                let mut following = TOPICS.into_iter().skip_while(|it| *it != topic);
                bursts[0].0 = following.nth(1).unwrap_or(TOPICS[0]);
            }
            if self.scenario.trickles && burst.count.is_multiple_of(2) {
                *resumes_at = self.now + Duration::from_millis(1);
            }
            bursts.pop_front_if(|(_, burst)| burst.count == 0 || result.is_err());
        }
        Ok(())
    }

    fn try_publish(
        &mut self,
        pid: Pid,
        topic: Topic,
        burst: Burst,
    ) -> Result<Result<(), ServiceError>, Failure> {
        let index = self.topics.published.get(&(pid, topic)).map_or(0, Vec::len);
        let mut payload = [&mark(topic)[..], &index.to_le_bytes()].concat();
        payload.extend_from_slice(&self.noise[..burst.bytes.saturating_sub(payload.len())]);
        let (payload, process) = (Bytes::from(payload), &mut self.processes[pid]);
        let (node, now) = (&mut process.endpoint, process.clock.read(self.now));
        let overflow = overflow(self.scenario.prefers_gaps && index % 16 < 15);
        let result = match burst.confirmation {
            Some(it) => node
                .publish_confirmed_with(now, topic, payload.clone(), &requirement(it), overflow)
                .map(Some),
            None => node.publish_with(now, topic, payload.clone(), overflow).map(|_| None),
        };
        let counts_all = burst.confirmation.is_some_and(|it| it.by == Quorum::All { percent: 100 });
        if result == Err(ServiceError::NoSubscribers) {
            self.coverage.count(Counter::NoSubscribers);
            ensure!(
                !counts_all || self.owe(pid, topic, None).is_empty(),
                Confirmation,
                "{} finds no subscriber of {topic}, although one is established",
                self.processes[pid].name
            );
        }
        Ok(result.map(|confirmed| {
            let owed = self.owe(pid, topic, Some(index));
            let owed = if counts_all { owed } else { Pids::new() };
            self.topics.confirming.extend(confirmed.map(|id| ((pid, id), (topic, index, owed))));
            let message = Published { at: self.now, payload, readers: Pids::new() };
            self.topics.published.entry((pid, topic)).or_default().push(message);
        }))
    }

    /// The subscribers that have to get the next message of a publisher, which has this index.
    ///
    /// Those are the ones that report the publisher as aware of them. If all members have always been
    /// reachable, they are all that are established.
    fn owe(&mut self, publisher: Pid, topic: Topic, index: Option<usize>) -> Pids {
        let (id, mut owed) = (self.processes[publisher].id(), Pids::new());
        let is_sound =
            self.unreachable_until.is_zero() && !self.may_lock_out && !self.audiences.is_split;
        let Topics { subscriptions, forgotten, .. } = &mut self.topics;
        for it in subscriptions.iter_mut().filter(|it| it.topics.contains(&topic)) {
            let (subscriber, stream) =
                (&self.processes[it.pid], it.streams.entry((publisher, topic)).or_default());
            let is_aware = || {
                subscriber.endpoint.member(id).is_some_and(|member| member.is_live())
                    && subscriber.endpoint.unaware_of(it.id).iter().all(|member| member.id() != id)
            };
            let is_listed = || is_sound && self.audiences.of(publisher).contains(&it.pid);
            if it.is_established
                && !it.has_ended
                && subscriber.state == State::Running
                && !forgotten.contains(&it.pid)
                && !forgotten.contains(&publisher)
                && (stream.first_owed.is_some() || is_listed() || is_aware())
            {
                stream.first_owed = stream.first_owed.or(index);
                owed.insert(it.pid);
            }
        }
        owed
    }

    /// On a calm network, only a subscription to the same topic holds up a publisher for long.
    fn judge_blocked(&self, pid: Pid, topic: Topic, waited: Duration) -> Verdict {
        let (since, config) = (self.now - waited, &self.scenario.config);
        let readers = || self.topics.subscribers(topic).map(|it| it.reader);
        let stopped = readers().filter(|reader| *reader == Reader::Stopped).count() as u32;
        ensure!(
            !self.was_reachable(since)
                || waited
                    <= (config.stall_timeout + 2 * config.gossip_interval) * stopped
                        + config.probe_interval()
                || readers().any(|reader| matches!(reader, Reader::Slow(_))),
            Progress,
            "{} has waited for {waited:.1?} to publish to {topic}, of which no subscriber is slow",
            self.processes[pid].name
        );
        Ok(())
    }

    /// A subscription that is not read at once may have the message in its queue.
    pub(in crate::simulation::stress) fn judge_publication_outcome(
        &mut self,
        pid: Pid,
        id: PublicationId,
        outcome: &Outcome<SocketPeer>,
    ) -> Verdict {
        let (topic, index, owed) =
            self.topics.confirming.remove(&(pid, id)).expect("it has one outcome");
        let mut holders = self.topics.published[&(pid, topic)][index].readers.clone();
        holders.extend(
            self.topics
                .subscribers(topic)
                .filter(|it| it.reader != Reader::Prompt)
                .map(|it| it.pid),
        );
        let (name, have) = (&self.processes[pid].name, outcome.reach().have as usize);
        ensure!(
            have <= holders.len(),
            Acknowledgement,
            "{name} counts {have} subscribers for message {index} on {topic}, but {} have it",
            holders.len()
        );
        if let Outcome::Met(_) = outcome {
            self.coverage.count(Counter::PublicationMet);
            let is_replaced = |it: &&Pid| self.processes[**it].state != State::Running;
            let lacking = owed.difference(&holders).find(|it| !is_replaced(it));
            let lacking = lacking.map(|it| &self.processes[*it].name[..]).unwrap_or_default();
            ensure!(
                lacking.is_empty(),
                Confirmation,
                "{name} reports Met, but {lacking} lacks message {index} on {topic}"
            );
        }
        Ok(())
    }
}
