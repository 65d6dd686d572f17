//! `rumormill run`: runs a cluster node as a standalone process, the *agent*. Each line of standard
//! input is broadcast, unless it is a command such as `/find`. Received messages and search results
//! go to standard output.

mod addresses;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod allocator;
mod errors;
mod event_log;
mod input;
mod leaving;
mod operation;
mod pipeline;
mod printer;
#[cfg_attr(not(unix), path = "run/reloading/never.rs")]
mod reloading;
mod searches;
mod settings;
mod share;
mod sizes;
mod summary;
#[cfg(target_os = "linux")]
mod systemd;
mod terminal;
mod values;
mod warnings;

use std::env;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use errors::Errors;
use event_log::EventLog;
use operation::Operation;
use printer::Printer;
use reloading::Reloading;
use rumormill_agent::Tokens;
use rumormill_agent::handlers::Handlers;
use rumormill_tokio::cluster::map::StoreError;
use rumormill_tokio::cluster::{self, Cluster};
use rumormill_tokio::warn_of_missing_key;
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;

use crate::command::Outcome;
use crate::command::support::output::{Output, file, log_info, log_warn, stderr};
use crate::command::support::signals::{Signals, force_exit_after_signal, set_map_at_risk};
use crate::command::support::{logs, tags};
pub(crate) use settings::Arguments;
use settings::{Settings, effective, naming_variables};
use share::Share;

/// How long query handlers may keep running at shutdown. Queries that are unfinished after this
/// time get an error reply. The node must still be able to send those replies, so this is shorter
/// than its timeout for leaving.
const HANDLER_TIMEOUT: Duration = Duration::from_millis(1500);

/// Runs the agent. The node and its input get a runtime of their own, so that output and clients
/// cannot delay failure detection. That runtime has only one worker thread, because most allocators
/// reserve memory for each thread.
pub(crate) fn run(arguments: &Arguments) -> Result<Outcome> {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    allocator::use_one_arena();
    stderr::make_nonblocking();
    logs::include_panics();
    #[cfg(unix)]
    rumormill_agent::raise_descriptor_limit();
    let node = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    check_and_serve(arguments, &node.context("cannot start the thread of the node")?)
}

#[tokio::main(flavor = "current_thread")]
async fn check_and_serve(arguments: &Arguments, node: &Runtime) -> Result<Outcome> {
    let mut errors = Errors::default();
    let mut settings = Settings::noting(arguments, None, &mut errors).inspect_err(|_| {
        // Ignore a failure to start the log, and report the settings error instead.
        let _invalid = arguments.begin_log();
    })?;
    errors.note(settings.operation.begin_log());
    tags::warn_of_lists(&settings.config.tags);
    force_exit_after_signal()?;
    let mut signals = Signals::listen()?;
    // A path that cannot be written is refused before the node runs.
    errors.note(settings.record.as_deref().map_or(Ok(()), file::check));
    errors.note(check_record(&settings));
    let share = tokio::select! {
        () = signals.shutdown_requested() => {
            Output { json: arguments.json }.exit_early();
            return Ok(Outcome::Success);
        }
        share = Share::open(&settings) => errors.note(share),
    };
    let tokens = errors.note(settings.operation.tokens());
    if arguments.check_config {
        errors.note(addresses::check(&settings).await);
        errors.conclude(()).map_err(naming_variables)?;
        check_data_dir(&settings).map_err(naming_variables)?;
        if !settings.is_encrypted() {
            warn_of_missing_key(settings.bind);
        }
        if let Some(warning) = settings.tls.as_ref().and_then(|tls| tls.status().crl_warning) {
            log_warn(warning);
        }
        if settings.node.data_dir.is_some() && settings.config.scheduler.is_some() {
            log_warn(cluster::Warning::StorageUnderScheduler);
        }
        settings::report_ignored_variables();
        log_info("the settings are valid");
        if arguments.print || arguments.json {
            effective::print(arguments, &settings)?;
        }
        return Ok(Outcome::Success);
    }
    let share = errors.conclude(share).map_err(naming_variables)?;
    let idle = settings.idle().join(" and ");
    if !idle.is_empty() {
        let condition = if settings.is_overlay() { "with" } else { "without" };
        log_info(format_args!("{idle}: no effect {condition} --overlay"));
    }
    let reloading = Reloading::listen(arguments, &settings)?;
    #[cfg(target_os = "linux")]
    rumormill_agent::handlers::reap_orphans().context("cannot listen for signals")?;
    let mut process = Process {
        arguments,
        node,
        signals,
        reloading,
        tokens,
        lines: None,
        has_lost_output: false,
        is_flushed: true,
    };
    let mut moved = serve(&mut process, &settings, share, None).await?;
    while let Some(former) = moved {
        settings = addresses::settings_after_move(arguments, settings, &former);
        let share = Share::open(&settings).await?;
        // As in a reload, the HTTP server does not lose its last token.
        let tokens = settings.operation.tokens()?;
        if tokens != Tokens::default() {
            process.tokens = tokens;
        }
        moved = serve(&mut process, &settings, share, Some(former)).await?;
    }
    Ok(Outcome::of(process.is_flushed))
}

/// The state of the process that survives when the node restarts at a new address.
struct Process<'a> {
    arguments: &'a Arguments,
    node: &'a Runtime,
    signals: Signals,
    reloading: Reloading<'a>,
    /// The HTTP tokens that are in use.
    tokens: Tokens,
    /// Input lines that the previous node left unhandled. `None` before the first node starts.
    lines: Option<input::Backlog>,
    /// Whether the process has already warned that standard output cannot be written.
    has_lost_output: bool,
    /// Whether the latest node has left without work that may be lost.
    is_flushed: bool,
}

/// Runs the node, together with four independent loops: input, output, log and reload.
///
/// Returns `None` after a shutdown. If the host's address changes, stops the node and returns it.
/// The caller then passes it back as `former`, to start its successor at the new address.
async fn serve(
    Process { arguments, node, signals, reloading, tokens, lines, has_lost_output, is_flushed }: &mut Process<'_>,
    settings: &Settings,
    share: Share,
    former: Option<Cluster>,
) -> Result<Option<Cluster>> {
    #[cfg(unix)]
    rumormill_agent::reserve_descriptors(settings.transport);
    let http = settings.operation.bind_http(tokens.clone()).await?;
    let builder = former.into_iter().fold(settings.builder(), |it, node| it.successor_of(&node));
    let started = node.spawn(builder.catalogue(share.catalogue).start()).await?;
    let cluster = started.map_err(addresses::name_flag)?;
    set_map_at_risk(settings.node.data_dir.is_some());
    addresses::warn_of_loopback(cluster.address().ip(), settings);
    addresses::announce_founding(&cluster);
    let handlers =
        Handlers::start(&cluster, &settings.handlers).context("cannot start the handlers")?;
    #[cfg(unix)]
    let control = operation::serve_control_socket(&cluster, &settings.operation);
    let http = http.map(|listener| listener.serve(&cluster));
    if let Some(server) = &http {
        let scheme = if server.certificate().is_some() { "https" } else { "http" };
        log_info(format_args!("serving {scheme}://{}", server.address()));
    }

    // Start the log before the printer. The node buffers its earliest events: the log only copies
    // that buffer, whereas the printer takes it away.
    let mut log = EventLog::start(&cluster, settings);
    let mut printer = Printer::start(&cluster, arguments.form(settings), share.titles);
    let backlog = lines.take().unwrap_or_else(input::open);
    let input = node.spawn(input::run(cluster.clone(), arguments.form(settings), backlog));
    #[cfg(target_os = "linux")]
    systemd::notify_ready();
    let stopped = || Err(anyhow!("the node stopped unexpectedly; start it again"));
    let ended = tokio::select! {
        () = signals.shutdown_requested() => Ok(None),
        () = reloading.shutdown_requested(&cluster, http.as_ref(), tokens) => Ok(None),
        to = cluster.moved() => {
            log.flush();
            addresses::announce_move(&cluster, to, arguments, settings).map(|()| Some(cluster.clone()))
        }
        () = printer.run() => stopped(),
        () = log.run() => stopped(),
        failure = pipeline::ended(settings, has_lost_output) => Err(failure),
    };

    log.flush();
    let handlers =
        handlers.stop_after(async { _ = timeout(HANDLER_TIMEOUT, cluster.closed()).await });
    let ((), flushed, ()) = tokio::join!(biased; handlers, leaving::leave(&cluster, signals), async {
        tokio::select! {
            () = printer.run() => {}
            () = cluster.closed() => {}
        }
    });
    let stored = check_stored(&cluster);
    set_map_at_risk(stored.is_err());
    let saved = match (&settings.record, cluster.take_trace()) {
        (Some(path), Some(trace)) => save(path, &trace),
        _ => Ok(()),
    };
    let (searches, backlog) = input.await?;
    match ended {
        Ok(Some(_)) => *lines = Some(backlog),
        _ => backlog.abandon(),
    }
    let moved = ended?;
    summary::print(&cluster, printer, &log, searches, &flushed);
    *is_flushed = flushed.is_ok();
    #[cfg(unix)]
    if let Some(control) = control {
        control.closed().await;
    }
    if let Some(http) = http {
        http.drain().await;
    }
    // A storage error is not fatal after an address change: the node restarts, and fetches missing
    // changes from the other members.
    let stored = if moved.is_some() { Ok(()) } else { stored };
    saved.and(stored).and(reloading.outcome()).map(|()| moved)
}

/// For `--check-config`: fails if no user could start the node on its data directory.
fn check_data_dir(settings: &Settings) -> Result<()> {
    match settings.builder().check_data_dir().map_err(addresses::name_flag)? {
        // This is the normal case before a reload.
        Some(StoreError::InUse(path)) => log_info(format_args!(
            "a running node uses the data directory {}, so its map was not checked",
            path.display()
        )),
        Some(obstacle) => {
            log_warn(format_args!(
                "this user could not start the node now: {:#}",
                anyhow!(obstacle)
            ));
        }
        None => {}
    }
    Ok(())
}

/// Fails if a node that has stopped could not store its map.
fn check_stored(cluster: &Cluster) -> Result<()> {
    match cluster.map().status().store_error {
        Some(cause) => Err(anyhow!("the data directory may lack changes of the map: {cause}")),
        None => Ok(()),
    }
}

/// Rejects a trace path that would overwrite a secret of the node.
fn check_record(settings: &Settings) -> Result<()> {
    let real = |path: &Option<PathBuf>| path.as_ref()?.canonicalize().ok();
    let cluster::Settings { key_file, tls_key, .. } = &settings.node;
    let Operation { http_token_file, http_read_token_file, .. } = &settings.operation;
    let secrets =
        [key_file, tls_key, &settings.http_tls_key, http_token_file, http_read_token_file]
            .map(real);
    let record = real(&settings.record);
    ensure!(
        record.is_none() || !secrets.contains(&record),
        "--record would overwrite the key or the token of the node; choose another file"
    );
    Ok(())
}

/// Writes a trace, which contains messages and the map.
fn save(path: &Path, trace: &[u8]) -> Result<()> {
    file::write_secret(path, trace)?;
    let command = env::args().next().unwrap_or_else(|| "rumormill".into());
    log_info(format_args!("recorded; replay it with `{command} replay {}`", path.display()));
    Ok(())
}
