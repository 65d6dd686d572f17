//! What a process accepts from an origin with another `max_message`.
//!
//! Parts are passed on as their origin has cut them. Two processes work together if the parts of one are at most a
//! quarter larger than those of the other. So the store takes at most a quarter more memory.

use crate::protocols::streams::part::{Content, Part};
use crate::protocols::streams::settings::Settings;

/// The most bytes in the content of a part.
pub(super) fn max_part(settings: &Settings) -> usize {
    settings.part().saturating_add(settings.part() / 4)
}

/// The smallest size to which an origin may cut the longest message.
fn min_part(settings: &Settings) -> usize {
    settings.part() - settings.part() / 5
}

/// The most pieces of a message.
pub(super) fn max_pieces(settings: &Settings) -> u32 {
    settings.max_payload.div_ceil(min_part(settings) as u32).max(1)
}

/// The most bytes in a message that is joined from pieces: `max_payload`, rounded up to whole parts.
pub(super) fn max_joined(settings: &Settings) -> usize {
    settings.part().saturating_mul(settings.most_pieces() as usize)
}

/// The setting because of which this part, or its message, is rejected.
pub(super) fn exceeded_by(settings: &Settings, part: &Part) -> Option<&'static str> {
    let size = part.bytes().len();
    match part.content {
        _ if size > max_part(settings) => Some("max_message"),
        // All pieces but the last have the size of the first.
        Content::Piece { index: 0, count, .. } => {
            let before_last = size as u64 * u64::from(count.saturating_sub(1));
            if before_last >= settings.max_payload.into() {
                Some("max_payload")
            } else {
                (count > max_pieces(settings)).then_some("max_message")
            }
        }
        _ => None,
    }
}
