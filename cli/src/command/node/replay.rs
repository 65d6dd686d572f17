//! `rumormill replay`: replays recorded traces.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use clap::Args;
use rumormill_contract::trace::{ReplayError, Replayed, Title};
use rumormill_tokio::cluster::MACHINE;
use serde::Serialize;

use crate::command::Outcome;
use crate::command::support::machines::replay_any;
use crate::command::support::output::progress::Progress;
use crate::command::support::output::{Output, log_info, printable, shorten};
use crate::command::support::signals::exit_on_signal;
use crate::command::support::{panics, sections};

/// Replay recorded traces, and check that every step has the same effects
#[derive(Args)]
pub(crate) struct Arguments {
    /// Traces, written by `run --record` or `check --traces`
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

/// A hint that lists the known reasons why a trace of an earlier release may replay differently.
const CHANGES: &str = "a trace of an earlier release differs where the node has changed since. Unlike early 0.1.0, it \
    announces unchanged tags at once, accepts the messages of a node with a slightly different --max-datagram, raises \
    its credit on slow links, and names recent streams in every digest. Unlike 0.1.0, in an overlay it sends a search \
    to a seed that has not answered only if the other neighbours are too few. Unlike 0.1.1, it counts how often the \
    walk of a search returns. Unlike 0.1.2, it asks a member that a copied list reports as suspected or failed. \
    Unlike 0.1.6, it relays a probe to a member that it has declared failed. Unlike 0.1.7, a replica of the map \
    asks a starting node to pull while it is catching up itself, a node \
    without a majority forgets nobody while a complete seed is silent, and a sender asks for acknowledgements \
    without waiting for a tick or a gossip interval";

#[derive(Serialize)]
struct Report {
    file: PathBuf,
    machine: String,
    about: String,
    holds: bool,
    difference: Option<String>,
    nodes: u64,
    steps: u64,
    draws: u64,
    effects: u64,
    sections: Vec<sections::Report>,
    #[serde(skip)]
    summary: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    let mut reports = Vec::new();
    for file in &arguments.files {
        let report = replay_file(file)?;
        output.say(&report.summary);
        report.sections.iter().for_each(|it| output.say(format_args!("  {it}")));
        if report.machine == MACHINE {
            output.say(format_args!("  - never recorded: {}", sections::UNRECORDED));
        }
        reports.push(report);
    }
    output.document(&reports)?;
    Ok(Outcome::of(reports.iter().all(|report| report.holds)))
}

/// Describes the result of replaying the trace's main state machine.
fn summary(file: &Path, title: &Title, replayed: &Result<Replayed>) -> String {
    let file = file.display();
    let machine = printable(&title.machine);
    let layers = if title.machine == MACHINE { " (membership, broadcast, search)" } else { "" };
    match replayed {
        Ok(Replayed { steps, draws, effects, .. }) => format!(
            "✓ {file}: {machine}{layers}, identical: {steps} steps, {draws} random draws, {effects} effects"
        ),
        Err(difference) => {
            format!("✗ {file}: {machine}{layers}, {}", shorten(&difference.to_string()))
        }
    }
}

/// Reads a trace file. Stops early if the file does not start with a trace header, since it could
/// be an endless device or pipe.
fn read(file: &Path) -> io::Result<Vec<u8>> {
    const LONGEST_TITLE: u64 = 1 << 20;
    let mut file = File::open(file)?;
    let mut trace = Vec::new();
    file.by_ref().take(LONGEST_TITLE).read_to_end(&mut trace)?;
    if Title::read(&trace).is_ok() {
        file.read_to_end(&mut trace)?;
    }
    Ok(trace)
}

/// Replays the trace's main state machine. Returns `None` if this program does not know it.
fn replay_entries(title: &Title, entries: &[u8]) -> Option<Result<Replayed>> {
    match panics::catch(|| replay_any(title, entries)) {
        Ok(replayed) => Some(replayed?.map_err(Into::into)),
        Err(panic) => Some(Err(panic.into())),
    }
}

fn replay_file(file: &Path) -> Result<Report> {
    let mut progress = Progress::begin();
    progress.show(|_| format!("replaying {}", file.display()));
    let trace = read(file).with_context(|| format!("cannot read {}", file.display()))?;
    let opened = Title::read(&trace);
    let (title, entries) = opened.with_context(|| format!("cannot replay {}", file.display()))?;
    let replayed = replay_entries(&title, entries).ok_or_else(|| {
        let file = file.display();
        let machine = printable(&title.machine);
        anyhow!("{file} is a trace of `{machine}`, which this program does not know; use the one that wrote it")
    })?;
    let difference = replayed.as_ref().err().map(ToString::to_string);
    let sections = if title.machine == MACHINE { sections::replay(&trace) } else { Vec::new() };
    let difference = difference.or_else(|| sections.iter().find_map(sections::Report::difference));
    let is_cut = replayed.is_ok() && sections.iter().any(sections::Report::is_cut);
    let summary = summary(file, &title, &replayed) + if is_cut { sections::CUT } else { "" };
    let has_differing_section = sections.iter().any(|it| it.difference().is_some());
    let error = replayed.as_ref().err().and_then(|it| it.downcast_ref());
    if has_differing_section || matches!(error, Some(ReplayError::Differs { .. })) {
        log_info(CHANGES);
    }
    let Replayed { nodes, steps, draws, effects } = replayed.unwrap_or_default();
    Ok(Report {
        file: file.into(),
        machine: title.machine,
        about: title.about,
        holds: difference.is_none(),
        difference,
        nodes,
        steps,
        draws,
        effects,
        sections,
        summary,
    })
}
