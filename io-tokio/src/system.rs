//! The clock, the entropy and the locks of the operating system.

use std::hint::spin_loop;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use rumormill_contract::Epoch;
use zeroize::Zeroizing;

/// The current time as an epoch, in milliseconds since 1970. A restarted process thus gets a
/// greater epoch than its predecessors, unless the host's clock was set back.
#[must_use]
pub fn epoch_now() -> Epoch {
    let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    Epoch(u64::try_from(since.as_millis()).unwrap_or(u64::MAX).max(1))
}

/// The secret from which a node derives its ephemeral keys. It is on the heap, so that a move leaves no copy.
pub(crate) type Entropy = Box<Zeroizing<[u8; 32]>>;

/// Random bytes of the operating system.
pub(crate) fn random() -> Entropy {
    let mut entropy = Entropy::default();
    getrandom::fill(&mut entropy[..]).expect("the operating system provides random numbers");
    entropy
}

/// Locks a mutex, and ignores poisoning. A panic in a node's task stops the node, but its handles
/// must still be able to read its state.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Like [`lock`], but first spins with exponential backoff, for some microseconds in all.
///
/// The standard mutex stops spinning once a thread sleeps on it. Threads that each hold the lock
/// very briefly then form a convoy, and pay for a system call at each handover.
pub(crate) fn lock_with_backoff<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    for spins in [8, 16, 32, 64, 128, 256] {
        if let Ok(guard) = mutex.try_lock() {
            return guard;
        }
        (0..spins).for_each(|_| spin_loop());
    }
    lock(mutex)
}
