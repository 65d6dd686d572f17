//! The paper's algorithms, and the protocols on which a stack of your own can build.
//!
//! | purpose | modules |
//! |---|---|
//! | classic gossip | [`renyi_erdos`], [`periodic_gossip`] |
//! | partial view | [`cyclon`], [`neighbor_management`], [`random_walk`] |
//! | search | [`search`] |
//! | member list (SWIM with Lifeguard) | [`membership`] |
//! | reliable broadcast, and its confirmation | [`streams`], [`reach`] |
//!
//! [`rumormill_protocols::protocols`] has the pseudo-code of all machines that a node runs.

pub use rumormill_protocols::protocols::{
    cyclon, neighbor_management, periodic_gossip, random_walk, renyi_erdos, search,
};

/// The member list: SWIM with Lifeguard.
///
/// [`rumormill_protocols::protocols::membership`] has the pseudo-code.
pub mod membership {
    pub use rumormill_protocols::protocols::membership::{
        Cause, Member, Members, Membership, Message, Notice, Profile, Request, Settings, State,
        Timer,
    };
}

/// Confirms how far a message has spread.
///
/// [`rumormill_protocols::protocols::reach`] has the pseudo-code.
pub mod reach {
    pub use rumormill_protocols::protocols::reach::{
        Confirmer, Message, Notice, Progress, RecipientSet, Refusal, Request, Settings,
    };
}

/// Reliable broadcast: an ordered stream of messages from each origin.
///
/// [`rumormill_protocols::protocols::streams`] has the pseudo-code.
pub mod streams {
    pub use rumormill_protocols::protocols::streams::{
        Message, NotSent, Notice, Request, Settings, Streams, Timer,
    };
}
