//! Separates the fact in an error's text from its advice.
//!
//! A service passes the errors of sends and writes on to its clients, so these errors state only the fact. Some of
//! their causes, such as `NotReady`, are also shown to operators, and have the form "fact; advice".

use alloc::string::{String, ToString};
use core::fmt::Display;

const SEPARATOR: &str = "; ";

pub(super) fn fact_of(cause: &dyn Display) -> String {
    let mut text = cause.to_string();
    text.truncate(text.find(SEPARATOR).unwrap_or(text.len()));
    text
}

pub(super) fn advice_of(cause: &dyn Display) -> Option<String> {
    cause.to_string().split_once(SEPARATOR).map(|(_, advice)| advice.into())
}
