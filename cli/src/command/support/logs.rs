//! Logging to standard error.
//!
//! There are two sources of lines. The libraries emit `tracing` events, which always go through the
//! log. The command also has its own messages to the user, its *diagnostics*. These go through the
//! log only if a log format was chosen, and are printed directly otherwise.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt::Display;
use std::sync::OnceLock;
use std::{env, panic, thread};

use anyhow::{Context, Result};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use tracing::Level;
use tracing_subscriber::filter::{LevelFilter, Targets, filter_fn};
use tracing_subscriber::prelude::*;
use tracing_subscriber::{fmt, registry, reload};

use super::output::log_error;
use super::output::stderr::{StderrWriter, flush_stderr};

/// The environment variable that selects what is logged.
const FILTER: &str = "RUMORMILL_LOG";

/// The format of log lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Form {
    /// Text with a timestamp and a level.
    Text,
    /// JSON lines.
    Json,
}

/// Replaces the filter.
type Change = Box<dyn Fn(Targets) -> Result<(), reload::Error> + Send + Sync>;

static CHANGE: OnceLock<Change> = OnceLock::new();

/// Set if the command's own diagnostics go through the log.
static INCLUDES_ALL: OnceLock<()> = OnceLock::new();

/// Initialises logging with the filter from the environment, or else for errors only. A closed standard error is
/// ignored.
pub(crate) fn begin() -> Result<()> {
    begin_with(None, None, LevelFilter::ERROR, &[])
}

/// Initialises logging.
///
/// - With a `form`, the command's own diagnostics go through the log. Without one, log lines are
///   plain text.
/// - `filter` overrides the environment's filter. Without a valid filter, the level is `usual`.
/// - Events with a `muted` name are never logged.
pub(crate) fn begin_with(
    form: Option<Form>,
    filter: Option<Targets>,
    usual: LevelFilter,
    muted: &'static [&str],
) -> Result<()> {
    let mute = filter_fn(|event| !muted.contains(&event.name()));
    let wanted = filter.map_or_else(of_environment, |filter| Ok(Some(filter)));
    let log = fmt::layer().with_writer(|| StderrWriter).log_internal_errors(false);
    let log = match form {
        Some(Form::Json) => log.json().flatten_event(true).boxed(),
        Some(Form::Text) => log.boxed(),
        None => log.without_time().with_level(false).with_target(false).boxed(),
    };
    let valid = wanted.as_ref().ok().cloned().flatten();
    let (filter, handle) = reload::Layer::new(valid.unwrap_or_else(|| all_from(usual)));
    registry().with(log).with(filter).with(mute).init();
    CHANGE.get_or_init(|| Box::new(move |filter| handle.reload(filter)));
    form.map(|_| INCLUDES_ALL.get_or_init(|| ()));
    wanted.map(drop)
}

/// Installs a hook that reports every panic, even a caught one, like the command's other errors.
/// `RUST_BACKTRACE` adds a backtrace.
pub(crate) fn include_panics() {
    panic::set_hook(Box::new(|panic| {
        let thread = thread::current();
        let backtrace = Backtrace::capture();
        let place = panic.location().map(|it| format!(" at {it}")).unwrap_or_default();
        let message = panic.payload_as_str().unwrap_or("no message");
        let name = thread.name().unwrap_or("unnamed");
        log_error(format_args!("thread `{name}` panicked{place}: {message}"));
        if backtrace.status() == BacktraceStatus::Captured {
            log_error(backtrace);
        }
        // Flush now, because the panic may end the process.
        flush_stderr();
    }));
}

/// Replaces the filter of the running log.
pub(crate) fn change(filter: Targets) -> Result<()> {
    CHANGE.get().map_or(Ok(()), |change| Ok(change(filter)?))
}

/// Tries to write a diagnostic to the log. Returns `false` if the caller must print it directly.
/// That is the case if no log format was chosen. It is also the case for an error that the filter
/// would hide, since errors must always be shown.
pub(crate) fn take(line: &impl Display, level: Level) -> bool {
    if INCLUDES_ALL.get().is_none() {
        return false;
    }
    match level {
        Level::ERROR if !tracing::enabled!(target: "rumormill", Level::ERROR) => return false,
        Level::ERROR => tracing::error!(target: "rumormill", "{line}"),
        Level::WARN => tracing::warn!(target: "rumormill", "{line}"),
        _ => tracing::info!(target: "rumormill", "{line}"),
    }
    true
}

/// The filter that logs everything from this level.
pub(crate) fn all_from(level: LevelFilter) -> Targets {
    Targets::new().with_default(level)
}

fn of_environment() -> Result<Option<Targets>> {
    let filter = env::var_os(FILTER).map(|filter| read(&filter.to_string_lossy(), FILTER));
    filter.transpose()
}

/// Parses a filter from `source`: a comma-separated list of levels, targets and `target=level`.
pub(crate) fn read(filter: &str, source: &str) -> Result<Targets> {
    targets(filter).with_context(|| {
        format!(
            "{source} is not a valid filter: {filter}; choose error, warn, info, debug or trace"
        )
    })
}

/// Parses a filter, or returns `None` if it is invalid.
///
/// A word without `=` must be a level, or start with `rumormill`. Without this rule, a typo such as
/// `debgu` would be taken for a target's name, and would silence all other targets.
fn targets(filter: &str) -> Option<Targets> {
    let is_clear = |directive: &&str| match directive.split_once('=') {
        Some((target, _)) => {
            target.starts_with(|c: char| c.is_alphanumeric() || "_-:[".contains(c))
        }
        None => directive.starts_with("rumormill") || directive.parse::<LevelFilter>().is_ok(),
    };
    let directives = filter.split(',').map(str::trim).filter(|directive| !directive.is_empty());
    let directives: Vec<_> = directives.collect();
    directives.iter().all(is_clear).then(|| directives.join(",").parse().ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_is_a_list_of_levels_and_targets() {
        let both = all_from(LevelFilter::WARN);
        let both = both.with_target("rumormill_tokio", LevelFilter::DEBUG);
        assert_eq!(targets("warn, rumormill_tokio=debug,"), Some(both));
        assert_eq!(targets(""), Some(all_from(LevelFilter::ERROR)));
        assert!(targets("rumormill_tokio").is_some());
        for wrong in ["((", "warn,(", "((=warn", "loud", "rumormill_tokio=loud"] {
            assert_eq!(targets(wrong), None, "{wrong}");
        }
    }
}
