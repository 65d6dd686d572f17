//! The expected number of nodes that a search flood reaches in each hop.
//!
//! A node is *asked* when it first receives the query. While a flood of degree `d` reaches only new
//! nodes, it reaches `d` in the first hop, and `d - 1` times as many in each further hop; see
//! [tree]. In a finite cluster it increasingly reaches nodes that were asked before. [`Flood`]
//! takes this into account by a recursion on expected numbers (*mean field*). In each hop, the
//! newly asked nodes forward the query. A remaining node is *missed* if none of these messages
//! reaches it. The probability of a miss depends on the *views*, the nodes' sets of neighbours:
//!
//! - [One-way](Links::OneWay) views are independent. If each of `f` senders picks a given node with
//!   probability `c`, all of them miss it with probability `(1 - c)^f`.
//! - With [symmetric](Links::Symmetric) views, picture each node with `view` half-links, or *ends*,
//!   which are paired at random to form links (the configuration model). An end is *free* until a
//!   message is sent over its link, even if that message is lost. Suppose that `p` ends are free in
//!   total, and messages leave through `m` of them. Each free end is then the target of a message
//!   with probability `m / p`. Now take a node that has not been asked. Lost messages may have used
//!   some of its ends, so let `q` be the probability that a given end is still free. The node is
//!   missed with probability `(1 - (1 - loss) q m / p)^view`.
//!
//! A node may receive the query from several neighbours. When it forwards the query, it skips only
//! the first of them, so it may send over links that are no longer free.
//!
//! A lost message reaches no node. The recursion is our own derivation. The formula in `tree` is
//! known as the *horizon* of a Gnutella search.
//!
//! Assumptions: views are uniform, and do not change during the flood; losses are independent; no
//! node refuses a query. Each hop is computed from the expected result of the previous hop. A
//! single flood can deviate widely from this expectation if the cluster is small, or if one of the
//! first messages is lost. [`recall`](super::recall) takes this into account.

use rumormill_contract::MAX_FANOUT;

/// A flood in a cluster, as [`Search`](crate::protocols::search::Search) sends it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Flood {
    /// The number of nodes, at least 3.
    pub size: u32,
    /// The number of neighbours of each node, from 1 to all others.
    pub view: u32,
    /// Whether neighbours are mutual.
    pub links: Links,
    /// The number of neighbours to which a node forwards the query, from 1 to [`MAX_FANOUT`]. A
    /// node with fewer neighbours forwards to all of them. No node sends the query back to its
    /// sender.
    pub degree: u32,
    /// The probability that a message is lost, from 0 to 1.
    pub loss: f64,
}

/// Whether neighbours are mutual.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Links {
    /// Neighbours are mutual: the views form a random regular graph.
    Symmetric,
    /// Neighbours need not be mutual: each view is drawn uniformly from all other nodes.
    OneWay,
}

/// The error for invalid parameters of a flood.
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// Too few nodes.
    #[error("a flood needs at least 3 nodes, not {0}")]
    Size(u32),
    /// The view is empty, or larger than the rest of the cluster.
    #[error("the view size must be at least 1 and below the cluster size {size}, not {view}")]
    View {
        /// The number of nodes.
        size: u32,
        /// The size of the view.
        view: u32,
    },
    /// The degree is 0 or too large.
    #[error("the degree of a flood must be 1 to {MAX_FANOUT}, not {0}")]
    Degree(u32),
    /// The loss rate is not between 0 and 1.
    #[error("the loss rate must be between 0 and 1, not {0}")]
    Loss(f64),
}

/// The expected cost and gain of one hop.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Hop {
    /// The number of messages, including lost ones.
    pub messages: f64,
    /// The number of nodes that receive the query for the first time.
    pub asked: f64,
}

/// The number of nodes within `ttl` hops, assuming that no node is reached twice.
///
/// Hop `i` reaches `degree (degree - 1)^(i - 1)` nodes. The sum saturates at `u64::MAX`.
#[must_use]
pub fn tree(degree: u32, ttl: u8) -> u64 {
    let mut hop = u64::from(degree);
    let mut reached = 0_u64;
    for _ in 0..ttl {
        reached = reached.saturating_add(hop);
        hop = hop.saturating_mul(u64::from(degree).saturating_sub(1));
    }
    reached
}

impl Flood {
    /// Returns an endless iterator over the expected cost and gain of each hop.
    ///
    /// # Errors
    /// If a parameter of the flood is out of range.
    pub fn hops(&self) -> Result<impl Iterator<Item = Hop> + use<>, Refused> {
        self.check()?;
        let sender = Sender {
            messages: self.copies().into(),
            each: f64::from(self.copies()) / self.others(),
            part: f64::from(self.copies()) / f64::from(self.view),
        };
        let ends = Ends { free: 1.0, of_senders: self.view.into(), of_others: 0.0 };
        Ok(Spread { flood: *self, left: self.others(), senders: 1.0, sender, ends })
    }

    /// The expected number of nodes that are asked within `ttl` hops, without the origin.
    ///
    /// # Errors
    /// If a parameter of the flood is out of range.
    pub fn asked(&self, ttl: u8) -> Result<f64, Refused> {
        Ok(self.hops()?.take(ttl.into()).map(|hop| hop.asked).sum())
    }

    /// The expected number of queries within `ttl` hops, including lost ones. Replies are not
    /// counted.
    ///
    /// # Errors
    /// If a parameter of the flood is out of range.
    pub fn messages(&self, ttl: u8) -> Result<f64, Refused> {
        Ok(self.hops()?.take(ttl.into()).map(|hop| hop.messages).sum())
    }

    pub(super) fn check(&self) -> Result<(), Refused> {
        let &Self { size, view, degree, loss, .. } = self;
        if size < 3 {
            return Err(Refused::Size(size));
        }
        if view == 0 || view >= size {
            return Err(Refused::View { size, view });
        }
        if degree == 0 || degree as usize > MAX_FANOUT {
            return Err(Refused::Degree(degree));
        }
        if !(0.0..=1.0).contains(&loss) {
            return Err(Refused::Loss(loss));
        }
        Ok(())
    }

    /// The number of nodes besides the origin.
    pub(super) fn others(&self) -> f64 {
        f64::from(self.size) - 1.0
    }

    /// To how many neighbours the origin sends.
    pub(super) fn copies(&self) -> u32 {
        self.degree.min(self.view)
    }

    fn arrives(&self) -> f64 {
        1.0 - self.loss
    }

    /// Describes a typical node that forwards the query. The node skips the peer from which it got
    /// the query. With symmetric links that peer is always in its view, and with one-way links only
    /// sometimes.
    fn sender(&self) -> Sender {
        let others = f64::from(self.view - 1);
        let messages = f64::from(self.degree).min(others);
        let but_one = self.others() - 1.0;
        if self.links == Links::Symmetric || self.degree < self.view {
            return Sender { messages, each: messages / but_one, part: share(messages, others) };
        }
        let each = f64::from(self.view) / self.others();
        Sender { messages: each * but_one, each, part: 1.0 }
    }
}

/// A node that sends the query.
#[derive(Clone, Copy)]
struct Sender {
    /// The number of its messages.
    messages: f64,
    /// The probability that it sends to a given other node.
    each: f64,
    /// The probability that it sends to a given neighbour, other than the previous sender.
    part: f64,
}

/// The state of a flood.
struct Spread {
    flood: Flood,
    /// How many nodes have not been asked.
    left: f64,
    /// How many nodes send in the next hop.
    senders: f64,
    /// A typical sender of the next hop.
    sender: Sender,
    ends: Ends,
}

impl Iterator for Spread {
    type Item = Hop;

    fn next(&mut self) -> Option<Hop> {
        let Self { flood, left, senders, sender, .. } = *self;
        let missed = match flood.links {
            Links::OneWay => libm::exp(senders * libm::log1p(-(flood.arrives() * sender.each))),
            Links::Symmetric => self.ends.hop(&flood, left, sender),
        };
        let asked = left * (1.0 - missed);
        self.left = left - asked;
        self.senders = asked;
        self.sender = flood.sender();
        Some(Hop { messages: senders * sender.messages, asked })
    }
}

/// Counts the *free* ends of symmetric links. A link has an end at each of its two nodes, and both
/// are free until a message crosses the link.
struct Ends {
    /// The share of free ends at nodes that have not been asked.
    free: f64,
    /// The number of free ends at the next senders.
    of_senders: f64,
    /// The number of free ends at nodes that have sent.
    of_others: f64,
}

impl Ends {
    /// Computes the next hop. Returns the probability that a node that has not been asked is
    /// missed.
    fn hop(&mut self, flood: &Flood, left: f64, sender: Sender) -> f64 {
        let view = f64::from(flood.view);
        let sent_over = self.of_senders * sender.part;
        let of_left = left * view * self.free;
        let reached = share(sent_over, of_left + self.of_senders + self.of_others);
        let still_free = self.free * (1.0 - reached);
        let spared = 1.0 - flood.arrives() * self.free * reached;
        let missed = libm::pow(spared, view);
        self.free = share(still_free, spared);
        self.of_others = (self.of_others + self.of_senders - sent_over) * (1.0 - reached);
        self.of_senders = left * view * (still_free - missed * self.free);
        missed
    }
}

/// `part / whole`, at most 1; 0 if both are 0.
fn share(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { (part / whole).min(1.0) } else { 0.0 }
}
