//! A custom stack on sockets: the nodes join through a seed, broadcast and receive. It runs a
//! cluster of three such nodes on this host, so it needs no other program.
//!
//! Run it with `cargo run --example own_stack`.

use std::error::Error;
use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZeroU16;
use std::time::Duration;

use rumormill::bytes::Bytes;
use rumormill::node::{Config, Handle, Notices, spawn};
use rumormill::protocols::periodic_gossip::{self, Mode};
use rumormill::protocols::renyi_erdos;
use rumormill::rumor;
use rumormill::seen::Memory;
use rumormill::stacks::broadcast::Broadcast;
use rumormill::stacks::overlay::{self, Overlay};
use rumormill::{Neighborhood, Node, SocketPeer, Ticks};
use tokio::time::timeout;

/// The protocols of a node: the overlay finds neighbours, and broadcast sends to them.
pub mod member {
    use rumormill::bytes::Bytes;
    use rumormill::stacks::broadcast::{self, Broadcast};
    use rumormill::stacks::overlay::{self, Overlay};
    use rumormill::{Peer, Route, rumor, stack};

    stack! {
        /// Broadcast in a cluster that a node joins through a seed.
        pub struct Member<P> notifies rumor::Notice<P> {
            overlay: Overlay(Overlay<P>) => of_overlay,
            broadcast: Broadcast(Broadcast<P>) => Route::Application,
        }
    }

    impl<P: Peer> Request<P> {
        /// Broadcasts the payload to all nodes.
        pub fn broadcast(payload: Bytes) -> Self {
            Self::Broadcast(broadcast::Request::broadcast(payload))
        }

        /// Announces to the neighbours that this node leaves.
        pub fn leave() -> Self {
            Self::Overlay(overlay::Request::leave())
        }
    }

    fn of_overlay<P: Peer>(_: overlay::Notice<P>) -> Route<Request<P>, rumor::Notice<P>> {
        Route::Nowhere
    }
}

type Member = member::Member<SocketPeer>;

/// The maximum number of neighbours of a node.
const VIEW: u32 = 8;

fn node(me: SocketPeer, seed: Option<SocketAddr>) -> Node<SocketPeer, Member> {
    // A tick lasts a millisecond unless the configuration says otherwise.
    let period = Ticks(100);
    let memory = Memory { origins: 1000, forget_after: None };
    let forward = renyi_erdos::Settings { margin: 4 * 64, memory, period, max_payload: 1000 };
    let repair = periodic_gossip::Settings {
        mode: Mode::PushPull,
        fanout: 1,
        period,
        hot: NonZeroU16::new(50).into(),
        buffer: 256,
        max_message: 1100,
        memory,
    };
    let seeds = seed.map(SocketPeer::contact).into_iter().collect();
    let overlay = overlay::Settings::keeping(VIEW, period);
    let member = Member {
        overlay: Overlay::new(overlay, seeds),
        broadcast: Broadcast::new(100, forward, repair),
    };
    Node::new(Neighborhood::new(me, VIEW), member)
}

/// Starts a node on any free port of this host. It joins through `seed`, if there is one.
async fn join(seed: Option<SocketAddr>) -> Result<Handle<Member>, Box<dyn Error>> {
    let config = Config::new((Ipv4Addr::LOCALHOST, 0).into());
    Ok(spawn(config, |me| node(me, seed)).await?)
}

/// The next message that the node delivers.
async fn receive(notices: &mut Notices<Member>) -> Result<Bytes, Box<dyn Error>> {
    let delivered = async {
        loop {
            if let rumor::Notice::Delivered(rumor) = notices.next().await? {
                return Some(rumor.payload);
            }
        }
    };
    let payload = timeout(Duration::from_secs(60), delivered).await?;
    Ok(payload.ok_or("the node has stopped")?)
}

/// Lets three nodes find each other; one of them broadcasts. Returns what each of them delivers.
async fn run() -> Result<Vec<Bytes>, Box<dyn Error>> {
    let first = join(None).await?;
    let seed = first.peer().address();
    println!("the seed listens on {seed}");
    let mut nodes = vec![first, join(Some(seed)).await?, join(Some(seed)).await?];

    let hello = format!("Hello from {}!", nodes[1].peer().address());
    nodes[1].request(member::Request::broadcast(hello.into())).await?;

    let mut delivered = Vec::new();
    for node in &mut nodes {
        let mut notices = node.notices().ok_or("the notices were taken before")?;
        let payload = receive(&mut notices).await?;
        println!("{} delivers {payload:?}", node.peer().address());
        delivered.push(payload);
    }
    for node in nodes {
        node.request(member::Request::leave()).await?;
        node.shutdown().await?;
    }
    Ok(delivered)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    run().await.map(drop)
}

#[tokio::test]
async fn each_node_delivers_the_message() -> Result<(), Box<dyn Error>> {
    let delivered = run().await?;
    assert_eq!(delivered.len(), 3);
    assert!(delivered.iter().all(|payload| payload.starts_with(b"Hello from 127.0.0.1:")));
    Ok(())
}
