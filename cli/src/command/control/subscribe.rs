//! `rumormill subscribe`: prints the messages of topics as they arrive at a running node.

use std::mem;
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context, Result};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::Args;
use rumormill_agent::protocol::request::Request;
use rumormill_agent::protocol::selection::Named;
use rumormill_agent::protocol::topics::{Delivery, Subscribe, describe_gap};
use rumormill_contract::subject::Pattern;
use tokio::time::timeout;

use super::common::local::{Connection, Target, unexpected};
use super::common::payload;
use super::common::selection::names;
use crate::command::Outcome;
use crate::command::support::confirmation::some_of;
use crate::command::support::output::{self, log_info, log_warn, printable, while_read, writable};

/// If the subscription is not established within this time, the command tells the user what it is
/// waiting for.
const SLOW: Duration = Duration::from_secs(2);

/// Print the messages of the topics that match a pattern
///
/// Each message is a line: its topic, a tab and its payload, with control characters replaced; --json has the exact
/// bytes. Every message that is published after the line `subscribed` on standard error is printed, or reported as
/// missed. A lagging reader slows the publishers of these topics.
///
/// Exit codes: 0 the node has shut down, or the output was closed; 2 an error, or messages may be missing at the end.
#[derive(Args)]
pub(crate) struct Arguments {
    /// A topic or a pattern, such as 'orders.*' or 'orders.>'; * matches one token, and a final > matches all remaining tokens
    pattern: Pattern,
    /// Drop the oldest messages when more than 1 MiB is unread, instead of slowing the publishers
    #[arg(long)]
    drop_oldest: bool,
    #[command(flatten)]
    target: Target,
    /// Print each message and each gap as a JSON line
    #[arg(long)]
    json: bool,
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(
    Arguments { pattern, drop_oldest, target, json }: &Arguments,
) -> Result<Outcome> {
    let mut node = target.connect().await?;
    let request = Subscribe { pattern: pattern.to_string(), drop_oldest: *drop_oldest };
    node.write(&Request::Subscribe(request)).await?;
    let unaware = established(&mut node).await?;
    if !unaware.is_empty() {
        log_warn(format_args!(
            "these members do not know the subscription yet, and until they do, their messages are neither printed nor \
             reported: {}",
            some_of(&names(&unaware))
        ));
    }
    log_info(format_args!("subscribed to {pattern}; press Ctrl-C to stop"));
    while_read(print(&mut node, *json)).await.map(|()| Outcome::Success)
}

/// Waits until the subscription is established. Returns the members that have not acknowledged it.
async fn established(node: &mut Connection) -> Result<Vec<Named>> {
    let mut first = pin!(node.next_record());
    let first = match timeout(SLOW, &mut first).await {
        Ok(first) => first,
        Err(_slow) => {
            log_info(
                "waiting for the node to join, and for the members to acknowledge the subscription",
            );
            first.await
        }
    };
    match first?.context("the node has shut down")? {
        Delivery::Subscribed { unaware, stale } => {
            if let Some(stale) = stale {
                log_warn(format_args!("the node may not know all publishers: {}", stale.reason));
            }
            Ok(unaware)
        }
        _ => Err(unexpected()),
    }
}

async fn print(node: &mut Connection, json: bool) -> Result<()> {
    let mut lines = String::new();
    let at = node.node;
    loop {
        let delivery = node.next_record().await?;
        let delivery = delivery
            .with_context(|| format!("messages may be missing: the node at {at} has stopped"))?;
        if matches!(delivery, Delivery::End) {
            output::print(lines);
            log_info(format_args!("the node at {at} has shut down"));
            return Ok(());
        }
        lines += &if json { payload::json(&delivery)? } else { text(&delivery)? };
        lines.push('\n');
        if !node.has_line() {
            writable().await;
            output::print(mem::take(&mut lines));
        }
    }
}

/// Formats a message, or a report of missed messages, as a line. The two cannot be confused: a
/// message starts with its topic and a tab, and topics contain no spaces.
fn text(delivery: &Delivery) -> Result<String> {
    Ok(match delivery {
        Delivery::Message { topic, payload, .. } => match str::from_utf8(&payload.0) {
            Ok(text) => format!(
                "{}\t{}",
                printable(topic),
                printable(text.strip_suffix('\n').unwrap_or(text))
            ),
            Err(_) => {
                format!("{}\t(base64) {}", printable(topic), BASE64_STANDARD.encode(&payload.0))
            }
        },
        Delivery::Missed { topic, from, count, cause } => {
            describe_gap(topic.as_deref(), from, *count, *cause)
        }
        Delivery::Subscribed { .. } | Delivery::End => return Err(unexpected()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_printed_with_its_topic() -> Result<()> {
        let gap = |rest| format!(r#"{{"event":"missed","peer":"10.0.0.1:7#1",{rest}}}"#);
        let known = gap(r#""name":"web-1","topic":"a.b","count":3,"cause":"unread""#);
        let expected = "missed 3 messages of web-1 on a.b, because the subscription was not read";
        assert_eq!(text(&serde_json::from_str(&known)?)?, expected);
        let unknown = gap(r#""topic":null,"count":0,"cause":"lost""#);
        let expected = "missed an unknown number of messages of 10.0.0.1:7 on an unknown topic";
        assert_eq!(text(&serde_json::from_str(&unknown)?)?, expected);
        Ok(())
    }
}
