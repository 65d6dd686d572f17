//! Plans a flood search for a required *recall*, the share of the matching nodes that the search
//! must find. In a flood, each node forwards the query to `degree` neighbours, for up to `ttl`
//! hops. The plan chooses these two numbers.

use anyhow::{Result, bail};
use clap::Args;
use rumormill_protocols::analysis::recall::{Limits, Overlay, RequiredRecall, plan};
use rumormill_protocols::protocols::search::{Mode, Settings};
use serde::Serialize;

use super::results::Results;
use crate::command::support::numbers::{counted, surely};
use crate::command::support::output::log_info;
use crate::command::support::parse::{number, whole};

#[derive(Args)]
pub(super) struct QualityFlags {
    /// Find at least this share of the nodes that have a match; this chooses --ttl and --degree
    ///
    /// It needs --size and --replicated. The command chooses the cheapest flood that achieves the recall, and refuses
    /// the search if there is none.
    #[arg(
        long,
        value_name = "SHARE",
        requires_all = ["replicated", "size"],
        conflicts_with_all = ["ttl", "degree"],
        allow_negative_numbers = true,
        value_parser = share
    )]
    recall: Option<f64>,
    /// The minimum probability of achieving --recall [default: 0.95]
    #[arg(
        long,
        value_name = "PROBABILITY",
        requires = "recall",
        allow_negative_numbers = true,
        value_parser = share
    )]
    probability: Option<f64>,
    /// The share of the nodes that have a match
    #[arg(
        long,
        value_name = "SHARE",
        requires = "recall",
        allow_negative_numbers = true,
        value_parser = share
    )]
    replicated: Option<f64>,
    /// The number of nodes in the cluster, without the one that searches
    #[arg(
        long,
        value_name = "NODES",
        requires = "recall",
        allow_negative_numbers = true,
        value_parser = |text: &str| whole(2..=u32::MAX - 1, text)
    )]
    size: Option<u32>,
    /// The share of messages that are lost [default: 0]
    #[arg(
        long,
        value_name = "SHARE",
        requires = "recall",
        allow_negative_numbers = true,
        value_parser = share
    )]
    loss: Option<f64>,
}

fn share(text: &str) -> Result<f64, String> {
    number(0.0..=1.0, text)
}

/// A planned flood, and the quality for which it was planned.
#[derive(Clone, Copy, Serialize)]
pub(super) struct Quality {
    /// The share of the nodes with a match that the search must find.
    recall: f64,
    /// A lower bound on the probability of achieving that recall.
    probability: f64,
    /// The number of nodes with a match, according to the flags.
    having: f64,
    /// The number of nodes in the cluster, according to the flags.
    #[serde(skip)]
    size: u32,
    ttl: u8,
    degree: u8,
    /// The expected number of nodes that receive the query.
    asked: f64,
    /// The expected number of messages.
    messages: f64,
}

impl QualityFlags {
    /// Plans a flood for a cluster in which each node has `view` neighbours. Returns `None` without
    /// `--recall`.
    ///
    /// The plan assumes one node more than `--size`, because the searching node also joins the
    /// overlay.
    pub(super) fn plan(&self, view: u32, settings: &Settings) -> Result<Option<Quality>> {
        let (Some(recall), Some(replicated), Some(size)) =
            (self.recall, self.replicated, self.size)
        else {
            return Ok(None);
        };
        let having = (replicated * f64::from(size)).round();
        if having < 1.0 {
            bail!(
                "a share of {replicated} of {size} nodes rounds to 0 nodes; use a larger --replicated"
            );
        }
        let processes = size + 1;
        let replicated = having / f64::from(processes);
        let wanted =
            RequiredRecall { recall, probability: self.probability.unwrap_or(0.95), replicated };
        let loss = self.loss.unwrap_or(0.0);
        let overlay = Overlay { size: processes, view: view.min(size), loss };
        let limits = Limits { ttl: settings.max_ttl, degree: settings.degree };
        let planned = plan(wanted, overlay, limits)?;
        Ok(Some(Quality {
            recall,
            probability: planned.probability,
            having,
            size,
            ttl: planned.ttl,
            degree: planned.degree,
            asked: planned.asked,
            messages: planned.messages(),
        }))
    }
}

impl Quality {
    /// The planned flood. Other modes cannot be planned.
    pub(super) fn mode(&self, mode: Mode) -> Result<Mode> {
        let Mode::Flood { .. } = mode else {
            bail!("--recall has no effect here; it needs --mode flood")
        };
        Ok(Mode::Flood { ttl: self.ttl, degree: self.degree })
    }

    pub(super) fn say(&self) {
        let Self { recall, probability, having, ttl, degree, asked, messages, .. } = self;
        let hops = counted((*ttl).into(), "hop", "hops");
        let neighbors = counted((*degree).into(), "neighbour", "neighbours");
        log_info(format_args!(
            "plan: {hops}, each node forwards to {neighbors}; about {asked:.0} nodes receive the \
             query, with {messages:.0} messages"
        ));
        log_info(format_args!(
            "it finds {} of the {having} nodes that have a match {}, if --size and --replicated are \
             right and views are uniform",
            if *recall < 1.0 { format!("at least {} %", 100.0 * recall) } else { "all".into() },
            surely(*probability)
        ));
    }

    /// Compares the results with the plan.
    pub(super) fn compare(&self, results: &Results) {
        let (neighbors, servers) = results.neighbors_and_servers();
        log_info(format_args!(
            "found {servers} of {} nodes that have a match, if --replicated is right",
            self.having
        ));
        if neighbors < self.degree.into() {
            log_info(format_args!(
                "the plan needs {} neighbours, but there were {neighbors}, so its probability does \
                 not hold; check --size, or wait longer with --join-timeout",
                self.degree
            ));
        }
        if neighbors > self.size as usize {
            log_info(format_args!(
                "the plan is for {} nodes, but this one had {neighbors} neighbours, so its probability \
                 does not hold; nodes that search at the same time count, too",
                self.size
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rumormill_contract::Ticks;
    use rumormill_protocols::analysis::recall::needed;

    use super::*;

    /// The node that searches. A set of nodes is a bit mask.
    const ORIGIN: u32 = 1;

    fn subsets(of: u32, size: u32) -> Vec<u32> {
        (0..=of).filter(|set| set & !of == 0 && set.count_ones() == size).collect()
    }

    /// Lists each possible set of receivers when one node forwards the query, with its probability.
    /// The node has `view` random neighbours among `others`, and picks `degree` of them.
    ///
    /// A real node never sends the query back to its sender. This model does not track senders, and
    /// skips the origin instead. The result is the same: either way, one node that already has the
    /// query is skipped.
    fn targets(others: u32, is_origin: bool, view: u32, degree: u32) -> Vec<(u32, f64)> {
        let views = subsets(others, view);
        let of_view = |&view: &u32| {
            let receivers = if is_origin { view } else { view & !ORIGIN };
            let chosen = subsets(receivers, degree.min(receivers.count_ones()));
            let chance = 1.0 / (views.len() * chosen.len()) as f64;
            chosen.into_iter().map(move |set| (set, chance))
        };
        views.iter().flat_map(of_view).collect()
    }

    /// Each set of nodes that may have the query in the end, with its probability.
    fn reached(all: u32, view: u32, ttl: u8, degree: u32) -> BTreeMap<u32, f64> {
        let mut floods = BTreeMap::from([((ORIGIN, ORIGIN), 1.0)]);
        for _ in 0..ttl {
            let mut next = BTreeMap::new();
            for ((known, senders), chance) in floods {
                let mut receivers = BTreeMap::from([(0, chance)]);
                for sender in subsets(all, 1).into_iter().filter(|sender| senders & sender != 0) {
                    let targets = targets(all & !sender, sender == ORIGIN, view, degree);
                    let mut joined = BTreeMap::new();
                    for (set, chance) in receivers {
                        for &(more, part) in &targets {
                            *joined.entry(set | more).or_default() += chance * part;
                        }
                    }
                    receivers = joined;
                }
                for (set, chance) in receivers {
                    *next.entry((known | set, set & !known)).or_default() += chance;
                }
            }
            floods = next;
        }
        let mut reached = BTreeMap::new();
        for ((known, _), chance) in floods {
            *reached.entry(known).or_default() += chance;
        }
        reached
    }

    /// The exact probability that a search achieves the required recall. `members` is the number of
    /// nodes, not counting the searching node.
    fn exactly(members: u32, view: u32, plan: &Quality) -> f64 {
        let all = (2 << members) - 1;
        let holders = subsets(all & !ORIGIN, plan.having as u32);
        let needed = needed(plan.having as u32, plan.recall);
        let found = |known: u32| {
            let enough = holders.iter().filter(|&set| (set & known).count_ones() >= needed);
            enough.count() as f64 / holders.len() as f64
        };
        let reached = reached(all, view, plan.ttl, plan.degree.into());
        reached.into_iter().map(|(known, chance)| chance * found(known)).sum()
    }

    fn flags(size: u32, holders: f64, recall: f64, probability: f64) -> QualityFlags {
        QualityFlags {
            recall: Some(recall),
            probability: Some(probability),
            replicated: Some(holders / f64::from(size)),
            size: Some(size),
            loss: None,
        }
    }

    #[test]
    fn a_plan_keeps_its_promise_in_every_small_group() -> Result<()> {
        let settings = Settings::over(20, Ticks(1000));
        for size in 2..=5 {
            for holders in 1..=size {
                for (recall, probability) in [(0.5, 0.6), (0.5, 0.995), (1.0, 0.6), (1.0, 0.995)] {
                    let flags = flags(size, holders.into(), recall, probability);
                    let plan = flags.plan(20, &settings)?.expect("it is wanted");
                    assert_eq!(plan.having, f64::from(holders));
                    let exactly = exactly(size, size, &plan);
                    assert!(plan.probability >= probability, "{size} nodes, {holders} holders");
                    assert!(exactly >= plan.probability, "{size} nodes, {holders}: {exactly}");
                }
            }
        }
        Ok(())
    }

    /// If one of three nodes has a match, a flood to two of them misses it once in three searches.
    #[test]
    fn the_node_that_searches_is_not_one_of_the_size() -> Result<()> {
        let settings = Settings::over(20, Ticks(1000));
        let plan = flags(3, 1.0, 1.0, 0.995).plan(20, &settings)?.expect("it is wanted");
        assert_eq!((plan.ttl, plan.degree), (1, 3));
        let narrow = Quality { degree: 2, ..plan };
        assert!((exactly(3, 3, &narrow) - 2.0 / 3.0).abs() < 1e-12);
        Ok(())
    }

    #[test]
    fn a_share_that_rounds_to_no_node_is_refused() {
        let settings = Settings::over(20, Ticks(1000));
        let refused = flags(3, 0.3, 1.0, 0.9).plan(20, &settings).map(|_| ());
        let error = refused.expect_err("no node has it").to_string();
        assert!(
            error.ends_with("of 3 nodes rounds to 0 nodes; use a larger --replicated"),
            "{error}"
        );
    }
}
