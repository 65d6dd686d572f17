//! `rumormill gauge`: lists and changes the gauges of a running node.

use anyhow::Result;
use clap::{Args, Subcommand};
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::request::{Edit, Request};
use rumormill_contract::subject::Subject;
use rumormill_tokio::cluster::ServiceError;
use serde_json::Value;

use super::common::local::{Target, unexpected};
use crate::command::Outcome;
use crate::command::support::output::{Output, printable};
use crate::command::support::signals::exit_on_signal;

/// List, set or delete the gauges of a local node
///
/// A gauge keeps its value until the node restarts. `rumormill stats` aggregates it over the cluster.
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Print the node's gauges as one JSON document to standard output, also after a change
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Subcommand)]
enum Action {
    /// Print the gauges, each with a tab and its value [default]
    List,
    /// Set the value of a gauge
    Set {
        /// The name, such as queue_depth or disk.free
        name: Subject,
        /// A number from -1e20 to 1e20; it is rounded to nine decimal places
        #[arg(allow_hyphen_values = true, value_parser = finite)]
        value: f64,
    },
    /// Delete gauges, whether they exist or not
    Delete {
        /// The names of the gauges
        #[arg(value_name = "NAME", required = true)]
        names: Vec<Subject>,
    },
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(Arguments { target, json, action }: &Arguments) -> Result<Outcome> {
    let output = Output { json: *json };
    exit_on_signal(output)?;
    let mut edit = Edit::default();
    match action {
        None | Some(Action::List) => {}
        Some(Action::Set { name, value }) => edit.set = [(name.to_string(), *value)].into(),
        Some(Action::Delete { names }) => {
            edit.delete = names.iter().map(Subject::to_string).collect()
        }
    }
    let Answer::Gauges(gauges) =
        target.connect().await?.ask::<Value>(&Request::Gauges(edit)).await?
    else {
        return Err(unexpected());
    };
    if !json && matches!(action, None | Some(Action::List)) {
        gauges
            .iter()
            .for_each(|(name, value)| output.say(format_args!("{}\t{value}", printable(name))));
    }
    output.document(&gauges).map(|()| Outcome::Success)
}

/// Parses a number. Rejects NaN and infinity, which JSON cannot represent. The node checks the
/// range.
fn finite(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(value) if value.is_finite() => Ok(value),
        Ok(value) => Err(ServiceError::InvalidValue(value).to_string()),
        Err(_) => Err("give a number, such as 17 or -0.5".into()),
    }
}
