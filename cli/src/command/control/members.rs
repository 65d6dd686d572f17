//! `rumormill members`: the member list of a running node.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::freshness::Staleness;
use rumormill_agent::protocol::request::{Forget, ForgetFailed, Nothing, Read, Request};
use rumormill_agent::protocol::status::{Member, State, now};
use serde::Deserialize;
use serde_json::Value;

use super::common::freshness::FreshnessFlag;
use super::common::local::{Connection, Target, unexpected};
use crate::command::Outcome;
use crate::command::support::numbers::counted;
use crate::command::support::output::{Output, log_info, printable};
use crate::command::support::parse::tag;
use crate::command::support::signals::exit_on_signal;
use crate::command::support::tags;

/// Print the member list of a local node
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    target: Target,
    /// List only the members with this tag; may be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = tag)]
    tag: Vec<(String, String)>,
    /// List only the members in this state; may be repeated
    #[arg(long, value_parser = states())]
    state: Vec<State>,
    #[command(flatten)]
    freshness: FreshnessFlag,
    /// Print one JSON document to standard output
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Subcommand)]
enum Action {
    /// Mark failed members as having left, on all nodes, so that confirmations no longer wait for them
    ///
    /// Forgetting does not lower --expected-size, and a member that is still running joins again. The command also
    /// forgets a member that `status` names as absent; repeat it on any node that still names that member.
    Forget {
        /// The name or the address of the failed member
        #[arg(value_name = "NAME|ADDRESS", required_unless_present = "failed")]
        member: Option<String>,
        /// Forget all failed members; the node must see a majority
        #[arg(long, conflicts_with = "member")]
        failed: bool,
        /// With --failed: go ahead without a majority. If the others are only cut off, both sides then confirm without each other
        #[arg(long, conflicts_with = "member")]
        force: bool,
    },
}

fn states() -> impl TypedValueParser<Value = State> {
    PossibleValuesParser::new(State::ALL.map(State::name))
        .try_map(|name| serde_json::from_value::<State>(name.into()))
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    let tags = tags::collect(&arguments.tag)?;
    exit_on_signal(output)?;
    let mut node = arguments.target.connect().await?;
    if let Some(Action::Forget { member, force, .. }) = &arguments.action {
        ensure!(
            !arguments.freshness.refuse_stale,
            "--refuse-stale does not apply to `members forget`; leave it out"
        );
        return forget(&mut node, member.as_deref(), *force, output).await;
    }
    let mut members = list(&mut node, arguments.freshness).await?;
    members.retain(|member| tags.iter().all(|(key, value)| member.tag_or_zone(key) == Some(value)));
    members.sort_by_cached_key(|member| address(member).parse::<SocketAddr>().ok());
    if members.is_empty() {
        let tags: Vec<_> = tags.iter().map(|(key, value)| format!("{key}={value}")).collect();
        log_info(format_args!("no member has the tag {}", tags.join(" and the tag ")));
    } else if !arguments.state.is_empty() {
        members.retain(|member| arguments.state.contains(&member.state));
        if members.is_empty() {
            let states: Vec<_> = arguments.state.iter().map(|state| state.name()).collect();
            let tagged = if tags.is_empty() { "" } else { " with these tags" };
            log_info(format_args!("no member{tagged} has the state {}", states.join(" or ")));
        }
    }
    if !arguments.json {
        let own = node.node.to_string();
        for (member, columns) in members.iter().zip(columns(&members, now())) {
            output.say(line(member, columns, &own).trim_end());
        }
    }
    output.document(&members)?;
    Ok(Outcome::Success)
}

/// Fetches the member list. Also fetches the node's status, because only the status says whether
/// the list may be stale.
async fn list(node: &mut Connection, freshness: FreshnessFlag) -> Result<Vec<Member>> {
    #[derive(Deserialize)]
    struct Status {
        stale: Option<Staleness>,
    }

    let members =
        node.ask::<Value>(&Request::Members(Read { refuse_stale: freshness.refuse_stale })).await?;
    match (members, node.ask(&Request::Status(Nothing {})).await?) {
        (Answer::Members(members), Answer::Status(Status { stale })) => {
            freshness.check(stale.as_ref()).map(|()| members)
        }
        _ => Err(unexpected()),
    }
}

async fn forget(
    node: &mut Connection,
    member: Option<&str>,
    force: bool,
    output: Output,
) -> Result<Outcome> {
    let request = match member {
        Some(member) => Request::Forget(Forget { member: member.into() }),
        None => Request::ForgetFailed(ForgetFailed { force }),
    };
    let Answer::Forgotten(members) = node.ask::<Value>(&request).await? else {
        return Err(unexpected());
    };
    if members.is_empty() {
        match member {
            Some(member) => log_info(format_args!(
                "{} has left already; key rotations no longer wait for it",
                printable(member)
            )),
            None => log_info("no member has failed"),
        }
    }
    for member in &members {
        output
            .say(format!("forgotten: {} {}", address(member), printable(&member.name)).trim_end());
    }
    output.document(&members)?;
    Ok(Outcome::Success)
}

/// Formats aligned columns for each member: its address, its state, and the time since its last
/// change.
fn columns(members: &[Member], now: u64) -> Vec<String> {
    let age = |member: &Member| duration(now.saturating_sub(member.changed));
    let first = members.iter().map(|it| address(it).len()).max().unwrap_or_default();
    let last = members.iter().map(|it| age(it).len()).max().unwrap_or_default();
    let row = |it| format!("{:first$}  {:9}  for {:last$}", address(it), it.state.name(), age(it));
    members.iter().map(row).collect()
}

/// Appends a member's details to `line`. `own` is the address of the local node.
fn line(member: &Member, mut line: String, own: &str) -> String {
    let Member { name, tags, .. } = member;
    if !name.is_empty() {
        line += &format!("  {}", printable(name));
    }
    for (key, value) in tags {
        line += &format!("  {}={}", printable(key), printable(value));
    }
    if let Some(zone) = &member.zone {
        line += &format!("  zone {}", printable(zone));
    }
    if let Some(release) = &member.release {
        line += &format!("  v{}", printable(release));
    }
    if member.indirect {
        line += "  (reachable only through other members)";
    } else if let Some(rtt) = member.rtt_ms {
        line += &format!("  rtt {rtt:.2} ms");
    }
    if address(member) == own {
        line += "  (this node)";
    }
    line
}

pub(super) fn address(member: &Member) -> &str {
    member.peer.split('#').next().unwrap_or_default()
}

/// Formats a duration, given in milliseconds, with a single suitable unit.
pub(super) fn duration(milliseconds: u64) -> String {
    let seconds = (milliseconds / 1000) as usize;
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..172_800 => format!("{} h", seconds / 3600),
        _ => counted(seconds / 86_400, "day", "days"),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn text_of_members_is_aligned_and_harmless() {
        let member = Member {
            name: "a\x1b[2J".into(),
            state: State::Failed,
            tags: BTreeMap::from([("role".into(), "\u{9b}1m".into())]),
            peer: "127.0.0.1:7101#1".into(),
            incarnation: None,
            zone: Some("\u{1b}".into()),
            release: Some("1\u{1b}".into()),
            capabilities: Some(Vec::new()),
            changed: u64::MAX,
            links: Default::default(),
            rtt_ms: Some(0.25),
            indirect: false,
            holds_back: false,
            lagging: false,
            skipped: false,
            clock_offset_ms: None,
            path: None,
        };
        let older = Member { peer: "127.0.0.100:7101#1".into(), changed: 0, ..member.clone() };
        let columns = columns(&[member.clone(), older], 10_000).remove(0);
        let line = line(&member, columns, "127.0.0.1:7102");
        assert!(
            line.starts_with("127.0.0.1:7101    failed     for 0 s   a\u{fffd}[2J  role="),
            "{line}"
        );
        assert!(line.ends_with("  rtt 0.25 ms"), "{line}");
        assert!(!line.chars().any(char::is_control));
    }

    #[test]
    fn a_duration_has_one_unit() {
        let all = [0, 119_999, 120_000, 7_200_000, 172_800_000, u64::MAX].map(duration);
        assert_eq!(all[..5], ["0 s", "119 s", "2 min", "2 h", "2 days"]);
    }
}
