//! `rumormill kv export`: prints a backup of the map of a running node, or of a data directory.

mod lines;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Error, Result, anyhow, ensure};
use clap::Args;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::map::{Change, EMPTY_EXPORT};
use rumormill_agent::protocol::request::{Nothing, Request};
use rumormill_tokio::cluster::map::{StoreError, read_data_dir};
use serde::Deserialize;

use self::lines::Lines;
use super::{Selection, stream};
use crate::command::Outcome;
use crate::command::control::common::local::{Connection, Target, unexpected};
use crate::command::support::output::log_warn;

#[derive(Args)]
pub(super) struct Export {
    #[command(flatten)]
    keys: Selection,
    /// Read this data directory, or this copy of its map.redb, without a node and without changing it
    ///
    /// The file may be one that a crash has left. A damaged file is refused, and so is the file of a running node. A
    /// replica that was full, or never synchronized, needs --allow-stale. The command cannot tell how current the file
    /// is.
    #[arg(long, value_name = "PATH", conflicts_with = "refuse_stale")]
    data_dir: Option<PathBuf>,
    /// Succeed even if the whole map has no key to export
    #[arg(long)]
    allow_empty: bool,
}

/// The part of a node's status that an export needs.
#[derive(Deserialize)]
struct Status {
    /// Set if the node has lost contact with its cluster, with the cause.
    cut_off: Option<String>,
}

pub(super) async fn run(target: &Target, export: &Export) -> Result<Outcome> {
    ensure!(
        export.data_dir.is_none() || target.flag().is_empty(),
        "give either --node or --data-dir"
    );
    let prefix = export.keys.prefix.as_deref().unwrap_or_default();
    let printed = lines::print(async |lines| {
        match &export.data_dir {
            Some(path) => export.print_stored(path, prefix, lines)?,
            None => export.print_replica(target.connect().await?, lines).await?,
        }
        ensure!(
            lines.has_entry() || !prefix.is_empty() || export.allow_empty,
            "{EMPTY_EXPORT}; if that is right, add --allow-empty"
        );
        Ok(())
    });
    printed.await.map(|()| Outcome::Success)
}

impl Export {
    fn print_stored(&self, path: &Path, prefix: &str, lines: &mut Lines) -> Result<()> {
        let snapshot = read_data_dir(path).map_err(advise)?;
        if snapshot.is_partial() {
            self.tolerate("the stored map was never synchronized, or was full")?;
        }
        let mut items = snapshot.items().filter(|item| item.key().starts_with(prefix));
        Ok(items.try_for_each(|item| lines.add(&item.into()))?)
    }

    async fn print_replica(&self, mut node: Connection, lines: &mut Lines) -> Result<()> {
        let Answer::Status(Status { cut_off }) = node.ask(&Request::Status(Nothing {})).await?
        else {
            return Err(unexpected());
        };
        if let Some(cause) = &cut_off {
            self.tolerate(&format!("the node is cut off ({cause})"))?;
        }
        node.write(&Request::List(self.keys.to_list())).await?;
        let mark = loop {
            match stream::next(&mut node).await? {
                Change::Put(item) => lines.add(&item)?,
                Change::EndOfSnapshot(mark) => break mark,
                _ => return Err(unexpected()),
            }
        };
        match cut_off {
            Some(_reported) => Ok(()),
            None if mark.synchronized => self.keys.stale.freshness.check_map(&mark),
            None => self.tolerate(mark.reason()),
        }
    }

    /// Reports that the export may be incomplete: as a warning with `--allow-stale`, and otherwise
    /// as an error.
    fn tolerate(&self, cause: &str) -> Result<()> {
        let risk = format!("{cause}, so the export may be incomplete");
        let advice = match self.data_dir {
            Some(_) => "use the directory of another node",
            None => "try again later or on another node",
        };
        ensure!(self.keys.stale.allow_stale, "{risk}; {advice}, or add --allow-stale");
        log_warn(risk);
        Ok(())
    }
}

/// Rewords a store error for an export. The error's own advice is meant for a node that is
/// starting.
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
