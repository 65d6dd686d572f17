//! Checks the publisher's side of topics: which subscribers must receive a message, how long a
//! publisher may be blocked, and which subscribers a confirmation must include.

use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_core::cluster::Outcome;
use rumormill_core::cluster::topics::{Overflow, PublicationId};

use super::{Published, TopicOracle, is_sound, mark};
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Confirmation, Quorum, Reader, Topic};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, State};
use crate::stress::sim::workload::NOISE;
use crate::stress::violation::{Verdict, ensure};

impl TopicOracle {
    /// The index of a publisher's next message on a topic, and a payload of at least this length
    /// that identifies the message.
    pub(crate) fn next_message(&self, pid: Pid, topic: Topic, bytes: usize) -> (usize, Bytes) {
        let index = self.published.get(&(pid, topic)).map_or(0, Vec::len);
        let mut payload = [&mark(topic)[..], &index.to_le_bytes()].concat();
        payload.extend_from_slice(&NOISE[..bytes.saturating_sub(payload.len())]);
        (index, payload.into())
    }

    /// Records a publication that a node has accepted.
    pub(crate) fn on_publish(
        &mut self,
        cluster: &Cluster<'_>,
        (pid, topic): (Pid, Topic),
        payload: Bytes,
        confirmed: Option<(PublicationId, Confirmation)>,
    ) {
        let index = self.published.get(&(pid, topic)).map_or(0, Vec::len);
        self.first_audiences.entry(pid).or_insert_with(|| cluster.audiences.of(pid));
        let owed = self.owe(cluster, pid, topic, Some(index));
        if let Some((id, confirmation)) = confirmed {
            let owed = if counts_all(confirmation) { owed } else { Pids::new() };
            self.confirming.insert((pid, id), (topic, index, owed));
        }
        let sequence = self.published.values().map(Vec::len).sum();
        let message = Published { at: cluster.now, sequence, payload, readers: Pids::new() };
        self.published.entry((pid, topic)).or_default().push(message);
    }

    /// Checks that a node was right to refuse a publication for lack of subscribers.
    pub(crate) fn check_no_subscribers(
        &mut self,
        cluster: &Cluster<'_>,
        (pid, topic): (Pid, Topic),
        confirmation: Option<Confirmation>,
    ) -> Verdict {
        cluster.coverage.count(Counter::NoSubscribers);
        ensure!(
            !confirmation.is_some_and(counts_all) || self.owe(cluster, pid, topic, None).is_empty(),
            Confirmation,
            "{} finds no subscriber of {topic}, although one is established",
            cluster.processes[pid].name
        );
        Ok(())
    }

    /// Returns the subscribers of which a publisher must know. An established subscription qualifies
    /// in either of these cases:
    ///
    /// - The subscriber reports that the publisher knows of the subscription.
    /// - No member has ever been unreachable, and the publisher must know of the subscribing
    ///   member.
    ///
    /// If `index` is given, also records which subscriptions must get or report all messages from
    /// that index on. These include the subscriptions of which the publisher does not know.
    fn owe(
        &mut self,
        cluster: &Cluster<'_>,
        publisher: Pid,
        topic: Topic,
        index: Option<usize>,
    ) -> Pids {
        let (id, mut owed) = (cluster.processes[publisher].id(), Pids::new());
        let is_sound = is_sound(cluster);
        let Self { subscriptions, forgotten, .. } = self;
        for it in subscriptions.iter_mut().filter(|it| it.topics.contains(&topic)) {
            let (subscriber, stream) =
                (&cluster.processes[it.pid], it.streams.entry((publisher, topic)).or_default());
            let is_aware = || {
                subscriber.endpoint.member(id).is_some_and(|member| member.is_live())
                    && subscriber.endpoint.unaware_of(it.id).iter().all(|member| member.id() != id)
            };
            let is_listed = || is_sound && cluster.audiences.of(publisher).contains(&it.pid);
            if !it.is_established || it.has_ended || subscriber.state != State::Running {
                continue;
            }
            let is_linked = !forgotten.contains(&it.pid) && !forgotten.contains(&publisher);
            stream.is_known = is_linked && (stream.is_known || is_listed() || is_aware());
            stream.first_owed = stream.first_owed.or(index);
            owed.extend(stream.is_known.then_some(it.pid));
        }
        owed
    }

    /// Checks that a publisher is not blocked for too long. Without faults, only a slow or stopped
    /// subscriber of the same topic may delay it.
    pub(crate) fn check_blocked(
        &self,
        cluster: &Cluster<'_>,
        pid: Pid,
        topic: Topic,
        waited: Duration,
    ) -> Verdict {
        let (since, config) = (cluster.now - waited, &cluster.scenario.config);
        let readers = || self.subscribers(topic).map(|it| it.reader);
        let stopped = readers().filter(|reader| *reader == Reader::Stopped).count() as u32;
        ensure!(
            !cluster.was_reachable(since)
                || waited
                    <= (config.stall_timeout + 2 * config.gossip_interval) * stopped
                        + config.probe_interval()
                || readers().any(|reader| matches!(reader, Reader::Slow(_))),
            Progress,
            "{} has waited for {waited:.1?} to publish to {topic}, of which no subscriber is slow",
            cluster.processes[pid].name
        );
        Ok(())
    }

    /// Checks the outcome of a confirmed publication. A slow or stopped subscriber is assumed to
    /// have the message, since the message may be waiting unread in its queue.
    pub(crate) fn check_publication_outcome(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        id: PublicationId,
        outcome: &Outcome<SocketPeer>,
    ) -> Verdict {
        let (topic, index, owed) = self.confirming.remove(&(pid, id)).expect("it has one outcome");
        let mut holders = self.published[&(pid, topic)][index].readers.clone();
        holders.extend(
            self.subscribers(topic).filter(|it| it.reader != Reader::Prompt).map(|it| it.pid),
        );
        let (name, have) = (&cluster.processes[pid].name, outcome.reach().have as usize);
        ensure!(
            have <= holders.len(),
            Acknowledgement,
            "{name} counts {have} subscribers for message {index} on {topic}, but {} have it",
            holders.len()
        );
        if let Outcome::Met(_) = outcome {
            cluster.coverage.count(Counter::PublicationMet);
            let is_replaced = |it: &&Pid| cluster.processes[**it].state != State::Running;
            let lacking = owed.difference(&holders).find(|it| !is_replaced(it));
            let lacking = lacking.map(|it| &cluster.processes[*it].name[..]).unwrap_or_default();
            ensure!(
                lacking.is_empty(),
                Confirmation,
                "{name} reports Met, but {lacking} lacks message {index} on {topic}"
            );
        }
        Ok(())
    }
}

/// Checks that a publisher which is blocked has chosen to wait.
pub(crate) fn check_overflow(
    cluster: &Cluster<'_>,
    pid: Pid,
    topic: Topic,
    overflow: Overflow,
) -> Verdict {
    ensure!(
        overflow == Overflow::Wait,
        Progress,
        "{} has to wait with a message to {topic} that may be dropped",
        cluster.processes[pid].name
    );
    Ok(())
}

fn counts_all(confirmation: Confirmation) -> bool {
    confirmation.by == Quorum::All { percent: 100 }
}
