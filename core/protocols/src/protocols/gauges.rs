//! Gauges, and their aggregates over many members. A *gauge* is a named number that a node sets
//! locally. Partial aggregates are merged on the way to the asking node, as in Astrolabe (van
//! Renesse, Birman and Vogels, 2003).
//!
//! Astrolabe continuously gossips the aggregates of fixed zones. This protocol instead builds a
//! tree from the asker's member list for each request, called a *collection*. An idle cluster
//! therefore sends nothing, members can be grouped by any tag, and a result lists the members that
//! did not respond.
//!
//! A node splits the members into *branches*. The first member of a branch, its *delegate*,
//! collects the values of that branch in the same way. A branch is *open* until its delegate has
//! reported. Below, `name` is the gauge, `parent` is the requesting node, and `fanout` and
//! `patience` are settings.
//!
//! ```text
//!  1: function Collect(parent, name, members, timeout)     ▷ Each member comes with its group
//!  2:   report ← this node's value, if this node is one of the members
//!  3:   Delegate(the other members, fanout)
//!  4: function Delegate(members, parts)
//!  5:   split members into `parts` branches; send(COLLECT, branch, shorter timeout) to each delegate
//!  6: function Report(q, partial)                          ▷ Node q has sent a partial report
//!  7:   if q is the delegate of an open branch then merge partial into report; close the branch
//!  8: every period, for each open branch
//!  9:   send(POLL) to the delegate, which replies WORKING
//!       if it replies UNKNOWN instead, send COLLECT again
//! 10:   if the delegate has been silent for `patience` periods
//!         report it as silent; Delegate(the other members of its branch, 2)
//! 11: when no branch is open, or at the timeout
//! 12:   report the members of the open branches as silent; send(REPORT) to the parent
//! ```
//!
//! At any time, each member is in exactly one state: it belongs to one open branch, it has been
//! counted, or it has been reported as silent. So no failure can make a member count twice. Values
//! are fixed-point numbers, so their sum does not depend on the order of the reports.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rumormill_contract::subject::Subject;
use rumormill_contract::{Context, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

mod message;
mod report;
mod settings;

pub use crate::protocols::gauges::message::Message;
pub use crate::protocols::gauges::report::{Group, Report, Summary, Value};
pub use crate::protocols::gauges::settings::{CollectionId, MAX_GAUGES, Notice, Request, Settings};

/// Gauges and their aggregates; see the [module documentation](self).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Gauges<P: Peer> {
    settings: Settings,
    values: BTreeMap<Subject, Value>,
    /// The collections that still have open branches.
    collections: BTreeMap<CollectionId, Collection<P>>,
    /// The identifier of the next collection.
    next: CollectionId,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Collection<P: Peer> {
    id: CollectionId,
    /// The node that waits for the report, and that node's id for the collection. `None` if the
    /// local application made the request.
    parent: Option<(P, CollectionId)>,
    name: Subject,
    /// The time that was left at the start of this period.
    left: Ticks,
    report: Report<P>,
    branches: Vec<Branch<P>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Branch<P: Peer> {
    /// The members of the branch. The first one is the delegate, which collects from the others.
    members: Vec<(P, Group)>,
    /// The periods since the delegate last responded.
    silence: u8,
}

impl<P: Peer> Gauges<P> {
    /// Creates a node without gauges.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let (values, collections) = Default::default();
        Self { settings, values, collections, next: CollectionId(0) }
    }

    /// The gauges of this node.
    #[must_use]
    pub fn values(&self) -> &BTreeMap<Subject, Value> {
        &self.values
    }

    /// Whether the local application may start a collection.
    fn can_collect(&self) -> bool {
        self.collections.len() < self.settings.collections as usize
    }

    /// Whether this node may start a collection on behalf of `parent`.
    ///
    /// A node that refuses a collection is reported as silent, so no single requester may use up
    /// all slots. The local application can fill at most half of them. A parent gets another slot
    /// only while it holds fewer slots than are still free.
    fn can_serve(&self, parent: P) -> bool {
        let parents = self.collections.values().filter_map(|it| it.parent);
        let held = || parents.filter(|(it, _)| *it == parent).count();
        let slots = (self.settings.collections as usize).saturating_mul(2);
        let free = slots.saturating_sub(self.collections.len());
        // Counting takes a scan, which is needless while most slots are free.
        self.collections.len() < free || held() < free
    }

    /// Starts a collection with this node's own value, and delegates the other members (lines 1 to
    /// 3).
    fn collect(
        &mut self,
        context: &mut Context<'_, P, Self>,
        parent: Option<(P, CollectionId)>,
        name: Subject,
        mut members: Vec<(P, Group)>,
        timeout: Ticks,
    ) {
        let id = self.next;
        let me = context.me();
        let mut report = Report::default();
        self.next.0 += 1;
        let own = members.extract_if(.., |(member, _)| *member == me).last();
        if let Some(((_, group), value)) = own.zip(self.values.get(&name)) {
            report.add(group, Summary::of(me, *value));
        }
        if parent.is_none() {
            context.notify(Notice::Started(id));
        }
        let mut collection =
            Collection { id, parent, name, left: timeout, report, branches: Vec::new() };
        self.delegate(context, &mut collection, members, self.settings.fanout);
        self.wait(context, collection);
    }

    /// Splits members into branches, and sends each to its delegate (lines 4 and 5). Members known
    /// to be down are reported as silent at once.
    fn delegate(
        &self,
        context: &mut Context<'_, P, Self>,
        collection: &mut Collection<P>,
        mut members: Vec<(P, Group)>,
        parts: u8,
    ) {
        let down = members.extract_if(.., |(member, _)| !context.neighborhood().contains(member));
        collection.report.silent.extend(down.map(|(member, _)| member));
        for members in members.chunks(members.len().div_ceil(parts.into()).max(1)) {
            let branch = Branch { members: members.to_vec(), silence: 0 };
            self.send_branch(context, collection, &branch);
            collection.branches.push(branch);
        }
    }

    /// Sends a branch to its delegate, with a shortened timeout that leaves time for the report to
    /// return.
    fn send_branch(
        &self,
        context: &mut Context<'_, P, Self>,
        Collection { id, name, left, .. }: &Collection<P>,
        branch: &Branch<P>,
    ) {
        let timeout = Ticks(left.0 - (left.0 / 8).min(2 * self.settings.period.0));
        let name = name.clone();
        let members = branch.members.clone();
        context.send(Message::Collect { id: *id, name, members, timeout }, &[branch.delegate()]);
    }

    /// Waits for another period, or finishes a collection that is complete or out of time.
    fn wait(&mut self, context: &mut Context<'_, P, Self>, collection: Collection<P>) {
        if collection.branches.is_empty() || collection.left == Ticks(0) {
            return collection.finish(context);
        }
        context.set_timer(collection.left.min(self.settings.period), collection.id);
        self.collections.insert(collection.id, collection);
    }

    /// Merges a delegate's report, and closes its branch (lines 6 and 7).
    fn on_report(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        id: CollectionId,
        report: Report<P>,
    ) {
        let Some(collection) = self.collections.get_mut(&id) else { return };
        let Some(branch) = collection.position(from) else { return };
        collection.branches.remove(branch);
        collection.report.merge(report);
        if collection.branches.is_empty() {
            context.cancel_timer(id);
            self.collections.remove(&id).expect("it is open").finish(context);
        }
    }

    /// Checks the open branches (lines 8 to 10). A delegate is polled once it has been silent for
    /// two periods. After more than `patience` periods, the rest of its branch gets new delegates.
    fn on_period(&mut self, context: &mut Context<'_, P, Self>, mut collection: Collection<P>) {
        collection.left.0 = collection.left.0.saturating_sub(self.settings.period.0);
        if collection.left == Ticks(0) {
            return collection.finish(context);
        }
        for mut branch in core::mem::take(&mut collection.branches) {
            branch.silence += 1;
            if branch.silence > self.settings.patience {
                collection.report.silent.push(branch.delegate());
                self.delegate(context, &mut collection, branch.members.split_off(1), 2);
                continue;
            } else if branch.silence > 1 {
                context.send(Message::Poll { id: collection.id }, &[branch.delegate()]);
            }
            collection.branches.push(branch);
        }
        self.wait(context, collection);
    }

    fn works_for(&self, parent: P, id: CollectionId) -> bool {
        self.collections.values().any(|collection| collection.parent == Some((parent, id)))
    }
}

impl<P: Peer> Collection<P> {
    fn position(&self, delegate: P) -> Option<usize> {
        self.branches.iter().position(|branch| branch.delegate() == delegate)
    }

    /// Reports the result, with the members of open branches as silent (lines 11 and 12).
    fn finish(self, context: &mut Context<'_, P, Gauges<P>>) {
        let Self { id, parent, mut report, branches, .. } = self;
        report.silent.extend(branches.iter().flat_map(|it| &it.members).map(|(member, _)| *member));
        match parent {
            Some((parent, id)) => context.send(Message::Report { id, report }, &[parent]),
            None => context.notify(Notice::Collected(id, report)),
        }
    }
}

impl<P: Peer> Branch<P> {
    fn delegate(&self) -> P {
        self.members[0].0
    }
}

impl<P: Peer> Protocol<P> for Gauges<P> {
    type Message = Message<P>;
    type Timer = CollectionId;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        match message {
            Message::Collect { id, name, members, timeout } => {
                if self.can_serve(from) && !self.works_for(from, id) {
                    self.collect(context, Some((from, id)), name, members, timeout);
                }
            }
            Message::Report { id, report } => self.on_report(context, from, id, report),
            Message::Poll { id } if self.works_for(from, id) => {
                context.send(Message::Working { id }, &[from]);
            }
            Message::Poll { id } => context.send(Message::Unknown { id }, &[from]),
            Message::Working { id } => {
                if let Some(collection) = self.collections.get_mut(&id)
                    && let Some(branch) = collection.position(from)
                {
                    collection.branches[branch].silence = 0;
                }
            }
            Message::Unknown { id } => {
                if let Some(collection) = self.collections.get(&id)
                    && let Some(branch) = collection.position(from)
                {
                    self.send_branch(context, collection, &collection.branches[branch]);
                }
            }
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, id: CollectionId) {
        if let Some(collection) = self.collections.remove(&id) {
            self.on_period(context, collection);
        }
    }

    fn has_room(&self, request: &Request<P>) -> bool {
        match request {
            Request::Set(name, _) => {
                self.values.len() < MAX_GAUGES || self.values.contains_key(name)
            }
            Request::Remove(_) => true,
            Request::Collect { .. } => self.can_collect(),
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            _ if !self.has_room(&request) => context.notify(Notice::Refused),
            Request::Set(name, value) => _ = self.values.insert(name, value),
            Request::Remove(name) => _ = self.values.remove(&name),
            Request::Collect { name, members, timeout } => {
                self.collect(context, None, name, members, timeout);
            }
        }
    }
}
