//! Joining a partial-view overlay: the join of CYCLON (Voulgaris, Gavidia, van Steen 2005).
//!
//! In a partial-view overlay, each node knows only a few neighbours, its *view*. A joining node
//! starts random walks from its *seed*, a configured address. The node at the end of each walk
//! *adopts* the joining node: the adopter replaces one of its neighbours with the joining node, and
//! hands over the replaced neighbour.
//!
//! ```text
//! when a walk finds the node `adopter`:
//!     send ADOPT to adopter
//! on ADOPT from `newcomer`:
//!     replaced ← a random neighbour
//!     removeNeighbor(replaced); addNeighbor(newcomer)
//!     send ADOPTED(replaced) to newcomer
//! on ADOPTED(replaced):
//!     addNeighbor(replaced)
//! ```
//!
//! Each adoption adds one link to the joining node. The number of links to every other node stays
//! the same: the replaced neighbour loses one from the adopter, and gains one from the joining
//! node.
//!
//! Differences from the published join:
//! - The joining node starts the walks and sends the ADOPT requests itself. The seed has no extra
//!   work.
//! - An adopter removes no neighbour if it has a free slot, or already knows the joining node. It
//!   still names a neighbour in its reply. This fills the views while the cluster is small.
//! - If an ADOPTED reply is lost, the link to the replaced neighbour is lost too. The joining node
//!   then asks other nodes.

use alloc::vec::Vec;

use rumormill_contract::{Context, Peer, Protocol, Ticks, as_set, wire_by_serde};
use serde::{Deserialize, Serialize};

/// CYCLON's join protocol: requests adoption, and adopts joining nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias = "join")]
pub struct Adoption<P: Peer> {
    settings: Settings,
    #[serde(serialize_with = "as_set")]
    asked: Vec<Asked<P>>,
}

/// The timeout and limits of adoption requests.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The length of a period.
    pub period: Ticks,
    /// The reply timeout, in periods; at least 1.
    pub patience: u8,
    /// The maximum number of outstanding requests.
    pub asked: u8,
}

/// An outstanding request, with its age in periods.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Asked<P: Peer> {
    peer: P,
    periods: u8,
}

/// The messages between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Asks the receiver to add the sender to its view.
    Adopt,
    /// The sender has adopted the receiver.
    Adopted {
        /// A neighbour of the sender, which the receiver should add to its own view. `None` if the
        /// sender has no neighbour to offer.
        instead: Option<P>,
    },
}

wire_by_serde!(<P> Message<P>);

/// Requests adoption from the given node, which a walk has found.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Request<P: Peer>(pub P);

/// The notices of this layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// A node has replied with this neighbour.
    Found(P),
    /// The request has yielded no neighbour. For example, the walk ended at the local node, or the
    /// adopter had no neighbour to offer or did not reply.
    NotFound,
    /// A message was rejected.
    Refused {
        /// The sender.
        from: P,
        /// The reason.
        refusal: Refusal,
    },
}

/// Why a message is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The sender was not asked for adoption.
    #[error("this process did not ask it for adoption")]
    Unasked,
    /// The sender claims to be the local node, or an earlier process at the local address.
    #[error("it speaks in the name of this process")]
    Oneself,
    /// The view has a capacity of 0.
    #[error("the view has no room")]
    NoRoom,
    /// The sender has restarted since it sent the message: a newer process is known at its address.
    #[error("a later life of the sender is known")]
    EarlierLife,
    /// The offered neighbour does not identify a process: it is a bare address, or its address is
    /// unusable.
    #[error("the neighbour that it gives is no process")]
    NamesNobody,
}

/// The periodic timer. Armed while a reply is outstanding.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

impl<P: Peer> Protocol<P> for Adoption<P> {
    type Message = Message<P>;
    type Timer = Period;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, Request(found): Request<P>) {
        let is_asked = self.asked.iter().any(|asked| asked.peer == found);
        let is_full = self.asked.len() >= usize::from(self.settings.asked);
        if context.neighborhood().is_oneself(&found) || is_asked || is_full {
            return context.notify(Notice::NotFound);
        }
        if self.asked.is_empty() {
            context.set_timer(self.settings.period, Period);
        }
        self.asked.push(Asked { peer: found, periods: 0 });
        context.send(Message::Adopt, &[found]);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let handled = match message {
            Message::Adopt => adopt(context, from),
            Message::Adopted { instead } => self.on_adopted(context, from, instead),
        };
        if let Err(refusal) = handled {
            context.notify(Notice::Refused { from, refusal });
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        self.asked.retain_mut(|asked| {
            let answer_may_come = asked.periods < self.settings.patience;
            if answer_may_come {
                asked.periods += 1;
            } else {
                context.notify(Notice::NotFound);
            }
            answer_may_come
        });
        if !self.asked.is_empty() {
            context.set_timer(self.settings.period, Period);
        }
    }
}

impl<P: Peer> Adoption<P> {
    /// Creates the protocol with no outstanding requests.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, asked: Vec::new() }
    }

    /// The number of outstanding requests.
    #[must_use]
    pub fn asked(&self) -> usize {
        self.asked.len()
    }

    fn on_adopted(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        instead: Option<P>,
    ) -> Result<(), Refusal> {
        let index = self.asked.iter().position(|asked| from.answers_for(&asked.peer));
        self.asked.remove(index.ok_or(Refusal::Unasked)?);
        if self.asked.is_empty() {
            context.cancel_timer(Period);
        }
        let named = instead.filter(|peer| !peer.names_no_process());
        context.notify(named.map_or(Notice::NotFound, Notice::Found));
        if named == instead { Ok(()) } else { Err(Refusal::NamesNobody) }
    }
}

/// Replaces a neighbour with the joining node, and sends that neighbour to it.
fn adopt<P: Peer>(context: &mut Context<'_, P, Adoption<P>>, newcomer: P) -> Result<(), Refusal> {
    let view = context.neighborhood();
    if view.is_oneself(&newcomer) {
        return Err(Refusal::Oneself);
    }
    if view.knows_later(&newcomer) {
        return Err(Refusal::EarlierLife);
    }
    let is_known = view.knows(&newcomer);
    let is_full = view.room() == 0;
    let may_go = |peer: &P| !peer.answers_for(&newcomer) && !peer.is_contact();
    let others: Vec<P> = view.peers().iter().copied().filter(may_go).collect();
    let instead = context.choose(&others, 1).first().copied();
    if !is_known {
        if let Some(given) = instead.filter(|_| is_full) {
            context.remove_neighbor(given);
        }
        if context.add_neighbor(newcomer).is_err() {
            return Err(Refusal::NoRoom);
        }
    }
    context.send(Message::Adopted { instead }, &[newcomer]);
    Ok(())
}
