//! Mutation testing: copies of the core's protocols with seeded bugs show that each property can
//! fail.
//!
//! A seeded bug is one text replacement in a file of the core. The build script applies it to a
//! copy of the file, so the core itself contains no test code. A protocol with private submodules
//! is copied with its whole directory, and any file in it can have bugs.
//!
//! The text to replace must occur exactly once, inside one function. Otherwise the build fails, and
//! names the entry of [`list`] to correct.
//!
//! A separate copy for each bug would take minutes to compile, so all bugs of a file share one
//! copy. In that copy, an affected function has one body for each of its bugs, and [`with`] selects
//! a bug at run time. The selection is thread-local, so the protocol must run on the thread that
//! called [`with`].
#![allow(
    dead_code,
    missing_docs,
    unfulfilled_lint_expectations,
    unreachable_patterns,
    unreachable_pub,
    unused_imports,
    unused_mut,
    unused_variables,
    clippy::all
)]

use std::cell::Cell;

pub mod list;

thread_local! {
    static SELECTED: Cell<Option<usize>> = const { Cell::new(None) };
    /// The bug whose function [`reaches`] waits for, until that function is called.
    static AWAITED: Cell<Option<usize>> = const { Cell::new(None) };
}

/// Begins each function that has bugs, and gets the indices of these bugs. Returns the index of the
/// bug that is selected on this thread, or `usize::MAX` if there is none.
fn enter(bugs: &[usize]) -> usize {
    if AWAITED.get().is_some_and(|bug| bugs.contains(&bug)) {
        AWAITED.set(None);
    }
    SELECTED.get().unwrap_or(usize::MAX)
}

fn index_of(bug: &list::Bug) -> usize {
    list::BUGS.iter().position(|other| other.name == bug.name).expect("a bug of the list")
}

/// Whether `act` calls the function that holds the bug. The bug is not selected meanwhile.
pub(crate) fn reaches<T, E>(
    bug: &list::Bug,
    act: impl FnOnce() -> Result<T, E>,
) -> Result<bool, E> {
    AWAITED.set(Some(index_of(bug)));
    let result = act();
    let is_reached = AWAITED.take().is_none();
    result.map(|_| is_reached)
}

/// Runs `act` with the bug selected on this thread. The selection ends with `act`, even if `act`
/// panics.
pub(crate) fn with<T>(bug: &'static list::Bug, act: impl FnOnce() -> T) -> T {
    struct Restore(Option<usize>);

    impl Drop for Restore {
        fn drop(&mut self) {
            SELECTED.set(self.0);
        }
    }

    let _restore = Restore(SELECTED.replace(Some(index_of(bug))));
    act()
}

// A seeded bug must be caught by a property, and not panic before that. So the copies have no debug
// assertions, whatever the profile.
macro_rules! debug_assert {
    ($($ignored:tt)*) => {};
}
macro_rules! debug_assert_eq {
    ($($ignored:tt)*) => {};
}

include!(concat!(env!("OUT_DIR"), "/bugs.rs"));
