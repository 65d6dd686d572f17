//! Stacks that occur only in stored traces.
//!
//! Nothing runs these stacks but `rumormill replay`. Their layouts and their behaviour must not change.

pub mod broadcast;
pub mod member;
