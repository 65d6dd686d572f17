//! Handles the Unix signals of a running node. SIGHUP reloads the settings that can change at run
//! time.
//!
//! Many other signals kill a process by default. Here each of them is either ignored or causes a
//! graceful shutdown, so that the trace of `--record` is still written. Only SIGKILL and crashes
//! bypass this.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::future::poll_fn;
use std::ops::RangeInclusive;
use std::process::Command;
use std::task::Poll;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use nix::sys::signal::Signal as Known;
use nix::unistd::tcgetpgrp;
use rumormill_agent::{HttpServer, Tokens};
use rumormill_tokio::cluster::ForwardSecrecy;
use rumormill_tokio::{Cluster, KeyId, KeyRing};
use serde_json::{Map, Value};
use signal_hook::consts::{SIGALRM, SIGIO, SIGPROF, SIGUSR1, SIGUSR2, SIGVTALRM, SIGXFSZ};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::errors::warn_unchanged;
use super::settings::{Arguments, Settings};
use crate::command::support::logs;
use crate::command::support::output::{begin_shutdown, log_info, log_warn};
use crate::command::support::tags::warn_of_lists;

/// The settings that a running node can change.
const CHANGEABLE: [&str; 8] = [
    "encryption",
    "http_read_token_file",
    "http_token_file",
    "join",
    "log_level",
    "name",
    "tag",
    "value",
];

/// The settings that describe the node to other members.
const IDENTITY: [&str; 3] = ["name", "tag", "value"];

/// Signals that are ignored, although their default action is to terminate the process. With
/// SIGXFSZ ignored, an oversized write fails with an ordinary error.
const IGNORED: [i32; 7] = [SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM, SIGPROF, SIGIO, SIGXFSZ];

/// Signals that trigger a graceful shutdown. Not every system has all of them.
const ENDING: [&str; 2] = ["SIGPWR", "SIGQUIT"];

/// Signals that report a failure. The node shuts down gracefully, too, but exits with an error.
const FAILING: [&str; 3] = ["SIGABRT", "SIGSTKFLT", "SIGXCPU"];

/// The timeout for reading the files of a reload.
const LONGEST_READ: Duration = Duration::from_secs(5);

type Tags = BTreeMap<String, String>;

/// The signal handlers of a node.
pub(super) struct Reloading<'a> {
    arguments: &'a Arguments,
    /// The settings that are in use.
    given: Map<String, Value>,
    /// The values in the configuration file that had no effect at the start, because a flag or an
    /// environment variable overrode them.
    overridden: Map<String, Value>,
    /// The configured tags. `rumormill tag` may have changed the node's actual tags since.
    tags: Tags,
    /// The keys that were last read.
    keys: Option<Vec<KeyId>>,
    has_handlers: bool,
    /// The controlling terminal. Closing it also sends SIGHUP, which then means shutdown instead of
    /// reload. `None` if there is no terminal, or if the process should outlive it, as under
    /// `nohup`.
    terminal: Option<File>,
    hang_up: Signal,
    /// The signals that shut the node down, with their numbers.
    ending: Vec<(i32, Signal)>,
    /// The signal that has shut the node down.
    ended_by: Option<Known>,
    /// Handlers that only keep these signals from terminating the process.
    _ignored: Vec<Signal>,
}

impl<'a> Reloading<'a> {
    /// Installs the signal handlers. Must be called within a runtime.
    pub(super) fn listen(arguments: &'a Arguments, settings: &Settings) -> Result<Self> {
        let listen = |kind| signal(kind).context("cannot listen for signals");
        // `nohup` lets a process survive its terminal.
        let terminal = File::open("/dev/tty").ok().filter(|_| !ignores_hang_up());
        let listen_for = |number| listen(SignalKind::from_raw(number));
        let known = ENDING.iter().chain(&FAILING).flat_map(|name| name.parse::<Known>());
        let ending = known.map(|known| known as i32).chain(real_time());
        Ok(Self {
            arguments,
            given: arguments.given()?,
            overridden: arguments.overridden()?,
            tags: settings.config.tags.clone(),
            keys: settings.keys.as_ref().map(KeyRing::ids),
            has_handlers: !settings.handlers.is_empty(),
            terminal,
            hang_up: listen(SignalKind::hangup())?,
            ending: ending
                .map(|number| Ok((number, listen_for(number)?)))
                .collect::<Result<_>>()?,
            ended_by: None,
            _ignored: IGNORED.into_iter().map(listen_for).collect::<Result<_>>()?,
        })
    }

    /// Reloads the settings at each SIGHUP. Returns when the terminal is closed, or at one of the
    /// signals that shut the node down.
    pub(super) async fn shutdown_requested(
        &mut self,
        cluster: &Cluster,
        http: Option<&HttpServer>,
        tokens_in_use: &mut Tokens,
    ) {
        loop {
            tokio::select! {
                _ = self.hang_up.recv() => {}
                number = any(&mut self.ending) => {
                    self.ended_by = number.try_into().ok();
                    break;
                }
            }
            if self.terminal.as_ref().is_some_and(|terminal| tcgetpgrp(terminal).is_err()) {
                break;
            }
            if let Err(error) = self.reload(cluster, http, tokens_in_use).await {
                warn_unchanged(&error);
            }
        }
        begin_shutdown();
    }

    /// An error if a signal has reported a failure, so that a supervisor restarts the node.
    pub(super) fn outcome(&self) -> Result<()> {
        match self.ended_by.filter(|signal| FAILING.contains(&signal.as_str())) {
            Some(Known::SIGXCPU) => bail!("shut down by SIGXCPU; raise the limit of CPU time"),
            Some(signal) => bail!("shut down by {signal}"),
            None => Ok(()),
        }
    }

    /// Reloads the settings. Changes that need a restart are not applied, and are reported again at
    /// each reload. On error, no setting has changed.
    async fn reload(
        &mut self,
        cluster: &Cluster,
        http: Option<&HttpServer>,
        tokens_in_use: &mut Tokens,
    ) -> Result<()> {
        let arguments = self.arguments.clone();
        let tls = cluster.tls().cloned();
        let (mut given, mut overridden, tokens, settings) = read_in_thread(move || {
            let given = arguments.given()?;
            let settings = Settings::of(&arguments, tls.as_ref())?;
            Ok((given, arguments.overridden()?, settings.operation.tokens()?, settings))
        })
        .await?;
        // Check the seeds against the address in use, since a changed `bind` takes effect only
        // after a restart.
        settings.join.iter().try_for_each(|seed| seed.check(cluster.local_address()))?;
        let has_other_stage = cluster.config().encryption != settings.config.encryption;
        if cluster.key_ring().is_none() && given.contains_key("encryption") {
            anyhow::bail!(
                "the node has no key, and a reload cannot add the first one; restart the node"
            );
        } else if has_other_stage && self.has_handlers {
            anyhow::bail!("the node has handlers, so --encryption changes only by a restart");
        } else if has_other_stage && cluster.config().forward_secrecy == ForwardSecrecy::Require {
            anyhow::bail!(
                "the node requires forward secrecy, so --encryption changes only by a restart"
            );
        }
        let other_tokens =
            http.map_or(Ok(Vec::new()), |server| replace_tokens(server, tokens_in_use, tokens))?;
        // Replace the certificates. `tls` and `https` say whether a certificate has changed. They
        // are `None` if the feature is off in the old or the new settings, since switching it needs
        // a restart.
        let tls = cluster.tls().zip(settings.tls.as_ref()).map(|(it, new)| it.replace(new));
        let https = http.and_then(HttpServer::certificate).zip(settings.operation.https.as_ref());
        let https = https.map(|(it, new)| it.replace(new));
        let names = names(&self.given, &given);
        let (mut changed, fixed): (Vec<_>, Vec<_>) = names.into_iter().partition(|name| {
            let is_of_list = name == "join" && settings.is_overlay();
            CHANGEABLE.contains(&name.as_str()) && !is_of_list
                || tls.is_some() && name.starts_with("tls_")
                || https.is_some() && name.starts_with("http_tls_")
        });
        if changed.iter().any(|name| IDENTITY.contains(&name.as_str())) {
            let config = settings.config.clone();
            warn_of_lists(&config.tags);
            let tags = with_changes(cluster.config().tags, &self.tags, &config.tags);
            match cluster.set_metadata(config.name, tags, config.value) {
                Ok(()) => self.tags = config.tags,
                Err(error) => refuse(&mut changed, &IDENTITY, error),
            }
        }
        if changed.iter().any(|name| name == "log_level")
            && let Err(error) = logs::change(settings.operation.filter())
        {
            refuse(&mut changed, &["log_level"], error);
        }
        if changed.iter().any(|name| name == "join")
            && let Err(error) = cluster.set_seeds(settings.join.clone())
        {
            refuse(&mut changed, &["join"], error);
        }
        for name in &changed {
            let value = given.remove(name).unwrap_or(Value::Null);
            self.given.insert(name.clone(), value);
        }
        for name in other_tokens {
            if !changed.iter().any(|it| it == name) {
                changed.push(name.into());
            }
        }
        if [tls, https].contains(&Some(true)) {
            changed.push("the certificates".into());
        }
        cluster.set_encryption(settings.config.encryption);
        let keys = settings.keys.as_ref().map(KeyRing::ids);
        if keys != self.keys
            && !fixed.iter().any(|name| name == "key_file")
            && let Some(ring) = settings.keys
        {
            match cluster.replace_keys(ring) {
                Ok(differ) => {
                    changed.extend(differ.then(|| "key_file".into()));
                    self.keys = keys;
                }
                Err(error) => log_warn(format_args!("not reloaded: key_file: {error}")),
            }
        }
        overridden.retain(|name, value| self.overridden.get(name) != Some(value));
        for name in overridden.keys() {
            log_warn(format_args!("not reloaded: {name}: a flag or a variable overrides the file"));
        }
        match (changed.is_empty(), fixed.is_empty()) {
            (false, _) => log_info(format_args!("reloaded: {}", changed.join(", "))),
            (true, true) => log_info("reloaded: no setting has changed"),
            (true, false) => {}
        }
        if !fixed.is_empty() {
            log_warn(format_args!("changed only by a restart: {}", fixed.join(", ")));
        }
        Ok(())
    }
}

/// Returns the names of the settings whose tokens have changed.
fn replace_tokens(
    server: &HttpServer,
    in_use: &mut Tokens,
    tokens: Tokens,
) -> Result<Vec<&'static str>> {
    if tokens == Tokens::default() && *in_use != tokens {
        bail!(
            "a reload cannot remove the last HTTP token, since any user of this host could then read; restart the node"
        );
    }
    server.set_tokens(tokens.clone())?;
    let full = (tokens.full != in_use.full).then_some("http_token_file");
    let read = (tokens.read != in_use.read).then_some("http_read_token_file");
    *in_use = tokens;
    Ok(full.into_iter().chain(read).collect())
}

/// Handles an `error` from applying the settings `names`: removes them from `changed`, and logs a
/// warning.
fn refuse(changed: &mut Vec<String>, names: &[&str], error: impl Display) {
    let refused: Vec<_> = changed.extract_if(.., |name| names.contains(&name.as_str())).collect();
    log_warn(format_args!("not reloaded: {}: {error}", refused.join(", ")));
}

/// Updates the node's current `tags` after a reload. `before` and `now` are the tags in the old and
/// the new configuration. Only the keys that differ between the two are updated. Other keys keep
/// their values, which `rumormill tag` may have set at run time.
fn with_changes(mut tags: Tags, before: &Tags, now: &Tags) -> Tags {
    let has_changed = |key: &String| before.get(key) != now.get(key);
    tags.retain(|key, _| !has_changed(key));
    tags.extend(now.clone().into_iter().filter(|(key, _)| has_changed(key)));
    tags
}

/// Runs `read` in its own thread, so that a blocking file does not stall the node. `read` must have
/// no side effects, because it may finish after the timeout.
async fn read_in_thread<T: Send + 'static>(
    read: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let (answer, answered) = oneshot::channel();
    thread::spawn(move || drop(answer.send(read())));
    let late = "timed out reading a file; check that it is not a pipe, and that its disk responds";
    timeout(LONGEST_READ, answered).await.context(late)??
}

/// Waits for one of the signals, and returns its number.
async fn any(signals: &mut [(i32, Signal)]) -> i32 {
    poll_fn(|context| {
        let arrived = signals
            .iter_mut()
            .find_map(|(number, signal)| signal.poll_recv(context).is_ready().then_some(*number));
        arrived.map_or(Poll::Pending, Poll::Ready)
    })
    .await
}

/// The real-time signals, which also shut the node down.
#[cfg(target_os = "linux")]
fn real_time() -> RangeInclusive<i32> {
    nix::libc::SIGRTMIN()..=nix::libc::SIGRTMAX()
}

/// An empty range: other systems have no real-time signals that a process can handle.
#[cfg(not(target_os = "linux"))]
fn real_time() -> RangeInclusive<i32> {
    1..=0
}

/// The names of the settings that differ. A null value counts as unset.
fn names(before: &Map<String, Value>, now: &Map<String, Value>) -> Vec<String> {
    let value = |settings: &Map<String, Value>, name: &String| -> Value {
        settings.get(name).cloned().unwrap_or_default()
    };
    let mut names: Vec<_> = before.keys().chain(now.keys()).cloned().collect();
    names.sort_unstable();
    names.dedup();
    names.retain(|name| value(before, name) != value(now, name));
    names
}

/// Whether the process was started with SIGHUP ignored. Must be called before a handler is
/// installed.
///
/// Calling `sigaction` would need unsafe code. Instead, this spawns a shell that inherits the
/// disposition, and checks whether that shell survives a SIGHUP.
fn ignores_hang_up() -> bool {
    let child = Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).env_clear().output();
    child.is_ok_and(|child| child.status.success())
}
