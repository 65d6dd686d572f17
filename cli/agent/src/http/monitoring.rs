//! The tags and gauges of the node over HTTP. Each response lists all of the node's tags, or all of
//! its gauges.

use super::exchange::{Exchange, Failure, Upload, read};
use super::response::{Response, json};
use crate::protocol::request::Edit;

/// The maximum size of a request body in bytes. Every valid tag value or number is shorter.
const LONGEST_VALUE: usize = 1 << 16;

impl Exchange {
    pub(super) fn tags(self, edit: Edit<String>) -> Result<Response, Failure> {
        Ok(json(&self.service.edit_tags(edit).map_err(Failure::invalid)?))
    }

    /// Sets a tag to the body. Without a body, deletes the tag.
    pub(super) async fn tag(self, key: String, body: Option<Upload>) -> Result<Response, Failure> {
        if key.is_empty() || key.contains('=') {
            return Err(Failure::invalid("use /tags/KEY, without `=`; the value is the body"));
        }
        self.tags(edit(key, value(body).await?))
    }

    pub(super) fn gauges(self, edit: Edit<f64>) -> Result<Response, Failure> {
        Ok(json(&self.service.edit_gauges(edit).map_err(Failure::invalid)?))
    }

    /// Sets a gauge to the body. Without a body, deletes the gauge.
    pub(super) async fn gauge(
        self,
        name: String,
        body: Option<Upload>,
    ) -> Result<Response, Failure> {
        let number = value(body).await?.map(|text| text.trim().parse()).transpose();
        let number = number
            .map_err(|_| Failure::invalid("the body must be a number, such as 17 or -0.5"))?;
        self.gauges(edit(name, number))
    }
}

async fn value(body: Option<Upload>) -> Result<Option<String>, Failure> {
    let Some(body) = body else { return Ok(None) };
    let text = String::from_utf8(read(body, LONGEST_VALUE).await?.into());
    text.map(Some).map_err(|_| Failure::invalid("the body must be UTF-8"))
}

fn edit<T: Default>(key: String, value: Option<T>) -> Edit<T> {
    match value {
        Some(value) => Edit { set: [(key, value)].into(), delete: Vec::new() },
        None => Edit { delete: vec![key], ..Edit::default() },
    }
}
