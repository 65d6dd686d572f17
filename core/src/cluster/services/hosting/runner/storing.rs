//! The methods by which a `Runner` stores the state of its hosted protocol. They have no effect on
//! a protocol that is not durable.
//!
//! A *commit* writes the encoded state, the *record*, to disk. The runner's *barrier* holds back
//! the output of each step (one run of a handler) until a commit has stored the resulting state.

use alloc::string::String;
use alloc::vec::Vec;

use rumormill_contract::record::{Comparison, check_size, size};

use super::Runner;
use crate::cluster::context::Cx;
use crate::cluster::hosting::{Problem, ProtocolError};

/// The quota charge for an unchanged state is divided by this number if the state was only compared
/// with `==`.
const COMPARISON_DISCOUNT: usize = 16;

/// The divisor for an unchanged state that was also encoded. A changed state is decoded as well.
const ENCODING_DISCOUNT: usize = 2;

impl Runner {
    /// The number of steps that a durable protocol has taken.
    pub(crate) fn steps(&self) -> u64 {
        self.barrier.as_ref().map_or(0, |it| it.steps)
    }

    /// Whether the first `steps` steps are stored. Fails if the protocol has ended before that was
    /// confirmed.
    pub(crate) fn has_stored(&self, steps: u64) -> Result<bool, ProtocolError> {
        match self.barrier.as_ref().is_none_or(|it| it.stored >= steps) {
            false if self.has_ended() => self.check().and(Err(ProtocolError::Unanswered)),
            is_stored => Ok(is_stored),
        }
    }

    pub(crate) fn awaits_commit(&self) -> bool {
        self.barrier.as_ref().is_some_and(|it| !it.is_clear()) && !self.has_ended()
    }

    pub(crate) fn awaits_first_commit(&self) -> bool {
        self.has_stored(1) == Ok(false)
    }

    pub(super) fn is_behind(&self) -> bool {
        self.barrier.as_ref().is_some_and(|it| it.is_behind(self.instance.held().bytes))
    }

    /// Begins a commit, and returns the record to store. `None` if the state is unchanged, or the
    /// protocol has failed. `former` is the protocol's latest record.
    pub(crate) fn begin_commit(
        &mut self,
        cx: &mut Cx<'_>,
        former: Option<&[u8]>,
    ) -> Option<Vec<u8>> {
        let barrier = self.barrier.as_mut()?;
        barrier.cover(self.instance.held().notices);
        // The first commit is part of the start, and is not charged to the quota.
        let length = former.filter(|_| barrier.stored > 0).map_or(0, <[u8]>::len);
        let update = self.catching(cx, |it, _| it.instance.update(former.unwrap_or_default()))?;
        let charged = match update {
            Ok(Comparison::Equal) => length / COMPARISON_DISCOUNT,
            Ok(Comparison::SameRecord) => length / ENCODING_DISCOUNT,
            _ => length,
        };
        self.mailbox.quota.charge_bytes(cx.now, charged);
        let checked = update
            .map(Comparison::into_record)
            .and_then(|record| record.map(|it| self.admit_record(cx, it)).transpose());
        checked.unwrap_or_else(|why| {
            self.mailbox.warn(cx, Problem::Unstorable(why.clone()));
            self.fail(ProtocolError::Unstorable(why));
            None
        })
    }

    /// Refuses a record above the size limit. Warns if the record has reached three quarters of the
    /// limit.
    fn admit_record(&self, cx: &mut Cx<'_>, record: Vec<u8>) -> Result<Vec<u8>, String> {
        let bytes = size(&record);
        let limit = cx.view.config.max_protocol_state;
        check_size(bytes, limit)?;
        if 4 * bytes >= 3 * limit {
            self.mailbox.warn(cx, Problem::LargeState { bytes, limit });
        }
        Ok(record)
    }

    /// Releases the output that the finished commit covers.
    ///
    /// This deliberately does not run steps that are due. Each step would need another commit, so a
    /// caller that commits until nothing is left might never finish.
    pub(crate) fn on_stored(&mut self, cx: &mut Cx<'_>) {
        let (false, Some(barrier)) = (self.has_ended(), &mut self.barrier) else { return };
        barrier.is_disk_failing = false;
        let (messages, notices) = barrier.release();
        messages.for_each(|(to, message)| self.mailbox.send(cx, &to, &message));
        self.is_notified |= self.instance.release(notices, &mut self.calls);
        if cx.lifecycle.is_leaving() {
            self.flush(cx);
        }
    }

    pub(crate) fn on_disk_failure(&mut self, cx: &mut Cx<'_>, error: &str) {
        if let Some(barrier) = self.barrier.as_mut().filter(|it| !it.is_disk_failing) {
            barrier.is_disk_failing = true;
            self.mailbox.warn(cx, Problem::StoreFailed(error.into()));
        }
    }
}
