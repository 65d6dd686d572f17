//! `rumormill completions`: prints a shell completion script.

use anyhow::Result;
use clap::{Args, CommandFactory};
use clap_complete::Shell;

use super::Outcome;
use super::support::output::Output;

/// Print a shell completion script
///
/// For bash, add `source <(rumormill completions bash)` to ~/.bashrc. For zsh, save the script as `_rumormill` in a
/// directory of `$fpath`; for fish, as ~/.config/fish/completions/rumormill.fish.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The shell
    shell: Shell,
}

pub(super) fn run(arguments: &Arguments) -> Result<Outcome> {
    let mut command = crate::Arguments::command();
    let mut script = Vec::new();
    // The script is generated into memory, because the generator panics on a write error such as a
    // broken pipe.
    clap_complete::generate(arguments.shell, &mut command, env!("CARGO_BIN_NAME"), &mut script);
    Output { json: false }.say(String::from_utf8(script)?.trim_end());
    Ok(Outcome::Success)
}
