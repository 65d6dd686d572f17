//! A node shares one UDP port with the application's own protocol.
//!
//! Run it with `cargo run --example shared_port`. The guide is `docs/service/tuning.md`.

use std::{error::Error, io, net::SocketAddr, sync::Arc};

use rumormill::cluster::{Cluster, DatagramSocket, Event};
use tokio::{net::UdpSocket, sync::mpsc};

/// The first byte of each datagram says whom it is for.
const GOSSIP: u8 = b'g';
const APPLICATION: u8 = b'a';

/// A datagram without its first byte, and its source.
type Datagram = (Vec<u8>, SocketAddr);

/// The node's share of the port.
struct Share {
    port: Arc<UdpSocket>,
    address: SocketAddr,
    incoming: mpsc::Receiver<Datagram>,
    /// The datagram for which `readable` has waited.
    next: Option<Datagram>,
}

impl DatagramSocket for Share {
    fn local_address(&self) -> SocketAddr {
        self.address
    }

    async fn readable(&mut self) -> io::Result<()> {
        if self.next.is_none() {
            self.next = Some(self.incoming.recv().await.ok_or(io::ErrorKind::BrokenPipe)?);
        }
        Ok(())
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        let next = self.next.take().or_else(|| self.incoming.try_recv().ok());
        let (datagram, source) = next.ok_or(io::ErrorKind::WouldBlock)?;
        let length = io::Read::read(&mut &datagram[..], buffer)?;
        Ok((length, source))
    }

    fn try_send(&mut self, datagram: &[u8], to: SocketAddr) -> io::Result<()> {
        self.port.try_send_to(&[&[GOSSIP], datagram].concat(), to).map(drop)
    }
}

/// Opens a port, and serves it in the background. The application's protocol answers in capital letters.
async fn open() -> io::Result<Share> {
    let port = Arc::new(UdpSocket::bind("127.0.0.1:0").await?);
    let (gossip, incoming) = mpsc::channel(1024);
    let share =
        Share { address: port.local_addr()?, port: Arc::clone(&port), incoming, next: None };
    tokio::spawn(async move {
        let mut buffer = [0; 2048];
        loop {
            // On Windows, a datagram to a closed port causes an error here.
            let Ok((length, source)) = port.recv_from(&mut buffer).await else { continue };
            match &buffer[..length] {
                // A full queue drops the datagram, as the buffer of a socket would.
                [GOSSIP, rest @ ..] => _ = gossip.try_send((rest.to_vec(), source)),
                [APPLICATION, rest @ ..] => {
                    _ = port.send_to(&rest.to_ascii_uppercase(), source).await
                }
                _ => {}
            }
        }
    });
    Ok(share)
}

/// Returns what the node and the application's protocol have received through the same port.
async fn run() -> Result<[String; 2], Box<dyn Error>> {
    let first = Cluster::builder().socket(open().await?).join().await?;
    let second = Cluster::builder().socket(open().await?).seed(first.address()).join().await?;
    let mut events = first.events();
    second.broadcast("hello, cluster").await?;
    let message = loop {
        if let Event::Message { payload, .. } = events.next().await.ok_or("the node has stopped")? {
            break payload;
        }
    };

    let client = UdpSocket::bind("127.0.0.1:0").await?;
    client.send_to(&[&[APPLICATION][..], b"hello, application"].concat(), first.address()).await?;
    let mut reply = [0; 64];
    let length = client.recv(&mut reply).await?;
    Ok([&message[..], &reply[..length]].map(|it| String::from_utf8_lossy(it).into()))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    println!("{}", run().await?.join("\n"));
    Ok(())
}

#[tokio::test]
async fn both_protocols_use_one_port() -> Result<(), Box<dyn Error>> {
    assert_eq!(run().await?, ["hello, cluster", "HELLO, APPLICATION"]);
    Ok(())
}
