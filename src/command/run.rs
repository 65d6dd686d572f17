//! `rumormill run`: runs a node of a group. It broadcasts the lines of its standard input, or searches for
//! them, and prints the messages and search results that it receives.

mod identity;
mod joining;
pub(super) mod lines;
mod mistakes;
mod news;
mod observed;
mod observer;
mod operation;
mod places;
mod prediction;
mod printer;
mod proofs;
mod received;
mod refusals;
#[cfg_attr(not(unix), path = "run/reloading/never.rs")]
mod reloading;
mod searches;
pub(super) mod seeds;
mod sending;
mod separations;
mod services;
mod settings;
mod share;
mod sizes;
mod talk;
mod terminal;
pub(super) mod typed;
mod values;

use std::env;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use rumormill::SocketPeer;
use rumormill::node::{Bound, Config, Handle, Loss, Recording};
use rumormill::stacks::standard::Request;
use rumormill::trace::Title;
use tokio::runtime::{Builder, Runtime};
use tokio::task::block_in_place;
use tokio::time::timeout;

use super::Outcome;
use super::machines::STANDARD;
use super::member::{MAX_PAYLOAD, Machine};
use super::monitor::Monitor;
use super::output::file;
use super::output::{Output, PATIENCE, aside, nothing_is_printed, say_aside, warn_aside};
use super::signals::{Signals, end_at_last_when_asked};
pub(super) use identity::Identity;
use lines::Line;
use mistakes::Mistakes;
pub(super) use operation::Operation;
use reloading::Reloading;
pub(super) use seeds::Seed;
use services::Services;
pub(crate) use settings::Arguments;
pub(super) use settings::Settings;
use share::Share;
use talk::Talk;

/// How many requests may wait for the node. Lines take fewer places, so passing one on never blocks.
const REQUESTS: usize = 1024;

/// How many notices may wait to be handled. They are handled at once, even if they cannot be printed.
///
/// Our choice: as many as a datagram has bytes. On a busy host some thousand come at once.
const NOTICES: usize = 1 << 16;

/// The driver gets a thread of its own. Allocators keep memory for each thread, so a driver that moves between threads would
/// leave room for its stored messages in each of them.
pub(super) fn run(arguments: &Arguments) -> Result<Outcome> {
    aside::never_wait();
    let driver = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    serve(arguments, &driver.context("cannot start the thread of the node")?)
}

#[tokio::main]
async fn serve(arguments: &Arguments, driver: &Runtime) -> Result<Outcome> {
    let mut mistakes = Mistakes::default();
    let settings = Settings::noting(arguments, &mut mistakes).inspect_err(|_| {
        // The error in the file is the one to report.
        let _invalid = arguments.begin_log();
    })?;
    mistakes.note(settings.operation.begin_log());
    end_at_last_when_asked()?;
    let mut signals = Signals::listen()?;
    // A path that cannot be written is refused before the node runs.
    mistakes.note(settings.record.as_deref().map_or(Ok(()), file::check));
    mistakes.note(check_record(&settings));
    let share = tokio::select! {
        () = signals.asked_to_end() => {
            Output { json: arguments.json }.end_early();
            return Ok(Outcome::Holds);
        }
        share = Share::open(&settings) => mistakes.note(share),
    };
    if arguments.check_config {
        return services::check(&settings, mistakes);
    }
    let share = mistakes.conclude(share)?;
    if !settings.idle.is_empty() {
        let condition = if settings.is_overlay() { "with" } else { "without" };
        let idle = settings.idle.join(" and ");
        say_aside(format_args!("{idle}: no effect {condition} --overlay"));
    }
    let http = services::bind(&settings.operation).await?;
    let guard = http.as_ref().map(|http| Arc::clone(&http.guard));
    let mut reloading = Reloading::listen(arguments, &settings)?;
    let mut node = block_in_place(|| driver.block_on(start(&settings)))?;
    let mut notices = node.notices().context("the notices of a new node were taken before")?;
    let mut lines = lines::of_standard_input(MAX_PAYLOAD);
    let (monitor, duties) = Monitor::new();
    let services = Services::start(node.peer(), http, &monitor);
    let observed = (&monitor, duties);
    let mut talk = Talk::new(arguments.form(), &settings, &node, share, observed).await?;
    let talked = tokio::select! {
        () = signals.asked_to_end() => Ok(()),
        () = reloading.asked_to_end(&monitor, guard.as_ref()) => Ok(()),
        failed = talk.run(&node, &mut lines, &mut notices) => failed,
        failed = nothing_is_printed() => Err(failed),
    };
    drop(services);
    // Both fail if the node has stopped by itself. The lines that no other node has by then are counted below.
    let _sent = timeout(PATIENCE, talk.send_rest(&node)).await;
    if let Ok(Ok(Line::Text(line))) = lines.try_recv() {
        let line = lines::beginning(&line);
        warn_aside(format_args!("not sent: `{line}`, and the rest of the standard input"));
    }
    let _stopped = node.request_now(Request::leave()).await;
    let finished = node.shutdown().await?;
    let saved = match (&settings.record, &finished.trace) {
        (Some(path), Some(trace)) => save(path, trace, settings.keys.is_some()),
        _ => Ok(()),
    };
    talked?;
    talk.finish(&mut notices, &finished).await?;
    monitor.feed.end().await;
    saved.map(|()| Outcome::Holds)
}

/// Starts a node that joins its group through the addresses in the settings.
pub(super) async fn start(settings: &Settings) -> Result<Handle<Machine>> {
    let contacts = seeds::addresses(&settings.join).into_iter().map(SocketPeer::contact).collect();
    let bound = Bound::bind(configuration(settings)).await?.with_keys(settings.keys.clone())?;
    let bound = bound.with_key_file(settings.key_file.clone());
    let machine = settings.ways.machine(bound.peer(), contacts);
    Ok(bound.spawn(machine)?)
}

fn configuration(settings: &Settings) -> Config {
    let mut config = Config::new(settings.bind);
    config.label = settings.label;
    config.max_datagram = settings.ways.max_datagram;
    config.advertise = settings.advertise;
    (config.requests, config.notices) = (REQUESTS, NOTICES);
    if let Some(seed) = settings.seed {
        config.seed = seed;
    }
    // Another stream than the draws of the machine, and the phases of its timers.
    config.loss = Loss { probability: settings.loss, seed: config.seed.rotate_left(32) };
    if settings.record.is_some() {
        let title = Title { machine: STANDARD.into(), about: "a node of `rumormill run`".into() };
        config.recording = Some(Recording::new(title));
    }
    config
}

/// Refuses a recording that would replace a secret of the node.
fn check_record(settings: &Settings) -> Result<()> {
    let real = |path: &Option<PathBuf>| path.as_ref()?.canonicalize().ok();
    let secrets = [&settings.key_file, &settings.operation.http_token_file].map(real);
    let record = real(&settings.record);
    ensure!(
        record.is_none() || !secrets.contains(&record),
        "--record would overwrite the key or the token of the node; choose another file"
    );
    Ok(())
}

fn save(path: &Path, trace: &[u8], is_secret: bool) -> Result<()> {
    match is_secret {
        true => file::write_secret(path, trace)?,
        false => file::write(path, trace)?,
    }
    let command = env::args().next().unwrap_or_else(|| "rumormill".into());
    say_aside(format_args!("recorded; replay it with `{command} replay {}`", path.display()));
    Ok(())
}
