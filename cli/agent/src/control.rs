//! The control socket: a Unix socket on which a node serves local clients, such as the `rumormill`
//! command.
//!
//! Each request is one line of JSON. The response is one line, or a stream of lines. Each
//! connection occupies one of a limited number of *slots*.

mod admission;
mod liveness;
mod queries;
mod short_path;
pub(super) mod socket;
mod streams;

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;

use nix::unistd::geteuid;
use rumormill_tokio::KeyRing;
use rumormill_tokio::cluster::{Cluster, ForgetError, Rotation, RotationError};
use serde::Serialize;
use serde_json::json;
use socket::{Socket, SocketError};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, Interest};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::{error::Elapsed, sleep, timeout};

use super::protocol::Answer;
use super::protocol::events::Record;
use super::protocol::freshness::MapMark;
use super::protocol::keys::Keys;
use super::protocol::map::Prefix;
use super::protocol::request::{LONGEST, Request, Rotate};
use super::protocol::status::{Member, Status};
use super::service::accept::back_off;
use super::service::events::batch;
use super::service::queries::RunningQuery;
use super::service::slots::{Kind, Slot, Slots};
use super::service::stream::Framing;
use super::service::subscription::Deliveries;
use super::service::throttle::Throttle;
use super::service::watch::Changes;
use super::service::{IDLE_TIMEOUT, Result, Service, count_refused, count_slow};
use crate::protocol::advice::advise_caller;

/// How long a new client may stay silent before it can lose its slot to a waiting client. The
/// waiting client may be a `rumormill` command, so this must be shorter than that command's
/// timeout.
const GRACE: Duration = Duration::from_secs(2);

/// The interval of two checks: whether a client has disconnected during its request, and whether
/// the socket file still exists.
const BETWEEN_CHECKS: Duration = Duration::from_secs(1);

/// A control socket that is being served. Dropping this handle does not stop it.
#[derive(Debug)]
pub struct ControlSocket {
    path: PathBuf,
    task: JoinHandle<()>,
}

/// Serves the control socket until the node stops, and then removes it. Only this user and root can connect.
///
/// The socket is created where the `rumormill` command looks for it: in `$RUMORMILL_SOCKETS`, or else in
/// `$XDG_RUNTIME_DIR/rumormill`, or else in a temporary directory of this user.
///
/// # Errors
/// If the socket cannot be created, or other users have access to its directory; or outside a tokio runtime.
pub fn serve_control_socket(cluster: &Cluster) -> Result<ControlSocket, SocketError> {
    serve_control_socket_in(cluster, socket::folder())
}

/// Like [`serve_control_socket`], but in the given directory. Point the command at it with `RUMORMILL_SOCKETS`.
///
/// # Errors
/// If the socket cannot be created, or other users have access to its directory; or outside a tokio runtime.
pub fn serve_control_socket_in(
    cluster: &Cluster,
    folder: impl AsRef<Path>,
) -> Result<ControlSocket, SocketError> {
    start(Service::new(cluster), folder.as_ref())
}

/// Like [`serve_control_socket`], for a node that also serves HTTPS. `rumormill status` then reports
/// when the server's certificate expires.
///
/// # Errors
/// If the socket cannot be created, or other users have access to its directory; or outside a tokio runtime.
#[cfg(feature = "tls")]
pub fn serve_control_socket_with_https(
    cluster: &Cluster,
    certificate: &rumormill_tokio::cluster::tls::ServerCertificate,
) -> Result<ControlSocket, SocketError> {
    start(Service::new(cluster).with_https(Some(certificate.clone())), &socket::folder())
}

fn start(service: Service, folder: &Path) -> Result<ControlSocket, SocketError> {
    let runtime = Handle::try_current().map_err(|_| SocketError::NoRuntime)?;
    let socket = Socket::open(folder, service.cluster.address())?;
    let path = socket.path.clone();
    let task = runtime.spawn(async move {
        let slots = Slots::new(GRACE);
        tokio::select! {
            () = service.cluster.closed() => {}
            () = accept(socket, &service, &slots) => {}
        }
        slots.drain().await;
    });
    Ok(ControlSocket { path, task })
}

impl ControlSocket {
    /// The path of the socket.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Waits until the node has stopped and the socket file is removed. Clients then get up to a
    /// second to read their last events.
    ///
    /// Call this before the process exits. Otherwise `rumormill events` may report that events are
    /// missing.
    pub async fn closed(self) {
        let _cancelled = self.task.await;
    }
}

async fn accept(mut socket: Socket, service: &Service, slots: &Slots) {
    let warnings = Throttle::default();
    loop {
        let Ok(accepted) = timeout(BETWEEN_CHECKS, socket.listener.accept()).await else {
            if let Err(error) = socket.restore() {
                tracing::debug!(%error, "cannot restore the control socket");
            }
            continue;
        };
        let client = match accepted {
            Ok((client, _)) => client,
            Err(error) => {
                back_off("the control socket", error, &warnings).await;
                continue;
            }
        };
        let slot = slots.acquire().await;
        let service = service.clone();
        tokio::spawn(async move {
            match Client::of(client).serve(&slot, &service).await {
                Err(error) if error.is::<Elapsed>() => count_slow(),
                // The client has disconnected, or has received the error.
                _ => {}
            }
        });
    }
}

/// A connection to the control socket.
struct Client {
    input: BufReader<OwnedReadHalf>,
    output: OwnedWriteHalf,
}

impl Client {
    fn of(stream: UnixStream) -> Self {
        let (input, output) = stream.into_split();
        Self { input: BufReader::new(input), output }
    }

    /// Serves requests until the client disconnects.
    async fn serve(&mut self, slot: &Slot, service: &Service) -> Result<()> {
        let user = self.output.as_ref().peer_cred()?.uid();
        if user != geteuid().as_raw() && user != 0 {
            return self
                .refuse("only the user of the node and root may use its control socket")
                .await;
        }
        loop {
            let line = tokio::select! {
                biased;
                line = self.next_line() => line?,
                () = slot.evicted() => return self.refuse("too many clients; try again later").await,
            };
            let Some(line) = line else { return Ok(()) };
            if line.len() > LONGEST {
                return self.refuse("the request is too long").await;
            }
            let request = match serde_json::from_slice(&line) {
                Ok(request) => request,
                Err(error) => return self.refuse(&error.to_string()).await,
            };
            let kind = admission::kind(&request, line.len());
            drop(line);
            let work = async { slot.run(kind, pin!(answer(service, request))).await? };
            let answered = tokio::select! {
                answered = work => answered,
                gone = self.has_gone() => return gone,
            };
            match answered {
                Ok(Reply::Answer(answer)) => self.write(&answer).await?,
                Ok(Reply::Events) => return self.pass_on_events(service).await,
                Ok(Reply::List(prefix, mark)) => self.list(slot, service, &prefix, mark).await?,
                Ok(Reply::Watch(changes)) => return self.watch(service, *changes).await,
                Ok(Reply::Messages(messages)) => {
                    return self.pass_on_messages(service, *messages).await;
                }
                Ok(Reply::Replies(asked)) => self.pass_on_replies(slot, asked).await?,
                Err(error) => return self.refuse(&error.to_string()).await,
            }
            if kind != Kind::Immediate {
                slot.end_operation();
            }
        }
    }

    /// Returns when the client can no longer receive a response. A client that has closed only its
    /// writing half is still waiting for one.
    async fn has_gone(&self) -> Result<()> {
        loop {
            sleep(BETWEEN_CHECKS).await;
            if self.output.ready(Interest::WRITABLE).await?.is_write_closed() {
                return Ok(());
            }
        }
    }

    /// Reads the next request line. A line that exceeds `LONGEST` is returned incomplete. Returns
    /// `None` at the end of the input.
    async fn next_line(&mut self) -> Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        while !line.ends_with(b"\n") && line.len() <= LONGEST {
            let buffered = timeout(IDLE_TIMEOUT, self.input.fill_buf()).await??.len();
            if (&mut self.input).take(buffered as u64).read_until(b'\n', &mut line).await? == 0 {
                break;
            }
        }
        Ok((!line.is_empty()).then_some(line))
    }

    /// Streams events until the client disconnects or the node shuts down.
    async fn pass_on_events(&mut self, service: &Service) -> Result<()> {
        let mut events = service.cluster.observe();
        self.write(&Record::Listening).await?;
        while let Some(event) = self.while_open("events", events.next()).await? {
            let Some(event) = event else { return self.write(&Record::End(json!({}))).await };
            service.turn().await;
            match batch(&service.cluster, event, &mut events, Framing::LINES) {
                Ok(lines) => self.write_line(lines.as_bytes()).await?,
                Err(lost) => return self.write(&Answer::<Status>::Error(lost.to_string())).await,
            }
        }
        Ok(())
    }

    /// Waits for `next`, the next item of a streamed response. Returns `None` if the client ends
    /// the stream first, by closing its writing half or by sending more data. `request` names the
    /// stream in the error message.
    async fn while_open<T>(
        &mut self,
        request: &str,
        next: impl Future<Output = T>,
    ) -> Result<Option<T>> {
        let mut byte = [0];
        tokio::select! {
            next = next => Ok(Some(next)),
            read = self.input.read(&mut byte) => match read? {
                0 => Ok(None),
                _ => self.refuse(&format!("no request can follow `{request}`")).await.map(|()| None),
            },
        }
    }

    async fn refuse(&mut self, reason: &str) -> Result<()> {
        count_refused();
        self.write(&Answer::<Status>::Error(reason.into())).await
    }

    async fn write(&mut self, answer: &impl Serialize) -> Result<()> {
        let line = super::protocol::line(answer);
        self.write_line(line.as_bytes()).await
    }

    /// Writes a part of a long response. The client may pause for any time, as a pager does, unless
    /// other clients need its slot.
    async fn write_part(&mut self, slot: &Slot, text: &str) -> Result<()> {
        let mut rest = text.as_bytes();
        while !rest.is_empty() {
            match timeout(IDLE_TIMEOUT, self.output.write_buf(&mut rest)).await {
                Ok(written) => _ = written?,
                Err(elapsed) if slot.is_scarce() => return Err(elapsed.into()),
                Err(_paused) => {}
            }
        }
        Ok(())
    }

    async fn write_line(&mut self, mut line: &[u8]) -> Result<()> {
        while !line.is_empty() {
            timeout(IDLE_TIMEOUT, self.output.write_buf(&mut line)).await??;
        }
        Ok(())
    }
}

/// The response to a request: one line, or a stream.
enum Reply {
    Answer(Box<Answer<Status>>),
    Events,
    List(String, MapMark),
    Watch(Box<Changes>),
    Messages(Box<Deliveries>),
    Replies(RunningQuery),
}

async fn answer(service: &Service, request: Request) -> Result<Reply> {
    Ok(Reply::Answer(Box::new(match request {
        Request::Members(read) => {
            service.check_members(read.refuse_stale)?;
            Answer::Members(service.members())
        }
        Request::Status(_) => Answer::Status(service.status()),
        Request::Send(mut payload) => match payload.wanted.take() {
            Some(wanted) => Answer::Proven(service.send(payload.message()?, &wanted).await?),
            None => Answer::Sent(service.broadcast(payload.message()?).await?),
        },
        Request::Keys(read) => {
            let stale = service.check_members(read.refuse_stale)?;
            Answer::Keys(Keys::new(service.cluster.list_keys().await?, stale))
        }
        Request::Rotate(request) => {
            Answer::Rotation(rotate(&service.cluster, request).await?.into())
        }
        Request::Forget(request) => {
            let members = service.cluster.forget(&request.member)?;
            Answer::Forgotten(members.iter().map(|member| Member::new(member, None)).collect())
        }
        Request::ForgetFailed(request) => {
            let members =
                service.cluster.forget_failed(request.force).map_err(|error| match error {
                    ForgetError::Uncertain(_) => format!("{error} with --force"),
                    _ => error.to_string(),
                })?;
            Answer::Forgotten(members.iter().map(|member| Member::new(member, None)).collect())
        }
        Request::Get(request) => Answer::Value(service.get(&request).await?),
        Request::Put(request) => Answer::Written(service.put(request).await?),
        Request::Delete(request) => Answer::Written(service.delete(request).await?),
        Request::DeletePrefix(request) => Answer::Written(service.delete_prefix(&request).await?),
        Request::Import(request) => Answer::Written(service.import(request).await?),
        Request::Publish(request) => Answer::Published(service.publish(request).await?),
        Request::Stats(request) => Answer::Stats(service.stats(request).await?.into()),
        Request::Reachability(_) => {
            Answer::Reachability(service.reachability().await.map_err(advise_caller)?.into())
        }
        Request::Owners(request) => Answer::Owners(service.owners(request)?),
        Request::Tags(edit) => Answer::Tags(service.edit_tags(edit)?),
        Request::Gauges(edit) => Answer::Gauges(service.edit_gauges(edit)?),
        Request::Subscribe(request) => {
            return Ok(Reply::Messages(
                service.subscribe(&request, Framing::LINES).await.map_err(advise_caller)?.into(),
            ));
        }
        Request::Query(query) => return Ok(Reply::Replies(service.query(query).await?)),
        Request::Events(_) => return Ok(Reply::Events),
        Request::List(Prefix { prefix, refuse_stale, allow_stale }) => {
            return Ok(Reply::List(prefix, service.check_map(refuse_stale, allow_stale).await?));
        }
        Request::Watch(request) => {
            return Ok(Reply::Watch(service.watch(request, Framing::LINES).await?.into()));
        }
    })))
}

/// Takes one step of a key rotation. The errors name the flags of `rumormill keys rotate`.
async fn rotate(cluster: &Cluster, request: Rotate) -> Result<Rotation> {
    let mut rotation =
        cluster.rotate_key().without(request.without).without_failed(request.without_failed);
    if let Some(key) = request.key {
        let ring: KeyRing =
            key.0.parse().map_err(|error| format!("cannot use the next key: {error}"))?;
        rotation = rotation.key(ring.keys()[0].clone());
    } else if let Some(id) = request.to {
        rotation = rotation.key_id(id);
    }
    let cannot_store = "it has no --key-file in which it can store the next key; create the key with \
                        `rumormill keygen next.key`, and run `rumormill keys rotate next.key`";
    rotation.step().await.map_err(|error| match error {
        RotationError::Undecided(keys) => format!("{keys}; choose it with --to").into(),
        RotationError::CannotStore => cannot_store.into(),
        error => error.into(),
    })
}

#[cfg(test)]
mod tests {
    use rumormill_tokio::cluster::{MAX_MESSAGE, MemoryNetwork};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_reader_blocks_no_sender_and_learns_how_much_it_lost() -> Result<()> {
        let builder = Cluster::builder().network(&MemoryNetwork::new(1));
        let watched = builder.clone().join().await?;
        let sender = builder.seed(watched.address()).join().await?;
        assert_eq!(sender.send("all events of the join are over").await?.reach().have, 2);
        let mut events = watched.observe();
        for _ in 0..17 {
            assert_eq!(sender.send(vec![0; MAX_MESSAGE]).await?.reach().have, 2);
        }
        let first = events.next().await.expect("the node runs");
        assert_eq!(
            batch(&watched, first, &mut events, Framing::LINES).err().map(|it| it.0),
            Some(2)
        );
        Ok(())
    }

    /// The paused clock advances whenever the runtime is idle.
    #[tokio::test(start_paused = true)]
    async fn a_client_that_pauses_within_a_request_is_cut_off() -> Result<()> {
        let cluster = Cluster::builder().start().await?;
        let service = Service::new(&cluster);
        let (mut silent, client) = UnixStream::pair()?;
        silent.write_all(b"{\"members\"").await?;
        let served = Client::of(client).serve(&Slots::new(GRACE).acquire().await, &service).await;
        assert!(served.is_err_and(|error| error.is::<Elapsed>()));
        Ok(())
    }

    /// Sends a request on a new connection, and waits for the beginning of a successful response.
    async fn begin(
        slots: &Slots,
        service: &Service,
        request: &str,
    ) -> Result<(UnixStream, JoinHandle<Result<()>>)> {
        let (mut client, stream) = UnixStream::pair()?;
        client.write_all(format!("{request}\n").as_bytes()).await?;
        // The paused clock must not skip to the idle timeout before the request is noticed.
        stream.ready(Interest::READABLE).await?;
        let (slot, service) = (slots.acquire().await, service.clone());
        let served = tokio::spawn(async move { Client::of(stream).serve(&slot, &service).await });
        let mut beginning = [0; 8];
        client.read_exact(&mut beginning).await?;
        assert_ne!(&beginning, br#"{"error""#, "{request}");
        Ok((client, served))
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_list_gives_way_when_slots_are_scarce() -> Result<()> {
        let cluster = Cluster::builder().network(&MemoryNetwork::new(1)).join().await?;
        cluster.map().put("a", vec![0xff; MAX_MESSAGE]).await?;
        let (slots, service) = (Slots::with_connections(GRACE, 5), Service::new(&cluster));
        let mut stalled = Vec::new();
        for cut_off in [0, 0, 0, 1] {
            stalled.push(begin(&slots, &service, r#"{"list":{"prefix":""}}"#).await?);
            sleep(IDLE_TIMEOUT * 3).await;
            assert_eq!(stalled.iter().filter(|(_, served)| served.is_finished()).count(), cut_off);
        }
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn a_renewal_needs_no_slot() -> Result<()> {
        let cluster = Cluster::builder().network(&MemoryNetwork::new(1)).join().await?;
        let (slots, service) = (Slots::with_connections(GRACE, 0), Service::new(&cluster));
        begin(&slots, &service, r#"{"put":{"key":"a","text":"up","ttl_ms":600000}}"#).await?;
        assert_eq!(cluster.map().get("a"), Some("up".into()));
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_is_cut_off() -> Result<()> {
        let (_unread, client) = UnixStream::pair()?;
        let mut client = Client::of(client);
        let long = vec![b'x'; 4 << 20];
        assert!(client.write_line(&long).await.is_err_and(|error| error.is::<Elapsed>()));
        Ok(())
    }
}
