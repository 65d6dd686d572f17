//! Streams the replies to a query to a local client. The node fetches long ones only as fast as the client reads.

use tokio::io::AsyncWriteExt;

use super::Client;
use crate::agent::protocol::line;
use crate::agent::protocol::queries::{Progress, Query};
use crate::agent::service::Result;
use crate::cluster::Cluster;
use crate::cluster::queries::Replies;

/// A query that has been sent.
pub(super) struct Asked {
    replies: Replies,
    /// The number of members that were left out, because they have failed.
    failed: u32,
}

pub(super) async fn ask(cluster: &Cluster, Query { name, payload, to }: Query) -> Result<Asked> {
    let replies = cluster.query(name, payload.0).to(to.recipients()).timeout(to.within()).await;
    let failed = to.recipients().excluded(&cluster.members());
    Ok(Asked { replies: replies.map_err(|error| to.explain(error))?, failed })
}

impl Client {
    pub(super) async fn pass_on_replies(
        &mut self,
        Asked { mut replies, failed }: Asked,
    ) -> Result<()> {
        loop {
            let reply = tokio::select! {
                reply = replies.next() => reply,
                gone = self.has_gone() => return gone,
            };
            let Some(reply) = reply else { break };
            self.output.write_all(line(&Progress::Reply(reply.into())).as_bytes()).await?;
        }
        Ok(self.output.write_all(line(&Progress::EndOfReplies { failed }).as_bytes()).await?)
    }
}
