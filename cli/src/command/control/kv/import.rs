//! `rumormill kv import`: validates a whole file while it reads it, and then writes it in batches.

mod consul;
mod csv;
mod dotenv;
mod entries;
mod etcd;
mod format;
mod json;
mod plain;
#[cfg(test)]
mod tests;
mod text;

use std::collections::HashMap;
use std::io::Read;
use std::iter;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use clap::Args;
use entries::Entries;
use format::Format;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::map::{self, Change, Entry, Prefix, import};
use rumormill_agent::protocol::request::{Nothing, Request};
use serde::Deserialize;
use text::Text;

use super::stream;
use super::write::{ConfirmationFlags, report_keys};
use crate::command::Outcome;
use crate::command::control::common::local::{Connection, Target, unexpected};
use crate::command::support::numbers::count;
use crate::command::support::output::{Output, log_warn, printable};
use crate::command::support::text::open_input;

/// The input is limited to this many bytes, or to four times the map's capacity if that is larger.
/// The limit stops an endless input that contains no entries.
const LARGEST: u64 = 2 << 30;

/// The maximum size of a batch in bytes. A larger entry forms a batch of its own.
const BATCH: u64 = 1 << 18;

#[derive(Args)]
pub(super) struct Import {
    /// The file [default: standard input]
    file: Option<PathBuf>,
    /// The format of the file [default: by its name or the shape of its JSON, otherwise plain]
    #[arg(long)]
    format: Option<Format>,
    #[command(flatten)]
    confirming: ConfirmationFlags,
}

/// The part of a node's status that an import needs.
#[derive(Deserialize)]
struct Status {
    map: Usage,
}

#[derive(Deserialize)]
struct Usage {
    bytes: u64,
    capacity: u64,
}

pub(super) async fn run(target: &Target, import: &Import, output: Output) -> Result<Outcome> {
    let confirming = &import.confirming;
    let wanted = confirming.wanted()?;
    let entries = prepare(target, import).await.context("nothing was imported")?;

    let mut node = target.connect().await?;
    let mut send = async |batch: &[Entry], is_awaited: bool| {
        let local = confirming.local || !is_awaited;
        let wanted = wanted.clone().filter(|_| is_awaited);
        let request = Request::Import(map::Import { entries: batch.into(), local, wanted });
        confirming.send(&mut node, &request).await
    };
    // Send the first entry alone and wait for it, so that nothing is written if the node has not joined,
    // or rejects the delivery requirement.
    let (first, rest) = entries.split_at(entries.len().min(1));
    let total = entries.len();
    let mut written = send(first, true).await.map_err(|error| match total {
        ..=1 => error,
        _ => error.context("the import has stopped at its first key, and can be repeated"),
    })?;
    for batch in batches(rest) {
        let done = written.writes;
        written = send(batch, done + batch.len() == total).await.with_context(|| {
            let done = count(done);
            let total = count(total);
            format!(
                "the import has stopped after at least {done} of {total} keys, and can be repeated"
            )
        })?;
        written.writes += done;
    }
    report_keys(&written, "imported", output)
}

/// Reads and validates the input, and returns its entries in the order in which to write them.
async fn prepare(target: &Target, Import { file, format, .. }: &Import) -> Result<Vec<Entry>> {
    let file = file.as_deref();
    let input = open_input(file)?;
    let Usage { bytes, capacity } = usage(&mut target.connect().await?).await?;
    let read = read(input, file, *format, capacity.max(bytes));
    // Sanitise the error message, since it may quote the file.
    let (mut entries, warnings) =
        read.map_err(|error| anyhow!(printable(&format!("{error:#}"))))?;
    plan(target, &mut entries).await?;
    warnings.iter().for_each(|warning| log_warn(printable(warning)));
    Ok(entries)
}

/// Parses an input into entries and warnings. Stops at the first error, or when the entries exceed
/// the capacity.
fn read(
    input: impl Read,
    file: Option<&Path>,
    stated: Option<Format>,
    capacity: u64,
) -> Result<(Vec<Entry>, Vec<String>)> {
    let text = &mut Text::new(input, LARGEST.max(capacity.saturating_mul(4)));
    let format = if stated.is_some() { stated } else { Format::detect(file, text.peek()?)? };
    let mut entries = Entries::within(capacity);
    let read = match format {
        None | Some(Format::Jsonl | Format::Plain) => plain::read(text, stated, &mut entries),
        Some(Format::Env) => dotenv::read(text, &mut entries),
        Some(Format::Csv) => csv::read(text, &mut entries),
        Some(Format::Consul) => consul::read(text, stated.is_some(), &mut entries),
        Some(Format::Etcd) => etcd::read(text, stated.is_some(), &mut entries),
    };
    match format {
        Some(format) => read.with_context(|| format!("read as {}", format.description()))?,
        None => read?,
    }
    Ok(entries.finish())
}

async fn usage(node: &mut Connection) -> Result<Usage> {
    match node.ask(&Request::Status(Nothing {})).await? {
        Answer::Status(Status { map }) => Ok(map),
        _ => Err(unexpected()),
    }
}

/// Checks that the entries fit into the map. First assumes that all keys are new. Only if that
/// check fails does it fetch the sizes of the existing entries, which the import may replace.
async fn plan(target: &Target, entries: &mut [Entry]) -> Result<()> {
    let mut node = target.connect().await?;
    let usage = usage(&mut node).await?;
    if import::plan(entries, usage.bytes, usage.capacity, |_| 0).is_ok() {
        return Ok(());
    }
    let sizes = sizes(&mut node).await?;
    let held = |key: &str| sizes.get(key).copied().unwrap_or_default();
    Ok(import::plan(entries, usage.bytes, usage.capacity, held)?)
}

/// The size of each entry of the map.
async fn sizes(node: &mut Connection) -> Result<HashMap<String, u64>> {
    node.write(&Request::List(Prefix { allow_stale: true, ..Prefix::default() })).await?;
    let mut sizes = HashMap::new();
    while let Change::Put(item) = stream::next(node).await? {
        sizes.insert(item.entry.key().into(), item.entry.size());
    }
    Ok(sizes)
}

fn batches(mut entries: &[Entry]) -> impl Iterator<Item = &[Entry]> {
    iter::from_fn(move || {
        let mut size = 0;
        let fitting = entries.iter().take_while(|entry| {
            size += entry.size();
            size <= BATCH
        });
        let length = fitting.count().max(1);
        entries.split_off(..length)
    })
}
