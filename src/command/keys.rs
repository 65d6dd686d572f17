//! `rumormill keygen`, and loading the keys of a node.

#[cfg(unix)]
pub(super) mod cluster;
#[cfg(unix)]
mod rotate;

use std::env;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, anyhow};
use clap::Args;
use rumormill::node::{Key, KeyFileError, KeyRing};

use super::Outcome;
use super::output::{Output, log_info};

/// The environment variable that contains the keys if no file is named.
const VARIABLE: &str = "RUMORMILL_KEY";

/// Generate the shared secret key with which a cluster encrypts its traffic
///
/// Give all nodes of the cluster the same key, with `--key-file` or the environment variable RUMORMILL_KEY.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The file to create, which only its owner can read [default: print the key to the standard output]
    file: Option<PathBuf>,
}

pub(super) fn generate(arguments: &Arguments) -> Result<Outcome> {
    let key = Key::generate();
    match &arguments.file {
        None => Output { json: false }.say(&*key.to_text()),
        Some(path) => {
            create(path, &key)
                .with_context(|| format!("cannot create the key file {}", path.display()))?;
            log_info(format_args!("created the key {} in {}", key.id(), path.display()));
        }
    }
    Ok(Outcome::Holds)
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
        // The error of writing is the one to report.
        let _incomplete = fs::remove_file(path);
    })
}

/// The keys in this file, or else in the environment variable. Without either, nothing is encrypted.
pub(super) fn load(file: Option<&Path>) -> Result<Option<KeyRing>> {
    if let Some(file) = file {
        return KeyRing::read(file).map(Some).map_err(advise);
    }
    let Some(text) = env::var_os(VARIABLE) else { return Ok(None) };
    let text = text.into_string().map_err(|_| anyhow!("{VARIABLE} is not valid UTF-8"))?;
    let ring = text.parse().with_context(|| format!("cannot use the keys in {VARIABLE}"))?;
    Ok(Some(ring))
}

/// Says where a missing key file comes from.
fn advise(error: KeyFileError) -> Error {
    match &error {
        KeyFileError::Unreadable { path, source } if source.kind() == io::ErrorKind::NotFound => {
            anyhow!(
                "{error}: {source}; copy the file from a member, or for a new cluster run `rumormill keygen {}`",
                path.display()
            )
        }
        _ => error.into(),
    }
}
