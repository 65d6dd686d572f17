use std::io::ErrorKind;

use proptest::collection::vec;
use proptest::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex, join, split};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};

use super::connection::{Connection, read_preface, write_preface};
use super::format::{Preface, Role};
use super::one_way::Failures;
use super::outbox::Outbox;
use super::reader::{Observed, Progress, ReadAhead};
use super::security::Secured;
use super::*;

const LONG: Duration = Duration::from_secs(300);

fn loopback(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

/// Binds a transport whose connections time out after 30 seconds.
fn bind(is_client: bool) -> Tcp {
    let mut config = Config::default();
    config.client = is_client;
    config.probe_interval = Some(LONG);
    Tcp::bind(loopback(0), loopback, &config, Security::Plain).expect("a port is free")
}

async fn receive(tcp: &mut Tcp) -> (SocketAddr, Vec<u8>) {
    loop {
        timeout(LONG, tcp.readable()).await.expect("a datagram arrives");
        if let Ok((source, datagram)) = tcp.try_receive() {
            return (source, datagram.to_vec());
        }
    }
}

fn observe(stream: DuplexStream) -> (Secured, Arc<Progress>) {
    let ((reader, writer), progress) = (split(stream), Arc::default());
    (Secured::plain(Box::new(join(Observed::new(reader, &progress), writer))), progress)
}

proptest! {
    #[test]
    fn a_preface_is_refused_or_reads_back(role in 0..4_u8, mut bytes: [u8; Preface::LENGTH]) {
        bytes[0] = role;
        let preface = Preface::decode(bytes);
        prop_assert_eq!(preface.map(Preface::encode), (role < 2).then(|| [&format::MAGIC, &bytes[..]].concat()));
    }

    #[test]
    fn a_cut_stream_yields_its_whole_datagrams(sent in vec(vec(any::<u8>(), 0..300), 0..8), cut in 0..1500_usize) {
        let (mut bytes, mut whole) = (Vec::new(), 0);
        for datagram in &sent {
            format::append(&mut bytes, datagram);
            whole += usize::from(bytes.len() <= cut);
        }
        bytes.truncate(cut);
        let read = Vec::from_iter(format::datagrams(&bytes, 0).map(|it| bytes[it].to_vec()));
        prop_assert_eq!(&read[..], &sent[..whole]);
    }
}

#[tokio::test]
async fn a_probe_overtakes_bulk_data_which_keeps_its_order() {
    let (mut one, mut two) = (bind(false), bind(false));
    let bulk = [16_000, 1, 65_535, 40_000, 7, 40_000]
        .map(|it| Vec::from_iter((0..it).map(|at| (at % 251) as u8)));
    bulk.iter().for_each(|it| assert_eq!(one.send(two.address(), it, true), Ok(())));
    assert_eq!(one.send(two.address(), b"probe", false), Ok(()));
    for expected in [b"probe".to_vec()].into_iter().chain(bulk) {
        assert!(receive(&mut two).await == (one.address(), expected));
    }
}

#[tokio::test]
async fn both_queues_are_bounded_and_stalled_peers_leave_capacity_for_others() -> io::Result<()> {
    let (mut one, mut two, mut stalled) = (bind(false), bind(false), Vec::new());
    let mut fill = |to, is_paced| {
        (0..999).take_while(|_| one.send(to, &[7; 16_000], is_paced).is_ok()).count()
    };
    for _ in 0..40 {
        let peer = std::net::TcpListener::bind(loopback(0))?;
        stalled.push(([true, false].map(|it| fill(peer.local_addr().expect("bound"), it)), peer));
    }
    assert_eq!([stalled[0].0, stalled[39].0], [[61, 9], [5, 9]]);
    assert_eq!(one.send(two.address(), b"data", true), Ok(()));
    assert_eq!(receive(&mut two).await.1, b"data");
    Ok(())
}

#[tokio::test]
async fn addresses_that_have_not_answered_crowd_out_no_member() {
    let (mut one, two) = (bind(false), bind(false));
    assert_eq!(one.send(two.address(), b"first", false), Ok(()));
    while one.monitor().connections().outgoing == 0 {
        sleep(Duration::from_millis(10)).await;
    }
    // The test ends before any of these addresses is dialled.
    for number in 0..MEMBERS as u32 + 9 {
        let nowhere = (std::net::Ipv4Addr::from_bits(127 << 24 | number), 0).into();
        assert_eq!(one.send(nowhere, b"lost", false), Ok(()));
    }
    let Connections { rejected, dropped_datagrams, .. } = one.monitor().connections();
    assert_eq!((rejected, dropped_datagrams), (0, 10));
}

#[tokio::test]
async fn the_answer_to_a_claimed_address_goes_to_that_address() -> io::Result<()> {
    let (mut one, mut owner) = (bind(false), bind(false));
    let mut bytes = Preface { role: Role::Dialler, address: owner.address() }.encode();
    format::append(&mut bytes, b"question");
    let mut claimant = TcpStream::connect(one.address()).await?;
    claimant.write_all(&bytes).await?;
    let source = receive(&mut one).await.0;
    assert_eq!(one.send(source, b"answer", false), Ok(()));
    assert_eq!(receive(&mut owner).await, (one.address(), b"answer".into()));
    Ok(())
}

#[tokio::test]
async fn connections_take_turns_at_a_full_inbox() -> io::Result<()> {
    let (mut node, busy, quiet) = (bind(false), bind(false), bind(false));
    let preface = |peer: &Tcp| Preface { role: Role::Dialler, address: peer.address() }.encode();

    // A datagram of the maximum size fills a batch.
    let (mut flood, mut batch) = (TcpStream::connect(node.address()).await?, Vec::new());
    format::append(&mut batch, &vec![7; u16::MAX.into()]);
    flood.write_all(&preface(&busy)).await?;
    tokio::spawn(async move { while flood.write_all(&batch).await.is_ok() {} });
    let filling = async {
        while node.context.inbox.capacity() > 0 {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(LONG, filling).await?;

    let (mut stream, mut bytes) = (TcpStream::connect(node.address()).await?, preface(&quiet));
    format::append(&mut bytes, b"probe");
    stream.write_all(&bytes).await?;
    read_preface(&mut stream, Role::Listener).await?;
    let mut ahead = 0;
    while receive(&mut node).await.1 != b"probe" {
        ahead += 1;
        assert!(ahead < 10 * INBOX, "the quiet connection gets no turn");
    }
    Ok(())
}

#[tokio::test]
async fn a_client_is_answered_on_its_own_connection() {
    let (mut member, mut client) = (bind(false), bind(true));
    assert_eq!(client.send(member.address(), b"question", false), Ok(()));
    let source = receive(&mut member).await.0;
    assert_eq!(source, client.advertised());
    assert_eq!(
        member.send(bind(true).advertised(), b"for another", false),
        Err(SendFailure::UNREACHABLE)
    );
    assert_eq!(member.send(source, b"answer", false), Ok(()));
    assert_eq!(receive(&mut client).await, (member.address(), b"answer".into()));
    assert_eq!(
        member.monitor().connections(),
        Connections { incoming: 1, ..Connections::default() }
    );
}

#[tokio::test]
async fn a_closed_connection_is_replaced_on_demand() -> io::Result<()> {
    let (mut one, peer) = (bind(false), TcpListener::bind(loopback(0)).await?);
    for datagram in [1, 2] {
        assert_eq!(one.send(peer.local_addr()?, &[datagram], false), Ok(()));
        let mut stream = peer.accept().await?.0;
        assert_eq!(read_preface(&mut stream, Role::Dialler).await?, one.address());
        assert_eq!((stream.read_u16().await?, stream.read_u8().await?), (1, datagram));
        write_preface(&mut stream, Role::Listener, loopback(1)).await?;
        stream.shutdown().await?;
        stream.read_to_end(&mut Vec::new()).await?;
    }
    Ok(())
}

#[tokio::test]
async fn another_protocol_is_named() {
    let error = read_preface(&mut &b"HTTP/1.1 400"[..], Role::Listener)
        .await
        .expect_err("it is no preface");
    assert!(error.to_string().contains("another protocol"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn on_a_slow_link_a_probe_waits_behind_one_datagram() -> io::Result<()> {
    let ((near, mut far), outbox) = (duplex(64), Arc::<Outbox>::default());
    let (writing, pool) = (Arc::clone(&outbox), Arc::default());
    (0..20).for_each(|_| assert!(outbox.push_bulk(&[7; 16_000], &pool)));
    tokio::spawn(async move { writer::run(&writing, near).await });
    for _ in 0..20 {
        assert_eq!(far.read_u16().await?, 16_000);
        outbox.push_urgent(&[9]);
        sleep(Duration::from_millis(50)).await;
        far.read_exact(&mut [0; 16_000]).await?;
        assert_eq!((far.read_u16().await?, far.read_u8().await?), (1, 9));
    }
    Ok(())
}

#[tokio::test]
async fn reading_ahead_holds_a_buffer_only_for_unread_bytes() -> io::Result<()> {
    let ((near, mut far), pool) = (duplex(64), Arc::default());
    let mut reader = ReadAhead::new(near, &pool);
    far.write_all(&[1, 2]).await?;
    assert_eq!((reader.read_u8().await?, pool.counts()), (1, (1, 0)));
    assert_eq!((reader.read_u8().await?, pool.counts()), (2, (0, 1)));
    assert!(timeout(Duration::ZERO, reader.read_u8()).await.is_err());
    assert_eq!(pool.counts(), (0, 1));
    drop(far);
    assert_eq!(reader.read(&mut [0]).await?, 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn after_a_burst_the_pool_keeps_only_the_buffers_that_are_needed() {
    let tcp = bind(true);
    let pool = &tcp.context.pool;
    for (needed, kept) in [(100, 64), (3, 3), (0, 0)] {
        for _ in 0..11 {
            drop(Vec::from_iter((0..needed).map(|_| pool.take())));
            sleep(Duration::from_secs(1)).await;
        }
        assert_eq!(pool.counts(), (0, kept));
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_table_replaces_only_superseded_connections() {
    let table = Admitted::new(5);
    let admit = |port| table.admit(loopback(port), Arc::default());
    let entries = [1, 2, 2, 3, 3].map(|port| admit(port).expect("a slot is free"));
    for index in [0, 1, 2, 4, 3] {
        entries[index].progress.record();
        sleep(Duration::from_secs(1)).await;
    }
    for (port, replaced) in [(3, 4), (4, 1), (5, 3), (1, 0)] {
        assert!(admit(port).is_some());
        assert!(timeout(LONG, entries[replaced].replaced.notified()).await.is_ok(), "{port}");
    }
    assert!(admit(6).is_none());
    table.remove(&entries[2]);
    assert!(admit(6).is_some());
}

#[test]
fn only_a_peer_that_keeps_sending_counts_as_unreachable() {
    let start = Instant::now();
    let verdicts = |heard: [u32; 4]| {
        let mut failures = Failures::default();
        heard.map(|it| failures.record(Some(start + it * LONG)))
    };
    assert_eq!(verdicts([1, 1, 1, 2]), [false; 4], "a partition heals");
    assert_eq!(verdicts([1, 2, 3, 3]), [false, false, true, false]);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_nobody_dials_names_its_own_address() {
    for (is_client, is_dialled) in [(false, false), (false, true), (true, false)] {
        let tcp = bind(is_client);
        if is_dialled {
            tcp.context.members.admit(loopback(1), Arc::default());
        }
        let _endless =
            timeout(LONG, one_way::expect_incoming(&tcp.context, loopback(1), || true)).await;
        let failure = tcp.monitor().latest_failure().unwrap_or_default();
        let is_named = failure.contains(&format!("connects back to {}", tcp.advertised()));
        assert_eq!(is_named, !is_client && !is_dialled, "{failure}");
    }
}

/// Runs both ends of a connection through a proxy that forwards ten bytes a second for five minutes, and then nothing.
/// Returns how many seconds after that the dialler and the listener give up.
async fn seconds_after_stall(datagram: Option<&[u8]>) -> [u64; 2] {
    let (tcp, [out, back], stall) = (bind(true), <[Outbox; 2]>::default(), Instant::now() + LONG);
    let ((dialled, near), (mut accepted, far)) = (duplex(64), duplex(64));
    tokio::spawn(async move {
        let ((mut from_near, mut to_near), (mut from_far, mut to_far)) = (split(near), split(far));
        let trickling = async {
            while let Ok(byte) = from_near.read_u8().await
                && to_far.write_u8(byte).await.is_ok()
            {
                sleep(Duration::from_millis(100)).await;
            }
        };
        let forwarding =
            async { tokio::join!(trickling, tokio::io::copy(&mut from_far, &mut to_near)) };
        let _stalls = timeout(LONG, forwarding).await;
        sleep(LONG).await;
    });
    let seconds = |result: io::Result<()>| {
        assert_eq!(result.map_err(|it| it.kind()), Err(ErrorKind::TimedOut));
        Instant::now().checked_duration_since(stall).expect("it lasts until the stall").as_secs()
    };
    let dialler = async {
        let (dialled, progress) = observe(dialled);
        let connection = Connection::new(&tcp.context, &out, &progress);
        out.push_urgent(b"hello");
        let sending = async {
            loop {
                datagram.inspect(|it| _ = out.push_urgent(it));
                sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::select! {
            result = connection.run_dialled(dialled, drop) => seconds(result),
            never = sending => never,
        }
    };
    let listener = async {
        write_preface(&mut accepted, Role::Listener, loopback(1)).await.expect("it is open");
        read_preface(&mut accepted, Role::Dialler).await.expect("it is open");
        let (accepted, progress) = observe(accepted);
        seconds(
            Connection::new(&tcp.context, &back, &progress)
                .run_accepted(accepted, loopback(2))
                .await,
        )
    };
    tokio::join!(dialler, listener).into()
}

#[tokio::test(start_paused = true)]
async fn a_slow_connection_lasts_until_it_stalls() {
    let seconds = seconds_after_stall(Some(&[7; 16_000])).await;
    assert!(matches!(seconds, [29..=32, 119..=121]), "{seconds:?}");
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_lasts_until_it_is_half_open() {
    let seconds = seconds_after_stall(None).await;
    assert!(matches!(seconds, [29..=75, 74..=121]), "{seconds:?}");
}

#[cfg(all(feature = "tls", unix))]
#[tokio::test(start_paused = true)]
async fn only_the_first_answer_over_tls_may_take_as_long_as_a_handshake()
-> Result<(), Box<dyn std::error::Error>> {
    use crate::net::tls::{Tls, TlsConfig, certificates};

    let folder = certificates()?;
    let [certificate, key, ca] = ["a.crt", "a.key", "ca.crt"].map(|it| folder.path().join(it));
    let tls = Security::Tls(Tls::load(TlsConfig::new(certificate, key, ca, "a"))?);
    for (security, answers, seconds) in
        [(Security::Plain, false, 3), (tls.clone(), false, 15), (tls, true, 45 + 3)]
    {
        let tcp = Tcp::bind(loopback(0), loopback, &Config::default(), security)?;
        let ((near, mut far), outbox, start) = (duplex(64), Outbox::default(), Instant::now());
        if answers {
            write_preface(&mut far, Role::Listener, loopback(1)).await?;
            far.write_all(&[0; format::HEADER]).await?;
        }
        let (near, progress) = observe(near);
        // The bytes of a handshake.
        progress.record();
        let connection = Connection::new(&tcp.context, &outbox, &progress);
        let result = connection.run_dialled(near, drop).await;
        assert_eq!(result.map_err(|it| it.kind()), Err(ErrorKind::TimedOut));
        assert_eq!(start.elapsed().as_secs(), seconds);
    }
    Ok(())
}
