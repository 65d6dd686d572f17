//! Reads settings from environment variables. Each flag has a variable, such as
//! `RUMORMILL_DATA_DIR` for `--data-dir`.
//!
//! Other variables with the prefix are ignored, since Kubernetes sets some for a service named `rumormill`.

use std::env;
use std::error::Error;
use std::ffi::{OsStr, OsString};

use anyhow::{Context, Result, anyhow, ensure};
use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction, Args, Command, FromArgMatches};

use super::source::Source;
use crate::command::node::run::errors::Errors;

/// The variable of `--config`.
pub(super) const CONFIG: &str = "RUMORMILL_CONFIG";

/// The settings in the valid variables. Records an error for each invalid one.
pub(super) fn read(errors: &mut Errors) -> Source {
    let mut settings = Source::default();
    for flag in flags() {
        let name = name(&flag);
        if let Some(value) = env::var_os(&name) {
            let set = set(&mut settings, &flag, &value);
            errors.note(set.with_context(|| format!("cannot use {name}")));
        }
    }
    settings
}

/// The names of the variables that are set.
pub(super) fn present() -> Vec<String> {
    let names = flags().into_iter().map(|flag| name(&flag)).chain([CONFIG.into()]);
    names.filter(|name| env::var_os(name).is_some()).collect()
}

/// The names of the `RUMORMILL_` variables that are set, but have no meaning to this program.
pub(super) fn ignored() -> Vec<String> {
    let present = present();
    let names = env::vars_os().flat_map(|(name, _)| name.into_string());
    let is_ignored = |name: &String| !present.contains(name) && !has_another_meaning(name);
    names.filter(|name| name.starts_with("RUMORMILL_")).filter(is_ignored).collect()
}

/// Whether the variable is read elsewhere in the command, is set for handlers, or is set by
/// Kubernetes.
fn has_another_meaning(name: &str) -> bool {
    let ours = ["CONFIG", "HTTP_READ_TOKEN", "HTTP_TOKEN", "KEY", "LOG", "SOCKETS"];
    let of_handlers =
        ["EVENT", "MAP_KEY", "MEMBER_ADDRESS", "MEMBER_NAME", "NODE", "QUERY", "STALE", "TOPIC"];
    let is_of_kubernetes = name.contains("_PORT") || name.ends_with("_SERVICE_HOST");
    is_of_kubernetes || ours.iter().chain(&of_handlers).any(|it| name == format!("RUMORMILL_{it}"))
}

/// The flag definitions, adapted so that a variable can also turn a switch off or clear a list.
fn flags() -> Vec<Arg> {
    let flags = Source::augment_args(Command::new("run"));
    let adapt = |flag: Arg| match flag.get_action() {
        ArgAction::SetTrue => flag.action(ArgAction::Set).value_parser(BoolishValueParser::new()),
        ArgAction::Append => flag.num_args(0..=1),
        _ => flag,
    };
    flags.get_arguments().cloned().map(adapt).collect()
}

fn name(flag: &Arg) -> String {
    of_setting(long(flag))
}

/// The name of the environment variable for a flag or a file key.
pub(super) fn of_setting(name: &str) -> String {
    format!("RUMORMILL_{}", name.replace('-', "_").to_uppercase())
}

fn long(flag: &Arg) -> &str {
    flag.get_long().expect("each setting has a long flag")
}

/// Parses a variable's value with the parser of its flag, and updates the settings.
fn set(settings: &mut Source, flag: &Arg, value: &OsStr) -> Result<()> {
    let command = Command::new("run").no_binary_name(true).args(flags());
    let matches = command.try_get_matches_from(arguments(flag, value)?);
    let updated = matches.and_then(|it| settings.update_from_arg_matches(&it));
    updated.map_err(|error| anyhow!("{value:?} is invalid; {}", advice(flag, &error)))
}

/// The command line that has the effect of the variable.
fn arguments(flag: &Arg, value: &OsStr) -> Result<Vec<OsString>> {
    let bare = OsString::from(format!("--{}", long(flag)));
    let with = |value: &OsStr| [&*bare, value].join(OsStr::new("="));
    if !matches!(flag.get_action(), ArgAction::Append) {
        // Reject an empty value instead of treating it as unset. Otherwise an accidentally empty
        // `RUMORMILL_KEY_FILE` would turn encryption off.
        ensure!(!value.is_empty(), "it is empty; give it a value, or unset it");
        return Ok(vec![with(value)]);
    }
    let items = value.to_str().context("it is not valid UTF-8")?.split(',').map(str::trim);
    let items = items.filter(|item| !item.is_empty()).map(|item| with(item.as_ref()));
    Ok(items.chain([bare.clone()]).collect())
}

fn advice(flag: &Arg, error: &clap::Error) -> String {
    let choices = flag.get_possible_values().into_iter().filter(|it| !it.is_hide_set());
    let choices: Vec<_> = choices.map(|it| it.get_name().to_owned()).collect();
    let cause = error.source().map_or_else(|| error.kind().to_string(), ToString::to_string);
    match flag.get_action() {
        _ if !choices.is_empty() => format!("choose one of {}", choices.join(", ")),
        ArgAction::Append => format!("{cause}; commas separate the items"),
        _ => cause,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_flag_takes_a_variable_that_has_another_meaning() {
        assert_eq!(flags().iter().map(name).find(|name| has_another_meaning(name)), None);
    }
}
