//! The methods of `Endpoint` for membership, joining and leaving, and encryption keys.
//!
//! An *overlay* is a cluster without a full member list: each node knows only a few neighbours, its
//! *partial view*. A *confirmation* waits until members have acknowledged a message.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::driver::SendFailure;
use rumormill_protocols::keys::{KeyId, KeyRing};
use rumormill_protocols::protocols::key_rotation::{OperationId, Storage};
use rumormill_protocols::protocols::lifecycle;

use super::Endpoint;
use super::adapter::Adapter;
use crate::cluster::config::{millionths, ticks};
use crate::cluster::queries::Callee;
use crate::cluster::services::keys::{KeyJobs, with_keys};
use crate::cluster::{
    Aggregate, Event, LeaveError, NextKey, RotateOptions, RotationError, Size, Unflushed,
};
use crate::cluster::{
    Config, ConfigError, Encryption, ForgetError, ForwardSecrecy, Member, MemberState, NotReady,
    Request, Stale,
};

/// # Membership
impl Endpoint {
    /// The member list. It includes this node, and members that have recently failed or left; see
    /// [`Member::is_live`]. In an overlay, this returns the partial view.
    ///
    /// For some seconds after a partition, a live member may lack its name and tags; see [`Member::is_described`].
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        let mut members = self.view.members();
        let view = &self.view;
        if let Some(retention) = view.config.chosen_retention() {
            members.retain(|it| {
                it.state != MemberState::Left || view.system_time < it.changed + retention
            });
        }
        members
    }

    /// The member with this identity.
    #[must_use]
    pub fn member(&self, id: SocketPeer) -> Option<Member> {
        self.view.get(id).map(|_| self.view.describe(id))
    }

    /// This node as a member, with its name and tags.
    #[must_use]
    pub fn local_member(&self) -> Member {
        let member = self.view.describe(self.id());
        if member.is_described {
            return member;
        }
        // A client and a node of an overlay have no entry on a member list.
        let profile = self.services.placements.profile(&self.view.config).unwrap_or_default();
        Member { profile, is_described: true, ..member }
    }

    /// The size of the cluster. `None` until an overlay has its first estimate.
    #[must_use]
    pub fn size(&self) -> Option<Size> {
        self.services.size.size(&self.view)
    }

    /// The mean, minimum and maximum of the members' configured [values](Config::value). `None`
    /// until an overlay has its first estimate.
    #[must_use]
    pub fn aggregate(&self) -> Option<Aggregate> {
        self.services.size.aggregate(&self.view)
    }

    /// Estimates the size of an overlay by random walks, independently of [`size`](Self::size).
    /// [`Event::SizeSampled`] reports the result. A node with a full member list emits that event
    /// at once.
    pub fn sample_size(&mut self, now: Duration) {
        self.view.advance(now);
        match self.size().filter(|_| !self.view.is_overlay()) {
            Some(size) => self.events.push(Event::SizeSampled(Ok(size))),
            None => self.request(Request::estimate_size()),
        }
    }

    /// Replaces the name, the tags and the value of this node, and announces them.
    ///
    /// # Errors
    /// If they are invalid. Nothing changes then.
    pub fn set_metadata(
        &mut self,
        now: Duration,
        name: String,
        tags: BTreeMap<String, String>,
        value: f64,
    ) -> Result<(), ConfigError> {
        let config = Config { name, tags, value, ..self.view.config.clone() };
        config.validate()?;
        self.view.advance(now);
        self.request(match config.overlay {
            Some(_) => Request::supply(millionths(value)),
            None => Request::describe(self.services.placements.profile(&config)?),
        });
        self.request_lifecycle(lifecycle::Request::Rename(config.name.clone()));
        self.view.config = config;
        self.member_revision += 1;
        self.services.placements.invalidate();
        Ok(())
    }

    /// Declares that the failed or absent members with this name, address or identity are gone for
    /// good, and returns them.
    ///
    /// All reachable nodes mark these members as having left, and key rotations no longer wait for
    /// them.
    ///
    /// A member that is already listed as having left is forgotten too, but is not returned. A
    /// forgotten member that is still running rejoins by itself.
    ///
    /// # Errors
    /// If there is no such member, or only a live one.
    pub fn forget(
        &mut self,
        now: Duration,
        member: impl Into<Callee>,
    ) -> Result<Vec<Member>, ForgetError> {
        self.view.advance(now);
        let failed = self.lifecycle_view().to_forget(&member.into())?;
        Ok(self.forget_members(failed))
    }

    /// [Forgets](Self::forget) all failed members, and returns them.
    ///
    /// # Errors
    /// If the node sees no majority, unless `force` is set. Set `force` only if the other members
    /// are gone for good. Otherwise the minority side of a partition would report its messages as
    /// confirmed by all members.
    pub fn forget_failed(
        &mut self,
        now: Duration,
        force: bool,
    ) -> Result<Vec<Member>, ForgetError> {
        self.view.advance(now);
        let failed = self.lifecycle_view().all_to_forget(force)?;
        if self.services.roll_call.is_calling() && !force {
            return Err(ForgetError::Probing);
        }
        Ok(self.forget_members(failed))
    }

    /// Forgets these members on all nodes. Returns the members that were not already listed as
    /// having left.
    pub(super) fn forget_members(&mut self, mut failed: Vec<Member>) -> Vec<Member> {
        if !failed.is_empty() {
            // Each departure is announced twice. The announcement with an incarnation number
            // updates the member lists. The one without marks the member as forgotten, so that key
            // rotations stop waiting for it.
            let pair = |it: &Member| [it.clone(), Member { incarnation: None, ..it.clone() }];
            let listed = failed.iter().filter(|it| it.incarnation.is_some()).flat_map(pair);
            let absent = failed.iter().filter(|it| it.incarnation.is_none()).cloned();
            self.announce_departures(&Vec::from_iter(listed.chain(absent)));
            self.review();
        }
        failed.retain(|it| it.state != MemberState::Left || it.incarnation.is_none());
        let left = |it: Member| Member {
            state: MemberState::Left,
            profile: it.profile,
            ..self.view.describe(it.id)
        };
        failed.into_iter().map(left).collect()
    }

    /// Replaces the seeds, for example after their host names were resolved again.
    pub fn set_seeds(&mut self, now: Duration, seeds: &[SocketAddr]) {
        self.view.advance(now);
        self.lifecycle.set_seeds(&self.view, &mut self.transport, seeds);
        self.follow_lifecycle();
    }

    /// Answers [`Event::SeedsWanted`] with the addresses of all seeds. `began` is the time at which their
    /// lookup began. This does not [replace](Self::set_seeds) the seeds through which the node joins.
    ///
    /// **If any lookup has failed, was empty or may have been shortened, do not call this**, not even with earlier
    /// results. The node then forgets nobody, and asks again. Report other successful lookups, too, so that the node can
    /// [warn](crate::cluster::Warning::MissingFromSeeds) before a member fails.
    pub fn report_seeds(&mut self, now: Duration, seeds: &[SocketAddr], began: Duration) {
        if self.is_closed() {
            return;
        }
        self.advance(now);
        let (services, cx) = &mut self.parts();
        if let Some(pruning) = &mut services.turnover.pruning {
            pruning.on_seeds(cx, seeds, began);
        }
        self.continue_pruning();
    }

    /// States that further seeds are being resolved. Until the next [`set_seeds`](Self::set_seeds),
    /// the node does not consider itself a cluster of one. At the start, call it before the first
    /// [`handle_timeout`](Self::handle_timeout).
    pub fn expect_seeds(&mut self) {
        self.request_lifecycle(lifecycle::Request::ExpectSeeds);
    }

    /// Begins a handshake with this node's own advertised address. If another node responds there,
    /// this node is not [ready](Self::readiness).
    ///
    /// Call this after the start if the socket's address differs from the advertised one. It
    /// detects the mistake of advertising the address of the node's only seed. Without the check,
    /// the node would take that seed for itself, and found a new cluster.
    pub fn check_address(&mut self, now: Duration) {
        self.view.advance(now);
        if !self.view.config.client {
            self.transport.datagrams.connect(self.view.now, self.id());
        }
    }

    /// Checks that the node has joined, has copied the map, and still reaches its cluster. The
    /// rules are those of `Cluster::readiness` in the crate `rumormill-tokio`.
    ///
    /// # Errors
    /// The reason why it is not ready.
    pub fn readiness(&self) -> Result<(), NotReady> {
        self.readiness_without_map()?;
        match self.services.map.currency.awaits_copy(self.lifecycle_view()) {
            true if self.view.is_alone() => Err(NotReady::Founding),
            true => Err(NotReady::CopyingMap),
            false => Ok(()),
        }
    }

    /// Checks that the member list is fresh. The owners of keys and the
    /// recipients of queries depend on it. The map has [its own check](Self::map_freshness), which
    /// includes this one.
    ///
    /// `Ok` means that the node knows of no problem. [`Stale`] says what a node cannot know.
    ///
    /// # Errors
    /// The reason why the node's answers may be stale.
    pub fn freshness(&self) -> Result<(), Stale> {
        self.lifecycle_view().freshness()
    }
}

/// # Leaving
///
/// `Cluster` is the async handle of a node. Its reference is built with the feature `node`, or with
/// `cargo doc -p rumormill-tokio`.
impl Endpoint {
    /// Leaves the cluster gracefully. The rules are those of `Cluster::leave`, with `timeout` in
    /// place of its ten seconds.
    ///
    /// Keep driving the node until [`poll_timeout`](Self::poll_timeout) returns `None` and all
    /// datagrams are sent. Then check [`flushed`](Self::flushed).
    pub fn leave(&mut self, now: Duration, timeout: Duration) {
        self.view.advance(now);
        self.drain_placements();
        let flush = self.services.broadcast.to_flush(&self.view, self.services.map.has_written());
        self.request_lifecycle(lifecycle::Request::Leave { flush, timeout: ticks(timeout) });
    }

    /// [`leave`](Self::leave), under the name that `Cluster` has for its form with a timeout.
    pub fn drain_and_leave(&mut self, now: Duration, timeout: Duration) {
        self.leave(now, timeout);
    }

    /// As [`leave`](Self::leave), with a firm deadline. The rules are those of
    /// `Cluster::leave_within`. **Shards that have not moved within `timeout` are lost, unless the
    /// application stores them** as their [last
    /// holder](crate::cluster::placement::Job::is_last_holder).
    pub fn leave_within(&mut self, now: Duration, timeout: Duration) {
        let is_late = self.lifecycle_view().machine.leaving.has_begun();
        let end = now.saturating_add(timeout);
        self.view.leave_by = self.view.leave_by.min(end);
        self.view.drain_until = self.view.drain_until.min(if is_late { end } else { now });
        self.each_service(|service, _| service.on_deadline(end, timeout));
        self.leave(now, timeout);
    }

    /// Stops the node at once, as a crash would. Its state can still be read.
    pub fn abort(&mut self) {
        self.request_lifecycle(lifecycle::Request::Close);
        self.each_service(|service, cx| service.close(cx, false));
        while self.transport.datagrams.poll_transmit(1).is_some() {
            self.transmit_failed(SendFailure::OTHER);
        }
    }

    /// After [`leave`](Self::leave), checks that none of this node's work may be lost. This is the
    /// result of `Cluster::leave`, which has the conditions.
    ///
    /// # Errors
    /// The messages, writes, publications and shards that may be lost.
    pub fn flushed(&self) -> Result<(), LeaveError> {
        self.services.flushed(self.lifecycle_view())
    }

    /// After [`leave`](Self::leave): all that remained unconfirmed, even if it is no [error](Self::flushed).
    #[must_use]
    pub fn unflushed(&self) -> Option<Unflushed> {
        Some(self.services.unflushed(self.lifecycle_view()))
            .filter(|it| *it != Unflushed::default())
    }

    /// Whether the node has [left](Self::leave) or was [aborted](Self::abort).
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.lifecycle_view().machine.leaving.is_closed()
    }
}

/// # Encryption
impl Endpoint {
    /// Whether the node encrypts the sessions that it begins. At the stage [`Prefer`](Encryption::Prefer), it
    /// still answers a peer without a key in plaintext.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        self.transport.datagrams.is_encrypted()
    }

    /// Switches to another stage of [encryption](Config::encryption). Has no effect on a node that
    /// requires [forward secrecy](Config::forward_secrecy).
    pub fn set_encryption(&mut self, now: Duration, stage: Encryption) {
        if self.view.config.forward_secrecy == ForwardSecrecy::Require {
            return;
        }
        self.view.advance(now);
        self.view.config.encryption = stage;
        self.transport.datagrams.set_encryption(self.view.now, stage);
    }

    /// The keys of this node, if it has any.
    #[must_use]
    pub fn key_ring(&self) -> Option<&KeyRing> {
        self.transport.datagrams.key_ring()
    }

    /// Answers [`Event::StoreKeys`]: reports that these keys are stored, and would survive a
    /// restart.
    ///
    /// ```no_run
    /// # use rumormill_core::cluster::{Endpoint, Event};
    /// # fn save(_: &str) -> std::io::Result<()> { Ok(()) }
    /// # fn handle(node: &mut Endpoint, event: Event, now: std::time::Duration) -> std::io::Result<()> {
    /// if let (Event::StoreKeys { .. }, Some(keys)) = (event, node.key_ring()) {
    ///     save(&keys.to_text())?;
    ///     node.keys_stored(now, keys.ids());
    /// }
    /// # Ok(()) }
    /// ```
    pub fn keys_stored(&mut self, now: Duration, keys: Vec<KeyId>) {
        self.unanswered.on_keys_stored();
        let _without_a_key = self.with_key_jobs(now, |_, cx| with_keys(cx, |own| own.stored(keys)));
    }

    /// Sets when the node emits [`Event::StoreKeys`]. The default is [`Storage::Application`].
    pub fn set_key_storage(&mut self, storage: Storage) {
        let _without_a_key = self
            .with_key_jobs(self.view.now, |_, cx| with_keys(cx, |own| own.set_storage(storage)));
    }

    /// Replaces the keys of this node only, as a restart would. The new keys count as stored.
    /// Returns whether they differ from the old keys.
    ///
    /// # Errors
    /// If the node was started without a key.
    pub fn replace_keys(&mut self, now: Duration, keys: &KeyRing) -> Result<bool, RotationError> {
        self.unanswered.on_keys_stored();
        self.with_key_jobs(now, |_, cx| KeyJobs::replace(cx, keys))
    }

    /// Asks all members for their keys. [`Event::KeysListed`] follows.
    ///
    /// # Errors
    /// If the node has no key or no member list, or has 16 key operations in progress.
    pub fn list_keys(&mut self, now: Duration) -> Result<OperationId, RotationError> {
        self.with_key_jobs(now, KeyJobs::list)
    }

    /// Replaces the key of all members. [`Event::RotationEnded`] follows.
    ///
    /// A rotation can be abandoned at any time, and continued on any member. Do not run rotations to
    /// different keys at the same time.
    ///
    /// # Errors
    /// If the rotation cannot begin. No key has changed then.
    pub fn rotate_key(
        &mut self,
        now: Duration,
        next: NextKey,
        options: RotateOptions,
    ) -> Result<OperationId, RotationError> {
        self.with_key_jobs(now, |jobs, cx| jobs.rotate(cx, next, options))
    }

    /// Abandons a listing or a rotation, unless it has ended.
    pub fn cancel_key_operation(&mut self, id: OperationId) {
        let (services, cx) = &mut self.parts();
        services.keys.cancel(cx, id);
    }
}
