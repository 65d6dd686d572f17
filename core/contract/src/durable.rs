//! Protocols whose state survives a restart.

use core::fmt::Debug;
use core::hash::Hash;

use serde::{Serialize, de::DeserializeOwned};

use crate::{Peer, Protocol};

/// A protocol that keeps a part of its state on disk. It must also set [`Protocol::IS_DURABLE`].
///
/// The hosting node holds back a handler's messages, notices and answers
/// until the resulting state is on disk. A handler can therefore change its state and reply in the
/// same step, as if storage were synchronous.
///
/// The protocol keeps running while its state is being committed to the disk. The steps that it
/// takes meanwhile are stored together in the next commit. In a clone of the repository,
/// `cargo bench -p rumormill-benches --bench durable` measures the throughput.
pub trait Durable<P: Peer>: Protocol<P> {
    /// The state that survives a restart. The whole value is written after each change. By default,
    /// its postcard encoding is limited to 1 MiB.
    type Stored: Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync + 'static;

    /// The version of [`Stored`](Self::Stored), independent of the version of the messages. Raise
    /// it whenever the type changes. A node refuses to start with a state of a later format, or with
    /// one that the type would misread.
    ///
    /// To detect a misreading, the node stores a hash of the state with the names of all fields and
    /// variants, and compares that hash with what it has read. The hash protects no state that
    /// serialises in varying order, such as a `HashMap`.
    const FORMAT: u32 = 1;

    /// Whether `==` on [`Stored`](Self::Stored) compares everything that is encoded, as it does if
    /// all contained types derive `PartialEq`. The node then need not encode a state to see that it
    /// is unchanged. **If this is set, a change that `==` overlooks is not stored.**
    ///
    /// Set it if a large state gets many calls that change nothing. If [`stored`](Self::stored)
    /// returns `self.clone()`, such calls then also save that clone. The benchmark `unchanged`
    /// measures them.
    const HAS_EXACT_EQ: bool = false;

    /// The part of this state that must survive.
    ///
    /// The node calls this after each batch of steps, and encodes the result. The state is unchanged
    /// if it equals the last stored state, and has the same encoding. Otherwise the node verifies and
    /// writes the whole state.
    ///
    /// If you store only some fields, keep a large collection in an `Arc`, and enable serde's feature
    /// `rc`. An `Arc` is cheap to clone and to compare.
    fn stored(&self) -> Self::Stored;

    /// Restores the stored part into the initial state, before [`on_start`](Protocol::on_start). It
    /// is not called on the first run.
    fn recover(&mut self, stored: Self::Stored);

    /// Converts the state of an earlier [format](Self::FORMAT). On `None`, the node refuses to start.
    ///
    /// For example, `earlier.decode::<Old>(1).map(New::from)` converts a state of format 1.
    fn migrate(earlier: Encoded<'_>) -> Option<Self::Stored> {
        let _ = earlier;
        None
    }
}

/// A stored state, for [`Durable::migrate`].
#[derive(Clone, Copy, Debug)]
pub struct Encoded<'a> {
    pub(crate) format: u32,
    pub(crate) bytes: &'a [u8],
}

impl Encoded<'_> {
    /// Decodes the state if it was stored with `format`. `T` is the [`Durable::Stored`] type of
    /// that format.
    #[must_use]
    pub fn decode<T: DeserializeOwned>(&self, format: u32) -> Option<T> {
        let bytes = (format == self.format).then_some(self.bytes)?;
        let (state, rest) = postcard::take_from_bytes(bytes).ok()?;
        rest.is_empty().then_some(state)
    }
}

/// Fails to compile unless the protocol sets `IS_DURABLE`. Without that flag, a node could run it
/// without storage.
pub const fn assert_durable<P: Peer, X: Durable<P>>() {
    const { assert!(X::IS_DURABLE, "add `const IS_DURABLE: bool = true;` to its `impl Protocol`") }
}
