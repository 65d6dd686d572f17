//! Trickle (RFC 6206) with k = 1 spreads the newest version quickly, and costs little while all nodes agree. This
//! program checks it, computes its exact delay, and simulates its cost among 1,000 nodes.

use rumormill::models::ClusterCheck;
use rumormill::{Bias, Context, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

const SHORTEST: u32 = 100;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Trickle {
    version: u8,
    interval: u32,
    longest: u32,
    /// Whether a peer has sent the same version in this interval.
    is_suppressed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer {
    Transmit,
    IntervalEnds,
}

impl Trickle {
    fn new(doublings: u8) -> Self {
        let longest = SHORTEST << doublings;
        Self { version: 0, interval: longest, longest, is_suppressed: false }
    }

    fn begin<P: Peer>(&mut self, context: &mut Context<'_, P, Self>, interval: u32) {
        self.interval = interval.min(self.longest);
        self.is_suppressed = false;
        let second_half = Ticks(self.interval / 2);
        context.set_timer_between(second_half, Ticks(self.interval - 1), Timer::Transmit);
        context.set_timer(Ticks(self.interval), Timer::IntervalEnds);
    }
}

impl<P: Peer> Protocol<P> for Trickle {
    type Message = u8;
    type Timer = Timer;
    type Request = u8;
    type Notice = u8;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(Ticks(self.interval), Timer::IntervalEnds);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Transmit if self.is_suppressed => {}
            Timer::Transmit => context.send_to_all(self.version),
            Timer::IntervalEnds => self.begin(context, 2 * self.interval),
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, version: u8) {
        if version == self.version {
            self.is_suppressed = true;
        } else {
            self.on_request(context, version);
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, version: u8) {
        if version > self.version {
            self.version = version;
            context.notify(version);
        }
        if self.interval > SHORTEST {
            self.begin(context, SHORTEST);
        }
    }
}

/// `read` finds the state of Trickle in `X`, so that the tests can check a protocol with a bug, too.
fn check<P: Peer, X: Protocol<P, Notice = u8>>(
    protocol: X,
    read: fn(&X) -> &Trickle,
) -> ClusterCheck<P, X> {
    ClusterCheck::new(protocol)
        .restarts(0)
        .every_step("no version falls", move |step| {
            read(step.after()).version >= read(step.before()).version
        })
        .every_step("an interval at most doubles", move |step| {
            read(step.after()).interval <= 2 * read(step.before()).interval
        })
        .observe(|reported: &mut Vec<u8>, step| reported.extend(step.notices()))
        .always("no version is reported twice", |cluster| {
            cluster.observed::<Vec<u8>>().all(|reported| reported.is_sorted_by(|a, b| a < b))
        })
        .eventually_always("all agree", move |cluster| cluster.agree_on(|it| read(it).version))
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let small = check(Trickle::new(1), |it| it).request(0, 1);
    println!("{}\n", small.clone().nodes(2).request(1, 2).explore()?);

    let lossy = small.loss_rate(Bias::new(1, 4)?).round_length(Ticks(SHORTEST));
    println!("{}\n", lossy.exact("all agree", 4)?);

    // One round is one interval. The first interval of each node is silent.
    let idle = check(Trickle::new(16), |it| it);
    let idle = idle.unsynchronised(Ticks(SHORTEST << 16), Ticks(1)).load_during(3..=52);
    let timings = idle.simulate("all agree", [1000], 0..2)?;
    let sends = 1000.0 * timings.load(1000).ok_or("no run has ended")?.sends.summary.mean;
    println!("{timings}\n\n1,000 idle nodes send {sends:.2} times in each interval");
    // A send suppresses the others for at least half an interval, but not for a whole one.
    assert!(1.5 < sends && sends < 2.0);
    Ok(())
}

#[cfg(test)]
#[path = "trickle/tests.rs"]
mod tests;
