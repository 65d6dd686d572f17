//! The rates on untidy links, in simulated time: the same figures on every machine.

use rumormill_testbed::shapes::{Rates, Shape};

const SEEDS: [u64; 5] = [1, 2, 3, 4, 5];

fn main() {
    println!("| link | node, Mbit/s | TCP, Mbit/s |\n|---|---|---|");
    for shape in Shape::ALL {
        let runs = SEEDS.map(|seed| shape.measure(seed));
        let summary = |rate: fn(Rates) -> f64| {
            let mut rates = runs.map(rate);
            rates.sort_by(f64::total_cmp);
            let [least, _, median, _, greatest] = rates;
            format!("{median:.1} ({least:.1} to {greatest:.1})")
        };
        println!("| {shape} | {} | {} |", summary(|it| it.node), summary(|it| it.tcp));
    }
}
