//! The defaults, the query validation and the result formatting that `rumormill search` shares with
//! the `/find` command of `rumormill run`.

use anyhow::{Result, bail};
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::search::MAX_QUERY;
use rumormill_tokio::catalogue::Words;

use super::output::printable;

/// The default TTL of a flood, as in Gnutella.
pub(crate) const TTL: u8 = 7;

/// The default number of neighbours to which a node forwards a query.
pub(crate) const DEGREE: u8 = 7;

/// Validates a query, and returns it as text. Fails if it is too long or could never match.
pub(crate) fn text(query: &[u8]) -> Result<&str> {
    if query.len() > MAX_QUERY {
        bail!("the query has {} bytes; a query has at most {MAX_QUERY}", query.len());
    }
    Words::of(query)?;
    Ok(std::str::from_utf8(query)?)
}

/// A result with its location.
pub(crate) fn line(result: &[u8], server: &SocketPeer, hops: u8) -> String {
    format!("{}  @ {}  (hops {hops})", title(result), server.address())
}

/// A result as text.
pub(crate) fn title(result: &[u8]) -> String {
    printable(&String::from_utf8_lossy(result))
}
