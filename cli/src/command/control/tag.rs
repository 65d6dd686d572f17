//! `rumormill tag`: lists and changes the tags of a running node.

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::request::{Edit, Request};
use serde_json::Value;

use super::common::local::{Target, unexpected};
use crate::command::Outcome;
use crate::command::support::output::{Output, printable};
use crate::command::support::parse::tag;
use crate::command::support::signals::exit_on_signal;
use crate::command::support::tags;

/// List, set or delete the tags of a local node
///
/// A change spreads to the other members, and lasts until the node restarts. A reload changes only the tags that have
/// changed in the settings.
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Print the node's tags as one JSON document to standard output, also after a change
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Subcommand)]
enum Action {
    /// Print the tags [default]
    List,
    /// Set tags, and keep the others
    Set {
        /// The tags, such as role=web
        #[arg(value_name = "KEY=VALUE", value_parser = tag, required = true)]
        tags: Vec<(String, String)>,
    },
    /// Delete tags, whether they exist or not
    Delete {
        /// The keys of the tags
        #[arg(value_name = "KEY", required = true)]
        keys: Vec<String>,
    },
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(Arguments { target, json, action }: &Arguments) -> Result<Outcome> {
    let output = Output { json: *json };
    exit_on_signal(output)?;
    let edit = match action {
        None | Some(Action::List) => Edit::default(),
        Some(Action::Set { tags }) => Edit { set: tags::collect(tags)?, ..Edit::default() },
        Some(Action::Delete { keys }) => {
            ensure!(
                !keys.iter().any(|key| key.contains('=')),
                "give only the key of a tag, without `=`"
            );
            Edit { delete: keys.clone(), ..Edit::default() }
        }
    };
    let Answer::Tags(tags) = target.connect().await?.ask::<Value>(&Request::Tags(edit)).await?
    else {
        return Err(unexpected());
    };
    if !json && matches!(action, None | Some(Action::List)) {
        tags.iter().for_each(|(key, value)| output.say(printable(&format!("{key}={value}"))));
    }
    output.document(&tags).map(|()| Outcome::Success)
}
