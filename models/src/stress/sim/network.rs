//! The stress test's simulated network. It applies the active faults to each datagram, to decide
//! whether and when the datagram arrives.

use std::mem;
use std::time::Duration;

use rumormill_engine::simulate::{Source, below};

use crate::stress::coverage::{Counter, Counters};
use crate::stress::scenario::{Fate, Fault};

/// A slow link drops a datagram that would have to queue for this long.
const LONGEST_QUEUE: Duration = Duration::from_millis(200);

pub(crate) struct Network {
    source: Source,
    latency: Duration,
    faults: Vec<Active>,
    /// The times and the senders of all datagrams, if they are recorded.
    sent: Option<Vec<(Duration, usize)>>,
}

/// A fault that is in effect.
struct Active {
    node: usize,
    fault: Fault,
    until: Duration,
    /// For a bandwidth limit, the time at which the link's queue becomes empty.
    idle_at: Duration,
}

impl Network {
    pub(crate) fn new(source: Source, latency: Duration) -> Self {
        Self { source, latency, faults: Vec::new(), sent: None }
    }

    pub(crate) fn record(&mut self) {
        self.sent = Some(Vec::new());
    }

    pub(crate) fn take_record(&mut self) -> Vec<(Duration, usize)> {
        self.sent.take().unwrap_or_default()
    }

    pub(crate) fn begin(&mut self, node: usize, fault: Fault, until: Duration) {
        self.faults.push(Active { node, fault, until, idle_at: Duration::ZERO });
    }

    /// The arrival times of a datagram: none if it is dropped, and two if it is duplicated. A
    /// client is subject to the faults of the node that it joined through.
    pub(crate) fn arrivals(
        &mut self,
        now: Duration,
        (from, to): (usize, usize),
        bytes: usize,
        coverage: &Counters,
    ) -> impl Iterator<Item = Duration> + use<> {
        self.sent.iter_mut().for_each(|sent| sent.push((now, from)));
        self.faults.retain(|active| active.until > now);
        let mut copies = [Some(now + self.latency), None];
        for Active { node, fault, until, idle_at } in &mut self.faults {
            let mut chance = |percent: u32| below(&mut self.source, 100) < percent.into();
            let (counter, is_dropped) = match fault {
                Fault::LinkLoss { .. } | Fault::LinkDelay(_) if ![from, to].contains(node) => {
                    continue;
                }
                Fault::Bandwidth { .. } if from != *node => continue,
                Fault::Downlink { .. } if to != *node => continue,
                Fault::Loss { percent } | Fault::LinkLoss { percent } => {
                    (Counter::Lost, chance(*percent))
                }
                Fault::Block { other } => (
                    Counter::Blocked,
                    from != to && [(*node, *other), (*other, *node)].contains(&(from, to)),
                ),
                Fault::Partition { others, is_one_way } => {
                    let [from, to] = [from, to].map(|it| it == *node || others.contains(&it));
                    if *is_one_way {
                        (Counter::OneWay, from && !to)
                    } else {
                        (Counter::Partitioned, from != to)
                    }
                }
                Fault::Bandwidth { kilobytes } | Fault::Downlink { kilobytes } => {
                    let wait = idle_at.saturating_sub(now);
                    if wait < LONGEST_QUEUE {
                        *idle_at =
                            now + wait + Duration::from_micros(1000 * bytes as u64 / *kilobytes);
                        copies.iter_mut().flatten().for_each(|arrival| *arrival += *idle_at - now);
                    }
                    (Counter::Congested, wait >= LONGEST_QUEUE)
                }
                Fault::Duplication { percent } if chance(*percent) => {
                    copies[1] = copies[0].map(|arrival| arrival + self.latency);
                    coverage.count(Counter::Duplicated);
                    continue;
                }
                Fault::Delay(most) => {
                    for arrival in copies.iter_mut().flatten() {
                        *arrival +=
                            Duration::from_micros(below(&mut self.source, most.as_micros() as u64));
                    }
                    coverage.count(Counter::Delayed);
                    continue;
                }
                Fault::LinkDelay(delay) => {
                    copies.iter_mut().flatten().for_each(|arrival| *arrival += *delay);
                    coverage.count(Counter::LinkDelayed);
                    continue;
                }
                Fault::Datagram { skip: skip @ 1.., .. } if from == *node => {
                    *skip -= 1;
                    continue;
                }
                Fault::Datagram { fate, .. } if from == *node => {
                    let (late, arrival) = (Some(mem::replace(until, now)), copies[0]);
                    let counter;
                    (counter, copies) = match fate {
                        Fate::Lost => (Counter::Lost, [None, None]),
                        Fate::Repeated => (Counter::Duplicated, [arrival, late]),
                        Fate::Delayed => (Counter::Delayed, [arrival.and(late), None]),
                    };
                    coverage.count(counter);
                    continue;
                }
                Fault::Duplication { .. } | Fault::Datagram { .. } => {
                    continue;
                }
            };
            if is_dropped {
                coverage.count(counter);
                copies = [None; 2];
                break;
            }
        }
        copies.into_iter().flatten()
    }
}
