//! Loads the node's catalogue: the titles that other nodes can find with a search. A title is a
//! file name under `--share`, or a line of the `--share-list` file.

use std::path::Path;

use anyhow::{Result, bail};
use rumormill_tokio::catalogue::{Catalogue, Files, LeftOut, Limits, Memory};
use tokio::task::spawn_blocking;

use super::settings::Settings;
use crate::command::support::numbers::counted;
use crate::command::support::output::log_info;
use crate::command::support::text;

/// The maximum size of a `--share-list` file in bytes. This is about ten times the size of the
/// largest valid catalogue.
const LARGEST_LIST: u64 = 64 << 20;

/// The catalogue of a node, and its number of titles at the start.
pub(super) struct Share {
    pub(super) catalogue: Box<dyn Catalogue>,
    pub(super) titles: usize,
}

/// Nothing is shared.
impl Default for Share {
    fn default() -> Self {
        Self { catalogue: Box::new(Memory::default()), titles: 0 }
    }
}

impl Share {
    /// Opens the catalogue in the settings and reports its number of titles.
    pub(super) async fn open(settings: &Settings) -> Result<Self> {
        match (&settings.share, &settings.share_list) {
            (None, None) => Ok(Self::default()),
            (Some(directory), None) => Self::of_directory(directory).await,
            (None, Some(list)) => Self::of_list(list).await,
            (Some(_), Some(_)) => {
                bail!("--share and --share-list are mutually exclusive; use one of them")
            }
        }
    }

    async fn of_directory(directory: &Path) -> Result<Self> {
        let files = Files::open(directory, Limits::default()).await?;
        let titles = files.titles();
        say(&counted(titles, "file", "files"), directory, files.left_out());
        Ok(Self { catalogue: Box::new(files), titles })
    }

    async fn of_list(list: &Path) -> Result<Self> {
        let path = list.to_owned();
        let text = spawn_blocking(move || text::read(&path, LARGEST_LIST)).await??;
        let memory = Memory::read(text.as_bytes())?;
        let titles = memory.titles();
        say(&counted(titles, "title", "titles"), list, memory.left_out());
        Ok(Self { catalogue: Box::new(memory), titles })
    }
}

fn say(titles: &str, path: &Path, left_out: LeftOut) {
    let reasons = left_out.by_reason();
    let reasons = reasons.iter().filter(|&&(count, _)| count > 0);
    let reasons: Vec<_> = reasons.map(|(count, reason)| format!("{count} {reason}")).collect();
    let path = path.display();
    match &reasons[..] {
        [] => log_info(format_args!("sharing {titles} from {path}")),
        _ => {
            log_info(format_args!("sharing {titles} from {path}; left out: {}", reasons.join(", ")))
        }
    }
}
