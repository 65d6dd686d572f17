//! Streams lists, watches and subscriptions to a local client.
//!
//! An endless stream waits for a slow client without a timeout. Meanwhile, a watch of the map keeps
//! only the latest value of each key. For a topic subscription, the publishers either wait too, or
//! drop messages, which the client sees as a gap.

use std::iter;

use socket2::SockRef;
use tokio::io::AsyncWriteExt;

use super::Client;
use crate::protocol::freshness::MapMark;
use crate::protocol::line;
use crate::protocol::map::Change;
use crate::service::slots::Slot;
use crate::service::stream::{List, Source};
use crate::service::subscription::Deliveries;
use crate::service::watch::Changes;
use crate::service::{Result, Service};

/// The socket's send buffer for a watch, in bytes. It is small because a node may serve many
/// watches.
const WATCH_BUFFER: usize = 1 << 15;

/// The socket's send buffer for a subscription, in bytes. It is small so that even a slow client
/// frees space often. With a large buffer, writes would block for so long that publishers would
/// consider the subscription stalled.
const SUBSCRIPTION_BUFFER: usize = 1 << 13;

impl Client {
    pub(super) async fn list(
        &mut self,
        slot: &Slot,
        service: &Service,
        prefix: &str,
        mark: MapMark,
    ) -> Result<()> {
        let node = service.clone();
        let end = iter::once_with(move || Change::EndOfSnapshot(node.closing_mark(mark)));
        let items = service.cluster.map().list(prefix).map(|item| Change::Put(item.into()));
        let mut list = List(items.chain(end).map(|change| line(&change)));
        loop {
            service.turn().await;
            let Some(lines) = list.batch() else { return Ok(()) };
            self.write_part(slot, &lines).await?;
        }
    }

    pub(super) async fn watch(&mut self, service: &Service, changes: Changes) -> Result<()> {
        SockRef::from(self.output.as_ref()).set_send_buffer_size(WATCH_BUFFER)?;
        self.pass_on(service, "watch", changes).await
    }

    pub(super) async fn pass_on_messages(
        &mut self,
        service: &Service,
        messages: Deliveries,
    ) -> Result<()> {
        SockRef::from(self.output.as_ref()).set_send_buffer_size(SUBSCRIPTION_BUFFER)?;
        self.pass_on(service, "subscribe", messages).await
    }

    /// Writes the batches of `source` until the client disconnects or the node shuts down. The
    /// first batch is written without waiting, so it must already be available.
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

    /// Writes the source's next batch. Returns `false` if the source has ended.
    async fn write_batch(&mut self, service: &Service, source: &mut impl Source) -> Result<bool> {
        service.turn().await;
        let Some(lines) = source.batch() else { return Ok(false) };
        self.output.write_all(lines.as_bytes()).await?;
        Ok(true)
    }
}
