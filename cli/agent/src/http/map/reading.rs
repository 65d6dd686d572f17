//! Reads of the map over HTTP.

use std::iter;

use hyper::StatusCode;
use hyper::header::{CONTENT_LENGTH, HeaderValue};
use rumormill_contract::util::text::printable;
use rumormill_tokio::cluster::map::{self, Write};
use serde_json::json;

use crate::http::exchange::{Exchange, Failure};
use crate::http::response::{EVENTS, JSON, Response, content, marked, stream, text};
use crate::protocol::freshness::{MapMark, Staleness};
use crate::protocol::line;
use crate::protocol::map::{EMPTY_EXPORT, Get, Item, Watch};
use crate::protocol::text::beginning;
use crate::service::stream::{Framing, List};

/// The preview of a value is made from at most this many leading bytes.
const PREVIEWED: usize = 256;

impl Exchange {
    pub(in crate::http) async fn get(mut self, key: &str) -> Result<Response, Failure> {
        let refuse_stale = self.query.refuse_stale()?;
        let allow_stale = self.query.allow_stale()?;
        Write::delete(key).validate()?;
        let lookup = self.service.get(&Get { key: key.into(), refuse_stale, allow_stale }).await?;
        let response = match lookup.item {
            Some(item) => content("application/octet-stream", item.entry.value().to_vec()),
            None => {
                let caveat = Staleness::caveat(lookup.mark.stale.as_ref());
                text(StatusCode::NOT_FOUND, &format!("there is no such key{caveat}"))
            }
        };
        Ok(with_mark(response, &lookup.mark))
    }

    /// `GET /kv`: the entries under a prefix, as one JSON document.
    pub(in crate::http) async fn list(self) -> Result<Response, Failure> {
        let Self { mut query, service } = self;
        let refuse_stale = query.refuse_stale()?;
        let allow_stale = query.allow_stale()?;
        let limit = query.take("limit")?;
        let after = query.take::<String>("after")?.unwrap_or_default();
        let is_preview = query.flag("preview")?;
        let prefix = query.prefix()?;
        let encode = if is_preview { preview } else { |item| line(&Item::from(item)) };
        let mark = service.check_map(refuse_stale, allow_stale).await?;
        let start = format!("{{\"synchronized\":{},\"items\":[\n", mark.synchronized);
        let items = service.cluster.map().list_after(&prefix, &after);
        let node = service.clone();
        let first_mark = mark.clone();
        let end = iter::once_with(move || {
            Staleness::field(node.closing_mark(first_mark).stale.as_ref()) + "}\n"
        });
        let texts = iter::once(start).chain(page(items, after, limit, encode)).chain(end);
        Ok(with_mark(stream(JSON, List(texts), service), &mark))
    }

    /// `GET /export`: all entries except ephemeral ones, as JSON lines. If the replica may lack
    /// keys, the request fails unless it sets `allow_stale`.
    pub(in crate::http) async fn export(self) -> Result<Response, Failure> {
        let Self { mut query, service } = self;
        let refuse_stale = query.refuse_stale()?;
        let allow_stale = query.allow_stale()?;
        let allow_empty = query.flag("allow_empty")?;
        let prefix = query.prefix()?;
        if allow_stale && refuse_stale {
            return Err(Failure::invalid("give either allow_stale or refuse_stale"));
        }
        let mark = service.check_map(refuse_stale, true).await?;
        if !mark.synchronized && !allow_stale {
            let risk = service.export_risk(&mark);
            let reason = format!(
                "{risk}; try again later or on another node, or add the parameter allow_stale"
            );
            return Err(Failure::stale(reason, mark.stale));
        }
        let export = service.export(&prefix).await;
        if export.length == 0 && prefix.is_empty() && !allow_empty {
            let reason = format!("{EMPTY_EXPORT}; if that is right, add the parameter allow_empty");
            return Err(Failure::new(StatusCode::CONFLICT, reason));
        }
        let length = export.length.into();
        let mut response = stream("application/jsonl", export.into_source(), service);
        response.headers_mut().insert(CONTENT_LENGTH, length);
        Ok(with_mark(response, &mark))
    }

    /// `GET /watch`: a snapshot and then the changes, as server-sent events.
    pub(in crate::http) async fn watch(self) -> Result<Response, Failure> {
        let Self { mut query, service } = self;
        let refuse_stale = query.refuse_stale()?;
        let freshness = query.flag("freshness")?;
        let allow_stale = query.allow_stale()?;
        let request = Watch { prefix: query.prefix()?, freshness, refuse_stale, allow_stale };
        let changes = service.watch(request, Framing::EVENTS).await?;
        let mark = changes.mark.clone();
        Ok(with_mark(stream(EVENTS, changes, service), &mark))
    }
}

/// Encodes up to `limit` items, followed by the closing bracket of the JSON array. If `limit` is
/// set, also appends whether more items remain and, if so, the cursor for the next page. `last` is
/// the cursor with which this page was requested.
fn page(
    items: impl Iterator<Item = map::Item>,
    mut last: String,
    limit: Option<usize>,
    encode: fn(map::Item) -> String,
) -> impl Iterator<Item = String> {
    let indices = 0..=limit.unwrap_or(usize::MAX);
    indices.zip(items.map(Some).chain([None])).map(move |(index, item)| match item {
        None if limit.is_none() => "]".into(),
        None => "],\"more\":false".into(),
        Some(_) if limit == Some(index) => {
            format!("],\"more\":true,\"next\":{}", line(&last).trim_end())
        }
        Some(item) => {
            item.key().clone_into(&mut last);
            if index > 0 { format!(",{}", encode(item)) } else { encode(item) }
        }
    })
}

/// Encodes an item as JSON for display, with a printable key and only the beginning of the value.
fn preview(item: map::Item) -> String {
    let (key, value) = (printable(item.key()), item.value());
    let mut preview = json!({
        "key": key,
        "preview": beginning(&value[..value.len().min(PREVIEWED)]),
        "bytes": value.len(),
        "ephemeral": item.owner().is_some(),
    });
    if key != item.key() {
        preview["exact_key"] = item.key().into();
    }
    if str::from_utf8(&value).is_err() || value.contains(&0) {
        preview["binary"] = true.into();
    }
    line(&preview)
}

/// Adds the headers that say how reliable a read of the map is.
fn with_mark(mut response: Response, mark: &MapMark) -> Response {
    let value = HeaderValue::from_static(if mark.synchronized { "true" } else { "false" });
    response.headers_mut().insert("rumormill-synchronized", value);
    marked(response, mark.stale.as_ref())
}
