//! Listing, rotating and storing keys.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_protocols::protocols::key_rotation::Progress;
use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, Endpoint, Event, Member, MemoryNetwork, NextKey, RotateOptions,
    Rotation, RotationError,
};
use rumormill_tokio::{Key, KeyId, KeyRing, read_key_file};
use tokio::time::{sleep, timeout};

use crate::support::{Result, config, message, node, secs, until};

fn key(byte: u8) -> Key {
    Key::from_bytes([byte; 32])
}

fn ids(node: &Cluster) -> Vec<KeyId> {
    node.key_ring().expect("it has keys").ids()
}

/// A node with nowhere to store its keys.
fn keyed(network: &MemoryNetwork) -> ClusterBuilder {
    node(network).keys(KeyRing::new(key(1)))
}

fn storing(network: &MemoryNetwork) -> ClusterBuilder {
    keyed(network).store_keys(|_| async { Ok(()) })
}

async fn join<const N: usize>(builders: [ClusterBuilder; N]) -> Result<[Cluster; N]> {
    let mut nodes = Vec::<Cluster>::new();
    for builder in builders {
        nodes.push(builder.seeds(nodes.first().map(Cluster::address)).join().await?);
    }
    until(|| nodes.iter().all(|node| node.members().len() == N)).await;
    Ok(nodes.try_into().expect("there are N"))
}

fn are(members: &[Member], nodes: &[&Cluster]) -> bool {
    members.iter().map(Member::id).eq(nodes.iter().map(|node| node.id()))
}

fn incomplete(result: std::result::Result<Rotation, RotationError>) -> Rotation {
    let Err(RotationError::Incomplete(rotation)) = result else { panic!("{result:?}") };
    *rotation
}

#[tokio::test(start_paused = true)]
async fn a_rotation_under_loss_reaches_a_key_file_and_a_slow_store() -> Result {
    let (network, file) = (MemoryNetwork::new(1), tempfile::NamedTempFile::new()?.into_temp_path());
    std::fs::write(&file, &*key(1).to_text())?;
    let vault = Arc::new(Mutex::new(Vec::new()));
    let stored = Arc::clone(&vault);
    let slow = keyed(&network).store_keys(move |keys| {
        let vault = Arc::clone(&vault);
        async move {
            sleep(Duration::from_millis(1500)).await;
            *vault.lock().unwrap() = keys.ids();
            Ok(())
        }
    });
    let [a, b, c] =
        join([node(&network).key_file(&file).record("keys"), slow, storing(&network)]).await?;
    network.set_loss(0.1);
    let next = a.rotate_key().await?.key;
    assert_ne!(next, key(1).id());
    assert_eq!([&a, &b, &c].map(ids), [[next]; 3]);
    assert_eq!([read_key_file(&file)?.ids(), stored.lock().unwrap().clone()], [[next]; 2]);

    let mut events = c.events();
    b.broadcast("after").await?;
    assert_eq!(message(&mut events).await.1, "after");
    let (trace, ring) = (a.take_trace().unwrap(), a.key_ring().unwrap());
    assert!(trace.windows(32).all(|bytes| bytes != ring.keys()[0].as_bytes()));
    assert!(keyed(&network).seed(a.address()).join().await.is_err(), "the old key is refused");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn members_that_cannot_store_are_named_and_keep_the_old_key_alive() -> Result {
    let network = MemoryNetwork::new(2);
    let failing = keyed(&network).store_keys(|_| async { Err(io::Error::other("full")) });
    let [a, b, c] = join([storing(&network), failing, keyed(&network)]).await?;
    for node in [&b, &c] {
        assert_eq!(node.rotate_key().await, Err(RotationError::CannotStore));
        assert_eq!(ids(node), [key(1).id()]);
    }
    let rotation = incomplete(c.rotate_key().key(key(2)).await);
    assert_eq!(rotation.progress, Progress::Uses);
    assert!(are(&rotation.waiting, &[&b, &c]) && are(rotation.stored_by.as_slice(), &[&a]));
    let usage =
        a.list_keys().await?.keys.into_iter().map(|it| (it.key, it.active, it.accepted, it.stored));
    assert_eq!(Vec::from_iter(usage), [(key(2).id(), 3, 3, 1), (key(1).id(), 0, 3, 3)]);

    assert!(!a.replace_keys(a.key_ring().unwrap())?);
    assert!(b.replace_keys(KeyRing::new(key(2)))? && c.replace_keys(KeyRing::new(key(2)))?);
    assert_eq!(a.rotate_key().await?.key, key(2).id());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_rotation_waits_for_a_failed_member_unless_it_is_left_out() -> Result {
    let network = MemoryNetwork::new(3);
    let [a, b, c] = join([(); 3].map(|()| storing(&network))).await?;
    let refused = a.rotate_key().without([c.address()]).await;
    assert!(matches!(refused, Err(RotationError::NotGone(member)) if member.id() == c.id()));
    network.partition([a.address(), b.address()], [c.address()]);
    until(|| a.members().iter().any(|member| !member.is_live())).await;
    let list = a.list_keys().await?;
    assert!(list.members == 3 && are(&list.silent, &[&c]) && are(&list.failed, &[&c]));
    let stuck = incomplete(a.rotate_key().timeout(secs(5)).await);
    assert!(stuck.progress == Progress::Silent && are(&stuck.waiting, &[&c]));
    assert_eq!(ids(&b), [key(1).id(), stuck.key]);
    assert_eq!(a.rotate_key().without([c.address()]).step().await?.progress, Progress::Stores);
    let done = b.rotate_key().without_failed(true).await?;
    assert!(done.key == stuck.key && done.members == 2 && are(&done.absent, &[&c]));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_dropped_rotation_stops_and_another_member_continues_it() -> Result {
    let network = MemoryNetwork::new(4);
    let [a, b] = join([(); 2].map(|()| storing(&network))).await?;
    network.set_latency(Duration::from_millis(20), Duration::ZERO);
    // More operations than a node can run at once.
    for _ in 0..20 {
        assert!(timeout(Duration::from_millis(5), a.rotate_key().key(key(2))).await.is_err());
    }
    sleep(secs(10)).await;
    assert_eq!(ids(&b), [key(1).id()]);
    assert_eq!(b.rotate_key().await?.key, key(2).id());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn simultaneous_rotations_agree_on_a_key_or_are_refused() -> Result {
    let network = MemoryNetwork::new(5);
    let [a, b] = join([(); 2].map(|()| storing(&network))).await?;
    network.set_latency(Duration::from_millis(20), Duration::ZERO);
    let (first, second, other) = tokio::join!(a.rotate_key(), a.rotate_key(), b.rotate_key());
    assert_eq!((first?.key, second), (other?.key, Err(RotationError::Busy)));
    let (first, second) = tokio::join!(a.rotate_key().key(key(2)), a.rotate_key().key(key(3)));
    assert_eq!((first?.key, second), (key(2).id(), Err(RotationError::Busy)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_that_joins_during_the_last_step_is_not_overlooked() -> Result {
    let network = MemoryNetwork::new(6);
    let [a, b] = join([(); 2].map(|()| storing(&network))).await?;
    for expected in [Progress::Accepts, Progress::Stores] {
        assert_eq!(a.rotate_key().key(key(2)).step().await?.progress, expected);
    }
    network.block(a.address(), b.address());
    let (rotation, late) = tokio::join!(a.rotate_key().key_id(key(2).id()), async {
        let late = storing(&network).keys(a.key_ring().unwrap()).seed(a.address()).join().await;
        network.heal();
        late
    });
    assert_eq!((rotation?.members, ids(&late?)), (3, vec![key(2).id()]));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_cannot_rotate_says_why() -> Result {
    let network = MemoryNetwork::new(7);
    let plain = node(&network).join().await?;
    assert_eq!(plain.list_keys().await, Err(RotationError::Unencrypted));
    let joining = storing(&network).seed(plain.address()).start().await?;
    assert_eq!(joining.rotate_key().await, Err(RotationError::Joining));
    let [a, b] = join([(); 2].map(|()| storing(&network))).await?;
    let client = storing(&network).config(config(|it| it.client = true)).seed(a.address());
    assert_eq!(client.join().await?.rotate_key().await, Err(RotationError::Client));
    assert_eq!(
        a.rotate_key().key_id(key(2).id()).await,
        Err(RotationError::MissingKey(key(2).id()))
    );
    a.replace_keys(format!("{}\n{}", *key(1).to_text(), *key(2).to_text()).parse::<KeyRing>()?)?;
    assert!(matches!(a.rotate_key().await, Err(RotationError::Undecided(_))));
    network.block(a.address(), b.address());
    let (listed, _) = tokio::join!(a.list_keys(), a.leave_within(Duration::ZERO));
    assert_eq!(listed, Err(RotationError::Stopped));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_wrong_key_is_named_while_other_seeds_are_down() -> Result {
    let (network, down) = (MemoryNetwork::new(8), "127.0.0.1:9");
    let seed = node(&network).keys(KeyRing::new(key(2))).join().await?;
    let wrong = keyed(&network).seed(down).seed(seed.address());
    for builder in [wrong.clone(), wrong.clone().config(config(|it| it.client = true))] {
        let error = builder.join().await.expect_err("a wrong key").to_string();
        assert!(error.contains("`key`") && error.contains(&key(1).id().to_string()), "{error}");
    }
    let (joined, _late) = tokio::join!(wrong.join(), async {
        sleep(secs(2)).await;
        keyed(&network).bind(down).join().await
    });
    assert_eq!(joined?.members().len(), 2, "it keeps trying the others");
    Ok(())
}

/// A rotation between two bare endpoints. The second one stores its keys, or ignores all events.
fn rotate_endpoints(both_store: bool) -> Result<std::result::Result<Rotation, RotationError>> {
    let addresses = ["192.0.2.1:7101".parse()?, "192.0.2.2:7101".parse()?];
    let start = |index: usize| {
        let builder = Endpoint::builder().keys(KeyRing::new(key(1))).seeds([addresses[0]]);
        builder.start(SocketPeer::new(addresses[index], Epoch(1)), &[index as u8; 32], secs(0))
    };
    let mut nodes = [start(0)?, start(1)?];
    for now in (0..20_000).step_by(10).map(Duration::from_millis) {
        let [node, other] = &mut nodes;
        let source = node.id().address();
        node.handle_timeout(now);
        if now == secs(5) {
            node.rotate_key(now, NextKey::Generated(key(2)), RotateOptions::default())?;
        }
        while let Some(event) = node.poll_event() {
            match (event, node.key_ring()) {
                (Event::StoreKeys { .. }, Some(keys)) if both_store || source == addresses[0] => {
                    node.keys_stored(now, keys.ids())
                }
                (Event::RotationEnded(_, result), _) => return Ok(result.map(|it| *it)),
                _ => {}
            }
        }
        while let Some(transmit) = node.poll_transmit(1) {
            other.handle_datagram(now, source, &mut transmit.contents.to_vec());
        }
        nodes.reverse();
    }
    Err("the rotation has not ended".into())
}

#[test]
fn endpoints_rotate_without_a_runtime_and_one_that_ignores_events_is_not_silent() -> Result {
    assert_eq!(rotate_endpoints(true)??.members, 2);
    let stuck = incomplete(rotate_endpoints(false)?).to_string();
    assert!(stuck.ends_with("1 of 2 members: 192.0.2.2:7101 cannot store its keys"), "{stuck}");
    Ok(())
}
