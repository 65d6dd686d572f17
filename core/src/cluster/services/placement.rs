//! Placement assigns keys to members, and moves the keys' state when the assignment changes.
//!
//! Each key hashes to a fixed *shard*. Each shard has an *owner*, which is computed from the
//! members that have the tag `placement.NAME=WEIGHT`; see [`Table`].
//!
//! Members can also *serve* a placement, which gives its shards state. The member that currently
//! has a shard's state is its *holder*. The holder handles the calls to the shard, and hands the
//! state over when another member becomes the owner.
//!
//! Placement provides neither locking nor replication. After a crash a shard restarts empty, and
//! after any failure it can have two holders for a while.
//!
//! ```
//! # mod rumormill { pub use {rumormill_contract::*, rumormill_core::cluster}; }
//! use std::time::Duration;
//! use rumormill::cluster::placement::{Options, Task};
//! use rumormill::cluster::{Config, Endpoint, Output};
//! use rumormill::{Epoch, SocketPeer};
//!
//! let id = SocketPeer::new("192.0.2.1:7101".parse()?, Epoch(1));
//! let now = Duration::ZERO;
//! let mut config = Config::default();
//! (config.name, config.expected_size) = ("a".into(), Some(1));
//! let mut node = Endpoint::builder().config(config).start(id, &[1; 32], now)?;
//! node.serve_shards(now, "echo", Options::default().shards(16))?;
//! node.call_shard(now, "echo", b"alice", b"hello", Duration::from_secs(5))?;
//!
//! let reply = loop {
//!     match node.poll(now).expect("it holds all shards itself") {
//!         Output::Job(job) => match job.task {
//!             Task::Call(call) => node.finish_job(now, job.id, Ok(call.payload)),
//!             Task::Start(_) | Task::Merge(_) | Task::Stop => node.finish_job(now, job.id, Ok("".into())),
//!         },
//!         Output::Called(_, result) => break result?,
//!         _ => {}
//!     }
//! };
//! assert_eq!(reply, "hello");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod calling;
mod damping;
mod departure;
mod directory;
mod error;
mod jobs;
mod options;
mod ownership;
mod reminders;
mod serving;
mod silence;
mod status;
mod survey;
mod table;
mod windows;
mod wire;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::Bytes;

use self::calling::Calling;
use self::directory::{Directory, refusal};
pub use self::error::{Obstacle, PlacementError, Problem, Refusal};
pub use self::jobs::{Call, Job, JobId, Task};
pub use self::options::Options;
use self::options::{PREFIX, Tag};
pub use self::ownership::{Ownership, Rebalance};
use self::serving::Server;
pub use self::status::{PlacementStatus, ServingStatus, Share};
pub use self::table::{Candidate, MAX_OWNERS, Table};
use rumormill_protocols::driver::Recordable;
use rumormill_protocols::protocols::handover::{Envelope, Leg, Request};

use self::table::{check_owners, check_shards, shard_of};
use super::Service;
use super::error::{ServiceError, check_askable, check_usable};
use super::queries::QueriesService;
use crate::cluster::context::Cx;
use crate::cluster::event::sink::WarningKey;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::{MemberChange, NodeView};
use crate::cluster::{Config, ConfigError, Member, SendError, Warning};
use rumormill_contract::subject::Subject;
use rumormill_contract::trace::{Budget, Section};
use rumormill_contract::{CallId, SocketPeer};
pub use rumormill_protocols::protocols::handover::{MAX_SHARDS, MAX_STATE, Shard};
use rumormill_protocols::protocols::membership::Profile;

/// The name in a trace of the *handover* protocol, which moves shards between members.
const MACHINE: &str = "handover";

#[derive(Default)]
pub(crate) struct Placements {
    directory: Directory,
    /// A counter that grows whenever the owners in any placement may have changed.
    pub(crate) revision: u64,
    has_joined: bool,
    servers: BTreeMap<String, Server>,
    pub(crate) calling: Calling,
    /// The jobs that the application has not polled. A *job* asks the application to act on a
    /// shard, for example to start it or to handle a call.
    pub(crate) jobs: VecDeque<Job>,
    /// The placement and the shard of each job that is not finished.
    unfinished: BTreeMap<JobId, (Subject, Shard)>,
    last_job_id: u64,
    /// When to stop the remaining shards, so that they can be stored before a firm deadline.
    last_stops_at: Option<Duration>,
    is_closed: bool,
    /// For each placement, the shards that no other member had taken when this node left.
    pub(super) unflushed: BTreeMap<String, Vec<Shard>>,
    /// The subset of `unflushed` that the application has not stopped as their last holder.
    pub(super) unstored: BTreeMap<String, Vec<Shard>>,
    /// The placements of which this node was the last participant, and has stopped all shards.
    pub(super) ended: BTreeSet<String>,
}

impl Placements {
    pub(crate) fn table(
        &mut self,
        lifecycle: LifecycleView<'_>,
        name: &str,
        owners: usize,
    ) -> Result<Arc<Table>, PlacementError> {
        check_owners(owners)?;
        if !self.directory.known.contains_key(name) {
            wire::handler(name)?;
        }
        match () {
            () if lifecycle.view.is_overlay() => Err(ServiceError::Overlay.into()),
            () if lifecycle.is_unjoined() => Err(ServiceError::from(SendError::NotJoined).into()),
            () => Ok(Arc::clone(self.directory.get(lifecycle.view, name).table(owners))),
        }
    }

    /// Begins to serve a placement. The caller must then announce the node's
    /// [profile](Self::profile).
    pub(crate) fn serve(
        &mut self,
        cx: &mut Cx<'_>,
        queries: &mut QueriesService,
        name: &str,
        options: Options,
        recording: Option<Budget>,
    ) -> Result<(), PlacementError> {
        let handler = wire::handler(name)?;
        let layout = options.tag.layout;
        let config = &cx.view.config;
        check_shards(layout.shards)?;
        check_usable(cx.lifecycle)?;
        match () {
            () if config.name.is_empty() => return Err(PlacementError::Unnamed),
            () if config.budget().is_limited() => return Err(PlacementError::MemoryLimit),
            () if self.servers.contains_key(name) => return Err(PlacementError::AlreadyServing),
            () => self.check_space(config, name, options)?,
        }
        let others = self.directory.get(cx.view, name);
        if let Some((member, _)) = others.live().next()
            && others.layout.is_served
            && others.layout != layout
        {
            return Err(PlacementError::Mismatch(refusal(member, name, layout).into()));
        }
        queries.add_handler(cx, handler.as_str())?;
        let subject = Subject::new(name).expect("it was checked");
        let mut server = Server::new(cx.view, subject, handler, options);
        recording.inspect(|budget| server.record(Section::built_in(MACHINE), budget));
        self.servers.insert(name.into(), server);
        Ok(())
    }

    /// Changes this node's weight. The caller must then announce the node's
    /// [profile](Self::profile).
    pub(crate) fn set_weight(
        &mut self,
        cx: &mut Cx<'_>,
        name: &str,
        weight: u8,
    ) -> Result<(), PlacementError> {
        check_usable(cx.lifecycle)?;
        let options =
            self.servers.get(name).ok_or(PlacementError::NotServing)?.options.weight(weight);
        self.check_space(&cx.view.config, name, options)?;
        let server = self.servers.get_mut(name).expect("it was found");
        server.options = options;
        server.request(cx, Request::Retry);
        Ok(())
    }

    fn check_space(
        &self,
        config: &Config,
        name: &str,
        options: Options,
    ) -> Result<(), PlacementError> {
        let mut config = self.with_tags(config, |it| it.options.tag);
        config.tags.insert(Tag::key(name), options.tag.text());
        Ok(config.announced_profile().map(drop)?)
    }

    /// The profile that a node with this `config` announces. It must have space for the undamped
    /// tags, so that the end of damping cannot fail. A damped tag can be one byte longer; if that byte
    /// does not fit, the node announces a plain 0.
    pub(crate) fn profile(&self, config: &Config) -> Result<Profile, ConfigError> {
        self.with_tags(config, |it| it.options.tag).announced_profile()?;
        let unmarked = |it: &Server| Tag { is_damped: false, ..it.announced_tag() };
        let marked = self.with_tags(config, Server::announced_tag).announced_profile();
        marked.or_else(|_| self.with_tags(config, unmarked).announced_profile())
    }

    /// Returns `config` with the tags of the served placements added. They override the
    /// application's tags, so the application cannot replace or remove them.
    fn with_tags(&self, config: &Config, tag: fn(&Server) -> Tag) -> Config {
        let mut config = config.clone();
        config.tags.extend(self.servers.iter().map(|(name, it)| (Tag::key(name), tag(it).text())));
        config
    }

    /// Begins or ends the damping of each placement for which that is due. Returns whether the
    /// caller must announce the node's [profile](Self::profile).
    pub(crate) fn apply_damping(&mut self, cx: &mut Cx<'_>) -> bool {
        let mut has_changed = false;
        for server in self.servers.values_mut() {
            has_changed |= server.apply_damping(cx);
        }
        has_changed
    }

    pub(crate) fn served(&self) -> Vec<String> {
        self.servers.keys().cloned().collect()
    }

    pub(crate) fn drained(&self, name: &str) -> Result<(), PlacementError> {
        self.servers.get(name).ok_or(PlacementError::NotServing)?.drained()
    }

    pub(crate) fn call(
        &mut self,
        cx: &Cx<'_>,
        name: &str,
        (key, payload): (&[u8], &[u8]),
        timeout: Duration,
    ) -> Result<CallId, ServiceError> {
        let handler = wire::handler(name)?;
        check_askable(cx.lifecycle)?;
        let participants = self.directory.get(cx.view, name);
        let shard = shard_of(key, participants.layout.shards);
        self.calling.begin(cx, (handler, shard), participants.owner(shard), (key, payload), timeout)
    }

    pub(crate) fn finish(
        &mut self,
        cx: &mut Cx<'_>,
        queries: &mut QueriesService,
        id: JobId,
        result: Result<Bytes, String>,
    ) {
        if let Some((name, shard)) = self.unfinished.remove(&id) {
            self.servers
                .get_mut(name.as_str())
                .expect("it has a job")
                .finish(cx, queries, shard, result);
        }
    }

    pub(super) fn on_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        name: &Subject,
        envelope: Envelope<SocketPeer>,
    ) {
        match (self.servers.get_mut(name.as_str()), envelope.leg) {
            _ if self.is_closed => {}
            (_, Leg::To(to)) if !(cx.view.serves(from) && cx.view.is_live(to)) => {}
            (Some(server), _) => server.on_message(cx, from, envelope),
            // The sender uses this node as a relay. Forward the message even though this node does
            // not serve the placement.
            (None, Leg::To(to)) => serving::send(cx, &[to], name, envelope.forwarded(from)),
            (None, _) => {}
        }
    }

    /// Whether the application has shards that it has not stopped.
    pub(crate) fn runs_shards(&self) -> bool {
        self.servers.values().any(Server::runs_shards)
    }

    /// Marks all tables as stale, since the member list may have changed.
    pub(crate) fn invalidate(&mut self) {
        self.revision += 1;
        self.directory.invalidate();
        self.servers.values_mut().for_each(|server| server.is_stale = true);
    }

    pub(crate) fn is_active(&self) -> bool {
        !self.is_closed && (!self.servers.is_empty() || !self.calling.is_idle())
    }

    /// Does all pending work: handles incoming calls, handles replies to this node's calls, and
    /// sends the calls that are due. The endpoint calls this after each input.
    pub(crate) fn advance(&mut self, cx: &mut Cx<'_>, queries: &mut QueriesService) {
        loop {
            self.advance_servers(cx, queries);
            if let Some(query) = queries.poll_diverted_query() {
                let server = self.servers.get_mut(wire::placement(&query.name));
                server.expect("it has diverted the name").on_query(cx, queries, query);
            } else if let Some(ticket) = queries.poll_diverted_ticket() {
                self.calling.on_dequeued(cx, ticket, queries.redeem(ticket));
            } else if let Some((query, result)) = queries.poll_diverted_reply(cx) {
                self.servers.values_mut().for_each(|server| server.on_reply(query, &result));
                self.calling.on_reply(cx, query, result);
            } else if let Some((id, name)) = self.calling.due(cx.now) {
                let participants = self.directory.get(cx.view, name);
                let server = self.servers.get(name);
                let is_held_here = |shard| server.is_some_and(|it| it.serves(shard));
                self.calling.attempt(cx, queries, id, participants, is_held_here);
            } else if let Some(handler) = self.calling.unserved.pop_first() {
                let name = wire::placement(&handler);
                if let Some(problem) = self.problem(cx.view, name) {
                    warn(cx, name, problem);
                }
            } else {
                return;
            }
        }
    }

    /// Why calls find no holder, as far as this node can tell.
    pub(crate) fn problem(&self, view: &NodeView, name: &str) -> Option<Problem> {
        if let Some(server) = self.servers.get(name) {
            let cut_off = server.cut_off_from.map(Problem::CutOff);
            return cut_off.or_else(|| server.waiting_for(view).map(Problem::Waiting));
        }
        let known = names(view.ids().filter_map(|id| view.get(id)));
        let is_unknown = !known.contains(name);
        is_unknown.then(|| Problem::NoParticipant(known.into_iter().map(String::from).collect()))
    }

    fn advance_servers(&mut self, cx: &mut Cx<'_>, queries: &mut QueriesService) {
        for (name, server) in &mut self.servers {
            if server.is_stale {
                server.follow(cx, queries, self.directory.get(cx.view, name));
            }
            if cx.lifecycle.machine.leaving.may_end() || server.departure.is_deadline_near {
                server.advance_departure(cx);
            }
            while let Some((shard, task)) = server.next_task(cx, queries) {
                self.last_job_id += 1;
                let id = JobId(self.last_job_id);
                let placement = server.name.clone();
                self.unfinished.insert(id, (placement.clone(), shard));
                let is_last_holder = task == Task::Stop && !server.is_moving(shard);
                self.jobs.push_back(Job { id, placement, shard, task, is_last_holder });
            }
        }
    }

    pub(crate) fn status(&mut self, view: &NodeView) -> Vec<PlacementStatus> {
        let members = view.members();
        let names = names(members.iter().filter(|it| it.is_live() || it.id() == view.id()));
        let status = |name: &str| {
            let participants = self.directory.get(view, name);
            let table = Arc::clone(participants.table(1));
            let share = |(member, shards): (&Member, _)| {
                let (member, weight) = participants.members[&member.id()].clone();
                let is_damped = participants.damped.contains(&member.id());
                Share { member, weight, shards, is_damped }
            };
            PlacementStatus {
                name: name.into(),
                shards: table.shards(),
                shares: table.shares().map(share).collect(),
                refused: participants.refused.iter().map(|it| it.member.clone()).collect(),
                serving: self.servers.get(name).map(|it| it.status(view)),
            }
        };
        names.into_iter().map(status).collect()
    }

    pub(super) fn recordable(&mut self) -> impl Iterator<Item = (Section, &mut dyn Recordable)> {
        self.servers.values_mut().map(|it| (Section::built_in(MACHINE), it as &mut dyn Recordable))
    }
}

impl Service for Placements {
    fn deadline(&self, view: &NodeView) -> Option<Duration> {
        let servers = self.servers.values().filter_map(|it| it.deadline(view.now));
        let own = self.calling.deadline().into_iter().chain(self.last_stops_at);
        servers.chain(own).min().filter(|_| !self.is_closed)
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        if self.last_stops_at.take_if(|at| *at <= cx.now).is_some() {
            self.servers.values_mut().for_each(|it| it.departure.is_deadline_near = true);
        }
        self.servers.values_mut().filter(|_| !self.is_closed).for_each(|it| it.on_timeout(cx));
    }

    fn on_member(&mut self, _: &mut Cx<'_>, _: &MemberChange) {
        self.invalidate();
    }

    fn on_outage(&mut self, cx: &mut Cx<'_>) {
        self.servers.values_mut().for_each(|it| it.observe_outage(cx));
    }

    fn review(&mut self, cx: &mut Cx<'_>) {
        if mem::replace(&mut self.has_joined, !cx.lifecycle.is_unjoined()) != self.has_joined {
            self.invalidate();
        }
        self.directory.refresh(cx.view);
        for name in cx.view.config.tags.keys().filter_map(|key| key.strip_prefix(PREFIX)) {
            self.directory.get(cx.view, name);
        }
        for (name, participants) in &self.directory.known {
            if let Some(refusal) = participants.refused.first() {
                warn(cx, name, Problem::Refused(refusal.clone().into()));
            }
        }
        self.directory.known.retain(|_, it| !it.members.is_empty());
        self.servers.values_mut().filter(|_| !self.is_closed).for_each(|it| it.review(cx));
    }

    /// Reserves the last part of the timeout for storing shards.
    fn on_deadline(&mut self, end: Duration, timeout: Duration) {
        let start = end - departure::time_to_store(timeout);
        self.last_stops_at = Some(self.last_stops_at.map_or(start, |it| it.min(start)));
    }

    fn flush(&mut self, cx: &mut Cx<'_>) {
        self.servers.values_mut().for_each(|server| server.departure.on_progress(cx.now));
        self.invalidate();
    }

    fn is_flushed(&self, lifecycle: LifecycleView<'_>) -> bool {
        self.calling.is_idle() && self.servers.values().all(|it| it.may_leave(lifecycle))
    }

    fn is_draining(&self, lifecycle: LifecycleView<'_>) -> bool {
        lifecycle.machine.leaving.is_flushing()
            && lifecycle.view.now < lifecycle.view.drain_until
            && self.servers.values().any(|it| it.delays_departure(lifecycle))
    }

    fn close(&mut self, cx: &mut Cx<'_>, after_flush: bool) {
        self.is_closed = true;
        self.calling.close();
        (self.jobs, self.unfinished) = Default::default();
        for (name, server) in self.servers.iter().filter(|_| after_flush) {
            let shards = server.remaining();
            let unstored =
                Vec::from_iter(shards.iter().copied().filter(|it| !server.is_stored(*it)));
            if !unstored.is_empty() {
                self.unstored.insert(name.clone(), unstored);
            } else if !server.has_taker() && !cx.lifecycle.may_be_cut_off() {
                self.ended.insert(name.clone());
            }
            if !shards.is_empty() {
                warn(cx, name, Problem::Abandoned(shards.len()));
                self.unflushed.insert(name.clone(), shards);
            }
        }
    }
}

/// The placements whose tags these members have.
fn names<'a>(members: impl Iterator<Item = &'a Member>) -> BTreeSet<&'a str> {
    let names = members.flat_map(Member::tags).filter_map(|(key, _)| key.strip_prefix(PREFIX));
    names.filter(|name| wire::handler(name).is_ok()).collect()
}

fn warn(cx: &mut Cx<'_>, name: &str, problem: Problem) {
    let key = WarningKey::Placement(name.into(), mem::discriminant(&problem));
    cx.events.warn_about(cx.now, key, Warning::Placement { name: name.into(), problem });
}
