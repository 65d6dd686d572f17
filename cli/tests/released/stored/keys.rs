//! Key files.

use std::fs;

use rumormill::node::KeyRing;
use rumormill_tokio::read_key_file;

use crate::support::{Result, copy_of};

/// The file of `early-0.1.0` is hexadecimal, and the others are in base64. The first key is active.
#[test]
fn a_key_file_has_the_same_keys() -> Result {
    for (release, expected) in [
        ("early-0.1.0", &["9926c65b", "2e989a9b"][..]),
        ("0.1.0", &["ba653ade"]),
        ("0.1.2", &["ba653ade"]),
        ("0.1.7", &["ebbdc6c6", "d3a2f698"]),
    ] {
        let file = copy_of(release, &format!("keys-{release}"))?.join("group.key");
        let parsed: KeyRing = fs::read_to_string(&file)?.parse()?;
        for keys in [read_key_file(&file)?, parsed] {
            let ids = Vec::from_iter(keys.ids().iter().map(ToString::to_string));
            assert_eq!(ids, expected, "{release}");
        }
    }
    Ok(())
}
