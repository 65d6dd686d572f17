//! Loads the keys of a node from a file or from the environment.

use std::path::Path;
use std::{env, io};

use anyhow::{Context, Error, Result, anyhow};
use rumormill_tokio::{KeyFileError, KeyRing, read_key_file};

/// The environment variable that contains the keys if no file is named.
const VARIABLE: &str = "RUMORMILL_KEY";

/// The keys in this file, or else in the environment variable. Without either, nothing is encrypted.
pub(crate) fn load(file: Option<&Path>) -> Result<Option<KeyRing>> {
    if let Some(file) = file {
        return read_key_file(file).map(Some).map_err(advise);
    }
    let Some(text) = env::var_os(VARIABLE) else { return Ok(None) };
    let text = text.into_string().map_err(|_| anyhow!("{VARIABLE} is not valid UTF-8"))?;
    let ring = text.parse().with_context(|| format!("cannot use the keys in {VARIABLE}"))?;
    Ok(Some(ring))
}

/// Adds advice on how to obtain a missing key file.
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
