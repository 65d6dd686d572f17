//! Suites for the replicated map. All clocks stay at 0, so writes are ordered by the protocol
//! alone.
//!
//! Anti-entropy repairs replicas in *passes*. In one pass, a node compares its replica with a
//! peer's, one key range per query, and pulls the entries that differ.
//!
//! Each query has a new sequence number, so endless passes would make a model infinite. Most models
//! with two nodes are finite by themselves, because the replicas converge after a few passes.
//! Models that may not converge are stopped after a fixed number of passes.

mod host;
mod properties;

use host::{Host, Machine};
use properties::{
    At, COMPARED, COMPLETE, CONVERGED, GONE, KEPT, ORDERED, PURGED, SHARED, properties,
};
use rumormill_contract::bytes::Bytes;
use rumormill_contract::{Neighborhood, Node, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::erased::ErasedModel;
use rumormill_engine::world::{Fault, Scheduler, Setting, World, WorldError};
use rumormill_protocols::protocols::fanout::{Route, Zone};
use rumormill_protocols::protocols::map::{Mark, Request, Settings, Spread, Write};

use crate::Suite;
use crate::bugs;
use crate::framework::case::{Case, IntoModel};

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::map::Map<ModelPeer>;

/// What a node has stored.
type Disk = Host<Machine>;

const SAFETY: &[&str] = &[KEPT, ORDERED, GONE];
const ALL: &[&str] = &[KEPT, ORDERED, GONE, CONVERGED, PURGED];

pub(super) fn suites() -> Vec<Suite> {
    let conflict_about = "the map: one of two nodes puts a key, and the other one deletes it and \
                          puts it, at any time";
    let reordered_about = "the map: one of two nodes puts two keys and deletes one; tombstones are \
                           purged at once; one message is lost, and one is duplicated";
    let split_about = "the map: two copies of a disk have diverged, and are compared range by \
                       range; one message is duplicated";
    let racing_about = "the map: a node writes at any time while another one copies its replica; \
                        one message is lost, and one is duplicated";
    let pipelined_about = "the map: a node copies four keys with up to three queries in flight, while \
                           one key is deleted; one message is lost, and one is duplicated; one pass";
    let switched_about = "the map: a node copies a replica, and switches at any time to a source that \
                          lacks one of the keys; up to two passes";
    let full_about = "the map: one of two replicas is full, and both have writes; up to four \
                      passes, in rounds";
    let overflow_about = "the map: both of two nodes write; a message is lost, and one node reports at any \
                          time that one has exceeded its memory; in rounds";
    let expired_about =
        "the map: one of two nodes drops a key or two without a tombstone, in rounds";
    let retracted_about = "the map: one of two nodes puts a key and retracts it, and the other one puts \
                           it, at any time; one message is lost";
    let restart_about =
        |disk| format!("the map: one of two nodes crashes at any time, and restarts on {disk}");
    let cloned_about = "the map: three nodes have copies of a disk, and one has deleted its key; \
                        any node restarts on a further copy; up to two passes";
    let late_about = "the map: two nodes with a put and a delete; messages are lost and delayed \
                      without limit, so passes time out; up to two passes";
    let spread_about = |how| {
        format!(
            "the map: a put and a delete spread among three nodes by {how}; one message is lost; \
             up to one pass"
        )
    };
    let routed_about = "the map: two writes reach four members in three zones through relays, and one that cannot \
                        relay, without anti-entropy";
    let broken_about =
        "the map: a write travels down a chain of three nodes; any of them crashes; in rounds";
    let lagging_about = "the map: a node starts beside a complete replica, and one that its writer \
                         has left behind; up to two passes";
    let insisting_about =
        "the map: a replica insists on a comparison with one that has seen fewer writes";
    let abandoned_about = "the map: a replica abandons a pass at any time";
    let outsider_about = "the map: a write that lingers is mailed to a member that gets no batches, without \
                          anti-entropy";
    let uncollected_about = "the map: two nodes write the same key at any time; one write lingers, and its \
                             batch is lost";
    let (mail, rumor) = (Spread::Mail { fanout: 1 }, Spread::Rumor { fanout: 1 });
    vec![
        Suite::new("map-conflict-2", conflict_about, conflict::<Machine>).with_bugs(
            conflict::<Seeded>,
            &[
                ("stamps_by_the_clock_alone", ORDERED),
                ("stamps_below_the_floor", ORDERED),
                ("keeps_its_entry_in_a_tie", KEPT),
                ("keeps_tombstones_at_the_floor", PURGED),
            ],
        ),
        Suite::new("map-reordered-2", reordered_about, reordered::<Machine>).with_bugs(
            reordered::<Seeded>,
            &[
                ("forgets_purged_tombstones", GONE),
                ("forgets_replaced_dots", GONE),
                ("keeps_a_high_water_mark", KEPT),
            ],
        ),
        Suite::new("map-split-2", split_about, split::<Machine>).with_bugs(
            split::<Seeded>,
            &[
                ("pulls_only_if_strictly_behind", CONVERGED),
                ("drops_beyond_a_truncated_answer", KEPT),
            ],
        ),
        Suite::new("map-racing-2", racing_about, racing::<Machine>).with_bugs(
            racing::<Seeded>,
            &[("stages_after_the_entries", KEPT), ("ignores_the_query_number", KEPT)],
        ),
        Suite::new("map-pipelined-2", pipelined_about, pipelined::<Machine>).with_bugs(
            pipelined::<Seeded>,
            &[("finishes_with_queries_in_flight", KEPT), ("forgets_the_last_part", KEPT)],
        ),
        Suite::new("map-switched-3", switched_about, switched::<Machine>)
            .with_bugs(switched::<Seeded>, &[("resumes_a_pass_with_another_source", KEPT)]),
        Suite::new("map-full-2", full_about, full::<Machine>).with_bugs(
            full::<Seeded>,
            &[
                ("sees_refused_entries", KEPT),
                ("merges_an_incomplete_pass", KEPT),
                ("drops_before_the_replacement_fits", KEPT),
                ("never_pulls_from_a_full_replica", SHARED),
            ],
        ),
        Suite::new("map-overflow-2", overflow_about, overflow),
        Suite::new("map-expired-2", expired_about, expired::<Machine>)
            .with_bugs(expired::<Seeded>, &[("never_asks_a_stale_peer_to_pull", CONVERGED)]),
        Suite::new("map-retracted-2", retracted_about, retracted::<Machine>)
            .with_bugs(retracted::<Seeded>, &[("retracts_by_a_delete", KEPT)]),
        Suite::new("map-wiped-2", restart_about("an empty disk"), wiped::<Machine>)
            .with_bugs(wiped::<Seeded>, &[("resumes_a_pass_after_a_restart", KEPT)]),
        Suite::new("map-restart-2", restart_about("its disk"), || restart(None)),
        Suite::new("map-restored-2", restart_about("a backup that both had"), || {
            restart(Some(origin()))
        }),
        Suite::new("map-cloned-3", cloned_about, cloned),
        Suite::new("map-late-2", late_about, late),
        Suite::new("map-relayed-3", spread_about("relayed mail"), move || spreading(mail)),
        Suite::new("map-routed-6", routed_about, routed::<Machine>).with_bugs(
            routed::<Seeded>,
            &[
                ("routes_nothing_into_its_own_zone", CONVERGED),
                ("ends_a_route_at_the_first_zone", CONVERGED),
                ("forwards_only_batches_in_sequence", CONVERGED),
                ("forgets_the_members_off_the_route", CONVERGED),
            ],
        ),
        Suite::new("map-broken-route-3", broken_about, broken_route),
        Suite::new("map-lagging-3", lagging_about, lagging::<Machine>)
            .with_bugs(lagging::<Seeded>, &[("vouches_while_lagging", COMPLETE)]),
        Suite::new("map-insisting-2", insisting_about, insisting::<Machine>)
            .with_bugs(insisting::<Seeded>, &[("answers_with_an_ordinary_digest", COMPARED)]),
        Suite::new("map-abandoned-2", abandoned_about, abandoned),
        Suite::new("map-outsider-2", outsider_about, outsider::<Machine>)
            .with_bugs(outsider::<Seeded>, &[("withholds_from_all_members", CONVERGED)]),
        Suite::new("map-uncollected-2", uncollected_about, uncollected),
        Suite::new("map-rumor-3", spread_about("rumour mongering"), move || spreading(rumor)),
    ]
}

/// Settings with one item per message. Anti-entropy splits a key range that does not fit into a
/// message, so even tiny maps exercise that splitting.
fn settings() -> Settings {
    let mut settings = Settings::every(Ticks(1));
    settings.batch = 1;
    settings.branching = 2;
    settings.timeout = 1;
    settings
}

fn put(key: &str) -> Write {
    Write::new(key, Some(Bytes::new()), 0)
}

fn delete(key: &str) -> Write {
    Write::new(key, None, 0)
}

fn requests<const N: usize>(writes: [(u8, Write); N]) -> Vec<(ModelPeer, Request<ModelPeer>)> {
    writes.map(|(node, write)| (ModelPeer(node), Request::Write(write))).into()
}

/// A disk with one key.
fn origin() -> Disk {
    Disk::blank().written(0xa, &[put("a")])
}

/// A model with one node for each disk. Node i has the writer id i + 1.
fn case<X: Protocol<ModelPeer>>(
    disks: &[Disk],
    settings: &Settings,
    claims: &[&str],
) -> Case<Host<X>, ()> {
    let peers = || (0..disks.len() as u8).map(ModelPeer);
    let node = |(me, disk): (ModelPeer, &Disk)| {
        Node::new(Neighborhood::of(me, peers()), disk.run(settings, u128::from(me.0) + 1))
    };
    let scheduler = Scheduler::Prompt { in_flight: 1 };
    let setting = Setting::new(peers().zip(disks).map(node).collect(), (), scheduler);
    Case { setting, properties: properties(claims) }
}

fn stop_after<X: Protocol<ModelPeer>>(passes: u8, case: &mut Case<Host<X>, ()>) {
    let ended = |at: &At<'_, X>| at.locals().map(|local| local.node.protocol.passes).sum::<u8>();
    case.setting.stop = Some(Box::new(move |at| ended(at) >= passes));
}

fn conflict<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let mut case = case(&[Disk::blank(), Disk::blank()], &settings(), ALL);
    case.setting.first_requests = requests([(1, put("a"))]);
    case.setting.requests = requests([(0, delete("a")), (0, put("a"))]);
    case
}

fn reordered<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let mut settings = settings();
    settings.tombstones = 0;
    let mut case = case(&[Disk::blank(), Disk::blank()], &settings, ALL);
    case.setting.first_requests = requests([(0, put("a")), (0, put("b")), (0, delete("a"))]);
    case.setting.faults.loss = Fault::AtMost(1);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

/// The replicas have diverged, but have seen equally many writes, so neither is ahead.
fn split<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let shared = Disk::blank().written(0xa, &[put("a"), put("b"), put("c")]);
    let disks =
        [shared.written(0xb, &[put("b"), put("c")]), shared.written(0xc, &[put("a"), delete("a")])];
    let mut case = case(&disks, &settings(), &[KEPT, GONE, CONVERGED, PURGED]);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

/// Node 0 writes while node 1 copies node 0's replica. Both nodes are marked as synchronized at the
/// start. That makes node 0 pull from node 1 too after a timeout, even though node 0 has more
/// writes.
fn racing<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let mut case = case(&[origin(), Disk::blank()], &settings(), ALL);
    case.setting.first_requests = [0, 1].map(|it| (ModelPeer(it), Request::Synchronized)).into();
    case.setting.requests = requests([(0, put("a"))]);
    case.setting.faults.loss = Fault::AtMost(1);
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

/// Only node 1 begins a pass, and it widens its window at any time.
fn pipelined<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let source = origin().written(0xb, &[put("b"), put("c"), put("d")]);
    let mut case = case(&[source, Disk::blank()], &settings(), SAFETY);
    case.setting.nodes.iter_mut().for_each(|node| node.protocol.is_passive = true);
    case.setting.first_requests = vec![(ModelPeer(0), Request::Compare(ModelPeer(1)))];
    case.setting.requests = requests([(0, delete("c"))]);
    case.setting.requests.push((ModelPeer(1), Request::Window(3)));
    case.setting.faults.loss = Fault::AtMost(1);
    case.setting.faults.duplication = Fault::AtMost(1);
    stop_after(1, &mut case);
    case
}

/// Node 1 begins a pass with node 0, and may give it up for a pass with node 2.
fn switched<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let disks = [origin().written(0xb, &[put("b")]), Disk::blank(), origin()];
    let mut case = case(&disks, &settings(), &[KEPT]);
    case.setting.nodes.iter_mut().for_each(|node| node.protocol.is_passive = true);
    case.setting.first_requests = vec![(ModelPeer(0), Request::Compare(ModelPeer(1)))];
    case.setting.requests = vec![
        (ModelPeer(1), Request::Switch(ModelPeer(2))),
        (ModelPeer(1), Request::SwitchToComplete(ModelPeer(2))),
    ];
    stop_after(2, &mut case);
    case
}

/// A model in which node 1's replica is full: neither a new key nor the longer value of `a` fits.
///
/// Node 1 has also deleted a key, and has already purged the tombstone. To learn of that delete,
/// node 0 must pull from the full replica.
fn full<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let longer = Write::new("a", Some("longer".into()), 0);
    let shared = origin().written(0xb, &[put("b")]);
    let disks = [shared.written(0xc, &[longer]), shared.written(0xd, &[delete("d")])];
    let mut settings = settings();
    settings.tombstones = 0;
    let mut case = case(&disks, &settings, &[KEPT, ORDERED, GONE, SHARED]);
    settings.capacity = 0;
    case.setting.nodes[1].protocol = disks[1].run(&settings, 2);
    case.setting.first_requests = requests([(0, put("c"))]);
    case.setting.scheduler = Scheduler::Rounds;
    stop_after(4, &mut case);
    case
}

fn overflow() -> Case<Host<Machine>, ()> {
    let mut case = case(&[Disk::blank(), Disk::blank()], &settings(), &[KEPT, CONVERGED]);
    case.setting.scheduler = Scheduler::Rounds;
    case.setting.first_requests = requests([(0, put("a")), (1, put("b"))]);
    case.setting.requests = vec![(ModelPeer(1), Request::Overflow)];
    case.setting.faults.loss = Fault::AtMost(1);
    stop_after(8, &mut case);
    case
}

/// Keys expire at node 0 only, so the replicas differ although they have seen the same writes.
///
/// A run stops after 8 passes, which is more than the correct protocol needs. Without this limit, a
/// seeded bug could make the model infinite.
fn expired<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let disk = origin().written(0xb, &[put("b")]);
    let mut case = case(&[disk.clone(), disk], &settings(), &[GONE, CONVERGED]);
    case.setting.scheduler = Scheduler::Rounds;
    case.setting.requests = ["a", "b"].map(|it| (ModelPeer(0), Request::Expire(it.into()))).into();
    stop_after(8, &mut case);
    case
}

fn retracted<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let mut case = case(&[Disk::blank(), Disk::blank()], &settings(), ALL);
    case.setting.first_requests = requests([(0, put("a"))]);
    case.setting.requests = requests([(1, put("a"))]);
    case.setting.requests.push((ModelPeer(0), Request::Retract("a".into())));
    case.setting.faults.loss = Fault::AtMost(1);
    case
}

/// A case in which one node crashes and restarts. It restarts from `backup`, or from its own disk
/// if `backup` is `None`.
struct Restarting<X: Protocol<ModelPeer>> {
    case: Case<Host<X>, ()>,
    backup: Option<Disk>,
}

impl<X: Protocol<ModelPeer>> IntoModel for Restarting<X> {
    fn build(mut self, only: Option<&str>) -> Result<ErasedModel, WorldError> {
        let recover = move |host: &Host<X>| host.restarted(&settings(), self.backup.as_ref());
        self.case.setting.faults.crash = Fault::AtMost(1);
        self.case.build_with(only, |setting| World::builder(setting).durable_restarts(1, recover))
    }
}

fn wiped<X: Protocol<ModelPeer>>() -> Restarting<X> {
    let claims = [KEPT, CONVERGED, PURGED];
    let case = case(&[origin(), Disk::blank()], &settings(), &claims);
    Restarting { case, backup: Some(Disk::blank()) }
}

/// Node 0 has deleted the key, and puts it again at any time.
fn restart(backup: Option<Disk>) -> Restarting<Machine> {
    let mut case = case(&[origin().written(0xb, &[delete("a")]), origin()], &settings(), ALL);
    case.setting.requests = requests([(0, put("a"))]);
    Restarting { case, backup }
}

fn cloned() -> Restarting<Machine> {
    let disks = [origin().written(0xb, &[delete("a")]), origin(), origin()];
    let mut case = case(&disks, &settings(), &[KEPT, GONE]);
    stop_after(2, &mut case);
    Restarting { case, backup: Some(origin()) }
}

fn late() -> Case<Host<Machine>, ()> {
    let disks = [origin().written(0xb, &[delete("a")]), origin().written(0xc, &[put("b")])];
    let mut case = case(&disks, &settings(), &[KEPT, GONE]);
    case.setting.scheduler = Scheduler::Asynchronous { in_flight: 2 };
    stop_after(2, &mut case);
    case
}

/// A request that gives node 0 the route along which its writes are relayed. `zones[0]` is the zone
/// of node 1, `zones[1]` the zone of node 2, and so on.
fn route(zones: &[&str]) -> (ModelPeer, Request<ModelPeer>) {
    let members = zones.iter().map(|name| Zone::named(name)).zip((1..).map(ModelPeer));
    (ModelPeer(0), Request::Route(Route::new(Zone::default(), members)))
}

fn routed<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let mut settings = settings();
    settings.children = 2;
    let mut case = case(&vec![Disk::blank(); 6], &settings, &[KEPT, CONVERGED]);
    case.setting.nodes.iter_mut().for_each(|node| node.protocol.is_passive = true);
    case.setting.scheduler = Scheduler::Rounds;
    case.setting.first_requests = vec![route(&["", "b", "b", "c"])];
    case.setting.first_requests.extend(requests([(0, put("a")), (0, put("b"))]));
    case
}

fn broken_route() -> Case<Host<Machine>, ()> {
    let mut settings = settings();
    settings.children = 1;
    let mut case = case(&vec![Disk::blank(); 3], &settings, &[KEPT, CONVERGED]);
    case.setting.scheduler = Scheduler::Rounds;
    case.setting.first_requests = vec![route(&["", "b"])];
    case.setting.first_requests.extend(requests([(0, put("a"))]));
    case.setting.faults.crash = Fault::AtMost(1);
    case
}

fn spreading(spread: Spread) -> Case<Host<Machine>, ()> {
    let mut settings = settings();
    settings.spread = spread;
    let mut case = case(&[Disk::blank(), Disk::blank(), Disk::blank()], &settings, SAFETY);
    case.setting.first_requests = requests([(0, put("a"))]);
    case.setting.requests = requests([(1, delete("a"))]);
    case.setting.faults.loss = Fault::AtMost(1);
    stop_after(1, &mut case);
    case
}

/// The nodes 0 and 1 are synchronized, but only node 0 has the write of the writer 0xb. Node 1 is marked.
fn lagging<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let disks = [origin().written(0xb, &[put("b")]), origin(), origin()];
    let mut case = case(&disks, &settings(), &[COMPLETE]);
    case.setting.first_requests = vec![
        (ModelPeer(0), Request::Synchronized),
        (ModelPeer(1), Request::Synchronized),
        (ModelPeer(1), Request::Mark(Some(Mark::Lagging))),
    ];
    stop_after(2, &mut case);
    case
}

/// Only an explicit comparison makes node 0 pull, since it has seen more writes than node 1.
fn insisting<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let disks = [origin().written(0xb, &[put("b"), put("b")]), origin().written(0xc, &[put("c")])];
    let mut case = case(&disks, &settings(), &[KEPT, COMPARED]);
    case.setting.nodes.iter_mut().for_each(|node| node.protocol.is_passive = true);
    case.setting.first_requests = vec![
        (ModelPeer(0), Request::Synchronized),
        (ModelPeer(0), Request::Mark(Some(Mark::Lagging))),
        (ModelPeer(0), Request::Insist(ModelPeer(1))),
    ];
    case
}

fn abandoned() -> Case<Host<Machine>, ()> {
    let mut case = insisting();
    case.properties.retain(|property| property.name == KEPT);
    case.setting.requests =
        vec![(ModelPeer(0), Request::Progress), (ModelPeer(0), Request::Abandon)];
    case
}

fn outsider<X: Protocol<ModelPeer>>() -> Case<Host<X>, ()> {
    let mut case = case(&[Disk::blank(), Disk::blank()], &settings(), &[KEPT, CONVERGED]);
    case.setting.nodes.iter_mut().for_each(|node| node.protocol.is_passive = true);
    case.setting.requests = vec![(ModelPeer(0), Request::WriteFor(put("a"), vec![ModelPeer(1)]))];
    case
}

fn uncollected() -> Case<Host<Machine>, ()> {
    let mut case = case(&[Disk::blank(), Disk::blank()], &settings(), ALL);
    case.setting.requests = requests([(1, delete("a"))]);
    case.setting.requests.push((ModelPeer(0), Request::WriteFor(put("a"), Vec::new())));
    case
}
