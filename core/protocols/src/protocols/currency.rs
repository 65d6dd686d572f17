//! Decides whether a replica of the [map](crate::protocols::map) is *current*: whether it has the
//! writes that it should have.
//!
//! This state machine runs beside the map. It sees counts of writes and the results of comparisons, and
//! no entries. A *comparison* is a pair of equal digests, or a pass of anti-entropy. When it finishes,
//! the replica has all that its *source* had when it began.
//!
//! ```text
//! a replica is current unless
//!   it is full, or
//!   it has not made its first copy since the node started, or                   ▷ synchronization
//!   it has not caught up with the other side since the latest outage, or        ▷ outage
//!   it has known for some seconds that it lacks a write of another replica      ▷ debts
//! a node may leave once
//!   a staying member is complete, and has the leaving node's counts             ▷ survey
//! ```
//!
//! **Counts can only show that a replica is behind.** An empty replica lacks none of the recent writes
//! of a quiet cluster. So a start and an outage each need a comparison.
//!
//! The result is one [`Status`]. It marks reads and exports. It also decides whether the replica's
//! digests and reports call it *complete*, which means that other nodes may rely on it.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use rumormill_contract::{Context, Neighborhood, Peer, Pending, Protocol, Route, Wiring};
use serde::{Deserialize, Serialize};

mod debts;
mod interface;
mod outage;
mod survey;
pub mod synchronization;
mod writers;

use crate::protocols::currency::debts::Debts;
pub use crate::protocols::currency::interface::{
    Counter, Message, Notice, Observation, ReplicaState, Report, Request, Settings, Status, Timer,
    Watermark,
};
use crate::protocols::currency::outage::Outage;
use crate::protocols::currency::survey::Survey;
pub use crate::protocols::currency::synchronization::Synchronization;
use crate::protocols::currency::writers::Writers;

/// What a node knows about the currency of its replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Currency<P: Peer> {
    settings: Settings,
    /// The id under which this node writes.
    writer: u128,
    replica: Observation,
    is_synchronized: bool,
    synchronization: Synchronization<P>,
    comparison: Option<Comparison<P>>,
    debts: Debts<P>,
    outage: Option<Outage<P>>,
    /// The members without a replica. Only stored traces of the suites have any.
    without_map: BTreeSet<P>,
    writers: Writers,
    survey: Option<Survey<P>>,
}

/// The comparison in progress.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Comparison<P: Peer> {
    source: P,
    is_source_complete: bool,
    /// Whether the comparison began before the outage was last seen or ended. It may then lack writes
    /// that the source made later in that outage.
    is_outdated: bool,
}

type Cx<'a, P> = Context<'a, P, Currency<P>>;

impl<P: Peer> Currency<P> {
    /// The state of a node that has just started, and that writes under the id `writer`.
    #[must_use]
    pub fn new(settings: Settings, writer: u128) -> Self {
        Self {
            settings,
            writer,
            replica: Observation::default(),
            is_synchronized: false,
            synchronization: Synchronization::new(settings.synchronization),
            comparison: None,
            debts: Debts::default(),
            outage: None,
            without_map: BTreeSet::new(),
            writers: Writers::default(),
            survey: None,
        }
    }

    /// Whether the replica is current, or else the gravest reason why it is not.
    #[must_use]
    pub fn status(&self, members: &Neighborhood<P>) -> Status {
        let after_outage = self.status_after_outage(members);
        if self.replica.is_full {
            Status::Full
        } else if !self.is_synchronized {
            Status::Unsynchronized
        } else if after_outage != Status::Outdated && self.debts.is_behind() {
            Status::Lagging
        } else {
            after_outage
        }
    }

    /// Whether the replica has made its first copy since the node started.
    #[must_use]
    pub fn is_synchronized(&self) -> bool {
        self.is_synchronized
    }

    /// The progress of the first synchronization.
    #[must_use]
    pub fn synchronization(&self) -> &Synchronization<P> {
        &self.synchronization
    }

    /// Whether a comparison has begun, and has not ended.
    #[must_use]
    pub fn is_comparing(&self) -> bool {
        self.comparison.is_some()
    }

    /// The latest observation of the replica.
    #[must_use]
    pub fn replica(&self) -> &Observation {
        &self.replica
    }

    /// The other members that have a replica.
    fn replicas(&self, members: &Neighborhood<P>) -> impl Iterator<Item = P> {
        synchronization::members(members).filter(|it| !self.without_map.contains(it))
    }

    fn on_digest(&mut self, context: &mut Cx<'_, P>, from: P, seen: u64, is_complete: bool) {
        self.note_debt(context, from, Counter::All, seen);
        if is_complete {
            self.debts.on_complete_replica();
            self.synchronize(context, synchronization::Request::Digest);
        }
    }

    fn on_began(&mut self, context: &mut Cx<'_, P>, source: P, is_source_complete: bool) {
        self.comparison = Some(Comparison { source, is_source_complete, is_outdated: false });
        self.debts.on_began(source, is_source_complete, context.neighborhood());
    }

    fn on_lacks(&mut self, context: &mut Cx<'_, P>, counts: Vec<(Counter, u64)>) {
        let Some(comparison) = self.comparison else { return };
        if counts.is_empty() {
            self.on_covered(context, comparison);
        }
        for (counter, due) in counts {
            self.note_debt(context, comparison.source, counter, due);
        }
    }

    fn on_finished(&mut self, context: &mut Cx<'_, P>) {
        let Some(comparison) = self.comparison.take() else { return };
        self.debts.on_finished();
        if comparison.is_source_complete {
            self.mark_synchronized(context);
        } else {
            self.synchronize(context, synchronization::Request::Agreed(comparison.source));
        }
        self.recover(context, comparison);
    }

    /// Passes a request to the first synchronization, unless that is over.
    fn synchronize(&mut self, context: &mut Cx<'_, P>, request: synchronization::Request<P>) {
        if self.is_synchronized {
            return;
        }
        let mut pending = Pending::new();
        let route = |notice| match notice {
            synchronization::Notice::Compare(peer) => Route::Application(Notice::Digest(peer)),
            synchronization::Notice::Synchronized => Route::Layer(Request::Synchronized),
        };
        let wiring = Wiring { message: |it| match it {}, timer: Timer::Synchronization, route };
        context.layer(&mut pending, wiring, |it| self.synchronization.on_request(it, request));
        for request in pending {
            self.on_request(context, request);
        }
    }

    fn mark_synchronized(&mut self, context: &mut Cx<'_, P>) {
        self.synchronize(context, synchronization::Request::Stop);
        self.is_synchronized = true;
    }

    /// Handles a writer's poll or a leaving node's survey, and reports the state of the replica.
    fn on_poll(&mut self, context: &mut Cx<'_, P>, from: P, watermark: Watermark, is_survey: bool) {
        if !is_survey {
            self.note_due_writes(context, from, watermark);
        }
        let replica = if self.replica.is_full || self.replica.is_leaving {
            ReplicaState::Unavailable
        } else if self.status(context.neighborhood()).is_complete() && !self.was_cut_off_from(from)
        {
            ReplicaState::Complete
        } else {
            ReplicaState::CatchingUp
        };
        let have = self.replica.count(Counter::Writer(watermark.writer));
        let report = Report { writer: watermark.writer, have, replica };
        context.send(Message::Report { report, is_survey }, &[from]);
    }
}

impl<P: Peer> Protocol<P> for Currency<P> {
    type Message = Message;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_message(&mut self, context: &mut Cx<'_, P>, from: P, message: Message) {
        match message {
            Message::Poll { watermark, is_survey } => {
                self.on_poll(context, from, watermark, is_survey)
            }
            Message::Report { report, is_survey: true } => self.on_survey_report(from, report),
            Message::Report { is_survey: false, .. } => {}
            Message::Skipped => self.on_skipped(context),
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, P>, timer: Timer) {
        match timer {
            Timer::Debts => self.age_debts(context),
            Timer::Recovery => self.seek_other_side(context),
            Timer::Survey => self.send_survey(context),
            Timer::Synchronization(timer) => self.synchronization.expire(timer),
        }
    }

    fn on_request(&mut self, context: &mut Cx<'_, P>, request: Request<P>) {
        match request {
            Request::Observe(replica) => {
                self.debts.settle(&replica);
                self.replica = replica;
            }
            Request::Digest { from, seen, is_complete } => {
                self.on_digest(context, from, seen, is_complete)
            }
            Request::Began { source, is_complete } => self.on_began(context, source, is_complete),
            Request::Lacks(counts) => self.on_lacks(context, counts),
            Request::Finished => self.on_finished(context),
            Request::Failed => self.comparison = None,
            Request::Synchronize(request) => self.synchronize(context, request),
            Request::Synchronized => {
                self.debts.forgive_orphans(context.neighborhood());
                self.mark_synchronized(context);
            }
            Request::CutOff { is_certain, side } => self.on_cut_off(context, is_certain, side),
            Request::Reconnected { awaits_members } => self.on_reconnected(context, awaits_members),
            Request::WithoutMap(members) => self.without_map = members,
            Request::Arrived(id) => self.writers.on_arrived(id, self.settings.recent_writers),
            Request::Busy(id) => self.writers.on_busy(id),
            Request::Leave { members, is_busy, follows_busy_writer } => {
                self.begin_survey(context, members, is_busy, follows_busy_writer)
            }
            Request::Member { id, is_surveyed, has_failed } => {
                self.update_survey(id, is_surveyed, has_failed)
            }
            Request::Fetched => self.survey.iter_mut().for_each(Survey::on_fetched),
            Request::Close => {
                self.survey = None;
                context.cancel_timer(Timer::Survey);
            }
        }
    }
}
