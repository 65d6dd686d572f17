//! The part of each participant: it sends its probes, and counts those of the others.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::wire::DEFAULT_MAX_DATAGRAM;

use crate::cluster::context::Cx;
use crate::transport::frame::Frame;
use crate::transport::frame::reachability::{Control, MAX_PARTICIPANTS, Message, Tally, TestId};

/// The number of short probes for each link.
pub(super) const SHORT: u8 = 36;

/// The number of long probes for each link. With 64 participants, a member then sends about 1 Mbit/s.
pub(super) const LONG: u8 = 4;

const ROUNDS: u8 = SHORT + LONG;
const ROUND: Duration = Duration::from_millis(100);

/// The time from a `Start` until the last probe.
pub(super) const PROBING: Duration = ROUND.saturating_mul(ROUNDS as u32);

/// The time after which a participant forgets a test. The asker has given up by then.
const MEMORY: Duration = Duration::from_secs(12);

/// The most bytes of a probe besides its padding: two tags, the test and the round.
const PROBE_HEAD: usize = 13;

#[derive(Default)]
pub(super) struct Prober {
    run: Option<Run>,
}

/// This node's part in one test. It begins with the `Start`, or with an earlier probe of another participant.
struct Run {
    test: TestId,
    expires_at: Duration,
    /// The participants, each of which is `None` unless this node probes it. Empty before the `Start`.
    targets: Vec<Option<SocketPeer>>,
    /// When each round was sent.
    rounds: Vec<Duration>,
    heard: BTreeMap<SocketPeer, Heard>,
    is_fetched: bool,
}

#[derive(Clone, Copy, Default)]
struct Heard {
    /// One bit for each round whose probe has arrived, so that a duplicate counts once.
    rounds: u64,
    tally: Tally,
}

impl Prober {
    pub(super) fn deadline(&self) -> Option<Duration> {
        self.run.as_ref().map(|run| run.next_round_at().unwrap_or(run.expires_at))
    }

    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.run.take_if(|run| run.expires_at <= cx.now);
        if let Some(run) = &mut self.run
            && run.next_round_at().is_some_and(|at| at <= cx.now)
        {
            run.send_round(cx);
        }
    }

    pub(super) fn on_start(
        &mut self,
        cx: &mut Cx<'_>,
        test: TestId,
        participants: Vec<SocketPeer>,
    ) -> Control {
        let Some(run) = self.join(cx.now, test) else { return Control::Busy };
        if run.targets.is_empty() {
            let is_target = |id: &SocketPeer| *id != cx.view.id() && cx.view.serves(*id);
            run.targets = participants.into_iter().map(|id| Some(id).filter(is_target)).collect();
            run.expires_at = cx.now + MEMORY;
            run.send_round(cx);
        }
        Control::Started
    }

    /// Returns no report before the last round, since the others could not have received all probes.
    pub(super) fn on_fetch(&mut self, test: TestId) -> Option<Control> {
        let run =
            self.run.as_mut().filter(|it| it.test == test && it.rounds.len() == ROUNDS.into())?;
        run.is_fetched = true;
        let tally = |id| run.heard.get(&id).copied().unwrap_or_default().tally;
        Some(Control::Report(run.targets.iter().map(|id| id.map(tally)).collect()))
    }

    pub(super) fn on_probe(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        test: TestId,
        round: u8,
        is_long: bool,
    ) {
        let run = self.join(cx.now, test).filter(|_| round < ROUNDS);
        let Some(heard) = run.and_then(|run| run.heard_from(from)) else { return };
        if heard.rounds & 1 << round != 0 {
            return;
        }
        heard.rounds |= 1 << round;
        if is_long {
            heard.tally.long += 1;
        } else {
            heard.tally.short += 1;
            cx.send(&[from], Frame::Reachability(Message::Echo { test, round }));
        }
    }

    pub(super) fn on_echo(&mut self, now: Duration, from: SocketPeer, test: TestId, round: u8) {
        let Some(run) = self.run.as_mut().filter(|it| it.test == test) else { return };
        if let Some(&sent) = run.rounds.get(usize::from(round))
            && let Some(Heard { tally, .. }) = run.heard_from(from)
        {
            tally.rtt = tally.rtt.into_iter().chain([now - sent]).min();
        }
    }

    /// The run of this test. Returns `None` while the node takes part in another test.
    fn join(&mut self, now: Duration, test: TestId) -> Option<&mut Run> {
        self.run.take_if(|run| run.test != test && (run.targets.is_empty() || run.is_fetched));
        let run = self.run.get_or_insert_with(|| Run {
            test,
            expires_at: now + MEMORY,
            targets: Vec::new(),
            rounds: Vec::new(),
            heard: BTreeMap::new(),
            is_fetched: false,
        });
        (run.test == test).then_some(run)
    }
}

impl Run {
    fn next_round_at(&self) -> Option<Duration> {
        let first = self.rounds.first().filter(|_| self.rounds.len() < ROUNDS.into())?;
        Some(*first + ROUND * self.rounds.len() as u32)
    }

    fn send_round(&mut self, cx: &mut Cx<'_>) {
        let round = self.rounds.len();
        self.rounds.push(cx.now);
        // Over TCP, packets can be very long, and their length says nothing about the link.
        let limit = cx.transport.paths.limit;
        let longest =
            if cx.view.config.short_segments { limit.min(DEFAULT_MAX_DATAGRAM) } else { limit };
        for (index, target) in self.targets.iter().flatten().enumerate() {
            // The targets take turns, so that the long probes make no burst.
            let is_long = (round + index).is_multiple_of((ROUNDS / LONG).into());
            let padding = if is_long { longest - PROBE_HEAD } else { 0 };
            let probe = Message::Probe { test: self.test, round: round as u8, padding };
            cx.send(&[*target], Frame::Reachability(probe));
        }
    }

    fn heard_from(&mut self, id: SocketPeer) -> Option<&mut Heard> {
        let fits = self.heard.len() < MAX_PARTICIPANTS || self.heard.contains_key(&id);
        fits.then(|| self.heard.entry(id).or_default())
    }
}
