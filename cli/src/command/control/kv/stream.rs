//! `rumormill kv list` and `rumormill kv watch`, which print keys as they arrive from the node.

use std::mem;

use anyhow::{Context, Result};
use rumormill_agent::protocol::freshness::Staleness;
use rumormill_agent::protocol::map::{Change, Prefix, Watch};
use rumormill_agent::protocol::request::Request;

use super::Selection;
use super::format::row;
use crate::command::Outcome;
use crate::command::control::common::freshness::FreshnessFlag;
use crate::command::control::common::local::{Connection, Target};
use crate::command::control::common::payload::json;
use crate::command::support::output::{self, log_info, printable, while_read, writable};

/// What is printed.
#[derive(Clone, Copy, PartialEq)]
enum Form {
    /// A list as text.
    List,
    /// A list as one JSON document.
    Document,
    /// A watch as text.
    Changes,
    /// A watch as JSON lines.
    Events,
}

/// Prints a list or a watch, and warns on standard error if the map may be stale.
struct Printer {
    form: Form,
    freshness: FreshnessFlag,
    /// Whether the events about freshness also go to standard output.
    prints_marks: bool,
    /// The cause of the latest freshness event, if that event was `stale`.
    cause: Option<String>,
}

pub(super) async fn list(target: &Target, keys: &Selection, json: bool) -> Result<Outcome> {
    let mut node = target.connect().await?;
    node.write(&Request::List(keys.to_list())).await?;
    let first = next(&mut node).await?;
    let form = if json { Form::Document } else { Form::List };
    let printer =
        Printer { form, freshness: keys.stale.freshness, prints_marks: false, cause: None };
    while_read(printer.run(&mut node, first)).await.map(|()| Outcome::Success)
}

pub(super) async fn watch(
    target: &Target,
    keys: &Selection,
    prints_marks: bool,
    json: bool,
) -> Result<Outcome> {
    let mut node = target.connect().await?;
    let Prefix { prefix, refuse_stale, allow_stale } = keys.to_list();
    // The events about freshness drive the warnings, even if they are not printed.
    node.write(&Request::Watch(Watch { prefix, freshness: true, refuse_stale, allow_stale }))
        .await?;
    let first = next(&mut node).await?;
    let form = if json { Form::Events } else { Form::Changes };
    let printer = Printer { form, freshness: keys.stale.freshness, prints_marks, cause: None };
    while_read(printer.run(&mut node, first)).await.map(|()| Outcome::Success)
}

/// The next line of a list or a watch.
pub(super) async fn next(node: &mut Connection) -> Result<Change> {
    let change = node.next_record().await?;
    change.with_context(|| format!("keys may be missing: the node at {} has stopped", node.node))
}

impl Printer {
    /// Prints `change` and all that follow it.
    async fn run(mut self, node: &mut Connection, mut change: Change) -> Result<()> {
        let mut texts = String::new();
        let mut is_first = true;
        loop {
            let is_mark =
                matches!(change, Change::StartOfSnapshot | Change::Stale(_) | Change::Fresh);
            // A `stale` event has a short `cause` and a detailed `reason`. Text output shows only
            // the cause, so skip an event whose cause is unchanged: it would print the same line
            // again.
            let is_repeated = self.form == Form::Changes
                && matches!(&change, Change::Stale(it) if self.cause.as_ref() == Some(&it.cause));
            if !is_mark || (self.prints_marks && !is_repeated) {
                texts += &self.form.text(&change, mem::take(&mut is_first))?;
            }
            let checked = self.check(&change);
            let is_last = checked.is_err()
                || match change {
                    Change::EndOfSnapshot(_) => !self.form.is_watch(),
                    Change::End => {
                        log_info(format_args!("the node at {} has shut down", node.node));
                        true
                    }
                    _ => false,
                };
            if is_last || !node.has_line() {
                writable().await;
                output::print(mem::take(&mut texts));
            }
            if is_last {
                return checked;
            }
            change = next(node).await?;
        }
    }

    /// Warns or fails if a line says that the map is stale.
    fn check(&mut self, change: &Change) -> Result<()> {
        match change {
            Change::EndOfSnapshot(mark) if self.cause.is_none() => {
                self.freshness.check_map(mark)?
            }
            Change::Stale(stale) => {
                self.cause = Some(stale.cause.clone());
                self.freshness.check(Some(stale))?;
            }
            Change::Fresh if self.cause.take().is_some() => log_info("the map is fresh now"),
            _ => {}
        }
        Ok(())
    }
}

impl Form {
    fn is_watch(self) -> bool {
        matches!(self, Self::Changes | Self::Events)
    }

    fn text(self, change: &Change, is_first: bool) -> Result<String> {
        const START: &str = "{\"items\":[";
        Ok(match (self, change) {
            (Self::List, Change::Put(item)) => row(item) + "\n",
            (Self::Document, Change::Put(item)) => {
                format!("{}\n{}", if is_first { START } else { "," }, json(item)?)
            }
            (Self::Document, Change::EndOfSnapshot(mark)) => {
                let stale = Staleness::field(mark.stale.as_ref());
                let start = if is_first { START } else { "\n" };
                format!("{start}],\"synchronized\":{}{stale}}}\n", mark.synchronized)
            }
            (Self::Changes, Change::Put(item)) => format!("put\t{}\n", row(item)),
            (Self::Changes, Change::Delete { key }) => format!("delete\t{}\n", printable(key)),
            (Self::Changes, Change::EndOfSnapshot(_)) => "end of snapshot\n".into(),
            (Self::Changes, Change::StartOfSnapshot) => "start of snapshot\n".into(),
            (Self::Changes, Change::Stale(stale)) => format!("stale\t{}\n", stale.cause),
            (Self::Changes, Change::Fresh) => "fresh\n".into(),
            (Self::Events, change) => json(change)? + "\n",
            _ => String::new(),
        })
    }
}
