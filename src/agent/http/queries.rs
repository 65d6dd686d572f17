//! Queries and statistics over HTTP.

use super::exchange::{Exchange, Failure, Upload, read};
use super::response::{JSON, Response, json, stream};
use crate::agent::protocol::data::Data;
use crate::agent::protocol::gauges::Collect;
use crate::agent::protocol::line;
use crate::agent::protocol::queries::{Answer, Query, Reply};
use crate::agent::service::queries::{Asked, Unasked};
use crate::agent::service::stream::Source;
use crate::cluster::MAX_MESSAGE;

/// The document of a query, with the replies as they arrive.
struct Document {
    /// `None` after the last reply.
    asked: Option<Asked>,
    unsent: Option<String>,
    members: usize,
    answered: usize,
}

impl Exchange {
    pub(super) async fn ask(self, name: String, body: Upload) -> Result<Response, Failure> {
        let to = self.query.into_selection()?;
        let payload = Data(read(body, MAX_MESSAGE).await?);
        let asked = Some(self.service.query(Query { name, payload, to }).await?);
        let unsent = Some("{\"replies\":[\n".into());
        Ok(stream(JSON, Document { asked, unsent, members: 0, answered: 0 }, self.service))
    }

    pub(super) async fn stats(mut self, name: String) -> Result<Response, Failure> {
        let (by, of) = (self.query.take("by")?, self.query.into_selection()?);
        Ok(json(&self.service.stats(Collect { name, by, of }).await?))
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
                let (members, answered, failed) = (self.members, self.answered, asked.failed);
                self.asked = None;
                format!("],\"members\":{members},\"answered\":{answered},\"failed\":{failed}}}\n")
            }
        });
    }

    fn batch(&mut self) -> Option<String> {
        self.unsent.take()
    }
}

impl From<Unasked> for Failure {
    fn from(unasked: Unasked) -> Self {
        Self(Self::from(unasked.error).0, unasked.to_string())
    }
}
