//! The reorder buffer for one publisher: holds publications that arrived ahead of earlier ones.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::protocols::topics::{Publication, Settings};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Early {
    by_number: BTreeMap<u64, Publication>,
    bytes: u64,
}

impl Early {
    /// Buffers a publication, unless the buffer already holds `settings.window` bytes. The
    /// publisher resends what does not fit.
    pub(super) fn insert(&mut self, publication: Publication, settings: &Settings) {
        if self.bytes < settings.window && !self.by_number.contains_key(&publication.head.number) {
            self.bytes += publication.size();
            self.by_number.insert(publication.head.number, publication);
        }
    }

    /// Takes the publication numbered `next`, and drops all earlier ones.
    pub(super) fn take(&mut self, next: u64) -> Option<Publication> {
        loop {
            let first = self.by_number.first_entry().filter(|it| *it.key() <= next)?.remove();
            self.bytes -= first.size();
            debug_assert_eq!(self.by_number.is_empty(), self.bytes == 0);
            if first.head.number == next {
                return Some(first);
            }
        }
    }
}
