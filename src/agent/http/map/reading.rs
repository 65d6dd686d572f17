//! Reads of the map over HTTP.

use std::iter;

use hyper::StatusCode;
use hyper::header::HeaderValue;
use serde_json::json;

use crate::agent::http::exchange::{Exchange, Failure};
use crate::agent::http::response::{EVENTS, JSON, Response, content, stream, text};
use crate::agent::protocol::line;
use crate::agent::protocol::map::{Entry, Item};
use crate::agent::protocol::text::{beginning, printable};
use crate::agent::service::stream::{Framing, List};
use crate::cluster::map::{self, Write};

/// More bytes of a value than its preview shows.
const PREVIEWED: usize = 256;

const INCOMPLETE: &str = "the map is not synchronised, or is full, so an export may be incomplete; try again later, or on another node";

impl Exchange {
    pub(in crate::agent::http) async fn get(self, key: &str) -> Result<Response, Failure> {
        self.query.finish()?;
        Write::delete(key).validate()?;
        let lookup = self.service.get(key).await;
        let response = match lookup.item {
            Some(item) => content("application/octet-stream", item.entry.value().to_vec()),
            None => text(StatusCode::NOT_FOUND, "there is no such key"),
        };
        Ok(marked(response, lookup.synchronized))
    }

    /// One JSON document.
    pub(in crate::agent::http) async fn list(mut self) -> Result<Response, Failure> {
        let limit = self.query.take("limit")?.unwrap_or(usize::MAX);
        let is_preview = self.query.flag("preview")?;
        let encode = move |(index, item)| {
            let item = if is_preview { preview(&item) } else { line(&Item::from(item)) };
            if index > 0 { format!(",{item}") } else { item }
        };
        self.stream_items(JSON, move |items, synchronized| {
            let start = format!("{{\"synchronized\":{synchronized},\"items\":[\n");
            let items = items.take(limit).enumerate().map(encode);
            Ok(iter::once(start).chain(items).chain(["]}\n".into()]))
        })
        .await
    }

    /// JSON lines, without the ephemeral entries. A backup that may lack keys is refused.
    pub(in crate::agent::http) async fn export(self) -> Result<Response, Failure> {
        let encode = |item: map::Item| match item.owner() {
            Some(_) => String::new(),
            None => line(&Entry::from(&item)),
        };
        self.stream_items("application/jsonl", move |items, synchronized| match synchronized {
            true => Ok(items.map(encode)),
            false => Err(Failure(StatusCode::SERVICE_UNAVAILABLE, INCOMPLETE.into())),
        })
        .await
    }

    /// Server-sent events.
    pub(in crate::agent::http) async fn watch(self) -> Result<Response, Failure> {
        let Self { mut query, service } = self;
        let prefix: String = query.take("prefix")?.unwrap_or_default();
        query.finish()?;
        Ok(stream(EVENTS, service.watch(&prefix, Framing::EVENTS).await, service))
    }

    /// Streams the texts that `encode` makes of the items with the requested prefix.
    async fn stream_items<T: Iterator<Item = String> + Send + 'static>(
        self,
        kind: &'static str,
        encode: impl FnOnce(Box<dyn Iterator<Item = map::Item> + Send>, bool) -> Result<T, Failure>,
    ) -> Result<Response, Failure> {
        let Self { mut query, service } = self;
        let prefix: String = query.take("prefix")?.unwrap_or_default();
        query.finish()?;
        let synchronized = service.synchronize().await;
        let texts = encode(Box::new(service.cluster.map().list(&prefix)), synchronized)?;
        Ok(marked(stream(kind, List(texts), service), synchronized))
    }
}

/// An item for display.
fn preview(item: &map::Item) -> String {
    let value = item.value();
    line(&json!({
        "key": printable(item.key()),
        "preview": beginning(&value[..value.len().min(PREVIEWED)]),
        "bytes": value.len(),
        "ephemeral": item.owner().is_some(),
    }))
}

/// Says whether the first synchronisation is complete.
fn marked(mut response: Response, synchronized: bool) -> Response {
    let value = HeaderValue::from_static(if synchronized { "true" } else { "false" });
    response.headers_mut().insert("rumormill-synchronized", value);
    response
}
