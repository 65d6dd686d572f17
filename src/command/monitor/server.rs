//! Serves the local clients of a node.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use nix::unistd::geteuid;
use serde::Serialize;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, Interest};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::Semaphore;
use tokio::time::{error::Elapsed, sleep, timeout};

use super::Monitor;
use super::feed::END;
use super::protocol::Answer;
use super::request::{LONGEST, Request};
use super::socket::Socket;
use super::status::Status;

/// The most clients at the same time.
const CLIENTS: usize = 64;

/// How long the node waits for a client that does not write its request, or does not read the answer.
const PATIENCE: Duration = Duration::from_secs(10);

/// How long to wait after an error, such as too many open files, before the next client is accepted.
const PAUSE: Duration = Duration::from_millis(100);

/// How often the node checks that a waiting client is still there, and the file of its socket.
const BETWEEN_CHECKS: Duration = Duration::from_secs(1);

/// Serves clients until it is cancelled.
pub(in crate::command) async fn serve(mut socket: Socket, monitor: Monitor) {
    let places = Arc::new(Semaphore::new(CLIENTS));
    loop {
        let Ok(accepted) = timeout(BETWEEN_CHECKS, socket.listener.accept()).await else {
            if let Err(error) = socket.restore() {
                tracing::debug!(%error, "cannot restore the local socket");
            }
            continue;
        };
        let client = match accepted {
            Ok((client, _)) => client,
            Err(error) => {
                tracing::debug!(%error, "cannot accept a local client");
                sleep(PAUSE).await;
                continue;
            }
        };
        let (place, monitor) = (Arc::clone(&places).try_acquire_owned(), monitor.clone());
        tokio::spawn(async move {
            let mut client = Client::of(client);
            let served = match place {
                Ok(_place) => client.serve(&monitor).await,
                Err(_full) => client.refuse(&monitor, "too many clients; try again later").await,
            };
            match served {
                Err(error) if error.is::<Elapsed>() => monitor.unserved.count_slow(),
                // The client has gone, or got the reason.
                _ => {}
            }
        });
    }
}

struct Client {
    input: BufReader<OwnedReadHalf>,
    output: OwnedWriteHalf,
}

impl Client {
    fn of(stream: UnixStream) -> Self {
        let (input, output) = stream.into_split();
        Self { input: BufReader::new(input), output }
    }

    /// Answers requests until the client goes.
    async fn serve(&mut self, monitor: &Monitor) -> Result<()> {
        let user = self.output.as_ref().peer_cred()?.uid();
        if user != geteuid().as_raw() && user != 0 {
            return self.refuse(monitor, "only the user of the node and root can ask it").await;
        }
        while let Some(line) = self.next_line().await? {
            if line.len() > LONGEST {
                return self.refuse(monitor, "the request is too long").await;
            }
            let request = match serde_json::from_slice(&line) {
                Ok(request) => request,
                Err(error) => return self.refuse(monitor, &error.to_string()).await,
            };
            let answered = tokio::select! {
                answered = answer(monitor, request) => answered,
                gone = self.has_gone() => return gone,
            };
            match answered {
                Ok(Some(answer)) => self.write(&answer).await?,
                Ok(None) => return self.pass_on_events(monitor).await,
                Err(error) => return self.refuse(monitor, &error.to_string()).await,
            }
        }
        Ok(())
    }

    /// Returns when the client can read no answer any more. The end of its requests does not mean this.
    async fn has_gone(&self) -> Result<()> {
        loop {
            sleep(BETWEEN_CHECKS).await;
            if self.output.ready(Interest::WRITABLE).await?.is_write_closed() {
                return Ok(());
            }
        }
    }

    /// The next request, or the beginning of one that is too long.
    async fn next_line(&mut self) -> Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        let mut input = (&mut self.input).take(LONGEST as u64 + 1);
        timeout(PATIENCE, input.read_until(b'\n', &mut line)).await??;
        Ok((!line.is_empty()).then_some(line))
    }

    /// Writes each event when it happens, until the client goes or the node ends.
    async fn pass_on_events(&mut self, monitor: &Monitor) -> Result<()> {
        let mut events = monitor.feed.read();
        self.write_line(b"{\"event\":\"listening\"}\n").await?;
        loop {
            let mut byte = [0];
            tokio::select! {
                event = events.next() => match event {
                    Ok(line) if &*line == END => return self.write_line(END.as_bytes()).await,
                    Ok(line) => self.write_line(line.as_bytes()).await?,
                    Err(too_slow) => {
                        monitor.unserved.count_slow();
                        return self.write(&Answer::<Status>::Error(too_slow.to_string())).await;
                    }
                },
                read = self.input.read(&mut byte) => match read? {
                    0 => return Ok(()),
                    _ => return self.refuse(monitor, "no request can follow `events`").await,
                },
            }
        }
    }

    async fn refuse(&mut self, monitor: &Monitor, reason: &str) -> Result<()> {
        monitor.unserved.count_refused();
        self.write(&Answer::<Status>::Error(reason.into())).await
    }

    async fn write(&mut self, answer: &impl Serialize) -> Result<()> {
        let line = serde_json::to_string(answer)? + "\n";
        self.write_line(line.as_bytes()).await
    }

    async fn write_line(&mut self, line: &[u8]) -> Result<()> {
        let written: io::Result<()> = timeout(PATIENCE, self.output.write_all(line)).await?;
        Ok(written?)
    }
}

/// The answer to a request; `None` if events are to follow.
async fn answer(monitor: &Monitor, request: Request) -> Result<Option<Answer<Status>>> {
    Ok(Some(match request {
        Request::Members(_) => Answer::Members(monitor.status().await?.members),
        Request::Status(_) => Answer::Status(monitor.status().await?),
        Request::Send(mut payload) => match payload.wanted.take() {
            Some(wish) => Answer::Proven(monitor.prove(payload.message()?, wish).await?),
            None => Answer::Sent(monitor.send(payload.message()?, Duration::MAX).await?),
        },
        Request::Keys(_) => Answer::Keys(monitor.keys().await?),
        Request::Rotate(rotate) => Answer::Rotation(monitor.rotate(rotate).await?),
        Request::Events(_) => return Ok(None),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The clock jumps while nothing else happens.
    #[tokio::test(start_paused = true)]
    async fn a_client_that_pauses_within_a_request_is_cut_off() -> Result<()> {
        let (monitor, _duties) = Monitor::new();
        let (mut silent, client) = UnixStream::pair()?;
        silent.write_all(b"{\"members\"").await?;
        let served = Client::of(client).serve(&monitor).await;
        assert!(served.is_err_and(|error| error.is::<Elapsed>()));
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_is_cut_off() -> Result<()> {
        let (_unread, client) = UnixStream::pair()?;
        let mut client = Client::of(client);
        let long = vec![b'x'; 4 << 20];
        assert!(client.write_line(&long).await.is_err_and(|error| error.is::<Elapsed>()));
        Ok(())
    }
}
