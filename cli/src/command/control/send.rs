//! `rumormill send`: broadcasts messages, and optionally confirms their delivery. It sends through
//! a node that runs on this host. With `--via`, it instead joins the cluster itself, as a temporary
//! client.

mod via;

use std::convert::identity;
use std::io;
use std::path::PathBuf;

use anyhow::{Error, Result, bail};
use clap::Args;
use rumormill_agent::protocol::confirmation::{Confirmation, Kind, Proof};
use rumormill_agent::protocol::request::{Payload, Request, check_length};
use rumormill_agent::protocol::{Answer, Sent};
use rumormill_tokio::cluster::{ClusterBuilder, MAX_MESSAGE, Seed};
use serde::Serialize;
use via::Client;

use super::common::local::{Connection, Target, unexpected};
use super::common::requirement::{Requirement, outcome};
use crate::command::Outcome;
use crate::command::support::client::TransportFlags;
use crate::command::support::confirmation::describe;
use crate::command::support::lines::Lines;
use crate::command::support::numbers::counted;
use crate::command::support::output::{Output, log_info};
use crate::command::support::signals::exit_on_signal;

/// Broadcast a message, or each line of standard input, and optionally confirm its delivery
///
/// The message is sent through a running node of this user, or with --via by a temporary client. Delivery is always
/// confirmed with --via; otherwise only if a flag states a delivery requirement, such as --share.
///
/// If you send often, use a running node: each client counts as a new sender, and a cluster tracks at most 6,000
/// clients, each for 30 minutes by default. A message that the node has not accepted is withdrawn when the command
/// exits.
///
/// Exit codes: 0 each message met the requirement, or without one, the node has accepted them; 1 timed out, and too
/// many members have failed, left or skipped a message; 2 an error, or the node's member list may be incomplete; 4
/// timed out, and a message may still spread.
#[derive(Args)]
#[command(mut_arg("transport", |it| it.conflicts_with("node")))]
#[command(mut_group("MutualTls", |it| it.conflicts_with("node")))]
pub(crate) struct Arguments {
    /// The message [default: each line of standard input]
    message: Option<String>,
    #[command(flatten)]
    target: Target,
    /// Join through this seed as a temporary client, which does not count as a member; may be repeated
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "node")]
    via: Vec<Seed>,
    #[command(flatten)]
    requirement: Requirement,
    /// Wait until the members' applications have processed the message; `run` processes a message by printing it
    #[arg(long)]
    processed: bool,
    /// The maximum error probability of the confirmation; above 0, a random sample is asked instead of every member
    /// [default: 0]
    ///
    /// --doubt is another name for this flag.
    #[arg(long, alias = "doubt", value_name = "PROBABILITY", allow_negative_numbers = true)]
    error_probability: Option<f64>,
    /// With --via: the name of the cluster, at most 32 bytes [default: rumormill]
    #[arg(long, value_name = "NAME", requires = "via", conflicts_with = "node")]
    label: Option<String>,
    /// With --via: the file with the keys of the cluster [default: the environment variable RUMORMILL_KEY]
    #[arg(long, value_name = "FILE", requires = "via", conflicts_with = "node")]
    key_file: Option<PathBuf>,
    #[command(flatten)]
    transport: TransportFlags,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

/// The JSON document.
#[derive(Serialize)]
struct Report {
    messages: Vec<Message>,
}

/// What is known of a message.
#[derive(Serialize)]
#[serde(untagged)]
enum Message {
    Accepted(Sent),
    Proven(Proof),
}

/// The node through which messages are sent.
enum Route {
    Local(Connection),
    Client(Box<Client>),
}

/// The accumulated results of the messages sent so far.
#[derive(Default)]
struct Log {
    /// The number of messages that a node has accepted.
    accepted: usize,
    /// Whether the node is holding the last message back, because it has no neighbour to send it
    /// to.
    is_kept: bool,
    /// The result of each message, kept only for `--json`.
    messages: Vec<Message>,
    /// The worst outcome of any delivery confirmation. `None` if there was none.
    worst: Option<Kind>,
}

// Runs the subcommand. This thread reads standard input, while a `--via` client runs on another
// thread.
#[tokio::main(worker_threads = 1)]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    if arguments.json {
        exit_on_signal(output)?;
    }
    let required = arguments.required()?;
    let mut log = Log::default();
    let sent = match &arguments.message {
        Some(message) if message.is_empty() => bail!("the message is empty; nothing was sent"),
        Some(message) => {
            let mut route = arguments.open().await?;
            log.send(&mut route, message.as_bytes(), required.as_ref(), output).await
        }
        None => log.send_lines(arguments, required.as_ref(), output).await,
    };
    log.say_accepted(arguments.json || required.is_some());
    sent?;
    if log.accepted == 0 && log.worst.is_none() {
        log_info("no message was sent: the standard input is empty");
    }
    output.document(&Report { messages: log.messages })?;
    Ok(outcome(log.worst))
}

impl Arguments {
    /// The delivery requirement; `None` if it is enough that a node accepts the message.
    fn required(&self) -> Result<Option<Confirmation>> {
        let &Self { error_probability, processed, .. } = self;
        let is_wanted = self.requirement.is_stated() || error_probability.is_some() || processed;
        if self.via.is_empty() && !is_wanted {
            return Ok(None);
        }
        let confirmation = self.requirement.confirmation(error_probability.unwrap_or(0.0))?;
        Ok(Some(Confirmation { processed, ..confirmation }))
    }

    async fn open(&self) -> Result<Route> {
        if self.via.is_empty() {
            return Ok(Route::Local(self.target.connect().await?));
        }
        let label = self.label.as_deref();
        let key_file = self.key_file.as_deref();
        let trust = match (self.requirement.trust_list, self.requirement.at_least) {
            (true, _) => ClusterBuilder::trust_unjoined_seeds,
            (false, Some(_)) => ClusterBuilder::trust_seeds,
            (false, None) => identity,
        };
        let client = Client::join(
            &self.via,
            label,
            key_file,
            &self.transport,
            self.requirement.time(),
            trust,
        )
        .await?;
        Ok(Route::Client(Box::new(client)))
    }
}

impl Route {
    async fn send(&mut self, message: &[u8], required: Option<&Confirmation>) -> Result<Message> {
        check_length(message.len()).map_err(Error::msg)?;
        match (self, required) {
            (Self::Client(client), Some(required)) => {
                Ok(Message::Proven(client.send(message, required).await?))
            }
            (Self::Client(_), None) => bail!("a client always confirms delivery"),
            (Self::Local(node), required) => {
                let request = Request::Send(Payload::of(message).wanting(required.cloned()));
                match (node.send(&request, required).await?, required) {
                    (Answer::Sent(sent), None) => Ok(Message::Accepted(sent)),
                    (Answer::Proven(proof), Some(_)) => Ok(Message::Proven(proof)),
                    _ => Err(unexpected()),
                }
            }
        }
    }
}

impl Log {
    /// Sends each line of standard input.
    ///
    /// The `Route` is not kept open while waiting for more input, but reopened for the next line. A
    /// local node would disconnect it as idle, and the member list of a `--via` client would go out
    /// of date.
    async fn send_lines(
        &mut self,
        arguments: &Arguments,
        required: Option<&Confirmation>,
        output: Output,
    ) -> Result<()> {
        let mut input = Lines::of(io::stdin().lock(), MAX_MESSAGE);
        let mut route = None;
        while let Some(line) = input.read_message()? {
            let mut open = match route.take() {
                Some(route) => route,
                None => arguments.open().await?,
            };
            self.send(&mut open, &line, required, output).await?;
            route = input.has_more().then_some(open);
        }
        Ok(())
    }

    async fn send(
        &mut self,
        route: &mut Route,
        message: &[u8],
        required: Option<&Confirmation>,
        output: Output,
    ) -> Result<()> {
        let sent = route.send(message, required).await?;
        match &sent {
            Message::Accepted(sent) => {
                self.accepted += 1;
                self.is_kept = sent.neighbors == 0;
            }
            Message::Proven(proof) => {
                self.worst = self.worst.max(Some(proof.outcome));
                output.say(describe(proof));
            }
        }
        if output.json {
            self.messages.push(sent);
        }
        Ok(())
    }

    fn say_accepted(&self, is_said: bool) {
        let messages = counted(self.accepted, "message", "messages");
        match self.is_kept {
            _ if is_said || self.accepted == 0 => {}
            true => {
                let them = if self.accepted == 1 { "it" } else { "them" };
                log_info(format_args!(
                    "{messages} accepted; the node keeps {them} until another node joins"
                ));
            }
            false => log_info(format_args!("{messages} accepted")),
        }
    }
}
