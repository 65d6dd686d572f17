//! The header of a redb file: two commit slots, and a byte of flags that selects the primary one.
//!
//! The flags have no checksum, and redb trusts them after a two-phase commit. If corruption flips
//! the primary bit, redb silently reverts to the previous commit. This module detects that by
//! comparing the transaction numbers of the two slots.

use std::io;

use redb::StorageBackend;

/// The length of the header, in version 3 of redb's format.
pub(super) const LENGTH: usize = 320;

/// The latest version of the format that our redb reads.
const VERSION: u8 = 3;

const MAGIC: &[u8] = b"redb";

/// The byte offset of each slot's version.
const VERSIONS: [usize; 2] = [64, 192];

const FLAGS: usize = 9;
const PRIMARY: u8 = 1;
const TWO_PHASE: u8 = 4;

/// The byte offset of each slot's transaction number.
const TRANSACTIONS: [usize; 2] = [168, 296];

/// The header, or as much of it as the file has.
pub(super) fn read(file: &impl StorageBackend) -> io::Result<Vec<u8>> {
    let mut header = vec![0; file.len()?.min(LENGTH as u64) as usize];
    file.read(0, &mut header)?;
    Ok(header)
}

/// The file is in this version of redb's format, which our redb would report as damage.
#[derive(Debug, thiserror::Error)]
#[error("it has format {0} of redb")]
pub(super) struct LaterFormat(pub(super) u8);

/// Refuses a later format. Both slots must name it, since damage can change one of them.
pub(super) fn check_format(header: &[u8]) -> io::Result<()> {
    match VERSIONS.map(|at| header.get(at).copied()) {
        [Some(one), Some(other)] if header.starts_with(MAGIC) && one == other && one > VERSION => {
            Err(io::Error::other(LaterFormat(one)))
        }
        _ => Ok(()),
    }
}

/// Whether the secondary slot is newer than the primary one. The cause is either a flipped primary
/// bit, or a crash between the two phases of a commit.
pub(super) fn hides_a_commit(header: &[u8]) -> bool {
    let Some(header) = header.first_chunk::<LENGTH>() else { return false };
    let transaction = |slot: usize| {
        u64::from_le_bytes(std::array::from_fn(|byte| header[TRANSACTIONS[slot] + byte]))
    };
    let primary = usize::from(header[FLAGS] & PRIMARY);
    transaction(1 - primary) > transaction(primary)
}

/// Clears the two-phase flag. redb then stops trusting the primary bit, and opens the newest commit whose
/// checksums are valid.
pub(super) fn distrust_the_primary(header: &mut [u8]) {
    header[FLAGS] &= !TWO_PHASE;
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn of_two_different_commits_one_value_of_the_bit_hides_the_newer(
            mut header in prop::collection::vec(any::<u8>(), 10..2 * LENGTH),
        ) {
            let hides = hides_a_commit(&header);
            header[FLAGS] ^= PRIMARY;
            let hiding = u8::from(hides) + u8::from(hides_a_commit(&header));
            prop_assert_eq!(hiding, u8::from(header.len() >= LENGTH));
        }
    }
}
