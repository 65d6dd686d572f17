//! Search catalogues: the titles that other nodes can find on this one.
//!
//! The [`search`](rumormill_protocols::protocols::search) protocol reports each incoming query as a
//! `Notice`, and the application passes its results back as a `Request`. A [`QueryResponder`] plays
//! the application's part: it looks the query up in a [`Catalogue`], and keeps counters. The
//! feature `search` adds two catalogues: [`Memory`] holds a list of titles, and [`Files`] holds the file names below a
//! directory.
//!
//! ```
//! # mod rumormill { pub use {rumormill_contract::*, rumormill_protocols::*, rumormill_tokio as node}; }
//! use rumormill::bytes::Bytes;
//! use rumormill::node::catalogue::{QueryResponder, Memory};
//! use rumormill::protocols::search::{Notice, Request};
//! use rumormill::rumor::Id;
//!
//! let mut responder = QueryResponder::of(Memory::of(["Blue Train.flac", "A Love Supreme.flac"]));
//! let id = Id { origin: 7_u32, sequence: 0 };
//! let asked = Notice::Asked { id, text: Bytes::from("FLAC train") };
//! let results = vec![Bytes::from("Blue Train.flac")];
//! assert_eq!(responder.hear(&asked), Some(Request::Matches { id, results }));
//! ```
//!
//! A title matches if it contains all words of the query. For ranking or stemming, implement
//! [`Catalogue`] yourself.
//!
//! Queries never touch the disk, since any peer can send any number of them. Instead, [`Files`]
//! rescans its directory in the background about once a minute. It does not use file system
//! notifications, which differ between platforms and can miss events. It does not follow symbolic
//! links, which could share files outside the directory by accident.

#[cfg(feature = "search")]
mod files;
#[cfg(feature = "search")]
mod memory;
mod responder;
#[cfg(feature = "search")]
mod scan;
#[cfg(feature = "search")]
mod words;

use bytes::Bytes;

#[cfg(feature = "search")]
pub use files::{Files, Limits, OpenError};
#[cfg(feature = "search")]
pub use memory::{LeftOut, MAX_TITLES, Memory};
pub use responder::{QueryCounters, QueryResponder, RefusedQueries};
#[cfg(feature = "search")]
pub use words::Words;

/// A searchable set of titles, from which a node answers queries.
pub trait Catalogue: Send + Sync {
    /// Returns the titles that match the query, in any order: at most
    /// [`MAX_RESULTS`](rumormill_protocols::protocols::search::MAX_RESULTS) results of at most
    /// [`MAX_RESULT`](rumormill_protocols::protocols::search::MAX_RESULT) bytes each. The state machine drops results beyond
    /// these limits and reports them by a notice.
    ///
    /// Any host can send any number of queries with any content. So this function should be quick, and read no
    /// files.
    ///
    /// # Errors
    /// When the query is invalid.
    fn find(&self, query: &[u8]) -> Result<Found, QueryError>;
}

/// The catalogue of a node that offers no titles.
pub(crate) struct Empty;

impl Catalogue for Empty {
    fn find(&self, _query: &[u8]) -> Result<Found, QueryError> {
        Ok(Found::default())
    }
}

/// The titles that match a query.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Found {
    /// The first matching titles.
    pub results: Vec<Bytes>,
    /// How many further titles match.
    pub more: u64,
}

/// Why a query is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum QueryError {
    /// The query is not valid UTF-8.
    #[error("a query must be text in UTF-8")]
    NotText,
    /// The query has no word, so every title would match.
    #[error("a query needs at least one word")]
    NoWords,
}

impl Catalogue for Box<dyn Catalogue> {
    fn find(&self, query: &[u8]) -> Result<Found, QueryError> {
        self.as_ref().find(query)
    }
}

impl Catalogue for std::sync::Arc<dyn Catalogue> {
    fn find(&self, query: &[u8]) -> Result<Found, QueryError> {
        self.as_ref().find(query)
    }
}
