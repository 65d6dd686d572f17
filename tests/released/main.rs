//! Programs, command lines and files from earlier releases keep working.
//!
//! This folder covers the first release, commit a06805c. Each folder named after a version covers
//! what that release added, in the same layout:
//!
//! - The programs use only the public items of their release. These items must stay, if only as
//!   deprecated aliases.
//! - `data` has files as the release wrote or read them.
//! - `fields.txt` lists the JSON fields that its command prints, and `metrics.txt` its metrics.
//! - `flags.txt` has command lines that it accepts. A unit test in `src/main.rs` parses them.
#![cfg(unix)]
#![allow(deprecated, reason = "a renamed item stays under its old name")]

mod checking;
mod command;
mod early_0_1_0;
mod embedding;
mod experimenting;
mod layers;
mod nodes;
mod parts;
#[path = "../command/process.rs"]
#[expect(dead_code, reason = "the tests of the command need more of it")]
mod process;
#[macro_use]
mod v0_1_0;
mod simulating;
mod stored;
mod suites;
mod v0_1_1;
mod v0_1_2;
mod v0_1_3;
mod v0_1_4;
mod v0_1_5;
mod v0_1_6;
