//! Prints what a node receives: as text, as one JSON document, or as JSON lines.

use std::ops::RangeInclusive;
use std::time::Duration;

use rumormill_agent::protocol::events::{Content, Encoder, Record};
use rumormill_contract::SocketPeer;
use rumormill_tokio::cluster::{Cluster, Event, Events, Hit};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::command::support::output::{
    ReadPosition, log_info, log_warn, print, print_then, printable, read_position, writable,
};
use crate::command::support::search_text;

/// Events are printed in batches of about this number of bytes.
const BATCH: usize = 1 << 16;

/// The format of standard output.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Form {
    /// Lines of text.
    Text,
    /// As `Text`, but without the messages, since the output ends up in a log.
    Quiet,
    /// One JSON document, which is complete when the node shuts down.
    Document,
    /// One JSON object in each line.
    Events,
}

/// Copies the events of a node to the standard output.
pub(super) struct Printer {
    cluster: Cluster,
    events: Events,
    pub(super) form: Form,
    /// Whether the node runs with `--overlay`. Its neighbours then change all the time, so
    /// membership events are not printed.
    is_overlay: bool,
    /// What precedes the next delivery in the document.
    separator: &'static str,
    /// While the output queue is full, how often to check whether standard output is still being
    /// read.
    check_interval: Duration,
    /// How far standard output had been read at the last such check.
    position: ReadPosition,
}

impl Printer {
    /// Creates the printer, and prints the opening output. `shared` is the number of titles that
    /// the node offers to searches.
    pub(super) fn start(cluster: &Cluster, form: Form, shared: usize) -> Self {
        let peer = cluster.id().to_string();
        match form {
            Form::Text | Form::Quiet => {}
            Form::Document => {
                print(format!("{{\"peer\": \"{peer}\", \"shared\": {shared}, \"deliveries\": [\n"))
            }
            Form::Events => print(Record::Start { peer, shared }.line()),
        }
        let is_overlay = cluster.config().overlay.is_some();
        Self {
            cluster: cluster.clone(),
            events: cluster.events(),
            form,
            is_overlay,
            separator: "  ",
            check_interval: cluster.config().gossip_interval / 2,
            position: read_position(),
        }
    }

    /// Prints until the node stops. While the output is full, events stay unread, which slows the senders. Cancel safe.
    pub(super) async fn run(&mut self) {
        loop {
            self.wait_for_reader().await;
            let Some(event) = self.events.next().await else { return };
            self.print_batch(event);
            // Yield, so that a long backlog does not delay signals and clients.
            tokio::task::yield_now().await;
        }
    }

    /// Waits until the output queue has room.
    ///
    /// Senders stop waiting for a node that seems stuck. So as long as standard output is being
    /// read, however slowly, this reports progress to the node.
    async fn wait_for_reader(&mut self) {
        while timeout(self.check_interval, writable()).await.is_err() {
            let position = read_position();
            if std::mem::replace(&mut self.position, position) != position {
                self.events.report_progress();
            }
        }
    }

    /// Prints the remaining events of a stopped node, followed by the totals in `sums`. Does not
    /// wait for the reader.
    pub(super) fn finish(&mut self, sums: Value) {
        while let Some(event) = self.events.try_next() {
            self.print_batch(event);
        }
        match self.form {
            Form::Text | Form::Quiet => {}
            Form::Document => print(format!("], {}\n", sums.to_string().trim_start_matches('{'))),
            Form::Events => print(Record::End(sums).line()),
        }
    }

    fn print_batch(&mut self, first: Event) {
        let encoder = Encoder::new(&self.cluster);
        let mut lines = String::new();
        let mut next = Some(first);
        let text = |payload: &[u8]| printable(&String::from_utf8_lossy(payload));
        let mut printed = Printed::default();
        while let Some(event) = next {
            warn_of_loss(&event);
            printed.add(&event);
            match (self.form, &event) {
                (Form::Text, Event::Message { from, payload, .. }) => {
                    lines += &format!("{}: {}\n", from.address(), text(payload));
                }
                (Form::Document, Event::Message { from, sequence, payload, .. }) => {
                    let origin = from.id().to_string();
                    let text = text(payload);
                    let delivery = json!({"origin": origin, "sequence": sequence, "text": text});
                    lines += &format!("{}{delivery}\n", self.separator);
                    self.separator = ", ";
                }
                (Form::Events, event) => match encoder.record(event) {
                    Some(Record::Member { .. }) if self.is_overlay => {}
                    record => lines.extend(record.as_ref().map(Record::line)),
                },
                _ => {}
            }
            next = if lines.len() < BATCH { self.events.try_next() } else { None };
        }
        if !lines.is_empty() {
            let cluster = self.cluster.weak_clone();
            print_then(lines, move || printed.acknowledge(&cluster));
        } else {
            printed.acknowledge(&self.cluster);
        }
    }
}

/// The messages of one batch, as ranges of sequence numbers with their senders. Once the batch is
/// written, they are acknowledged as processed.
#[derive(Default)]
struct Printed(Vec<(SocketPeer, RangeInclusive<u64>)>);

impl Printed {
    fn add(&mut self, event: &Event) {
        let &Event::Message { ref from, sequence, .. } = event else { return };
        match self.0.last_mut() {
            Some((sender, run)) if *sender == from.id() && run.end() + 1 == sequence => {
                *run = *run.start()..=sequence;
            }
            _ => self.0.push((from.id(), sequence..=sequence)),
        }
    }

    fn acknowledge(self, cluster: &Cluster) {
        self.0.into_iter().for_each(|(sender, run)| cluster.acknowledge_range(sender, run));
    }
}

/// Prints search results. They are not part of the JSON document.
pub(super) fn print_hit(form: Form, hit: &Hit) {
    let server = hit.from.id();
    let hops = hit.hops;
    for result in &hit.results {
        match form {
            Form::Text | Form::Quiet => print(search_text::line(result, &server, hops) + "\n"),
            Form::Document => log_info(search_text::line(result, &server, hops)),
            Form::Events => {
                let title = Content::of(result);
                let server = server.to_string();
                print(Record::Result { title, server, hops }.line());
            }
        }
    }
}

fn warn_of_loss(event: &Event) {
    const UNREAD: &str = "the standard output is read too slowly";
    if let Event::Missed { from, first, last, lagged, .. } = event {
        let which = match first == last {
            true => format!("message {first}"),
            false => format!("messages {first} to {last}"),
        };
        let why = if *lagged { UNREAD } else { "no node has them any more" };
        log_warn(format_args!("missed: {which} of {}: {why}", from.address()));
    } else if let Event::Lagged(events) = event {
        log_warn(format_args!("missed: {events} events: {UNREAD}"));
    }
}
