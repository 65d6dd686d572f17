//! Shutdown signals, and how the process exits on them.

use std::io;
use std::process;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::runtime;

use super::output::stderr::flush_stderr;
use super::output::{Output, UNREPORTED, begin_shutdown, log_error};

/// Listens for Ctrl-C and SIGTERM. Creating the listener disables their default action of
/// terminating the process.
#[cfg(unix)]
pub(crate) struct Signals {
    interrupt: tokio::signal::unix::Signal,
    terminate: tokio::signal::unix::Signal,
}

#[cfg(unix)]
impl Signals {
    /// Installs the signal handlers. Must be called within a runtime.
    pub(crate) fn listen() -> Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        let listen = |kind| signal(kind).context("cannot listen for signals");
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
        })
    }

    /// Waits for a shutdown signal. After the signal, the process waits at most
    /// [`DRAIN_TIMEOUT`](super::output::DRAIN_TIMEOUT) for its remaining output to be read.
    pub(crate) async fn shutdown_requested(&mut self) {
        let signal = tokio::select! {
            _ = self.interrupt.recv() => exit::INTERRUPT,
            _ = self.terminate.recv() => exit::TERMINATE,
        };
        exit::remember(signal);
        begin_shutdown();
    }
}

/// Listens for Ctrl-C. Creating the listener disables the default action of terminating the
/// process.
#[cfg(windows)]
pub(crate) struct Signals {
    interrupt: tokio::signal::windows::CtrlC,
}

#[cfg(windows)]
impl Signals {
    /// Installs the signal handler. Must be called within a runtime.
    pub(crate) fn listen() -> Result<Self> {
        let interrupt = tokio::signal::windows::ctrl_c().context("cannot listen for Ctrl-C")?;
        Ok(Self { interrupt })
    }

    /// Waits for a shutdown signal. After the signal, the process waits at most
    /// [`DRAIN_TIMEOUT`](super::output::DRAIN_TIMEOUT) for its remaining output to be read.
    pub(crate) async fn shutdown_requested(&mut self) {
        self.interrupt.recv().await;
        begin_shutdown();
    }
}

impl Signals {
    /// As [`listen`](Self::listen), for tasks of this runtime.
    pub(crate) fn listen_within(runtime: &runtime::Runtime) -> Result<Self> {
        let _within = runtime.enter();
        Self::listen()
    }
}

/// How long a shutdown may take, unless it reports progress. A node normally needs far less to
/// leave its cluster and write its trace.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// From now on, Ctrl-C and SIGTERM make the process exit through [`exit_interrupted`].
pub(crate) fn exit_on_signal(output: Output) -> Result<()> {
    exit_on_signal_after(output, || ())
}

/// Like [`exit_on_signal`], but first calls `save` to write partial results. `save` runs on its own
/// thread while the work continues, and has [`SHUTDOWN_TIMEOUT`] to finish.
pub(crate) fn exit_on_signal_after(
    output: Output,
    save: impl FnOnce() + Send + 'static,
) -> Result<()> {
    on_signal(move || {
        thread::spawn(|| {
            thread::sleep(SHUTDOWN_TIMEOUT);
            exit_interrupted()
        });
        save();
        output.exit_interrupted(UNREPORTED);
    })
}

/// Starts a watchdog for a command that handles shutdown signals itself. Its shutdown may hang, for
/// example on an unresponsive disk. The watchdog ends the process once [`SHUTDOWN_TIMEOUT`] passes
/// without progress. The exit code is 0, or 2 if the node's replicated map may have unsaved
/// changes.
pub(crate) fn force_exit_after_signal() -> Result<()> {
    on_signal(|| {
        thread::sleep(SHUTDOWN_TIMEOUT);
        while IS_POSTPONED.swap(false, Ordering::Relaxed) {
            thread::sleep(SHUTDOWN_TIMEOUT);
        }
        if !MAP_IS_AT_RISK.load(Ordering::Relaxed) {
            process::exit(0);
        }
        log_error(
            "the shutdown has timed out, and the last changes of the map may not be stored; check the disk",
        );
        flush_stderr();
        process::exit(2)
    })
}

static IS_POSTPONED: AtomicBool = AtomicBool::new(false);

/// Reports that the shutdown is making progress, which delays a [forced
/// exit](force_exit_after_signal) by another timeout.
pub(crate) fn postpone_forced_exit() {
    IS_POSTPONED.store(true, Ordering::Relaxed);
}

static MAP_IS_AT_RISK: AtomicBool = AtomicBool::new(false);

/// Records whether the map may have unsaved changes. If so, a [forced
/// exit](force_exit_after_signal) reports an error.
pub(crate) fn set_map_at_risk(is_at_risk: bool) {
    MAP_IS_AT_RISK.store(is_at_risk, Ordering::Relaxed);
}

/// From now on, Ctrl-C and SIGTERM only call `act`, on its own thread.
pub(crate) fn on_signal(act: impl FnOnce() + Send + 'static) -> Result<()> {
    let runtime = waiting_runtime()?;
    let mut signals = Signals::listen_within(&runtime)?;
    thread::spawn(move || {
        runtime.block_on(signals.shutdown_requested());
        act();
    });
    Ok(())
}

/// A runtime for a thread that waits for signals.
pub(crate) fn waiting_runtime() -> io::Result<runtime::Runtime> {
    runtime::Builder::new_current_thread().enable_io().build()
}

/// Terminates the process with the default action of the received signal. A shell then reports 130
/// for Ctrl-C or 143 for SIGTERM, and can abort an enclosing loop.
pub(crate) fn exit_interrupted() -> ! {
    exit::die()
}

#[cfg(unix)]
mod exit {
    use std::ffi::c_int;
    use std::process;
    use std::sync::OnceLock;

    use signal_hook::low_level::emulate_default_handler;

    pub(crate) use signal_hook::consts::{SIGINT as INTERRUPT, SIGTERM as TERMINATE};

    /// The first shutdown signal.
    static RECEIVED: OnceLock<c_int> = OnceLock::new();

    pub(crate) fn remember(signal: c_int) {
        RECEIVED.get_or_init(|| signal);
    }

    pub(crate) fn die() -> ! {
        let signal = *RECEIVED.get().unwrap_or(&INTERRUPT);
        // PID 1, such as the first process of a container, is not killed by a signal's default
        // action. It exits with the equivalent code instead.
        if process::id() != 1 {
            // Returns only if the signal is unknown.
            let _unknown = emulate_default_handler(signal);
        }
        process::exit(128 + signal)
    }
}

#[cfg(windows)]
mod exit {
    use std::process;

    /// `STATUS_CONTROL_C_EXIT`, the exit code of a program that Ctrl-C terminates.
    const CONTROL_C_EXIT: u32 = 0xC000_013A;

    pub(crate) fn die() -> ! {
        process::exit(CONTROL_C_EXIT.cast_signed())
    }
}
