//! Starts the command under test as a process, feeds its input, and waits for its output.

#[path = "../../agent/src/control/short_path.rs"]
mod short_path;

use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use self::short_path::ShortPath;

/// After this time, a process counts as stuck. Our choice: far longer than anything should take.
pub(crate) const LIMIT: Duration = Duration::from_secs(120);

/// The command under test with these arguments, and with piped standard streams.
pub(crate) fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rumormill"));
    command.args(arguments);
    piped(command)
}

/// Pipes the standard streams of any command, and clears the variables for the log, the key, the
/// risky choices and systemd.
pub(crate) fn piped(mut command: Command) -> Command {
    command.env_remove("RUMORMILL_LOG").env_remove("RUMORMILL_KEY").env_remove("NOTIFY_SOCKET");
    command.env_remove("RUMORMILL_INSECURE").env_remove("RUMORMILL_IN_MEMORY");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// A program for a terminal of its own. It ends with that terminal, even if these tests run under `nohup`.
pub(crate) fn for_terminal(program: &str) -> pty_process::blocking::Command {
    let usual: &[&str] = if cfg!(target_os = "linux") { &["--default-signal=HUP"] } else { &[] };
    pty_process::blocking::Command::new("env").args(usual).arg(program)
}

/// Runs the command to its end, with an empty input.
pub(crate) fn finish(arguments: &[&str]) -> Finished {
    let [finished] = finish_together([arguments]);
    finished
}

/// Runs several commands concurrently to their end, with empty input. This saves time if they
/// mostly wait.
pub(crate) fn finish_together<const N: usize>(commands: [&[&str]; N]) -> [Finished; N] {
    let running = commands.map(|arguments| {
        let mut running = start(arguments);
        running.close_input();
        running
    });
    running.map(Running::finish)
}

/// Starts the command.
pub(crate) fn start(arguments: &[&str]) -> Running {
    Running::of(command(arguments))
}

/// An empty folder for the test of this name.
pub(crate) fn folder(test: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(test);
    // The folder exists only if the test has run before.
    let _first_run = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("a folder for the test");
    folder
}

/// Connects to a control socket, however long the path of the checkout is.
pub(crate) fn connect_unix(socket: impl AsRef<Path>) -> io::Result<UnixStream> {
    UnixStream::connect(ShortPath::to(socket.as_ref())?.path())
}

/// The writing end of a stream whose buffer is full, and its reading end.
pub(crate) fn full_stream() -> (UnixStream, UnixStream) {
    let (mut full, unread) = UnixStream::pair().expect("a stream");
    full.set_nonblocking(true).expect("a stream that does not wait");
    while full.write(&[b' '; 1024]).is_ok() {}
    full.set_nonblocking(false).expect("a stream that waits");
    (full, unread)
}

/// How a process ended.
#[derive(Debug)]
pub(crate) struct Finished {
    /// The exit code; `None` after a death by a signal.
    pub(crate) code: Option<i32>,
    /// The signal that ended the process.
    pub(crate) signal: Option<i32>,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl Finished {
    /// The standard output, which must be one JSON document and nothing else.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.out).unwrap_or_else(|error| panic!("{error} in {self:?}"))
    }

    /// The error of a command that refused its arguments: one line.
    pub(crate) fn error(&self) -> &str {
        assert_eq!((self.code, &self.out[..]), (Some(2), ""), "{self:?}");
        let line = self.err.strip_suffix('\n').expect("a line");
        assert!(!line.contains('\n'), "one line, not {self:?}");
        line.strip_prefix("error: ").unwrap_or_else(|| panic!("no error in {self:?}"))
    }
}

/// A process. It is killed when this is dropped.
pub(crate) struct Running {
    child: Child,
    /// Whether the subcommand exits with 0 on SIGINT or SIGTERM, instead of dying by the signal.
    ends_when_asked: bool,
    input: Option<ChildStdin>,
    out: Option<Lines>,
    err: Option<Lines>,
}

impl Running {
    pub(crate) fn of(mut command: Command) -> Self {
        let subcommand = command.get_args().next().and_then(|name| name.to_str());
        let ends_when_asked = matches!(subcommand, Some("explore" | "run"));
        let mut child = command.spawn().expect("the command starts");
        let input = child.stdin.take();
        let out = child.stdout.take().map(Lines::of);
        let err = child.stderr.take().map(Lines::of);
        Self { child, ends_when_asked, input, out, err }
    }

    /// Waits for a line on the standard output that contains the words.
    pub(crate) fn wait_for_stdout(&mut self, words: &str) -> String {
        self.out.as_mut().expect("a pipe").wait_for(words)
    }

    /// Waits for a line on the standard error that contains the words.
    pub(crate) fn wait_for_stderr(&mut self, words: &str) -> String {
        self.err.as_mut().expect("a pipe").wait_for(words)
    }

    /// Waits for the words on the standard error, unless a line that was already read contains
    /// them.
    pub(crate) fn ensure_stderr_has(&mut self, words: &str) {
        if !self.err.as_ref().expect("a pipe").so_far.contains(words) {
            self.wait_for_stderr(words);
        }
    }

    /// Whether the standard output contained the words, as far as it was read.
    pub(crate) fn stdout_contains(&self, words: &str) -> bool {
        self.out.as_ref().is_some_and(|out| out.so_far.contains(words))
    }

    /// Writes to the standard input.
    pub(crate) fn write_stdin(&mut self, bytes: &[u8]) {
        let input = self.input.as_mut().expect("an open input");
        input.write_all(bytes).and_then(|()| input.flush()).expect("the process listens");
    }

    pub(crate) fn close_input(&mut self) {
        self.input = None;
    }

    /// Sends `INT` or `TERM`, waits for the exit, and checks the status. Servers must exit with 0,
    /// and other subcommands must die by the signal.
    #[track_caller]
    pub(crate) fn end(self, signal: &str) -> Finished {
        self.signal(signal);
        let number = if signal == "INT" { 2 } else { 15 };
        let expected = if self.ends_when_asked { (Some(0), None) } else { (None, Some(number)) };
        let finished = self.finish();
        assert_eq!((finished.code, finished.signal), expected, "{finished:?}");
        finished
    }

    /// Stops a node whose last work may be lost, and checks that its exit status says so.
    #[track_caller]
    pub(crate) fn end_with_loss(self) -> Finished {
        self.signal("TERM");
        let finished = self.finish();
        assert_eq!(finished.code, Some(1), "{finished:?}");
        finished
    }

    /// Sends SIGKILL, and does not wait.
    pub(crate) fn kill(&mut self) {
        self.child.kill().expect("a process of ours");
    }

    /// Sends a signal, such as `TERM`. After `STOP`, waits until the process has stopped.
    pub(crate) fn signal(&self, name: &str) {
        let kill = format!("kill -{name} {}", self.child.id());
        let status = Command::new("sh").args(["-c", &kill]).status().expect("a shell");
        assert!(status.success(), "{kill}");
        // On a busy host, the process's other threads run on until its main thread takes the signal.
        let is_running = || self.status("State:").is_some_and(|it| it.starts_with(['R', 'S', 'D']));
        let deadline = Instant::now() + LIMIT;
        while name == "STOP" && is_running() {
            assert!(Instant::now() < deadline, "the process does not stop");
            thread::sleep(Duration::from_millis(1));
        }
    }

    /// The peak resident memory of the process in KiB; `None` without `/proc`.
    pub(crate) fn peak_memory(&self) -> Option<u64> {
        self.status("VmHWM:")?.strip_suffix(" kB")?.parse().ok()
    }

    /// The number of threads of the process; `None` without `/proc`.
    pub(crate) fn threads(&self) -> Option<u32> {
        self.status("Threads:")?.parse().ok()
    }

    /// Whether the process has a handler for SIGTERM; `None` without `/proc`.
    pub(crate) fn listens_for_signals(&self) -> Option<bool> {
        let caught = u64::from_str_radix(&self.status("SigCgt:")?, 16).ok()?;
        Some(caught >> 14 & 1 == 1)
    }

    fn status(&self, key: &str) -> Option<String> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id())).ok()?;
        let value = status.lines().find_map(|line| line.strip_prefix(key))?;
        Some(value.trim().into())
    }

    /// Waits until the process exits, and returns all of its output.
    pub(crate) fn finish(mut self) -> Finished {
        let out = self.out.take().map(Lines::all).unwrap_or_default();
        let err = self.err.take().map(Lines::all).unwrap_or_default();
        let since = Instant::now();
        let status = loop {
            match self.child.try_wait().expect("a process of ours") {
                Some(status) => break status,
                None if since.elapsed() > LIMIT => panic!("it does not end: {out}{err}"),
                None => thread::sleep(Duration::from_millis(5)),
            }
        };
        Finished { code: status.code(), signal: status.signal(), out, err }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // Errors are ignored: usually the process has exited already.
        let _ended = self.child.kill();
        let _status = self.child.wait();
    }
}

/// The lines of an output stream, which a thread reads in the background.
pub(crate) struct Lines {
    lines: Receiver<String>,
    so_far: String,
}

impl Lines {
    pub(crate) fn of(pipe: impl Read + Send + 'static) -> Self {
        let (tell, lines) = channel();
        thread::spawn(move || {
            let mut pipe = BufReader::new(pipe);
            let mut line = String::new();
            while pipe.read_line(&mut line).is_ok_and(|length| length > 0) {
                if tell.send(std::mem::take(&mut line)).is_err() {
                    return;
                }
            }
        });
        Self { lines, so_far: String::new() }
    }

    /// Returns the next line that contains the words. Panics after `LIMIT`, even if other lines
    /// keep coming.
    pub(crate) fn wait_for(&mut self, words: &str) -> String {
        let since = Instant::now();
        loop {
            match self.lines.recv_timeout(LIMIT.saturating_sub(since.elapsed())) {
                Ok(line) => {
                    self.so_far.push_str(&line);
                    if line.contains(words) {
                        return line;
                    }
                }
                Err(error) => panic!("{error}, waiting for {words:?} in {:?}", self.so_far),
            }
        }
    }

    /// Reads to the end of the stream, and returns the lines that no earlier wait has consumed.
    pub(crate) fn rest(mut self) -> String {
        self.so_far.clear();
        self.all()
    }

    /// Reads to the end of the stream, and returns all of its lines.
    fn all(mut self) -> String {
        loop {
            match self.lines.recv_timeout(LIMIT) {
                Ok(line) => self.so_far.push_str(&line),
                Err(RecvTimeoutError::Disconnected) => return self.so_far,
                Err(RecvTimeoutError::Timeout) => panic!("it does not end: {:?}", self.so_far),
            }
        }
    }
}
