//! Clusters over TCP, on the loopback.

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_tokio::Key;
use rumormill_tokio::cluster::testing::Link;
use rumormill_tokio::cluster::{
    All, Cluster, ClusterBuilder, Endpoint, Event, MemoryNetwork, Transport,
};

use crate::support::*;

fn tcp() -> ClusterBuilder {
    Cluster::builder().transport(Transport::Tcp).join_timeout(secs(120))
}

async fn members_and_a_client_work(node: ClusterBuilder, max_datagram: usize) -> Result {
    let member = node.clone().max_datagram(max_datagram);
    let one = member.clone().join().await?;
    let two = member.seed(one.address()).join().await?;
    let (mut events, long) = (one.events(), vec![7; 300_000]);

    let write = two.map().put("key", long.clone()).confirmed_by(All).timeout(secs(120));
    assert_eq!(write.await?.reach().have, 2);
    assert!(one.map().get("key").is_some_and(|it| it == long));
    assert!(one.connections().is_some_and(|it| it.incoming > 0 && it.outgoing == 1));

    let client = node.config(config(|it| it.client = true)).seed(two.address()).join().await?;
    assert_eq!(client.config().max_datagram, max_datagram);
    assert_eq!(client.send(long.clone()).timeout(secs(120)).await?.reach().have, 2);
    assert!(message(&mut events).await.1 == long);

    two.leave().await?;
    find(&mut events, |it| matches!(it, Event::Left(_)).then_some(())).await;
    client.leave().await?;
    until(|| one.connections().is_some_and(|it| it.incoming + it.outgoing == 0)).await;
    Ok(())
}

#[tokio::test]
async fn tcp_works_without_a_key() -> Result {
    members_and_a_client_work(tcp(), 16_000).await
}

#[tokio::test]
async fn tcp_works_with_a_key_and_short_datagrams() -> Result {
    members_and_a_client_work(tcp().keys(Key::generate()), 1200).await
}

#[tokio::test]
async fn a_seed_that_does_not_listen_suggests_another_transport() -> Result {
    let seed = tokio::net::TcpSocket::new_v4()?;
    seed.bind("127.0.0.1:0".parse()?)?;
    let joined = tcp().seed(seed.local_addr()?).join_timeout(secs(4)).join().await;
    let error = joined.expect_err("nobody answers").to_string();
    assert!(error.contains("key and transport (the connection to 127.0.0.1:"), "{error}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_default_of_max_datagram_stays_within_a_memory_limit() -> Result {
    for (limit, given, expected) in [
        (None, 1200, 16_000),
        (Some(256_000), 1200, 2560),
        (Some(9 << 20), 1200, 16_000),
        (None, 900, 900),
    ] {
        let config = config(|it| (it.memory_limit, it.max_datagram) = (limit, given));
        let node = tcp().config(config.clone()).network(&MemoryNetwork::new(1)).start().await?;
        assert_eq!(node.config().max_datagram, expected);
        assert_eq!(
            node.config().streams(),
            config.streams(),
            "the limits of broadcast are those of UDP"
        );
    }
    Ok(())
}

/// A datagram of the full length would occupy the slow link for a second.
#[tokio::test(start_paused = true)]
async fn datagrams_are_long_only_on_a_fast_link() -> Result {
    for (bits_per_second, writes, expected) in
        [(128_000, 1, 500..2000), (1 << 30, 10, 8000..16_000)]
    {
        let network = MemoryNetwork::new(1);
        let one = tcp().network(&network).join().await?;
        let two = tcp().network(&network).seed(one.address()).join().await?;
        until(|| one.members().len() == 2).await;
        network.set_link(one.address(), Link::default().rate(bits_per_second).queue(secs(5)));
        for round in 0..writes {
            let write = one.map().put("key", vec![round; 300_000]).confirmed_by(All);
            assert_eq!(write.timeout(secs(120)).await?.reach().have, 2);
        }
        assert!(two.map().get("key").is_some());
        let mean = network.bytes_sent(one.address()) / one.metrics().counters.outgoing.sent;
        assert!(expected.contains(&mean), "{mean} bytes at {bits_per_second} bit/s");
    }
    Ok(())
}

#[test]
fn data_is_marked_as_paced_and_probes_are_not() -> Result {
    let ids = [1, 2].map(|it| SocketPeer::new(([192, 0, 2, it], 1).into(), Epoch(1)));
    let start = |it: usize| {
        Endpoint::builder().seeds([ids[0].address()]).start(ids[it], &[it as u8; 32], secs(0))
    };
    let (mut nodes, mut sent) = ([start(0)?, start(1)?], Vec::new());
    for now in (0..2000).map(|it| it * secs(1) / 100) {
        if now == secs(15) {
            nodes[0].broadcast(now, vec![7; 100_000])?;
        }
        for from in [0, 1] {
            let [sender, receiver] = nodes.get_disjoint_mut([from, 1 - from])?;
            sender.handle_timeout(now);
            while let Some(it) = sender.poll_transmit(1) {
                sent.push((now.as_secs(), it.is_paced, it.contents.len()));
                receiver.handle_datagram(now, ids[from].address(), &mut it.contents.to_vec());
            }
        }
    }
    let bytes = |second, is_paced| {
        sent.iter().filter(|it| (it.0, it.1) == (second, is_paced)).map(|it| it.2).sum::<usize>()
    };
    assert!(bytes(14, false) > 0 && bytes(14, true) == 0, "{sent:?}");
    assert!(bytes(15, false) < 5000 && bytes(15, true) > 100_000, "{sent:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_client_copies_a_list_that_would_fit_into_one_long_datagram() -> Result {
    let (node, mut members) = (tcp().network(&MemoryNetwork::new(1)), Vec::<Cluster>::new());
    for _ in 0..40 {
        let seed = members.first().map(Cluster::address);
        members.push(node.clone().seeds(seed).join().await?);
    }
    until(|| members.iter().all(|it| it.members().len() == 40)).await;
    let client =
        node.config(config(|it| it.client = true)).seed(members[0].address()).join().await?;
    assert_eq!(client.send("hello").await?.reach().of, 40);
    Ok(())
}
