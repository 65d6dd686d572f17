//! Sends a broadcast and a confirmed message, and checks both against the events of the receivers.

use std::time::Duration;

use anyhow::Result;
use rumormill_agent::protocol::confirmation::{Kind, Proof};
use rumormill_contract::SocketPeer;
use rumormill_contract::reach::DeliveryRequirement;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_protocols::analysis::delivery::{Group, plan};
use rumormill_tokio::cluster::{Cluster, Event, Events};
use serde::Serialize;
use tokio::time::{Instant, sleep};

use super::Arguments;
use crate::command::support::confirmation::describe;
use crate::command::support::numbers::{counted, seconds};
use crate::command::support::output::{Output, mark};

/// The assumed latency of a datagram, typical for loopback on a busy host.
const LATENCY: Duration = Duration::from_millis(1);

/// How long to wait for a confirmation. It normally arrives much sooner.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The result of a broadcast.
#[derive(Serialize)]
pub(super) struct Broadcast {
    alive: usize,
    /// The number of nodes that have the message, including its sender.
    delivered: usize,
    /// The number of periods that the delivery took, rounded up.
    periods: u32,
}

/// The result of a confirmed send, and the cost that theory predicts for it.
#[derive(Serialize)]
pub(super) struct Confirmation {
    /// The predicted number of acknowledgement requests.
    planned_questions: u32,
    /// The predicted mean time until the outcome.
    planned_seconds: f64,
    #[serde(flatten)]
    proof: Proof,
    /// The number of nodes that had the message right after the outcome, including its sender.
    received: usize,
}

/// Counts the nodes that have a message.
struct Receivers<'a> {
    message: (SocketPeer, &'a [u8]),
    nodes: usize,
    waiting: Vec<Events>,
}

impl<'a> Receivers<'a> {
    fn new(nodes: &[Cluster], sender: &Cluster, text: &'a str) -> Self {
        let others = nodes.iter().filter(|node| node.id() != sender.id());
        let waiting = others.map(Cluster::observe).collect();
        Self { message: (sender.id(), text.as_bytes()), nodes: nodes.len(), waiting }
    }

    fn count(&mut self) -> usize {
        let is_message = |event| matches!(event, Event::Message { from, payload, .. } if (from.id(), &*payload) == self.message);
        self.waiting.retain_mut(|events| !std::iter::from_fn(|| events.try_next()).any(is_message));
        self.nodes - self.waiting.len()
    }
}

impl Broadcast {
    /// Waits until all nodes have the message.
    pub(super) async fn run(
        arguments: &Arguments,
        nodes: &[Cluster],
        sender: &Cluster,
        text: &str,
    ) -> Result<Self> {
        let mut receivers = Receivers::new(nodes, sender, text);
        let start = Instant::now();
        let period = arguments.period();
        let timeout = arguments.timeout();
        sender.broadcast(text.to_owned()).await?;
        while receivers.count() < nodes.len() && start.elapsed() < period * timeout {
            sleep(period / 10).await;
        }
        let periods = (start.elapsed().div_duration_f64(period).ceil() as u32).clamp(1, timeout);
        Ok(Self { alive: nodes.len(), delivered: receivers.count(), periods })
    }

    pub(super) fn failure(&self) -> Option<String> {
        let Self { alive, delivered, .. } = self;
        (delivered < alive)
            .then(|| format!("only {delivered} of {alive} nodes delivered the broadcast"))
    }

    pub(super) fn say(&self, output: Output) {
        let Self { alive, delivered, periods } = self;
        output.say(format_args!(
            "   {} {delivered} of {alive} nodes delivered it within {}.",
            mark(delivered == alive),
            counted(*periods as usize, "period", "periods")
        ));
    }
}

impl Confirmation {
    /// Sends a message from the first node that all members must acknowledge.
    pub(super) async fn run(arguments: &Arguments, nodes: &[Cluster]) -> Result<Self> {
        let size = arguments.nodes;
        let loss = arguments.loss();
        let period = arguments.period();
        let group = Group { size, crashed: 0.0, loss, latency: LATENCY, period };
        let plan = plan(&DeliveryRequirement { share: 1.0, doubt: 0.0, within: TIMEOUT }, &group)?;
        let batching = Duration::from_millis(arguments.config().reach().tick.0.into());

        let sender = &nodes[0];
        let text = "Do all of you have this?";
        let mut receivers = Receivers::new(nodes, sender, text);
        let deliveries =
            || nodes[1..].iter().map(|it| it.metrics().delivered as usize).sum::<usize>();
        let earlier = deliveries();
        let start = Instant::now();
        let sent = sender.send(text).timeout(TIMEOUT).start().await?;
        let outcome = sent.outcome().await;
        let time = start.elapsed();
        let delivered = 1 + deliveries() - earlier;
        // Wait for the receivers' events, which can lag behind their acknowledgements.
        while receivers.count() < delivered && start.elapsed() < TIMEOUT {
            sleep(LATENCY).await;
        }
        let received = receivers.count().min(delivered);
        Ok(Self {
            planned_questions: plan.question.asked,
            planned_seconds: (plan.time + batching).as_secs_f64(),
            proof: Proof::of(
                (sender.id(), Some(sent.number())),
                &outcome,
                time,
                ToString::to_string,
            ),
            received,
        })
    }

    fn is_true(&self) -> bool {
        self.proof.have as usize <= self.received
    }

    pub(super) fn failure(&self) -> Option<String> {
        let Self { proof, received, .. } = self;
        match self.is_true() {
            true => (proof.outcome != Kind::Met).then(|| describe(proof).to_string()),
            false => {
                Some(format!("the sender reports that {}, but only {received} do", describe(proof)))
            }
        }
    }

    pub(super) fn say(&self, output: Output) {
        output.say(format_args!(
            "   {} The sender reports: {}.\n     Theory predicts {}, as an average.\n   \
             {} The nodes' own events show that {} had it by then.",
            mark(self.proof.outcome == Kind::Met),
            describe(&self.proof),
            seconds(self.planned_seconds),
            mark(self.is_true()),
            self.received
        ));
    }
}
