//! `rumormill keys rotate`: replaces the encryption key of a cluster.
//!
//! The local node carries out the rotation, one step per request. This command repeats the request
//! until the rotation is done, is stuck, or times out.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::keys::Rotation;
use rumormill_agent::protocol::request::{Nothing, Request, Rotate, Secret};
use rumormill_agent::protocol::status::{Member, State};
use rumormill_protocols::protocols::key_rotation::Progress;
use rumormill_tokio::{KeyId, read_key_file};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::MEMBER_TIMEOUT;
use crate::command::Outcome;
use crate::command::control::common::local::{Connection, Target, unexpected};
use crate::command::control::members;
use crate::command::support::numbers::{count, counted};
use crate::command::support::output::{Output, log_info};
use crate::command::support::parse::{address, duration};
use crate::command::support::signals::exit_on_signal_after;

/// How many members are named in a line.
const NAMED: usize = 8;

/// The polling interval while a rotation waits for a member.
const STEP: Duration = Duration::from_millis(200);

/// Rotate the key of all members without downtime
///
/// The next key is installed, activated and stored, and the previous one is retired. Each step starts when all members
/// have confirmed the one before, so the command can be interrupted, and repeated on any node.
///
/// Exit codes: 0 all members have only the next key; 1 some do not, and are named; 2 an error.
#[derive(Args)]
pub(super) struct Arguments {
    /// A file with the next key, from `rumormill keygen` [default: resume an unfinished rotation, or generate a key and
    /// store it in the nodes' key files]
    file: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
    /// The id of the next key, if the members have several
    #[arg(long, value_name = "ID", conflicts_with = "file")]
    to: Option<KeyId>,
    /// Exclude a member that is permanently gone; may be repeated
    #[arg(long, value_name = "IP:PORT", value_parser = address)]
    without: Vec<SocketAddr>,
    /// Exclude all members that have failed or left
    #[arg(long)]
    without_failed: bool,
    /// How long to wait for members that do not answer, such as 30s or 5m
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "30s")]
    within: Duration,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

/// The member lists in a node's status. `absent` and `departed` hold members that are no longer in
/// `members`, but that the node still remembers.
#[derive(Deserialize)]
struct Known {
    members: Vec<Member>,
    absent: Vec<Member>,
    departed: Vec<Member>,
}

impl Arguments {
    fn order(&self) -> Result<Rotate> {
        let Self { to, without, without_failed, .. } = self;
        let key = self.file.as_deref().map(read_key_file).transpose()?;
        if key.as_ref().is_some_and(|ring| ring.keys().len() > 1) {
            bail!("the file has several keys; give one with the next key alone");
        }
        let key = key.map(|ring| Secret(ring.keys()[0].to_text().as_str().into()));
        Ok(Rotate { to: *to, key, without: without.clone(), without_failed: *without_failed })
    }

    /// The command that resumes the rotation to this key.
    fn again(&self, key: KeyId) -> String {
        let mut command = format!("rumormill keys rotate --to {key}{}", self.target.flag());
        self.without.iter().for_each(|member| command += &format!(" --without {member}"));
        if self.without_failed {
            command += " --without-failed";
        }
        command
    }

    /// Checks that each `--without` address belongs to a member, to catch typos. The check runs
    /// only once, at the start. Later it could fail wrongly, because the node may drop a failed
    /// member from its lists.
    async fn check_absent(&self, node: &mut Connection) -> Result<()> {
        if self.without.is_empty() {
            return Ok(());
        }
        let Answer::Status(Known { members, absent, departed }) =
            node.ask(&Request::Status(Nothing {})).await?
        else {
            return Err(unexpected());
        };
        let mut known = [members, absent, departed].concat();
        let is_known = |wanted: &SocketAddr| {
            known.iter().any(|member| members::address(member).parse() == Ok(*wanted))
        };
        let Some(unknown) = self.without.iter().find(|wanted| !is_known(wanted)) else {
            return Ok(());
        };
        // List the members that are gone first, since only they can be excluded.
        known.sort_by_key(|member| member.state.is_live());
        let names = known.iter().map(|member| match member.state {
            State::Alive => members::address(member).into(),
            state => format!("{} ({})", members::address(member), state.name()),
        });
        bail!("{unknown} is not a member; the members are {}", listed(&names.collect::<Vec<_>>()))
    }
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal_after(output, move || output.exit_interrupted("run it again to resume"))?;
    let mut order = arguments.order()?;
    let mut node = arguments.target.connect().await?;
    arguments.check_absent(&mut node).await?;
    let end = Instant::now() + arguments.within;
    let mut last = None::<Rotation>;
    let rotation = loop {
        let request = Request::Rotate(order.clone());
        let Answer::Rotation(now) = node.ask_for::<Value>(&request, MEMBER_TIMEOUT).await? else {
            return Err(unexpected());
        };
        report(output, last.as_ref(), &now);
        if is_over(&now) || Instant::now() >= end {
            break now;
        }
        if last.as_ref() == Some(&now) {
            sleep(STEP).await;
        }
        order.to = Some(now.key);
        order.key = None;
        last = Some(now);
    };
    let is_done = rotation.progress == Progress::Done;
    if !is_done {
        output.say(format_args!("not finished: {}", advice(&rotation, arguments)));
    }
    if is_done && !rotation.absent.is_empty() {
        let absent = listed(&rotation.absent);
        log_info(format_args!(
            "left out: {absent}. Before they start again, copy the key file of another node to them"
        ));
    }
    output.document(&rotation)?;
    Ok(Outcome::of(is_done))
}

/// Prints the progress since the `last` report: one line for each step that all members have now
/// completed. If some members do not answer, prints their names.
fn report(output: Output, last: Option<&Rotation>, now: &Rotation) {
    let Rotation { key, members, progress, waiting, .. } = now;
    let before = last.map_or(Progress::Silent, |last| last.progress);
    for (step, one, all, what) in [
        (Progress::Accepts, "accepts", "accept", format!("the next key, {key}")),
        (Progress::Uses, "encrypts", "encrypt", "with it".into()),
        (Progress::Stores, "has", "have", "stored it".into()),
        (Progress::Refuses, "refuses", "refuse", "all other keys".into()),
    ] {
        if before < step && *progress >= step {
            match members {
                1 => output.say(format_args!("the only member {one} {what}")),
                _ => output.say(format_args!("all {} members {all} {what}", count(*members))),
            }
        }
    }
    if *progress == Progress::Silent && last.is_none_or(|last| last.waiting != *waiting) {
        output.say(format_args!("waiting for an answer from {}", listed(waiting)));
    }
}

/// Whether to stop polling: the rotation is either done, or stuck at a step that needs the
/// operator.
fn is_over(rotation: &Rotation) -> bool {
    matches!(rotation.progress, Progress::Uses | Progress::Refuses | Progress::Done)
}

/// Why the rotation is not finished, and what to do.
fn advice(rotation: &Rotation, arguments: &Arguments) -> String {
    let members = listed(&rotation.waiting);
    let again = format!("run `{}`", arguments.again(rotation.key));
    match rotation.progress {
        Progress::Silent => format!(
            "no answer from {members}. No key is retired before all members have stored the next one. When they run \
             again, {again}. Exclude members that are permanently gone with --without IP:PORT, or all that have failed \
             or left with --without-failed"
        ),
        Progress::Lacks => format!(
            "the key ring is full on {members}. Remove keys from their key files, send them SIGHUP, and {again}"
        ),
        Progress::Accepts | Progress::Stores | Progress::Done => {
            format!("timed out. To resume, {again}")
        }
        Progress::Uses => format!(
            "{members} cannot store the key, so the previous one is not retired. Put the next key first in the key \
             file or the RUMORMILL_KEY of these members, restart those that use RUMORMILL_KEY, and {again}{}",
            key_location(rotation, arguments)
        ),
        Progress::Refuses => format!(
            "{members} would accept other keys again after a restart. Remove those from the key file or the \
             RUMORMILL_KEY of these members, and restart those that use RUMORMILL_KEY"
        ),
    }
}

/// A sentence that tells the operator where to find the next key.
fn key_location(rotation: &Rotation, arguments: &Arguments) -> String {
    match (&arguments.file, &rotation.stored_by) {
        (Some(file), _) => format!(". The next key is in {}", file.display()),
        (None, Some(member)) => format!(
            ". The next key is the first one of {member}, in its key file or its RUMORMILL_KEY"
        ),
        (None, None) => String::new(),
    }
}

fn listed(members: &[String]) -> String {
    let named = members.iter().take(NAMED).map(String::as_str).collect::<Vec<_>>().join(", ");
    match members.len().saturating_sub(NAMED) {
        0 => named,
        more => format!("{named} and {}", counted(more, "other", "others")),
    }
}
