//! Detects that a changed type has misread a stored state.
//!
//! postcard stores no names, so another type may read the same bytes as another value. The *signature*
//! of a state is a hash of its CBOR, which has the names of all fields and variants. The state itself is
//! not stored as CBOR, which cannot tell `Some(None)` from `None`, and is several times as long.

use core::convert::Infallible;
use core::hash::Hasher;

use cbor4ii::core::enc::Write;
use cbor4ii::serde::Serializer;
use serde::Serialize;
use siphasher::sip::SipHasher13;

/// The signature of a state, unless it cannot be serialised.
pub(super) fn of(state: &impl Serialize) -> Option<u64> {
    let mut serializer = Serializer::new(Signer(SipHasher13::new()));
    state.serialize(&mut serializer).ok()?;
    Some(serializer.into_inner().0.finish())
}

/// Whether `state`, which was read from `bytes`, is the state that had this signature.
pub(super) fn matches(state: &impl Serialize, bytes: &[u8], signature: u64) -> bool {
    // A hashed collection serialises in another order after each start, which changes the signature.
    let is_reordered =
        || postcard::to_allocvec(state).is_ok_and(|it| it.len() == bytes.len() && it != bytes);
    of(state) == Some(signature) || is_reordered()
}

struct Signer(SipHasher13);

impl Write for Signer {
    type Error = Infallible;

    fn push(&mut self, bytes: &[u8]) -> Result<(), Infallible> {
        self.0.write(bytes);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;
    use alloc::string::String;
    use alloc::vec::Vec;

    use proptest::prelude::*;
    use serde::Deserialize;
    use serde::de::DeserializeOwned;

    use super::*;

    #[derive(Serialize)]
    enum Vote {
        No,
        Yes,
    }

    #[derive(PartialEq, Debug, Serialize, Deserialize)]
    enum Wider {
        No,
        Abstain,
        Yes,
    }

    #[derive(Serialize)]
    struct Log {
        term: u64,
        commit: u64,
    }

    #[derive(PartialEq, Debug, Serialize, Deserialize)]
    struct Sorted {
        commit: u64,
        term: u64,
    }

    /// Stores a state, and reads it with another type.
    fn read_as<T: Serialize + DeserializeOwned>(stored: impl Serialize) -> Option<T> {
        let bytes = postcard::to_allocvec(&stored).expect("it is simple");
        let state = postcard::from_bytes(&bytes).expect("postcard notices nothing");
        matches(&state, &bytes, of(&stored)?).then_some(state)
    }

    #[test]
    fn a_changed_type_reads_a_state_rightly_or_not_at_all() {
        assert_eq!(read_as(Vote::No), Some(Wider::No));
        assert_eq!(read_as::<Wider>(Vote::Yes), None);
        assert_eq!(read_as::<Sorted>(Log { term: 3, commit: 900 }), None);
        assert_eq!(read_as::<i64>(7_u64), None);
        assert_eq!(read_as::<u64>(7_u32), Some(7));
    }

    #[test]
    fn a_collection_may_change_its_order() {
        assert_eq!(read_as(Vec::from([3_u8, 1, 2])), Some(BTreeSet::from([1_u8, 2, 3])));
    }

    /// The signature is stored data, so it must not change with a dependency.
    #[test]
    fn the_signature_is_the_hash_of_the_cbor() {
        let cbor = b"\xa2\x64term\x03\x66commit\x19\x03\x84";
        assert_eq!(of(&Log { term: 3, commit: 900 }), Some(SipHasher13::new().hash(cbor)));
    }

    proptest! {
        #[test]
        fn an_unchanged_type_reads_its_state(state: (Option<Option<u128>>, String, Vec<i16>)) {
            prop_assert_eq!(read_as(state.clone()), Some(state));
        }
    }
}
