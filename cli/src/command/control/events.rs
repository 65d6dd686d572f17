//! `rumormill events`: streams the events of a running node.

use anyhow::{Context, Result, bail};
use clap::Args;
use rumormill_agent::protocol::confirmation::Proof;
use rumormill_agent::protocol::request::{Nothing, Request};
use serde_json::Value;

use super::common::local::{Connection, Target};
use crate::command::Outcome;
use crate::command::support::confirmation::describe;
use crate::command::support::output::{Output, log_info, log_warn, printable, while_read};

/// Stream the events of a local node: messages, losses and membership changes
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Print each event as a JSON line
    #[arg(long)]
    json: bool,
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let mut node = arguments.target.connect().await?;
    node.write(&Request::Events(Nothing {})).await?;
    while_read(print(&mut node, arguments.json)).await.map(|()| Outcome::Success)
}

/// Prints events until the node shuts down.
async fn print(node: &mut Connection, json: bool) -> Result<()> {
    let output = Output { json: false };
    while let Some(line) = node.next_line().await? {
        let event: Value = serde_json::from_str(&line)?;
        if let Some(reason) = event["error"].as_str() {
            bail!("the node at {} closed the connection: {reason}", node.node);
        }
        if let Some(reason) = event["stale"]["reason"].as_str() {
            log_warn(format_args!("the member in the next event may be healthy: {reason}"));
        }
        if event["event"] == "listening" {
            log_info(format_args!("listening to the node at {}; press Ctrl-C to stop", node.node));
        } else if event["event"] == "end" {
            log_info(format_args!("the node at {} has shut down", node.node));
            return Ok(());
        } else if json {
            output.say_async(line).await;
        } else {
            output.say_async(text(&event).context("the node runs another release")?).await;
        }
    }
    bail!(
        "events may be missing: they were read too slowly, or the node at {} has crashed",
        node.node
    )
}

/// Formats an event as a line of text.
fn text(event: &Value) -> Option<String> {
    let field = |name: &str| event[name].as_str();
    let address = |name| field(name)?.split('#').next();
    Some(match field("event")? {
        "message" => {
            let text = field("text").map(printable);
            let text =
                text.unwrap_or_else(|| format!("(base64) {}", field("base64").unwrap_or_default()));
            format!("{}: {text}", address("origin")?)
        }
        "missed" => {
            let (first, last) = (event["first"].as_u64()?, event["last"].as_u64()?);
            format!("missed: messages {first} to {last} of {}", address("origin")?)
        }
        "member" => {
            let change = field("change").or(field("state"))?;
            let name = field("name").map(|name| format!(" ({})", printable(name)));
            let line = format!("{change}: {}{}", address("peer")?, name.unwrap_or_default());
            match change {
                "described" => line + &tags(event),
                _ => line,
            }
        }
        "reach" => {
            let proof = serde_json::from_value::<Proof>(event.clone()).ok()?;
            format!("message {} of this node: {}", proof.sequence?, describe(&proof))
        }
        "result" => format!("found: {}  @ {}", field("text").map(printable)?, address("server")?),
        other => format!("{other}: {event}"),
    })
}

/// The tags of a member, after a semicolon.
fn tags(event: &Value) -> String {
    let tags = event["tags"].as_object().into_iter().flatten();
    let tag = |(key, value): (&String, &Value)| {
        format!("{}={}", printable(key), printable(value.as_str().unwrap_or_default()))
    };
    match &tags.map(tag).collect::<Vec<_>>()[..] {
        [] => "; it has no tags".into(),
        tags => format!("; its tags are {}", tags.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn events_are_lines_without_control_characters() {
        let text = |event| text(&event).expect("an event");
        let message =
            json!({"event": "message", "origin": "10.0.0.1:7#1", "text": "a\u{1b}[2J\nb"});
        assert_eq!(text(message), "10.0.0.1:7: a\u{fffd}[2J\u{fffd}b");
        let missed = json!({"event": "missed", "origin": "10.0.0.1:7#1", "first": 2, "last": 9});
        assert_eq!(text(missed), "missed: messages 2 to 9 of 10.0.0.1:7");
        let member = json!({"event": "member", "peer": "10.0.0.1:7#1", "state": "failed"});
        assert_eq!(text(member), "failed: 10.0.0.1:7");
        let mut member =
            json!({"event": "member", "peer": "10.0.0.1:7#1", "name": "a", "change": "described"});
        assert_eq!(text(member.clone()), "described: 10.0.0.1:7 (a); it has no tags");
        member["tags"] = json!({"role": "web\u{1b}", "zone": "a"});
        assert_eq!(
            text(member),
            "described: 10.0.0.1:7 (a); its tags are role=web\u{fffd}, zone=a"
        );
    }
}
