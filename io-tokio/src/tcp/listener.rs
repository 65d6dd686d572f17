//! The incoming connections. Members and clients have slots of their own, which a connection gets once it has identified
//! itself. Until then it has one of the rest, and the oldest gives way to a new one.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::SocketPeer;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::connection::{Connection, foreign, read_preface, timed_out, write_preface};
use super::format::Preface;
use super::outbox::Outbox;
use super::security::Secured;
use super::{Context, MEMBERS, sockets};
use crate::system::lock;

/// The most connections from clients.
const CLIENTS: usize = 256;

/// All incoming connections. At least 128 are left for those that have not identified themselves.
pub(super) const SLOTS: usize = MEMBERS + CLIENTS + 128;

/// The pause after the process has run out of file descriptors or memory.
const BACKOFF: Duration = Duration::from_millis(100);

#[derive(Default)]
struct Slots {
    arrivals: JoinSet<Option<Arrival>>,
    /// Their tasks and sources, the oldest first.
    order: VecDeque<(AbortHandle, SocketAddr)>,
    members: JoinSet<()>,
    clients: JoinSet<()>,
}

/// A connection that has identified itself.
struct Arrival {
    stream: Secured,
    source: SocketAddr,
    preface: Preface,
}

pub(super) async fn run(context: Arc<Context>, listener: TcpListener) {
    let mut slots = Slots::default();
    loop {
        let has_slot = !slots.is_full();
        tokio::select! {
            biased;
            Some(_) = slots.members.join_next() => {}
            Some(_) = slots.clients.join_next() => {}
            Some(ended) = slots.arrivals.join_next() => {
                slots.order.retain(|(task, _)| !task.is_finished());
                if let Ok(Some(arrival)) = ended {
                    slots.admit(&context, arrival);
                }
            }
            accepted = listener.accept(), if has_slot => match accepted {
                Ok((stream, source)) => slots.accept(&context, stream, SocketPeer::contact(source).address()),
                Err(error) if error.kind() == ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    context.monitor.fail_listener(&error);
                    sleep(BACKOFF).await;
                }
            },
        }
    }
}

impl Slots {
    fn is_full(&self) -> bool {
        self.arrivals.len() + self.members.len() + self.clients.len() >= SLOTS
    }

    fn accept(&mut self, context: &Arc<Context>, stream: TcpStream, source: SocketAddr) {
        let task = self.arrivals.spawn(identify(Arc::clone(context), stream, source));
        self.order.push_back((task, source));
        if self.is_full()
            && let Some((oldest, source)) = self.order.pop_front()
        {
            oldest.abort();
            context.monitor.reject(source, "incoming connections", SLOTS);
        }
    }

    fn admit(&mut self, context: &Arc<Context>, Arrival { stream, source, preface }: Arrival) {
        let context = Arc::clone(context);
        match preface {
            Preface::Member(claim) if self.members.len() < MEMBERS => {
                self.members
                    .spawn(async move { serve(&context, stream, claim, &Outbox::default()).await });
            }
            Preface::Client if self.clients.len() < CLIENTS => {
                self.clients.spawn(serve_client(context, stream, source));
            }
            Preface::Member(_) => {
                context.monitor.reject(source, "connections from members", MEMBERS)
            }
            Preface::Client => context.monitor.reject(source, "connections from clients", CLIENTS),
            Preface::Listener => context.monitor.fail_incoming(source, &foreign()),
        }
    }
}

async fn identify(context: Arc<Context>, stream: TcpStream, source: SocketAddr) -> Option<Arrival> {
    let identifying = timeout(2 * context.timeout, async {
        sockets::tune(&stream)?;
        let mut stream = context.security.accept(stream).await?;
        write_preface(&mut stream.stream, Preface::Listener).await?;
        let preface = read_preface(&mut stream.stream).await?;
        io::Result::Ok(Arrival { stream, source, preface })
    });
    let identified = identifying.await.map_err(timed_out).flatten();
    identified.inspect_err(|error| context.monitor.fail_incoming(source, error)).ok()
}

async fn serve_client(context: Arc<Context>, stream: Secured, source: SocketAddr) {
    let outbox = Arc::<Outbox>::default();
    lock(&context.clients).insert(source, Arc::clone(&outbox));
    serve(&context, stream, source, &outbox).await;
    // A later connection may have the same source.
    lock(&context.clients).retain(|_, it| !Arc::ptr_eq(it, &outbox));
    context.monitor.count_dropped(outbox.clear());
}

async fn serve(context: &Context, stream: Secured, peer: SocketAddr, outbox: &Outbox) {
    let _open = context.monitor.open_incoming();
    if let Err(error) = Connection::new(context, peer, outbox).run_accepted(stream).await {
        context.monitor.fail_incoming(peer, &error);
    }
}
