//! Algorithm 5 (Rényi-Erdős broadcast) of "The Art of Programming Gossip-based Systems",
//! transcribed literally.
//!
//! A process forwards each new message once, to `log(N)` random neighbours. `N` is the cluster
//! size.
//!
//! ```text
//! 1: addMsgHandler(RENYI-ERDOS, Renyi-Erdos)
//! 2: Received ← ∅
//! 3: N ← ApproximateSystemSize()
//!
//! 4: function Renyi-Erdos(n, msg)               ▷ Receive msg from n
//! 5:   if msg ∉ Received then
//! 6:     send(RENYI-ERDOS, msg) to GetNeighbors(log(N))
//! 7:     Received ← Received ∪ {msg}
//! 8:   end if
//! 9: end function
//! ```
//!
//! Where the listing has several readings:
//! - `log(N)` must be a whole number, since it counts neighbours. The paper gives neither the
//!   logarithm's base nor its rounding, so both are settings ([`Base`], [`Rounding`]).
//! - `ApproximateSystemSize()` returns the right size. It is called once, at the start
//!   ([`Settings::size`]).
//! - The paper does not say how a broadcast starts. Here the sender passes the message to its own
//!   handler.
//! - The paper does not say when a message is delivered. Here it counts as delivered once it is in
//!   `Received`.

use rumormill_contract::{Context, Never, Peer, Protocol, as_set};
use serde::{Deserialize, Serialize};

/// Rényi-Erdős broadcast, as printed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct RenyiErdos {
    settings: Settings,
    #[serde(serialize_with = "as_set")]
    received: Vec<Message>,
}

/// The parameters that the paper leaves open.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The cluster size when the process starts: `N`.
    pub size: u32,
    /// The base of the logarithm.
    pub base: Base,
    /// The rounding of the logarithm.
    pub rounding: Rounding,
}

/// The base of a logarithm.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Base {
    /// e, as in the random graphs of Erdős and Rényi.
    Natural,
    /// Base 2.
    Two,
    /// Base 10.
    Ten,
}

/// The rounding to a whole number.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Rounding {
    /// Down, as a conversion to an integer does.
    Down,
    /// Up.
    Up,
}

/// A message. The number identifies it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Message(pub u8);

impl<P: Peer> Protocol<P> for RenyiErdos {
    type Message = Message;
    type Timer = Never;
    type Request = Message;
    type Notice = Never;

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _from: P, message: Message) {
        self.renyi_erdos(context, message);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, message: Message) {
        self.renyi_erdos(context, message);
    }
}

impl RenyiErdos {
    /// A process that has received nothing.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, received: Vec::new() }
    }

    /// The messages received so far, `Received` in the listing.
    #[must_use]
    pub fn received(&self) -> &[Message] {
        &self.received
    }

    fn renyi_erdos<P: Peer>(&mut self, context: &mut Context<'_, P, Self>, message: Message) {
        if !self.received.contains(&message) {
            context.send_to_neighbors(message, self.settings.log());
            self.received.push(message);
        }
    }
}

impl Settings {
    /// `log(N)`.
    #[must_use]
    pub fn log(&self) -> usize {
        let size = f64::from(self.size);
        let log = match self.base {
            Base::Natural => libm::log(size),
            Base::Two => libm::log2(size),
            Base::Ten => libm::log10(size),
        };
        match self.rounding {
            Rounding::Down => libm::floor(log) as usize,
            Rounding::Up => libm::ceil(log) as usize,
        }
    }
}
