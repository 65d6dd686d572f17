//! Reaps orphaned processes, such as the children of a killed handler program. This is needed when
//! the agent runs as PID 1 of a container, where it inherits all orphans.
//!
//! Tokio waits for the exit status of each handler program. These programs are therefore registered
//! here, and the reaper skips them.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::process::{Child, Command};

/// The process ids of the running handler programs.
static AWAITED: Mutex<BTreeSet<u32>> = Mutex::new(BTreeSet::new());

/// A guard that keeps the reaper away from one process.
pub(super) struct Awaited(Option<u32>);

/// Starts and registers a process. The lock is held throughout, so that the reaper cannot take a
/// process that exits at once.
pub(super) fn spawn(command: &mut Command) -> io::Result<(Awaited, Child)> {
    let mut awaited = awaited();
    let child = command.spawn()?;
    awaited.extend(child.id());
    Ok((Awaited(child.id()), child))
}

impl Drop for Awaited {
    fn drop(&mut self) {
        self.0.map(|id| awaited().remove(&id));
    }
}

fn awaited() -> MutexGuard<'static, BTreeSet<u32>> {
    AWAITED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// If this process is PID 1, spawns a task that reaps every exited child except handler programs.
/// After this call, no other code may wait for a child process.
#[cfg(target_os = "linux")]
pub fn reap_orphans() -> io::Result<()> {
    use std::time::Duration;

    use tokio::signal::unix::{SignalKind, signal};

    /// The pause before the next attempt, which gives tokio time to reap a handler program.
    const RETRY: Duration = Duration::from_millis(10);

    if std::process::id() == 1 {
        let mut exits = signal(SignalKind::child())?;
        tokio::spawn(async move {
            loop {
                match reap_one() {
                    Zombie::Reaped => tokio::task::yield_now().await,
                    Zombie::Awaited => tokio::time::sleep(RETRY).await,
                    Zombie::None if exits.recv().await.is_none() => return,
                    Zombie::None => {}
                }
            }
        });
    }
    Ok(())
}

/// The result of trying to reap one exited child.
#[cfg(target_os = "linux")]
enum Zombie {
    None,
    Reaped,
    /// The child may be a handler program, which is left for tokio to reap. Until then, `waitid`
    /// keeps returning this child, so no other zombie can be found.
    Awaited,
}

#[cfg(target_os = "linux")]
fn reap_one() -> Zombie {
    use nix::errno::Errno;
    use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid, waitpid};

    let awaited = awaited();
    let peek = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    let orphan = match waitid(Id::All, peek).map(|status: WaitStatus| status.pid()) {
        Ok(Some(id)) if awaited.contains(&id.as_raw().cast_unsigned()) => return Zombie::Awaited,
        Ok(Some(id)) => Some(id),
        // nix returns `EINVAL` instead of the process id if a real-time signal has killed the
        // child. If no handler program is running, the child must be an orphan, so reap any child.
        Err(Errno::EINVAL) if awaited.is_empty() => None,
        Err(Errno::EINVAL) => return Zombie::Awaited,
        Ok(None) | Err(_) => return Zombie::None,
    };
    let _unused = waitpid(orphan, Some(WaitPidFlag::WNOHANG));
    Zombie::Reaped
}
