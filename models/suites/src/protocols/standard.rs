//! Suites for the `Standard` stack, the combination of protocols behind `rumormill run`. The stack
//! has two modes, and both are checked. With a *partial view*, a node knows only a few neighbours.
//! With the *member list*, it knows all members.

mod fixtures;
mod requests;

use rumormill_contract::reach::{Goal, Millionths, Outcome};
use rumormill_contract::{Effect, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Local, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::membership::{self, Membership, Profile};
use rumormill_protocols::protocols::reach::{self, RecipientSet};
use rumormill_protocols::protocols::rendezvous::Rendezvous;
use rumormill_protocols::protocols::renyi_erdos::Fanout;
use rumormill_protocols::protocols::search::{Mode, Search};
use rumormill_protocols::protocols::{neighbor_management, streams, system_size};
use rumormill_protocols::stacks::delivery::{self, Delivery};
use rumormill_protocols::stacks::overlay::{self, Overlay};
use rumormill_protocols::stacks::partial_view::{self, PartialView};
use rumormill_protocols::stacks::provider::{self, Provider};
use rumormill_protocols::stacks::size_estimator::{self, SizeEstimator};
use rumormill_protocols::stacks::standard::{Notice, Request, Standard};
use serde::{Deserialize, Serialize};

use self::fixtures::{DELIVERED, FOUND, GUESS, MARGIN, Received, SAMPLED, SIZED, title};
use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

type Machine = Standard<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::standard::Standard<ModelPeer>;

type Claim<X> = Property<X, Caller>;

const PROVEN: &str = "the sender learns that every node has the message";
const LISTED: &str = "broadcast uses the number of members";

pub(super) fn suites() -> Vec<Suite> {
    let suites = [overlay_suite(), overlay_join_suite(), overlay_count_suite(), list_suite()];
    suites.into_iter().chain(requests::suites()).collect()
}

fn overlay_suite() -> Suite {
    let about = "the standard stack with a partial view, among three nodes that know each other, \
                 in lockstep: a confirmed broadcast, a search, and size estimation by sampling and \
                 by averaging";
    Suite::new("standard-overlay-3", about, together::<Machine>).with_bugs(
        together::<Seeded>,
        &[
            ("keeps_messages_to_itself", DELIVERED),
            ("keeps_the_proof_to_itself", PROVEN),
            ("answers_queries_itself", FOUND),
            ("drops_its_samples", SAMPLED),
        ],
    )
}

fn overlay_join_suite() -> Suite {
    let about = "the standard stack with a partial view, among three nodes, in lockstep: the third \
                 knows one seed, is in no view, and receives an earlier broadcast";
    Suite::new("standard-overlay-join-3", about, join::<Machine>)
        .with_bugs(join::<Seeded>, &[("keeps_messages_to_itself", DELIVERED)])
}

fn overlay_count_suite() -> Suite {
    let about = "the standard stack with a partial view, between two nodes, in lockstep: they \
                 estimate the cluster size";
    Suite::new("standard-overlay-count-2", about, counting::<Machine>)
        .with_bugs(counting::<Seeded>, &[("prefers_its_guess", SIZED)])
}

fn list_suite() -> Suite {
    let about = "the standard stack with the member list, in lockstep: two nodes join a third, \
                 which then sends a confirmed broadcast, and searches";
    Suite::new("standard-list-3", about, listed::<Machine>).cross_checking_liveness().with_bugs(
        listed::<Seeded>,
        &[
            ("keeps_messages_to_itself", DELIVERED),
            ("keeps_the_proof_to_itself", PROVEN),
            ("answers_queries_itself", FOUND),
            ("counts_the_neighbours", LISTED),
        ],
    )
}

/// An application that records notices. On node 0, it starts a broadcast and a search once two
/// other nodes have joined. On node 2, it answers the search with a match.
struct Caller;

/// What the application of one node has observed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Known {
    received: Received,
    /// Whether the node's broadcast was confirmed by all nodes.
    is_proven: bool,
    /// How many others have joined.
    joined: u8,
    /// Whether the node was notified that another node has left.
    has_seen_leave: bool,
    /// Each node contributes a value to a cluster-wide aggregate. This is the greatest of those
    /// values, according to the node's latest estimate.
    greatest: i64,
}

impl<X: Protocol<ModelPeer>> Application<X> for Caller {
    type State = Known;

    fn on_effect(
        &self,
        me: ModelPeer,
        known: &mut Known,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        let Effect::Notify(notice) = effect else { return Vec::new() };
        let mut requests = Vec::new();
        match recast(notice) {
            Notice::Delivery(delivery::Notice::Broadcast(notice)) => {
                known.received.delivered |= matches!(notice, streams::Notice::Delivered(_));
            }
            Notice::Delivery(delivery::Notice::Reach(notice)) => {
                let reach::Notice::Ended { outcome, .. } = notice else { return requests };
                known.is_proven = matches!(outcome, Outcome::Met(reach) if reach.have == 3);
            }
            Notice::Search(notice) => {
                let answer = known.received.record_search((me, ModelPeer(2)), notice);
                requests.extend(answer.map(Request::Search).as_ref().map(recast));
            }
            Notice::Neighbors(provider::Notice::Overlay(partial_view::Notice::Census(notice))) => {
                known.received.record_size_estimate(&notice);
                if let size_estimator::Notice::Size(system_size::Notice::Estimated {
                    averaged,
                    ..
                }) = notice
                {
                    known.greatest = averaged.greatest;
                }
            }
            Notice::Neighbors(
                provider::Notice::List(membership::Notice::Left(_))
                | provider::Notice::Overlay(partial_view::Notice::Overlay(
                    overlay::Notice::Neighbors(neighbor_management::Notice::Left(_)),
                )),
            ) => known.has_seen_leave = true,
            Notice::Neighbors(provider::Notice::List(membership::Notice::Joined(_))) => {
                known.joined += 1;
                if me == ModelPeer(0) && known.joined == 2 {
                    requests.extend([send(), look_up()].iter().map(recast));
                }
            }
            Notice::Neighbors(_) => {}
        }
        requests
    }
}

/// A broadcast that all nodes of the view must acknowledge.
fn send() -> Request<ModelPeer> {
    let goal = Goal { share: Millionths::ONE, doubt: Millionths::ZERO, within: Ticks(4) };
    Request::send(0, title(), RecipientSet::Members, goal)
}

fn look_up() -> Request<ModelPeer> {
    Request::search(1, title(), Mode::Flood { ttl: 1, degree: 2 })
}

pub(super) fn machine(neighbors: Provider<ModelPeer>) -> Machine {
    let streams = streams::Settings { margin: MARGIN, ..super::streams::tiny() };
    let reach = reach::Settings {
        tick: Ticks(1),
        period: Ticks(1),
        at_once: 2,
        asked: 2,
        messages: 1,
        origins: 2,
        silence: Millionths::ZERO,
        keys: 1,
    };
    Standard::new(neighbors, Delivery::new(streams, reach), Search::new(fixtures::search()))
}

/// Creates a node with a partial view and the seeds `contacts`. For size estimation, nodes elect a
/// leader by drawing random numbers (tickets). `tickets` is how many different numbers can be
/// drawn.
fn over_overlay(contacts: &[ModelPeer], tickets: u32) -> Machine {
    let overlay = Overlay::new(fixtures::overlay(), contacts.to_vec());
    let census = SizeEstimator::new(fixtures::census(tickets), 0);
    // The rendezvous layer keeps contacting the seeds, and these messages would multiply the
    // states. It has its own suite, so give it no seeds here.
    let rendezvous = Rendezvous::new(Ticks(1), []);
    machine(Provider::Overlay(PartialView::new(GUESS, overlay, census, rendezvous)))
}

/// Creates a model whose nodes run in lockstep. Node `i` has the neighbours `views[i]`. The
/// `requests` are made at the start.
fn setting<X: Protocol<ModelPeer>>(
    views: &[&[u8]],
    machine: &Machine,
    requests: &[(u8, Request<ModelPeer>)],
) -> Setting<X, Caller> {
    let nodes = with_views(views, views.len() as u32 - 1, machine);
    let first_requests = requests.iter().map(|(me, request)| (ModelPeer(*me), recast(request)));
    let first_requests = first_requests.collect();
    Setting { first_requests, ..Setting::new(nodes, Caller, Scheduler::Lockstep) }
}

/// Runs a broadcast, a search and a size estimate by sampling, until all three have finished. The
/// other size estimator, averaging, yields nothing here: with only one ticket value, no node wins
/// the leader election.
fn together<X: Protocol<ModelPeer>>() -> Case<X, Caller> {
    let requests = [(0, send()), (0, look_up()), (1, Request::estimate_size())];
    let views: [&[u8]; 3] = [&[1, 2], &[0, 2], &[0, 1]];
    let mut setting = setting(&views, &over_overlay(&[], 1), &requests);
    setting.stop = Some(Box::new(|at| has_all(at) && is_sampled(at)));
    let sampled = Claim::new(SAMPLED, PropertyKind::Surely, is_sampled);
    Case { setting, properties: vec![delivered(), proven(), found(), sampled] }
}

fn join<X: Protocol<ModelPeer>>() -> Case<X, Caller> {
    let requests = [(0, Request::broadcast(title()))];
    let mut setting = setting(&[&[1], &[0], &[]], &over_overlay(&[], 1), &requests);
    setting.nodes[2].protocol = recast(&over_overlay(&[ModelPeer(0)], 1));
    Case { setting, properties: vec![delivered()] }
}

fn counting<X: Protocol<ModelPeer>>() -> Case<X, Caller> {
    let setting = setting(&[&[1], &[0]], &over_overlay(&[], 2), &[]);
    let sized = uses_size(SIZED, |local| local.application.received.size());
    Case { setting, properties: vec![sized] }
}

/// Three nodes with full member lists, which join through node 0. A run ends when all goals are
/// reached.
fn listed<X: Protocol<ModelPeer>>() -> Case<X, Caller> {
    let list = Membership::new(super::membership::tiny(), Profile::default(), [ModelPeer(0)]);
    let views: [&[u8]; 3] = [&[]; 3];
    let mut setting = setting(&views, &machine(Provider::List(list)), &[]);
    setting.stop = Some(Box::new(has_all));
    let listed = uses_size(LISTED, |local| local.node.neighborhood.peers().len() as u32 + 1);
    Case { setting, properties: vec![delivered(), proven(), found(), listed] }
}

fn delivered<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(DELIVERED, PropertyKind::Surely, all_have_it)
}

fn proven<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(PROVEN, PropertyKind::Surely, is_proven)
}

fn found<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(FOUND, PropertyKind::Surely, is_found)
}

fn has_all<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, Caller>) -> bool {
    all_have_it(at) && is_proven(at) && is_found(at)
}

fn is_sampled<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, Caller>) -> bool {
    at.locals().any(|local| local.application.received.sampled)
}

fn all_have_it<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, Caller>) -> bool {
    at.locals().all(|local| local.application.received.delivered)
}

fn is_proven<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, Caller>) -> bool {
    at.locals().any(|local| local.application.is_proven)
}

fn is_found<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, Caller>) -> bool {
    at.locals().any(|local| local.application.received.has_found())
}

/// The property that each node's broadcast fanout matches the cluster size. `size` returns the size
/// that a node should be using.
fn uses_size<X: Protocol<ModelPeer>>(
    claim: &'static str,
    size: impl Fn(&Local<X, Known>) -> u32 + Copy + Send + Sync + 'static,
) -> Claim<X> {
    Claim::new(claim, PropertyKind::Always, move |at| {
        let uses_it = move |local: &Local<X, Known>| {
            let machine: Machine = recast(&local.node.protocol);
            machine.delivery.streams.fanout() == Fanout::reaching(size(local), MARGIN)
        };
        at.of_each(uses_it).all(|does| *does)
    })
}
