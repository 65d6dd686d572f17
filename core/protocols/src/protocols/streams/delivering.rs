//! Reassembly and delivery of broadcast messages: line 8 of the pseudo-code in [`streams`](super).
//!
//! A node's broadcasts form a *stream* of datagram-sized *segments*, which arrive here in order.
//! Each segment holds either a batch of whole messages or one fragment of a long message. Messages
//! that were skipped or cannot be reassembled are reported to the application as missed.

use bytes::Bytes;
use rumormill_contract::rumor::{Id, Rumor};
use rumormill_contract::{Context, Peer};

use crate::protocols::streams::Streams;
use crate::protocols::streams::limits::{max_fragments, max_joined};
use crate::protocols::streams::part::{Content, LENGTH, Part, REST, messages, slices};
use crate::protocols::streams::settings::Notice;
use crate::protocols::streams::stream::Stream;

impl<P: Peer> Streams<P> {
    /// Delivers the messages that the latest segment completes.
    pub(super) fn deliver(
        &mut self,
        context: &mut Context<'_, P, Self>,
        slot: usize,
        segment: &Part,
    ) {
        let stream = &mut self.streams[slot];
        let is_next = |stream: &Stream<P>| stream.sequence == Some(segment.sequence);
        match &segment.content {
            Content::Messages(block) => {
                stream.end_message();
                report_missed(context, stream, segment.sequence);
                if self.delivers_batches {
                    return deliver_batch(context, stream, segment.sequence, block);
                }
                for (sequence, message) in (segment.sequence..).zip(messages(block)) {
                    deliver_next(context, stream, sequence, message);
                }
            }
            Content::Piece { index, count, .. } => {
                if *index == 0 {
                    stream.end_message();
                    report_missed(context, stream, segment.sequence);
                }
                if !is_next(stream)
                    || *index != stream.pieces
                    || *count > max_fragments(&self.settings)
                {
                    stream.end_message();
                    return report_missed(context, stream, segment.sequence + 1);
                }
                stream.pieces += 1;
                stream.reserved = count.saturating_sub(stream.pieces);
                if stream.reserved == 0 {
                    let prefix: &[u8] = if self.delivers_batches { &REST } else { &[] };
                    let message = stream.joined_after(prefix);
                    stream.end_message();
                    if message.len() - prefix.len() > max_joined(&self.settings) {
                        return report_missed(context, stream, segment.sequence + 1);
                    }
                    deliver_next(context, stream, segment.sequence, message);
                }
            }
        }
    }

    /// Emits [`Notice::Has`], if progress reports are enabled.
    pub(super) fn notify_progress(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let Stream { origin, sequence, unbroken, key, .. } = &mut self.streams[slot];
        if let Some(next) = sequence.filter(|_| self.reported.is_some()) {
            context.notify(Notice::Has {
                origin: *origin,
                first: *unbroken,
                next,
                key: key.take(),
            });
        }
    }
}

/// Delivers a message if it is the next one.
fn deliver_next<P: Peer>(
    context: &mut Context<'_, P, Streams<P>>,
    stream: &mut Stream<P>,
    sequence: u64,
    payload: Bytes,
) {
    if stream.sequence == Some(sequence) {
        stream.sequence = Some(sequence + 1);
        let id = Id { origin: stream.origin, sequence };
        context.notify(Notice::Delivered(Rumor { id, payload }));
    }
}

/// Delivers the messages of a segment in one notice, if they are the next ones.
fn deliver_batch<P: Peer>(
    context: &mut Context<'_, P, Streams<P>>,
    stream: &mut Stream<P>,
    first: u64,
    block: &Bytes,
) {
    let (next, length) =
        slices(block).fold((first, 0), |(next, length), it| (next + 1, length + LENGTH + it.len()));
    if next > first && stream.sequence == Some(first) {
        deliver_next(context, stream, first, block.slice(..length));
        stream.sequence = Some(next);
    }
}

/// Advances to message number `next`, and reports the undelivered ones before it as missed.
pub(super) fn report_missed<P: Peer>(
    context: &mut Context<'_, P, Streams<P>>,
    stream: &mut Stream<P>,
    next: u64,
) {
    if let Some((first, last)) = stream.go_on_with(next) {
        context.notify(Notice::Missed { origin: stream.origin, first, last });
    }
}
