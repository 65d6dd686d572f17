//! What a node accepts from an origin with a different `max_message`.
//!
//! Segments are forwarded as their origin packed them. Two nodes interoperate if the segments of
//! one are at most a quarter larger than those of the other, so the store takes at most a quarter
//! more memory.

use crate::protocols::streams::part::{Content, Part};
use crate::protocols::streams::settings::Settings;

/// The most bytes in the content of a segment.
pub(super) fn max_segment(settings: &Settings) -> usize {
    settings.part().saturating_add(settings.part() / 4)
}

/// The smallest fragment size that an origin may use for the longest message.
fn min_segment(settings: &Settings) -> usize {
    settings.part() - settings.part() / 5
}

/// The most fragments of a message.
pub(super) fn max_fragments(settings: &Settings) -> u32 {
    settings.max_payload.div_ceil(min_segment(settings) as u32).max(1)
}

/// The most bytes in a reassembled message: `max_payload`, rounded up to whole segments.
pub(super) fn max_joined(settings: &Settings) -> usize {
    settings.part().saturating_mul(settings.most_pieces() as usize)
}

/// The setting that this segment, or its message, exceeds.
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
