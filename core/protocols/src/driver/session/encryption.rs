//! The stages in which a running cluster turns encryption and forward secrecy on.

use serde::{Deserialize, Serialize};

/// How a node that has a key uses it.
///
/// The variants are stages for turning on encryption in a running cluster. Each stage interoperates
/// with the next, and `Allow` interoperates with nodes that have no key. The cluster stays
/// connected if all nodes reach one stage before any node moves to the next.
///
/// Only `Require` keeps out hosts that lack the key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Encryption {
    /// The node initiates in plaintext, and answers each peer in the form that the peer has chosen.
    Allow,
    /// The node initiates with encryption, and answers each peer in the form that the peer has
    /// chosen.
    Prefer,
    /// The node encrypts, and refuses plaintext.
    #[default]
    Require,
}

/// Whether session keys come from a Noise key exchange, so that a leaked cluster key cannot decrypt
/// recorded traffic.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ForwardSecrecy {
    /// The node never uses the key exchange. A handshake then takes one round trip instead of two.
    Off,
    /// The node uses the key exchange with each peer that offers it.
    #[default]
    Prefer,
    /// The node always uses the key exchange, and refuses peers that do not offer it. This needs a
    /// key, and the stage [`Encryption::Require`].
    Require,
}
