//! `rumormill publish`: sends messages to the subscribers of a topic through a running node.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;

use anyhow::{Error, Result};
use clap::Args;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::confirmation::Confirmation;
use rumormill_agent::protocol::request::{Payload, Request, check_length};
use rumormill_agent::protocol::topics::{Publish, Published};
use rumormill_contract::subject::Subject;
use rumormill_tokio::cluster::MAX_MESSAGE;

use super::common::local::{Connection, Target, unexpected};
use super::common::payload;
use super::common::requirement::{Requirement, outcome};
use crate::command::Outcome;
use crate::command::support::confirmation::describe;
use crate::command::support::lines::Lines;
use crate::command::support::numbers::{count, counted};
use crate::command::support::output::{Output, log_info, log_warn};
use crate::command::support::signals::exit_on_signal;

/// The maximum number of lines in one request. No byte limit is needed, since a batch takes only
/// lines that are already in the input buffer.
const BATCH: usize = 4096;

/// Publish a message to the subscribers of a topic, and optionally confirm its delivery
///
/// Without a subscriber, the message is dropped. Delivery is confirmed only if a flag states a requirement, such as
/// --share; only members that subscribe count.
///
/// Exit codes: 0 each message met the requirement, or without one, the node has accepted them; 1 with a requirement, no
/// member subscribes, or too many have failed or left; 2 an error, or the node's member list may be incomplete; 4 timed
/// out, and a message may still arrive.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The topic, such as orders.eu
    topic: Subject,
    /// The message, of at most 1 MiB; - is standard input [default: standard input]
    #[arg(allow_negative_numbers = true)]
    message: Option<OsString>,
    /// Take the exact bytes of this file as the message
    #[arg(long, value_name = "FILE", conflicts_with = "message")]
    file: Option<PathBuf>,
    /// Publish each line of standard input as a message; with a requirement, each is confirmed before the next
    #[arg(long, conflicts_with_all = ["message", "file"])]
    lines: bool,
    /// Do not wait for lagging subscribers; a subscriber that lags by the node's --lag-allowance misses messages
    #[arg(long)]
    skip_lagging: bool,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    requirement: Requirement,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

struct Publisher<'a> {
    topic: &'a Subject,
    skip_lagging: bool,
    /// The delivery requirement. `None` if messages are not confirmed.
    wanted: Option<Confirmation>,
    output: Output,
    /// The accumulated result of all requests.
    published: Published,
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let Arguments { topic, message, file, lines, skip_lagging, target, requirement, json } =
        arguments;
    let output = Output { json: *json };
    if *json {
        exit_on_signal(output)?;
    }
    let wanted = requirement.is_stated().then(|| requirement.confirmation(0.0)).transpose()?;
    let mut publisher = Publisher {
        topic,
        skip_lagging: *skip_lagging,
        wanted,
        output,
        published: Published::default(),
    };
    if *lines {
        let sent = publisher.send_lines(target.connect().await?).await;
        sent.inspect_err(|_| publisher.sum_up())?;
    } else {
        let message = payload::read(message.as_deref(), file.as_deref(), MAX_MESSAGE)?;
        check_length(message.len()).map_err(Error::msg)?;
        publisher.send(&mut target.connect().await?, vec![Payload::of(&message)]).await?;
    }
    match publisher.published.messages {
        0 => log_info("no message was published: the standard input is empty"),
        _ => publisher.sum_up(),
    }
    publisher.published.stale.iter().for_each(log_warn);
    output.document(&publisher.published)?;
    Ok(outcome(publisher.published.confirmations.iter().map(|proof| proof.outcome).max()))
}

impl Publisher<'_> {
    /// Publishes each line of standard input. Lines that are already buffered share one request.
    async fn send_lines(&mut self, mut node: Connection) -> Result<()> {
        let mut input = Lines::of(io::stdin().lock(), MAX_MESSAGE);
        let most = if self.wanted.is_some() { 1 } else { BATCH };
        while let Some(first) = input.read_message()? {
            let mut batch = vec![Payload::of(&first)];
            while batch.len() < most && input.has_line() {
                batch.extend(input.read_message()?.as_deref().map(Payload::of));
            }
            node.refresh().await?;
            self.send(&mut node, batch).await?;
        }
        Ok(())
    }

    async fn send(&mut self, node: &mut Connection, messages: Vec<Payload>) -> Result<()> {
        let messages = messages.into_iter().map(|it| it.wanting(self.wanted.clone())).collect();
        let request = Request::Publish(Publish {
            topic: self.topic.to_string(),
            messages,
            skip_lagging: self.skip_lagging,
        });
        let Answer::Published(published) = node.send(&request, self.wanted.as_ref()).await? else {
            return Err(unexpected());
        };
        for proof in &published.confirmations {
            match proof.of {
                0 => self.output.say(self.no_subscribers() + ", so nothing was sent"),
                _ => self.output.say(describe(proof)),
            }
        }
        self.published.extend(published);
        Ok(())
    }

    fn no_subscribers(&self) -> String {
        let is_tagged = self.wanted.as_ref().is_some_and(|wanted| !wanted.tags.is_empty());
        let tagged = if is_tagged { " with these tags" } else { "" };
        let live =
            if self.wanted.as_ref().is_some_and(|wanted| !wanted.all) { "live " } else { "" };
        format!("no {live}member{tagged} subscribes to {}", self.topic)
    }

    /// Prints how many messages were published or dropped. Prints nothing with `--json`, or if each
    /// message has already had its own confirmation line.
    fn sum_up(&self) {
        let Published { messages, subscribers, dropped, .. } = self.published;
        if messages == 0 || self.wanted.is_some() || self.output.json {
            return;
        }
        let all = counted(messages, "message", "messages");
        let subscribe = counted(subscribers as usize, "member subscribes", "members subscribe");
        log_info(match dropped {
            0 => format!("{all} published; {subscribe}"),
            _ if dropped == messages => format!("{all} dropped: {}", self.no_subscribers()),
            _ => format!(
                "{all} published, {} of them without a subscriber; {subscribe}",
                count(dropped)
            ),
        });
    }
}
