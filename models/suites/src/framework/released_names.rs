//! The released names of properties.
//!
//! A property has a *claim*, a description for people that may be reworded, and a *name*, which
//! programs compare and which never changes. The name is the claim's original wording. This module
//! maps each reworded claim back to that name.

/// Claims that were reworded after their release, each with its released name.
const REWORDED: &[(&str, &str)] = &[
    ("a collision is a node that was drawn before", "what collides is what was drawn before"),
    ("a common seed links two overlays", "a common contact links two overlays"),
    (
        "a duplicate that arrives after its origin has expired is delivered again",
        "a copy that comes after its origin was forgotten is delivered again",
    ),
    ("a failed neighbour is removed", "whoever has failed is removed"),
    (
        "a failed neighbour is replaced by a live node",
        "whoever has failed is replaced by somebody who lives",
    ),
    (
        "a leaving node is replaced in every view that contained it",
        "whoever leaves is replaced in every view that it was in",
    ),
    ("a live node never delivers the rumor", "somebody never learns"),
    (
        "a member that has the message is counted despite a lost acknowledgement",
        "a member that has the message is counted, although an answer is lost",
    ),
    ("a message has at most one outcome", "a message has one outcome"),
    (
        "a newcomer can be in two views, and have two neighbours",
        "whoever comes can be known by two, and know two",
    ),
    ("a node other than the origin is reached", "anybody but the one who began is reached"),
    (
        "a node sends a rumor only as long as the rumor is hot",
        "a node sends a rumor in at most so many periods as it is hot",
    ),
    (
        "a node that joined an epoch late reports no result for it",
        "nobody is told a result who came late into its epoch",
    ),
    (
        "a node that requests a sampled size estimate receives it",
        "who asks for samples is told what they come to",
    ),
    (
        "a node that starts a shuffle learns of another node",
        "whoever starts a shuffle learns of somebody",
    ),
    (
        "a node without an answer abandons the exchange",
        "whoever is not answered gives the exchange up",
    ),
    (
        "a query does not return to the node that sent it",
        "nobody hears a query from whom it had passed it on to alone",
    ),
    (
        "a request for the size ends with an estimate, or with a failure",
        "whoever asks for the size is told what was drawn, or that walks have failed",
    ),
    (
        "a sample overstates delivery no more often than its error probability",
        "a sample claims too much no more often than its doubt",
    ),
    (
        "a second-hand report of a restart does not replace a neighbour",
        "what is said of a later life displaces nobody",
    ),
    (
        "a send fails because its recipient is declared failed",
        "a send fails because the list has lost its recipient",
    ),
    (
        "a useful period resets the count of useless periods",
        "a useful period starts the count of useless ones anew",
    ),
    (
        "a useless period counts once, however many partners answer in it",
        "a period counts once, however many answer in it",
    ),
    ("a view holds all other nodes", "a view comes to hold everybody"),
    (
        "a walk ends or is abandoned, and no state of it remains",
        "a walk ends or is given up, and nothing is kept of it",
    ),
    (
        "a walk takes exactly as many hops as requested",
        "a walk takes exactly as many hops as it was to",
    ),
    ("after an estimate no timer and no message remains", "after an estimate nothing goes on"),
    (
        "after simultaneous handshakes each node can decrypt the other's frames",
        "after simultaneous handshakes each node opens the frames of the other",
    ),
    ("all nodes reach the same epoch", "all come into one epoch"),
    (
        "all views are full again, with live nodes only",
        "all views can be full again, of those that are alive",
    ),
    (
        "an abandoned exchange changes the sum by at most half the difference of its two values",
        "an exchange that is given up costs no more than half of what the two differ by",
    ),
    (
        "an epoch preserves the sum, the extremes and the counts of its participants",
        "all that take part in an epoch hold together what they brought into it",
    ),
    (
        "broadcast uses the estimated cluster size",
        "broadcast reckons with the size that the group came to",
    ),
    ("clusters with a common seed merge", "groups with a common contact become one"),
    ("every live node delivers every rumor", "everybody gets it"),
    ("every message gets an outcome", "a message has an outcome"),
    (
        "every node but the newcomer is in as many views as before",
        "everybody but the newcomer is known by as many as before",
    ),
    (
        "every node delivers the broadcast, whichever layer brings it",
        "everybody is told of the broadcast, whichever layer brings it",
    ),
    ("every node is in some view", "everybody is known by somebody"),
    ("every node is reached", "everybody is reached"),
    ("every node reports a result", "everybody is told a result"),
    ("every node within the horizon is asked", "everybody within the horizon is asked"),
    (
        "every push that arrives in the period in which a node learns the rumor counts as useful",
        "all who tell a node in the period in which it learns are of use",
    ),
    ("every view is full of live nodes", "every view is full of the living"),
    ("no node beyond the horizon is asked", "nobody beyond the horizon is asked"),
    ("no node disappears from all views", "whoever is known by somebody stays known"),
    ("no node farther away than the TTL is asked", "nobody farther away than the TTL is asked"),
    (
        "no node has more neighbours than its target degree",
        "there are no more neighbours than are wanted",
    ),
    (
        "no node is asked twice, and the origin is never asked",
        "nobody is asked twice, and the origin not at all",
    ),
    (
        "no node waits for a child that has crashed",
        "no node waits for a subscriber that has crashed",
    ),
    ("no view contains a crashed node", "whoever has crashed is forgotten by all"),
    ("no view contains a failed node", "whoever has failed is forgotten by all"),
    (
        "no view contains a failed node, and every view is full again",
        "whoever has failed is in no view, and every view is full again",
    ),
    (
        "nodes that accept no messages do not block their parent",
        "nodes that accept no messages do not block their source",
    ),
    ("one request for the size has one answer", "whoever asks once is told once"),
    (
        "the broadcast ends: no message is in flight any more",
        "it ends: nothing is in flight any more",
    ),
    ("the buffer is bounded, and holds no rumor twice", "views and buffers are bounded"),
    (
        "the entries match the view, and the shuffle list is bounded",
        "the entries are the view, and what is on offer is bounded",
    ),
    ("the gossip ends: no node spreads the rumor any more", "it ends: nobody spreads it any more"),
    ("the member list and the view are bounded", "the list and the view are bounded"),
    ("the newcomer can find a neighbour", "the newcomer can come to know somebody"),
    (
        "the newcomer is adopted, and is given a neighbour",
        "the newcomer is adopted, and somebody is handed over",
    ),
    (
        "the origin receives at most one hit from each server, and none from a node without a match",
        "the origin hears of no server twice, nor of one that has nothing",
    ),
    (
        "the origin receives one hit from each server, with its distance",
        "the origin hears of each server once, and of how far it is",
    ),
    ("the origin receives the hit", "the origin hears of whoever has it"),
    ("the overlay becomes disconnected", "the overlay falls into pieces"),
    ("the replacement of a neighbour is pinged", "whoever replaces a neighbour is pinged"),
    ("the search ends, and no state of it remains", "the search ends, and nothing is kept of it"),
    (
        "the searching node receives the hit, and the end of the search",
        "who searches hears of who has it, and that the search is over",
    ),
    (
        "the state is bounded, and every value in it is valid",
        "what is held and remembered is bounded, and is what somebody can hold",
    ),
    (
        "the state of searches is bounded, and no hit travels for ever",
        "what is kept of searches is bounded, and no hit goes on for ever",
    ),
    ("the state of walks is bounded", "what is kept of walks is bounded"),
    (
        "the store, the streams and their children are bounded",
        "the store, the streams and their subscribers are bounded",
    ),
    ("the walk ends at the node that all others know", "the walk ends at the one whom all know"),
    (
        "the walk ends at the node with a single neighbour as often as elsewhere",
        "the walk ends at the one with a single neighbour as often as elsewhere",
    ),
    (
        "two samples are enough with probability 1/2",
        "two samples of two others are enough with probability 1/2",
    ),
    (
        "two samples are enough with probability 1/4, whichever walk ends first",
        "two are enough with probability 1/4, whichever walk comes first",
    ),
    (
        "vacuous: buffers and views are bounded, but there is no buffer, and no view changes",
        "views and buffers are bounded",
    ),
    (
        "vacuous: later writes win, but no node writes in a run",
        "a write wins over every write of its key that its node has seen",
    ),
    (
        "vacuous: no deleted version returns, but none is deleted or replaced",
        "a version that a node knows to be deleted or replaced never returns",
    ),
    (
        "views keep their size, and pending requests are bounded",
        "no view changes but by one for one, and few are asked at a time",
    ),
];

/// The released name of the property with this claim.
pub(crate) fn released(claim: &'static str) -> &'static str {
    REWORDED.iter().find(|(reworded, _)| *reworded == claim).map_or(claim, |&(_, name)| name)
}
