//! Takes segments that arrive outside the tree of their stream.
//!
//! The segments of an origin that lingers reach the members in the batches of a *collector*. The driver
//! passes such a segment to this protocol as a `PART` from the node itself. While batches supply a stream,
//! the node is therefore its own parent, and the stream is *collected*.
//!
//! ```text
//! function Collected(origin, number, segment)        ▷ Ignored without credit
//!   if number > next then                            ▷ A batch is missing
//!     if parent = me then parent ← origin; send(WANT, next, credit, lost) to origin
//!   else if the batches keep pace with the parent then
//!     send(STOP) to parent; parent ← me; Part(me, origin, number, segment)
//! every period in which a poll has shown missing segments, and hardly any have arrived
//!   if parent = me then parent ← origin; send(WANT, next, credit, lost) to origin
//! ```
//!
//! A node sends nothing to itself, so a collected stream costs no `WANT`. Everything else stays as it is.
//! The node serves its children, and answers polls. If the batches cease, a digest shows a member that is
//! ahead, and the node [catches up](super::catching_up) there, as after the failure of any parent.

use rumormill_contract::{Context, Peer};

use crate::protocols::streams::message::Message;
use crate::protocols::streams::part::Part;
use crate::protocols::streams::stream::Stream;
use crate::protocols::streams::{OWN, Streams};

/// The batches keep pace with a parent that is at most this many segments ahead of them.
const LEAD: u64 = 16;

impl<P: Peer> Streams<P> {
    /// A stream that is unknown here is left to the digests, which also reveal its earlier segments.
    pub(super) fn on_collected(
        &mut self,
        context: &mut Context<'_, P, Self>,
        (origin, number): (P, u64),
        silence: u16,
        segment: Part,
    ) {
        let me = context.me();
        let slot = self.streams.find(origin).filter(|slot| *slot != OWN && self.credit(*slot) > 0);
        let Some(slot) = slot else { return };
        let stream = &mut self.streams[slot];
        if number > stream.next {
            if stream.supply.source == Some(me) {
                self.move_to(context, slot, origin);
            }
        } else if keeps_pace(stream, number) {
            if let Some(former) = stream.supply.source.replace(me).filter(|it| *it != me) {
                context.send(Message::Stop { origin }, &[former]);
            }
            self.on_segment(context, me, (origin, number), silence, segment);
        }
    }

    /// Requests the missing segments of a stream again. Nobody repeats a batch, so a collected stream
    /// turns to its origin.
    pub(super) fn request_rest(&mut self, context: &mut Context<'_, P, Self>, slot: usize) {
        let stream = &self.streams[slot];
        if stream.supply.source == Some(context.me()) {
            self.move_to(context, slot, stream.origin);
        } else {
            self.want(context, slot, true);
        }
    }
}

/// Whether batches that have come as far as this segment can replace the stream's parent. They cannot if the
/// origin has since sent a long message or a burst, which only the tree carries.
fn keeps_pace<P: Peer>(stream: &Stream<P>, number: u64) -> bool {
    let lead = stream.next - number;
    !stream.has_gap() && (lead == 0 || lead <= LEAD && stream.pieces == 0)
}
