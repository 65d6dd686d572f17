//! `rumormill keygen`: generates a cluster key.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::Args;
use rumormill_tokio::Key;

use crate::command::Outcome;
use crate::command::support::output::{Output, log_info};

/// Generate the shared secret key with which a cluster encrypts its traffic
///
/// Give all nodes of the cluster the same key, with `--key-file` or the environment variable RUMORMILL_KEY.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The file to create, which only its owner can read [default: print the key to the standard output]
    file: Option<PathBuf>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Outcome> {
    let key = Key::generate();
    match &arguments.file {
        None => Output { json: false }.say(&*key.to_text()),
        Some(path) => {
            create(path, &key)
                .with_context(|| format!("cannot create the key file {}", path.display()))?;
            log_info(format_args!("created the key {} in {}", key.id(), path.display()));
        }
    }
    Ok(Outcome::Success)
}

/// Creates a file with the key. An existing file is not replaced, since its key would be lost.
fn create(path: &Path, key: &Key) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let write = |mut file: File| {
        file.write_all(key.to_text().as_bytes())?;
        file.write_all(b"\n")?;
        file.sync_all()
    };
    let file = options.open(path)?;
    write(file).inspect_err(|_| {
        // Ignore a failure to remove the file, and report the write error instead.
        let _incomplete = fs::remove_file(path);
    })
}
