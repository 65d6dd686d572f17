//! Starts the HTTP server, and limits its connections.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, Semaphore};
use tokio::time::sleep;

use super::guard::{Guard, Token};
use super::routes::respond;
use crate::Cluster;
use crate::agent::service::{Service, count_refused, count_slow};

/// The maximum number of concurrent connections. A browser needs one for each open page.
const CONNECTIONS: usize = 64;

/// The maximum size of a request head in bytes, and the maximum number of headers.
const LONGEST_HEAD: usize = 16 << 10;
const MOST_HEADERS: usize = 64;

/// How long the server waits for a client that neither writes nor reads.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The back-off after an accept error, such as too many open files.
const PAUSE: Duration = Duration::from_millis(100);

/// The configuration of an HTTP server. An address converts into it.
#[derive(Clone, Debug)]
#[must_use]
pub struct HttpOptions {
    address: String,
    token: Option<Token>,
    hosts: Vec<String>,
}

/// An HTTP server that is bound but not yet serving a node.
#[derive(Debug)]
#[must_use = "nothing is served before `serve` is called"]
pub struct HttpListener {
    listener: TcpListener,
    server: HttpServer,
}

/// A running HTTP server. Dropping this handle does not stop it.
#[derive(Clone, Debug)]
pub struct HttpServer {
    address: SocketAddr,
    guard: Arc<Guard>,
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
}

/// Serves the page `/`, `/live`, `/ready`, `/metrics`, `/status`, `/updates` and `POST /messages` until the node stops,
/// and the map at `/kv`, `/watch`, `/export` and `/import`. On a loopback address, any local user can read the map.
///
/// # Errors
/// If the address cannot be bound, or other hosts can reach it and there is no [token](HttpOptions::token).
pub async fn serve_http(
    cluster: &Cluster,
    options: impl Into<HttpOptions>,
) -> Result<HttpServer, HttpError> {
    Ok(options.into().bind().await?.serve(cluster))
}

impl HttpOptions {
    /// Creates options to listen on `address`: an IP address or a host name, with a port.
    pub fn new(address: impl ToString) -> Self {
        Self { address: address.to_string(), token: None, hosts: Vec::new() }
    }

    /// Sets the token that messages and writes need. Unless the address is a loopback address, all requests but the probes
    /// need it.
    pub fn token(self, token: Token) -> Self {
        Self { token: Some(token), ..self }
    }

    /// Accepts this host name in URLs, besides `localhost` and IP addresses.
    pub fn host(mut self, name: impl AsRef<str>) -> Self {
        self.hosts.push(name.as_ref().to_ascii_lowercase());
        self
    }

    /// Binds the listener without serving yet, so that a program can fail before its node joins.
    ///
    /// # Errors
    /// Those of `serve_http`.
    pub async fn bind(self) -> Result<HttpListener, HttpError> {
        let refused = |error| HttpError::Bind(self.address.clone(), error);
        let listener = TcpListener::bind(&self.address).await.map_err(refused)?;
        let address = listener.local_addr().map_err(refused)?;
        let guard = Arc::new(Guard::new(address.ip().is_loopback(), self.hosts));
        let server = HttpServer { address, guard };
        server.set_token(self.token)?;
        Ok(HttpListener { listener, server })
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
        let (server, service) = (self.server.clone(), Service::new(cluster));
        tokio::spawn(async move {
            tokio::select! {
                () = service.cluster.closed() => {}
                () = self.accept(&service) => {}
            }
        });
        server
    }

    async fn accept(self, service: &Service) {
        let slots = Arc::new(Semaphore::new(CONNECTIONS));
        loop {
            match self.listener.accept().await {
                Ok((client, _)) => match Arc::clone(&slots).try_acquire_owned() {
                    Ok(slot) => {
                        let served = serve_connection(
                            client,
                            Arc::clone(&self.server.guard),
                            service.clone(),
                        );
                        tokio::spawn(async move {
                            served.await;
                            drop(slot);
                        });
                    }
                    Err(_full) => count_refused(),
                },
                Err(error) => {
                    tracing::debug!(%error, "cannot accept a connection");
                    sleep(PAUSE).await;
                }
            }
        }
    }
}

/// Serves one connection, and closes it if the client makes no progress.
async fn serve_connection(client: TcpStream, guard: Arc<Guard>, service: Service) {
    let progress = Arc::new(Notify::new());
    let routes = service_fn(|request| async {
        Ok::<_, Infallible>(respond(request, &guard, &service, &progress).await)
    });
    let mut server = http1::Builder::new();
    server.keep_alive(false).max_buf_size(LONGEST_HEAD).max_headers(MOST_HEADERS);
    let mut connection = pin!(server.serve_connection(TokioIo::new(client), routes));
    loop {
        tokio::select! {
            ended = &mut connection => {
                if ended.is_err_and(|error| error.is_parse()) {
                    count_refused();
                }
                return;
            }
            () = progress.notified() => {}
            () = sleep(IDLE_TIMEOUT) => return count_slow(),
        }
    }
}

impl HttpServer {
    /// The local address of the server.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Replaces or removes the token. Returns whether it has changed.
    ///
    /// # Errors
    /// If the token is removed although the address is not a loopback address. The old token then stays.
    pub fn set_token(&self, token: Option<Token>) -> Result<bool, HttpError> {
        if token.is_none() && !self.address.ip().is_loopback() {
            return Err(HttpError::TokenRequired(self.address));
        }
        Ok(self.guard.set_token(token))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;
    use crate::agent::service::Result;

    /// The paused clock advances whenever the runtime is idle.
    #[tokio::test(start_paused = true)]
    async fn a_client_that_pauses_within_a_request_is_cut_off() -> Result<()> {
        let cluster = Cluster::builder().start().await?;
        let (service, http) =
            (Service::new(&cluster), HttpOptions::new("127.0.0.1:0").bind().await?);
        let mut slow = TcpStream::connect(http.server.address).await?;
        slow.write_all(b"GET /live HTTP/1.1\r\n").await?;
        let (client, _) = http.listener.accept().await?;
        serve_connection(client, http.server.guard, service.clone()).await;
        let totals = service.status().totals;
        assert_eq!((totals.slow_clients, totals.refused_clients), (1, 0));
        Ok(())
    }

    #[test]
    fn a_server_that_others_reach_keeps_its_token() -> Result<()> {
        let guard = Arc::new(Guard::new(false, Vec::new()));
        let server = HttpServer { address: "192.0.2.1:80".parse()?, guard };
        let token: Token = "0123456789abcdef".parse()?;
        assert!(server.set_token(Some(token.clone()))?);
        assert!(matches!(server.set_token(None), Err(HttpError::TokenRequired(_))));
        assert!(!server.set_token(Some(token))?);
        Ok(())
    }
}
