//! The calls a second of a durable counter: in an `Endpoint` whose commits take a millisecond, and in a `Cluster` on this disk.

#[path = "../../io-tokio/tests/cluster/durable/ledger.rs"]
mod ledger;

use std::error::Error;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::{Endpoint, Output};
use rumormill_tokio::cluster::Cluster;
use rumormill_tokio::cluster::hosting::ProtocolHandle;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use self::ledger::{Ledger, Op};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const COMMIT: Duration = Duration::from_millis(1);
const RUN: Duration = Duration::from_secs(2);

fn with_fixed_commits(callers: u32) -> Result<f64> {
    let ((commits, disk), (finished, results)) = (mpsc::channel(), mpsc::channel());
    thread::spawn(move || {
        disk.iter().try_for_each(|_| {
            thread::sleep(COMMIT);
            finished.send(Ok(()))
        })
    });
    let node = Endpoint::builder().durable_protocol("counter", 1, Ledger::<1>::default());
    let id = SocketPeer::new("192.0.2.1:7101".parse()?, Epoch(1));
    let mut node = node.protocol_storage([]).start(id, &[1; 32], Duration::ZERO)?;
    let (start, mut idle, mut answers) = (Instant::now(), callers, 0);
    while start.elapsed() < RUN {
        let now = start.elapsed();
        node.handle_timeout(now);
        while idle > 0 && node.protocol_call::<Ledger>(now, "counter", &Op::Add(1), RUN).is_ok() {
            idle -= 1;
        }
        match node.poll(now) {
            Some(Output::ProtocolCommit(commit)) => commits.send(commit)?,
            Some(Output::Answer(_, call)) => {
                node.take_answer::<Ledger>("counter", call).transpose()?;
                (idle, answers) = (idle + 1, answers + 1);
            }
            Some(_) => {}
            None => {
                let wait = node.poll_timeout().ok_or("it runs")?.saturating_sub(now);
                if let Ok(result) = results.recv_timeout(wait) {
                    node.protocol_commit_finished(start.elapsed(), result);
                }
            }
        }
    }
    Ok(f64::from(answers) / start.elapsed().as_secs_f64())
}

async fn on_disk(callers: u32) -> Result<f64> {
    let directory = concat!(env!("CARGO_TARGET_TMPDIR"), "/durable-counter");
    let node = Cluster::builder().durable_protocol("counter", 1, Ledger::<1>::default());
    let node = node.data_dir(directory).join().await?;
    let (counter, start) = (node.protocol("counter")?, Instant::now());
    let caller = |counter: ProtocolHandle<Ledger>| async move {
        let mut answers = 0;
        while start.elapsed() < RUN {
            counter.call(Op::Add(1)).await.expect("the disk works");
            answers += 1;
        }
        answers
    };
    let answers =
        JoinSet::from_iter((0..callers).map(|_| caller(counter.clone()))).join_all().await;
    let rate = f64::from(answers.iter().sum::<u32>()) / start.elapsed().as_secs_f64();
    node.leave().await?;
    fs::remove_dir_all(directory)?;
    Ok(rate)
}

fn main() -> Result<()> {
    println!("| callers | commits of 1 ms | this disk |\n|---|---|---|");
    for callers in [1, 8, 64, 512] {
        let (fixed, real) =
            (with_fixed_commits(callers)?, Runtime::new()?.block_on(on_disk(callers))?);
        println!("| {callers} | {fixed:.0} | {real:.0} |");
    }
    Ok(())
}
