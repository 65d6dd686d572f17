//! Exports the map so that a client notices a truncated response.
//!
//! Neither JSON lines nor an HTTP/1.0 response has an end marker. The entries are therefore
//! collected and measured first, so that the response can have a `Content-Length`. As a safeguard
//! for clients that ignore the length, every batch except the last ends in the middle of a line. A
//! truncated export then ends with invalid JSON, and cannot be imported by mistake.

use std::{iter, mem};

use rumormill_tokio::cluster::map::Item;

use super::Service;
use super::stream::{LIST_BATCH, List, Source};
use crate::protocol::freshness::MapMark;
use crate::protocol::line;
use crate::protocol::map::Entry;

/// A snapshot of the map without its ephemeral entries. Keys and values are shared with the
/// replica, not copied.
#[derive(Default)]
pub(crate) struct Export {
    items: Vec<Item>,
    /// The total size of the encoded lines in bytes.
    pub(crate) length: u64,
}

impl Service {
    /// Builds the message that explains why an export of this replica may be incomplete.
    pub(crate) fn export_risk(&self, mark: &MapMark) -> String {
        let cause = match self.cut_off() {
            Some(cause) => format!("the node is cut off ({cause})"),
            None => mark.reason().into(),
        };
        format!("{cause}, so an export may be incomplete")
    }

    pub(crate) async fn export(&self, prefix: &str) -> Export {
        let mut export = Export::default();
        let mut work = 0;
        for item in self.cluster.map().list(prefix) {
            work += Entry::from(&item).size();
            if item.owner().is_none() {
                export.length += encode(&item).len() as u64;
                export.items.push(item);
            }
            if work >= LIST_BATCH as u64 {
                self.turn().await;
                work = 0;
            }
        }
        export
    }
}

impl Export {
    pub(crate) fn into_source(self) -> impl Source {
        let mut items = self.items.into_iter();
        let mut held_back = String::new();
        List(iter::from_fn(move || {
            let mut text = mem::take(&mut held_back) + &encode(&items.next()?);
            if items.len() > 0 {
                held_back = text.split_off(text.len() - "}\n".len());
            }
            Some(text)
        }))
    }
}

fn encode(item: &Item) -> String {
    line(&Entry::from(item))
}

#[cfg(test)]
mod tests {
    use rumormill_tokio::cluster::{Cluster, MemoryNetwork};

    use super::*;
    use crate::protocol::map::import::parse;
    use crate::service::Result;

    #[tokio::test(start_paused = true)]
    async fn it_keeps_its_length_and_imports_only_as_a_whole() -> Result<()> {
        let cluster = Cluster::builder().network(&MemoryNetwork::new(1)).join().await?;
        for key in 0..1100 {
            cluster.map().put(key.to_string(), "ü\u{2028}\"").await?;
        }
        cluster.map().put("service", "up").ephemeral().await?;
        let export = Service::new(&cluster).export("").await;
        cluster.map().delete("999").await?;

        let (length, mut source) = (export.length, export.into_source());
        let (mut file, mut imported) = (String::new(), Vec::new());
        while let Some(batch) = source.batch() {
            file += &batch;
            imported.push(parse(file.as_bytes()).ok().map(|(entries, _)| entries.len()));
        }
        assert_eq!((file.len() as u64, imported), (length, vec![None, None, Some(1100)]));
        Ok(())
    }
}
