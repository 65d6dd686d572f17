//! The methods of `Endpoint` for [placement](crate::cluster::placement).
//!
//! A *placement* divides keys into *shards*, and assigns each shard to *owners* among the members.
//! The *holder* of a shard is the member that currently runs it. A *job* asks the application to
//! act on a shard, for example to start it, stop it or handle a call.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::CallId;

use super::Endpoint;
use crate::cluster::Request;
use crate::cluster::placement::{JobId, Options, PlacementError, PlacementStatus, Problem, Table};
use crate::cluster::queries::CallError;

/// # Placement
impl Endpoint {
    /// Returns a table with the first `owners` owners of each key, chosen among the members with
    /// the tag `placement.NAME`. The table is cached until one of these members changes. Pass it to
    /// an [`Ownership`](crate::cluster::placement::Ownership) to learn which shards this node has
    /// gained or lost.
    ///
    /// # Errors
    /// If the name or the number is invalid, or the node has not joined or has no member list.
    pub fn placement_table(
        &mut self,
        name: &str,
        owners: usize,
    ) -> Result<Arc<Table>, PlacementError> {
        let (services, cx) = self.parts();
        services.placements.table(cx.lifecycle, name, owners)
    }

    /// The status of each placement for which some live member has a tag, ordered by name.
    pub fn placements(&mut self) -> Vec<PlacementStatus> {
        self.services.placements.status(&self.view)
    }

    /// Explains why calls fail with [`NoHolder`](CallError::NoHolder), if this node can tell.
    ///
    /// Either the node knows no participant of the placement, or something such as `min_members`
    /// keeps its own shards from starting.
    #[must_use]
    pub fn placement_problem(&self, name: &str) -> Option<Problem> {
        self.services.placements.problem(&self.view, name)
    }

    /// Makes this node a participant of a placement. From now on, it gets [jobs](crate::cluster::Output::Job).
    ///
    /// After a restart of the whole cluster, any member may get the `Start(None)` for a shard. So
    /// store the states of a [last holder](crate::cluster::placement::Job::is_last_holder) where all
    /// members can read them. If you have only local disks, start the last holder first, without
    /// seeds and with `min_members(1)`. Start the other members only after it has had a `Start` job
    /// for every shard.
    ///
    /// # Errors
    /// If the options are invalid or differ from those of the other participants, or the node cannot take part.
    pub fn serve_shards(
        &mut self,
        now: Duration,
        name: &str,
        options: Options,
    ) -> Result<(), PlacementError> {
        let recording = self.host.budget();
        let (services, cx) = &mut self.at(now);
        services.placements.serve(cx, &mut services.queries, name, options, recording)?;
        self.announce_placements();
        Ok(())
    }

    /// Changes this node's weight in a placement that it serves. The node's share of the shards is
    /// proportional to its weight. With weight 0, it gives all its shards away; see
    /// [`drained`](Self::drained).
    ///
    /// # Errors
    /// If the node does not serve the placement, or is leaving.
    pub fn set_shard_weight(
        &mut self,
        now: Duration,
        name: &str,
        weight: u8,
    ) -> Result<(), PlacementError> {
        let (services, cx) = &mut self.at(now);
        services.placements.set_weight(cx, name, weight)?;
        self.announce_placements();
        Ok(())
    }

    /// Checks that this node is drained: its weight is 0, it holds no shard, and no shard is being
    /// transferred to it.
    ///
    /// # Errors
    /// If the node is not drained. The error says what remains.
    pub fn drained(&self, name: &str) -> Result<(), PlacementError> {
        self.services.placements.drained(name)
    }

    /// Finishes a job. For a `Call`, pass the reply. For a `Stop`, pass the shard's state. For
    /// other tasks, the `Ok` value is ignored.
    ///
    /// If a `Call` fails, the error is sent to the caller. If any other task fails, the application
    /// must leave the shard unchanged. The node then emits a warning, and repeats the job in the
    /// next probe interval.
    pub fn finish_job(&mut self, now: Duration, id: JobId, result: Result<Bytes, String>) {
        self.unanswered.on_job_finished(id);
        let (services, cx) = &mut self.at(now);
        services.placements.finish(cx, &mut services.queries, id, result);
        self.continue_placements();
    }

    /// Calls the holder of a key's shard. If the shard moves meanwhile, the call is redirected to
    /// the new holder. The call runs at most once. Key and payload together must be shorter than 1
    /// MiB. [`Output::Called`](crate::cluster::Output::Called) has the result.
    ///
    /// # Errors
    /// If nothing was sent. After a [transient](CallError::is_transient) error, try again when the
    /// node has handled a datagram or a timeout.
    pub fn call_shard(
        &mut self,
        now: Duration,
        name: &str,
        key: &[u8],
        payload: &[u8],
        timeout: Duration,
    ) -> Result<CallId, CallError> {
        let (services, cx) = self.at(now);
        let id = services.placements.call(&cx, name, (key, payload), timeout)?;
        self.continue_placements();
        Ok(id)
    }

    /// Stops waiting for the result of a call to a shard. The call may still run.
    pub fn abandon_shard_call(&mut self, now: Duration, id: CallId) {
        let (services, cx) = &mut self.at(now);
        services.placements.calling.abandon(cx, &mut services.queries, id);
        self.continue_placements();
    }

    pub(super) fn drain_placements(&mut self) {
        for name in self.services.placements.served() {
            let _is_leaving_already = self.set_shard_weight(self.view.now, &name, 0);
        }
    }

    pub(super) fn continue_placements(&mut self) {
        if self.services.placements.is_active() {
            let (services, cx) = &mut self.parts();
            services.placements.advance(cx, &mut services.queries);
            let is_announcement_due = services.placements.apply_damping(cx);
            self.view.runs_shards = self.services.placements.runs_shards();
            if is_announcement_due {
                self.announce_placements();
            }
        }
    }

    /// Announces this node's placement tags. Shards move only between members whose member lists
    /// agree, so the tags must spread quickly.
    ///
    /// The profile (the node's name and tags) is set twice on purpose. The repetition makes the
    /// membership protocol send the profile at once, instead of waiting for gossip.
    fn announce_placements(&mut self) {
        let profile =
            self.services.placements.profile(&self.view.config).expect("the tags have space");
        self.request(Request::describe(profile.clone()));
        self.request(Request::describe(profile));
        self.services.placements.invalidate();
        self.continue_placements();
    }
}
