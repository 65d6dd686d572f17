//! Invalid configurations, and addresses that cannot be bound.

use std::net::SocketAddr;
use std::time::Duration;

use rumormill_contract::{Epoch, Neighborhood, Node, SocketPeer};
use rumormill_protocols::driver::{MAX_DATAGRAM, MIN_DATAGRAM};
use rumormill_tokio::driver::{Bound, Config};
use rumormill_tokio::{Key, KeyRing, SpawnError, epoch_now};
use tokio::time::sleep;

use crate::parrot::Parrot;
use crate::support::{EPOCH, config, lonely_gossip, member, parrot, soon, start};

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

async fn refusal(config: Config) -> SpawnError {
    match Bound::bind(config).await {
        Ok(bound) => panic!("{} was bound", bound.peer()),
        Err(error) => error,
    }
}

#[tokio::test]
async fn an_invalid_configuration_is_refused() {
    for given in [0, MIN_DATAGRAM - 1, MAX_DATAGRAM + 1] {
        let error = refusal(Config { max_datagram: given, ..config() }).await;
        assert!(matches!(error, SpawnError::MaxDatagram { given: named } if named == given));
    }
    let error = refusal(Config { epoch: Epoch::UNKNOWN, ..config() }).await;
    assert!(matches!(error, SpawnError::Epoch));
    let error = refusal(Config { tick: Duration::ZERO, ..config() }).await;
    assert!(matches!(error, SpawnError::Tick));
}

#[tokio::test]
async fn an_error_names_the_address_that_cannot_be_bound_and_the_fix() {
    let node = parrot(config(), &[]).await;
    let bind = node.peer().address();
    let error = refusal(Config { bind, ..config() }).await;
    assert!(matches!(error, SpawnError::InUse { address } if address == bind));
    assert!(error.to_string().contains("choose another port"));

    let bind = address("192.0.2.1:0");
    let error = refusal(Config { bind, ..config() }).await;
    assert!(matches!(error, SpawnError::NotHere { address } if address == bind));
}

#[tokio::test]
async fn a_node_that_listens_on_all_addresses_must_advertise_one() {
    let everywhere = Config { bind: address("0.0.0.0:0"), ..config() };
    let error = refusal(everywhere.clone()).await;
    assert!(matches!(error, SpawnError::NothingToAdvertise { .. }));

    let advertise = Some(address("192.0.2.1:7000"));
    let bound = Bound::bind(Config { advertise, ..everywhere }).await.expect("it binds");
    assert_eq!(bound.peer(), SocketPeer::new(address("192.0.2.1:7000"), EPOCH));
}

#[tokio::test]
async fn a_node_that_other_hosts_can_reach_needs_keys_or_must_be_insecure() {
    let advertise = Some(address("127.0.0.1:7000"));
    let spawn = async |insecure, keys: Option<KeyRing>| {
        let config = Config { bind: address("0.0.0.0:0"), advertise, insecure, ..config() };
        let bound = Bound::bind(config).await?.with_keys(keys)?;
        let node = lonely_gossip(bound.peer());
        bound.spawn(node).map(drop)
    };
    assert!(matches!(spawn(false, None).await, Err(SpawnError::NoKey { .. })));
    assert!(spawn(true, None).await.is_ok());
    assert!(spawn(false, Some(KeyRing::new(Key::generate()))).await.is_ok());
}

/// The node's answers come from the address that its host prefers.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs the address 127.0.0.2")]
async fn a_node_on_all_addresses_is_reached_by_each_of_them() {
    let free = std::net::UdpSocket::bind("0.0.0.0:0").and_then(|socket| socket.local_addr());
    let bind = free.expect("a free port");
    let advertise = Some(([127, 0, 0, 1], bind.port()).into());
    let node = |config, seed| start(config, move |me| member(me, seed));
    let first = node(Config { bind, advertise, insecure: true, ..config() }, None).await;
    let other = SocketPeer::contact(([127, 0, 0, 2], bind.port()).into());
    let second = node(config(), Some(other)).await;
    while second.look(|node| node.neighborhood.peers().to_vec()).await != Ok(vec![first.peer()]) {
        soon(sleep(Duration::from_millis(10))).await;
    }
}

#[tokio::test]
async fn a_node_without_a_usable_address_is_not_started() {
    for nowhere in ["192.0.2.1:0", "255.255.255.255:7000", "[ff02::1]:7000"] {
        let advertise = Some(address(nowhere));
        let error = refusal(Config { advertise, ..config() }).await;
        assert!(matches!(error, SpawnError::Nowhere { .. }), "{nowhere}: {error}");
    }
    let error = refusal(Config { bind: address("224.0.0.1:0"), ..config() }).await;
    assert!(matches!(error, SpawnError::Nowhere { .. }), "{error}");
}

#[tokio::test]
async fn a_machine_that_was_built_for_another_identity_is_refused() {
    let bound = Bound::bind(config()).await.expect("it binds");
    let (me, other) = (bound.peer(), SocketPeer::contact(bound.peer().address()));
    let node = Node::new(Neighborhood::of(other, []), Parrot::default());
    match bound.spawn(node) {
        Err(SpawnError::Identity { machine, bound }) => {
            assert_eq!((machine, bound), (other, me))
        }
        started => panic!("{started:?} instead of a refusal"),
    }
}

#[test]
fn an_epoch_by_the_clock_is_this_century_and_two_configurations_have_two_seeds() {
    assert!(epoch_now() > Epoch(1_700_000_000_000));
    assert_ne!(Config::new(address("127.0.0.1:0")).seed, Config::new(address("127.0.0.1:0")).seed);
}

/// Linux has all of 127/8 on the loopback interface, and would send from 127.0.0.1.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_node_on_a_wildcard_address_sends_from_the_address_that_it_advertises() {
    use rumormill_tokio::driver::spawn;

    use crate::support::{LOOPBACK, label, plain_sessions};

    for bind in ["0.0.0.0:0", "[::]:0"] {
        let (bind, advertise) = (bind.parse().expect("an address"), ([127, 0, 0, 2], 7).into());
        let config = Config { bind, advertise: Some(advertise), insecure: true, ..config() };
        let node = spawn(config, lonely_gossip).await.expect("it starts");
        let to = (advertise.ip(), node.local_address().port()).into();
        let hello = plain_sessions(label()).connect(SocketPeer::contact(to)).expect("a hello");
        let socket = tokio::net::UdpSocket::bind(LOOPBACK).await.expect("a free port");
        socket.send_to(&hello, to).await.expect("the loopback takes it");
        assert_eq!(soon(socket.recv_from(&mut [0; 200])).await.expect("a response").1, to);
    }
}
