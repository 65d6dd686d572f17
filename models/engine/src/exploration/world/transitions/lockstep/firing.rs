//! The order in which a real node fires its timers: by deadline, and then in the order of arming. A timer that
//! was set at the start has jitter, so it fires at a uniformly random moment before its deadline.

use rumormill_contract::{Bias, Randomness};

use crate::lists::shuffle;
use crate::world::nodes::local::Deadline;

/// Draws the order of a round's timers, which are given by their deadlines and interned keys.
///
/// Time advances from one deadline to the next. A coin decides for each timer with jitter whether it fires in that
/// interval, given that it has not fired before. All orders within the interval are equally likely.
pub(super) fn draw_order(timers: &[(Deadline, u32)], random: &mut dyn Randomness) -> Vec<u32> {
    let mut waiting = timers.to_vec();
    waiting.sort_unstable();
    let mut order = Vec::new();
    let mut now = 0;
    while let Some(&(Deadline { tick: next, .. }, _)) = waiting.first() {
        let is_early = |(deadline, _): &mut (Deadline, u32)| {
            let share =
                || Bias::new(next - now, deadline.tick - now).expect("`next` is the earliest");
            deadline.rank.is_none() && share().happens(random)
        };
        let mut early = Vec::from_iter(waiting.extract_if(.., is_early));
        shuffle(&mut early, |outcomes| random.below(outcomes));
        let punctual = waiting.extract_if(.., |(deadline, _)| deadline.tick == next);
        order.extend(early.into_iter().chain(punctual).map(|(_, timer)| timer));
        now = next;
    }
    order
}
