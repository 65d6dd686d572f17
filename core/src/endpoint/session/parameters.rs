//! Transport parameters.

/// The settings on which two nodes must agree.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Parameters {
    /// The largest frame, in bytes.
    pub max_datagram: u16,
    /// Whether the node keeps a partial view instead of a list of all members.
    pub overlay: bool,
}

impl Parameters {
    /// The parameters with these values.
    #[must_use]
    pub const fn new(max_datagram: u16, overlay: bool) -> Self {
        Self { max_datagram, overlay }
    }
}
