//! The code that all model-checking suites share: building and checking a model, reporting the
//! results, and common properties.

pub(crate) mod assumptions;
pub(crate) mod case;
pub(crate) mod credit;
pub(crate) mod exact;
pub(crate) mod liveness;
pub(crate) mod properties;
pub(crate) mod report;
pub(crate) mod scripted;
pub(crate) mod spreaders;
pub(crate) mod views;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Converts between a type of the core and its mutated copy in `crate::bugs`, in either direction.
/// The two are distinct Rust types with the same encoding, so the value is serialised and read
/// back.
pub(crate) fn recast<T: Serialize, U: DeserializeOwned>(value: &T) -> U {
    let bytes = postcard::to_allocvec(value).expect("values have lengths known before writing");
    postcard::from_bytes(&bytes).expect("a copy is written as the original is")
}
