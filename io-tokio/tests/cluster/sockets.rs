//! Nodes on sockets that the application supplies. The sockets are channels, so time is simulated.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_tokio::Key;
use rumormill_tokio::cluster::Outcome::Met;
use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, DatagramSocket, Event, JoinError, SendError, Transport, Warning,
};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

type Outcome = Result<(), Box<dyn Error>>;
type Datagram = (Vec<u8>, SocketAddr);

const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Debug, Default)]
enum Fault {
    #[default]
    None,
    /// Every call fails.
    Closed,
    /// `readable` ends at once, and `try_receive` fails.
    Unreadable,
    /// `readable` ends at once, although nothing arrives.
    Restless,
    /// `try_receive` claims more bytes than the buffer has.
    Overrun,
    /// `try_receive` keeps returning a length of 0, as a stream does at its end.
    Ended,
    /// `try_receive` keeps reporting a reset, as a broken tunnel may.
    Reset,
    /// Each datagram is refused with this error, since its recipient has crashed.
    Refused(ErrorKind),
    /// As `Refused`, but the next `try_receive` reports the error, as on Windows.
    Bounced(ErrorKind),
}

/// Connects the sockets. Only the socket with port 2 has the fault.
#[derive(Default)]
struct Hub {
    queues: Mutex<BTreeMap<SocketAddr, mpsc::Sender<Datagram>>>,
    fault: Mutex<Fault>,
    /// The calls of the faulty socket's `readable`.
    wake_ups: AtomicU64,
    longest: AtomicU64,
}

struct Socket {
    hub: Arc<Hub>,
    address: SocketAddr,
    incoming: mpsc::Receiver<Datagram>,
    next: Option<Datagram>,
    bounced: Option<ErrorKind>,
}

impl Hub {
    /// A builder whose socket can queue 32 datagrams.
    fn node(self: &Arc<Self>, port: u16) -> ClusterBuilder {
        let address = SocketAddr::from(([192, 0, 2, 1], port));
        let (sender, incoming) = mpsc::channel(32);
        self.queues.lock().expect("no panic").insert(address, sender);
        let socket = Socket { hub: Arc::clone(self), address, incoming, next: None, bounced: None };
        Cluster::builder().socket(socket).seed("192.0.2.1:1").keys(Key::from_bytes([7; 32]))
    }

    async fn pair(self: &Arc<Self>) -> Result<[Cluster; 2], JoinError> {
        Ok([self.node(1).join().await?, self.node(2).join().await?])
    }

    fn set(&self, fault: Fault) {
        *self.fault.lock().expect("no panic") = fault;
    }
}

impl Socket {
    fn fault(&self) -> Fault {
        if self.address.port() == 2 {
            *self.hub.fault.lock().expect("no panic")
        } else {
            Fault::None
        }
    }
}

impl DatagramSocket for Socket {
    fn local_address(&self) -> SocketAddr {
        self.address
    }

    async fn readable(&mut self) -> io::Result<()> {
        self.hub.wake_ups.fetch_add((self.fault() != Fault::None).into(), Relaxed);
        match self.fault() {
            Fault::Closed => return Err(ErrorKind::BrokenPipe.into()),
            Fault::None if self.next.is_none() => self.next = self.incoming.recv().await,
            _ => {}
        }
        Ok(())
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        if let Some(kind) = self.bounced.take() {
            return Err(kind.into());
        }
        let next = self.next.take().or_else(|| self.incoming.try_recv().ok());
        match (self.fault(), next) {
            (Fault::Closed | Fault::Unreadable, _) => Err(ErrorKind::BrokenPipe.into()),
            (Fault::Overrun, _) => Ok((usize::MAX, self.address)),
            (Fault::Ended, _) => Ok((0, self.address)),
            (Fault::Reset, _) => Err(ErrorKind::ConnectionReset.into()),
            (Fault::None, Some((datagram, source))) => {
                buffer[..datagram.len()].copy_from_slice(&datagram);
                Ok((datagram.len(), source))
            }
            _ => Err(ErrorKind::WouldBlock.into()),
        }
    }

    fn try_send(&mut self, datagram: &[u8], to: SocketAddr) -> io::Result<()> {
        match self.fault() {
            Fault::Closed => return Err(ErrorKind::BrokenPipe.into()),
            Fault::Refused(kind) => return Err(kind.into()),
            Fault::Bounced(kind) => self.bounced = Some(kind),
            _ => {}
        }
        self.hub.longest.fetch_max(datagram.len() as u64, Relaxed);
        let queues = self.hub.queues.lock().expect("no panic");
        let queue = queues.get(&to).ok_or(ErrorKind::HostUnreachable)?;
        queue.try_send((datagram.to_vec(), self.address)).or(Err(ErrorKind::WouldBlock.into()))
    }
}

/// The warnings about its socket that a node reports within this time.
async fn warnings(node: &Cluster, time: Duration) -> usize {
    let mut events = node.observe();
    let mut count = 0;
    let counting = async {
        while let Some(event) = events.next().await {
            count += usize::from(matches!(event, Event::Warning(Warning::SocketFailed(_))));
        }
    };
    timeout(time, counting).await.expect_err("the node keeps running");
    count
}

#[tokio::test(start_paused = true)]
async fn encrypted_services_work_on_a_socket_with_a_short_queue() -> Outcome {
    let hub = Arc::<Hub>::default();
    let [a, b] = hub.pair().await?;
    b.map().put("large", vec![7; 1_000_000]).await?;
    assert!(matches!(b.send(vec![7; 1_000_000]).await?, Met(_)));
    assert!(a.reachability().await?.is_healthy() && a.is_encrypted());
    assert_eq!(a.map().get("large").map(|it| it.len()), Some(1_000_000));
    assert!(b.metrics().counters.outgoing.failures.no_room > 0);
    let longest = hub.longest.load(Relaxed);
    assert!((1150..=1200 + 32).contains(&longest), "{longest}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_failing_socket_is_reported_without_spinning_and_can_recover() -> Outcome {
    use Fault::{Closed, Ended, Overrun, Reset, Restless, Unreadable};
    for fault in [Closed, Unreadable, Overrun, Ended, Reset, Restless] {
        let hub = Arc::<Hub>::default();
        let [_a, b] = hub.pair().await?;
        hub.set(fault);
        let fails = fault != Restless;
        assert_eq!(warnings(&b, 90 * SECOND).await, if fails { 2 } else { 0 }, "{fault:?}");
        assert_eq!(b.metrics().counters.incoming.failures > 0, fails, "{fault:?}");
        assert!(b.readiness().is_err() && hub.wake_ups.load(Relaxed) < 90 * 51, "{fault:?}");

        hub.set(Fault::None);
        sleep(30 * SECOND).await;
        assert!(matches!(b.send("back").await?, Met(_)), "{fault:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_crashed_peer_is_no_failure_of_the_socket() -> Outcome {
    use ErrorKind::{ConnectionRefused, ConnectionReset, HostUnreachable, NotFound};
    for kind in [ConnectionRefused, ConnectionReset, NotFound, HostUnreachable] {
        for fault in [Fault::Refused(kind), Fault::Bounced(kind)] {
            let hub = Arc::<Hub>::default();
            let [a, b] = hub.pair().await?;
            a.abort().await;
            hub.set(fault);
            assert_eq!(warnings(&b, 30 * SECOND).await, 0, "{fault:?}");
            assert!(b.member(a.id()).is_some_and(|it| !it.is_live()), "{fault:?}");

            let counters = b.metrics().counters;
            assert_eq!(counters.outgoing.failures.unreachable > 0, fault == Fault::Refused(kind));
            assert_eq!((counters.outgoing.failures.other, counters.incoming.failures), (0, 0));
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_cannot_join_names_the_fault_of_its_socket() {
    let hub = Arc::<Hub>::default();
    assert!(matches!(hub.node(0).join().await, Err(JoinError::SocketWithoutPort)));
    hub.set(Fault::Closed);
    let error = hub.node(2).join().await.expect_err("its socket is closed").to_string();
    assert!(error.contains("the supplied socket has failed: broken pipe"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_builder_lends_its_socket_to_one_node_at_a_time() -> Outcome {
    let hub = Arc::<Hub>::default();
    let builder = hub.node(1).bind("127.0.0.1:9");
    let first = builder.clone().start().await?;
    assert_eq!(first.address().to_string(), "192.0.2.1:1");
    assert!(matches!(builder.clone().start().await, Err(JoinError::SocketInUse)));
    first.abort().await;
    assert!(matches!(
        builder.clone().transport(Transport::Tcp).start().await,
        Err(JoinError::SocketWithTcp)
    ));
    builder.start().await?.abort().await;
    assert_eq!(Arc::strong_count(&hub), 1, "the socket is dropped");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_broadcast_that_must_not_wait_returns_its_message() -> Outcome {
    let hub = Arc::<Hub>::default();
    let a = hub.node(1).skip_lagging().join().await?;
    let b = hub.node(2).join().await?;
    assert!(a.config().skip_lagging && b.members().iter().all(|it| it.is_described()));
    let attempts = (0..100_u8).map(|number| (number, a.try_broadcast(vec![number; 100_000])));
    let (number, unsent) =
        attempts.filter_map(|(number, it)| Some((number, it.err()?))).next().ok_or("all fit")?;
    assert_eq!((unsent.reason, unsent.payload[0]), (SendError::Blocked, number));
    sleep(20 * SECOND).await;
    assert_eq!(b.metrics().delivered, u64::from(number));
    assert_eq!(a.try_broadcast(unsent.payload)?, u64::from(number));
    Ok(())
}
