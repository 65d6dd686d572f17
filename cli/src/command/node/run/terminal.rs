//! The standard input of a process that may run in the background of a terminal.

use std::io::{self, Read, StdinLock};

/// The standard input. While the process runs in the background of its terminal, reading waits.
pub(super) struct Input(StdinLock<'static>);

impl Input {
    /// Locks standard input. Must be called in the thread that reads, whose signal mask it changes.
    pub(super) fn open() -> Self {
        #[cfg(unix)]
        background::fail_instead_of_stopping();
        Self(io::stdin().lock())
    }
}

impl Read for Input {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.0.read(buffer) {
                #[cfg(unix)]
                Err(error) if background::is_cause_of(&error) => background::wait(),
                read => return read,
            }
        }
    }
}

/// A process in the background that reads its terminal gets SIGTTIN, which stops it. A thread that blocks this
/// signal gets the error EIO instead.
#[cfg(unix)]
mod background {
    use std::io;
    use std::thread;
    use std::time::Duration;

    use nix::errno::Errno;
    use nix::sys::signal::{SigSet, Signal};
    use nix::unistd::tcgetpgrp;

    pub(super) fn fail_instead_of_stopping() {
        let mut signals = SigSet::empty();
        signals.add(Signal::SIGTTIN);
        signals.thread_block().expect("SIGTTIN can be blocked");
    }

    /// Whether a read failed because the process is in the background. A closed terminal also gives
    /// EIO, but has no foreground process group.
    pub(super) fn is_cause_of(error: &io::Error) -> bool {
        error.raw_os_error() == Some(Errno::EIO as i32) && tcgetpgrp(io::stdin()).is_ok()
    }

    /// Pauses before the next read. Polling is needed, because no signal reports a return to the
    /// foreground. The pause is short enough not to delay typed input noticeably.
    pub(super) fn wait() {
        thread::sleep(Duration::from_millis(200));
    }
}
