//! Failure detectors on one and the same simulated network: false deaths, time until a crash is detected, bytes and
//! processor time.
//!
//! Each run has the same seed, faults and length for all contestants: see `README.md`.

mod budget;
mod contestants;
mod cost;
mod network;
mod table;

use std::num::NonZero;
use std::process::ExitCode;
use std::{env, thread};

use contestants::{CONTESTANTS, Contestant};
use network::{Conditions, Run};
use table::Row;

/// The number of runs in each cell, unless the first number among the arguments says otherwise.
const RUNS: usize = 100;

/// The sizes of the group, unless further numbers say otherwise.
const NODES: [usize; 2] = [50, 200];

/// One node crashes, one is starved, and one detects the crash.
const FEWEST_NODES: usize = 3;

/// The shares of datagrams that are lost.
const LOSS: [f64; 3] = [0.0, 0.01, 0.05];

/// The shares of the nodes that are starved.
const STARVED: [f64; 3] = [0.0, 0.01, 0.1];

/// With this flag, the program fails if a cell exceeds its budget.
const BUDGET: &str = "--budget";

fn main() -> ExitCode {
    let Some(Arguments { runs, sizes, contestants }) = Arguments::read() else {
        eprintln!("usage: detection [RUNS] [NODES]... [rumormill] [foca] [kinship] [--budget]");
        eprintln!("RUNS must be at least 1, and NODES at least {FEWEST_NODES}");
        return ExitCode::from(2);
    };
    println!("{runs} runs in each cell\n");
    table::print_head();
    let compared: Vec<Vec<Row>> =
        sizes.into_iter().flat_map(cells).map(|cell| compare(&contestants, &cell, runs)).collect();
    if contestants.len() == CONTESTANTS.len() && env::args().any(|it| it == BUDGET) {
        budget::judge(&compared)
    } else {
        ExitCode::SUCCESS
    }
}

struct Arguments {
    runs: usize,
    sizes: Vec<usize>,
    contestants: Vec<Contestant>,
}

impl Arguments {
    fn read() -> Option<Self> {
        let (numbers, names): (Vec<_>, Vec<_>) = env::args()
            .skip(1)
            .filter(|it| it != BUDGET)
            .partition(|argument| argument.parse::<usize>().is_ok());
        let mut numbers = numbers.iter().filter_map(|number| number.parse().ok());
        let runs = numbers.next().unwrap_or(RUNS);
        let mut sizes: Vec<usize> = numbers.collect();
        if sizes.is_empty() {
            sizes.extend(NODES);
        }
        let mut contestants = CONTESTANTS.to_vec();
        contestants.retain(|it| names.is_empty() || names.iter().any(|name| name == it.name));
        let are_valid = runs > 0
            && sizes.iter().all(|&nodes| nodes >= FEWEST_NODES)
            && contestants.len() >= names.len();
        are_valid.then_some(Self { runs, sizes, contestants })
    }
}

fn cells(nodes: usize) -> impl Iterator<Item = Conditions> {
    let cell = Conditions { nodes, loss: 0.0, starved: 0.0, one_way: false };
    let with_loss = move |loss| STARVED.map(|starved| Conditions { loss, starved, ..cell });
    LOSS.into_iter().flat_map(with_loss).chain([Conditions { one_way: true, ..cell }])
}

/// Prints the rows of a cell, and returns them.
fn compare(contestants: &[Contestant], cell: &Conditions, runs: usize) -> Vec<Row> {
    let works = cost::of(contestants, cell);
    let row = |(it, work): (&Contestant, _)| Row::new(it.name, cell, &run(it, cell, runs), work);
    contestants.iter().zip(works).map(row).inspect(|row| println!("{row}")).collect()
}

/// A run for each seed below `runs`, on all processors.
fn run(contestant: &Contestant, cell: &Conditions, runs: usize) -> Vec<Run> {
    let threads = thread::available_parallelism().map_or(1, NonZero::get);
    let share = |first| -> Vec<Run> {
        let seeds = (first..runs).step_by(threads);
        seeds.map(|seed| (contestant.simulate)(cell, seed as u64, None)).collect()
    };
    thread::scope(|scope| {
        let shares: Vec<_> = (0..threads).map(|first| scope.spawn(move || share(first))).collect();
        shares.into_iter().flat_map(|share| share.join().expect("a run does not panic")).collect()
    })
}
