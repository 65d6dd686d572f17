//! Streams the replicated map to a local client.
//!
//! These streams hold no backlog, so they wait for a slow reader without a timeout.

use tokio::io::{AsyncReadExt, AsyncWriteExt};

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
        loop {
            let mut byte = [0];
            let lines = tokio::select! {
                lines = changes.next(line) => lines,
                read = self.input.read(&mut byte) => match read? {
                    0 => return Ok(()),
                    _ => return self.refuse("no request can follow `watch`").await,
                },
            };
            let Some(lines) = lines else { return self.write(&Change::End).await };
            self.output.write_all(lines.as_bytes()).await?;
        }
    }
}
