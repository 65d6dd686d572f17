//! Each call of the HTTP API, on loopback. Every caller has a connection that stays open. A time is
//! that of one request of each caller, and includes the client.

#[path = "../fixtures/loopback.rs"]
#[expect(dead_code, reason = "no request waits for the arrival of a message")]
mod loopback;
#[path = "../fixtures/timing.rs"]
mod timing;

use std::cell::LazyCell;
use std::mem;
use std::net::SocketAddr;

use criterion::{Criterion, criterion_group, criterion_main};
use http_body_util::{BodyExt, Full};
use hyper::body::Bytes;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{AUTHORIZATION, HOST};
use hyper::{Method, Request};
use hyper_util::rt::TokioIo;
use rumormill_agent::{HttpOptions, serve_http};
use rumormill_benches::{SIZES, Size};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use self::loopback::Loopback;
use self::loopback::group::Result;
use self::timing::time;

const CALLERS: [u64; 2] = [1, 64];
const TOKEN: &str = "0123456789abcdef";

/// A number of 64 bytes, which a gauge accepts too.
const BODY: Bytes = Bytes::from_static(&[b'0'; 64]);

static CALLS: [(&str, Method, &str); 19] = [
    ("Broadcast", Method::POST, "/messages"),
    ("Send", Method::POST, "/messages?all"),
    ("SendProcessed", Method::POST, "/messages?processed"),
    ("Put", Method::PUT, "/kv/key"),
    ("PutConfirmed", Method::PUT, "/kv/key?all"),
    ("Delete", Method::DELETE, "/kv/key"),
    ("Publish", Method::POST, "/publish/echo"),
    ("PublishConfirmed", Method::POST, "/publish/echo?all"),
    ("Request", Method::POST, "/query/echo?member=n1"),
    ("Query", Method::POST, "/query/echo"),
    ("Stats", Method::GET, "/stats/echo"),
    ("Get", Method::GET, "/kv/keys/1000"),
    ("ListTen", Method::GET, "/kv?prefix=keys/&limit=10"),
    ("Members", Method::GET, "/members"),
    ("Owner", Method::GET, "/owners/key?placement=echo"),
    ("GaugeSet", Method::PUT, "/gauges/echo"),
    ("Ready", Method::GET, "/ready"),
    ("Status", Method::GET, "/status"),
    ("Metrics", Method::GET, "/metrics"),
];

struct Client(SendRequest<Full<Bytes>>);

impl Client {
    async fn connect(address: SocketAddr) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        Ok(Self(sender))
    }

    async fn request(&mut self, method: &Method, path: &str) -> Result {
        let has_body = matches!(*method, Method::PUT | Method::POST);
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(HOST, "localhost")
            .header(AUTHORIZATION, format!("Bearer {TOKEN}"))
            .body(Full::new(if has_body { BODY } else { Bytes::new() }))?;
        self.0.ready().await?;
        let response = self.0.send_request(request).await?;
        let status = response.status();
        let body = response.collect().await?.to_bytes();
        assert!(status.is_success(), "{method} {path}: {status} {body:?}");
        Ok(())
    }
}

fn serve(size: Size) -> (Loopback, SocketAddr) {
    let loopback = Loopback::new(size);
    let options = HttpOptions::new("127.0.0.1:0").token(TOKEN.parse().expect("it is valid"));
    let server = loopback.runtime.block_on(serve_http(loopback.group.caller(), options));
    (loopback, server.expect("a port is free").address())
}

/// Lets each client make its requests in a task, and returns the clients.
async fn repeat(
    clients: Vec<Client>,
    method: &'static Method,
    path: &'static str,
    times: u64,
) -> Result<Vec<Client>> {
    let tasks = clients.into_iter().map(|mut client| async move {
        for _ in 0..times {
            client.request(method, path).await?;
        }
        Ok(client)
    });
    JoinSet::from_iter(tasks).join_all().await.into_iter().collect()
}

fn http(criterion: &mut Criterion) {
    for size in SIZES {
        let name = format!("http/{}", size.name);
        let server = LazyCell::new(|| serve(size));
        for (call, method, path) in &CALLS {
            for callers in CALLERS {
                let mut clients = Vec::new();
                time(criterion, &name, call, callers, |times| {
                    let (Loopback { runtime, .. }, address) = &*server;
                    let connect =
                        || runtime.block_on(Client::connect(*address)).expect("it listens");
                    clients.resize_with(callers as usize, connect);
                    let requests = repeat(mem::take(&mut clients), method, path, times);
                    clients = runtime.block_on(requests).expect("the requests succeed");
                });
            }
        }
    }
}

criterion_group!(name = benches; config = timing::settings(); targets = http);
criterion_main!(benches);
