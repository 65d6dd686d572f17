//! `rumormill query`: asks members through a running node, and prints their replies.

mod groups;

use std::ffi::OsString;
use std::mem;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::Args;
use groups::Groups;
use rumormill_agent::protocol::data::Data;
use rumormill_agent::protocol::freshness::Staleness;
use rumormill_agent::protocol::queries::{Answer, Progress, Query, Reply};
use rumormill_agent::protocol::request::Request;
use rumormill_agent::protocol::selection::Named;
use rumormill_contract::subject::Subject;
use rumormill_tokio::cluster::MAX_MESSAGE;

use super::common::local::{Connection, Target};
use super::common::payload;
use super::common::selection::{SelectionFlags, coverage};
use crate::command::Outcome;
use crate::command::support::numbers::count;
use crate::command::support::output::{self, Output, log_info, writable};

/// Ask members to run their handler of a query, and print the replies
///
/// Equal replies are printed once, with the members that gave them. The local node is asked, too.
///
/// Without --json, the command keeps each distinct reply in memory. --refuse-stale refuses a query only if the node is
/// stale when the query arrives; if the node turns stale later, the query runs, and its result is marked.
///
/// Exit codes: 0 each member has replied; 1 all have answered, but one with an error, or that it has no handler; 2 an
/// error, or no member matches; 4 a member is silent, and may have run its handler.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The name of the query, such as version
    name: Subject,
    /// The input of the handlers, of at most 1 MiB; - is standard input [default: none]
    #[arg(allow_negative_numbers = true)]
    payload: Option<OsString>,
    /// Take the exact bytes of this file as the payload
    #[arg(long, value_name = "FILE", conflicts_with = "payload")]
    file: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    selecting: SelectionFlags,
    /// With --member: print only the reply, as its exact bytes unless standard output is a terminal
    #[arg(long, requires = "member", conflicts_with = "json")]
    raw: bool,
    /// Print one JSON document to standard output, with the replies as they arrive
    #[arg(long)]
    json: bool,
}

/// Reads the replies to a query, and counts them by kind.
struct Replies {
    node: Connection,
    within: Duration,
    answered: usize,
    errors: usize,
    unhandled: usize,
    silent: Vec<Named>,
    failed: u32,
    stale: Option<Staleness>,
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let to = arguments.selecting.selection()?;
    let payload = match (arguments.payload.as_deref(), arguments.file.as_deref()) {
        (None, None) => Vec::new(),
        (argument, file) => payload::read(argument, file, MAX_MESSAGE)?,
    };
    let query = Query { name: arguments.name.to_string(), payload: Data(payload.into()), to };
    let mut replies = Replies::to(query, arguments.target.connect().await?).await?;
    match arguments {
        Arguments { json: true, .. } => print_document(&mut replies).await?,
        Arguments { raw: true, .. } => print_raw(&mut replies).await?,
        _ => print_groups(&mut replies).await?,
    }
    arguments.selecting.freshness.check(replies.stale.as_ref())?;
    Ok(match replies.silent.is_empty() {
        true => Outcome::of(replies.errors + replies.unhandled == 0),
        false => Outcome::Open,
    })
}

async fn print_groups(replies: &mut Replies) -> Result<()> {
    let mut groups = Groups::default();
    let output = Output { json: false };
    while let Some(reply) = replies.next().await? {
        groups.add(reply);
    }
    groups.texts().into_iter().for_each(|text| output.say(text));
    output.say(replies.summary());
    Ok(())
}

async fn print_document(replies: &mut Replies) -> Result<()> {
    let mut before = "{\"replies\":[";
    while let Some(reply) = replies.next().await? {
        writable().await;
        output::print(format!("{}\n{}", mem::replace(&mut before, ","), payload::json(&reply)?));
    }
    let Replies { answered, failed, .. } = *replies;
    let members = answered + replies.silent.len();
    let stale = Staleness::field(replies.stale.as_ref());
    output::print(format!(
        "\n],\"members\":{members},\"answered\":{answered},\"failed\":{failed}{stale}}}\n"
    ));
    Ok(())
}

async fn print_raw(replies: &mut Replies) -> Result<()> {
    let reply = replies.next().await?.context("no member was asked")?;
    if replies.next().await?.is_some() {
        bail!("several members have this name; give --member an address");
    }
    match &reply.answer {
        Answer::Value(value) => payload::print_exact(&value.0)?,
        other => log_info(format_args!("{}: {}", reply.from, groups::describe(other))),
    }
    Ok(())
}

impl Replies {
    async fn to(query: Query, mut node: Connection) -> Result<Self> {
        let within = query.to.within();
        node.write(&Request::Query(query)).await?;
        Ok(Self {
            node,
            within,
            answered: 0,
            errors: 0,
            unhandled: 0,
            silent: Vec::new(),
            failed: 0,
            stale: None,
        })
    }

    async fn next(&mut self) -> Result<Option<Reply>> {
        let progress = self.node.next_record_within(self.within).await?;
        let reply = match progress.context("replies may be missing: the node has shut down")? {
            Progress::Reply(reply) => reply,
            Progress::EndOfReplies { failed, stale } => {
                self.failed = failed;
                self.stale = stale;
                return Ok(None);
            }
        };
        match reply.answer {
            Answer::Value(_) => {}
            Answer::Error { .. } => self.errors += 1,
            Answer::NoHandler => self.unhandled += 1,
            Answer::Silent => self.silent.push(reply.from.clone()),
        }
        self.answered += usize::from(reply.answer != Answer::Silent);
        Ok(Some(reply))
    }

    fn summary(&self) -> String {
        let kinds = [(self.errors, "with an error"), (self.unhandled, "without a handler")];
        let kinds = kinds.iter().filter(|(members, _)| *members > 0);
        let remark: String =
            kinds.map(|(members, how)| format!(", {} {how}", count(*members))).collect();
        coverage(self.answered, &remark, &self.silent, self.failed)
    }
}
