//! Puts the messages of collecting on the paths, and keeps a bad member from holding up others.
//!
//! Only a relay sees that its child has stopped answering, long before the failure detector does. The relay
//! then serves the members behind that child itself.
//!
//! Batches have no flow control, so they skip a child that is too slow for them. No single writer is busy
//! enough to poll that child. The relay therefore polls it, and the child marks its replica of the map.
//!
//! If batches wait for most children, the collector's own link is too thin. It must refuse updates before
//! it skips a child, since the sender of an update that has returned does not repeat it.

use core::mem;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::collecting::Message;
use rumormill_protocols::protocols::currency::Watermark;
use rumormill_protocols::protocols::map::Dot;

use super::Update;
use crate::cluster::context::Cx;
use crate::transport::frame::{Extension, Frame};
use crate::transport::path::{Bulk, Class};

/// A message skips a member for which this many bytes wait, if they take [`LONG_WAIT`] to send.
/// Anti-entropy then has the rest of that member's link.
const LONG_QUEUE: usize = 8 << 10;
const LONG_WAIT: Duration = Duration::from_millis(500);

/// The queues of an overloaded collector. Shorter ones also occur during slow start on a long link.
const GROWING_QUEUE: usize = LONG_QUEUE / 2;
const GROWING_WAIT: Duration = Duration::from_millis(200);

/// A round trip that exceeds its minimum by this much shows a queue in the network.
const QUEUE_DELAY: Duration = Duration::from_millis(10);

pub(super) fn send(cx: &mut Cx<'_>, to: &[SocketPeer], mut message: Message<SocketPeer>) {
    if let Message::Batch { updates, route } = &mut message
        && to.iter().any(|member| is_silent(cx, *member))
    {
        let fanout = cx.view.config.collecting().fanout.into();
        for (child, route) in mem::take(route).split(fanout) {
            send(cx, &[child], Message::Batch { updates: updates.clone(), route });
        }
    }
    if to.iter().any(|member| is_behind(cx, *member)) {
        cx.transport.paths.dropped += 1;
        report_skip(cx, to, &message);
    } else {
        cx.transport.send_bulk(cx.now, to, Class::Plain, Bulk::new(&Frame::Collecting(message)));
    }
}

/// Declares the latest write of a skipped batch due.
fn report_skip(cx: &mut Cx<'_>, to: &[SocketPeer], skipped: &Message<SocketPeer>) {
    let Message::Batch { updates, .. } = skipped else { return };
    let latest = updates.iter().rev().find_map(|update| Update::decoded(update).ok()?.dot());
    if let Some(Dot { writer, counter }) = latest {
        let written = counter.saturating_add(1);
        let watermark = Watermark { writer, due: written, written };
        cx.send(to, Frame::Extension(Extension::MapSkipped { reserved: false }));
        cx.send(to, Frame::Extension(Extension::MapPoll { watermark, is_survey: false }));
    }
}

/// Whether the member has stopped acknowledging what this node sends.
pub(super) fn is_silent(cx: &Cx<'_>, member: SocketPeer) -> bool {
    let paths = &cx.transport.paths;
    !paths.is_answering(member) && paths.stats(member).is_some_and(|it| it.sent_packets > 0)
}

/// Whether batches pile up for several of these children, and most of their paths are congested. If only a
/// few paths are, the thin links are those of the children.
pub(super) fn is_overloaded(cx: &Cx<'_>, children: &[SocketPeer]) -> bool {
    let paths = &cx.transport.paths;
    let is_growing = |it| paths.is_delayed(it, Class::Plain, GROWING_QUEUE, GROWING_WAIT);
    let growing = children.iter().filter(|child| is_growing(**child));
    let congested = children.iter().filter(|child| is_congested(cx, **child));
    growing.count() > 1 && 2 * congested.count() > children.len()
}

/// Whether data for the member waits at this node, or in the network.
fn is_congested(cx: &Cx<'_>, member: SocketPeer) -> bool {
    let paths = &cx.transport.paths;
    let stats = paths.stats(member).unwrap_or_default();
    paths.is_draining(member) || stats.rtt > stats.min_rtt.map(|least| least + QUEUE_DELAY)
}

fn is_behind(cx: &Cx<'_>, member: SocketPeer) -> bool {
    let paths = &cx.transport.paths;
    paths.is_delayed(member, Class::Plain, LONG_QUEUE, LONG_WAIT)
        || paths.is_stuck(member, LONG_QUEUE)
}
