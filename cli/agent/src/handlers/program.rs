//! Locates and validates the program that a handler runs.

use std::collections::BTreeMap;
use std::env;
use std::fs::File;
use std::io::Read;
use std::path::{self, Path, PathBuf};
use std::time::Duration;

use rumormill_tokio::cluster::MAX_MESSAGE;

/// A program with its arguments and limits.
#[derive(Clone, Debug)]
pub struct Program {
    pub(super) path: PathBuf,
    pub(super) arguments: Vec<String>,
    pub(super) directory: PathBuf,
    /// Additional environment variables.
    pub environment: BTreeMap<String, String>,
    /// The time after which the program is killed.
    pub timeout: Duration,
    /// The maximum size of the standard output in bytes. `None` discards the output.
    pub max_output: Option<u64>,
}

/// Why a command cannot be the program of a handler.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// The command names no program.
    #[error("`command` is empty; give a program and its arguments, such as [\"uname\", \"-r\"]")]
    Empty,
    /// An argument contains a NUL character.
    #[error("`command` contains a NUL; remove it")]
    Nul,
    #[error(
        "there is no program `{0}` in PATH; give its path, and each argument as a string of its own"
    )]
    /// No folder of `PATH` has a program of this name.
    NotInPath(String),
    /// The file does not exist.
    #[error("there is no program {}; give its path, and each argument as a string of its own", .0.display())]
    Missing(PathBuf),
    /// The file is not executable.
    #[error("{} is not executable; allow that with `chmod +x`", .0.display())]
    NotExecutable(PathBuf),
    /// The script's first line ends with a carriage return.
    #[error("the line `#!` of {} ends with CRLF, so its interpreter is not found; save the file with LF", .0.display())]
    CarriageReturn(PathBuf),
    /// The script lacks a first line that names its interpreter.
    #[error("{} is text without a first line such as `#!/bin/sh`; add one, since handlers run without a shell", .0.display())]
    NoInterpreter(PathBuf),
}

impl Program {
    /// The default timeout.
    pub const TIMEOUT: Duration = Duration::from_secs(30);
    /// The longest reply to a query.
    pub const MAX_OUTPUT: u64 = MAX_MESSAGE as u64;

    /// Finds the program of a command. A bare name is searched in `PATH`. A relative path starts at
    /// `directory`, which must be absolute and is also the working directory.
    pub fn find(command: &[String], directory: &Path) -> Result<Self, ProgramError> {
        let (name, arguments) = command.split_first().ok_or(ProgramError::Empty)?;
        if command.iter().any(|word| word.contains('\0')) {
            return Err(ProgramError::Nul);
        }
        let path = match name.contains(path::is_separator) {
            true => directory.join(name).components().collect(),
            false => search(name).ok_or_else(|| ProgramError::NotInPath(name.clone()))?,
        };
        if !path.is_file() {
            return Err(ProgramError::Missing(path));
        } else if !is_executable(&path) {
            return Err(ProgramError::NotExecutable(path));
        } else if cfg!(unix) {
            check_script(&path)?;
        }
        Ok(Self {
            path,
            arguments: arguments.into(),
            directory: directory.into(),
            environment: BTreeMap::new(),
            timeout: Self::TIMEOUT,
            max_output: None,
        })
    }
}

/// Detects a broken `#!` line, for which the operating system gives only a vague error. An
/// unreadable file passes, since it may still be executable.
fn check_script(path: &Path) -> Result<(), ProgramError> {
    let mut head = Vec::new();
    let _unreadable = File::open(path).and_then(|file| file.take(256).read_to_end(&mut head));
    let first_line = head.split(|byte| *byte == b'\n').next().unwrap_or_default();
    match head.starts_with(b"#!") {
        true if first_line.ends_with(b"\r") => Err(ProgramError::CarriageReturn(path.into())),
        false if !head.is_empty() && !head.contains(&0) => {
            Err(ProgramError::NoInterpreter(path.into()))
        }
        _ => Ok(()),
    }
}

fn search(name: &str) -> Option<PathBuf> {
    let directories = env::var_os("PATH")?;
    let directories = env::split_paths(&directories).filter(|directory| directory.is_absolute());
    let files = [name.into(), format!("{name}{}", env::consts::EXE_SUFFIX)];
    let mut paths = directories.flat_map(|directory| files.each_ref().map(|it| directory.join(it)));
    paths.find(|path| path.is_file() && is_executable(path))
}

#[cfg(unix)]
fn is_executable(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    path.metadata().is_ok_and(|file| file.permissions().mode() & 0o111 != 0)
}

#[cfg(not(unix))]
fn is_executable(_: &Path) -> bool {
    true
}
