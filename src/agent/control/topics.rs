//! Streams a subscription to a local client.
//!
//! The stream waits for a slow reader without a timeout, and the publishers wait for the stream.

use std::iter;

use socket2::SockRef;
use tokio::io::AsyncWriteExt;

use super::Client;
use crate::agent::protocol::line;
use crate::agent::protocol::topics::Delivery;
use crate::agent::service::Result;
use crate::cluster::topics::Subscription;

/// The size of a batch, and of the socket's buffer. The publishers take a subscription for stalled unless its reader makes
/// room for the next batch within their stall timeout, so both are small.
const BUFFER: usize = 1 << 13;

impl Client {
    /// Streams messages and gaps until the client disconnects or the node shuts down.
    pub(super) async fn pass_on_messages(&mut self, mut subscription: Subscription) -> Result<()> {
        SockRef::from(self.output.as_ref()).set_send_buffer_size(BUFFER)?;
        let unaware = subscription.unaware().iter().map(Into::into).collect();
        self.write(&Delivery::Subscribed { unaware }).await?;
        while let Some(next) = self.while_open("subscribe", subscription.next()).await? {
            let Some(first) = next else { return self.write(&Delivery::End).await };
            let mut lines = String::new();
            for delivery in iter::once(first).chain(iter::from_fn(|| subscription.try_next())) {
                lines.extend(Delivery::of(delivery).as_ref().map(line));
                if lines.len() >= BUFFER {
                    break;
                }
            }
            self.output.write_all(lines.as_bytes()).await?;
        }
        Ok(())
    }
}
