//! A member in a 60 Hz loop without tokio, with encryption, a stored map, shards and an orderly
//! leave. `docs/embed/endpoint.md` explains it.
//!
//! Each line of the input names a player, who scores a point. The node leaves at the end of the input.

mod scores;
mod server;
mod store;
#[cfg(test)]
mod tests;

use std::net::UdpSocket;
use std::sync::mpsc::{TryRecvError, sync_channel};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use server::Server;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const FRAME: Duration = Duration::from_micros(16_667);

fn main() -> Result {
    let arguments = Vec::from_iter(env::args().skip(1));
    let [name, address, seeds @ ..] = &arguments[..] else {
        return Err(
            "usage: game_loop NAME ADDRESS [SEED...], with the key in NAME/group.key".into()
        );
    };
    let seeds = seeds.iter().map(|it| Ok(it.parse()?)).collect::<Result<_>>()?;
    let socket = UdpSocket::bind(address)?;
    let clock = Instant::now();
    let mut server = Server::start(name, name.as_ref(), socket, seeds, clock.elapsed())?;

    let (input, lines) = sync_channel(1);
    thread::spawn(move || io::stdin().lines().try_for_each(|line| input.send(line)));
    while !server.node.is_closed() {
        let now = clock.elapsed();
        match lines.try_recv() {
            Ok(player) => server.score(player?),
            Err(TryRecvError::Disconnected) if server.is_idle() => server.leave(now),
            Err(_) => {}
        }
        server.frame(now)?;
        thread::sleep((now + FRAME).saturating_sub(clock.elapsed()));
    }
    server.check_departure()
}
