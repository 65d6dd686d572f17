//! `rumormill kv export`: prints a backup of the map of a running node, or of a data directory.

use std::io::ErrorKind;
use std::mem;
use std::path::{Path, PathBuf};

use anyhow::{Error, Result, anyhow, ensure};
use clap::Args;
use rumormill::agent::protocol::map::{Change, Item, Prefix};
use rumormill::agent::protocol::request::{Nothing, Request};
use rumormill::agent::protocol::{Answer, line};
use rumormill::cluster::map::{StoreError, read_data_dir};
use serde::Deserialize;

use super::{Selection, stream};
use crate::command::Outcome;
use crate::command::local::{Connection, Target, unexpected};
use crate::command::output::{self, log_warn, while_read, writable};

/// Lines are printed in batches of about this number of bytes.
const BATCH: usize = 1 << 16;

#[derive(Args)]
pub(super) struct Export {
    #[command(flatten)]
    keys: Selection,
    /// Read this data directory, or this copy of its map.redb, without a node and without changing it
    #[arg(long, value_name = "PATH")]
    data_dir: Option<PathBuf>,
    /// Export what the node has, with a warning, even if it may lack keys
    #[arg(long)]
    allow_stale: bool,
}

/// The part of a node's status that an export needs.
#[derive(Deserialize)]
struct Status {
    cut_off: Option<String>,
}

/// The lines that are not printed yet.
#[derive(Default)]
struct Lines(String);

pub(super) async fn run(target: &Target, export: &Export) -> Result<Outcome> {
    let prefix = export.keys.prefix.as_deref().unwrap_or_default();
    match &export.data_dir {
        Some(path) => {
            ensure!(target.flag().is_empty(), "give either --node or --data-dir");
            while_read(print_stored(path, prefix)).await?;
        }
        None => while_read(export.print_replica(target.connect().await?, prefix)).await?,
    }
    Ok(Outcome::Holds)
}

impl Export {
    async fn print_replica(&self, mut node: Connection, prefix: &str) -> Result<()> {
        let Answer::Status(Status { cut_off }) = node.ask(&Request::Status(Nothing {})).await?
        else {
            return Err(unexpected());
        };
        if let Some(cause) = cut_off {
            self.tolerate(&format!("the node is cut off ({cause})"))?;
        }
        node.write(&Request::List(Prefix { prefix: prefix.into() })).await?;
        let mut lines = Lines::default();
        let synchronized = loop {
            match stream::next(&mut node).await.inspect_err(|_| lines.break_off())? {
                Change::Put(item) => lines.add(&item).await,
                Change::EndOfSnapshot { synchronized } => break synchronized,
                _ => return Err(unexpected()),
            }
        };
        lines.flush().await;
        if synchronized { Ok(()) } else { self.tolerate("the map is not synchronised, or is full") }
    }

    /// Warns or fails, as the user has chosen.
    fn tolerate(&self, cause: &str) -> Result<()> {
        let risk = format!("{cause}, so the export may be incomplete");
        ensure!(
            self.allow_stale,
            "{risk}; try again later or on another node, or add --allow-stale"
        );
        log_warn(risk);
        Ok(())
    }
}

async fn print_stored(path: &Path, prefix: &str) -> Result<()> {
    let (snapshot, mut lines) = (read_data_dir(path).map_err(advise)?, Lines::default());
    for item in snapshot.items().filter(|item| item.key().starts_with(prefix)) {
        lines.add(&item.into()).await;
    }
    lines.flush().await;
    Ok(())
}

/// The errors' own advice is for a node that starts.
fn advise(error: StoreError) -> Error {
    match error {
        StoreError::InUse(path) => {
            anyhow!("a node runs on {}; stop it, or export without --data-dir", path.display())
        }
        StoreError::Damaged { path, cause, .. } => {
            anyhow!("{} is damaged, or is no map: {cause}; use another copy", path.display())
        }
        StoreError::Io { path, source, .. } if source.kind() == ErrorKind::NotFound => {
            anyhow!("there is no map at {}; give the directory that has map.redb", path.display())
        }
        StoreError::Io { path, source, .. } => anyhow!("cannot read {}: {source}", path.display()),
        error => error.into(),
    }
}

impl Lines {
    async fn add(&mut self, item: &Item) {
        if item.owner.is_none() {
            self.0 += &line(&item.entry);
        }
        if self.0.len() >= BATCH {
            self.flush().await;
        }
    }

    async fn flush(&mut self) {
        writable().await;
        output::print(mem::take(&mut self.0));
    }

    /// Ends the output within an entry, so that an import refuses it.
    fn break_off(&mut self) {
        output::print(mem::take(&mut self.0) + "{\n");
    }
}
