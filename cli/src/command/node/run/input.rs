//! Handles the standard input of `rumormill run`. A line is either a command, such as `/find`, or a
//! message to broadcast.

use std::collections::VecDeque;
use std::io::{self, IsTerminal};
use std::time::Duration;
use std::{mem, thread};

use bytes::Bytes;
use rumormill_agent::protocol::confirmation::Proof;
use rumormill_agent::protocol::text::beginning;
use rumormill_tokio::Sent;
use rumormill_tokio::cluster::{Cluster, MAX_MESSAGE, NotReady, Recipients, SendError};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::printer::Form;
use super::searches::{SearchCounters, Searches};
use super::{terminal, values};
use crate::command::support::confirmation::describe;
use crate::command::support::lines::{Line, Lines};
use crate::command::support::output::{log_info, log_warn};

/// The capacity of the input queue in batches, and the maximum number of lines in a batch.
const BATCHES: usize = 16;
const BATCH: usize = 1024;

/// How long to wait before retrying a broadcast that failed with `SendError::Deadlock`. The node
/// returns that error when it cannot send until its pending events have been read.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

struct Input {
    cluster: Cluster,
    is_terminal: bool,
    searches: Searches,
    /// The task that prints the delivery outcome of the last line typed on a terminal.
    report: Option<JoinHandle<()>>,
}

/// The lines that have been read, and not handled.
pub(super) struct Backlog {
    batches: mpsc::Receiver<Vec<Bytes>>,
    batch: VecDeque<Bytes>,
}

/// Starts a thread that reads standard input.
pub(super) fn open() -> Backlog {
    let (queue, batches) = mpsc::channel(BATCHES);
    // A plain thread, because a blocking read cannot be cancelled and would keep a runtime from
    // shutting down.
    thread::spawn(move || {
        if let Err(error) = read(&queue) {
            log_warn(format_args!(
                "cannot read the standard input: {error}; the node runs on without it"
            ));
        }
    });
    Backlog { batches, batch: VecDeque::new() }
}

/// Handles the lines in order, as fast as the cluster accepts them, until the node stops. Returns
/// the search counters and the unhandled lines.
pub(super) async fn run(
    cluster: Cluster,
    form: Form,
    mut lines: Backlog,
) -> (SearchCounters, Backlog) {
    let mut input = Input {
        cluster,
        is_terminal: io::stdin().is_terminal(),
        searches: Searches::new(form),
        report: None,
    };
    // Once the node stops, handle only a limited number of further batches, so that endless input
    // cannot prevent the exit.
    let mut last_batches = BATCHES;
    'reading: while last_batches > 0 {
        while let Some(line) = lines.batch.front() {
            if input.handle(line).await.is_err() {
                break 'reading;
            }
            lines.batch.pop_front();
        }
        tokio::select! {
            biased;
            Some(batch) = lines.batches.recv() => lines.batch = batch.into(),
            () = input.cluster.closed() => break,
        }
        last_batches -= usize::from(input.cluster.readiness() == Err(NotReady::Closed));
    }
    (input.searches.finish().await, lines)
}

impl Backlog {
    /// Warns that the remaining lines will never be sent.
    pub(super) fn abandon(self) {
        if let Some(line) = self.batch.front() {
            log_warn(format_args!(
                "not sent: `{}`, and the rest of the standard input",
                beginning(line)
            ));
        }
    }
}

/// Queues the lines that have arrived together as one batch.
fn read(queue: &mpsc::Sender<Vec<Bytes>>) -> io::Result<()> {
    let mut lines = Lines::of(terminal::Input::open(), MAX_MESSAGE);
    let mut batch = Vec::new();
    while let Some(line) = lines.read()? {
        match line {
            Line::Text(text) => batch.push(text),
            Line::TooLong(length) => log_warn(format_args!(
                "not broadcast: the line is too long; it has at least {length} bytes, and the limit is {MAX_MESSAGE}"
            )),
        }
        let is_complete = batch.len() == BATCH || !lines.has_line();
        if is_complete && queue.blocking_send(mem::take(&mut batch)).is_err() {
            break;
        }
    }
    Ok(())
}

impl Input {
    /// Runs a command, or broadcasts the line. On a terminal, an unknown `/command` is probably a
    /// typo, and is rejected. From a pipe or a file, it is broadcast like any other line.
    async fn handle(&mut self, line: &Bytes) -> Result<(), SendError> {
        if let Some(value) = values::typed(line) {
            values::set(&self.cluster, value);
        } else if let Some(query) = line.strip_prefix(b"/find ") {
            self.searches.start(&self.cluster, query);
        } else if line.trim_ascii() == b"/size" {
            self.cluster.sample_size();
        } else if self.is_terminal && line.starts_with(b"/") {
            log_info(format_args!(
                "not broadcast: `{}` is an unknown command; the commands are `/find WORDS`, `/size` and `/value NUMBER`; \
                 to broadcast the line, put a space before the `/`",
                beginning(line)
            ));
        } else {
            self.send(line).await?;
        }
        Ok(())
    }

    /// Broadcasts a line. If it was typed on a terminal, also requests delivery confirmation where
    /// possible.
    async fn send(&mut self, line: &Bytes) -> Result<(), SendError> {
        let Self { cluster, is_terminal, .. } = self;
        if *is_terminal
            && cluster.readiness().is_ok()
            && cluster.check_members(&Recipients::live().into()).is_ok()
            && let Ok(sent) =
                cluster.send(line.clone()).confirmed_by(Recipients::live()).start().await
        {
            let report = report(cluster.clone(), beginning(line), sent, self.report.take());
            self.report = Some(tokio::spawn(report));
            return Ok(());
        }
        // `Deadlock` assumes that the sender is also the one who must read the events. Here another
        // task reads them, so it is enough to retry.
        loop {
            match cluster.broadcast(line.clone()).await {
                Err(SendError::Deadlock) => sleep(RETRY_INTERVAL).await,
                sent => return sent.map(drop),
            }
        }
    }
}

/// Prints the outcome of a line, after the outcome of the previous line.
async fn report(cluster: Cluster, text: String, sent: Sent, previous: Option<JoinHandle<()>>) {
    let (proof, _) = Proof::wait(&cluster, &sent, &Recipients::live()).await;
    if let Some(previous) = previous {
        let _cancelled = previous.await;
    }
    // Print nothing if the node is alone. The event log already says that the line is waiting for a
    // peer.
    if proof.of > 1 {
        log_info(format_args!("`{text}`: {}", describe(&proof)));
    }
}
