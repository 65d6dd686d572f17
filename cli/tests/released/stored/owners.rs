//! The owners of shards. If two releases disagreed on them, a rolling upgrade would give a shard
//! two owners.

use std::fs;

use rumormill::cluster::placement::{Candidate, Table};

use crate::support::{Result, data};

/// Each line of `owners.txt` has a number of shards, a key, its shard and its owners.
#[test]
fn keys_keep_their_shards_and_owners() -> Result {
    let members = [("a", "x", 1), ("b", "x", 3), ("c", "y", 2), ("d", "", 1), ("e", "z", 0)];
    let mut lines = String::new();
    for shards in [4, 256, 4096] {
        let table =
            Table::new(members, shards, 4, |it| Candidate::new(it.0).zone(it.1).weight(it.2))?;
        for key in (0..12).map(|number| format!("user/{number}")) {
            let owners = Vec::from_iter(table.owners(&key).map(|it| it.0)).join(",");
            lines += &format!("{shards} {key} {} {owners}\n", table.shard_of(&key));
        }
    }
    for file in ["0.1.3/owners.txt", "0.1.7/owners.txt"] {
        assert_eq!(lines, fs::read_to_string(data(file))?, "{file}");
    }
    Ok(())
}
