//! Broadcasts and topics over HTTP.

use std::time::Duration;

use hyper::StatusCode;
use tokio::time::timeout;

use super::exchange::{Exchange, Failure, Upload, read};
use super::response::{EVENTS, Response, json, stream};
use crate::agent::protocol::confirmation::Kind;
use crate::agent::protocol::request::Payload;
use crate::agent::protocol::topics::Publish;
use crate::agent::service::Service;
use crate::agent::service::stream::Framing;
use crate::cluster::{MAX_MESSAGE, SendError, ServiceError};
use crate::subject::Subject;

/// How long a broadcast waits for capacity: more than the default stall timeout.
const SEND_TIMEOUT: Duration = Duration::from_secs(8);

/// This route was released ignoring parameters, so it takes no [`Exchange`].
pub(super) async fn broadcast(service: &Service, body: Upload) -> Result<Response, Failure> {
    let message = read(body, MAX_MESSAGE).await?;
    if message.is_empty() {
        return Err(Failure::invalid("the message is empty; nothing was sent"));
    }
    let sent = timeout(SEND_TIMEOUT, service.broadcast(message)).await;
    let sent = sent.unwrap_or_else(|_| Err(SendError::Blocked.into()));
    Ok(json(&sent.map_err(Failure::unavailable)?))
}

impl Exchange {
    /// A requirement that is not met is an error status, with the same document.
    pub(super) async fn publish(self, topic: String, body: Upload) -> Result<Response, Failure> {
        Subject::new(&topic).map_err(Failure::invalid)?;
        let wanted = self.query.into_requirement()?;
        if let Some(wanted) = &wanted {
            if wanted.stored {
                return Err(Failure::invalid("a message is not stored; leave `stored` out"));
            }
            wanted.wanted().in_ticks(Duration::from_millis(1)).map_err(Failure::invalid)?;
        }
        match self.service.cluster.config() {
            config if config.overlay.is_some() => return Err(ServiceError::Overlay.into()),
            config if config.client => return Err(ServiceError::Client.into()),
            _ => {}
        }
        let messages = vec![Payload::of(&read(body, MAX_MESSAGE).await?).wanting(wanted)];
        let published = self.service.publish(Publish { topic, messages }).await;
        let published = published.map_err(Failure::unavailable)?;
        let mut response = json(&published);
        *response.status_mut() = match published.confirmations.first() {
            Some(proof) if proof.of == 0 => StatusCode::SERVICE_UNAVAILABLE,
            Some(proof) if proof.outcome != Kind::Met => StatusCode::GATEWAY_TIMEOUT,
            _ => StatusCode::OK,
        };
        Ok(response)
    }

    /// Server-sent events. The response begins when the subscription is established.
    pub(super) async fn subscribe(self, pattern: &str) -> Result<Response, Failure> {
        self.query.finish()?;
        Ok(stream(EVENTS, self.service.subscribe(pattern, Framing::EVENTS).await?, self.service))
    }
}
