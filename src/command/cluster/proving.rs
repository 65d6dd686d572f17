//! A message whose reach is proven, beside the plan for it.

use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;
use rumormill::analysis::delivery::{Group, plan};
use rumormill::protocols::reach::Among;
use serde::Serialize;
use tokio::time::Instant;

use super::super::member::TICK;
use super::super::numbers::{counted, seconds};
use super::super::output::{Output, mark};
use super::super::proof::{Kind, Proof};
use super::super::wish::Wish;
use super::Arguments;
use super::members::Members;

/// How long a datagram takes. Our choice: usual on a busy host.
const LATENCY: Duration = Duration::from_millis(1);

/// How long to wait for the proof, far longer than it takes.
const PATIENCE: Duration = Duration::from_secs(10);

/// The proof that all members have a message, and what was planned.
#[derive(Serialize)]
pub(in crate::command) struct Proven {
    /// The members to ask.
    planned_questions: u32,
    /// The seconds until the proof.
    planned_seconds: f64,
    #[serde(flatten)]
    proof: Proof,
}

impl Members {
    /// Lets the first node send a message, and waits until it knows that all members have it.
    pub(super) async fn prove(&self, arguments: &Arguments) -> Result<Proven> {
        let (size, period) = (arguments.nodes, arguments.period());
        let loss = f64::from(arguments.loss) / 100.0;
        let wanted = Wish::of_all(PATIENCE).wanted();
        let group = Group { size, crashed: 0.0, loss, latency: LATENCY, period };
        let plan = plan(&wanted, &group)?;
        let (node, begun) = (self.first(), Instant::now());
        let message = Bytes::from_static(b"Do all of you have this?");
        let sent = node.send(message, Among::Members, wanted).await?;
        let outcome = sent.outcome().await;
        let id = (node.peer(), sent.number());
        // A node sends its questions at its next tick.
        let tick = Duration::from_millis(TICK.0.into());
        Ok(Proven {
            planned_questions: plan.question.asked,
            planned_seconds: (plan.time + tick).as_secs_f64(),
            proof: Proof::of(id, &outcome, begun.elapsed(), ToString::to_string),
        })
    }
}

impl Proven {
    /// What went wrong, if anything did.
    pub(super) fn failure(&self) -> Option<String> {
        (self.proof.outcome != Kind::Met).then(|| self.proof.to_string())
    }

    pub(in crate::command) fn say(&self, output: Output) {
        let questions = counted(self.planned_questions as usize, "question", "questions");
        output.say(format_args!(
            "   planned   {questions}, answered after {} on average\n   proven    {} {}",
            seconds(self.planned_seconds),
            mark(self.failure().is_none()),
            self.proof
        ));
    }
}
