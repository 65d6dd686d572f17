//! Streams broadcasts and membership changes to clients. A slow client loses events, and never
//! delays a sender.

use rumormill_tokio::cluster::{Cluster, Event, Events};
use serde_json::json;

use super::stream::{Framing, Source};
use super::{Service, count_slow};
use crate::protocol::events::{Encoder, Record};
use crate::protocol::line;

/// Events are written in batches of about this number of bytes.
const BATCH: usize = 1 << 16;

/// The error that ends the stream of a slow client. Holds the number of lost events.
#[derive(Debug, thiserror::Error)]
#[error("at least {0} events were lost because they were read too slowly")]
pub(crate) struct Lost(pub(crate) u64);

/// A stream of server-sent events: `listening`, then the node's events, and finally `end` or
/// `error`.
pub(crate) struct Records {
    cluster: Cluster,
    /// The node's events. `None` once they have ended.
    events: Option<Events>,
    next: Option<Next>,
}

enum Next {
    Line(String),
    Event(Box<Event>),
}

impl Service {
    pub(crate) fn events(&self) -> Records {
        let next = Some(Next::Line(Record::Listening.line()));
        Records { cluster: self.cluster.weak_clone(), events: Some(self.cluster.observe()), next }
    }
}

impl Source for Records {
    async fn ready(&mut self) {
        let (None, Some(events)) = (&self.next, &mut self.events) else { return };
        self.next = Some(match events.next().await {
            Some(event) => Next::Event(event.into()),
            None => {
                self.events = None;
                Next::Line(Record::End(json!({})).line())
            }
        });
    }

    fn batch(&mut self) -> Option<String> {
        let first = match self.next.take()? {
            Next::Line(line) => return Some(Framing::EVENTS.frame(&line)),
            Next::Event(event) => *event,
        };
        let lines = batch(&self.cluster, first, self.events.as_mut()?, Framing::EVENTS);
        Some(lines.unwrap_or_else(|lost| {
            self.events = None;
            Framing::EVENTS.frame(&line(&json!({"event": "error", "reason": lost.to_string()})))
        }))
    }
}

/// Encodes an event and those queued behind it.
pub(crate) fn batch(
    cluster: &Cluster,
    first: Event,
    events: &mut Events,
    framing: Framing,
) -> Result<String, Lost> {
    let encoder = Encoder::new(cluster);
    let mut lines = String::new();
    let mut next = Some(first);
    while let Some(event) = next {
        if let Some(lost) = lost(&event) {
            count_slow();
            return Err(lost);
        }
        lines.extend(encoder.record(&event).map(|record| framing.frame(&record.line())));
        next = if lines.len() < BATCH { events.try_next() } else { None };
    }
    Ok(lines)
}

fn lost(event: &Event) -> Option<Lost> {
    match *event {
        Event::Lagged(count) => Some(Lost(count)),
        Event::Missed { first, last, lagged: true, .. } => Some(Lost(last - first + 1)),
        _ => None,
    }
}
