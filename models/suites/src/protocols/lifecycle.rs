//! Suites for the life cycle of a node: joining, founding, reused addresses, remembered members and
//! leaving.
//!
//! A node joins by copying the member list of a *seed*, and announcing itself to each member. A
//! *founder* starts a new cluster instead. A *client* copies the list without becoming a member.
//!
//! A restarted node *remembers* the members that it had stored on disk. Members that have not
//! noticed its restart keep sending to its previous process. While such messages arrive, the node
//! is *sought*, and so knows that a cluster exists.
//!
//! The real membership protocol would make these models too large, so a [simplified list](list)
//! replaces it. The list is transferred in a single message, a *page*. There are no suspicions,
//! gossip or anti-entropy: a node learns of a member only from a page or from that member's own
//! messages. A running member is never declared failed. Broadcast is modelled as a counter.
//!
//! Timers fire in any order, so no property relies on how long a node waits. The models do assume:
//! - Replies arrive before timeouts, and no message is duplicated. A page does not say which
//!   request it answers, so a client would take a late or repeated page for a current one.
//! - At most one message is lost. A joining node announces itself to a member only twice, so after
//!   two losses it would skip that member.
//! - After a seed restarts, the old members find it before any new node joins through it. Otherwise
//!   the new node would finish joining without knowing them.
//! - Nodes that found a cluster together agree before the founding timeout, except in one model.

mod history;
mod host;
mod list;
mod process;
mod properties;
mod virtual_seeds;

use host::{Host, Machine, NEVER, Step};
use list::Id;
use process::{Process, established, member, survivor};
use properties::{
    CLOSED, COUNTED, CURRENT, DISPLACED, ENDED, FLUSHED, JOINED, MUTUAL, PATIENT, REFRESHED,
    RELEASED, ROOTED, SEPARATE, SUCCEEDED, TRUSTED, TWINS, properties,
};
use rumormill_contract::{Neighborhood, Node, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::world::{Fault, Scheduler, Setting, later_life};
use rumormill_protocols::protocols::lifecycle::{Role, Trust};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::lifecycle::Lifecycle<Id>;

type World<X> = Case<Host<X>, ()>;

pub(super) fn suites() -> Vec<Suite> {
    [
        joining(),
        virtual_seeds::suites(),
        restarting(),
        resuming(),
        naming(),
        leaving(),
        history::suites(),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn joining() -> Vec<Suite> {
    let founder_about = "joining: two interchangeable nodes join a founder; one message is lost";
    let racing_about = "joining: two nodes join a cluster of two at once, through different seeds; \
                        one message is lost";
    let cofounders_about = "joining: two nodes are each other's seeds; one message is lost";
    let sought_about = "joining: two nodes are each other's seeds, and a former member seeks one";
    let overdue_about =
        "joining: two nodes are each other's seeds; one is sought for longer than they wait";
    let ring_about = "joining: each of three nodes is the seed of the next";
    let shared_about = "joining: three nodes have the same two of them as seeds";
    let crash_about = "joining: a node joins a cluster of two; one node crashes";
    let stranded_about = "joining: the seed of a node waits for a founder that starts at any time";
    let client_about = "joining: the seed of a client waits for a founder that starts at any time; \
                        one message is lost";
    let resolving_about =
        "joining: the seed of a node learns its own seed, the founder, at any time";
    vec![
        Suite::new("lifecycle-symmetric-3", founder_about, founder::<Machine>)
            .with_bugs(founder::<Seeded>, &[("skips_a_member_after_one_attempt", MUTUAL)]),
        Suite::new("lifecycle-racing-4", racing_about, racing::<Machine>).with_bugs(
            racing::<Seeded>,
            &[
                ("takes_no_last_copy", MUTUAL),
                ("joins_without_announcing_to_the_last_copy", MUTUAL),
            ],
        ),
        Suite::new("lifecycle-cofounders-2", cofounders_about, cofounders::<Machine>).with_bugs(
            cofounders::<Seeded>,
            &[("waits_for_a_founder", JOINED), ("attempts_only_on_a_reply", JOINED)],
        ),
        Suite::new("lifecycle-sought-2", sought_about, || sought::<Machine>(None, &[PATIENT]))
            .with_bugs(
                || sought::<Seeded>(None, &[PATIENT]),
                &[("founds_once_its_seeds_answer", PATIENT), ("waits_only_for_itself", PATIENT)],
            ),
        Suite::new("lifecycle-overdue-2", overdue_about, || {
            sought::<Machine>(Some(1), &[MUTUAL, JOINED])
        })
        .with_bugs(
            || sought::<Seeded>(Some(1), &[JOINED]),
            &[("waits_while_it_is_sought", JOINED)],
        ),
        Suite::new("lifecycle-ring-3", ring_about, || three_cofounders([&[1], &[2], &[0]])),
        Suite::new("lifecycle-shared-3", shared_about, || three_cofounders([&[0, 1]; 3])),
        Suite::new("lifecycle-crash-3", crash_about, crash::<Machine>).with_bugs(
            crash::<Seeded>,
            &[("waits_for_a_silent_member", ENDED), ("waits_for_a_silent_source", ENDED)],
        ),
        Suite::new("lifecycle-stranded-3", stranded_about, stranded::<Machine>).with_bugs(
            stranded::<Seeded>,
            &[("founds_without_a_seed", ROOTED), ("copies_any_member", ROOTED)],
        ),
        Suite::new("lifecycle-resolving-3", resolving_about, resolving::<Machine>).with_bugs(
            resolving::<Seeded>,
            &[
                ("founds_before_its_seeds_are_resolved", ROOTED),
                ("founds_with_its_first_seeds", ROOTED),
            ],
        ),
        Suite::new("lifecycle-client-3", client_about, client::<Machine>)
            .with_bugs(client::<Seeded>, &[("trusts_any_status", TRUSTED)]),
    ]
}

fn restarting() -> Vec<Suite> {
    let restart_about =
        "joining: a founder or the node that joins it crashes at any time, and restarts";
    let returning_about =
        "a reused address: a failed member returns without seeds; one message is lost";
    let vouched_about = "a reused address: a failed member returns, and its seed has failed, too; \
                         one message is lost";
    let reused_about = "a reused address: a node of another cluster has the name of the failed \
                        member; it and its seed start at any time";
    let renamed_about = "a reused address: the founder of another cluster has another name";
    let renaming_about =
        "a reused address: the founder of another cluster changes its name at its start";
    let taken_about =
        "a reused address: the founder of another cluster has the same name, and a member";
    let recalled_about = "a reused address: a member of another cluster is at a remembered address";
    let remembered_about = "remembered members: two of three nodes restart from their disks, one of \
                            them at any time; one message is lost";
    let shifted_about = "a restart: two of three members return, each at the address of another";
    let displaced_about =
        "a restart: two members return at the addresses of others; a survivor may forget the third";
    let rejoining_about = "remembered members: a node restarts from its disk; one member has kept \
                           running, and one is gone; one message is lost";
    vec![
        Suite::new("lifecycle-restart-2", restart_about, restart),
        Suite::new("lifecycle-returning-2", returning_about, returning::<Machine>)
            .with_bugs(returning::<Seeded>, &[("answers_no_stranger", JOINED)]),
        Suite::new("lifecycle-vouched-2", vouched_about, vouched::<Machine>)
            .with_external_peers()
            .with_bugs(vouched::<Seeded>, &[("vouches_only_for_live_seeds", JOINED)]),
        Suite::new("lifecycle-reused-3", reused_about, reused::<Machine>).with_bugs(
            reused::<Seeded>,
            &[("vouches_for_any_seed", SEPARATE), ("answers_until_it_has_joined", SEPARATE)],
        ),
        Suite::new("lifecycle-renamed-2", renamed_about, renamed::<Machine>)
            .with_bugs(renamed::<Seeded>, &[("ignores_the_name", SEPARATE)]),
        Suite::new("lifecycle-renaming-2", renaming_about, renaming::<Machine>)
            .with_bugs(renaming::<Seeded>, &[("keeps_its_first_name", SEPARATE)]),
        Suite::new("lifecycle-taken-3", taken_about, taken::<Machine>)
            .with_bugs(taken::<Seeded>, &[("answers_as_a_founder_with_members", SEPARATE)]),
        Suite::new("lifecycle-recalled-3", recalled_about, recalled::<Machine>)
            .with_bugs(recalled::<Seeded>, &[("answers_whoever_remembers_it", SEPARATE)]),
        Suite::new("lifecycle-remembered-2", remembered_about, remembered::<Machine>)
            .with_external_peers()
            .with_bugs(
                remembered::<Seeded>,
                &[
                    ("takes_any_member_for_a_survivor", COUNTED),
                    ("awaits_the_same_epoch", RELEASED),
                ],
            ),
        Suite::new("lifecycle-rejoining-2", rejoining_about, rejoining::<Machine>)
            .with_external_peers()
            .with_bugs(rejoining::<Seeded>, &[("forgets_before_it_has_joined", COUNTED)]),
        Suite::new("lifecycle-shifted-2", shifted_about, shifted::<Machine>)
            .with_external_peers()
            .with_bugs(shifted::<Seeded>, &[("matches_a_process_twice", DISPLACED)]),
        Suite::new("lifecycle-displaced-3", displaced_about, displaced::<Machine>)
            .with_external_peers()
            .with_bugs(
                displaced::<Seeded>,
                &[("counts_only_the_list", DISPLACED), ("forgets_only_stored_members", DISPLACED)],
            ),
    ]
}

fn resuming() -> Vec<Suite> {
    let resumed_about = "a pause: two of three members have missed a fourth; two messages are lost";
    let paused_about = "a pause: both members resume at any time; one message is lost";
    vec![
        Suite::new("lifecycle-resumed-4", resumed_about, resumed::<Machine>).with_bugs(
            resumed::<Seeded>,
            &[
                ("ignores_a_pause", CURRENT),
                ("offers_its_list_after_a_pause", CURRENT),
                ("keeps_its_list_despite_silence", CURRENT),
            ],
        ),
        Suite::new("lifecycle-paused-2", paused_about, paused::<Machine>)
            .with_bugs(paused::<Seeded>, &[("waits_for_a_member_without_a_pause", REFRESHED)]),
    ]
}

fn naming() -> Vec<Suite> {
    let twins_about = "names: two members have the same one; one message is lost";
    let successor_about =
        "names: a node joins with the name of a member that has crashed unnoticed";
    vec![
        Suite::new("lifecycle-twins-2", twins_about, twins::<Machine>)
            .with_bugs(twins::<Seeded>, &[("takes_every_namesake_for_a_successor", TWINS)]),
        Suite::new("lifecycle-successor-2", successor_about, successor::<Machine>)
            .with_external_peers()
            .with_bugs(successor::<Seeded>, &[("takes_every_namesake_for_a_twin", SUCCEEDED)]),
    ]
}

fn leaving() -> Vec<Suite> {
    let early_about = "leaving: a node broadcasts before it has joined a cluster of two, and leaves \
                       at any time; one message is lost";
    let newcomer_about = "leaving: a member broadcasts and leaves without a timeout, while a node \
                          joins; one message is lost";
    let departure_about = "leaving: one of two members broadcasts twice and leaves; one node \
                           crashes, and one message is lost";
    let abort_about = "leaving: one of two members broadcasts, leaves and is aborted, in any order";
    vec![
        Suite::new("lifecycle-abort-2", abort_about, abort::<Machine>)
            .with_bugs(abort::<Seeded>, &[("closes_only_after_a_flush", CLOSED)]),
        Suite::new("lifecycle-early-3", early_about, early::<Machine>)
            .with_bugs(early::<Seeded>, &[("flushes_to_the_members_before_joining", FLUSHED)]),
        Suite::new("lifecycle-newcomer-3", newcomer_about, newcomer::<Machine>).with_bugs(
            newcomer::<Seeded>,
            &[("keeps_newcomers_after_a_message", FLUSHED), ("asks_once_in_a_flush", CLOSED)],
        ),
        Suite::new("lifecycle-departure-2", departure_about, departure::<Machine>).with_bugs(
            departure::<Seeded>,
            &[
                ("takes_any_acknowledgement_for_all", FLUSHED),
                ("flushes_without_a_timeout", CLOSED),
            ],
        ),
    ]
}

/// Builds a model without faults. `hosts` must be in the order of their addresses.
fn world<X: Protocol<Id>>(hosts: &[Host<Machine>], claims: &[&str]) -> World<X> {
    let node = |host: &Host<Machine>| {
        Node::new(Neighborhood::new(host.process.id.address, 0), recast(host))
    };
    let scheduler = Scheduler::Prompt { in_flight: 2 };
    let setting = Setting::new(hosts.iter().map(node).collect(), (), scheduler);
    Case { setting, properties: properties(claims) }
}

fn lossy<X: Protocol<Id>>(hosts: &[Host<Machine>], claims: &[&str]) -> World<X> {
    let mut world = world(hosts, claims);
    world.setting.faults.loss = Fault::AtMost(1);
    world
}

/// Makes timers fire only while no message is in flight, which reduces the number of states.
fn sequential<X: Protocol<Id>>(mut world: World<X>) -> World<X> {
    world.setting.scheduler = Scheduler::Prompt { in_flight: 1 };
    world
}

fn late<X: Protocol<Id>>(mut world: World<X>, nodes: &[u8]) -> World<X> {
    world.setting.latecomers = nodes.iter().copied().map(ModelPeer).collect();
    world
}

/// Two nodes join a founder. Both get the same epoch (start time), so that the checker can treat
/// them as interchangeable and explore fewer states.
fn founder<X: Protocol<Id>>() -> World<X> {
    let mut processes = [member(0, &[]), member(1, &[0]), member(2, &[0])];
    processes[2].id.epoch = processes[1].id.epoch;
    let mut world = sequential(lossy(&processes.map(Host::new), &[MUTUAL, ROOTED]));
    world.setting.symmetric = true;
    world
}

fn racing<X: Protocol<Id>>() -> World<X> {
    let cluster = established([member(0, &[]), member(1, &[0])]);
    let joining = [member(2, &[0]), member(3, &[1])].map(Host::new);
    lossy(&[cluster, joining].concat(), &[MUTUAL, JOINED])
}

fn cofounders<X: Protocol<Id>>() -> World<X> {
    lossy(&[member(0, &[1]), member(1, &[0])].map(Host::new), &[MUTUAL, JOINED])
}

fn sought<X: Protocol<Id>>(founding: Option<u8>, claims: &[&str]) -> World<X> {
    let host = |it| Host::new(Process { is_sought: it == 0, founding, ..member(it, &[1 - it]) });
    world(&[0, 1].map(host), claims)
}

fn three_cofounders(seeds: [&[u8]; 3]) -> World<Machine> {
    let hosts = [0, 1, 2].map(|it| Host::new(member(it, seeds[usize::from(it)])));
    sequential(world(&hosts, &[MUTUAL, JOINED]))
}

fn crash<X: Protocol<Id>>() -> World<X> {
    let [founder, second] = established([member(0, &[]), member(1, &[0])]);
    let mut world = world(&[founder, second, Host::new(member(2, &[0, 1]))], &[MUTUAL, ENDED]);
    world.setting.faults.crash = Fault::AtMost(1);
    world
}

fn stranded<X: Protocol<Id>>() -> World<X> {
    let hosts = [member(0, &[]), member(1, &[0]), member(2, &[1])].map(Host::new);
    late(world(&hosts, &[MUTUAL, ROOTED, JOINED]), &[0])
}

fn resolving<X: Protocol<Id>>() -> World<X> {
    let hosts =
        [Host::new(member(0, &[])), Host::resolving(member(1, &[0])), Host::new(member(2, &[1]))];
    let mut world = sequential(world(&hosts, &[MUTUAL, ROOTED]));
    world.setting.requests = steps(1, &[Step::Resolve]);
    world
}

fn client<X: Protocol<Id>>() -> World<X> {
    let client = Process { role: Role::Client(Trust::Joined), ..member(2, &[1]) };
    let hosts = [member(0, &[]), member(1, &[0]), client].map(Host::new);
    late(lossy(&hosts, &[TRUSTED, JOINED]), &[0])
}

fn restart() -> World<Machine> {
    let mut world = world(&[member(0, &[]), member(1, &[0])].map(Host::new), &[MUTUAL, JOINED]);
    let Setting { nodes, later_lives, restarts, faults, .. } = &mut world.setting;
    for node in nodes {
        let mut later = later_life(node).expect("a second life");
        later.protocol = Host::new(node.protocol.process.clone().restarted());
        for host in [&mut node.protocol, &mut later.protocol] {
            host.may_restart = true;
            host.is_probing = true;
        }
        later_lives.push(later);
    }
    faults.crash = Fault::AtMost(1);
    *restarts = 1;
    world
}

/// A node at address 0 that lists its only peer as failed. That peer is named `b`, has address 1,
/// and is not a seed of the node.
fn with_failed_member() -> Host<Machine> {
    survivor([member(0, &[]), member(1, &[0]).named("b")])
}

fn returning<X: Protocol<Id>>() -> World<X> {
    let returning = Host::new(member(1, &[]).named("b").restarted());
    lossy(&[with_failed_member(), returning], &[MUTUAL, JOINED])
}

fn vouched<X: Protocol<Id>>() -> World<X> {
    let survivor = survivor([member(0, &[]), member(1, &[0]), member(2, &[0])]);
    lossy(&[survivor, Host::new(member(1, &[2]).restarted())], &[MUTUAL, JOINED])
}

/// Two processes of another cluster. The first reuses address 1, and has these seeds.
fn other_cluster(seeds: &[u8]) -> [Process; 2] {
    let others: &[u8] = if seeds.is_empty() { &[1] } else { &[] };
    [member(1, seeds).named("b").restarted(), member(2, others)].map(Process::of_another_cluster)
}

fn reused<X: Protocol<Id>>() -> World<X> {
    let [successor, seed] = other_cluster(&[2]).map(Host::new);
    late(world(&[with_failed_member(), successor, seed], &[SEPARATE]), &[1, 2])
}

fn renamed<X: Protocol<Id>>() -> World<X> {
    let successor = member(1, &[]).named("c").restarted().of_another_cluster();
    world(&[with_failed_member(), Host::new(successor)], &[SEPARATE])
}

fn renaming<X: Protocol<Id>>() -> World<X> {
    let successor = member(1, &[]).named("b").restarted().of_another_cluster();
    let mut world = world(&[with_failed_member(), Host::new(successor)], &[SEPARATE]);
    world.setting.first_requests = steps(1, &[Step::Rename]);
    world
}

fn taken<X: Protocol<Id>>() -> World<X> {
    let [successor, member] = established(other_cluster(&[]));
    world(&[with_failed_member(), successor, member], &[SEPARATE])
}

fn recalled<X: Protocol<Id>>() -> World<X> {
    let mut restarted = member(0, &[]).restarted();
    restarted.remembered = vec![(process::first(1), "b".into())];
    let [successor, seed] = established(other_cluster(&[2]));
    world(&[Host::new(restarted), successor, seed], &[SEPARATE])
}

/// Two nodes restart without seeds, so they find each other only as remembered members.
fn remembered<X: Protocol<Id>>() -> World<X> {
    let processes = [member(0, &[]).remembering(&[1, 2]), member(1, &[]).remembering(&[0, 2])];
    let hosts = processes.map(Process::restarted).map(Host::new);
    late(lossy(&hosts, &[MUTUAL, JOINED, COUNTED, RELEASED]), &[1])
}

fn shifted<X: Protocol<Id>>() -> World<X> {
    let stored = (0..).zip(["a", "b", "c"]).map(|(at, name)| (process::first(at), name.into()));
    let durable = |it: Process| Process { remembered: stored.clone().collect(), ..it.restarted() };
    let processes = [member(0, &[]).named("b"), member(1, &[0]).named("c")];
    world(&processes.map(durable).map(Host::new), &[JOINED, DISPLACED])
}

fn displaced<X: Protocol<Id>>() -> World<X> {
    let named = |(at, name)| member(at, &[0]).named(name);
    let [a, b, c] = [(1, "a"), (2, "b"), (3, "c")].map(named);
    let known = [&a, &b, &c].map(|it| (it.id, it.name.clone()));
    let mut survivor = survivor([member(0, &[]), a, b, c]);
    // Set `remembered` only for the property `DISPLACED` to read. The protocol is not affected,
    // since it has already started, and reads this field only at its start.
    survivor.process.remembered = known.into();
    let [b, c] = [(1, "b"), (2, "c")].map(named).map(Process::restarted).map(Host::new);
    let mut world = sequential(world(&[survivor, b, c], &[DISPLACED]));
    world.setting.requests = steps(0, &[Step::Forget(process::first(1))]);
    world
}

fn rejoining<X: Protocol<Id>>() -> World<X> {
    let [survivor, _] = established([member(0, &[]), member(1, &[0])]);
    let restarted = Host::new(member(1, &[]).remembering(&[0, 2]).restarted());
    lossy(&[survivor, restarted], &[MUTUAL, JOINED, COUNTED, RELEASED])
}

/// A cluster of two, and a node that joins it.
fn growing<X: Protocol<Id>>() -> World<X> {
    let [founder, second] = established([member(0, &[]), member(1, &[0])]);
    lossy(&[founder, second, Host::new(member(2, &[0]))], &[FLUSHED, CLOSED])
}

fn steps(node: u8, steps: &[Step]) -> Vec<(ModelPeer, Step)> {
    steps.iter().map(|step| (ModelPeer(node), *step)).collect()
}

fn early<X: Protocol<Id>>() -> World<X> {
    let mut world = growing();
    world.setting.first_requests = steps(2, &[Step::Broadcast]);
    world.setting.requests = steps(2, &[Step::Leave { timeout: Ticks(1) }]);
    world
}

fn newcomer<X: Protocol<Id>>() -> World<X> {
    let mut world = growing();
    world.setting.requests = steps(1, &[Step::Broadcast, Step::Leave { timeout: NEVER }]);
    world
}

fn twins<X: Protocol<Id>>() -> World<X> {
    lossy(&established([member(0, &[]).named("a"), member(1, &[0]).named("a")]), &[TWINS])
}

fn successor<X: Protocol<Id>>() -> World<X> {
    let [seed, _crashed] = established([member(0, &[]), member(2, &[0]).named("a")]);
    world(&[seed, Host::new(member(1, &[0]).named("a").restarted())], &[SUCCEEDED])
}

fn resumed<X: Protocol<Id>>() -> World<X> {
    let [a, b, _] = established([member(0, &[]), member(1, &[0]), member(2, &[0])]);
    let [_, _, c, d] =
        established([member(0, &[]), member(1, &[0]), member(2, &[0]), member(3, &[0])]);
    let mut world = sequential(world(&[a, b, c, d], &[CURRENT, REFRESHED]));
    world.setting.faults.loss = Fault::AtMost(2);
    world.setting.first_requests = [0, 1].map(|it| (ModelPeer(it), Step::Resume)).into();
    world
}

fn paused<X: Protocol<Id>>() -> World<X> {
    let mut world = lossy(&established([member(0, &[]), member(1, &[0])]), &[REFRESHED]);
    world.setting.requests = [0, 1].map(|it| (ModelPeer(it), Step::Resume)).into();
    world
}

fn abort<X: Protocol<Id>>() -> World<X> {
    let mut world = world(&established([member(0, &[]), member(1, &[0])]), &[FLUSHED, CLOSED]);
    world.setting.requests =
        steps(0, &[Step::Broadcast, Step::Leave { timeout: Ticks(1) }, Step::Abort]);
    world
}

fn departure<X: Protocol<Id>>() -> World<X> {
    let mut world = lossy(&established([member(0, &[]), member(1, &[0])]), &[FLUSHED, CLOSED]);
    world.setting.faults.crash = Fault::AtMost(1);
    world.setting.first_requests = steps(0, &[Step::Broadcast, Step::Broadcast]);
    world.setting.requests = steps(0, &[Step::Leave { timeout: Ticks(1) }]);
    world
}
