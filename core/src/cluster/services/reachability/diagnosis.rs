//! Explains the losses of a test by as few findings as possible.
//!
//! A *block* is the set of links from one party to another. For each kind of fault, the blocks are tried from
//! the largest to the smallest. A block becomes a finding if its unexplained links have that fault. So a member
//! behind a bad cable yields one finding, and not one for each of its links.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::{Fault, Finding, Link, Party};
use crate::cluster::Member;

/// A block counts as lossy only above this loss rate.
const LEAST_LOSS: f64 = 0.05;

/// The loss rate that any link may have, even if the others lose nothing.
const USUAL_LOSS: f64 = 0.01;

/// Each single link is called lossy by chance with at most this probability, divided by the number of links.
const FALSE_ALARM: f64 = 0.005;

/// A link, as the indices of its sender and its receiver.
type Edge = (usize, usize);

struct Block {
    from: Party,
    to: Party,
    edges: Vec<Edge>,
}

struct Diagnosis<'a> {
    links: &'a [Vec<Option<Link>>],
    explained: BTreeSet<Edge>,
    findings: Vec<Finding>,
}

pub(super) fn explain(members: &[Member], links: &[Vec<Option<Link>>]) -> Vec<Finding> {
    let blocks = blocks(members, links);
    let Some(whole) = blocks.iter().max_by_key(|it| it.edges.len()) else { return Vec::new() };
    let mut diagnosis = Diagnosis { links, explained: BTreeSet::new(), findings: Vec::new() };
    diagnosis.search(&blocks, Diagnosis::blockage);
    let usual = diagnosis.usual_loss(&whole.edges);
    let significance = FALSE_ALARM / whole.edges.len() as f64;
    diagnosis.search(&blocks, |it, edges| it.excess_loss(edges, usual, significance));
    diagnosis.search(&blocks, Diagnosis::black_hole);
    // Loss that all links share is no excess, so it is judged last, against a healthy network.
    diagnosis.search(&blocks[..1], |it, edges| it.excess_loss(edges, USUAL_LOSS, significance));
    diagnosis.findings
}

/// All blocks with a tested link, largest first. Of blocks with the same links, only the most specific remains.
fn blocks(members: &[Member], links: &[Vec<Option<Link>>]) -> Vec<Block> {
    let singles =
        members.iter().enumerate().map(|(index, it)| (Party::Member(it.clone()), [index].into()));
    let zones = BTreeSet::from_iter(members.iter().filter_map(Member::zone));
    let in_zone =
        |zone| (0..members.len()).filter(|it| members[*it].zone() == Some(zone)).collect();
    let zones = zones.into_iter().map(|zone| (Party::Zone(zone.into()), in_zone(zone)));
    let all = (Party::All, (0..members.len()).collect());
    let parties: Vec<(Party, Vec<usize>)> = singles.chain([all]).chain(zones).collect();
    let mut known = BTreeSet::new();
    let mut blocks = Vec::new();
    for (from, senders) in &parties {
        for (to, receivers) in &parties {
            let edges = senders.iter().flat_map(|a| receivers.iter().map(|b| (*a, *b)));
            let edges = Vec::from_iter(edges.filter(|&(a, b)| links[a][b].is_some()));
            // The two directions between two members are better named by those members.
            let is_pair = matches!(edges[..], [(a, b), opposite] if opposite == (b, a));
            if !edges.is_empty() && !is_pair && known.insert(edges.clone()) {
                blocks.push(Block { from: from.clone(), to: to.clone(), edges });
            }
        }
    }
    blocks.sort_by_key(|it| Reverse(it.edges.len()));
    blocks
}

impl Diagnosis<'_> {
    /// `judge` gets the unexplained links of a block, provided that they are most of its links.
    fn search(&mut self, blocks: &[Block], judge: impl Fn(&Self, &[Edge]) -> Option<Fault>) {
        for Block { from, to, edges } in blocks {
            let open = self.unexplained(edges);
            let is_open = 2 * open.len() > edges.len();
            let Some(fault) = is_open.then(|| judge(self, &open)).flatten() else { continue };
            self.explained.extend(&open);
            if matches!(fault, Fault::Separated | Fault::Blocked) {
                // A blocked direction also silences the opposite one, if it has prevented the handshake.
                let opposite = Vec::from_iter(self.silent_opposites(&open));
                self.explained.extend(opposite);
            }
            self.findings.push(Finding { fault, from: from.clone(), to: to.clone() });
        }
    }

    fn blockage(&self, edges: &[Edge]) -> Option<Fault> {
        let is_separated = || self.silent_opposites(edges).count() == edges.len();
        let is_blocked = self.links_of(edges).all(is_silent);
        is_blocked.then(|| if is_separated() { Fault::Separated } else { Fault::Blocked })
    }

    fn excess_loss(&self, edges: &[Edge], usual: f64, significance: f64) -> Option<Fault> {
        let loss = self.loss(edges);
        let mut losses = Vec::from_iter(edges.iter().map(|it| self.loss(&[*it])));
        losses.sort_by(f64::total_cmp);
        // A few bad links must not make their whole block look lossy.
        let is_spread = losses[losses.len() / 4] >= loss / 3.0;
        let sent = self.links_of(edges).map(|it| it.sent).sum();
        let is_excess =
            loss >= LEAST_LOSS.max(2.0 * usual) && chance(sent, loss, usual) < significance;
        (is_spread && is_excess).then(|| Fault::Lossy(libm::round(100.0 * loss) as u8))
    }

    /// All four long probes of a link can also be lost by chance, unless few of its short probes are.
    fn black_hole(&self, edges: &[Edge]) -> Option<Fault> {
        let drops_long = self.links_of(edges).all(|it| it.long_received == 0);
        (drops_long && self.loss(edges) < 0.15).then_some(Fault::LongDatagramsLost)
    }

    /// The loss rate of the unexplained links, without the links of the worst member.
    fn usual_loss(&self, all: &[Edge]) -> f64 {
        let open = self.unexplained(all);
        let without = |member| {
            Vec::from_iter(open.iter().copied().filter(|&(a, b)| a != member && b != member))
        };
        let least =
            (0..self.links.len()).map(|member| self.loss(&without(member))).fold(1.0, f64::min);
        least.max(USUAL_LOSS)
    }

    fn loss(&self, edges: &[Edge]) -> f64 {
        let sent: u32 = self.links_of(edges).map(|it| it.sent).sum();
        let received: u32 = self.links_of(edges).map(|it| it.received).sum();
        f64::from(sent - received) / f64::from(sent.max(1))
    }

    fn unexplained(&self, edges: &[Edge]) -> Vec<Edge> {
        edges.iter().copied().filter(|it| !self.explained.contains(it)).collect()
    }

    fn silent_opposites(&self, edges: &[Edge]) -> impl Iterator<Item = Edge> {
        edges.iter().map(|&(a, b)| (b, a)).filter(|&(a, b)| self.links[a][b].is_some_and(is_silent))
    }

    fn links_of(&self, edges: &[Edge]) -> impl Iterator<Item = Link> {
        edges.iter().filter_map(|&(from, to)| self.links[from][to])
    }
}

fn is_silent(link: Link) -> bool {
    link.received + link.long_received == 0
}

/// An upper bound on the probability that this share of `sent` probes is lost, if each is lost with the smaller
/// probability `usual` (the Chernoff bound).
fn chance(sent: u32, share: f64, usual: f64) -> f64 {
    let term = |p: f64, q: f64| if p > 0.0 { p * libm::log(p / q) } else { 0.0 };
    libm::exp(-f64::from(sent) * (term(share, usual) + term(1.0 - share, 1.0 - usual)))
}
