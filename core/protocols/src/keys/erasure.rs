//! Erases secrets from the stack, where moves and hash functions leave copies behind.

/// The number of stack bytes to overwrite. Hash functions use large stack frames in unoptimised
/// builds. Targets without an operating system get a lower value, because their stacks are small.
const DEPTH: usize = if cfg!(any(unix, windows)) { 32 << 10 } else { 2 << 10 };

/// Runs `derive`, and overwrites the stack that it has used.
pub fn erasing_stack<T>(derive: impl FnOnce() -> T) -> T {
    let derived = in_own_frame(derive);
    zeroize::zeroize_stack::<DEPTH>();
    derived
}

#[inline(never)]
fn in_own_frame<T>(derive: impl FnOnce() -> T) -> T {
    derive()
}
