//! Handles answers that the node has marked as possibly stale: a subcommand warns, or fails with
//! `--refuse-stale`.

use anyhow::{Result, bail};
use clap::Args;
use rumormill_agent::protocol::freshness::{MapMark, Staleness};

use crate::command::support::output::log_warn;

#[derive(Args, Clone, Copy, Default)]
pub(crate) struct FreshnessFlag {
    /// Exit with 2 instead of warning if the answer may be stale, for example because the node is cut off
    #[arg(long)]
    pub(crate) refuse_stale: bool,
}

impl FreshnessFlag {
    /// Warns about a stale answer, or fails with `--refuse-stale`. The node itself refuses most
    /// such reads, but it can also become stale while it answers.
    pub(crate) fn check(self, stale: Option<&Staleness>) -> Result<()> {
        match stale {
            Some(stale) if self.refuse_stale => bail!("{stale}"),
            Some(stale) => log_warn(stale),
            None => {}
        }
        Ok(())
    }

    /// Like `check`, for a read of the map. The mark has no cause if the cause has ended during
    /// the read.
    pub(crate) fn check_map(self, mark: &MapMark) -> Result<()> {
        if mark.synchronized || self.refuse_stale {
            return self.check(mark.stale.as_ref());
        }
        match &mark.stale {
            Some(stale) => log_warn(format_args!("the replica may lack writes, so {stale}")),
            None => log_warn("the replica may lack writes, so the answer may be stale"),
        }
        Ok(())
    }
}
