//! Adds the advice to the errors of sends and writes, whose own texts state only the fact.

use std::fmt::Display;

use rumormill_tokio::cluster::map::WriteError;
use rumormill_tokio::cluster::{SendError, ServiceError};

pub(crate) fn advise_sender(error: SendError) -> String {
    joined(error, error.advice())
}

pub(crate) fn advise_writer(error: &WriteError) -> String {
    joined(error, error.advice())
}

pub(crate) fn advise_caller(error: ServiceError) -> String {
    joined(error, error.advice())
}

fn joined(fact: impl Display, advice: Option<String>) -> String {
    match advice {
        Some(advice) => format!("{fact}; {advice}"),
        None => fact.to_string(),
    }
}
