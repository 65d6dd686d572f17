//! Erasure of the copies of a secret that moves and hash functions leave on the stack.

/// The bytes that are overwritten. Our choice: unoptimised hash functions have large frames, and a target without an
/// operating system has a small stack.
const DEPTH: usize = if cfg!(any(unix, windows)) { 32 << 10 } else { 2 << 10 };

/// Runs `derive`, and overwrites the stack that it has used.
pub(crate) fn erasing_stack<T>(derive: impl FnOnce() -> T) -> T {
    let derived = in_own_frame(derive);
    zeroize::zeroize_stack::<DEPTH>();
    derived
}

#[inline(never)]
fn in_own_frame<T>(derive: impl FnOnce() -> T) -> T {
    derive()
}
