//! The formats of an import, and how one is chosen without `--format`.

use std::path::Path;

use anyhow::{Result, bail};
use clap::ValueEnum;
use rumormill_agent::protocol::map::import::{assignment, content};

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub(super) enum Format {
    /// The JSON lines of `kv export`
    Jsonl,
    /// Lines of key=value, without quotes, escapes or comments after the value
    Plain,
    /// A .env file, with quotes, comments and `export`; variables are not expanded
    Env,
    /// A key and a value in each row, separated by commas, semicolons or tabs; the header key,value is optional
    Csv,
    /// The output of `consul kv export`
    Consul,
    /// The output of `etcdctl get -w json`
    Etcd,
}

impl Format {
    /// Chooses a format by the shape of the JSON at the `beginning` of the input, or by the file's name. Returns
    /// `None` if the input should be read as `jsonl` or `plain`.
    pub(super) fn detect(file: Option<&Path>, beginning: &str) -> Result<Option<Self>> {
        let first = beginning.split(['\n', '\r']).find_map(content).unwrap_or_default();
        let after = |bracket| beginning.trim_start().strip_prefix(bracket).map(str::trim_start);
        if first.strip_prefix('{').is_some_and(|it| it.is_empty() || it.trim().starts_with('"')) {
            let field = after('{').and_then(|it| it.split('"').nth(1));
            return Ok(matches!(field, Some("header" | "kvs" | "count")).then_some(Self::Etcd));
        }
        if after('[').is_some_and(|it| it.starts_with(['{', ']'])) && assignment(first).is_err() {
            return Ok(Some(Self::Consul));
        }
        let name =
            file.and_then(Path::file_name).unwrap_or_default().to_string_lossy().to_lowercase();
        match name.rsplit_once('.').map(|(_, extension)| extension) {
            Some("csv" | "tsv") => Ok(Some(Self::Csv)),
            Some("properties") => bail!(
                "Java's escapes and continued lines would be misread; if the file has none, add --format plain"
            ),
            extension => {
                Ok((extension == Some("env") || name.starts_with(".env.")).then_some(Self::Env))
            }
        }
    }

    pub(super) fn description(self) -> &'static str {
        match self {
            Self::Jsonl => "JSON lines",
            Self::Plain => "lines of key=value",
            Self::Env => "a .env file",
            Self::Csv => "CSV",
            Self::Consul => "an export of Consul",
            Self::Etcd => "an export of etcd",
        }
    }
}
