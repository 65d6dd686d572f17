//! Servers on loopback sockets, in simulated time.

use std::fs;
use std::net::UdpSocket;
use std::path::Path;
use std::time::Duration;

use crate::{FRAME, Result, Server};

const PLAYERS: usize = 50;

#[derive(Default)]
struct Game {
    servers: Vec<Server>,
    now: Duration,
}

impl Game {
    fn start(&mut self, root: &Path, name: &str) -> Result {
        let directory = root.join(name);
        fs::create_dir_all(&directory)?;
        fs::write(directory.join("group.key"), "5a".repeat(32))?;
        let seeds = self.servers.iter().map(|it| it.node.id().address()).collect();
        let socket = UdpSocket::bind("127.0.0.1:0")?;
        self.servers.push(Server::start(name, &directory, socket, seeds, self.now)?);
        Ok(())
    }

    /// Runs until the condition holds for the oldest server.
    fn until(&mut self, is_done: impl Fn(&Server) -> bool) -> Result {
        let deadline = self.now + Duration::from_secs(120);
        while !is_done(&self.servers[0]) {
            assert!(self.now < deadline, "it has not happened in two minutes");
            self.now += FRAME;
            self.servers.iter_mut().try_for_each(|server| server.frame(self.now))?;
        }
        Ok(())
    }

    fn score_all(&mut self) -> Result {
        (0..PLAYERS).for_each(|player| self.servers[0].score(player.to_string()));
        self.until(Server::is_idle)
    }

    fn leave(&mut self) -> Result {
        self.servers[0].leave(self.now);
        self.until(|server| server.node.is_closed())?;
        self.servers.remove(0).check_departure()
    }

    fn players_with(&self, score: &str) -> usize {
        self.servers[0].node.map_list("score/", "").filter(|it| it.value() == score).count()
    }
}

#[test]
fn no_point_is_lost_when_all_servers_leave_and_one_restarts() -> Result {
    let root = tempfile::tempdir()?;
    let mut game = Game::default();
    game.start(root.path(), "a")?;
    game.start(root.path(), "b")?;
    game.score_all()?;
    game.leave()?;
    assert_eq!(game.players_with("1"), PLAYERS, "the map was replicated");

    game.score_all()?;
    assert_eq!(game.players_with("2"), PLAYERS, "the shards were handed over");
    game.leave()?;

    game.start(root.path(), "b")?;
    assert_eq!(game.players_with("2"), PLAYERS, "the map was stored");
    game.score_all()?;
    assert_eq!(game.players_with("3"), PLAYERS, "the shards were stored");
    Ok(())
}
