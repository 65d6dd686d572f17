//! Key files, search catalogues, and the low-level driver on tokio. Applications start with [`Cluster`](crate::Cluster).

pub use rumormill_tokio::{
    Key, KeyFileError, KeyRing, Sent, SpawnError, driver, read_key_file, write_key_file,
};

/// Search catalogues: the titles that other nodes can find on this one.
///
/// The feature `search` adds `Memory`, which holds a list of titles, and `Files`, which holds the file names below a
/// directory. For ranking or stemming, implement [`Catalogue`](catalogue::Catalogue) yourself.
pub mod catalogue {
    pub use rumormill_tokio::catalogue::{
        Catalogue, Found, QueryCounters, QueryError, RefusedQueries,
    };
    #[cfg(feature = "search")]
    pub use rumormill_tokio::catalogue::{Files, LeftOut, Limits, Memory, OpenError};
}
