//! Streams the replies to a query to a local client. The node fetches long replies only as fast as
//! the client reads.

use super::Client;
use crate::protocol::freshness::Staleness;
use crate::protocol::line;
use crate::protocol::queries::Progress;
use crate::service::Result;
use crate::service::queries::RunningQuery;
use crate::service::slots::Slot;

impl Client {
    pub(super) async fn pass_on_replies(
        &mut self,
        slot: &Slot,
        RunningQuery { mut replies, failed }: RunningQuery,
    ) -> Result<()> {
        loop {
            let reply = tokio::select! {
                reply = replies.next() => reply,
                gone = self.has_gone() => return gone,
            };
            let Some(reply) = reply else { break };
            self.write_part(slot, &line(&Progress::Reply(reply.into()))).await?;
        }
        let end = Progress::EndOfReplies { failed, stale: Staleness::of(replies.freshness()) };
        self.write_part(slot, &line(&end)).await
    }
}
