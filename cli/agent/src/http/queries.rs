//! Queries and statistics over HTTP.

use hyper::StatusCode;
use rumormill_tokio::cluster::MAX_MESSAGE;
use serde_json::json;

use super::exchange::{Exchange, Failure, Upload, read};
use super::response::{EVENTS, JSON, Response, json, marked, stream};
use crate::protocol::data::Data;
use crate::protocol::freshness::Staleness;
use crate::protocol::gauges::Collect;
use crate::protocol::line;
use crate::protocol::queries::{Answer, Query, Reply};
use crate::service::presence::Presence;
use crate::service::queries::{QueryError, RunningQuery};
use crate::service::responding::RespondError;
use crate::service::stream::Source;

/// The JSON response to a query, which is streamed as the replies arrive.
struct Document {
    /// The running query. `None` after the last reply.
    asked: Option<RunningQuery>,
    /// The next piece of the JSON text, if one is ready to be sent.
    unsent: Option<String>,
    members: usize,
    answered: usize,
}

impl Exchange {
    pub(super) async fn ask(self, name: String, body: Upload) -> Result<Response, Failure> {
        let to = self.query.into_selection()?;
        let payload = Data(read(body, MAX_MESSAGE).await?);
        let query = self.service.query(Query { name, payload, to }).await?;
        let stale = Staleness::of(query.replies.freshness());
        let unsent = Some("{\"replies\":[\n".into());
        let document = Document { asked: Some(query), unsent, members: 0, answered: 0 };
        Ok(marked(stream(JSON, document, self.service), stale.as_ref()))
    }

    /// `GET /respond/NAME`: the queries for the client to answer, as server-sent events.
    pub(super) fn respond(mut self, name: String, presence: Presence) -> Result<Response, Failure> {
        let takes_over = self.query.flag("take_over")?;
        Ok(stream(EVENTS, self.service.respond(name, takes_over, presence)?, self.service))
    }

    pub(super) async fn reply(mut self, id: &str, body: Upload) -> Result<Response, Failure> {
        let is_error = self.query.flag("error")?;
        let body = read(body, MAX_MESSAGE).await?;
        let reply = if is_error { Err(String::from_utf8_lossy(&body).into()) } else { Ok(body) };
        let replied = self.service.reply(id, reply);
        replied.map_err(|error| Failure::new(StatusCode::NOT_FOUND, error.to_string()))?;
        Ok(json(&json!({})))
    }

    pub(super) async fn stats(mut self, name: String) -> Result<Response, Failure> {
        let by = self.query.take("by")?;
        let of = self.query.into_selection()?;
        let stats = self.service.stats(Collect { name, by, of }).await?;
        Ok(marked(json(&stats), stats.stale.as_ref()))
    }
}

impl Source for Document {
    async fn ready(&mut self) {
        let (None, Some(asked)) = (&self.unsent, &mut self.asked) else { return };
        self.unsent = Some(match asked.replies.next().await.map(Reply::from) {
            Some(reply) => {
                self.members += 1;
                self.answered += usize::from(reply.answer != Answer::Silent);
                format!("{}{}", if self.members > 1 { "," } else { "" }, line(&reply))
            }
            None => {
                let members = self.members;
                let answered = self.answered;
                let failed = asked.failed;
                let stale = Staleness::field(Staleness::of(asked.replies.freshness()).as_ref());
                self.asked = None;
                format!(
                    "],\"members\":{members},\"answered\":{answered},\"failed\":{failed}{stale}}}\n"
                )
            }
        });
    }

    fn batch(&mut self) -> Option<String> {
        self.unsent.take()
    }
}

impl From<RespondError> for Failure {
    fn from(error: RespondError) -> Self {
        match error {
            RespondError::Refused(error) => error.into(),
            conflict => Self::new(StatusCode::CONFLICT, conflict.to_string()),
        }
    }
}

impl From<QueryError> for Failure {
    fn from(failure: QueryError) -> Self {
        match failure {
            QueryError::Refused(error, explanation) => {
                Self::new(Self::from(error).status, explanation)
            }
            QueryError::Stale(error) => error.into(),
        }
    }
}
