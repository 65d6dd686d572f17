//! Responses that are sent in batches, as fast as their clients read.

use std::future::ready;

/// The batch size of an endless stream, in bytes. It is small because a few batches may be buffered
/// for each of many clients.
pub(super) const BATCH: usize = 1 << 13;

/// A batch of a key listing is limited to `LIST_BATCH` bytes and `LIST_KEYS` keys.
pub(super) const LIST_BATCH: usize = 1 << 16;
const LIST_KEYS: usize = 512;

/// The body of a streamed response. For each batch, the server awaits `ready`, waits for this
/// stream's [turn](super::Service::turn) among the other streams, and then calls `batch`.
pub(crate) trait Source: Send + 'static {
    /// Waits until there is more to send, or the stream has ended. Cancel safe.
    fn ready(&mut self) -> impl Future<Output = ()> + Send;

    /// The next text, which may be empty. `None` at the end.
    fn batch(&mut self) -> Option<String>;
}

/// How a stream separates its lines of JSON.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Framing {
    pub(super) before: &'static str,
    pub(super) after: &'static str,
}

/// A finite source that concatenates the texts of an iterator, one for each key.
pub(crate) struct List<I>(pub(crate) I);

impl Framing {
    /// JSON lines.
    #[cfg(unix)]
    pub(crate) const LINES: Self = Self { before: "", after: "" };
    /// Server-sent events.
    pub(crate) const EVENTS: Self = Self { before: "data: ", after: "\n" };

    pub(super) fn frame(self, line: &str) -> String {
        [self.before, line, self.after].concat()
    }
}

impl<I: Iterator<Item = String> + Send + 'static> Source for List<I> {
    fn ready(&mut self) -> impl Future<Output = ()> + Send {
        ready(())
    }

    fn batch(&mut self) -> Option<String> {
        concatenate(self.0.by_ref().take(LIST_KEYS), LIST_BATCH)
    }
}

/// Concatenates strings until the result has at least `size` bytes, or the iterator ends. Returns
/// `None` if the iterator is empty.
pub(super) fn concatenate(mut texts: impl Iterator<Item = String>, size: usize) -> Option<String> {
    let mut batch = texts.next()?;
    while batch.len() < size
        && let Some(text) = texts.next()
    {
        batch += &text;
    }
    batch.shrink_to_fit();
    Some(batch)
}
