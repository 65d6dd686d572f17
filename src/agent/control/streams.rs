//! Streams lists, watches and subscriptions to a local client.
//!
//! They wait for a slow reader without a timeout: a watch skips to the latest values, and publishers wait or report a gap.

use socket2::SockRef;
use tokio::io::AsyncWriteExt;

use super::Client;
use crate::agent::protocol::line;
use crate::agent::protocol::map::Change;
use crate::agent::service::stream::{Framing, List, Source};
use crate::agent::service::subscription::Deliveries;
use crate::agent::service::{Result, Service};

/// The size of the socket's buffer for a watch, of which there may be many.
const WATCH_BUFFER: usize = 1 << 15;

/// That for a subscription. The publishers take it for stalled unless its reader makes room for the next batch within
/// their stall timeout.
const SUBSCRIPTION_BUFFER: usize = 1 << 13;

impl Client {
    pub(super) async fn list(&mut self, service: &Service, prefix: &str) -> Result<()> {
        let end = Change::EndOfSnapshot { synchronized: service.synchronize().await };
        let items = service.cluster.map().list(prefix).map(|item| Change::Put(item.into()));
        let mut list = List(items.chain([end]).map(|change| line(&change)));
        while self.write_batch(service, &mut list).await? {}
        Ok(())
    }

    pub(super) async fn watch(&mut self, service: &Service, prefix: &str) -> Result<()> {
        SockRef::from(self.output.as_ref()).set_send_buffer_size(WATCH_BUFFER)?;
        self.pass_on(service, "watch", service.watch(prefix, Framing::LINES).await).await
    }

    pub(super) async fn pass_on_messages(
        &mut self,
        service: &Service,
        messages: Deliveries,
    ) -> Result<()> {
        SockRef::from(self.output.as_ref()).set_send_buffer_size(SUBSCRIPTION_BUFFER)?;
        self.pass_on(service, "subscribe", messages).await
    }

    /// Streams a source that is ready, until the client disconnects or the node shuts down.
    async fn pass_on(
        &mut self,
        service: &Service,
        request: &str,
        mut source: impl Source,
    ) -> Result<()> {
        while self.write_batch(service, &mut source).await?
            && self.while_open(request, source.ready()).await?.is_some()
        {}
        Ok(())
    }

    /// Returns whether there was one.
    async fn write_batch(&mut self, service: &Service, source: &mut impl Source) -> Result<bool> {
        service.turn().await;
        let Some(lines) = source.batch() else { return Ok(false) };
        self.output.write_all(lines.as_bytes()).await?;
        Ok(true)
    }
}
