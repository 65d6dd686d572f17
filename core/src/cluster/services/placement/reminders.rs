//! Speeds up a *check*, in which an owner asks all participants whether they have its missing shards.
//!
//! A check needs two answers from every participant, so one lossy member delays all owners. The
//! answers travel on the reliable path, whose retransmissions back off to a second under heavy loss.
//! So if only a few answers are missing, the asker also sends *reminders*: copies of its request in
//! plain datagrams, at a steady rate. A participant that is asked again copies its answer likewise.
//!
//! To the handover protocol, these copies are duplicates that the network could have made.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::handover::{Envelope, Handover, Leg, Message, Pass};

const INTERVAL: Duration = Duration::from_millis(150);

/// Reminders bypass congestion control, so they end this long after the first request of a pass.
const TIMEOUT: Duration = Duration::from_secs(10);

/// If more participants are silent, the cause is not the loss of a single member.
const MAX_SILENT: usize = 3;

#[derive(Default)]
pub(super) struct Reminders {
    asking: Option<Asking>,
    /// The latest pass in which this node has answered each asker.
    answered: BTreeMap<SocketPeer, Pass>,
}

/// The current pass of this node's check.
struct Asking {
    pass: Pass,
    request: Message,
    silent: BTreeSet<SocketPeer>,
    due_at: Duration,
    ends_at: Duration,
}

impl Reminders {
    /// Records a request of this node's check, whatever its route.
    pub(super) fn on_send(&mut self, now: Duration, hop: SocketPeer, sent: &Envelope<SocketPeer>) {
        let Message::Check { pass, .. } = sent.message else { return };
        let to = match sent.leg {
            Leg::Direct => hop,
            Leg::To(to) => to,
            Leg::From(_) => return,
        };
        self.asking.take_if(|it| it.pass != pass);
        let asking = self.asking.get_or_insert_with(|| Asking {
            pass,
            request: sent.message.clone(),
            silent: BTreeSet::new(),
            due_at: now + INTERVAL,
            ends_at: now + TIMEOUT,
        });
        asking.silent.insert(to);
    }

    /// Records an answer of this node, and returns whether to copy it. An answer that names shards
    /// is never copied, since it may not fit into a datagram.
    pub(super) fn repeats_answer(&mut self, to: SocketPeer, sent: &Envelope<SocketPeer>) -> bool {
        let (Message::Checked(pass, answer), Leg::Direct) = (&sent.message, sent.leg) else {
            return false;
        };
        answer.shards.is_empty() && self.answered.insert(to, *pass) == Some(*pass)
    }

    pub(super) fn on_message(&mut self, from: SocketPeer, message: &Message) {
        if let (Some(asking), Message::Checked(pass, _)) = (&mut self.asking, message)
            && asking.pass == *pass
        {
            asking.silent.remove(&from);
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        let asking = self.asking.as_ref()?;
        (!asking.silent.is_empty() && asking.due_at < asking.ends_at).then_some(asking.due_at)
    }

    /// Returns the reminder that is due, with its recipients.
    pub(super) fn poll(
        &mut self,
        now: Duration,
        machine: &Handover<SocketPeer>,
    ) -> Option<(Vec<SocketPeer>, Message)> {
        self.deadline().filter(|at| *at <= now)?;
        let asking = self.asking.as_mut()?;
        asking.due_at = now + INTERVAL;
        asking.silent = &asking.silent & &machine.awaited();
        let is_nearly_done = (1..=MAX_SILENT).contains(&asking.silent.len());
        is_nearly_done.then(|| (asking.silent.iter().copied().collect(), asking.request.clone()))
    }
}
