//! The stages in which a running cluster turns encryption on.

use serde::{Deserialize, Serialize};

/// How a node that has a key uses it. Neighbouring stages work together, and the first works with nodes that have no
/// key. So a cluster does not split if each stage reaches all nodes before the next one begins.
///
/// Only the last stage keeps other hosts out.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Encryption {
    /// It contacts others in plaintext, and answers each in the form that it chooses.
    Allow,
    /// It contacts others with encryption, and answers each in the form that it chooses.
    Prefer,
    /// It encrypts, and refuses plaintext.
    #[default]
    Require,
}
