//! `rumormill kv put`, and what all writes share.

use std::ffi::OsString;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::confirmation::Confirmation;
use rumormill_agent::protocol::map::{self, Entry, Written};
use rumormill_agent::protocol::request::Request;
use rumormill_tokio::cluster::map::MAX_VALUE;
use serde_json::Value;

use crate::command::Outcome;
use crate::command::control::common::local::{Connection, Target, unexpected};
use crate::command::control::common::payload;
use crate::command::control::common::requirement::{Requirement, outcome};
use crate::command::support::confirmation::describe;
use crate::command::support::numbers::counted;
use crate::command::support::output::{Output, log_info};
use crate::command::support::parse;

/// How long the writes of a request may wait out backpressure.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Args)]
pub(super) struct Put {
    /// The key: at most 1024 bytes, without control characters
    key: String,
    /// The value, of at most 1 MiB; - is standard input [default: standard input]
    #[arg(allow_negative_numbers = true)]
    value: Option<OsString>,
    /// Take the exact bytes of this file as the value
    #[arg(long, value_name = "FILE", conflicts_with = "value")]
    file: Option<PathBuf>,
    /// Keep the value only while this node runs: members hide it when the node fails, leaves or restarts
    #[arg(long)]
    ephemeral: bool,
    /// Remove the value unless it is put again within this time, such as 10s; implies --ephemeral
    #[arg(long, value_name = "TIME", value_parser = parse::duration)]
    ttl: Option<Duration>,
    #[command(flatten)]
    confirming: ConfirmationFlags,
}

#[derive(Args)]
pub(super) struct ConfirmationFlags {
    /// Wait until the members have stored the write on disk; they need `run --data-dir`
    #[arg(long)]
    stored: bool,
    /// Return as soon as this node has the write, even if it is cut off; the write is lost if the node stops before it has spread
    #[arg(long, conflicts_with_all = ["stored", "Requirement"])]
    pub(super) local: bool,
    #[command(flatten)]
    requirement: Requirement,
}

impl ConfirmationFlags {
    /// The requirement; `None` for a plain or a local write.
    pub(super) fn wanted(&self) -> Result<Option<Confirmation>> {
        let &Self { stored, ref requirement, .. } = self;
        let wanted = Confirmation { stored, ..requirement.confirmation(0.0)? };
        Ok((stored || requirement.is_stated()).then_some(wanted))
    }

    /// Sends a request that writes.
    pub(super) async fn send(&self, node: &mut Connection, request: &Request) -> Result<Written> {
        let time = self.requirement.time().saturating_add(WRITE_TIMEOUT);
        match node.ask_for::<Value>(request, time).await? {
            Answer::Written(written) => Ok(written),
            _ => Err(unexpected()),
        }
    }
}

pub(super) async fn put(target: &Target, put: &Put, output: Output) -> Result<Outcome> {
    let Put { key, value, file, ephemeral, ttl, confirming } = put;
    let wanted = confirming.wanted()?;
    let value = payload::read(value.as_deref(), file.as_deref(), MAX_VALUE)?;
    let ttl_ms =
        ttl.and_then(|ttl| NonZeroU64::new(ttl.as_millis().try_into().unwrap_or(u64::MAX)));
    let entry = Entry::new(key, value)?;
    let put = map::Put { entry, ephemeral: *ephemeral, ttl_ms, local: confirming.local, wanted };
    let written = confirming.send(&mut target.connect().await?, &Request::Put(put)).await?;
    report(&written, "written", output)
}

/// Like [`report`], but also prints the number of keys, as in "3 keys deleted".
pub(super) fn report_keys(written: &Written, done: &str, output: Output) -> Result<Outcome> {
    let done = format!("{} {done}", counted(written.writes, "key", "keys"));
    if written.proof.is_some() && !output.json {
        log_info(&done);
    }
    report(written, &done, output)
}

/// Prints the outcome of the confirmation. Without a requirement, prints `done`, such as "written".
pub(super) fn report(written: &Written, done: &str, output: Output) -> Result<Outcome> {
    match &written.proof {
        Some(proof) => output.say(describe(proof)),
        None if output.json => {}
        None if written.neighbors == 0 => {
            log_info(format_args!("{done} on this node, which reaches no other member yet"));
        }
        None => log_info(done),
    }
    output.document(written)?;
    Ok(outcome(written.proof.as_ref().map(|proof| proof.outcome)))
}
