//! The list of *seeded bugs*: small, plausible mistakes that are deliberately inserted into copies
//! of the protocols. The model-checking suites must detect each of them (mutation testing).
//!
//! A new protocol adds a file to `list/`, and its entry to `BY_PROTOCOL`.

mod adoption;
mod ages;
mod averaging;
mod collecting;
mod currency;
mod cyclon;
mod departure;
mod former_stacks;
mod gauges;
mod handover;
mod handshake;
mod key_rotation;
mod lifecycle;
mod map;
mod membership;
mod negotiation;
mod neighbors;
mod noise;
mod path;
mod periodic_gossip;
mod pruning;
mod queries;
mod random_walk;
mod reach;
mod rendezvous;
mod renyi_erdos;
mod replacement;
mod roll_call;
mod sampling;
mod search;
mod standard;
mod streams;
mod topics;

/// A seeded bug: one text replacement (a mutation) in a source file of the core.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(alias = "mutation")]
pub struct Bug {
    /// The bug's unique name.
    pub name: &'static str,
    /// The false assumption that would lead an author to write the bug.
    pub thought: &'static str,
    /// The path of the file, relative to `core/src`.
    pub file: &'static str,
    /// The correct code. It occurs exactly once in the file, in the body of one function.
    pub right: &'static str,
    /// The faulty code that replaces `right`.
    pub wrong: &'static str,
}

const BY_PROTOCOL: &[&[Bug]] = &[
    renyi_erdos::BUGS,
    periodic_gossip::BUGS,
    former_stacks::BUGS,
    neighbors::BUGS,
    random_walk::BUGS,
    adoption::BUGS,
    cyclon::BUGS,
    search::BUGS,
    averaging::BUGS,
    sampling::BUGS,
    streams::BUGS,
    path::BUGS,
    reach::BUGS,
    standard::BUGS,
    membership::BUGS,
    key_rotation::BUGS,
    map::BUGS,
    currency::BUGS,
    topics::BUGS,
    queries::BUGS,
    gauges::BUGS,
    rendezvous::BUGS,
    handshake::BUGS,
    noise::BUGS,
    lifecycle::BUGS,
    roll_call::BUGS,
    negotiation::BUGS,
    handover::BUGS,
    departure::BUGS,
    ages::BUGS,
    replacement::BUGS,
    pruning::BUGS,
    collecting::BUGS,
];

const COUNT: usize = {
    let (mut count, mut protocol) = (0, 0);
    while protocol < BY_PROTOCOL.len() {
        count += BY_PROTOCOL[protocol].len();
        protocol += 1;
    }
    count
};

/// All seeded bugs, grouped by protocol.
pub const BUGS: &[Bug] = &{
    let mut all = [BY_PROTOCOL[0][0]; COUNT];
    let (mut rest, mut protocol) = (all.as_mut_slice(), 0);
    while protocol < BY_PROTOCOL.len() {
        let bugs = BY_PROTOCOL[protocol];
        let (slots, later) = rest.split_at_mut(bugs.len());
        slots.copy_from_slice(bugs);
        (rest, protocol) = (later, protocol + 1);
    }
    all
};
