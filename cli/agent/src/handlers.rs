//! Handlers: programs that the agent runs for queries, topic messages, changed keys and membership
//! events.
//!
//! A program's arguments are fixed. Data from the network reaches the program only through standard
//! input and through environment variables with fixed names.

mod job;
mod orphans;
mod program;
mod run;
mod source;

use std::fmt;
use std::num::NonZeroUsize;
use std::sync::Arc;

#[cfg(target_os = "linux")]
pub use orphans::reap_orphans;
pub use program::{Program, ProgramError};
use rumormill_contract::subject::{Pattern, Subject};
use rumormill_tokio::cluster::{Cluster, ServiceError};
use serde::{Deserialize, Serialize};
use source::Source;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// A program, and when it runs.
#[derive(Clone, Debug)]
pub struct Handler {
    /// When the program runs.
    pub trigger: Trigger,
    /// What runs.
    pub program: Program,
    /// The maximum number of concurrent runs. With 1, the runs follow the order of the events.
    pub concurrency: NonZeroUsize,
}

/// The events for which a handler runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Trigger {
    /// The queries of this name.
    Query(Subject),
    /// The messages of these topics.
    Topic(Pattern),
    /// Changes of the map's keys with this prefix.
    Prefix(String),
    /// These changes of other members.
    Members(Vec<MemberChange>),
}

/// A membership event, named as in `rumormill events`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MemberChange {
    /// A member has joined.
    Joined,
    /// The member's name or its tags have changed.
    Described,
    /// The member is suspected of having failed.
    Suspected,
    /// The member has turned out to be alive.
    Recovered,
    /// The member has failed.
    Failed,
    /// The member has left.
    Left,
}

/// The handlers of a node. Dropping this kills their programs.
#[derive(Debug)]
pub struct Handlers {
    queries: Tasks,
    others: Tasks,
}

#[derive(Debug, Default)]
struct Tasks {
    set: JoinSet<()>,
    /// The tasks stop when this is dropped.
    running: watch::Sender<()>,
}

impl Tasks {
    async fn stop(self) {
        drop(self.running);
        self.set.join_all().await;
    }
}

impl Handlers {
    /// Serves the handlers in tasks of the current runtime, so that starting a program does not delay the node.
    pub fn start(cluster: &Cluster, handlers: &[Handler]) -> Result<Self, ServiceError> {
        let mut queries = Tasks::default();
        let mut others = Tasks::default();
        for handler in handlers {
            let source = Source::open(cluster, &handler.trigger)?;
            let tasks =
                if let Trigger::Query(_) = handler.trigger { &mut queries } else { &mut others };
            tasks.set.spawn(serve(Arc::new(handler.clone()), source, tasks.running.subscribe()));
        }
        Ok(Self { queries, others })
    }

    /// Stops all handlers: kills their running programs, and logs how many events remain unhandled.
    /// Query handlers are stopped when `deadline` completes, and all others at once.
    pub async fn stop_after(self, deadline: impl Future<Output = ()>) {
        tokio::join!(self.others.stop(), deadline);
        self.queries.stop().await;
    }
}

/// Runs one handler until it is stopped. An event is taken only when a run can begin, which applies
/// backpressure to the source.
async fn serve(handler: Arc<Handler>, mut source: Source, mut running: watch::Receiver<()>) {
    let mut runs = JoinSet::new();
    let pause = source.gossip_interval();
    loop {
        tokio::select! {
            biased;
            Some(_finished) = runs.join_next() => {}
            _stopped = running.changed() => break,
            job = source.next(), if runs.len() < handler.concurrency.get() => {
                let Some(job) = job else { break };
                runs.spawn(job.run(Arc::clone(&handler), source.node()));
            }
            () = sleep(pause), if !runs.is_empty() => source.report_progress(),
        }
    }
    let killed = runs.len();
    let waiting = source.close();
    runs.shutdown().await;
    if killed + waiting > 0 {
        tracing::warn!(
            "{} stops with the node; runs killed: {killed}, not begun: {waiting}",
            handler.trigger
        );
    }
}

/// Names the handler.
impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Query(name) => write!(f, "the handler of the query `{name}`"),
            Self::Topic(pattern) => write!(f, "the handler of the topic `{pattern}`"),
            Self::Prefix(prefix) => write!(f, "the handler of the prefix `{prefix}`"),
            Self::Members(_) => f.write_str("the handler of membership events"),
        }
    }
}
