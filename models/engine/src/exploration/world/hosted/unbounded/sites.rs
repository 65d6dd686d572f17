//! The states of the unbounded search, and their successors. This search checks a modelled cluster
//! (the *hosted world*) without limiting the messages in flight.
//!
//! A *site* is the local state of one node together with its inbox. The inbox is a *bag* (a
//! multiset) of messages, each with a finite count or in endless supply. Messages that have no
//! effect on the node are *pruned* from it. Sites are interned and every operation on them is
//! memoised, so a successor of a state costs a few table look-ups.
//!
//! A transition is *idle* if it does not change its node, and its input is a timer or a message in
//! endless supply. It can be repeated any number of times, so the messages that it sends are in
//! endless supply, too. The search adds those messages to every state at once (it *closes* the
//! state), and does not count idle transitions as steps.

use std::ops::Range;

use hashbrown::HashMap;

use super::bag::{EMPTY, ENDLESS, Entry};
use super::locals::{Locals, Transition};
use super::pruning::Pruning;
use super::{MAX_MESSAGES, PerNode};
use crate::world::{NodeInput, State, WorldError};

/// A state of the search. It also stands for every state that results from losing some of its
/// messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Cover {
    pub(super) sites: PerNode,
    /// The remaining budget of duplicates.
    pub(super) duplicates: u8,
}

#[derive(Clone, Copy)]
struct Site {
    local: u32,
    inbox: u32,
    /// A Bloom filter of the inbox, which speeds up subsumption tests.
    signature: u64,
    /// The bag that the idle transitions send to each node.
    idle_sends: PerNode,
    /// The interned list of the cluster's true members, copied from the local state.
    membership: u32,
    /// A bit for each call that this node has answered.
    answered: u32,
}

/// A transition, as it applies to a site.
#[derive(Clone, Copy)]
struct Move {
    transition: u32,
    /// The site afterwards, without the messages that the node sends to itself.
    to: u32,
    /// Whether the network duplicates the delivered message, so that it stays in the inbox. This
    /// spends one unit of the duplication budget.
    duplicates: bool,
}

/// The caches for operations on sites. They are valid for one *pass*, a complete search with fixed
/// settings.
#[derive(Default)]
struct Tables {
    sites: Vec<Site>,
    /// Maps a local state and an unpruned inbox to their site.
    numbers: HashMap<(u32, u32), u32>,
    /// Maps a site and a bag of arriving messages to the resulting site.
    arrivals: HashMap<(u32, u32), u32>,
    /// Maps a site and a new cluster membership to the resulting site.
    memberships: HashMap<(u32, u32), u32>,
    moves: Vec<Move>,
    /// The range of a site's moves in `moves`. The key is the site, and the bit set of the calls
    /// that any node has answered. A *call* is a request whose caller waits for an answer.
    known_moves: HashMap<(u32, u32), Range<u32>>,
}

pub(super) struct Sites<'a> {
    pub(super) locals: Locals<'a>,
    pruning: Pruning,
    tables: Tables,
    nodes: usize,
    /// An inbox counts up to this many copies of a message. More are widened to an endless supply.
    max_copies: u8,
    max_restarts: u8,
    /// Whether a closure was abandoned at [`MAX_MESSAGES`]. The search is then incomplete.
    pub(super) has_overflowed: bool,
}

impl<'a> Sites<'a> {
    pub(super) fn new(locals: Locals<'a>) -> Self {
        let (pruning, tables) = Default::default();
        Self {
            nodes: locals.nodes(),
            locals,
            pruning,
            tables,
            max_copies: 0,
            max_restarts: 0,
            has_overflowed: false,
        }
    }

    /// Forgets all sites, since they depend on these settings and on what is pruned.
    pub(super) fn begin_pass(&mut self, max_copies: u8, max_restarts: u8) {
        self.tables = Tables::default();
        self.max_copies = max_copies;
        self.max_restarts = max_restarts;
    }

    /// See [`Pruning::verify`].
    pub(super) fn verify_pruning(&mut self) -> bool {
        self.pruning.verify(&mut self.locals)
    }

    /// Converts an initial state of the hosted world to a state of this search.
    pub(super) fn initial(&mut self, state: &State) -> Result<Cover, WorldError> {
        let (inboxes, mut sites) = (self.locals.by_receiver(&state.flights), PerNode::default());
        for node in 0..self.nodes {
            let local = self.locals.initial(state, node);
            sites[node] = self.number(local, inboxes[node])?;
        }
        Ok(Cover { sites: self.close(None, sites)?, duplicates: state.left.duplications })
    }

    /// Calls `found` with the index of each enabled transition that is not idle, and the state after it.
    pub(super) fn successors(
        &mut self,
        state: &Cover,
        mut found: impl FnMut(u32, Cover),
    ) -> Result<(), WorldError> {
        let answered = self.of(state).map(|it| it.answered).sum();
        for node in 0..self.nodes {
            for index in self.moves(state.sites[node], answered)? {
                let Move { transition, to, duplicates } = self.tables.moves[index as usize];
                let Some(duplicates) = state.duplicates.checked_sub(duplicates.into()) else {
                    continue;
                };
                let membership = self.get(to).membership;
                let mut sites = state.sites;
                sites[node] = to;
                let sends = self.locals.transition(transition).sends;
                for (site, sent) in sites[..self.nodes].iter_mut().zip(sends) {
                    *site = self.with_membership(*site, membership)?;
                    *site = self.with_messages(*site, sent)?;
                }
                found(
                    transition,
                    Cover { sites: self.close(Some(state.sites), sites)?, duplicates },
                );
            }
        }
        Ok(())
    }

    /// The indices of the idle transitions of all nodes.
    pub(super) fn idle_transitions(&mut self, state: &Cover) -> Result<Vec<u32>, WorldError> {
        let mut idle = Vec::new();
        for Site { local, inbox, .. } in Vec::from_iter(self.of(state).copied()) {
            idle.extend(self.idle(local, inbox)?);
        }
        Ok(idle)
    }

    pub(super) fn locals_of(&self, state: &Cover) -> PerNode {
        let mut locals = PerNode::default();
        locals.iter_mut().zip(self.of(state)).for_each(|(local, site)| *local = site.local);
        locals
    }

    /// Writes the part of a state that properties can see: the nodes, and the issued requests.
    pub(super) fn write_nodes(&self, state: &Cover, out: &mut State) {
        let locals = || self.of(state).map(|it| self.locals.get(it.local));
        out.issued = locals().map(|it| it.issued).sum();
        out.locals.clear();
        out.locals.extend(locals().map(|it| it.machine));
    }

    /// Whether `large` can do all that `small` can, given that their local states are equal.
    pub(super) fn subsumes(&self, large: &Cover, small: &Cover) -> bool {
        let pairs = || self.of(large).zip(self.of(small));
        large.duplicates >= small.duplicates
            && pairs().all(|(large, small)| small.signature & !large.signature == 0)
            && pairs().all(|(large, small)| self.locals.bags.covers(large.inbox, small.inbox))
    }

    /// An estimate of the memory in use.
    pub(super) fn bytes(&self) -> usize {
        let Tables { sites, numbers, arrivals, memberships, moves, known_moves } = &self.tables;
        self.locals.bytes()
            + sites.capacity() * size_of::<Site>()
            + moves.capacity() * size_of::<Move>()
            + known_moves.allocation_size()
            + [numbers, arrivals, memberships].map(HashMap::allocation_size).iter().sum::<usize>()
    }

    fn get(&self, site: u32) -> &Site {
        &self.tables.sites[site as usize]
    }

    fn of(&self, state: &Cover) -> impl Iterator<Item = &Site> {
        state.sites.into_iter().take(self.nodes).map(|it| self.get(it))
    }

    /// Adds the messages of idle transitions to the inboxes, until nothing changes. `before` is the
    /// previous state, or `None` for an initial state. It is already closed, so its messages need
    /// not be added again.
    fn close(
        &mut self,
        mut before: Option<PerNode>,
        mut sites: PerNode,
    ) -> Result<PerNode, WorldError> {
        while before != Some(sites) {
            let now = sites;
            let messages = |site: &u32| self.locals.bags.get(self.get(*site).inbox).len();
            if now[..self.nodes].iter().any(|it| messages(it) > MAX_MESSAGES) {
                self.has_overflowed = true;
                break;
            }
            for from in 0..self.nodes {
                for to in 0..self.nodes {
                    let sent = self.get(now[from]).idle_sends[to];
                    // If the receiver's local state has changed, add the messages again. They may
                    // have been pruned in its old state, but have an effect in the new state.
                    let has_arrived = |before: PerNode| {
                        self.get(before[from]).idle_sends[to] == sent
                            && self.get(before[to]).local == self.get(now[to]).local
                    };
                    if sent != EMPTY && !before.is_some_and(has_arrived) {
                        sites[to] = self.with_messages(sites[to], sent)?;
                    }
                }
            }
            before = Some(now);
        }
        Ok(sites)
    }

    fn with_messages(&mut self, site: u32, bag: u32) -> Result<u32, WorldError> {
        if bag == EMPTY {
            return Ok(site);
        } else if let Some(&known) = self.tables.arrivals.get(&(site, bag)) {
            return Ok(known);
        }
        let Site { local, inbox, .. } = *self.get(site);
        let bags = &mut self.locals.bags;
        let inbox = bags.widened([bags.get(inbox), bags.get(bag)].concat(), self.max_copies);
        let next = self.number(local, inbox)?;
        self.tables.arrivals.insert((site, bag), next);
        Ok(next)
    }

    fn with_membership(&mut self, site: u32, membership: u32) -> Result<u32, WorldError> {
        if self.get(site).membership == membership {
            return Ok(site);
        } else if let Some(&known) = self.tables.memberships.get(&(site, membership)) {
            return Ok(known);
        }
        let Site { local, inbox, .. } = *self.get(site);
        let changed = self.locals.with_membership(local, membership);
        self.pruning.record_step(local, changed);
        let next = self.number(changed, inbox)?;
        self.tables.memberships.insert((site, membership), next);
        Ok(next)
    }

    /// The site for a local state and an inbox, which is pruned first.
    fn number(&mut self, local: u32, inbox: u32) -> Result<u32, WorldError> {
        if let Some(&known) = self.tables.numbers.get(&(local, inbox)) {
            return Ok(known);
        }
        let mut kept = self.locals.bags.get(inbox).to_vec();
        if self.locals.summary(local).alive {
            kept.retain(|it| self.pruning.keeps(&mut self.locals, local, it.0));
        }
        let kept = self.locals.bags.number(kept);
        let site =
            if kept == inbox { self.create(local, inbox) } else { self.number(local, kept) }?;
        self.tables.numbers.insert((local, inbox), site);
        Ok(site)
    }

    fn create(&mut self, local: u32, inbox: u32) -> Result<u32, WorldError> {
        let idle = self.idle(local, inbox)?;
        let locals = &mut self.locals;
        let idle_sends = std::array::from_fn(|to| {
            let sent = idle.iter().flat_map(|it| locals.bags.get(locals.transition(*it).sends[to]));
            let endless = sent.map(|it| (it.0, ENDLESS)).collect();
            locals.bags.number(endless)
        });
        self.tables.sites.push(Site {
            local,
            inbox,
            signature: locals.bags.signature(inbox),
            idle_sends,
            membership: locals.get(local).membership,
            answered: locals.summary(local).answered,
        });
        Ok(self.tables.sites.len() as u32 - 1)
    }

    /// The messages that a node can receive now. Before its start, they wait.
    fn deliverable(&self, local: u32, inbox: u32) -> Vec<Entry> {
        self.locals.bags.get(if self.locals.summary(local).alive { inbox } else { EMPTY }).to_vec()
    }

    fn endless_inputs(&self, local: u32, inbox: u32) -> impl Iterator<Item = NodeInput> + use<> {
        let messages = self.deliverable(local, inbox).into_iter();
        messages.filter(|it| it.1 == ENDLESS).map(|it| it.0.input())
    }

    fn idle(&mut self, local: u32, inbox: u32) -> Result<Vec<u32>, WorldError> {
        let mut idle = Vec::new();
        for input in self.locals.timers(local).chain(self.endless_inputs(local, inbox)) {
            let all = self.locals.transitions(local, input)?;
            idle.extend(all.filter(|it| self.locals.transition(*it).to == local));
        }
        Ok(idle)
    }

    fn moves(&mut self, site: u32, answered: u32) -> Result<Range<u32>, WorldError> {
        if let Some(known) = self.tables.known_moves.get(&(site, answered)) {
            return Ok(known.clone());
        }
        let Site { local, inbox, .. } = *self.get(site);
        // `answered` matters only when a new call begins. A node without open requests can
        // therefore reuse its moves for `answered == 0`.
        let indices = if answered != 0 && self.locals.open_requests(local).next().is_none() {
            self.moves(site, 0)?
        } else {
            let start = self.tables.moves.len() as u32;
            self.add_free_moves(local, inbox, answered)?;
            self.add_counted_deliveries(local, inbox)?;
            start..self.tables.moves.len() as u32
        };
        self.tables.known_moves.insert((site, answered), indices.clone());
        Ok(indices)
    }

    /// Adds the moves that use up no message.
    fn add_free_moves(&mut self, local: u32, inbox: u32, answered: u32) -> Result<(), WorldError> {
        let inputs = self.locals.inputs(local, answered, self.max_restarts)?;
        for input in inputs.into_iter().chain(self.endless_inputs(local, inbox)) {
            for transition in self.locals.transitions(local, input)? {
                // A transition that leaves the local state unchanged is idle, and is handled by
                // `close`.
                if self.locals.transition(transition).to != local {
                    let to = self.after(local, transition, inbox)?;
                    self.tables.moves.push(Move { transition, to, duplicates: false });
                }
            }
        }
        Ok(())
    }

    /// Adds the deliveries of messages that have a finite count. Each consumes either one copy, or
    /// one unit of the duplication budget.
    fn add_counted_deliveries(&mut self, local: u32, inbox: u32) -> Result<(), WorldError> {
        let messages = self.deliverable(local, inbox);
        for (index, (message, _)) in messages.iter().enumerate().filter(|(_, it)| it.1 != ENDLESS) {
            // Delivering a message that has no effect yet would be the same as losing it.
            if !self.locals.has_effect(local, *message) {
                continue;
            }
            let mut rest = messages.clone();
            rest[index].1 -= 1;
            let rest = self.locals.bags.number(rest);
            for transition in self.locals.transitions(local, message.input())? {
                let to = self.after(local, transition, rest)?;
                self.tables.moves.push(Move { transition, to, duplicates: false });
                let with_copy = self.after(local, transition, inbox)?;
                if with_copy != to {
                    self.tables.moves.push(Move { transition, to: with_copy, duplicates: true });
                }
            }
        }
        Ok(())
    }

    /// The site after a transition. A crash empties the inbox.
    fn after(&mut self, local: u32, transition: u32, inbox: u32) -> Result<u32, WorldError> {
        let Transition { input, to, .. } = *self.locals.transition(transition);
        if let NodeInput::Restart(_) = input {
            return self.number(to, EMPTY);
        }
        self.pruning.record_step(local, to);
        self.number(to, inbox)
    }
}
