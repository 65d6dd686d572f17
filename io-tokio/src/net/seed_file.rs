//! Reads a [file of seeds](Seed::File), and notices when it changes.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::sleep;

use super::found::{Found, SeedFault};
use super::network::Network;
use super::seed::Seed;
use crate::text::decode_text;

/// The maximum size of a file in bytes. That leaves 200 bytes for each member of the largest cluster.
const LARGEST: u64 = 1 << 20;

/// How often the files are compared with their earlier contents.
const INTERVAL: Duration = Duration::from_secs(1);

/// The contents of some files at one time. A file that cannot be read has none.
#[derive(PartialEq)]
pub(crate) struct Snapshot(Vec<Option<String>>);

impl Snapshot {
    pub(crate) async fn of(network: &Network, paths: &[PathBuf]) -> Self {
        let mut contents = Vec::new();
        for path in paths {
            contents.push(read(network, path).await.ok());
        }
        Self(contents)
    }

    /// Waits until one of the files differs from this snapshot.
    pub(crate) async fn outdated(&self, network: &Network, paths: &[PathBuf]) {
        loop {
            sleep(INTERVAL).await;
            if Self::of(network, paths).await != *self {
                return;
            }
        }
    }
}

/// The addresses of the seeds in a file. A seed without a port takes `port`.
///
/// A name that does not resolve leaves the other seeds usable. A bad line does not, since the file may then be
/// anything, such as the error message of the script that writes it.
pub(crate) async fn find(network: &Network, path: &Path, port: Option<u16>) -> Found {
    match read(network, path).await.and_then(|text| parse(&text, port)) {
        Ok(seeds) => {
            let lookups = seeds.into_iter().map(|seed| find_seed(network.clone(), seed)).collect();
            Found::gather(lookups).await
        }
        Err(error) => Found::nothing(SeedFault::File, error),
    }
}

async fn find_seed(network: Network, seed: Seed) -> Found {
    if let Seed::Address(address) = seed {
        return Found::complete(vec![address]);
    }
    let mut found = network.find(seed.to_string()).await;
    if let Some(gap) = &mut found.gap {
        gap.error = io::Error::other(format!("cannot look up {seed}: {}", gap.error));
    }
    found
}

async fn read(network: &Network, path: &Path) -> io::Result<String> {
    let path = path.to_owned();
    let reading = move || match fs::metadata(&path)? {
        // Reading a pipe could block for ever.
        it if !it.is_file() => Err(invalid("it is not a regular file".into())),
        it if it.len() > LARGEST => Err(invalid("it is larger than 1 MiB".into())),
        _ => fs::read(path),
    };
    let bytes = network.unblock(reading).await??;
    let text = decode_text(&bytes).map_err(|error| invalid(error.to_string()))?;
    Ok(text.as_str().into())
}

/// Parses one seed in each line. A `#` begins a comment, and empty lines are skipped.
fn parse(text: &str, port: Option<u16>) -> io::Result<Vec<Seed>> {
    let lines = text.lines().map(|line| line.split_once('#').map_or(line, |(seed, _)| seed).trim());
    let lines = (1..).zip(lines).filter(|(_, line)| !line.is_empty());
    let seed = |(number, line): (u32, &str)| match Seed::parse_with_port(line, port) {
        Ok(Seed::File(_)) => {
            Err(invalid(format!("line {number} names a file; give its seeds instead")))
        }
        Ok(seed) => Ok(seed),
        Err(advice) => Err(invalid(format!("line {number} is not a seed; {advice}"))),
    };
    let seeds = lines.map(seed).collect::<io::Result<Vec<_>>>()?;
    if seeds.is_empty() { Err(invalid("it is empty".into())) } else { Ok(seeds) }
}

fn invalid(cause: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, cause)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_file_yields_all_its_seeds_or_names_its_first_bad_line(
            lines in prop::collection::vec(" ?(|a:1|10\\.0\\.0\\.1:7|bad|file:/x)", 0..6),
            comment in "( ?#.*)?\r?",
        ) {
            let is_bad = |line: &String| ["bad", "file:/x"].contains(&line.trim());
            let seeds = Vec::from_iter(lines.iter().flat_map(|it| it.trim().parse::<Seed>()));
            let text = String::from_iter(lines.iter().map(|line| format!("{line}{comment}\n")));
            match (parse(&text, None), lines.iter().position(is_bad)) {
                (Ok(read), None) => prop_assert!(read == seeds && !read.is_empty()),
                (Err(error), None) => prop_assert!(seeds.is_empty(), "{error}"),
                (Err(error), Some(index)) => {
                    let expected = format!("line {} ", index + 1);
                    prop_assert!(error.to_string().starts_with(&expected), "{error}");
                }
                (Ok(read), Some(_)) => prop_assert!(false, "{read:?}"),
            }
        }
    }
}
