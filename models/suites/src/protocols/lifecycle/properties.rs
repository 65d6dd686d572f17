//! The properties of the life cycle, checked against the records that the [test harness](Host)
//! keeps.
//!
//! A restarted node *remembers* the members that it had stored, and *counts* them as absent members
//! until they return. A node is *sought* while former members try to reach its previous process. A
//! leaving node *flushes*: it waits until the others have its broadcasts.

use rumormill_contract::Protocol;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Local, Snapshot};
use rumormill_protocols::protocols::lifecycle::Role;

use super::host::{Host, Phase};
use super::list::Id;

pub(super) const MUTUAL: &str = "two members that have joined list each other";
pub(super) const ROOTED: &str = "a node that has joined lists the founder of its cluster";
pub(super) const JOINED: &str = "while all nodes run, each has joined";
pub(super) const ENDED: &str = "each running node has joined, although a member may have crashed";
pub(super) const PATIENT: &str = "no cluster is founded while one of its nodes is sought";
pub(super) const CURRENT: &str = "after a pause, a node trusts only a list with all members";
pub(super) const REFRESHED: &str = "after a pause, a node trusts its list again";
pub(super) const TWINS: &str = "a running member with the name of a later one is known as its twin";
pub(super) const SUCCEEDED: &str =
    "a process that has stopped before its namesake began is no twin";
pub(super) const TRUSTED: &str = "a client accepts only the list of a seed that has joined";
pub(super) const SEPARATE: &str = "no node lists a process of another cluster";
pub(super) const COUNTED: &str =
    "a remembered member counts until it is back, or the node joins one that has kept running";
pub(super) const RELEASED: &str = "no member that is back counts as absent";
pub(super) const DISPLACED: &str =
    "a remembered member counts until its name is back, whoever has its address";
pub(super) const FLUSHED: &str =
    "a flush that succeeds has reached every live member that is owed the messages";
pub(super) const CLOSED: &str = "a node that leaves has stopped";

type At<'a, X> = Snapshot<'a, Host<X>, ()>;

/// Returns the properties whose descriptions are listed in `claims`.
pub(super) fn properties<X: Protocol<Id>>(claims: &[&str]) -> Vec<Property<Host<X>, ()>> {
    use PropertyKind::{AgainIfFair, Always};
    let mut properties = vec![
        Property::new(MUTUAL, Always, |at: &At<'_, X>| {
            joined(at).all(|one| joined(at).all(|other| one.list.has(other.process.id)))
        }),
        Property::new(ROOTED, Always, |at| {
            let mut founders = all(at).filter(|it| it.process.seeds.is_empty());
            founders.all(|founder| joined(at).all(|it| it.list.has(founder.process.id)))
        }),
        Property::new(JOINED, AgainIfFair, |at| {
            at.locals().any(|it| !it.alive) || all(at).all(|it| it.has_joined)
        }),
        Property::new(ENDED, AgainIfFair, |at| running(at).all(|it| it.has_joined)),
        Property::new(PATIENT, Always, |at| {
            joined(at).next().is_none() || all(at).all(|it| !it.process.is_sought)
        }),
        Property::new(CURRENT, Always, |at| {
            let mut trusting = all(at).zip(at.of_each(is_refreshing)).filter(|it| !*it.1);
            trusting.all(|(one, _)| all(at).all(|other| one.list.has(other.process.id)))
        }),
        Property::new(REFRESHED, AgainIfFair, |at| at.of_each(is_refreshing).all(|it| !*it)),
        Property::new(TWINS, AgainIfFair, |at| at.of_each(twins).any(|it| !it.is_empty())),
        Property::new(SUCCEEDED, Always, |at| {
            at.of_each(twins)
                .all(|it| it.iter().all(|id| all(at).any(|host| host.process.id == *id)))
        }),
        Property::new(TRUSTED, Always, |at| all(at).all(|it| !it.has_copied_unjoined)),
        Property::new(SEPARATE, Always, |at| {
            all(at).all(|one| {
                let mut listed = all(at).filter(|other| one.list.has(other.process.id));
                listed.all(|other| other.process.cluster == one.process.cluster)
            })
        }),
        Property::new(COUNTED, Always, is_counted),
        Property::new(RELEASED, AgainIfFair, |at| {
            let mut hosts = all(at).zip(at.of_each(absent));
            hosts.all(|(host, absent)| absent.iter().all(|id| host.list.at(*id).is_none()))
        }),
        Property::new(DISPLACED, Always, |at| at.of_each(misses_by_name).all(|it| *it)),
        Property::new(FLUSHED, Always, is_flushed),
        Property::new(CLOSED, AgainIfFair, |at| {
            let is_leaving = |local: &Local<Host<X>, ()>| {
                let host = &local.node.protocol;
                local.alive && host.phase != Phase::Running && !host.machine().leaving.is_closed()
            };
            at.of_each(is_leaving).all(|it| !*it)
        }),
    ];
    properties.retain(|property| claims.contains(&property.name));
    properties
}

fn all<'a, X: Protocol<Id>>(at: &'a At<'_, X>) -> impl Iterator<Item = &'a Host<X>> {
    at.locals().map(|local| &local.node.protocol)
}

fn running<'a, X: Protocol<Id>>(at: &'a At<'_, X>) -> impl Iterator<Item = &'a Host<X>> {
    at.alive().map(|local| &local.node.protocol).filter(|it| it.phase == Phase::Running)
}

fn joined<'a, X: Protocol<Id>>(at: &'a At<'_, X>) -> impl Iterator<Item = &'a Host<X>> {
    running(at).filter(|it| it.has_joined && it.process.role == Role::Member)
}

/// The *twins* that a node knows of. A twin is a member that is still running, although a newer
/// member has the same name.
fn twins<X: Protocol<Id>>(local: &Local<Host<X>, ()>) -> Vec<Id> {
    let (host, machine) = (&local.node.protocol, local.node.protocol.machine());
    host.list.others().filter(|id| machine.namesakes.twin(id).is_some()).collect()
}

fn is_refreshing<X: Protocol<Id>>(local: &Local<Host<X>, ()>) -> bool {
    let host = &local.node.protocol;
    host.machine().is_refreshing(&host.list.view())
}

/// The members that the node remembers from before its restart, and still counts as absent.
fn absent<X: Protocol<Id>>(local: &Local<Host<X>, ()>) -> Vec<Id> {
    let (host, machine) = (&local.node.protocol, local.node.protocol.machine());
    let remembered = host.process.remembered.iter().map(|(id, _)| *id);
    remembered.filter(|id| machine.remembered.at(id).is_some()).collect()
}

/// Whether the node identifies absent members by name. A remembered member must count as absent
/// exactly if no entry of the member list has its name.
fn misses_by_name<X: Protocol<Id>>(local: &Local<Host<X>, ()>) -> bool {
    let (host, list) = (&local.node.protocol, local.node.protocol.list.entries());
    let is_listed = |name: &String| list.iter().any(|it| it.name.as_ref() == Some(name));
    let missing = host.process.remembered.iter().filter(|(_, name)| !is_listed(name));
    let absent = host.machine().remembered.unlisted(&list);
    !local.alive || absent.iter().map(|it| it.id).eq(missing.map(|(id, _)| *id))
}

/// Whether each node still counts every remembered member that has not returned. A node is exempt
/// once it has joined and lists a survivor, that is, a member that has not restarted.
fn is_counted<X: Protocol<Id>>(at: &At<'_, X>) -> bool {
    at.locals().zip(at.of_each(absent)).filter(|(local, _)| local.alive).all(|(local, absent)| {
        let host = &local.node.protocol;
        let lists_survivor = all(at).any(|it| it.is_established && host.list.has(it.process.id));
        let counts = |(id, _): &(Id, String)| absent.contains(id) || host.list.at(*id).is_some();
        host.has_joined && lists_survivor || host.process.remembered.iter().all(counts)
    })
}

/// Whether each successful flush has delivered the messages to all running members that should have
/// them:
///
/// - the members that the sender listed at its last broadcast;
/// - the members that had joined in the initial state, even if the sender has not discovered them.
fn is_flushed<X: Protocol<Id>>(at: &At<'_, X>) -> bool {
    let reports_success = |local: &Local<Host<X>, ()>| {
        let host = &local.node.protocol;
        let (machine, view) = (host.machine(), host.list.view());
        let is_lagging = machine.leaving.lagging.keys().any(|member| view.contains(member));
        host.phase == Phase::Left && !is_lagging && !machine.has_sent_unjoined(&view)
    };
    all(at).zip(at.of_each(reports_success)).filter(|(_, success)| **success).all(|(origin, _)| {
        let is_owed =
            |it: &&Host<X>| it.is_established || origin.recipients.contains(&it.process.id);
        running(at).filter(is_owed).all(|member| member.received == origin.sent)
    })
}
