//! Size limits for received broadcast segments.
//!
//! The sender of a broadcast, its *origin*, packs messages into datagram-sized *segments*. A long
//! message is split into *fragments*, one per segment.
//!
//! Segments are forwarded unchanged, so their size depends on the origin's `max_message` setting,
//! which may differ from this node's. A node accepts segments up to 25 % larger than its own, so
//! its store can use up to 25 % more memory than configured.

use crate::protocols::streams::part::{Content, Part};
use crate::protocols::streams::settings::Settings;

/// The maximum content size of a received segment, in bytes.
pub(super) fn max_segment(settings: &Settings) -> usize {
    settings.part().saturating_add(settings.part() / 4)
}

/// The smallest segment size that this node expects of an origin: 20 % below its own. With smaller
/// segments, a message of `max_payload` bytes could have too many fragments to be accepted.
fn min_segment(settings: &Settings) -> usize {
    settings.part() - settings.part() / 5
}

/// The maximum number of fragments per message.
pub(super) fn max_fragments(settings: &Settings) -> u32 {
    settings.max_payload.div_ceil(min_segment(settings) as u32).max(1)
}

/// The maximum size of a reassembled message: `max_payload`, rounded up to whole segments.
pub(super) fn max_joined(settings: &Settings) -> usize {
    settings.part().saturating_mul(settings.most_pieces() as usize)
}

/// The name of the setting that this segment or its message exceeds, or `None` if it is within the
/// limits.
pub(super) fn exceeded_by(settings: &Settings, segment: &Part) -> Option<&'static str> {
    let size = segment.bytes().len();
    match segment.content {
        _ if size > max_segment(settings) => Some("max_message"),
        // All fragments but the last have the size of the first.
        Content::Piece { index: 0, count, .. } => {
            let before_last = size as u64 * u64::from(count.saturating_sub(1));
            if before_last >= settings.max_payload.into() {
                Some("max_payload")
            } else {
                (count > max_fragments(settings)).then_some("max_message")
            }
        }
        _ => None,
    }
}
