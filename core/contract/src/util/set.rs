//! Marks lists that have no meaningful order.

use serde::{Serialize, Serializer};

/// The name of the serde newtype that [`as_set`] writes.
pub const SET: &str = "rumormill set";

/// Serialises a list and marks that its order has no meaning. Use it with
/// `#[serde(serialize_with)]`.
///
/// Use this for every list in a protocol's state or messages that contains peers, directly or
/// within other values. That includes sorted lists. The exception is a list whose order affects the
/// protocol's behaviour.
///
/// The mark lets the model checker merge states that differ only in the order of such lists, or in
/// the names of peers (symmetry reduction).
///
/// The list is not sorted for serialisation, since that would bias a protocol that takes the first
/// element towards certain peers. Formats such as postcard and JSON write a marked list like any
/// other. A deserialised list may be in a different order, so sort it again if your code relies on
/// sorting.
///
/// # Errors
/// If the serializer fails.
pub fn as_set<T: Serialize, S: Serializer>(list: &[T], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_newtype_struct(SET, list)
}
