//! Three servers share a setting through the replicated map, and serve it over TCP. Everything runs inside
//! turmoil, which cuts one server off for a while.
//!
//! Run it with `cargo run --manifest-path examples/turmoil/Cargo.toml`.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use rumormill::cluster::{Cluster, DatagramSocket};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::time::sleep;
use turmoil::net::{TcpListener, TcpStream, UdpSocket};

const SERVERS: [&str; 3] = ["a", "b", "c"];
const GOSSIP: u16 = 7101;
const SERVICE: u16 = 80;

struct Simulated {
    socket: UdpSocket,
    address: SocketAddr,
}

impl DatagramSocket for Simulated {
    fn local_address(&self) -> SocketAddr {
        self.address
    }

    async fn readable(&mut self) -> io::Result<()> {
        self.socket.readable().await
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        self.socket.try_recv_from(buffer)
    }

    fn try_send(&mut self, datagram: &[u8], to: SocketAddr) -> io::Result<()> {
        self.socket.try_send_to(datagram, to).map(drop)
    }
}

/// Answers each line with the setting and the number of live members. A line with a text changes the setting.
async fn serve(name: &str) -> turmoil::Result {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, GOSSIP)).await?;
    // The node would ask the real host for addresses and names, so it gets IP addresses from turmoil.
    let address_of = |host| SocketAddr::new(turmoil::lookup(host), GOSSIP);
    let node = Cluster::builder().socket(Simulated { address: socket.local_addr()?, socket });
    let cluster = node.advertise(address_of(name)).seeds(SERVERS.map(address_of)).start().await?;

    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, SERVICE)).await?;
    loop {
        let mut client = BufReader::new(listener.accept().await?.0);
        let mut line = String::new();
        client.read_line(&mut line).await?;
        if !line.trim().is_empty() {
            cluster.map().put("colour", line.trim().to_owned()).await?;
        }
        let colour = cluster.map().get("colour").unwrap_or_default();
        let live = cluster.members().iter().filter(|it| it.is_live()).count();
        client
            .write_all(format!("{}, {live} live", String::from_utf8_lossy(&colour)).as_bytes())
            .await?;
    }
}

async fn ask(server: &str, line: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect((server, SERVICE)).await?;
    stream.write_all(format!("{line}\n").as_bytes()).await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    Ok(answer)
}

/// Waits until a server gives this answer. The simulation fails if that takes too long.
async fn expect(server: &str, answer: &str) -> io::Result<()> {
    while ask(server, "").await? != answer {
        sleep(Duration::from_millis(500)).await;
    }
    println!("{:>6.1?}  {server}: {answer}", turmoil::elapsed());
    Ok(())
}

fn main() -> turmoil::Result {
    let mut simulation =
        turmoil::Builder::new().simulation_duration(Duration::from_secs(300)).build();
    for name in SERVERS {
        simulation.host(name, move || serve(name));
    }
    simulation.client("client", async {
        sleep(Duration::from_secs(1)).await;
        expect("a", ", 3 live").await?;
        ask("a", "red").await?;
        expect("c", "red, 3 live").await?;

        turmoil::partition("c", "a");
        turmoil::partition("c", "b");
        ask("a", "blue").await?;
        expect("b", "blue, 2 live").await?;
        expect("c", "red, 1 live").await?;

        turmoil::repair("c", "a");
        turmoil::repair("c", "b");
        expect("c", "blue, 3 live").await?;
        Ok(())
    });
    simulation.run()
}
