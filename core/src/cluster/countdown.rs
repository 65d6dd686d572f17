//! Counts the acknowledgements of a write or a publication, up to its outcome.

use alloc::collections::BTreeSet;
use core::time::Duration;

use super::confirm::Audience;
use super::view::View;
use crate::SocketPeer;
use crate::reach::{Millionths, Outcome, Reach};

pub(super) struct Countdown {
    recipients: u32,
    pub(super) needed: u32,
    pub(super) excluded: u32,
    silent: BTreeSet<SocketPeer>,
    /// The silent recipients that will not acknowledge.
    unable: BTreeSet<SocketPeer>,
    pub(super) sent: Duration,
    pub(super) until: Duration,
}

impl Countdown {
    pub(super) fn new(audience: Audience, now: Duration, timeout: Duration) -> Self {
        let recipients = audience.members.len() as u32;
        Self {
            recipients,
            needed: audience.share.of(recipients),
            excluded: audience.excluded,
            silent: audience.members.into_iter().collect(),
            unable: BTreeSet::new(),
            sent: now,
            until: now.saturating_add(timeout),
        }
    }

    pub(super) fn acknowledge(&mut self, member: SocketPeer) {
        self.silent.remove(&member);
        self.unable.remove(&member);
    }

    pub(super) fn give_up(&mut self, member: SocketPeer) {
        self.unable.extend(self.silent.get(&member));
    }

    pub(super) fn have(&self) -> u32 {
        self.recipients - self.silent.len() as u32
    }

    /// Whether the requirement is met, or no acknowledgement is left to wait for.
    pub(super) fn is_decided(&self) -> bool {
        self.have() >= self.needed || self.silent.len() == self.unable.len()
    }

    pub(super) fn awaited(&self) -> impl Iterator<Item = SocketPeer> {
        self.silent.difference(&self.unable).copied()
    }

    /// How many recipients may still acknowledge.
    pub(super) fn expected(&self, view: &View) -> u32 {
        self.awaited().filter(|id| view.is_live(*id)).count() as u32
    }

    pub(super) fn outcome(&self, view: &View) -> Outcome<SocketPeer> {
        let (have, silent) = (self.have(), self.silent.iter().copied().collect());
        let reach = Reach { have, of: self.recipients, doubt: Millionths::ZERO, silent };
        match have {
            _ if have >= self.needed => Outcome::Met(reach),
            _ if have + self.expected(view) < self.needed => Outcome::Missed(reach),
            _ => Outcome::Open(reach),
        }
    }
}
