//! How a process is asked to end, and how it ends then.

use std::io;
use std::process;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::runtime;

use super::output::{Output, UNREPORTED, hurry};

/// What asks a process to end: Ctrl-C, and SIGTERM. Once this exists, neither of them ends the process
/// by itself.
#[cfg(unix)]
pub(super) struct Signals {
    interrupt: tokio::signal::unix::Signal,
    terminate: tokio::signal::unix::Signal,
}

#[cfg(unix)]
impl Signals {
    /// To be called within a runtime.
    pub(super) fn listen() -> Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        let listen = |kind| signal(kind).context("cannot listen for signals");
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
        })
    }

    /// Returns when the process is asked to end. From then on, the output waits for its reader no longer
    /// than [`PATIENCE`](super::output::PATIENCE).
    pub(super) async fn asked_to_end(&mut self) {
        let signal = tokio::select! {
            _ = self.interrupt.recv() => death::INTERRUPT,
            _ = self.terminate.recv() => death::TERMINATE,
        };
        death::remember(signal);
        hurry();
    }
}

/// What asks a process to end: Ctrl-C. Once this exists, it does not end the process by itself.
#[cfg(windows)]
pub(super) struct Signals {
    interrupt: tokio::signal::windows::CtrlC,
}

#[cfg(windows)]
impl Signals {
    /// To be called within a runtime.
    pub(super) fn listen() -> Result<Self> {
        let interrupt = tokio::signal::windows::ctrl_c().context("cannot listen for Ctrl-C")?;
        Ok(Self { interrupt })
    }

    /// Returns when the process is asked to end. From then on, the output waits for its reader no longer
    /// than [`PATIENCE`](super::output::PATIENCE).
    pub(super) async fn asked_to_end(&mut self) {
        self.interrupt.recv().await;
        hurry();
    }
}

impl Signals {
    /// As [`listen`](Self::listen), for tasks of this runtime.
    pub(super) fn listen_within(runtime: &runtime::Runtime) -> Result<Self> {
        let _within = runtime.enter();
        Self::listen()
    }
}

/// The longest time from the signal to the end of the process.
///
/// Our choice: a node takes its leave and writes its trace in much less.
const LONGEST_END: Duration = Duration::from_secs(10);

/// From now on, Ctrl-C and SIGTERM interrupt the process: it ends as [`end_interrupted`] does.
pub(super) fn end_when_asked(output: Output) -> Result<()> {
    end_when_asked_after(output, || ())
}

/// As [`end_when_asked`]. The process calls `save` before it ends, on a thread of its own while the work goes on:
/// the place to write partial results. It has [`LONGEST_END`] for that.
pub(super) fn end_when_asked_after(
    output: Output,
    save: impl FnOnce() + Send + 'static,
) -> Result<()> {
    when_asked(move || {
        thread::spawn(|| {
            thread::sleep(LONGEST_END);
            end_interrupted()
        });
        save();
        output.end_interrupted(UNREPORTED);
    })
}

/// For commands that end by themselves when they are asked to, with exit code 0: if something holds them
/// up, such as a disk that does not answer, the process ends after [`LONGEST_END`].
pub(super) fn end_at_last_when_asked() -> Result<()> {
    when_asked(|| {
        thread::sleep(LONGEST_END);
        process::exit(0)
    })
}

fn when_asked(act: impl FnOnce() + Send + 'static) -> Result<()> {
    let runtime = waiting_runtime()?;
    let mut signals = Signals::listen_within(&runtime)?;
    thread::spawn(move || {
        runtime.block_on(signals.asked_to_end());
        act();
    });
    Ok(())
}

/// A runtime for a thread that waits for signals.
pub(super) fn waiting_runtime() -> io::Result<runtime::Runtime> {
    runtime::Builder::new_current_thread().enable_io().build()
}

/// Ends the process like any program that the signal interrupts. A shell reports 130 after Ctrl-C and 143 after
/// SIGTERM, and stops its loop.
pub(super) fn end_interrupted() -> ! {
    death::die()
}

#[cfg(unix)]
mod death {
    use std::ffi::c_int;
    use std::process;
    use std::sync::OnceLock;

    use signal_hook::low_level::emulate_default_handler;

    pub(super) use signal_hook::consts::{SIGINT as INTERRUPT, SIGTERM as TERMINATE};

    /// The first signal that asked the process to end.
    static RECEIVED: OnceLock<c_int> = OnceLock::new();

    pub(super) fn remember(signal: c_int) {
        RECEIVED.get_or_init(|| signal);
    }

    pub(super) fn die() -> ! {
        let signal = *RECEIVED.get().unwrap_or(&INTERRUPT);
        // The first process of a container has no default action for signals.
        if process::id() != 1 {
            // Returns only if the signal is unknown.
            let _unknown = emulate_default_handler(signal);
        }
        process::exit(128 + signal)
    }
}

#[cfg(windows)]
mod death {
    use std::process;

    /// `STATUS_CONTROL_C_EXIT`, the exit code of a program that Ctrl-C ends.
    const CONTROL_C_EXIT: u32 = 0xC000_013A;

    pub(super) fn die() -> ! {
        process::exit(CONTROL_C_EXIT.cast_signed())
    }
}
