//! The optional TLS layer between a TCP stream and its datagrams.

use std::future::pending;
use std::io;
use std::pin::Pin;

use tokio::io::{AsyncRead, AsyncWrite};

#[cfg(feature = "tls")]
use crate::net::tls::{self, Tls};

/// Whether a node's connections use TLS. This is independent of a shared key, which encrypts the
/// individual datagrams.
#[derive(Clone, Default)]
pub(crate) enum Security {
    #[default]
    Plain,
    #[cfg(feature = "tls")]
    Tls(Tls),
}

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A stream that has completed its TLS handshake, or needs none.
pub(crate) struct Secured {
    pub(crate) stream: Box<dyn Stream>,
    /// Completes with the reason when the peer's certificate is no longer accepted.
    pub(crate) revoked: Pin<Box<dyn Future<Output = io::Error> + Send>>,
}

impl Security {
    pub(crate) fn is_encrypted(&self) -> bool {
        !matches!(self, Self::Plain)
    }

    pub(super) async fn connect(&self, stream: Box<dyn Stream>) -> io::Result<Secured> {
        match self {
            Self::Plain => Ok(Secured::plain(stream)),
            #[cfg(feature = "tls")]
            Self::Tls(tls) => tls.connect(stream).await,
        }
    }

    pub(super) async fn accept(&self, stream: Box<dyn Stream>) -> io::Result<Secured> {
        match self {
            Self::Plain => Ok(Secured::plain(stream)),
            #[cfg(feature = "tls")]
            Self::Tls(tls) => tls.accept(stream).await,
        }
    }
}

/// Why a connection has failed, with advice if TLS has refused it.
pub(super) fn explain(error: &io::Error) -> String {
    #[cfg(feature = "tls")]
    if let Some(cause) = tls::causes::of_connection(error) {
        return cause;
    }
    error.to_string()
}

impl Secured {
    pub(super) fn plain(stream: Box<dyn Stream>) -> Self {
        Self { stream, revoked: Box::pin(pending()) }
    }
}
