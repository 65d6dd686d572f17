//! Runs the command `rumormill` as a process, and checks its output and its exit code.
#![cfg(unix)]

#[cfg(feature = "checker")]
mod as_printed;
#[cfg(feature = "checker")]
mod check;
#[cfg(feature = "checker")]
mod cluster;
#[path = "../../../examples/counter/counter.rs"]
mod counter;
#[cfg(feature = "checker")]
mod demo;
mod earlier_names;
#[cfg(feature = "checker")]
mod exact;
#[cfg(feature = "checker")]
mod explore;
mod help;
mod keys;
#[path = "../../../io-tokio/tests/cluster/durable/ledger.rs"]
mod ledger;
#[cfg(feature = "checker")]
mod manual;
mod mixed;
mod operation;
mod process;
mod replay;
#[cfg(feature = "checker")]
mod report;
mod run;
mod search;
mod sections;
#[cfg(feature = "checker")]
mod simulate;
mod usage;
