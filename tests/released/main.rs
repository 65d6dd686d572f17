//! What was written for the first release, commit a06805c, is still of use: programs, command
//! lines, and files.
//!
//! The programs use the public items of that version and no others; whatever they need must stay, if
//! only as a deprecated alias. The files below `data` are as that version wrote them. `flags.txt` and
//! `fields.txt` list what its command takes and prints. The folders named after commits have
//! the same for the later releases.
#![cfg(unix)]
#![allow(deprecated, reason = "a renamed item stays under its old name")]

mod checking;
mod command;
mod embedding;
mod experimenting;
mod f6fc386;
mod layers;
mod nodes;
mod parts;
#[path = "../command/process.rs"]
#[expect(dead_code, reason = "the tests of the command need more of it")]
mod process;
#[macro_use]
#[path = "83baa90/mod.rs"]
mod release_83baa90;
#[path = "854c48c/mod.rs"]
mod release_854c48c;
#[path = "f4a24b13/mod.rs"]
mod release_f4a24b13;
mod simulating;
mod stored;
mod suites;
