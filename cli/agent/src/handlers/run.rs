//! Runs the program of a handler: without a shell, and within its limits.

use std::pin::pin;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use std::{env, future, io};

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, copy, sink};
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use super::{Program, orphans};

/// The environment variables that a program inherits. All others are withheld, because they may
/// hold secrets such as `RUMORMILL_KEY`. The last three let a handler that calls `rumormill` find
/// the control socket.
const INHERITED: [&str; 10] = [
    "PATH",
    "HOME",
    "USER",
    "LANG",
    "LC_ALL",
    "TZ",
    "SystemRoot",
    "TMPDIR",
    "XDG_RUNTIME_DIR",
    "RUMORMILL_SOCKETS",
];

/// How many bytes of standard error are kept. This text and the exit status must fit into the error
/// reply to a query.
const MAX_STDERR: u64 = 900;

/// How long the pipes are read after the program has exited. Only a child that has left the process
/// group can keep them open.
const LINGER: Duration = Duration::from_secs(1);

/// Why a run has no result.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("cannot run the program: {0}")]
    Io(#[from] io::Error),
    /// The program has failed: its exit status, and the beginning of its standard error.
    #[error("{0}{separator}{1}", separator = if .1.is_empty() { "" } else { ": " })]
    Exit(ExitStatus, String),
    #[error("the program was killed after {0:?}; raise the `timeout` of the handler")]
    Timeout(Duration),
    #[error(
        "the program has printed more than {0} bytes, which is the `max_output` of the handler"
    )]
    Output(u64),
    #[error("the asker no longer waits")]
    Cancelled,
}

impl Program {
    /// Runs the program, and returns its standard output. The program's process group is killed
    /// when this future completes or is dropped.
    pub(super) async fn run(
        &self,
        variables: &[(&str, String)],
        input: &[u8],
    ) -> Result<Bytes, Failure> {
        let (_awaited, mut child) = orphans::spawn(&mut self.command(variables))?;
        let group = ProcessGroup::of(&child);
        let stdin = child.stdin.take();
        let stdout = child.stdout.take();
        let stderr = child.stderr.take();
        let mut output = Vec::new();
        let mut error_output = Vec::new();
        let status = {
            let mut reading = pin!(async {
                let reply = read_reply(stdout.zip(self.max_output), &mut output);
                tokio::try_join!(reply, read_stderr(stderr, &mut error_output))
            });
            let mut writing = pin!(async {
                if let Some(mut stdin) = stdin {
                    let _need_not_read = stdin.write_all(input).await;
                }
                future::pending().await
            });
            let mut expired = pin!(sleep(self.timeout));
            let mut is_read = false;
            let status = loop {
                tokio::select! {
                    biased;
                    status = child.wait() => break status?,
                    read = &mut reading, if !is_read => is_read = read.map(|_| true)?,
                    () = &mut writing => {}
                    () = &mut expired => return Err(Failure::Timeout(self.timeout)),
                }
            };
            drop(group);
            if !is_read && let Ok(read) = timeout(LINGER, reading).await {
                read?;
            }
            status
        };
        match status.success() {
            true => Ok(output.into()),
            false => {
                Err(Failure::Exit(status, String::from_utf8_lossy(&error_output).trim().into()))
            }
        }
    }

    fn command(&self, variables: &[(&str, String)]) -> Command {
        let inherited = INHERITED.iter().filter_map(|name| Some((name, env::var_os(name)?)));
        let mut command = Command::new(&self.path);
        command.args(&self.arguments).current_dir(&self.directory).kill_on_drop(true);
        command.env_clear().envs(inherited).envs(&self.environment).envs(variables.iter().cloned());
        let stdout = if self.max_output.is_some() { Stdio::piped() } else { Stdio::null() };
        command.stdin(Stdio::piped()).stdout(stdout).stderr(Stdio::piped());
        #[cfg(unix)]
        command.process_group(0);
        command
    }
}

async fn read_reply(
    pipe: Option<(impl AsyncRead + Unpin, u64)>,
    reply: &mut Vec<u8>,
) -> Result<(), Failure> {
    let Some((pipe, limit)) = pipe else { return Ok(()) };
    let length = pipe.take(limit + 1).read_to_end(reply).await? as u64;
    if length > limit { Err(Failure::Output(limit)) } else { Ok(()) }
}

/// Keeps the beginning of the standard error. The rest is drained, so that the program never blocks
/// on the pipe.
async fn read_stderr(
    pipe: Option<impl AsyncRead + Unpin>,
    beginning: &mut Vec<u8>,
) -> Result<(), Failure> {
    let Some(mut pipe) = pipe else { return Ok(()) };
    (&mut pipe).take(MAX_STDERR).read_to_end(beginning).await?;
    copy(&mut pipe, &mut sink()).await?;
    Ok(())
}

/// A guard that kills a program's process group on drop. Outside Unix, only the program itself is
/// killed.
struct ProcessGroup(#[cfg_attr(not(unix), expect(dead_code))] Option<u32>);

impl ProcessGroup {
    fn of(leader: &Child) -> Self {
        Self(leader.id())
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        #[cfg(unix)]
        if let Some(id) = self.0 {
            use nix::sys::signal::{Signal, killpg};
            let _empty = killpg(nix::unistd::Pid::from_raw(id.cast_signed()), Signal::SIGKILL);
        }
    }
}
