//! Broadcasts and topics over HTTP.

use std::time::Duration;

use hyper::StatusCode;
use rumormill_contract::subject::Subject;
use rumormill_tokio::cluster::{Config, MAX_MESSAGE, NotReady, SendError, ServiceError};
use serde::Serialize;
use tokio::time::timeout;

use super::exchange::{Exchange, Failure, Upload, read};
use super::query::Query;
use super::response::{EVENTS, Response, confirmed, json, marked, stream};
use crate::protocol::advice::advise_sender;
use crate::protocol::confirmation::{Confirmation, Kind, Proof};
use crate::protocol::request::Payload;
use crate::protocol::topics::{Publish, Subscribe};
use crate::service::presence::Presence;
use crate::service::stream::Framing;

/// How long a broadcast waits for room in the send queue. This exceeds the default time for which a
/// stalled receiver can block a sender.
const SEND_TIMEOUT: Duration = Duration::from_secs(8);

/// How long a subscription waits for the node to join its cluster.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The response to a confirmed broadcast. It has all fields of an unconfirmed one.
#[derive(Serialize)]
struct Confirmed<'a> {
    #[serde(flatten)]
    proof: &'a Proof,
    neighbors: usize,
}

fn broadcast_requirement(mut query: Query) -> Result<Option<Confirmation>, Failure> {
    let doubt = query.take("doubt")?;
    let processed = query.flag("processed")?;
    let implied =
        (doubt.is_some() || processed).then(|| Confirmation::of_all(Confirmation::WITHIN));
    let wanted = query.into_requirement()?.or(implied);
    Ok(wanted.map(|wanted| Confirmation { doubt: doubt.unwrap_or(0.0), processed, ..wanted }))
}

/// Rejects a delivery requirement with a value that is out of range.
fn check(wanted: &Confirmation) -> Result<(), Failure> {
    wanted.wanted().in_ticks(Duration::from_millis(1)).map(drop).map_err(Failure::invalid)
}

impl Exchange {
    pub(super) async fn broadcast(self, body: Upload) -> Result<Response, Failure> {
        let wanted = broadcast_requirement(self.query)?;
        let service = self.service;
        let message = read(body, MAX_MESSAGE).await?;
        if message.is_empty() {
            return Err(Failure::invalid("the message is empty; nothing was sent"));
        }
        let Some(wanted) = wanted else {
            let sent = timeout(SEND_TIMEOUT, service.broadcast(message)).await;
            let sent = sent.unwrap_or_else(|_| Err(advise_sender(SendError::Blocked).into()));
            return Ok(json(&sent.map_err(Failure::unavailable)?));
        };
        check(&wanted)?;
        if service.cluster.config().overlay.is_some() {
            return Err(Failure::invalid(advise_sender(SendError::Overlay)));
        }
        let proof = &service.send(message, &wanted).await.map_err(Failure::unavailable)?;
        Ok(confirmed(
            &Confirmed { proof, neighbors: service.cluster.diagnostics().links().len() },
            Some(proof),
        ))
    }

    /// `GET /events`: broadcasts and membership changes, as server-sent events.
    pub(super) fn events(self) -> Response {
        stream(EVENTS, self.service.events(), self.service)
    }

    /// `POST /publish/TOPIC`. If the delivery requirement is not met, the response has an error
    /// status, but the same JSON body as on success.
    pub(super) async fn publish(
        mut self,
        topic: String,
        body: Upload,
    ) -> Result<Response, Failure> {
        Subject::new(&topic).map_err(Failure::invalid)?;
        let skip_lagging = self.query.flag("skip_lagging")?;
        let wanted = self.query.into_requirement()?;
        wanted.as_ref().map_or(Ok(()), check)?;
        match self.service.cluster.config() {
            config if config.overlay.is_some() => return Err(ServiceError::Overlay.into()),
            config if config.client => return Err(ServiceError::Client.into()),
            _ => {}
        }
        let messages = vec![Payload::of(&read(body, MAX_MESSAGE).await?).wanting(wanted)];
        let published = self.service.publish(Publish { topic, messages, skip_lagging }).await;
        let published = published.map_err(Failure::unavailable)?;
        let mut response = marked(json(&published), published.stale.as_ref());
        *response.status_mut() = match published.confirmations.first() {
            Some(proof) if proof.of == 0 => StatusCode::SERVICE_UNAVAILABLE,
            Some(proof) if proof.outcome != Kind::Met => StatusCode::GATEWAY_TIMEOUT,
            _ => StatusCode::OK,
        };
        Ok(response)
    }

    /// `GET /subscribe/PATTERN`: server-sent events. The response begins when the subscription is
    /// established.
    pub(super) async fn subscribe(
        mut self,
        pattern: &str,
        presence: Presence,
    ) -> Result<Response, Failure> {
        let request =
            Subscribe { pattern: pattern.into(), drop_oldest: self.query.flag("drop_oldest")? };
        let cluster = &self.service.cluster;
        // Even on a node that has joined, a silent member delays a subscription by the stall timeout.
        // That timeout is rounded up to whole gossip intervals.
        let Config { stall_timeout, gossip_interval, .. } = cluster.config();
        let limit = stall_timeout.saturating_add(gossip_interval + JOIN_TIMEOUT);
        let subscribed = timeout(limit, self.service.subscribe(&request, Framing::EVENTS)).await;
        let deliveries = subscribed.map_err(|_| not_subscribed(cluster.readiness()))??;
        deliveries.confirm_while(presence);
        Ok(stream(EVENTS, deliveries, self.service))
    }
}

fn not_subscribed(readiness: Result<(), NotReady>) -> Failure {
    let cause = match readiness {
        Ok(()) => "some members have not acknowledged it; try again".into(),
        Err(_) => advise_sender(SendError::NotJoined),
    };
    Failure::unavailable(format!("the subscription was not established: {cause}"))
}
