//! Streams the replicated map to a local client.
//!
//! These streams hold no backlog, so they wait for a slow reader without a timeout.

use tokio::io::AsyncWriteExt;

use super::Client;
use crate::agent::protocol::line;
use crate::agent::protocol::map::Change;
use crate::agent::service::map::batch;
use crate::agent::service::{Result, Service};

impl Client {
    pub(super) async fn list(&mut self, service: &Service, prefix: &str) -> Result<()> {
        let end = Change::EndOfSnapshot { synchronized: service.synchronize().await };
        let items = service.cluster.map().list(prefix).map(|item| Change::Put(item.into()));
        let mut lines = items.chain([end]).map(|change| line(&change));
        while let Some(lines) = batch(&mut lines).await {
            self.output.write_all(lines.as_bytes()).await?;
        }
        Ok(())
    }

    /// Streams changes until the client disconnects or the node shuts down.
    pub(super) async fn watch(&mut self, service: &Service, prefix: &str) -> Result<()> {
        let mut changes = service.watch(prefix).await;
        while let Some(lines) = self.while_open("watch", changes.next(line)).await? {
            let Some(lines) = lines else { return self.write(&Change::End).await };
            self.output.write_all(lines.as_bytes()).await?;
        }
        Ok(())
    }
}
