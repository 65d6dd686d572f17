//! Suites for joining through a *virtual seed*, such as a load balancer. Each attempt may lead to
//! another node, or to the sender itself.

use rumormill_contract::Protocol;

use super::host::{Host, Machine};
use super::list::Id;
use super::process::{Process, balanced, established, member};
use super::properties::{JOINED, MUTUAL, ROOTED};
use super::{Seeded, World, lossy, sequential, world};
use crate::Suite;

pub(super) fn suites() -> Vec<Suite> {
    let founding_about =
        "a virtual seed: it leads each of two new nodes to either; one message is lost";
    let looping_about = "a virtual seed: it leads both new nodes to the first; one message is lost";
    let echo_about = "a virtual seed: it leads the seed of a node to itself, or to the founder";
    let misled_about = "a virtual seed: it leads two restarted nodes to each other, or one of them to \
                        the running cluster";
    vec![
        Suite::new("lifecycle-virtual-2", founding_about, founding::<Machine>)
            .with_external_peers()
            .with_bugs(founding::<Seeded>, &[("reaches_a_seed_only_at_its_address", JOINED)]),
        Suite::new("lifecycle-looping-2", looping_about, looping::<Machine>)
            .with_external_peers()
            .with_bugs(looping::<Seeded>, &[("waits_for_another_backend", JOINED)]),
        Suite::new("lifecycle-echo-3", echo_about, echo::<Machine>)
            .with_external_peers()
            .with_bugs(echo::<Seeded>, &[("counts_its_own_answer", ROOTED)]),
        Suite::new("lifecycle-misled-4", misled_about, misled::<Machine>)
            .with_external_peers()
            .with_bugs(
                misled::<Seeded>,
                &[("takes_one_backend_for_all", ROOTED), ("stops_at_the_first_backend", JOINED)],
            ),
    ]
}

fn founding<X: Protocol<Id>>() -> World<X> {
    sequential(lossy(&[0, 1].map(|it| Host::new(balanced(it, &[0, 1]))), &[MUTUAL, JOINED]))
}

fn looping<X: Protocol<Id>>() -> World<X> {
    sequential(lossy(&[0, 1].map(|it| Host::new(balanced(it, &[0]))), &[MUTUAL, JOINED]))
}

fn echo<X: Protocol<Id>>() -> World<X> {
    let hosts = [member(0, &[]), balanced(1, &[0, 1]), member(2, &[1])].map(Host::new);
    sequential(world(&hosts, &[MUTUAL, ROOTED, JOINED]))
}

/// The restarted nodes have new addresses, and together the expected size. Their startup period
/// lasts until they have found the cluster.
fn misled<X: Protocol<Id>>() -> World<X> {
    let cluster = established([member(0, &[]), member(1, &[0])]);
    let restart = |it: Process| {
        Host::new(Process { is_sought: true, expected_size: Some(2), ..it.restarted() })
    };
    let restarted = [balanced(2, &[1, 2, 3]), balanced(3, &[2])].map(restart);
    sequential(world(&[cluster, restarted].concat(), &[MUTUAL, ROOTED, JOINED]))
}
