//! Runs the command `rumormill` as a process, and checks its output and its exit code.
#![cfg(unix)]

#[cfg(feature = "command")]
mod as_printed;
#[cfg(feature = "command")]
mod check;
#[cfg(feature = "command")]
mod cluster;
#[path = "../../examples/counter/counter.rs"]
mod counter;
#[cfg(feature = "command")]
mod demo;
mod earlier_names;
#[cfg(feature = "command")]
mod exact;
#[cfg(feature = "command")]
mod explore;
mod help;
mod keys;
#[path = "../../io-tokio/tests/cluster/durable/ledger.rs"]
mod ledger;
#[cfg(feature = "command")]
mod manual;
mod mixed;
mod operation;
mod process;
mod replay;
#[cfg(feature = "command")]
mod report;
mod run;
mod search;
mod sections;
#[cfg(feature = "command")]
mod simulate;
mod usage;
