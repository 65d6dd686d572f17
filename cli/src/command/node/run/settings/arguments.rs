//! The arguments of `run`. Reads the three sources of settings, and merges them.

use std::env;
use std::path::{self, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;
use rumormill_tokio::cluster;
use serde_json::{Map, Value};

use super::agent::AgentSettings;
use super::source::Source;
use super::{Settings, file, flag, renamed, variables};
use crate::command::node::run::errors::Errors;
use crate::command::node::run::operation::Operation;
use crate::command::node::run::printer::Form;

/// Run the agent: a member of a cluster, which the other subcommands talk to
///
/// The agent also broadcasts each line of its standard input, and prints the broadcasts that it receives.
///
/// It keeps running at the end of its input. The lines `/find WORDS`, `/size` and `/value NUMBER` are commands; a
/// leading space sends such a line as text. Other lines that start with / are refused in a terminal, and sent from a
/// pipe. Control characters are replaced in the output; --events has the exact bytes.
///
/// When the reader of its output exits, the agent leaves the cluster and exits with 2. It warns and discards the
/// messages instead if it has a data directory, handlers or HTTP, if that pipe is also its standard error, or if the
/// output is a file or a socket.
///
/// Each setting has an environment variable, such as RUMORMILL_DATA_DIR; commas separate the items of a list.
///
/// A list in a variable replaces the list in the file, and only a list may be empty. Unknown variables are ignored,
/// since Kubernetes sets some with this prefix.
///
/// A flag overrides its variable, and a variable overrides the file. A TIME has a unit, as in 500ms, 10s or 2m.
#[derive(Clone, Args)]
#[command(after_help = "These are the everyday flags; --help explains all.", after_long_help = "")]
pub(crate) struct Arguments {
    /// Read settings from a TOML file
    ///
    /// The keys of the file are the flags under the headings below, with _ instead of -. A flag that may be repeated takes a list.
    ///
    /// An unknown key is an error. Relative paths start at the working directory, except those of handlers.
    ///
    /// Each `[[handler]]` table names a program that handles queries, topics, keys or membership events.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Validate the settings and the files that they name, and exit
    ///
    /// The check changes nothing, and takes no lock. It names environment variables that may be misspelt.
    ///
    /// It fails if the data directory is on a read-only file system, or if the stored map is damaged or belongs to
    /// another cluster. It only warns if this user cannot create or open the directory. It does not read the map of a
    /// running node.
    #[arg(long)]
    pub(in crate::command::node::run) check_config: bool,
    /// With --check-config: print the effective settings without secrets, as a configuration file
    ///
    /// --json prints them as JSON.
    #[arg(long, requires = "check_config", hide_short_help = true)]
    pub(in crate::command::node::run) print: bool,
    /// Print each event, such as a message, as a JSON line
    #[arg(long, conflicts_with = "json")]
    events: bool,
    /// Print one JSON document to standard output, which is complete when the node shuts down
    #[arg(long, hide_short_help = true)]
    pub(in crate::command::node::run) json: bool,
    #[command(flatten)]
    flags: Source,
}

impl Arguments {
    pub(in crate::command::node::run) fn form(&self, settings: &Settings) -> Form {
        match (self.json, self.events) {
            (true, _) => Form::Document,
            (_, true) => Form::Events,
            _ if settings.prints_messages => Form::Text,
            _ => Form::Quiet,
        }
    }

    /// Starts the log without reading the settings file, so that an error in the settings can be
    /// logged. The format comes from `--log-format` or its variable.
    pub(in crate::command::node::run) fn begin_log(&self) -> Result<()> {
        let variables = variables::read(&mut Errors::default());
        let mut given = variables.overridden_by(self.flags.clone());
        let log_format = given.take::<AgentSettings>()?.log_format;
        Operation { log_format, ..Operation::default() }.begin_log()
    }

    /// All settings that the user has given, from any source. The keys are those of the
    /// configuration file.
    pub(in crate::command::node::run) fn given(&self) -> Result<Map<String, Value>> {
        Ok(self.merged()?.in_use())
    }

    /// The values in the configuration file that have no effect, because a flag or a variable gives
    /// a different value.
    pub(in crate::command::node::run) fn overridden(&self) -> Result<Map<String, Value>> {
        let [_, _, file] = self.sources()?;
        let mut in_file = file.in_use();
        let given = self.given()?;
        in_file.retain(|name, value| given.get(name) != Some(value));
        Ok(in_file)
    }

    /// The settings of the node, and those that only the agent has.
    pub(super) fn read(&self) -> Result<(cluster::Settings, AgentSettings)> {
        let mut given = self.merged()?;
        Ok((given.take()?, given.take()?))
    }

    /// The directory of the file, as an absolute path.
    pub(super) fn directory(&self) -> Result<PathBuf> {
        let file = self.path()?.map(path::absolute).transpose()?.unwrap_or_default();
        Ok(file.parent().map(Into::into).unwrap_or_default())
    }

    /// The path of the file.
    fn path(&self) -> Result<Option<PathBuf>> {
        let (None, Some(path)) = (&self.config, env::var_os(variables::CONFIG)) else {
            return Ok(self.config.clone());
        };
        let path = PathBuf::from(path);
        ensure!(path.exists(), "cannot use {}: {path:?} does not exist", variables::CONFIG);
        Ok(Some(path))
    }

    fn merged(&self) -> Result<Source> {
        let [flags, variables, file] = self.sources()?;
        Ok(file.overridden_by(variables).overridden_by(flags))
    }

    /// The flags, the environment variables and the file, each with the current names of its settings.
    fn sources(&self) -> Result<[Source; 3]> {
        renamed::check(&self.flags, flag)?;
        let file = self.file()?;
        let mut errors = Errors::default();
        let variables = variables::read(&mut errors);
        errors.conclude(())?;
        renamed::check(&variables, variables::of_setting)?;
        Ok(renamed::translate([self.flags.clone(), variables, file]))
    }

    fn file(&self) -> Result<Source> {
        let Some(path) = self.path()? else { return Ok(Source::default()) };
        let file = file::read(&path)?;
        renamed::check(&file, |key| format!("`{key}`"))
            .with_context(|| format!("cannot use {}", path.display()))?;
        Ok(file)
    }
}
