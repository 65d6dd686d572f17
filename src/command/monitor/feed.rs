//! Events of a node for any number of readers. The node never waits for a reader: one that is too slow loses its
//! place.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::Serialize;
use tokio::sync::watch;
use tokio::time::timeout;

/// The most bytes of events that wait for readers.
///
/// Our choice: a few of the longest messages.
const MOST: usize = 8 << 20;

/// The last line of a node. A reader that does not get it may lack others, too.
pub(in crate::command) const END: &str = "{\"event\":\"end\"}\n";

/// How long a node that ends waits for the readers.
const LAST_WAIT: Duration = Duration::from_secs(1);

/// Events as lines of JSON. Clones share them.
#[derive(Clone, Default)]
pub(in crate::command) struct Feed(Arc<Shared>);

#[derive(Default)]
struct Shared {
    latest: Mutex<Latest>,
    /// The number of the next event.
    next: watch::Sender<u64>,
}

#[derive(Default)]
struct Latest {
    lines: VecDeque<Arc<str>>,
    bytes: usize,
    /// The number of the first line.
    first: u64,
}

/// A reader of the events that happen from now on.
pub(in crate::command) struct Reader {
    feed: Feed,
    next: u64,
    seen: watch::Receiver<u64>,
}

/// The reader has lost events because it is too slow.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("at least {lost} events were lost because they were read too slowly")]
pub(in crate::command) struct TooSlow {
    lost: u64,
}

impl Feed {
    /// Adds an event. It is made only if there is a reader.
    pub(in crate::command) fn add<E: Serialize>(
        &self,
        event: impl FnOnce() -> E,
    ) -> serde_json::Result<()> {
        if self.0.next.receiver_count() == 0 {
            self.latest().clear();
            return Ok(());
        }
        let line = serde_json::to_string(&event())? + "\n";
        self.latest().push(line.into());
        self.0.next.send_modify(|next| *next += 1);
        Ok(())
    }

    /// Adds the last line, and gives the readers a moment to read it.
    pub(in crate::command) async fn end(&self) {
        self.latest().push(END.into());
        self.0.next.send_modify(|next| *next += 1);
        let _too_slow = timeout(LAST_WAIT, self.0.next.closed()).await;
    }

    pub(in crate::command) fn read(&self) -> Reader {
        let seen = self.0.next.subscribe();
        let latest = self.latest();
        let next = latest.first + latest.lines.len() as u64;
        drop(latest);
        Reader { feed: self.clone(), next, seen }
    }

    fn latest(&self) -> MutexGuard<'_, Latest> {
        self.0.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Latest {
    fn clear(&mut self) {
        self.first += self.lines.len() as u64;
        self.lines.clear();
        self.bytes = 0;
    }

    fn push(&mut self, line: Arc<str>) {
        self.bytes += line.len();
        self.lines.push_back(line);
        while self.bytes > MOST
            && let Some(oldest) = self.lines.pop_front()
        {
            self.bytes -= oldest.len();
            self.first += 1;
        }
    }
}

impl Reader {
    /// Waits for the next event, and returns its line. It can be cancelled without a loss.
    pub(in crate::command) async fn next(&mut self) -> Result<Arc<str>, TooSlow> {
        loop {
            self.seen.mark_unchanged();
            if let Some(line) = self.at_once()? {
                return Ok(line);
            }
            // The feed, and with it the sender, is kept by this reader.
            let _kept = self.seen.changed().await;
        }
    }

    fn at_once(&mut self) -> Result<Option<Arc<str>>, TooSlow> {
        let latest = self.feed.latest();
        let place = self.next.checked_sub(latest.first);
        let place = place.ok_or_else(|| TooSlow { lost: latest.first - self.next })?;
        let line = latest.lines.get(place as usize).cloned();
        self.next += u64::from(line.is_some());
        Ok(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_reader_gets_the_events_since_it_came() -> anyhow::Result<()> {
        let feed = Feed::default();
        feed.add(|| -> u8 { panic!("no event is made without a reader") })?;
        let mut first = feed.read();
        feed.add(|| 1)?;
        let mut second = feed.read();
        feed.add(|| 2)?;
        assert_eq!([&*first.next().await?, &*first.next().await?], ["1\n", "2\n"]);
        assert_eq!(&*second.next().await?, "2\n");
        assert_eq!(second.at_once()?, None);
        drop((first, second));
        feed.add(|| 3)?;
        assert_eq!(feed.latest().bytes, 0, "nothing is kept without a reader");
        Ok(())
    }

    #[tokio::test]
    async fn a_slow_reader_loses_its_place_and_learns_how_much_it_lost() -> anyhow::Result<()> {
        let feed = Feed::default();
        let mut slow = feed.read();
        let long = "x".repeat(MOST / 4);
        for _ in 0..5 {
            feed.add(|| &long)?;
        }
        assert_eq!(slow.next().await, Err(TooSlow { lost: 2 }));
        assert!(feed.latest().bytes <= MOST);
        Ok(())
    }
}
