//! Transfers shard states from one node to another, in chunks. Below, `end` is the offset up to
//! which the receiver has a state, and the *window* is the limit on unacknowledged bytes.
//!
//! ```text
//! while the window has capacity
//!   pick the state with the fewest unsent bytes; send(GIVE, its next chunk)
//! on GIVE: if the chunk is the next one expected for its shard, append it and send(GOT, end)
//! periodically, for each state with chunks in flight: send(POLL, the offset sent so far)
//! on POLL: send(GOT, end) if end has reached the polled offset, else send(LACK, end)
//! on LACK: resume sending from the reported end
//! ```
//!
//! The underlying transport retransmits and preserves order, so chunks are rarely lost. A poll is
//! queued behind the chunks that it asks about. A chunk is therefore resent only if it was lost,
//! however slow the link is.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Chunk, Position, Settings, Shard};

/// The unfinished transfers to one receiver.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Outbound(BTreeMap<Shard, Outgoing>);

/// A state that is being sent. `acknowledged` and `sent` are byte offsets. The end of the state
/// counts as one extra byte, like TCP's FIN, so the final offset is the length plus one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Outgoing {
    number: u64,
    state: Bytes,
    acknowledged: u32,
    sent: u32,
}

/// The latest transfer of each shard from one sender.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Inbound(BTreeMap<Shard, Incoming>);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Incoming {
    number: u64,
    received: u32,
    /// The bytes received so far. Emptied when the transfer completes.
    state: Vec<u8>,
}

impl Outgoing {
    fn length(&self) -> u32 {
        self.state.len() as u32
    }
}

impl Outbound {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn contains(&self, shard: Shard) -> bool {
        self.0.contains_key(&shard)
    }

    /// The number of unacknowledged bytes of each shard's state.
    pub(super) fn remaining(&self) -> impl Iterator<Item = (Shard, usize)> {
        self.0.iter().map(|(shard, it)| (*shard, (it.length() - it.acknowledged) as usize))
    }

    /// Whether the window or the limit on transfers is used up, so that a further state would have
    /// to wait.
    pub(super) fn is_full(&self, settings: &Settings) -> bool {
        self.0.len() >= settings.transfers as usize
            || self.remaining().map(|it| it.1).sum::<usize>() >= settings.window as usize
    }

    /// The send position of each transfer that has unacknowledged chunks.
    pub(super) fn in_flight(&self) -> impl Iterator<Item = Position> {
        let open = self.0.iter().filter(|(_, it)| it.acknowledged < it.sent);
        open.map(|(&shard, it)| Position { shard, number: it.number, offset: it.sent })
    }

    pub(super) fn push(&mut self, shard: Shard, number: u64, state: Bytes) {
        self.0.insert(shard, Outgoing { number, state, acknowledged: 0, sent: 0 });
    }

    pub(super) fn next_chunk(&mut self, settings: &Settings) -> Option<Chunk> {
        let in_flight: u32 = self.0.values().map(|it| it.sent - it.acknowledged).sum();
        if in_flight + settings.chunk > settings.window {
            return None;
        }
        // Send the state with the fewest unsent bytes first. Nobody serves a shard during its
        // transfer, so small shards should not wait behind a large one.
        let unsent = self.0.iter_mut().filter(|(_, it)| it.sent <= it.length());
        let (&shard, it) = unsent.min_by_key(|(_, it)| it.length() - it.sent)?;
        let end = it.length().min(it.sent + settings.chunk);
        let chunk = Chunk {
            start: Position { shard, number: it.number, offset: it.sent },
            is_last: end == it.length(),
            bytes: it.state.slice(it.sent as usize..end as usize),
        };
        it.sent += chunk.span();
        Some(chunk)
    }

    /// Records an acknowledgement up to `end`. Returns the length of the state if its transfer is
    /// now complete.
    pub(super) fn acknowledge(&mut self, end: Position) -> Option<usize> {
        let it = self.find(end)?;
        if end.offset > it.length() {
            return self.0.remove(&end.shard).map(|it| it.state.len());
        }
        it.acknowledged = it.acknowledged.max(end.offset);
        it.sent = it.sent.max(end.offset);
        None
    }

    /// Resumes a transfer from `end`, which may lie before bytes that were already acknowledged.
    /// That happens if the receiver considered this node failed for a while, and discarded its
    /// chunks.
    pub(super) fn rewind(&mut self, end: Position) {
        if let Some(it) = self.find(end).filter(|it| end.offset < it.sent) {
            it.acknowledged = end.offset;
            it.sent = end.offset;
        }
    }

    /// Ends the transfers of some shards, and returns their states.
    pub(super) fn cancel(&mut self, which: impl Fn(Shard) -> bool) -> Vec<(Shard, Bytes)> {
        self.0
            .extract_if(.., |shard, _| which(*shard))
            .map(|(shard, it)| (shard, it.state))
            .collect()
    }

    fn find(&mut self, at: Position) -> Option<&mut Outgoing> {
        self.0.get_mut(&at.shard).filter(|it| it.number == at.number)
    }
}

impl Inbound {
    /// The position up to which the given transfer has been received.
    pub(super) fn end(&self, of: Position) -> Position {
        let known = self.0.get(&of.shard).filter(|it| it.number == of.number);
        Position { offset: known.map_or(0, |it| it.received), ..of }
    }

    /// Appends a chunk. Returns the new position, and the whole state if this was the last chunk.
    /// Returns `None` if the chunk is out of order or the state is too large.
    pub(super) fn append(
        &mut self,
        chunk: &Chunk,
        settings: &Settings,
    ) -> Option<(Position, Option<Bytes>)> {
        let Position { shard, number, offset } = chunk.start;
        let it = self.0.entry(shard).or_default();
        // Only a higher transfer number starts a new transfer, so a duplicated chunk cannot deliver
        // a state twice.
        if number > it.number {
            *it = Incoming { number, ..Incoming::default() };
        }
        let fits = u64::from(offset) + chunk.bytes.len() as u64 <= settings.max_state.into();
        if number != it.number || offset != it.received || !fits {
            return None;
        }
        it.state.extend_from_slice(&chunk.bytes);
        it.received += chunk.span();
        let state = chunk.is_last.then(|| mem::take(&mut it.state).into());
        Some((Position { offset: it.received, ..chunk.start }, state))
    }
}
