//! Starts the HTTP server, and accepts its connections.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rumormill_tokio::Cluster;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::client::Client;
use super::connection;
use super::guard::Guard;
use super::tokens::{Token, Tokens};
use crate::service::Service;
use crate::service::accept::back_off;
use crate::service::slots::{Slot, Slots};
use crate::service::throttle::Throttle;
#[cfg(feature = "tls")]
use rumormill_tokio::cluster::tls::ServerCertificate;

/// The listen backlog. It is large because all streaming clients reconnect at once after the node
/// restarts.
const BACKLOG: i32 = 4096;

/// How long a new connection may stay silent while the server is at its connection limit. After
/// this time, it can be closed to admit a waiting client. That client may be a Kubernetes health
/// probe, so this is half of the probe's default timeout.
const GRACE: Duration = Duration::from_millis(500);

/// The configuration of an HTTP server. An address converts into it.
#[derive(Clone, Debug)]
#[must_use]
pub struct HttpOptions {
    address: String,
    tokens: Tokens,
    requires_token: bool,
    hosts: Vec<String>,
    #[cfg(feature = "tls")]
    certificate: Option<ServerCertificate>,
}

/// An HTTP server that is bound but not yet serving a node.
#[derive(Debug)]
#[must_use = "nothing is served before `serve` is called"]
pub struct HttpListener {
    listener: TcpListener,
    /// Dropping this receiver tells `HttpServer::drain` that the address is free again. Fields are
    /// dropped in order, so this field must be declared after `listener`.
    _listening: watch::Receiver<()>,
    server: HttpServer,
}

/// A running HTTP server. Dropping this handle does not stop it.
#[derive(Clone, Debug)]
pub struct HttpServer {
    address: SocketAddr,
    guard: Arc<Guard>,
    requires_token: bool,
    slots: Slots,
    listening: watch::Sender<()>,
    #[cfg(feature = "tls")]
    certificate: Option<ServerCertificate>,
}

/// The error of starting or reconfiguring an HTTP server.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HttpError {
    /// This address cannot be bound.
    #[error("cannot serve HTTP at {0}; choose another address")]
    Bind(String, #[source] io::Error),
    /// This address is not a loopback address, and there is no token.
    #[error("other hosts can reach {0}; set a token, or serve at 127.0.0.1")]
    TokenRequired(SocketAddr),
    /// The options [require a token](HttpOptions::require_token), and there is none.
    #[error("the server requires a token for all requests; set one")]
    TokenMissing,
    /// The [read token](HttpOptions::read_token) equals the full token.
    #[error("the read token equals the token that permits changes; create another one")]
    EqualTokens,
}

/// Serves the status page, health probes, metrics, the members, messages, the map, topics, queries and statistics until the
/// node stops.
///
/// Only a loopback address can be served without a [token](HttpOptions::token). Such a server offers the probes and the
/// metrics. If the node has no key and no certificates, it also lets any local user read the map, broadcasts and topics.
///
/// The process's limit of open files should be at least 5,824. With a lower limit, the server
/// admits fewer clients.
///
/// # Errors
/// If the address cannot be bound, or reads need a [token](HttpOptions::token) and there is none.
pub async fn serve_http(
    cluster: &Cluster,
    options: impl Into<HttpOptions>,
) -> Result<HttpServer, HttpError> {
    Ok(options.into().bind().await?.serve(cluster))
}

impl HttpOptions {
    /// Creates options to listen on `address`: an IP address or a host name, with a port.
    pub fn new(address: impl ToString) -> Self {
        Self {
            address: address.to_string(),
            tokens: Tokens::default(),
            requires_token: false,
            hosts: Vec::new(),
            #[cfg(feature = "tls")]
            certificate: None,
        }
    }

    /// Sets the bearer token that permits everything. All requests but the health probes then need a token.
    pub fn token(mut self, token: Token) -> Self {
        self.tokens.full = Some(token);
        self
    }

    /// Sets a bearer token that permits only reads, such as for Prometheus. All requests but the health probes then
    /// need a token.
    pub fn read_token(mut self, token: Token) -> Self {
        self.tokens.read = Some(token);
        self
    }

    /// Refuses to serve without a token, also on a loopback address. Use it behind a reverse proxy.
    pub fn require_token(self) -> Self {
        Self { requires_token: true, ..self }
    }

    /// Accepts this host name in URLs, besides `localhost` and IP addresses.
    pub fn host(mut self, name: impl AsRef<str>) -> Self {
        self.hosts.push(name.as_ref().into());
        self
    }

    /// Serves HTTPS with TLS 1.3 instead of HTTP. Add the certificate's names as [hosts](Self::host).
    #[cfg(feature = "tls")]
    pub fn tls(self, certificate: ServerCertificate) -> Self {
        Self { certificate: Some(certificate), ..self }
    }

    /// Binds the listener without serving yet. A program can thus detect an unusable address before
    /// its node joins the cluster.
    ///
    /// # Errors
    /// If the address cannot be bound, or reads need a token and there is none.
    pub async fn bind(self) -> Result<HttpListener, HttpError> {
        let refused = |error| HttpError::Bind(self.address.clone(), error);
        let listener = TcpListener::bind(&self.address).await.map_err(refused)?;
        SockRef::from(&listener).listen(BACKLOG).map_err(refused)?;
        let address = listener.local_addr().map_err(refused)?;
        let server = HttpServer::new(address, Guard::new(&self.hosts), self.requires_token);
        #[cfg(feature = "tls")]
        let server = HttpServer { certificate: self.certificate, ..server };
        server.set_tokens(self.tokens)?;
        Ok(HttpListener { listener, _listening: server.listening.subscribe(), server })
    }
}

impl From<SocketAddr> for HttpOptions {
    fn from(address: SocketAddr) -> Self {
        Self::new(address)
    }
}

impl From<&str> for HttpOptions {
    fn from(address: &str) -> Self {
        Self::new(address)
    }
}

impl HttpListener {
    /// Serves the node until it stops.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub fn serve(self, cluster: &Cluster) -> HttpServer {
        let server = self.server.clone();
        let service = Service::new(cluster);
        #[cfg(feature = "tls")]
        let service = service.with_https(server.certificate.clone());
        tokio::spawn(async move {
            tokio::select! {
                () = service.cluster.closed() => {}
                () = self.accept(&service) => {}
            }
        });
        server
    }

    async fn accept(self, service: &Service) {
        let warnings = Throttle::default();
        loop {
            match self.listener.accept().await {
                Ok((stream, from)) => {
                    if let Err(error) = tune(&stream) {
                        tracing::debug!(%error, "cannot set the options of a connection");
                    }
                    let local = stream.local_addr().unwrap_or(self.server.address);
                    let client = Client::new(from);
                    let slot = self.server.slots.acquire().await;
                    let guard = Arc::clone(&self.server.guard);
                    let service = service.clone();
                    tokio::spawn(async move {
                        tokio::select! {
                            biased;
                            () = serve(stream, &client, &slot, &guard, &service) => {}
                            never = client.monitor(local) => match never {},
                        }
                    });
                }
                Err(error) => back_off("the HTTP server", error, &warnings).await,
            }
        }
    }
}

async fn serve(stream: TcpStream, client: &Client, slot: &Slot, guard: &Guard, service: &Service) {
    #[cfg(feature = "tls")]
    if let Some(certificate) = &service.https {
        return super::https::serve(certificate, stream, client, slot, guard, service).await;
    }
    connection::serve(stream, client, slot, guard, service).await;
}

/// Limits the unsent data of a socket, and disables Nagle's algorithm.
///
/// By default, Linux buffers megabytes per socket. Once that buffer is full, writes block until a
/// third of it has been sent. A slow client would then look as if it had stopped reading.
fn tune(stream: &TcpStream) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    SockRef::from(stream).set_tcp_notsent_lowat(16 << 10)?;
    stream.set_nodelay(true)
}

impl HttpServer {
    fn new(address: SocketAddr, guard: Guard, requires_token: bool) -> Self {
        Self {
            address,
            guard: Arc::new(guard),
            requires_token,
            slots: Slots::for_http(GRACE),
            listening: watch::Sender::new(()),
            #[cfg(feature = "tls")]
            certificate: None,
        }
    }

    /// The local address of the server.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The server's certificate, if it serves HTTPS.
    #[cfg(feature = "tls")]
    #[must_use]
    pub fn certificate(&self) -> Option<&ServerCertificate> {
        self.certificate.as_ref()
    }

    /// Replaces the tokens, and returns the previous ones. This ends the streams and uploads whose clients have lost
    /// their access.
    ///
    /// # Errors
    /// If the server needs a token and gets none, or if both tokens are equal. The old tokens then stay in use.
    pub fn set_tokens(&self, tokens: Tokens) -> Result<Tokens, HttpError> {
        if tokens.is_empty() && !self.address.ip().is_loopback() {
            Err(HttpError::TokenRequired(self.address))
        } else if tokens.is_empty() && self.requires_token {
            Err(HttpError::TokenMissing)
        } else if tokens.are_equal() {
            Err(HttpError::EqualTokens)
        } else {
            Ok(self.guard.set_tokens(tokens))
        }
    }

    /// Waits until the server has closed its listener, which happens after the node stops. Then
    /// gives the clients up to a second to read their last events.
    #[doc(hidden)]
    pub async fn drain(&self) {
        self.listening.closed().await;
        self.slots.drain().await;
    }
}

#[cfg(test)]
mod tests {
    use rumormill_tokio::cluster::MemoryNetwork;

    use super::*;
    use crate::service::Result;

    #[tokio::test(start_paused = true)]
    async fn a_drained_server_has_freed_its_address() -> Result<()> {
        let cluster = Cluster::builder().network(&MemoryNetwork::new(1)).join().await?;
        cluster.leave().await?;
        // The server's task has not run yet, and so has not noticed that the node has stopped.
        let server = serve_http(&cluster, "127.0.0.1:0").await?;
        let bind = || std::net::TcpListener::bind(server.address());
        assert!(bind().is_err());
        server.drain().await;
        assert!(bind().is_ok());
        Ok(())
    }

    #[tokio::test]
    async fn a_required_token_must_be_given() {
        let bound = HttpOptions::new("127.0.0.1:0").require_token().bind().await;
        assert!(matches!(bound, Err(HttpError::TokenMissing)));
    }

    #[test]
    fn a_server_that_others_reach_keeps_its_token() -> Result<()> {
        let server = HttpServer::new("192.0.2.1:80".parse()?, Guard::new(&[]), false);
        let reader = Tokens { full: None, read: Some("0123456789abcdef".parse()?) };
        assert_eq!(server.set_tokens(reader.clone())?, Tokens::default());
        assert!(matches!(server.set_tokens(Tokens::default()), Err(HttpError::TokenRequired(_))));
        let equal = Tokens { full: reader.read.clone(), ..reader.clone() };
        assert!(matches!(server.set_tokens(equal), Err(HttpError::EqualTokens)));
        assert_eq!(server.set_tokens(reader.clone())?, reader);
        Ok(())
    }
}
