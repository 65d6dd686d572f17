//! One node of a linearizable register. Start each of three like this, in a terminal of its own:
//!
//! ```sh
//! cargo run --example register data/0 127.0.0.1:7100 127.0.0.1:7100,127.0.0.1:7101,127.0.0.1:7102 0
//! ```
//!
//! The last argument makes it voter 0, 1 or 2. Leave that out after the first start.
//!
//! Each line of input is a call with any label, `a read` or `b write 7`. Its answer is a line like `b 7`.

#[cfg(all(test, target_os = "linux"))]
mod kills;
mod register;
#[cfg(all(test, target_os = "linux"))]
mod specification;

use std::error::Error;
use std::{env, io};

use rumormill::Cluster;
use rumormill::cluster::Config;
use tokio::task::JoinSet;

use crate::register::{Operation, Register, VOTERS};

const USAGE: &str = "usage: register DIRECTORY ADDRESS SEED,... [0|1|2]";

fn main() -> Result<(), Box<dyn Error>> {
    serve(&Vec::from_iter(env::args().skip(1)))
}

#[tokio::main]
async fn serve(arguments: &[String]) -> Result<(), Box<dyn Error>> {
    let [directory, address, seeds, voter @ ..] = arguments else { return Err(USAGE.into()) };
    let voter = voter.first().map(|it| it.parse().ok().filter(|it| *it < VOTERS).ok_or(USAGE));
    let mut config = Config::default();
    config.expected_size = Some(VOTERS.into());
    let cluster = Cluster::builder()
        .config(config)
        .name(address)
        .bind(address)
        .seeds(seeds.split(','))
        .data_dir(directory)
        .durable_protocol("register", 1, Register::new(voter.transpose()?))
        .start()
        .await?;
    let register = cluster.protocol::<Register>("register")?;

    // This blocks only the main thread, on which no task runs.
    let mut calls = JoinSet::new();
    for line in io::stdin().lines() {
        let Some((label, operation)) = parse(&line?) else {
            eprintln!("expected `LABEL read` or `LABEL write NUMBER`");
            continue;
        };
        let register = register.clone();
        calls.spawn(async move {
            match register.call(operation).await {
                Ok(value) => println!("{label} {value}"),
                Err(error) => println!("{label} failed: {error}"),
            }
        });
        while calls.try_join_next().is_some() {}
    }
    calls.join_all().await;
    Ok(())
}

fn parse(line: &str) -> Option<(String, Operation)> {
    match Vec::from_iter(line.split_whitespace())[..] {
        [label, "read"] => Some((label.into(), Operation::Read)),
        [label, "write", value] => Some((label.into(), Operation::Write(value.parse().ok()?))),
        _ => None,
    }
}
