//! The order in which a real node fires its timers: by deadline, and then in the order of arming. A timer that
//! was set at the start has jitter, so it fires at a uniformly random moment before its deadline.

use rumormill_contract::{Bias, Randomness, Ticks};

use crate::durations::Span;
use crate::lists::shuffle;
use crate::world::nodes::local::Deadline;

/// A timer whose tick is known. Timers without jitter fire in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Due {
    tick: u32,
    rank: Option<u8>,
    timer: u32,
}

/// Draws the order of a round's timers, which are given by their deadlines and interned keys.
///
/// Time advances from one deadline to the next. A coin decides for each timer with jitter whether it fires in that
/// interval, given that it has not fired before. All orders within the interval are equally likely.
pub(super) fn draw_order(timers: &[(Deadline, u32)], random: &mut dyn Randomness) -> Vec<u32> {
    let mut waiting = draw_ticks(timers, random);
    waiting.sort_unstable();
    let mut order = Vec::new();
    let mut now = 0;
    while let Some(&Due { tick: next, .. }) = waiting.first() {
        let is_early = |due: &mut Due| {
            let share = || Bias::new(next - now, due.tick - now).expect("`next` is the earliest");
            due.rank.is_none() && share().happens(random)
        };
        let mut early = Vec::from_iter(waiting.extract_if(.., is_early));
        shuffle(&mut early, |outcomes| random.below(outcomes));
        let punctual = waiting.extract_if(.., |due| due.tick == next);
        order.extend(early.into_iter().chain(punctual).map(|due| due.timer));
        now = next;
    }
    order
}

/// Draws the tick of each timer that can race with another. For the other timers, any tick gives the same order.
fn draw_ticks(timers: &[(Deadline, u32)], random: &mut dyn Randomness) -> Vec<Due> {
    let draw = |&(deadline, timer): &(Deadline, u32)| {
        let mut others = timers.iter().filter(|other| other.1 != timer);
        let races = others.any(|other| moments(other.0).overlaps(moments(deadline)));
        let Ticks(tick) = if races { deadline.ticks.draw(random) } else { deadline.ticks.longest };
        Due { tick, rank: deadline.rank, timer }
    };
    timers.iter().map(draw).collect()
}

/// The moments at which a timer can fire.
fn moments(Deadline { ticks, rank }: Deadline) -> Span {
    if rank.is_some() { ticks } else { Span { shortest: Ticks(0), ..ticks } }
}
