//! The files of every release still open, with all of their contents.
//!
//! `data` has a folder for each release, with files as that release wrote or read them. `first` and
//! `early-0.1.0` belong to the two releases before 0.1.0. A stored file never changes, and the
//! expected figures are those that its release printed.

mod directories;
mod exports;
mod keys;
mod owners;
mod settings;
mod sweeps;
mod traces;
