//! Limits how many shards are out of service at once while they move to other nodes.
//!
//! Before a shard moves, the application *releases* it: it stops serving the shard, and serialises
//! its state. The state then goes to the shard's new owner, the *receiver*. A *window* limits the
//! unacknowledged bytes per receiver.
//!
//! Nobody serves a released shard, so its state should not queue behind other states. But the size
//! of a state is known only after its release. So a node begins with one release per receiver, and
//! then allows as many as it expects to fit into the window.
//!
//! If the application is slow to release a shard, the link sits idle. So while further shards wait,
//! a timer starts one more release per [`Settings::stagger`]. Each expiry of that timer is called a
//! *stagger*.
//!
//! All receivers share this node's uplink, on which an established transfer can starve a new one.
//! So states that fill a whole window go to one receiver at a time. One lagging receiver must not
//! block the rest, though. A further receiver is therefore admitted in either of two cases:
//!
//! - No shard has been released for five staggers.
//! - No state was being sent at two staggers in a row.

use core::mem;

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

use super::{Cx, Settings, Timer};

/// The number of staggers without a release after which a further receiver is admitted.
const STAGGERS: u8 = 5;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Pacing {
    /// The expected size of the next state, in bytes; at least 1.
    expected: u32,
    /// The maximum number of concurrent receivers of large states.
    receivers: u32,
    /// The number of staggers since the latest completed release, modulo `STAGGERS`.
    staggers: u8,
    /// Whether no state was being sent at the latest stagger.
    was_idle: bool,
    /// Whether [`Timer::Stagger`] is armed.
    is_armed: bool,
}

impl Pacing {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            expected: settings.window,
            receivers: 1,
            staggers: 0,
            was_idle: false,
            is_armed: false,
        }
    }

    /// The number of concurrent releases per receiver.
    pub(super) fn limit(&self, settings: &Settings) -> u32 {
        (settings.window / self.expected).clamp(1, settings.releases)
    }

    /// Whether a further receiver may get a shard while this many receivers are busy.
    pub(super) fn admits(&self, settings: &Settings, busy_receivers: usize) -> bool {
        self.expected < settings.window || busy_receivers < self.receivers as usize
    }

    /// Records the size of a state. The estimate rises at once but falls gradually, since a few
    /// small states do not show that the next states are small.
    pub(super) fn observe(&mut self, bytes: u32) {
        self.expected = bytes.max(self.expected - self.expected / 4);
        self.staggers = 0;
    }

    pub(super) fn on_timer(&mut self, is_idle: bool) {
        self.is_armed = false;
        self.staggers = (self.staggers + 1) % STAGGERS;
        let stays_idle = mem::replace(&mut self.was_idle, is_idle) && is_idle;
        self.receivers += u32::from(self.staggers == 0 || stays_idle);
    }

    /// Keeps the timer armed while a limit holds back a release.
    pub(super) fn set_throttled<P: Peer>(
        &mut self,
        context: &mut Cx<'_, P>,
        settings: &Settings,
        is_throttled: bool,
    ) {
        match (mem::replace(&mut self.is_armed, is_throttled), is_throttled) {
            (false, true) => context.set_timer(settings.stagger, Timer::Stagger),
            (true, false) => context.cancel_timer(Timer::Stagger),
            _ => {}
        }
    }
}
