//! Prints what happens to the members of the group, and what a user should check.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;
use std::{future, mem};

use anyhow::Result;
use rumormill::SocketPeer;
use rumormill::protocols::membership::{Cause, Notice};
use tokio::time::{Instant, sleep_until};

use super::identity::limit_of;
use super::printer::{Change, Printer};
use super::separations::Separations;
use super::settings::Settings;
use crate::command::monitor::now;
use crate::command::monitor::status::{Member, State};
use crate::command::numbers::counted;
use crate::command::output::{printable, say_aside, warn_aside};

/// How long notices are collected, so that many members that join together take one line.
const PAUSE: Duration = Duration::from_millis(100);

/// How many members are named in a line.
const NAMED: usize = 4;

/// The shortest time between two warnings that others took this node for silent.
const BETWEEN_REFUTATIONS: Duration = Duration::from_secs(60);

/// What has happened since the last look at the list.
pub(super) struct News {
    me: SocketPeer,
    cluster: String,
    /// Whether the user has chosen the name of the cluster.
    is_named: bool,
    is_overlay: bool,
    has_contacts: bool,
    /// The host names of the seeds, by their addresses.
    seeds: BTreeMap<SocketAddr, String>,
    waiting: Vec<Notice<SocketPeer>>,
    /// When to print the notices. `None` if there are none.
    due: Option<Instant>,
    /// The list when notices were last printed.
    known: BTreeMap<SocketPeer, Member>,
    separations: Separations,
    next_refutation: Instant,
    /// The longest datagram that this node sends. `None` if the user knows that a member accepts less.
    max_datagram: Option<usize>,
}

impl News {
    pub(super) fn new(settings: &Settings, me: SocketPeer, contacts: usize) -> Self {
        Self {
            me,
            cluster: settings.label.as_str().into(),
            is_named: settings.has_label,
            is_overlay: settings.is_overlay(),
            has_contacts: contacts > 0,
            seeds: BTreeMap::new(),
            waiting: Vec::new(),
            due: None,
            known: BTreeMap::from([(me, Member::new(me))]),
            separations: Separations::new(me, settings.ways.offered_for()),
            next_refutation: Instant::now(),
            max_datagram: Some(settings.ways.max_datagram),
        }
    }

    /// The seeds have these names and addresses.
    pub(super) fn name_seeds(&mut self, names: BTreeMap<SocketAddr, String>) {
        self.seeds = names;
    }

    /// Waits until there are notices to print.
    pub(super) async fn is_due(&self) {
        match self.due {
            Some(due) => sleep_until(due).await,
            None => future::pending().await,
        }
    }

    pub(super) fn add(&mut self, notice: Notice<SocketPeer>) {
        self.waiting.push(notice);
        self.due.get_or_insert_with(|| Instant::now() + PAUSE);
    }

    /// Prints all notices. `members` is the list by now.
    pub(super) fn tell(
        &mut self,
        members: &BTreeMap<SocketPeer, Member>,
        printer: &mut Printer,
    ) -> Result<()> {
        self.due = None;
        let mut known = mem::replace(&mut self.known, members.clone());
        // The members after each notice. By now, some of them have changed again.
        let mut live: BTreeSet<_> = live(&known).collect();
        known.extend(members.clone());
        let (mut joined, mut left) = (Vec::new(), Vec::new());
        let (mut has_failed, mut has_left) = (false, false);
        let is_ending = members.get(&self.me).is_some_and(|own| own.state == State::Left);
        for notice in mem::take(&mut self.waiting) {
            if let Some((peer, change, cause)) = change(&notice) {
                printer.member(peer, known.get(&peer), change, cause)?;
            }
            if is_ending {
                continue;
            }
            if !matches!(notice, Notice::Joined(_)) {
                self.say_joined(&mut joined, live.len());
            }
            if !matches!(notice, Notice::Left(_)) {
                say_left(&mut left, live.len());
            }
            match notice {
                Notice::Joined(peer) | Notice::Recovered(peer) => live.insert(peer),
                Notice::Failed { peer, .. } | Notice::Left(peer) => live.remove(&peer),
                _ => false,
            };
            match &notice {
                Notice::Joined(peer) => joined.push(named(*peer, &known)),
                Notice::Left(peer) => left.push(named(*peer, &known)),
                _ => self.say(&notice, &known, live.len()),
            }
            if let Notice::Joined(peer) | Notice::Described(peer) = notice
                && let Some(member) = known.get(&peer)
            {
                self.compare_limits(&named(peer, &known), limit_of(&member.tags));
            }
            has_failed |= matches!(notice, Notice::Failed { .. });
            has_left |= matches!(notice, Notice::Left(_));
        }
        self.say_joined(&mut joined, live.len());
        say_left(&mut left, live.len());
        self.warn_of_separations(members);
        if live.len() == 1 && has_failed {
            warn_aside(
                "all neighbours are lost; the node keeps trying to reach them; if they run, check firewalls and routes for UDP",
            );
        } else if live.len() == 1 && has_left && self.has_contacts {
            // The first node of a group needs no others.
            warn_aside("all neighbours have left; the node keeps trying to join again");
        }
        Ok(())
    }

    /// How many members have returned from a long separation.
    pub(super) fn separations(&self) -> u64 {
        self.separations.count
    }

    fn warn_of_separations(&mut self, members: &BTreeMap<SocketPeer, Member>) {
        // The neighbours in an overlay change without a separation.
        if self.is_overlay {
            return;
        }
        let returned = self.separations.see(live(members), now());
        if !returned.is_empty() {
            let names = listed(&mut returned.iter().map(|&peer| named(peer, members)).collect());
            warn_aside(format_args!(
                "long separation: this node had no contact with {names}; both sides may lack messages of that time \
                 that are no longer offered; send again what they must have"
            ));
        }
    }

    fn say_joined(&mut self, joined: &mut Vec<String>, size: usize) {
        if joined.is_empty() {
            return;
        }
        let (all, size) = (listed(joined), counted(size, "node", "nodes"));
        say_aside(format_args!("joined: {all}; the cluster `{}` has {size}", self.cluster));
        let is_elsewhere = |peer: &SocketPeer| !peer.address().ip().is_loopback();
        if !self.is_named && self.known.keys().any(is_elsewhere) {
            self.is_named = true;
            say_aside(format_args!(
                "`{}` is the default name of a cluster; other clusters stay apart if each has a --label of its own",
                self.cluster
            ));
        }
    }

    /// Warns once if a member does not accept the longest datagrams of this node.
    fn compare_limits(&mut self, member: &str, limit: usize) {
        if let Some(own) = self.max_datagram.take_if(|own| limit < *own) {
            warn_aside(format_args!(
                "{member} accepts no datagrams of more than {limit} bytes, and this node sends up to {own}; set the \
                 same --max-datagram on all nodes, or long messages and all after them are lost"
            ));
        }
    }

    fn say(
        &mut self,
        notice: &Notice<SocketPeer>,
        known: &BTreeMap<SocketPeer, Member>,
        size: usize,
    ) {
        let named = |peer: &SocketPeer| named(*peer, known);
        match notice {
            Notice::Suspected { peer, cause: Cause::Silence } => {
                say_aside(format_args!("suspected: {} does not answer", named(peer)));
            }
            Notice::Suspected { peer, .. } => {
                say_aside(format_args!("suspected: {} does not answer another node", named(peer)))
            }
            Notice::Recovered(peer) => {
                say_aside(format_args!("recovered: {} answers again", named(peer)));
            }
            Notice::Failed { peer, cause: Cause::Restart } => {
                say_aside(format_args!("restarted: {} is another process now", named(peer)));
            }
            Notice::Failed { peer, cause } => {
                let why = match cause {
                    Cause::Report => "has not answered other nodes in time",
                    _ => "has not answered in time",
                };
                warn_aside(format_args!("failed: {} {why}; {}", named(peer), remaining(size)));
            }
            Notice::Refuted(peer) => self.say_refuted(&named(peer)),
            Notice::SameName(peer) => warn_aside(format_args!(
                "{} has the same name as this node; give each a --name of its own",
                named(peer)
            )),
            Notice::SameAddress(peer) => warn_aside(format_args!(
                "another running process claims {}, the address of this node; the others list \
                 the one that started last; give each host an address of its own, or check --advertise on both",
                peer.address()
            )),
            Notice::OnlyThroughOthers(peer) => warn_aside(format_args!(
                "other nodes reach {}, and this one does not; check firewalls and routes between them, and its \
                 --advertise; or does the network lose many datagrams?",
                named(peer)
            )),
            Notice::SeenElsewhere(peer) => warn_aside(format_args!(
                "another node sees this one at {}, not at the address that it advertises, and cannot add it to its \
                 list; check --advertise, and routers that translate addresses",
                peer.address()
            )),
            // Nothing is new if a member was there, and has failed or left.
            Notice::SilentContact(peer)
                if known.keys().any(|it| it.address() == peer.address()) => {}
            Notice::SilentContact(peer) => self.say_silent(peer.address()),
            Notice::TurnedAway(peer) => warn_aside(format_args!(
                "no room for {} on the list of {} members; run larger clusters with --overlay",
                peer.address(),
                known.len()
            )),
            Notice::Joined(_) | Notice::Left(_) | Notice::Described(_) => {}
        }
    }

    /// Reports an address of `--join` that does not answer.
    pub(super) fn say_silent(&self, contact: SocketAddr) {
        let how = if self.is_overlay { " with --overlay" } else { "" };
        let named = self.seeds.get(&contact).map(|name| format!("{name}, which is "));
        warn_aside(format_args!(
            "cannot join through {}{contact}: no node of the cluster `{}` answers there; does it run{how}, and has it \
             the same --label, the same key, and no other address in --advertise? This node keeps trying",
            named.unwrap_or_default(),
            self.cluster
        ));
    }

    /// A host that is overloaded would otherwise get a warning in each period.
    fn say_refuted(&mut self, by: &str) {
        let now = Instant::now();
        if now >= self.next_refutation {
            self.next_refutation = now + BETWEEN_REFUTATIONS;
            warn_aside(format_args!(
                "{by} reports that this node did not answer; is this host or its network overloaded?"
            ));
        }
    }
}

fn say_left(left: &mut Vec<String>, size: usize) {
    if !left.is_empty() {
        say_aside(format_args!("left: {}; {}", listed(left), remaining(size)));
    }
}

/// Empties a list of names. Only the first ones are written out.
fn listed(names: &mut Vec<String>) -> String {
    let more = names.len().saturating_sub(NAMED);
    names.truncate(NAMED);
    if more > 0 {
        names.push(format!("and {}", counted(more, "other", "others")));
    }
    mem::take(names).join(", ")
}

fn remaining(size: usize) -> String {
    counted(size, "node remains", "nodes remain")
}

/// The member that has changed, how, and why.
fn change(notice: &Notice<SocketPeer>) -> Option<(SocketPeer, Change, Option<Cause>)> {
    Some(match notice {
        Notice::Joined(peer) => (*peer, Change::Joined, None),
        Notice::Suspected { peer, cause } => (*peer, Change::Suspected, Some(*cause)),
        Notice::Recovered(peer) => (*peer, Change::Recovered, None),
        Notice::Failed { peer, cause } => (*peer, Change::Failed, Some(*cause)),
        Notice::Left(peer) => (*peer, Change::Left, None),
        Notice::Described(peer) => (*peer, Change::Described, None),
        _ => return None,
    })
}

/// The address of a member, with its name if it has one.
pub(super) fn named(peer: SocketPeer, members: &BTreeMap<SocketPeer, Member>) -> String {
    let name = members.get(&peer).map_or("", |member| &member.name);
    match name.is_empty() {
        true => peer.address().to_string(),
        false => format!("{} ({})", peer.address(), printable(name)),
    }
}

/// The members that belong to the group.
fn live(members: &BTreeMap<SocketPeer, Member>) -> impl Iterator<Item = SocketPeer> {
    members.iter().filter(|(_, member)| member.state.is_live()).map(|(&peer, _)| peer)
}
