//! `rumormill kv import`: validates a whole file, and then writes it in batches.

use std::collections::HashMap;
use std::iter;
use std::path::Path;

use anyhow::{Context, Result, anyhow};
use rumormill::agent::protocol::Answer;
use rumormill::agent::protocol::map::{Change, Entry, Import, Prefix, import};
use rumormill::agent::protocol::request::{Nothing, Request};
use serde::Deserialize;

use super::stream;
use super::write::{Confirming, report};
use crate::command::local::{Connection, Target, unexpected};
use crate::command::numbers::{count, counted};
use crate::command::output::{Output, log_info, printable};
use crate::command::{Outcome, text};

/// The maximum file size in bytes. Our choice: four times the default capacity of the map.
const LARGEST: u64 = 2 << 30;

/// The size of a batch, unless it has only one entry.
const BATCH: u64 = 1 << 18;

/// The part of a node's status that an import needs.
#[derive(Deserialize)]
struct Status {
    map: Option<Usage>,
}

#[derive(Deserialize)]
struct Usage {
    bytes: u64,
    capacity: u64,
}

pub(super) async fn run(
    target: &Target,
    file: Option<&Path>,
    confirming: &Confirming,
    output: Output,
) -> Result<Outcome> {
    let wanted = confirming.wanted()?;
    let entries = import::parse(&text::read_input(file, LARGEST)?);
    // An error may quote the file.
    let entries = entries.map_err(|error| anyhow!(printable(&error.to_string())));
    let mut entries = entries.context("nothing was imported")?;
    plan(target, &mut entries).await.context("nothing was imported")?;

    let mut node = target.connect().await?;
    let mut send = async |batch: &[Entry], is_confirmed: bool| {
        let wanted = wanted.clone().filter(|_| is_confirmed);
        confirming.send(&mut node, &Request::Import(Import { entries: batch.into(), wanted })).await
    };
    // The first write is confirmed, too, so that nothing is written if the node refuses the requirement.
    let (first, rest) = entries.split_at(entries.len().min(1));
    let (mut written, total) = (send(first, true).await?, entries.len());
    for batch in batches(rest) {
        let done = written.writes;
        written = send(batch, done + batch.len() == total).await.with_context(|| {
            let (done, total) = (count(done), count(total));
            format!(
                "the import has stopped after at least {done} of {total} keys, and can be repeated"
            )
        })?;
        written.writes += done;
    }
    let done = format!("{} imported", counted(total, "key", "keys"));
    if written.proof.is_some() && !output.json {
        log_info(&done);
    }
    report(&written, &done, output)
}

/// Checks that the entries fit. The keys that they replace are read only if that makes the difference.
async fn plan(target: &Target, entries: &mut [Entry]) -> Result<()> {
    let mut node = target.connect().await?;
    let Answer::Status(Status { map: Some(usage) }) =
        node.ask(&Request::Status(Nothing {})).await?
    else {
        return Err(unexpected());
    };
    if import::plan(entries, usage.bytes, usage.capacity, |_| 0).is_ok() {
        return Ok(());
    }
    let sizes = sizes(&mut node).await?;
    let held = |key: &str| sizes.get(key).copied().unwrap_or_default();
    Ok(import::plan(entries, usage.bytes, usage.capacity, held)?)
}

/// The size of each entry of the map.
async fn sizes(node: &mut Connection) -> Result<HashMap<String, u64>> {
    node.write(&Request::List(Prefix::default())).await?;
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
