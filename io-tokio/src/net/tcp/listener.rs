//! Accepts incoming connections.
//!
//! A new connection first identifies itself as a member or a client, and then counts against the
//! [limit](super::admitted) for that kind. Unidentified connections use the remaining slots. When
//! these run out, the oldest unidentified connection is closed.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::connection::{Connection, read_preface, timed_out, write_preface};
use super::format::{Role, is_client};
use super::reader::Progress;
use super::security::Secured;
use super::{CLIENTS, Context, MEMBERS, sockets};

/// The maximum number of incoming connections. At least 128 slots are left for unidentified ones.
pub(super) const SLOTS: usize = MEMBERS + CLIENTS + 128;

/// The pause after the process has run out of file descriptors or memory.
const BACKOFF: Duration = Duration::from_millis(100);

#[derive(Default)]
struct Slots {
    /// The tasks of the connections that have not identified themselves yet.
    arrivals: JoinSet<Option<Arrival>>,
    /// The task and the source address of each of the `arrivals`, the oldest first.
    order: VecDeque<(AbortHandle, SocketAddr)>,
    /// The tasks of the connections from members and clients.
    identified: JoinSet<()>,
}

/// A connection that has identified itself.
struct Arrival {
    stream: Secured,
    source: SocketAddr,
    claim: SocketAddr,
    progress: Arc<Progress>,
}

pub(super) async fn run(context: Arc<Context>, listener: TcpListener) {
    let mut slots = Slots::default();
    loop {
        let has_slot = !slots.is_full();
        tokio::select! {
            biased;
            Some(_) = slots.identified.join_next() => {}
            Some(ended) = slots.arrivals.join_next() => {
                slots.order.retain(|(task, _)| !task.is_finished());
                if let Ok(Some(arrival)) = ended {
                    slots.identified.spawn(serve(Arc::clone(&context), arrival));
                }
            }
            accepted = listener.accept(), if has_slot => match accepted {
                Ok((stream, source)) => slots.accept(&context, stream, source),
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
        self.arrivals.len() + self.identified.len() >= SLOTS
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
}

async fn identify(context: Arc<Context>, stream: TcpStream, source: SocketAddr) -> Option<Arrival> {
    let identifying = timeout(context.handshake_timeout(), async {
        let progress = Arc::default();
        let stream = sockets::prepare(&context, stream, &progress)?;
        let mut stream = context.security.accept(stream).await?;
        write_preface(&mut stream.stream, Role::Listener, context.advertised).await?;
        let claim = read_preface(&mut stream.stream, Role::Dialler).await?;
        io::Result::Ok(Arrival { stream, source, claim, progress })
    });
    let identified = identifying.await.map_err(timed_out).flatten();
    identified.inspect_err(|error| context.monitor.fail_incoming(source, error)).ok()
}

async fn serve(context: Arc<Context>, Arrival { stream, source, claim, progress }: Arrival) {
    let (table, what) = match is_client(claim) {
        true => (&context.clients, "connections from clients"),
        false => (&context.members, "connections from members"),
    };
    let Some(entry) = table.admit(claim, progress) else {
        return context.monitor.reject(source, what, table.limit);
    };
    let _open = context.monitor.open_incoming();
    let connection = Connection::new(&context, &entry.outbox, &entry.progress);
    let result = tokio::select! {
        result = connection.run_accepted(stream, claim) => result,
        () = entry.replaced.notified() => {
            Err(io::Error::new(ErrorKind::ConnectionAborted, "the peer has a newer connection"))
        }
    };
    if let Err(error) = result {
        context.monitor.fail_incoming(source, &error);
    }
    table.remove(&entry);
    context.monitor.count_dropped(entry.outbox.clear());
}
