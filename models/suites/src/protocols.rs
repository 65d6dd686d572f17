//! The model-checking suites of the built-in protocols, with one module for each protocol. A
//! *suite* is a small model with the properties that must hold in it.

mod adoption;
mod ages;
mod assignment;
mod averaging;
mod collected;
mod collecting;
mod currency;
mod cyclon;
mod departure;
mod gauges;
mod handover;
mod handshake;
mod key_rotation;
mod lifecycle;
mod map;
mod membership;
mod mongering;
mod negotiation;
mod neighbors;
mod path;
mod periodic_gossip;
mod pruning;
mod queries;
mod random_walk;
mod reach;
mod reference;
mod rendezvous;
mod renyi_erdos;
mod replacement;
mod roll_call;
mod sampling;
mod search;
mod stability;
mod standard;
mod standard_faults;
mod streams;
mod topics;

use crate::Suite;

/// All suites, grouped by protocol. The suites of a new protocol are registered here.
pub(crate) fn suites() -> Vec<Suite> {
    let protocols = [
        ("Rényi-Erdős broadcast", renyi_erdos::suites()),
        ("Periodic gossip", periodic_gossip::suites()),
        ("Rumor mongering", mongering::suites()),
        ("Reliable broadcast", streams::suites()),
        ("Transport paths", path::suites()),
        ("Message stability", stability::suites()),
        ("Assigned parents", assignment::suites()),
        ("Collecting", collecting::suites()),
        ("Collected broadcasts", collected::suites()),
        ("Delivery confirmation", reach::suites()),
        ("Neighbour management", neighbors::suites()),
        ("Random walks", random_walk::suites()),
        ("Adoption", adoption::suites()),
        ("CYCLON", cyclon::suites()),
        ("Search", search::suites()),
        ("Averaging", averaging::suites()),
        ("Sample & Collide", sampling::suites()),
        ("The Standard stack", standard::suites()),
        ("The Standard stack under faults", standard_faults::suites()),
        ("SWIM membership", membership::suites()),
        ("Node lifecycle", lifecycle::suites()),
        ("Key rotation", key_rotation::suites()),
        ("Replicated map", map::suites()),
        ("Currency of replicas", currency::suites()),
        ("Topics", topics::suites()),
        ("Queries", queries::suites()),
        ("Gauges", gauges::suites()),
        ("Shard handover", handover::suites()),
        ("Negotiation of hosted protocols", negotiation::suites()),
        ("Rendezvous", rendezvous::suites()),
        ("Roll call", roll_call::suites()),
        ("Graceful departure", departure::suites()),
        ("Ages of departed members", ages::suites()),
        ("Replacement of crashed members", replacement::suites()),
        ("Pruning of unlisted members", pruning::suites()),
        ("Session handshake", handshake::suites()),
        ("The reference model", reference::suites()),
    ];
    let suites = protocols.into_iter().flat_map(|(title, suites)| {
        suites.into_iter().map(move |suite| Suite { protocol: Some(title), ..suite })
    });
    suites.collect()
}
