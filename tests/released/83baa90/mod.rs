//! What commit 83baa90 added. All of it compiles and passes with that commit.

pub(crate) mod agent;
mod checking;
mod cluster;
mod endpoint;
#[macro_use]
pub(crate) mod shapes;
pub(crate) mod stored;

use std::path::PathBuf;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/83baa90/data");

fn copy_of_data(test: &str) -> Result<PathBuf> {
    crate::f6fc386::private_copy(DATA, test)
}
