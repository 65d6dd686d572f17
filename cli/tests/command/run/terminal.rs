//! A node that a shell starts in a terminal.

use std::fs::File;
use std::io::Write;
use std::os::fd::AsFd;
use std::process::Child;

use pty_process::blocking::{Pty, open};

use super::node;
use crate::process::{Lines, for_terminal};

/// A shell with job control. Its variable `PROGRAM` is the command under test.
struct Terminal {
    shell: Child,
    keys: Pty,
    screen: Lines,
}

impl Terminal {
    fn open() -> Self {
        let (keys, end) = open().expect("a pseudo-terminal");
        let shell = for_terminal("sh").env("PROGRAM", env!("CARGO_BIN_EXE_rumormill"));
        let shell = shell.arg("-i").spawn(end).expect("a shell");
        let screen = keys.as_fd().try_clone_to_owned().expect("another handle");
        Self { shell, keys, screen: Lines::of(File::from(screen)) }
    }

    fn types(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).expect("the terminal is open");
    }

    fn shows(&mut self, words: &str) {
        self.screen.wait_for(words);
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // These calls fail only if the shell has exited already.
        let _ended = self.shell.kill();
        let _status = self.shell.wait();
    }
}

#[test]
fn a_node_runs_in_the_background_and_reads_lines_in_the_foreground() {
    let (mut other, at) = node(&[]);
    let mut terminal = Terminal::open();
    let run = format!("\"$PROGRAM\" run --bind 127.0.0.1:0 --join {at}");
    terminal.types(&format!("{run} --gossip-interval 50ms --probe-interval 50ms &\n"));
    terminal.shows("joined: ");
    other.write_stdin(b"one\n");
    terminal.shows(": one");

    // The shell prints the command that it continues.
    terminal.types("fg\n");
    terminal.shows(" run --bind ");
    terminal.types("two\n");
    other.wait_for_stdout(": two");

    // Ctrl-Z stops the node while it waits for a line.
    terminal.types("\x1a");
    terminal.shows("Stopped");
    terminal.types("bg\n");
    other.write_stdin(b"three\n");
    terminal.shows(": three");

    terminal.types("fg\n");
    terminal.shows(" run --bind ");
    terminal.types("four\n");
    other.wait_for_stdout(": four");
    terminal.types("\x03");
    terminal.shows("datagrams sent");
    other.end("TERM");
}

#[test]
fn a_mistyped_command_is_named_and_not_broadcast() {
    let (mut other, at) = node(&[]);
    let mut terminal = Terminal::open();
    let run = format!("\"$PROGRAM\" run --bind 127.0.0.1:0 --join {at}");
    terminal.types(&format!("{run} --gossip-interval 50ms --probe-interval 50ms\n"));
    terminal.shows("joined: ");
    terminal.types("/sizes\n /sizes\n");
    terminal.shows("not broadcast: `/sizes` is an unknown command");
    other.wait_for_stdout(":  /sizes\n");
    assert_eq!(other.end("TERM").out.lines().count(), 1);
}
