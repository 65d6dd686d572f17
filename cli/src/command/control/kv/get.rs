//! `rumormill kv get`: the value of a key.

use anyhow::Result;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::map::Get;
use rumormill_agent::protocol::request::Request;
use rumormill_tokio::cluster::map::Write;
use serde_json::Value;

use super::StaleFlags;
use crate::command::Outcome;
use crate::command::control::common::local::{Target, unexpected};
use crate::command::control::common::payload;
use crate::command::support::output::{Output, log_info, printable};

pub(super) async fn run(
    target: &Target,
    key: &str,
    StaleFlags { freshness, allow_stale }: StaleFlags,
    output: Output,
) -> Result<Outcome> {
    // Check that the key is valid. Nothing is deleted.
    Write::delete(key).validate()?;
    let request =
        Request::Get(Get { key: key.into(), refuse_stale: freshness.refuse_stale, allow_stale });
    let Answer::Value(lookup) = target.connect().await?.ask::<Value>(&request).await? else {
        return Err(unexpected());
    };
    freshness.check_map(&lookup.mark)?;
    match &lookup.item {
        None => log_info(format_args!("there is no key `{}`", printable(key))),
        Some(_) if output.json => {}
        Some(item) => payload::print_exact(item.entry.value())?,
    }
    output.encoded_document(|| payload::json(&lookup))?;
    Ok(Outcome::of(lookup.item.is_some()))
}
