//! What a model of `ClusterCheck` may assume about its network: short delays, and links that keep the order.

use super::state::{Flight, State};
use crate::ModelPeer;
use crate::world::Rules;

/// How long messages take, compared with timers; see `ClusterCheck::delays`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum Delays {
    /// A timer can fire at any time, however many messages are still in flight.
    #[default]
    Unlimited,
    /// The delays are [short](Self::Short) from some moment on, as in partial synchrony. Only liveness gains this
    /// assumption, so invariants are still checked with any delay.
    EventuallyShort,
    /// A timer fires only if the network has been empty at least once since the timer was set. So a reply arrives
    /// before its timeout, but the messages of two timers can still cross.
    Short,
}

/// What a model assumes of the network.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Assumptions {
    /// How long a message may take, compared with the timers.
    pub delays: Delays,
    /// Whether the messages between two nodes arrive in the order of sending.
    pub ordered_links: bool,
}

impl Assumptions {
    /// Whether timers wait for an empty network, at least from some moment on.
    pub fn timers_wait(self) -> bool {
        self.delays != Delays::Unlimited
    }

    /// Whether a message can stay in flight for any time without holding up another event. The search without a
    /// bound relies on that.
    pub fn allow_any_delay(self) -> bool {
        self.delays != Delays::Short && !self.ordered_links
    }

    /// Whether the model has all runs that it would have without assumptions, and judges all of them.
    pub fn are_none(self) -> bool {
        self == Self::default()
    }

    /// The assumptions that restrict finite runs.
    pub fn for_safety(self) -> Self {
        match self.delays {
            Delays::EventuallyShort => Self { delays: Delays::Unlimited, ..self },
            Delays::Unlimited | Delays::Short => self,
        }
    }

    /// The assumptions of lockstep rounds. Only their first timers can be early, so both strengths are alike.
    pub fn for_lockstep(self) -> Self {
        if self.timers_wait() { Self { delays: Delays::Short, ..self } } else { self }
    }

    /// An indented line for each assumption.
    pub fn lines(self) -> impl Iterator<Item = String> {
        const RULE: &str = "a timer fires only if the network has been empty since it was set";
        let delays = match self.delays {
            Delays::Unlimited => None,
            Delays::EventuallyShort => {
                Some(format!("  assuming for liveness: from some moment on, {RULE}"))
            }
            Delays::Short => Some(format!("  assuming: {RULE}")),
        };
        let links = self.ordered_links.then(|| "  assuming: each link delivers in order".into());
        delays.into_iter().chain(links)
    }

    /// Sorts the messages of a step. On ordered links, the messages to one receiver keep their order.
    pub(crate) fn sort_sends(self, sends: &mut [(ModelPeer, u32)]) {
        if self.ordered_links { sends.sort_by_key(|(to, _)| *to) } else { sends.sort_unstable() }
    }
}

impl Rules {
    /// Puts a message in flight. On an ordered link, it queues behind the others.
    pub(crate) fn send(&self, state: &mut State, mut flight: Flight) {
        if self.assumptions.ordered_links {
            flight.ticks =
                state.flights.iter().filter(|it| it.shares_link_with(flight)).count() as u16;
        }
        state.send(flight);
    }

    /// Takes a message out of flight. On an ordered link, the messages behind it move up.
    pub(crate) fn remove(&self, state: &mut State, flight: Flight) {
        state.remove(flight);
        if self.assumptions.ordered_links {
            state.flights.iter_mut().filter(|it| it.is_behind(flight)).for_each(|it| it.ticks -= 1);
        }
    }
}
