//! The simulated seconds per second of ten complete nodes with data directories in a `FaultTest`.

use std::time::{Duration, Instant};

use rumormill_tokio::cluster::testing::{FaultTest, TestFailure};
use tokio::time::{self, sleep, timeout};

const SEEDS: u64 = 5;
const SECONDS: usize = 60;
const SECOND: Duration = Duration::from_secs(1);

/// Returns the simulated time of one run, including the start of the nodes.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn run(seed: u64, writes: u32, has_faults: bool) -> Result<Duration, TestFailure> {
    let start = time::Instant::now();
    let test = FaultTest::new(seed, |node, index| async move {
        Ok(node.data_dir(index.to_string()).join().await?.map())
    });
    let running = test.nodes(10).run(async |cluster| {
        let duration = SECOND * SECONDS as u32;
        let faults = has_faults.then(|| cluster.inject_faults(duration));
        let end = sleep(duration);
        for number in 0..SECONDS * writes as usize {
            if let Some(map) = cluster.nodes().iter().cycle().nth(number % 10) {
                // A node with a fault may refuse or delay the write, which must not slow the others.
                tokio::spawn(timeout(
                    SECOND,
                    map.put((number % 1000).to_string(), vec![7; 100]).local(),
                ));
            }
            sleep(SECOND / writes).await;
        }
        end.await;
        if let Some(faults) = faults {
            faults.await?;
        }
        Ok(start.elapsed())
    });
    running.await
}

fn speed(writes: u32, has_faults: bool) -> Result<f64, TestFailure> {
    let start = Instant::now();
    let simulated: Result<Duration, _> = (0..SEEDS).map(|seed| run(seed, writes, has_faults)).sum();
    Ok(simulated?.div_duration_f64(start.elapsed()))
}

fn main() -> Result<(), TestFailure> {
    println!("| map writes a second | without faults | with faults |\n|---|---|---|");
    for writes in [0, 10, 100] {
        println!("| {writes} | {:.0} | {:.0} |", speed(writes, false)?, speed(writes, true)?);
    }
    Ok(())
}
