//! Streams the changes of the replicated map to clients that watch a key prefix.
//!
//! Every `map::Watch` has its own list of changed keys, which every write updates under the node's
//! lock. To keep writes cheap, all clients with the same prefix share one *feed*: a single
//! `map::Watch` whose changes a background task copies into a [`Journal`]. Each client reads the
//! journal through its own cursor.

mod journal;
mod pieces;

use std::collections::BTreeMap;
use std::iter::{self, Peekable};
use std::sync::{Arc, Mutex, Weak};

use journal::{Cursor, Journal};
use rumormill_tokio::cluster::{Cluster, map};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::yield_now;

use super::freshness::StaleRead;
use super::stream::{BATCH, Framing, Source, concatenate};
use super::{Service, lock};
use crate::protocol::freshness::MapMark;
use crate::protocol::line;
use crate::protocol::map::{Change, Watch};

/// The number of changes that are copied before other tasks run.
const COPIED: usize = 1024;

/// The feeds of a server by their prefixes.
#[derive(Default)]
pub(super) struct Feeds(Mutex<BTreeMap<String, Weak<Feed>>>);

/// A journal that a background task keeps up to date with the map. Dropping the feed stops the
/// task.
struct Feed {
    journal: Arc<Mutex<Journal>>,
    /// Signals new changes in the journal. Closed when the node has stopped.
    changed: watch::Receiver<()>,
    /// Sends barriers to the copying task. The task answers a barrier once the journal has all
    /// changes that were made before it.
    barriers: mpsc::UnboundedSender<oneshot::Sender<()>>,
}

/// One client's watch stream: a snapshot of the prefix, then its changes, and finally `end` when
/// the node stops.
pub(crate) struct Changes {
    feed: Arc<Feed>,
    cursor: Cursor,
    changed: watch::Receiver<()>,
    /// The encoded changes that the cursor has passed but that are not sent yet.
    unsent: Peekable<Texts>,
    /// Whether the replica was fresh when the snapshot began.
    pub(crate) mark: MapMark,
    request: Watch,
    framing: Framing,
    has_ended: bool,
}

type Texts = Box<dyn Iterator<Item = String> + Send>;

impl Service {
    pub(crate) async fn watch(
        &self,
        request: Watch,
        framing: Framing,
    ) -> Result<Changes, StaleRead> {
        let mark = self.check_map(request.refuse_stale, request.allow_stale).await?;
        let feed = self.feeds.get(&self.cluster, &request.prefix);
        feed.catch_up().await;
        let cursor = lock(&feed.journal).open();
        let changed = feed.changed.clone();
        let start = request.freshness.then(|| framing.frame(&line(&Change::StartOfSnapshot)));
        let unsent = (Box::new(start.into_iter()) as Texts).peekable();
        Ok(Changes { feed, cursor, changed, unsent, mark, request, framing, has_ended: false })
    }
}

impl Feeds {
    fn get(&self, cluster: &Cluster, prefix: &str) -> Arc<Feed> {
        let mut feeds = lock(&self.0);
        feeds.get(prefix).and_then(Weak::upgrade).unwrap_or_else(|| {
            let feed = Arc::new(Feed::start(cluster.map().watch(prefix).with_freshness()));
            feeds.retain(|_, feed| feed.strong_count() > 0);
            feeds.insert(prefix.into(), Arc::downgrade(&feed));
            feed
        })
    }
}

impl Feed {
    fn start(source: map::Watch) -> Self {
        let (announce, changed) = watch::channel(());
        let journal = Arc::default();
        let (barriers, requests) = mpsc::unbounded_channel();
        tokio::spawn(follow(source, Arc::clone(&journal), announce, requests));
        Self { journal, changed, barriers }
    }

    async fn catch_up(&self) {
        let (barrier, passed) = oneshot::channel();
        if self.barriers.send(barrier).is_ok() {
            let _has_stopped = passed.await;
        }
    }
}

/// Copies changes until the node stops or the feed is dropped.
async fn follow(
    mut source: map::Watch,
    journal: Arc<Mutex<Journal>>,
    announce: watch::Sender<()>,
    mut requests: mpsc::UnboundedReceiver<oneshot::Sender<()>>,
) {
    let mut barriers = Vec::new();
    loop {
        tokio::select! {
            change = source.next() => match change {
                Some(change) => lock(&journal).apply(change),
                None => return,
            },
            count = requests.recv_many(&mut barriers, usize::MAX) => if count == 0 { return },
        }
        loop {
            let changes = iter::from_fn(|| source.try_next()).take(COPIED);
            let copied = changes.map(|change| lock(&journal).apply(change)).count();
            announce.send_replace(());
            if copied < COPIED {
                break;
            }
            yield_now().await;
        }
        for barrier in barriers.drain(..) {
            let _has_gone = barrier.send(());
        }
    }
}

impl Changes {
    fn has_more(&mut self) -> bool {
        self.unsent.peek().is_some() || lock(&self.feed.journal).has_more(&self.cursor)
    }

    /// Ends the stream with this line.
    fn end_with(&mut self, last: &Change) -> String {
        self.has_ended = true;
        self.framing.frame(&line(last))
    }
}

impl Source for Changes {
    async fn ready(&mut self) {
        while !self.has_ended && !self.has_more() && self.changed.changed().await.is_ok() {}
    }

    fn batch(&mut self) -> Option<String> {
        if self.has_ended {
            return None;
        } else if self.changed.has_changed().is_err() && !self.has_more() {
            return Some(self.end_with(&Change::End));
        }
        if self.unsent.peek().is_none() {
            let mut changes = lock(&self.feed.journal).read(&mut self.cursor, BATCH);
            if let [map::Change::Stale(cause)] = changes[..]
                && self.request.refuse_stale
            {
                return Some(self.end_with(&Change::Stale(cause.into())));
            }
            if !self.request.freshness {
                changes.retain(|it| !matches!(it, map::Change::Stale(_) | map::Change::Fresh));
            }
            let mark = self.mark.clone();
            let framing = self.framing;
            let texts = changes.into_iter().flat_map(move |change| encode(change, &mark, framing));
            self.unsent = (Box::new(texts) as Texts).peekable();
        }
        Some(concatenate(&mut self.unsent, BATCH).unwrap_or_default())
    }
}

impl Drop for Changes {
    fn drop(&mut self) {
        lock(&self.feed.journal).close(&self.cursor);
    }
}

fn encode(change: map::Change, mark: &MapMark, framing: Framing) -> Texts {
    let change = match change {
        map::Change::Put(item) if item.value().len() > pieces::SIZE => {
            return Box::new(pieces::of(item.value(), item.into(), framing));
        }
        map::Change::Put(item) => Change::Put(item.into()),
        map::Change::Delete(key) => Change::Delete { key },
        map::Change::EndOfSnapshot => Change::EndOfSnapshot(mark.clone()),
        map::Change::Stale(cause) => Change::Stale(cause.into()),
        map::Change::Fresh => Change::Fresh,
        _ => return Box::new(iter::empty()),
    };
    Box::new(iter::once(framing.frame(&line(&change))))
}
