//! A member without tokio: it sends the lines of its input, prints what arrives, and then leaves.
use std::sync::mpsc::{TryRecvError, sync_channel};
use std::time::{Duration, Instant, UNIX_EPOCH};
use std::{env, fs, io, net::ToSocketAddrs, net::UdpSocket, thread};

use rumormill::cluster::{Endpoint, Event::*, Output::Event, Requirement};
use rumormill::{Epoch, SocketPeer, bytes::Bytes};

pub(crate) fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (socket, start) = (UdpSocket::bind("127.0.0.1:0")?, Instant::now());
    let id = SocketPeer::new(socket.local_addr()?, Epoch(UNIX_EPOCH.elapsed()?.as_millis() as u64));
    let seeds = env::var("SEED").unwrap_or("localhost:7101".into()).to_socket_addrs()?;
    let keys = fs::read_to_string("group.key").map_err(|error| format!("group.key: {error}"))?;
    let (mut waiting, mut buffer, mut entropy) = (None, [0; 1 << 16], [0; 32]);
    getrandom::fill(&mut entropy)?;
    let builder = Endpoint::builder().seeds(seeds.filter(|it| it.is_ipv4())).keys(keys.parse()?);
    let mut node = builder.start(id, &entropy, start.elapsed())?;
    getrandom::fill(&mut entropy)?; // This erases it; the compiler could omit `fill(0)`.
    let (input, lines) = sync_channel(1);
    thread::spawn(move || io::stdin().lines().try_for_each(|it| input.send(it.map(Bytes::from))));
    while let Some(deadline) = node.poll_timeout() {
        // Wait at most 10 ms, since this loop also polls the standard input.
        let wait = deadline.saturating_sub(start.elapsed()).min(Duration::from_millis(10));
        socket.set_read_timeout(Some(wait.max(Duration::from_millis(1))))?;
        let (received, now) = (socket.recv_from(&mut buffer), start.elapsed());
        if let Ok((length, source)) = received {
            node.handle_datagram(now, source, &mut buffer[..length]);
        }
        node.handle_timeout(now);
        match waiting.take().map_or_else(|| lines.try_recv(), |line| Ok(Ok(line))) {
            Ok(Ok(line)) => match node.send(now, line.clone(), &Requirement::default()) {
                Err(error) if error.is_transient() => waiting = Some(line),
                sent => drop(sent?),
            },
            Ok(Err(error)) => return Err(error.into()),
            Err(TryRecvError::Disconnected) => node.leave(now, Duration::from_secs(10)),
            Err(TryRecvError::Empty) => {}
        }
        while let Some(output) = node.poll(now) {
            match output {
                Event(Message { from, payload, .. }) => println!("{from}: {payload:?}"),
                Event(Outcome { outcome, .. }) => println!("{}", outcome.reach()),
                Event(StoreKeys { .. }) => {
                    let keys = node.key_ring().expect("it has keys");
                    fs::copy("group.key", "group.key.new")?; // This keeps its permissions.
                    fs::write("group.key.new", keys.to_text())?;
                    fs::rename("group.key.new", "group.key")?;
                    node.keys_stored(now, keys.ids());
                }
                Event(Warning(warning)) => eprintln!("{warning}"),
                Event(Joined(member)) => eprintln!("{member} has joined"),
                _ => {} // Subscriptions, watches, queries and replies arrive here, too.
            }
        }
        while let Some(transmit) = node.poll_transmit(1) {
            let _may_be_lost = socket.send_to(transmit.contents, transmit.destination);
        }
    }
    Ok(node.flushed()?)
}
