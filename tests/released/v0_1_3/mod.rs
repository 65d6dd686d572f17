//! What release 0.1.3 (commit 7d2255c0) added. It compiles and passes with that commit, except
//! for the checks of later fields and metrics in `application`.

pub(crate) mod agent;
pub(crate) mod application;
mod checking;
mod equality;
#[path = "../../command/operation/tls/pki.rs"]
#[expect(dead_code, reason = "the tests of the command need more of it")]
mod pki;
mod shapes;
mod stored;

use std::path::PathBuf;

type Result<T = (), E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/v0_1_3/data");

/// A copy of the stored files, with new certificates `a.crt` and `b.crt`. Stored ones would expire.
fn data_with_certificates(test: &str) -> Result<PathBuf> {
    let pki = pki::Pki(crate::early_0_1_0::private_copy(DATA, test)?);
    pki.root("ca").issue("a", "ca").issue("b", "ca").publish(&["ca"]);
    Ok(pki.0)
}
