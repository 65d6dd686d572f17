//! Group commit for durable protocols. The application stores the changed states of all protocols
//! in one commit, and only one commit runs at a time. The protocols keep running during a commit;
//! the next commit covers all steps taken meanwhile.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use super::runner::Runner;
use crate::cluster::context::Cx;
use crate::cluster::event::ANSWER_TIMEOUT;

/// The time after which a failed commit is tried again.
const RETRY: Duration = Duration::from_secs(1);

/// States that must reach the disk; see [`Output::ProtocolCommit`](crate::cluster::Output::ProtocolCommit).
#[non_exhaustive]
pub struct ProtocolCommit {
    /// The name of each protocol to store, with its *record* (its encoded state). The record
    /// replaces the protocol's previous record.
    pub records: Vec<(String, Vec<u8>)>,
}

impl fmt::Debug for ProtocolCommit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProtocolCommit").field("records", &self.records.len()).finish()
    }
}

#[derive(Clone, Default)]
pub(crate) struct Storage {
    /// Each protocol's record as of the start of the latest commit. Records of protocols that the
    /// node no longer hosts are kept.
    records: BTreeMap<String, Vec<u8>>,
    committing_since: Option<Duration>,
    error: Option<String>,
    retry_at: Duration,
}

impl Storage {
    pub(crate) fn new(records: BTreeMap<String, Vec<u8>>) -> Self {
        Self { records, ..Self::default() }
    }

    pub(crate) fn error(&self) -> Option<&String> {
        self.error.as_ref()
    }

    pub(crate) fn image(&self) -> ProtocolCommit {
        ProtocolCommit { records: self.records.clone().into_iter().collect() }
    }

    pub(super) fn record(&self, name: &str) -> Option<&[u8]> {
        self.records.get(name).map(Vec::as_slice)
    }

    pub(super) fn deadline(&self, now: Duration) -> Option<Duration> {
        (now < self.retry_at).then_some(self.retry_at)
    }

    /// Begins a commit, if one is needed. A protocol whose state is unchanged releases its output
    /// at once.
    pub(super) fn poll(
        &mut self,
        cx: &mut Cx<'_>,
        runners: &mut [Runner],
    ) -> Option<ProtocolCommit> {
        if self.committing_since.is_some() || cx.now < self.retry_at {
            return None;
        }
        let mut records = Vec::new();
        for runner in runners.iter_mut().filter(|it| it.awaits_commit()) {
            match runner.begin_commit(cx, self.record(runner.id().name.as_str())) {
                Some(record) => records.push((runner.id().name.as_str().into(), record)),
                None if self.error.is_none() => runner.on_stored(cx),
                None => {}
            }
        }
        self.records.extend(records.iter().cloned());
        let commit = match self.error {
            // A failed commit may or may not have reached the disk, so all records are rewritten.
            Some(_) => self.image(),
            None if records.is_empty() => return None,
            None => ProtocolCommit { records },
        };
        self.committing_since = Some(cx.now);
        Some(commit)
    }

    pub(super) fn finish(
        &mut self,
        cx: &mut Cx<'_>,
        runners: &mut [Runner],
        result: Result<(), String>,
    ) {
        let was_committing = self.committing_since.take().is_some();
        if let Err(error) = result {
            self.retry_at = cx.now + RETRY;
            self.fail(cx, runners, error);
        } else if was_committing {
            self.error = None;
            runners.iter_mut().for_each(|runner| runner.on_stored(cx));
        }
    }

    pub(super) fn review(&mut self, cx: &mut Cx<'_>, runners: &mut [Runner]) {
        if self.committing_since.is_some_and(|since| cx.now > since + ANSWER_TIMEOUT) {
            let error = format!(
                "a commit takes more than {ANSWER_TIMEOUT:?}; check the disk, or that an embedded \
                 node calls `protocol_commit_finished`"
            );
            self.fail(cx, runners, error);
        }
    }

    fn fail(&mut self, cx: &mut Cx<'_>, runners: &mut [Runner], error: String) {
        runners.iter_mut().for_each(|runner| runner.on_disk_failure(cx, &error));
        self.error = Some(error);
    }
}
