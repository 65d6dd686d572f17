//! The processor time and the heap of an idle `Endpoint`, by the size of its cluster.
//!
//! The arguments are the sizes. The time is the shortest of some replays, with warm caches and without system calls.

use std::env;
use std::time::{Duration, Instant};

use rumormill_testbed::idle::{IDLE, Recording, Usage};

const REPLAYS: usize = 20;

fn time(recording: &Recording) -> Duration {
    let mut node = recording.settled();
    let start = Instant::now();
    recording.idle(&mut node);
    start.elapsed()
}

fn heap(recording: &Recording) -> i64 {
    let mut node = None;
    allocation_counter::measure(|| recording.idle(node.insert(recording.settled()))).bytes_current
}

fn main() {
    let sizes = Vec::from_iter(env::args().filter_map(|it| it.parse().ok()));
    let sizes = if sizes.is_empty() { vec![10, 100, 1000] } else { sizes };
    println!("| usage | members | µs a second | bytes of heap | for each member |");
    println!("|---|---|---|---|---|");
    for usage in [Usage::Membership, Usage::Services] {
        for &size in &sizes {
            let recording = Recording::new(size, usage);
            let time = (0..REPLAYS).map(|_| time(&recording)).fold(Duration::MAX, Duration::min);
            let (time, heap) = (time.div_duration_f64(IDLE) * 1e6, heap(&recording));
            println!("| {usage:?} | {size} | {time:.1} | {heap} | {} |", heap / size as i64);
        }
    }
}
