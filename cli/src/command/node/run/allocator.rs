//! Makes all threads of the agent share one arena of glibc's allocator.
//!
//! By default, each thread has its own arena, and freed memory returns to the arena that it came
//! from. The values of the map are allocated by three threads: they come from the disk, from
//! clients and from other members. As values are replaced, each of these arenas grows to the size
//! of the whole map.
//!
//! mimalloc and jemalloc do not help: they round sizes up by as much as a quarter, which also
//! breaks the manual's bound on memory. `tools/soak/rewriting.py` checks that bound.

use std::env;

use nix::libc::{M_ARENA_MAX, mallopt};

/// Limits glibc to one arena, unless the user has set a limit. Call this before any thread starts.
#[expect(unsafe_code, reason = "neither std, nix nor rustix wraps `mallopt`")]
pub(super) fn use_one_arena() {
    let is_tuned = env::var("GLIBC_TUNABLES").is_ok_and(|it| it.contains("glibc.malloc.arena_max"));
    if !is_tuned && env::var_os("MALLOC_ARENA_MAX").is_none() {
        // SAFETY: the call takes no pointers, and no other thread uses the allocator yet.
        unsafe { mallopt(M_ARENA_MAX, 1) };
    }
}
