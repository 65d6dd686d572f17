//! Plans the TTL and the degree of a search flood for a required recall.
//!
//! A *holder* is a node that has what is searched for, and a *hit* is its reply to the *origin* of
//! the search. The *recall* is the share of the holders that the origin finds. A typical
//! requirement is: "Find at least nine tenths of the holders, with a probability of 0.99, if one
//! node in a hundred is a holder." [`plan`] chooses the TTL and the degree (fanout) that meet it
//! with the fewest messages. [`Search`](crate::protocols::search::Search) floods with these
//! parameters.
//!
//! Three things may go wrong:
//! - **The flood reaches too few nodes.** A node is *asked* when the query reaches it. In a large
//!   cluster, the number of asked nodes is close to its [expectation](super::horizon). The first
//!   hops vary more, however, and all later hops depend on them. So a plan counts only a lower
//!   bound for each hop, which holds with high probability. These bounds can fail too, so the plan
//!   spends a [tenth](SPREAD) of the allowed failure probability on them.
//! - **Too few holders are asked.** The holders are spread uniformly over all nodes but the origin,
//!   so the number of asked holders is hypergeometric.
//! - **Hits are lost.** From a distance of `h` hops a hit arrives with probability `(1 - loss)^h`.
//!   The plan averages this probability over the asked nodes. It then assumes that each hit arrives
//!   independently, with the average probability. (The true number of hits varies a little less,
//!   because the holders' distances are drawn without replacement.)
//!
//! Two lower bounds are computed for each hop, and the greater is used. Both use Chernoff's bound
//! `P(X <= a) <= exp(-n KL(a/n, p))`, where `X` counts the successes in `n` trials of probability
//! `p`, and `KL` is the Kullback-Leibler divergence:
//! - Here a trial is one message. Each sender sends `degree` messages, one after the other. A
//!   message is wasted if it is lost, or if its target already has the query. Let `known` be the
//!   number of nodes that have the query from an earlier hop, or from another sender in this hop.
//!   The probability of waste is then at most `loss + (1 - loss) known / (size - degree)`. This
//!   bound is sharp while few nodes have been asked.
//! - Here a trial is one node that has not been asked yet. Each such node is reached with the same
//!   probability. The trials are not independent, since a message that reaches one node cannot
//!   reach another. But they are negatively associated (Joag-Dev, Proschan 1983), which is enough
//!   for Chernoff's bound. This bound is sharp when most nodes have been asked.
//!
//! This analysis is our own derivation. It assumes the following:
//!
//! - Each node's set of neighbours, its *view*, is uniformly random and
//!   [one-way](super::horizon::Links), and does not change during the search.
//! - Losses are independent.
//! - No node refuses a query, and no limit on hits or results is reached.
//!
//! The views that CYCLON maintains come close to these assumptions. Their in-degrees are more even,
//! so real floods reach slightly more nodes.

use rumormill_contract::reach;

use super::horizon::{Flood, Links, Refused};

/// The share of the allowed failure probability that is reserved for floods that reach too few
/// nodes.
///
/// The bounds depend only on the logarithm of this share, so a greater share would gain little.
pub const SPREAD: f64 = 0.1;

/// The recall that a search must achieve, and with which probability.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct RequiredRecall {
    /// The share of the holders that the origin must find, above 0 and up to 1.
    pub recall: f64,
    /// The minimum probability of achieving this recall, above 0 and below 1.
    pub probability: f64,
    /// The share of holders among all nodes. Their number is rounded; the origin is not one of
    /// them.
    pub replicated: f64,
}

impl RequiredRecall {
    /// Converts a delivery requirement: its share becomes the recall, and its confidence the
    /// probability. The timeout is ignored.
    #[must_use]
    pub fn of_holders(required: &reach::DeliveryRequirement, replicated: f64) -> Self {
        Self { recall: required.share, probability: 1.0 - required.doubt, replicated }
    }
}

/// The cluster that is searched.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Overlay {
    /// The number of nodes, at least 3.
    pub size: u32,
    /// The number of neighbours of each node, from 1 to all others.
    pub view: u32,
    /// The probability that a message is lost, from 0 to 1.
    pub loss: f64,
}

/// The limits of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The maximum TTL, in hops.
    pub ttl: u8,
    /// The maximum number of neighbours to which a query is forwarded. It is also limited by the
    /// view and by [`MAX_FANOUT`](rumormill_contract::MAX_FANOUT).
    pub degree: u8,
}

/// A flood that reaches the goal, and its expected cost.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Plan {
    /// The number of hops.
    pub ttl: u8,
    /// To how many neighbours each node forwards the query.
    pub degree: u8,
    /// A lower bound on the probability of achieving the required recall.
    pub probability: f64,
    /// The expected share of holders that the origin finds.
    pub recall: f64,
    /// The expected number of nodes that are asked.
    pub asked: f64,
    /// The expected number of queries, including lost ones.
    pub queries: f64,
    /// The expected number of messages with hits. A hit counts at each of its hops.
    pub hits: f64,
}

/// The error of [`plan`].
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Infeasible {
    /// The overlay is invalid.
    #[error(transparent)]
    Refused(#[from] Refused),
    /// The recall, the probability or the share of holders is out of range.
    #[error(
        "the recall must be above 0 and at most 1, the probability above 0 and below 1, and the share of \
         holders from 0 to 1"
    )]
    Wanted,
    /// The number of holders is rounded to 0.
    #[error("a share of {replicated} of {size} nodes rounds to 0 holders; use a larger share")]
    NobodyHasIt {
        /// The number of nodes.
        size: u32,
        /// The share of holders.
        replicated: f64,
    },
    /// The limits are too narrow.
    #[error(
        "within the limits, the best probability is {best:.3}; allow more hops or a higher degree, or ask \
         for less"
    )]
    Limits {
        /// The greatest probability within the limits.
        best: f64,
    },
}

impl Plan {
    /// The expected number of all messages.
    #[must_use]
    pub fn messages(&self) -> f64 {
        self.queries + self.hits
    }
}

/// The flood that reaches the goal with the fewest expected messages.
///
/// # Errors
/// If no flood within the limits reaches the goal, there is no holder, or the overlay is invalid.
pub fn plan(
    required: RequiredRecall,
    overlay: Overlay,
    limits: Limits,
) -> Result<Plan, Infeasible> {
    let task = Task::new(required, overlay, limits)?;
    let widest = limits.degree.min(rumormill_contract::MAX_FANOUT as u8);
    let widest = u32::from(widest).min(overlay.view) as u8;
    let mut best = 0.0;
    let mut cheapest: Option<Plan> = None;
    for degree in 1..=widest {
        match task.shortest(degree) {
            Ok(plan) => {
                let is_cheaper = |other: &Plan| plan.messages() < other.messages();
                if cheapest.as_ref().is_none_or(is_cheaper) {
                    cheapest = Some(plan);
                }
            }
            Err(probability) => best = f64::max(best, probability),
        }
    }
    cheapest.ok_or(Infeasible::Limits { best })
}

/// The goal and the cluster of a plan.
struct Task {
    required: RequiredRecall,
    overlay: Overlay,
    limits: Limits,
    /// The number of holders.
    holders: u32,
    /// How many holders the origin must find.
    needed: u32,
}

impl Task {
    fn new(required: RequiredRecall, overlay: Overlay, limits: Limits) -> Result<Self, Infeasible> {
        let RequiredRecall { recall, probability, replicated } = required;
        let is_positive = recall > 0.0 && probability > 0.0;
        let is_possible = recall <= 1.0 && probability < 1.0 && (0.0..=1.0).contains(&replicated);
        if !is_positive || !is_possible {
            return Err(Infeasible::Wanted);
        }
        let Overlay { size, .. } = overlay;
        let holders = holders(size, replicated);
        if holders == 0 {
            return Err(Infeasible::NobodyHasIt { size, replicated });
        }
        let task = Self { required, overlay, limits, holders, needed: needed(holders, recall) };
        task.flood(1).check()?;
        Ok(task)
    }

    fn flood(&self, degree: u8) -> Flood {
        let Overlay { size, view, loss } = self.overlay;
        Flood { size, view, links: Links::OneWay, degree: degree.into(), loss }
    }

    /// The probability that the lower bounds of the flood may fail.
    fn spread(&self) -> f64 {
        SPREAD * (1.0 - self.required.probability)
    }

    /// Returns the plan with the smallest TTL that reaches the goal at this degree. If no allowed
    /// TTL suffices, the error is the best probability of success among them.
    fn shortest(&self, degree: u8) -> Result<Plan, f64> {
        let flood = self.flood(degree);
        let bounds = LowerBounds::new(flood, self.spread()).take(self.limits.ttl.into());
        let mut hits = Hits::new(flood);
        let mut best = 0.0;
        for (ttl, asked) in (1..).zip(bounds) {
            hits.add(asked);
            let found = hits.of_at_least(self.needed, self.holders) - self.spread();
            best = f64::max(best, found);
            if found >= self.required.probability {
                return Ok(self.expected(flood, ttl, found));
            }
        }
        Err(best)
    }

    /// The expected cost of a flood that reaches the goal with this probability.
    fn expected(&self, flood: Flood, ttl: u8, probability: f64) -> Plan {
        let others = flood.others();
        let arrives = 1.0 - flood.loss;
        let mut back = 1.0;
        let mut sent = 0.0;
        let degree = flood.degree as u8;
        let none =
            Plan { ttl, degree, probability, recall: 0.0, asked: 0.0, queries: 0.0, hits: 0.0 };
        let hops = flood.hops().into_iter().flatten().take(ttl.into());
        hops.fold(none, |plan, hop| {
            let share = hop.asked / others;
            sent += back;
            back *= arrives;
            Plan {
                recall: plan.recall + share * back,
                asked: plan.asked + hop.asked,
                queries: plan.queries + hop.messages,
                hits: plan.hits + f64::from(self.holders) * share * sent,
                ..plan
            }
        })
    }
}

/// The number of holders. The origin is not one of them.
#[must_use]
pub fn holders(size: u32, replicated: f64) -> u32 {
    let rounded = libm::round(replicated * f64::from(size)) as u32;
    rounded.min(size.saturating_sub(1))
}

/// The number of holders that a search must find to achieve `recall`, rounded up.
#[must_use]
pub fn needed(holders: u32, recall: f64) -> u32 {
    // A share such as 0.9 is not exact in `f64`. Without this tolerance, `ceil` could round an
    // intended whole number up to the next one.
    const ROUNDING: f64 = 1e-9;
    libm::ceil(recall * f64::from(holders) - ROUNDING) as u32
}

/// A lower bound for the number of nodes that are asked in each hop. The bound of hop `h` fails
/// with a probability of at most `spread / (h (h + 1))`. These terms add up to `spread`.
struct LowerBounds {
    flood: Flood,
    /// The allowed probability that the bound of any hop fails.
    spread: f64,
    /// The number of the last hop.
    hops: f64,
    /// How many nodes were asked, including the origin.
    asked: f64,
    /// The number of nodes that send in the next hop. Each sends `copies` messages.
    senders: f64,
    copies: f64,
}

impl LowerBounds {
    fn new(flood: Flood, spread: f64) -> Self {
        let copies = flood.copies().into();
        Self { flood, spread, hops: 0.0, asked: 1.0, senders: 1.0, copies }
    }
}

impl Iterator for LowerBounds {
    type Item = f64;

    fn next(&mut self) -> Option<f64> {
        let Flood { size, view, degree, loss, .. } = self.flood;
        let size = f64::from(size);
        let arrives = 1.0 - loss;
        self.hops += 1.0;
        let nats = libm::log(self.hops * (self.hops + 1.0) / self.spread);
        let messages = self.senders * self.copies;
        let known = (self.asked - 1.0 + messages - self.copies) / (size - self.copies);
        let of_messages = lower_bound(messages, arrives * (1.0 - known.min(1.0)), nats);
        let chance = arrives * self.copies / self.flood.others();
        let reached = 1.0 - libm::exp(self.senders * libm::log1p(-chance));
        let of_others = lower_bound(size - self.asked, reached, nats);
        let asked = of_messages.max(of_others);
        self.asked += asked;
        // A node does not send the query back, which may rule out one of its neighbours.
        self.senders = asked;
        self.copies = degree.min(view - 1).into();
        Some(asked)
    }
}

/// Returns a Chernoff lower bound on the number of successes in `trials` trials, each of which
/// succeeds with probability `chance`. The bound fails with a probability of at most `exp(-nats)`.
fn lower_bound(trials: f64, chance: f64, nats: f64) -> f64 {
    let is_sure = |successes: f64| {
        let fewer = (successes - 1.0) / trials;
        fewer < chance && trials * divergence(fewer, chance) >= nats
    };
    let mut sure = 0.0;
    let mut unsure = trials + 1.0;
    while unsure - sure > 1.0 {
        let middle = libm::floor((sure + unsure) / 2.0);
        if is_sure(middle) { sure = middle } else { unsure = middle }
    }
    sure
}

/// The Kullback-Leibler divergence between two Bernoulli distributions.
fn divergence(coin: f64, other: f64) -> f64 {
    let part = |one: f64, other: f64| if one > 0.0 { one * libm::log(one / other) } else { 0.0 };
    part(coin, other) + part(1.0 - coin, 1.0 - other)
}

/// How many hits the origin receives.
struct Hits {
    flood: Flood,
    /// The number of nodes that are asked.
    asked: f64,
    /// The expected number of hits that would reach the origin if every asked node sent one.
    expected: f64,
    /// The probability that a hit from the last hop arrives.
    back: f64,
}

impl Hits {
    fn new(flood: Flood) -> Self {
        Self { flood, asked: 0.0, expected: 0.0, back: 1.0 }
    }

    /// Adds the nodes that are asked in the next hop.
    fn add(&mut self, asked: f64) {
        self.back *= 1.0 - self.flood.loss;
        self.asked += asked;
        self.expected += asked * self.back;
    }

    /// The probability that the origin finds at least `needed` of the holders.
    fn of_at_least(&self, needed: u32, holders: u32) -> f64 {
        if self.expected == 0.0 {
            return 0.0;
        }
        let others = self.flood.others();
        let asked = self.asked;
        let drawn = Drawn { of: others, special: asked, drawn: holders.into() };
        let arrive = at_least(needed, self.expected / asked);
        let both = (needed..=holders).zip(arrive);
        let sum: f64 = both.map(|(hits, enough)| drawn.exactly(hits.into()) * enough).sum();
        sum.min(1.0)
    }
}

/// A draw of `drawn` elements without replacement. The set has `of` elements, of which `special`
/// are marked.
struct Drawn {
    of: f64,
    special: f64,
    drawn: f64,
}

impl Drawn {
    /// The probability of this number of special elements: the hypergeometric distribution.
    fn exactly(&self, hits: f64) -> f64 {
        let &Self { of, special, drawn } = self;
        let plain = of - special;
        let misses = drawn - hits;
        if hits > special || misses > plain {
            return 0.0;
        }
        libm::exp(ln_subsets(special, hits) + ln_subsets(plain, misses) - ln_subsets(of, drawn))
    }
}

/// The logarithm of the number of subsets of this size.
pub(super) fn ln_subsets(of: f64, size: f64) -> f64 {
    let factorial = |number: f64| libm::lgamma(number + 1.0);
    factorial(of) - factorial(size) - factorial(of - size)
}

/// Yields the probability of at least `needed` successes in `n` independent trials, for `n =
/// needed`, `needed + 1`, and so on. `needed` must be at least 1.
///
/// Each step adds the probability that exactly one success was missing and the new trial succeeds.
/// `one_missing` is kept as a logarithm, since it could otherwise underflow in the first steps.
fn at_least(needed: u32, chance: f64) -> impl Iterator<Item = f64> {
    let missing = f64::from(needed - 1);
    let mut trials = missing;
    let mut one_missing = missing * libm::log(chance);
    let mut enough = 0.0;
    core::iter::from_fn(move || {
        enough += chance * libm::exp(one_missing);
        trials += 1.0;
        one_missing += libm::log(trials / (trials - missing)) + libm::log1p(-chance);
        Some(f64::min(enough, 1.0))
    })
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// The bound is safe for the binomial distribution, and close to it.
    #[test]
    fn a_lower_bound_fails_with_at_most_its_probability() {
        for (trials, chance, nats) in
            [(7, 0.9, 7.0), (40, 0.5, 5.0), (300, 0.02, 5.0), (9, 0.1, 3.0)]
        {
            let fewer_than = |number: f64| {
                let exactly = |hits: u32| {
                    let (hits, trials) = (f64::from(hits), f64::from(trials));
                    let logarithm = ln_subsets(trials, hits) + hits * libm::log(chance);
                    libm::exp(logarithm + (trials - hits) * libm::log1p(-chance))
                };
                (0..number as u32).map(exactly).sum::<f64>()
            };
            let sure = lower_bound(trials.into(), chance, nats);
            assert!(fewer_than(sure) <= libm::exp(-nats), "{trials}, {chance}: {sure}");
            assert!(fewer_than(sure + 3.0) > libm::exp(-nats), "{trials}, {chance}: {sure}");
        }
        assert_eq!((lower_bound(7.0, 1.0, 9.0), lower_bound(7.0, 0.0, 9.0)), (7.0, 0.0));
    }

    #[test]
    fn a_search_can_be_wanted_like_any_reach() {
        let required =
            reach::DeliveryRequirement { share: 0.9, doubt: 0.25, within: Default::default() };
        let same = RequiredRecall { recall: 0.9, probability: 0.75, replicated: 0.1 };
        assert_eq!(RequiredRecall::of_holders(&required, 0.1), same);
    }

    /// Draws three of ten elements, four of which are special.
    #[test]
    fn subset_probabilities_match_hand_computed_values() {
        let drawn = Drawn { of: 10.0, special: 4.0, drawn: 3.0 };
        let by_hand = [1.0 / 6.0, 0.5, 0.3, 1.0 / 30.0, 0.0];
        for (hits, expected) in (0..).zip(by_hand) {
            assert!((drawn.exactly(f64::from(hits)) - expected).abs() < 1e-12, "{hits}");
        }
        let all = Drawn { of: 4.0, special: 3.0, drawn: 4.0 };
        assert!((all.exactly(3.0) - 1.0).abs() < 1e-12 && all.exactly(2.0) == 0.0);
    }

    #[test]
    fn probabilities_of_enough_successes_match_hand_computed_values() {
        let of = |needed, chance| at_least(needed, chance).take(3).collect::<Vec<_>>();
        let near = |ours: Vec<f64>, by_hand: [f64; 3]| {
            assert!(ours.iter().zip(by_hand).all(|(a, b)| (a - b).abs() < 1e-12), "{ours:?}");
        };
        near(of(1, 0.5), [0.5, 0.75, 0.875]);
        near(of(2, 0.5), [0.25, 0.5, 0.6875]);
        near(of(2, 1.0), [1.0, 1.0, 1.0]);
        let late = at_least(10_000, 0.9).nth(1500).expect("for ever");
        assert!(late > 0.99, "{late}, of 11,500 where 10,350 succeed on average");
    }
}
