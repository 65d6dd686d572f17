//! What is printed after the node has stopped.

use anyhow::Result;
use rumormill::node::catalogue::Asked;
use rumormill::node::{Counters, Finished, Notices};
use serde::Serialize;
use tokio::time::timeout;

use super::super::observer::Sight;
use super::super::refusals::Refusals;
use super::super::searches::Counted;
use super::super::sizes::Sizes;
use super::super::values::Values;
use super::Talk;
use crate::command::member::{Machine, copied, next_messages};
use crate::command::numbers::{count, counted};
use crate::command::output::{PATIENCE, say_aside, warn_aside};

/// The end of the JSON document.
#[derive(Serialize)]
struct Sums<'a> {
    asked: Asked,
    searches: Counted,
    size: &'a Sizes,
    values: &'a Values,
    refused: &'a Refusals,
    missed: u64,
    not_sent: u64,
    counters: &'a Counters,
}

impl Talk {
    /// Prints the remaining notices of the node after it has stopped, and the summary.
    pub(in crate::command::run) async fn finish(
        mut self,
        notices: &mut Notices<Machine>,
        finished: &Finished<Machine>,
    ) -> Result<()> {
        let _unread = timeout(PATIENCE, self.printer.print()).await;
        while let Some(notice) = notices.try_next() {
            // The node has stopped, so no request can be sent.
            let _request = self.handle(notice)?;
            if self.printer.is_behind() {
                self.printer.print_last();
            }
        }
        self.observer.see(Sight::of(&finished.node, &[]));
        self.news.tell(self.observer.members(), &mut self.printer)?;
        self.list_unread(next_messages(&finished.node))?;
        if self.is_behind {
            warn_aside(
                "the standard output was behind, so the node may not have accepted the latest messages",
            );
        }
        let kept = self.sending.kept(copied(&finished.node));
        if kept > 0 {
            let lines = counted(kept as usize, "line", "lines");
            warn_aside(format_args!("not sent: no other node has confirmed the last {lines}"));
        }
        let counters = &finished.counters;
        self.printer.end(&Sums {
            asked: self.searches.asked(),
            searches: self.searches.counted(),
            size: &self.sizes,
            values: &self.values,
            refused: &self.refusals,
            missed: self.missed,
            not_sent: kept,
            counters,
        })?;
        self.printer.print_last();
        if self.printer.is_for_people() {
            self.sum_up(counters);
        }
        Ok(())
    }

    /// Prints the counters of the node. Those of dropped messages are printed only if they are not zero.
    fn sum_up(&self, counters: &Counters) {
        let Counters { incoming, outgoing, work } = counters;
        let asked = self.searches.asked();
        let [sent, received] = [outgoing.sent, incoming.accepted].map(count);
        let mut line = format!("{sent} datagrams sent, {received} received");
        for (number, what) in [
            (outgoing.failures.total() + outgoing.too_long, "not sent"),
            (incoming.refused.total(), "refused"),
            (self.missed, "messages missed"),
            (self.turned_away, "parts of messages not accepted"),
            (work.missed, "notices dropped because too many came at once"),
            (work.unrecorded, "steps not recorded because the trace is full"),
            (asked.queries, "queries received"),
            (asked.answered, "queries answered"),
            (asked.left_out, "results not sent because they were too many or too late"),
            (asked.refused.not_text, "queries refused because they were not text"),
            (asked.refused.no_words, "queries refused because they had no words"),
        ] {
            if number > 0 {
                line += &format!(", {} {what}", count(number));
            }
        }
        if let Some(reason) = self.refusals.most_frequent() {
            let refused = counted(self.refusals.total() as usize, "refusal", "refusals");
            line += &format!(", {refused} by the protocol (most often: {reason})");
        }
        say_aside(line);
    }
}
