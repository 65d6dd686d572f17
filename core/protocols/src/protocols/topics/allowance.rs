//! Decides whether a publisher may run ahead of the subscribers that hold up a topic.
//!
//! A subscriber *holds up* a topic if its send window is full, or if it has paused the topic. The
//! publisher may then queue up to the *allowance* in that subscriber's [backlog](super::lagging),
//! but only if at least half of the other subscribers keep up. Otherwise the publisher is simply
//! too fast, and a queue would help nobody.
//!
//! Recent subscribers of other topics also count among these other subscribers, because an
//! application often publishes all of its topics in one loop. A member is *recent* until
//! `Settings::capacity` bytes have been published since the last message for that member. The limit
//! is not a time, so a member stays recent while the application's loop is blocked.
//!
//! If all subscribers of one topic lag, they get allowances as long as the recent subscribers of
//! other topics keep up. But if ten or more responsive subscribers share that topic, the publisher
//! assumes that its own link is the limit, and waits.

use alloc::vec::Vec;

use rumormill_contract::Peer;

use crate::protocols::topics::Topics;
use crate::protocols::topics::link::Link;
use crate::protocols::topics::outbox::ACKS_PER_WINDOW;

/// The maximum number of recent subscribers that one decision examines.
const SAMPLE: usize = 64;

impl<P: Peer> Topics<P> {
    /// Whether the publisher may continue although some subscribers hold up this topic.
    pub(super) fn may_run_ahead(&self, topic: &[u8]) -> bool {
        let mut subscribers = Vec::new();
        self.find_subscribers(topic, &mut subscribers);
        let links = subscribers.iter().map(|peer| (*peer, &self.links[peer]));
        let (holding, others): (Vec<_>, Vec<_>) = links
            .filter(|(_, it)| !it.is_stalled)
            .partition(|(peer, it)| self.is_full(*peer, it) || it.has_paused(topic));
        let new =
            || holding.iter().filter(|(peer, _)| !self.backlogs.contains(*peer)).map(|it| it.1);
        // In a burst, healthy readers pause briefly, and healthy relays fill their children's
        // windows. A backlog would take these members out of their relay tree.
        let is_transient =
            |it: &Link| it.is_in_transit() || it.has_paused(topic) && !it.has_slow_reader;
        if !holding.iter().all(|(peer, _)| self.backlogs.has_room(*peer, self.settings.allowance))
            || new().any(is_transient)
            || self.could_reorder(topic)
        {
            return false;
        }

        // A subscriber keeps up if it uses only a fraction of its window. That fraction shrinks from
        // a half to a quarter as more members lag, which leaves more bandwidth for those members.
        let parts = ACKS_PER_WINDOW.min(1 + holding.len() as u64);
        let keeps_up = |it: &Link| it.outbox.is_below(parts, &self.settings);
        let prompt = others.iter().filter(|it| keeps_up(it.1)).count();
        let answering = others.len() + new().filter(|it| !it.is_silent()).count();
        let are_enough = |prompt: usize, answering| {
            2 * prompt >= answering && (prompt > 0 || new().next().is_none())
        };
        if are_enough(prompt, answering) {
            return true;
        }

        // Consult the subscribers of other topics only if this topic has few subscribers. If many
        // subscribers lag, the publisher's own link is the bottleneck, although subscribers of
        // quiet topics would still seem to keep up.
        let is_small = answering <= self.settings.fanout.pow(2);
        let recent = || self.recent_besides(&subscribers);
        let also_prompt = || recent().filter(|it| keeps_up(it) && it.paused.is_empty()).count();
        is_small && are_enough(prompt + also_prompt(), answering + recent().count())
    }

    /// Whether a member has paused this topic, but also reads it through a pattern that is not paused.
    /// Later messages on that pattern's other topics would overtake a message in the backlog.
    fn could_reorder(&self, topic: &[u8]) -> bool {
        let mut found = false;
        self.remote.visit(topic, &mut |(peer, id)| {
            let link = &self.links[peer];
            let is_paused = link.paused.keys().any(|it| link.table.get(it) == link.table.get(id));
            found |= !link.is_stalled && !is_paused && link.has_paused(topic);
        });
        found
    }

    /// Returns the links to recent subscribers that are responsive and have no backlog. Excludes
    /// `members`, which must be sorted.
    fn recent_besides(&self, members: &[P]) -> impl Iterator<Item = &Link> {
        let counts = |it: &&P| members.binary_search(it).is_err() && !self.backlogs.contains(**it);
        let links = self.recent.iter().filter(counts).map(|peer| &self.links[peer]);
        links.filter(|it| !it.is_silent()).take(SAMPLE)
    }

    pub(super) fn expire_recent(&mut self) {
        self.recent.retain(|peer| {
            let link = self.links.get_mut(peer).expect("a forgotten member is not recent");
            link.served_at.take_if(|at| self.volume - *at > self.settings.capacity).is_none()
        });
    }
}
