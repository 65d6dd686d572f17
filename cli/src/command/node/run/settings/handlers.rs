//! Parses and validates the `[[handler]]` tables of the settings file. Each table names a program,
//! and the events for which the agent runs it.

use std::collections::BTreeMap;
use std::num::{NonZeroU32, NonZeroUsize};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rumormill_agent::handlers::{Handler, MemberChange, Program, Trigger};
use rumormill_tokio::cluster::ServiceError;
use rumormill_tokio::cluster::settings::read::{self, seconds};
use serde::{Deserialize, Deserializer, Serialize};

use crate::command::node::run::errors::Errors;

/// The default concurrency of a query handler. Other handlers default to one run at a time, which
/// keeps their events in order.
const CONCURRENT_QUERIES: NonZeroUsize = NonZeroUsize::new(4).expect("not zero");

/// A `[[handler]]` table before validation.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Table {
    query: Option<String>,
    topic: Option<String>,
    prefix: Option<String>,
    members: Option<Vec<MemberChange>>,
    #[serde(deserialize_with = "read::list")]
    command: Vec<String>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "read::duration", serialize_with = "seconds")]
    timeout: Option<Duration>,
    #[serde(default, deserialize_with = "read::size")]
    max_output: Option<u64>,
    #[serde(default, deserialize_with = "read::positive")]
    concurrency: Option<NonZeroU32>,
}

pub(super) fn tables<'de, D: Deserializer<'de>>(file: D) -> Result<Vec<Table>, D::Error> {
    read::list_as("tables that begin with [[handler]], in double brackets", file)
}

/// Converts the valid tables into handlers, and records an error for each invalid one. `directory`
/// is the directory that contains the settings file.
pub(super) fn read(
    tables: &[Table],
    directory: &Path,
    is_overlay: bool,
    errors: &mut Errors,
) -> Vec<Handler> {
    let mut handlers: Vec<Handler> = Vec::new();
    for (table, number) in tables.iter().zip(1..) {
        let handler = table.handler(directory).and_then(|handler| {
            check_trigger(&handler.trigger, &handlers, is_overlay).map(|()| Some(handler))
        });
        handlers.extend(errors.note(handler.with_context(|| format!("handler {number}"))));
    }
    handlers
}

fn check_trigger(trigger: &Trigger, earlier: &[Handler], is_overlay: bool) -> Result<()> {
    match trigger {
        Trigger::Query(_) | Trigger::Topic(_) if is_overlay => Err(ServiceError::Overlay.into()),
        Trigger::Query(name) if earlier.iter().any(|other| other.trigger == *trigger) => {
            bail!("the query `{name}` has a handler already; remove one of them")
        }
        _ => Ok(()),
    }
}

impl Table {
    fn handler(&self, directory: &Path) -> Result<Handler> {
        let trigger = self.trigger()?;
        let is_query = matches!(trigger, Trigger::Query(_));
        let mut program = Program::find(&self.command, directory)?;
        program.environment = self.environment()?;
        program.timeout = self.timeout.unwrap_or(Program::TIMEOUT);
        program.max_output = match self.max_output {
            Some(_) if !is_query => bail!("only a query has a reply; remove `max_output`"),
            Some(size) if size > Program::MAX_OUTPUT => {
                bail!("a reply has at most 1MiB; lower `max_output`")
            }
            size => is_query.then(|| size.unwrap_or(Program::MAX_OUTPUT)),
        };
        let concurrency = match self.concurrency {
            Some(runs) => runs.try_into()?,
            None if is_query => CONCURRENT_QUERIES,
            None => NonZeroUsize::MIN,
        };
        Ok(Handler { trigger, program, concurrency })
    }

    fn trigger(&self) -> Result<Trigger> {
        Ok(match (&self.query, &self.topic, &self.prefix, &self.members) {
            (Some(name), None, None, None) => Trigger::Query(name.parse().context("`query`")?),
            (None, Some(pattern), None, None) => {
                Trigger::Topic(pattern.parse().context("`topic`")?)
            }
            (None, None, Some(prefix), None) => Trigger::Prefix(prefix.clone()),
            (None, None, None, Some(changes)) => {
                ensure!(
                    !changes.is_empty(),
                    "`members` is empty; give events such as [\"joined\", \"failed\"]"
                );
                Trigger::Members(changes.clone())
            }
            _ => bail!("give exactly one of `query`, `topic`, `prefix` and `members`"),
        })
    }

    fn environment(&self) -> Result<BTreeMap<String, String>> {
        for (name, value) in &self.env {
            let is_valid = !name.is_empty() && !name.contains(['=', '\0']) && !value.contains('\0');
            ensure!(
                is_valid,
                "{name:?} in `env` cannot be a variable; give a name without =, and no NUL"
            );
        }
        Ok(self.env.clone())
    }
}

#[cfg(all(test, unix))]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LINE: &str = r#"(query|topic|prefix) = "[a.*> ]{0,3}"|members = \[("left"|"x")?\]|(timeout|max_output|concurrency) = (-?[0-9]{1,8}|"[0-9]{1,2}(s|MiB|kB)")"#;

    proptest! {
        #[test]
        fn a_table_is_refused_or_within_the_limits(lines in prop::collection::vec(LINE, 0..3)) {
            let table = toml::from_str::<Table>(&format!("command = [\"sh\"]\n{}", lines.join("\n")));
            if let Ok(Ok(handler)) = table.map(|table| table.handler(Path::new("/"))) {
                let Program { timeout, max_output, .. } = handler.program;
                prop_assert!(!timeout.is_zero() && max_output <= Some(Program::MAX_OUTPUT));
                prop_assert_eq!(max_output.is_some(), matches!(handler.trigger, Trigger::Query(_)));
            }
        }
    }
}
