//! Performs the TLS handshake of an HTTPS connection. The handshake is subject to the same time
//! limits as the connection's first request.

use std::io::{self, ErrorKind};

use rumormill_tokio::cluster::tls::ServerCertificate;
use tokio::io::{AsyncWriteExt, copy, sink};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::client::Client;
use super::connection::{self, LINGER};
use super::guard::Guard;
use crate::service::slots::Slot;
use crate::service::{IDLE_TIMEOUT, Service, count_refused, count_slow};

const USE_HTTPS: &[u8] =
    b"HTTP/1.0 400 Bad Request\r\ncontent-type: text/plain\r\n\r\nthis server needs https://\n";

pub(super) async fn serve(
    certificate: &ServerCertificate,
    mut stream: TcpStream,
    client: &Client,
    slot: &Slot,
    guard: &Guard,
    service: &Service,
) {
    let handshake = async {
        refuse_plaintext(&mut stream).await?;
        certificate.accept(stream).await
    };
    let secured = tokio::select! {
        biased;
        secured = handshake => secured,
        _ = timeout(IDLE_TIMEOUT, slot.evicted()) => return count_slow(),
    };
    match secured {
        Ok(stream) => connection::serve(stream, client, slot, guard, service).await,
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            tracing::debug!(client = %client.address, %error, "refused an HTTPS client");
            count_refused();
        }
        Err(_gone) => {}
    }
}

/// Answers plain HTTP with a hint to use HTTPS. An HTTP method begins with a letter, and no TLS
/// record does.
async fn refuse_plaintext(stream: &mut TcpStream) -> io::Result<()> {
    let mut first = [0];
    stream.peek(&mut first).await?;
    if !first[0].is_ascii_uppercase() {
        return Ok(());
    }
    stream.write_all(USE_HTTPS).await?;
    stream.shutdown().await?;
    let _closed = timeout(LINGER, copy(stream, &mut sink())).await;
    Err(io::Error::new(ErrorKind::InvalidData, "it uses plain HTTP"))
}
