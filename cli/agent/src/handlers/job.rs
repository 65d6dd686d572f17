//! A *job* is one run of a *handler*, a program that the agent starts for an event such as a query.
//!
//! The job holds the program's input, its environment variables, and the destination of its result.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use rumormill_contract::util::text::printable;
use rumormill_tokio::cluster::{Member, Stale};
use tokio::sync::oneshot;

use super::Handler;
use super::run::Failure;
use crate::protocol::freshness::Staleness;
use crate::protocol::selection::Named;
use crate::service::count_handler_failure;

/// The channel that returns the result of a query. It closes when the asker has given up.
pub(super) type Asker = oneshot::Sender<Result<Bytes, Failure>>;

pub(super) struct Job {
    /// A description of the event, for log messages.
    about: String,
    variables: Vec<(&'static str, String)>,
    input: Bytes,
    /// Where to send the result. `None` unless the job answers a query.
    asker: Option<Asker>,
}

impl Job {
    pub(super) fn new(event: &'static str, input: impl Into<Bytes>) -> Self {
        let variables = vec![("RUMORMILL_EVENT", event.into())];
        Self { about: event.into(), variables, input: input.into(), asker: None }
    }

    /// Passes the name of a query, a topic or a key in the environment variable `variable`.
    pub(super) fn subject(mut self, variable: &'static str, name: &str) -> Self {
        self.about += &format!(" `{}`", printable(name));
        self.with(variable, name)
    }

    /// Passes the member behind the event to the program: the sender of a query or a message, or
    /// the subject of a membership change.
    pub(super) fn member(mut self, member: &Member) -> Self {
        self.about += &format!(", {}", Named::from(member));
        self.with("RUMORMILL_MEMBER_ADDRESS", &member.address().to_string())
            .with("RUMORMILL_MEMBER_NAME", member.name())
    }

    /// Sets `RUMORMILL_STALE` to the cause if the node's view of the cluster may be stale.
    pub(super) fn freshness(self, freshness: Result<(), Stale>) -> Self {
        match Staleness::of(freshness) {
            Some(stale) => self.with("RUMORMILL_STALE", &stale.cause),
            None => self,
        }
    }

    pub(super) fn answering(self, asker: Asker) -> Self {
        Self { asker: Some(asker), ..self }
    }

    /// Sets an environment variable. A NUL is replaced, because variables cannot contain one.
    fn with(mut self, variable: &'static str, value: &str) -> Self {
        self.variables.push((variable, value.replace('\0', "\u{fffd}")));
        self
    }

    pub(super) async fn run(self, handler: Arc<Handler>, node: SocketAddr) {
        let Self { about, variables, input, mut asker } =
            self.with("RUMORMILL_NODE", &node.to_string());
        let run = handler.program.run(&variables, &input);
        let result = match &mut asker {
            Some(asker) => tokio::select! {
                biased;
                () = asker.closed() => Err(Failure::Cancelled),
                result = run => result,
            },
            None => run.await,
        };
        if let Err(failure) = &result {
            count_handler_failure();
            let failure = printable(&failure.to_string().replace('\n', " "));
            tracing::warn!("{} has failed ({about}): {failure}", handler.trigger);
        }
        let _given_up = asker.map(|asker| asker.send(result));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_has_no_nul() {
        let job = Job::new("put", "").subject("RUMORMILL_MAP_KEY", "a\0b");
        assert_eq!(job.variables[1], ("RUMORMILL_MAP_KEY", "a\u{fffd}b".into()));
    }
}
